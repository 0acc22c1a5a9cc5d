//! One number stands for the sum over all reads.

use proptest::prelude::*;

use super::*;

proptest! {
    #[test]
    fn it_is_the_sum_of_all_reads_halved_by_their_age(
        reads in prop::collection::vec(0..20 * HALF_LIFE_MS, 1..100),
    ) {
        let now_ms = 20 * HALF_LIFE_MS;
        let heat = reads[1..].iter().fold(Heat::first(reads[0]), |heat, at| heat.read(*at));
        let weight = |at: &u64| 0.5_f64.powf((now_ms - at) as f64 / HALF_LIFE_MS as f64);
        let sum: f64 = reads.iter().map(weight).sum();
        prop_assert!((heat.at(now_ms) / sum - 1.0).abs() < 0.001);
    }
}
