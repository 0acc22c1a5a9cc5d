//! When a node says that nothing can be decided, and when it waits.

use super::*;
use crate::id::NodeId;

fn facts(reached: &[bool], unled_ms: u64) -> Facts {
    let voters = reached.iter().enumerate().map(|(at, reached)| (NodeId(at as u64 + 1), *reached));
    Facts { voters: voters.collect(), unled_ms, interval_ms: 1_000 }
}

#[test]
fn a_missing_majority_is_said_soon_and_an_election_is_waited_for() {
    for (reached, unled_ms, decides) in [
        (&[true, true, true][..], 0, true),
        (&[true, false, false], 2_000, true),
        (&[true, false, false], 2_001, false),
        (&[true, true, false], 2_001, true),
        (&[true, true, false], 10_001, false),
        (&[true, true, false, false], 3_000, false),
        (&[false], 3_000, false),
        (&[true], 3_000, true),
    ] {
        assert_eq!(judge(&facts(reached, unled_ms)).is_ok(), decides, "{reached:?} {unled_ms}");
    }
}

#[test]
fn whoever_is_led_by_way_of_others_has_a_quorum() {
    assert_eq!(judge(&facts(&[true, false, false], 900)), Ok(()));
}

#[test]
fn it_says_how_many_masters_are_there_and_who_is_not() {
    let error = judge(&facts(&[true, false, false], 12_345)).expect_err("two are missing");
    assert_eq!(error.missing, [NodeId(2), NodeId(3)]);
    assert_eq!(
        error.to_string(),
        "1 of 3 masters reachable, 2 are needed; no contact with a leader for 12 s"
    );
    let error = judge(&facts(&[true, true, false], 12_345)).expect_err("they don't agree");
    assert_eq!(
        error.to_string(),
        "no contact with a leader for 12 s, although 2 of 3 masters are reachable"
    );
}
