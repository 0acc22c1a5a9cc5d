//! Orders in which blocks are read, by their numbers.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

/// Blocks that the caches under test hold.
pub const CAPACITY: u64 = 2_000;
/// Reads of a trace.
const READS: u64 = 400_000;
/// Blocks among which the popular ones are drawn.
const UNIVERSE: u64 = 25 * CAPACITY;

/// The five traces, with their names.
pub fn all() -> [(&'static str, Vec<u64>); 5] {
    let mut popular = zipf();
    let once = |at: u64| 2 * UNIVERSE + at;
    let mut trace = |pick: &dyn Fn(u64, u64) -> u64| -> Vec<u64> {
        (0..READS).map(|at| pick(at, popular())).collect()
    };
    [
        ("zipf", trace(&|_, popular| popular)),
        // A third of the time goes to scans of twice the cache.
        ("scan", trace(&|at, popular| if at / CAPACITY % 6 < 4 { popular } else { once(at) })),
        ("loop", trace(&|at, _| at % (CAPACITY * 3 / 2))),
        (
            "mixed",
            trace(&|at, popular| match at % 4 {
                0 => once(at),
                1 => UNIVERSE + at / 4 % (CAPACITY / 2),
                _ => popular,
            }),
        ),
        // Other blocks are popular in each eighth.
        ("shifting", trace(&|at, popular| at / (READS / 8) * UNIVERSE + popular)),
    ]
}

/// Draws the n-th block in proportion to 1/n.
fn zipf() -> impl FnMut() -> u64 {
    let mut sum = 0.0;
    let add = |rank| {
        sum += 1.0 / rank as f64;
        sum
    };
    let sums: Vec<f64> = (1..=UNIVERSE).map(add).collect();
    let mut random = ChaCha8Rng::seed_from_u64(1);
    move || {
        let at = random.next_u64() as f64 / u64::MAX as f64 * sum;
        sums.partition_point(|sum| *sum < at) as u64
    }
}
