//! Who goes over to a newer history, and who must not.

use super::*;

const LEASE_MS: u64 = 10_000;

fn judged(role: Role, led_ms_ago: Option<u64>, up_ms: u64) -> Verdict {
    let raft = if role == Role::Master { RaftStanding::Voter } else { RaftStanding::None };
    judge(&Facts { role, raft, led_ms_ago, heard_ms_ago: 0, up_ms, lease_ms: LEASE_MS })
}

#[test]
fn who_follows_the_masters_goes_over_once_no_leader_answers() {
    for role in [Role::Worker, Role::Leecher] {
        assert_eq!(judged(role, Some(1_000), 900_000), Verdict::Stay);
        assert_eq!(judged(role, Some(LEASE_MS), 900_000), Verdict::Follow);
        // Right after a start its own leader gets the time to answer.
        assert_eq!(judged(role, None, 500), Verdict::Stay);
        assert_eq!(judged(role, None, LEASE_MS), Verdict::Follow);
    }
}

#[test]
fn a_master_never_goes_over_by_itself() {
    // It was cut off, or came back alone.
    assert_eq!(judged(Role::Master, None, 500), Verdict::Stop);
    assert_eq!(judged(Role::Master, Some(LEASE_MS), 900_000), Verdict::Stop);
    // Two that were given up came back together, and elect each other.
    assert_eq!(judged(Role::Master, Some(100), 5_000), Verdict::Stop);
    // A majority that was there all the time: the other one was recovered by mistake.
    assert_eq!(judged(Role::Master, Some(100), SETTLED_MS), Verdict::Stay);
}

#[test]
fn a_worker_that_is_still_leaving_raft_counts_as_a_master() {
    let facts = Facts {
        role: Role::Worker,
        raft: RaftStanding::Learner,
        led_ms_ago: None,
        heard_ms_ago: 0,
        up_ms: 90_000,
        lease_ms: LEASE_MS,
    };
    assert_eq!(judge(&facts), Verdict::Stop);
}

#[test]
fn a_recovery_that_was_stopped_long_ago_moves_nobody_at_the_next_outage() {
    for (role, raft) in [(Role::Worker, RaftStanding::None), (Role::Master, RaftStanding::Voter)] {
        let (led_ms_ago, heard_ms_ago) = (Some(LEASE_MS), 600_000);
        let facts =
            Facts { role, raft, led_ms_ago, heard_ms_ago, up_ms: 900_000, lease_ms: LEASE_MS };
        assert_eq!(judge(&facts), Verdict::Stay);
    }
}
