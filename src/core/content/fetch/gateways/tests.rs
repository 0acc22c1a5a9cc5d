//! Whom to ask, as it goes by what happened.

use super::*;

fn fail(ledger: &mut GatewayLedger, now_ms: u64, at: usize, fault: Fault) {
    ledger.answered(now_ms, &mut Round::new(now_ms), at, Answer::Failed(fault));
}

/// All that one question would reach now, in order.
fn order(ledger: &GatewayLedger, now_ms: u64) -> Vec<usize> {
    let mut round = Round::new(now_ms);
    while let Next::Ask(at) = ledger.next(now_ms, &mut round) {
        round.asked.push(at);
    }
    round.asked
}

#[test]
fn they_are_asked_in_their_order_until_one_fails() {
    let mut ledger = GatewayLedger::new(3);
    assert_eq!(order(&ledger, 0), [0, 1, 2]);
    fail(&mut ledger, 0, 0, Fault::Down);
    assert_eq!(order(&ledger, 999), [1, 2]);
    assert_eq!(order(&ledger, 1_000), [1, 2, 0], "it comes back, as the last one");
    ledger.answered(1_000, &mut Round::new(1_000), 0, Answer::Without);
    assert_eq!(order(&ledger, 1_000), [0, 1, 2], "not to have a block is no fault");
}

#[test]
fn a_failure_for_one_cid_pauses_nothing() {
    let mut ledger = GatewayLedger::new(2);
    (0..20).for_each(|now_ms| fail(&mut ledger, now_ms, 0, Fault::Request));
    assert_eq!(order(&ledger, 20), [1, 0]);
}

#[test]
fn a_question_reaches_each_once_and_tells_what_they_said() {
    let mut ledger = GatewayLedger::new(4);
    fail(&mut ledger, 0, 3, Fault::Down);
    let mut round = Round::new(0);
    for (at, answer) in [(0, Answer::Without), (1, Answer::Failed(Fault::Wrong))] {
        assert_eq!(ledger.next(0, &mut round), Next::Ask(at));
        ledger.answered(0, &mut round, at, answer);
    }
    // Another question finds out meanwhile that it is not worth waiting for.
    fail(&mut ledger, 0, 2, Fault::Down);
    assert_eq!(ledger.next(0, &mut round), Next::GiveUp);
    assert_eq!(ledger.asked(&round), Asked { without: 1, silent: 3 });
}

#[test]
fn pauses_double_up_to_a_limit_and_parallel_failures_count_once() {
    let mut ledger = GatewayLedger::new(1);
    let (mut now_ms, mut pauses) = (0, Vec::new());
    for _ in 0..7 {
        (0..12).for_each(|_| fail(&mut ledger, now_ms, 0, Fault::Down));
        let until_ms = ledger.pause(now_ms, 0).unwrap().until_ms;
        pauses.push((until_ms - now_ms) / 1_000);
        now_ms = until_ms;
    }
    assert_eq!(pauses, [1, 2, 4, 8, 16, 30, 30]);
}

#[test]
fn a_question_waits_as_told_but_not_for_ever() {
    let (mut ledger, mut round) = (GatewayLedger::new(1), Round::new(0));
    let busy = Answer::Failed(Fault::Busy { retry_after_ms: Some(20_000) });
    ledger.answered(0, &mut round, 0, busy);
    assert_eq!(ledger.next(5, &mut round), Next::Wait { ms: 19_995 });
    assert_eq!(ledger.next(20_000, &mut round), Next::Ask(0));
    ledger.answered(20_000, &mut round, 0, busy);
    assert_eq!(ledger.next(20_000, &mut round), Next::GiveUp);
    assert_eq!(ledger.asked(&round), Asked { without: 0, silent: 1 });
}

#[test]
fn slow_gateways_that_take_turns_in_refusing_are_given_up() {
    let (mut ledger, mut round, mut now_ms) = (GatewayLedger::new(2), Round::new(0), 0);
    while let Next::Ask(at) = ledger.next(now_ms, &mut round) {
        now_ms += 1_300;
        let busy = Fault::Busy { retry_after_ms: Some(1_000) };
        ledger.answered(now_ms, &mut round, at, Answer::Failed(busy));
        assert!(now_ms < 2 * WAIT_MAX_MS);
    }
    assert_eq!(ledger.next(now_ms, &mut round), Next::GiveUp);
}

#[test]
fn wrong_bytes_ban_for_an_hour_whatever_else_was_under_way() {
    let mut ledger = GatewayLedger::new(2);
    fail(&mut ledger, 0, 0, Fault::Wrong);
    fail(&mut ledger, 0, 0, Fault::Down);
    ledger.answered(1, &mut Round::new(0), 0, Answer::Gave);
    assert_eq!(order(&ledger, BAN_MS - 1), [1]);
    assert_eq!(order(&ledger, BAN_MS), [1, 0]);
}

#[test]
fn any_number_of_failures_is_survived() {
    let mut ledger = GatewayLedger::new(1);
    for step in (0..200).rev() {
        fail(&mut ledger, u64::MAX - step, 0, Fault::Down);
    }
    assert!(order(&ledger, 0).is_empty());
    fail(&mut ledger, 0, 7, Fault::Wrong);
}
