//! Random faults repeat, differ from seed to seed, end in time, and leave a quorum a chance.

use super::*;

const FROM_MS: u64 = 10_000;
const UNTIL_MS: u64 = 120_000;
const LAYOUT: Layout = Layout { masters: 3, workers: 3, leechers: 1, spares: 0, zones: 1 };

fn drawn(seed: u64, layout: &Layout, kinds: &[RandomKind]) -> Vec<Fault> {
    draw(Rng::new(seed, "test"), layout, &kinds.iter().copied().collect(), FROM_MS, UNTIL_MS)
}

fn end_ms(fault: &Fault) -> u64 {
    fault.at.0 + fault.lasts.unwrap_or_default().0
}

/// For each crash, the machines that are down when it has happened.
fn down_together(faults: &[Fault]) -> Vec<Vec<String>> {
    let is_crash = |it: &&Fault| matches!(it.kind, FaultKind::Crash | FaultKind::PowerLoss);
    let down_at = |at: Time| {
        let down = faults.iter().filter(is_crash).filter(|it| it.at <= at && at.0 <= end_ms(it));
        down.map(|it| it.members.to_string()).collect()
    };
    faults.iter().filter(is_crash).map(|crash| down_at(crash.at)).collect()
}

#[test]
fn equal_seeds_draw_equal_faults() {
    assert_eq!(drawn(3, &LAYOUT, &[]), drawn(3, &LAYOUT, &[]));
    assert_ne!(drawn(3, &LAYOUT, &[]), drawn(4, &LAYOUT, &[]));
}

#[test]
fn seeds_have_mixes_of_their_own() {
    let mixes: Vec<_> = (0..100).map(|seed| draw_mix(&mut Rng::new(seed, "test"))).collect();
    for (kind, _) in LIKELIHOODS {
        let having = mixes.iter().filter(|mix| mix.contains(&kind)).count();
        assert!((5..95).contains(&having), "{kind:?} in {having} of 100 mixes");
    }
}

#[test]
fn every_fault_begins_and_ends_in_its_time() {
    for fault in (0..100).flat_map(|seed| drawn(seed, &LAYOUT, &[])) {
        assert!(fault.at.0 >= FROM_MS && end_ms(&fault) <= UNTIL_MS, "{fault:?}");
        assert_eq!(fault.lasts.is_some(), fault.kind.lasts(), "{fault:?}");
    }
}

#[test]
fn a_machine_that_is_down_does_not_crash() {
    for seed in 0..200 {
        for down in down_together(&drawn(seed, &LAYOUT, &[])) {
            assert_eq!(down.iter().collect::<BTreeSet<_>>().len(), down.len(), "seed {seed}");
        }
    }
}

#[test]
fn single_crashes_leave_the_masters_their_majority() {
    let down = (0..200).flat_map(|seed| down_together(&drawn(seed, &LAYOUT, &[RandomKind::Crash])));
    let masters = down.map(|down| down.iter().filter(|name| name.starts_with('m')).count());
    assert_eq!(masters.max(), Some(1));
}

#[test]
fn a_single_machine_has_faults_too() {
    let alone = Layout { masters: 1, workers: 0, leechers: 0, ..LAYOUT };
    let faults: Vec<Fault> = (0..50).flat_map(|seed| drawn(seed, &alone, &[])).collect();
    assert!(faults.iter().any(|fault| fault.kind == FaultKind::Partition));
    assert!(faults.iter().all(|fault| ["", "m1"].contains(&&*fault.members.to_string())));
}
