//! Which steps back the checker excuses, and which it does not.

use super::*;

const FIRST: Start = Start { supervisor: 1, task: 1 };
const RESTARTED: Start = Start { supervisor: 1, task: 2 };
const PROMOTED_AGAIN: Start = Start { supervisor: 3, task: 1 };

/// The promises that these glances at one run break.
fn broken(glances: &[(Start, (u64, u64, u64))]) -> Vec<&'static str> {
    let mut progress = Progress::default();
    let look = |&(start, (term, commit, applied)): &(Start, _)| {
        let raft = RaftStatus { term, commit, applied, ..RaftStatus::default() };
        progress.observe("m1", 1, &raft, || start).map(|violation| violation.id)
    };
    glances.iter().filter_map(look).collect()
}

#[test]
fn a_task_that_goes_on_forgets_nothing() {
    for then in [(3, 9, 9), (4, 8, 8), (4, 9, 8)] {
        assert_eq!(broken(&[(FIRST, (4, 9, 9)), (FIRST, then)]), ["RAFT-2"], "{then:?}");
    }
}

#[test]
fn a_new_start_may_forget_commits_but_not_the_term() {
    for start in [RESTARTED, PROMOTED_AGAIN] {
        assert!(broken(&[(FIRST, (4, 9, 9)), (start, (4, 8, 8))]).is_empty(), "{start:?}");
        assert_eq!(broken(&[(FIRST, (4, 9, 9)), (start, (3, 9, 9))]), ["RAFT-2"], "{start:?}");
    }
}

#[test]
fn an_earlier_start_excuses_nothing() {
    let glances = [(FIRST, (4, 9, 9)), (RESTARTED, (4, 10, 10)), (RESTARTED, (4, 9, 9))];
    assert_eq!(broken(&glances), ["RAFT-2"]);
}

#[test]
fn only_what_is_committed_is_applied() {
    assert_eq!(broken(&[(FIRST, (4, 9, 10))]), ["RAFT-3"]);
}
