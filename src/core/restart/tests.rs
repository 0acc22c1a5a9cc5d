//! Every rule by example, then all of them together under random histories.

use std::collections::BTreeMap;

use proptest::prelude::{
    Just, ProptestConfig, any, prop_assert, prop_assert_eq, prop_oneof, proptest,
};
use proptest::strategy::Strategy as Generator;

use super::*;

mod histories;

const PERMANENT: ChildRule = ChildRule {
    restart: RestartPolicy::Permanent,
    importance: Importance::Optional,
    is_isolated: false,
    start_timeout_ms: Some(1_000),
    stop_deadline_ms: Some(500),
};

fn group(strategy: Strategy, max_restarts: u32) -> GroupRule {
    GroupRule {
        strategy,
        intensity: Intensity { max_restarts, period_ms: 10_000 },
        back_off: BackOff { base_ms: 100, cap_ms: 1_600, jitter_percent: 0, quiet_ms: 5_000 },
    }
}

fn rule(restart: RestartPolicy, importance: Importance) -> ChildRule {
    ChildRule { restart, importance, ..PERMANENT }
}

fn restarts(group: GroupRule, rules: &[ChildRule]) -> Restarts {
    let mut restarts = Restarts::new(group, 7);
    for rule in rules {
        assert_eq!(restarts.add(0, *rule).1, [], "nothing starts before the start");
    }
    restarts
}

/// Starts everything at time zero, each child ready at once.
fn running(group: GroupRule, rules: &[ChildRule]) -> Restarts {
    let mut restarts = restarts(group, rules);
    let mut effects = restarts.start(0);
    while let Some(Effect::Start { child }) = effects.first().cloned() {
        effects = restarts.on_ready(0, child);
    }
    assert!(restarts.is_settled());
    restarts
}

fn ix(n: u32) -> ChildIx {
    ChildIx(n)
}

fn start(n: u32) -> Effect {
    Effect::Start { child: ix(n) }
}

fn stop(n: u32, purpose: StopPurpose) -> Effect {
    Effect::Stop { child: ix(n), purpose }
}

fn back_off(n: u32, crash: u32, until_ms: u64) -> Effect {
    Effect::BackOff { child: ix(n), crash, until_ms }
}

fn panicked() -> Exit {
    Exit::Panicked(Cause::new("panic", "boom"))
}

fn escalated(effects: &[Effect]) -> bool {
    effects.iter().any(|effect| matches!(effect, Effect::Escalate { .. }))
}

#[test]
fn children_start_in_order_each_when_the_one_before_is_ready() {
    let mut restarts = restarts(group(Strategy::OneForOne, 3), &[PERMANENT; 3]);
    assert_eq!(restarts.start(0), [start(0)]);
    assert_eq!(restarts.wake_at_ms(), Some(1_000), "only the start deadline is waited for");
    assert_eq!(restarts.on_ready(10, ix(0)), [start(1)]);
    assert_eq!(restarts.on_ready(20, ix(1)), [start(2)]);
    assert_eq!(restarts.on_ready(30, ix(2)), []);
    assert!(restarts.is_settled());
    assert_eq!(restarts.wake_at_ms(), None);
}

#[test]
fn one_for_one_restarts_the_crashed_child_alone() {
    let mut restarts = running(group(Strategy::OneForOne, 3), &[PERMANENT; 3]);
    assert_eq!(restarts.on_exit(50, ix(1), &panicked()), [back_off(1, 1, 150)]);
    assert_eq!(restarts.wake_at_ms(), Some(150));
    assert_eq!(restarts.on_wake(149), []);
    assert_eq!(restarts.on_wake(150), [start(1)]);
    assert_eq!(restarts.on_ready(160, ix(1)), []);
    assert!(restarts.is_settled());
}

#[test]
fn rest_for_one_restarts_the_crashed_child_and_those_behind_it() {
    let mut restarts = running(group(Strategy::RestForOne, 3), &[PERMANENT; 4]);
    let effects = restarts.on_exit(0, ix(1), &panicked());
    assert_eq!(effects, [back_off(1, 1, 100), stop(3, StopPurpose::Restart)]);
    assert_eq!(restarts.on_wake(100), [], "nothing starts while the range is going down");
    assert_eq!(restarts.on_exit(110, ix(3), &Exit::Normal), [stop(2, StopPurpose::Restart)]);
    assert_eq!(restarts.on_exit(120, ix(2), &Exit::Normal), [start(1)]);
    assert_eq!(restarts.on_ready(130, ix(1)), [start(2)]);
    assert_eq!(restarts.on_ready(140, ix(2)), [start(3)]);
    assert_eq!(restarts.on_ready(150, ix(3)), []);
    assert!(restarts.is_settled());
    assert_eq!(restarts.restarts_in_window(150), 1, "stopped siblings don't count");
}

#[test]
fn one_for_all_restarts_everything_after_the_back_off() {
    let mut restarts = running(group(Strategy::OneForAll, 3), &[PERMANENT; 3]);
    let effects = restarts.on_exit(0, ix(1), &panicked());
    assert_eq!(effects, [back_off(1, 1, 100), stop(2, StopPurpose::Restart)]);
    assert_eq!(restarts.on_exit(10, ix(2), &Exit::Normal), [stop(0, StopPurpose::Restart)]);
    assert_eq!(restarts.on_exit(20, ix(0), &Exit::Normal), []);
    assert_eq!(restarts.wake_at_ms(), Some(100));
    assert_eq!(restarts.on_wake(100), [start(0)]);
    assert_eq!(restarts.on_ready(101, ix(0)), [start(1)]);
}

#[test]
fn policies_decide_after_which_exits_a_child_is_back() {
    use RestartPolicy::{Permanent, Temporary, Transient};
    let failed = Exit::Failed(Cause::new("error", "x"));
    let cases = [
        (Permanent, Exit::Normal, true),
        (Permanent, Exit::Killed, true),
        (Transient, Exit::Normal, false),
        (Transient, failed.clone(), true),
        (Transient, panicked(), true),
        (Transient, Exit::Killed, true),
        (Temporary, Exit::Normal, false),
        (Temporary, failed, false),
        (Temporary, panicked(), false),
        (Temporary, Exit::Killed, false),
    ];
    for (policy, exit, back) in cases {
        let rules = [rule(policy, Importance::Optional)];
        let mut restarts = running(group(Strategy::OneForOne, 3), &rules);
        let expected = if back { back_off(0, 1, 100) } else { Effect::Rest { child: ix(0) } };
        assert_eq!(restarts.on_exit(0, ix(0), &exit), [expected], "{policy:?} after {exit}");
    }
}

#[test]
fn temporary_children_are_not_revived_by_a_siblings_crash() {
    let temporary = rule(RestartPolicy::Temporary, Importance::Optional);
    let mut restarts = running(group(Strategy::RestForOne, 3), &[PERMANENT, temporary, PERMANENT]);
    restarts.on_exit(0, ix(0), &panicked());
    let effects = restarts.on_exit(1, ix(2), &Exit::Normal);
    assert_eq!(effects, [stop(1, StopPurpose::Final)]);
    assert_eq!(restarts.on_exit(2, ix(1), &Exit::Normal), [Effect::Rest { child: ix(1) }]);
    assert_eq!(restarts.on_wake(100), [start(0)]);
    assert_eq!(restarts.on_ready(101, ix(0)), [start(2)]);
}

#[test]
fn a_finished_transient_child_starts_anew_with_its_group() {
    let transient = rule(RestartPolicy::Transient, Importance::Optional);
    let mut restarts = running(group(Strategy::OneForAll, 3), &[transient, PERMANENT]);
    assert_eq!(restarts.on_exit(0, ix(0), &Exit::Normal), [Effect::Rest { child: ix(0) }]);
    restarts.on_exit(10, ix(1), &panicked());
    assert_eq!(restarts.on_wake(110), [start(0)]);
}

#[test]
fn an_essential_child_that_is_not_restarted_escalates() {
    let essential = rule(RestartPolicy::Temporary, Importance::Essential);
    let mut restarts = running(group(Strategy::OneForOne, 3), &[PERMANENT, essential]);
    let effects = restarts.on_exit(0, ix(1), &panicked());
    assert!(escalated(&effects));
    assert_eq!(effects.last(), Some(&stop(0, StopPurpose::Final)));
    let effects = restarts.on_exit(5, ix(0), &Exit::Normal);
    assert!(matches!(&effects[..], [Effect::Finish { exit: Exit::Failed(_) }]));

    let mut restarts = running(group(Strategy::OneForAll, 3), &[PERMANENT, essential]);
    assert!(escalated(&restarts.on_exit(0, ix(0), &panicked())), "also when a sibling stops it");
}

#[test]
fn more_restarts_than_the_intensity_escalate() {
    let mut restarts = running(group(Strategy::OneForOne, 2), &[PERMANENT; 2]);
    for (at_ms, child) in [(0, 0), (1_000, 1)] {
        assert!(!escalated(&restarts.on_exit(at_ms, ix(child), &panicked())));
        restarts.on_wake(at_ms + 100);
        restarts.on_ready(at_ms + 100, ix(child));
    }
    let effects = restarts.on_exit(9_999, ix(0), &panicked());
    assert!(escalated(&effects));
    assert_eq!(effects.last(), Some(&stop(1, StopPurpose::Final)));
    assert_eq!(restarts.on_wake(50_000), [Effect::Kill { child: ix(1), missed: Deadline::Stop }]);
    let effects = restarts.on_exit(50_001, ix(1), &Exit::Killed);
    assert!(matches!(&effects[..], [Effect::Finish { exit: Exit::Failed(_) }]));
    assert_eq!(restarts.on_wake(60_000), []);
}

#[test]
fn the_window_slides() {
    let mut restarts = running(group(Strategy::OneForOne, 2), &[PERMANENT]);
    for n in 0..20_u64 {
        let at_ms = n * 5_001;
        assert!(!escalated(&restarts.on_exit(at_ms, ix(0), &panicked())), "restart {n}");
        restarts.on_wake(at_ms + 1_600);
        restarts.on_ready(at_ms + 1_600, ix(0));
    }
}

/// What takes longer to fail than the window lasts would otherwise be tried for ever.
#[test]
fn slow_failures_in_a_row_escalate_although_the_window_never_fills() {
    // (how long a start takes, how long the child is up then; nothing: it never is)
    let lives = [(30_000, None), (30_000, Some(0)), (30_000, Some(30_000)), (900, Some(100))];
    for (start_ms, up_ms) in lives {
        let patient = ChildRule { start_timeout_ms: None, ..PERMANENT };
        let mut restarts = restarts(group(Strategy::OneForOne, 2), &[patient, PERMANENT]);
        let mut effects = restarts.start(0);
        let mut now_ms = 0;
        let mut failures = 0;
        while !escalated(&effects) {
            assert!(failures < 3, "{start_ms} ms, up {up_ms:?}: failure {failures} is borne");
            now_ms = now_ms.max(restarts.wake_at_ms().unwrap_or(now_ms));
            restarts.on_wake(now_ms);
            now_ms += start_ms;
            if let Some(up_ms) = up_ms {
                restarts.on_ready(now_ms, ix(0));
                restarts.on_ready(now_ms, ix(1));
                now_ms += up_ms;
            }
            effects = restarts.on_exit(now_ms, ix(0), &panicked());
            failures += 1;
        }
        assert_eq!(failures, 3, "{start_ms} ms, up {up_ms:?}: as many as in a window");
    }
}

#[test]
fn a_start_that_hangs_until_its_deadline_is_tried_as_often_as_one_that_fails() {
    let slow = ChildRule { start_timeout_ms: Some(60_000), ..PERMANENT };
    let mut restarts = restarts(group(Strategy::OneForOne, 2), &[slow]);
    restarts.start(0);
    for failure in 1..=3 {
        let by_ms = restarts.wake_at_ms().unwrap();
        assert_eq!(
            restarts.on_wake(by_ms),
            [Effect::Kill { child: ix(0), missed: Deadline::Start }]
        );
        let effects = restarts.on_exit(by_ms, ix(0), &Exit::Killed);
        assert_eq!(escalated(&effects), failure == 3, "{effects:?}");
        if let Some(at_ms) = restarts.wake_at_ms() {
            restarts.on_wake(at_ms);
        }
    }
}

#[test]
fn a_life_that_outlasts_its_start_ends_the_row_of_failures() {
    let patient = ChildRule { start_timeout_ms: None, ..PERMANENT };
    let mut restarts = restarts(group(Strategy::OneForOne, 2), &[patient]);
    restarts.start(0);
    let mut now_ms = 0;
    for life in 0..20_u64 {
        now_ms = now_ms.max(restarts.wake_at_ms().unwrap_or(now_ms));
        restarts.on_wake(now_ms);
        now_ms += 20_000;
        // Every second life is of use.
        restarts.on_ready(now_ms, ix(0));
        now_ms += if life % 2 == 0 { 0 } else { 20_001 };
        assert!(!escalated(&restarts.on_exit(now_ms, ix(0), &panicked())), "life {life}");
    }
}

#[test]
fn delays_double_up_to_the_cap_and_reset_after_quiet() {
    let mut restarts = running(group(Strategy::OneForOne, 100), &[PERMANENT]);
    let mut now_ms = 0;
    for delay_ms in [100, 200, 400, 800, 1_600, 1_600] {
        let effects = restarts.on_exit(now_ms, ix(0), &panicked());
        let Effect::BackOff { until_ms, .. } = effects[0] else { panic!("{effects:?}") };
        assert_eq!(until_ms - now_ms, delay_ms);
        now_ms = until_ms;
        restarts.on_wake(now_ms);
        restarts.on_ready(now_ms, ix(0));
        now_ms += 10;
    }
    now_ms += 5_000;
    assert_eq!(restarts.on_exit(now_ms, ix(0), &panicked()), [back_off(0, 1, now_ms + 100)]);
}

#[test]
fn a_child_that_is_not_ready_in_time_is_killed_and_counts_as_crashed() {
    let transient = rule(RestartPolicy::Transient, Importance::Optional);
    let mut restarts = restarts(group(Strategy::OneForOne, 3), &[transient, PERMANENT]);
    restarts.start(0);
    let kill = Effect::Kill { child: ix(0), missed: Deadline::Start };
    assert_eq!(restarts.on_wake(1_000), [kill]);
    assert_eq!(restarts.wake_at_ms(), None);
    // Even a clean last word doesn't make a late start a success.
    assert_eq!(restarts.on_exit(1_001, ix(0), &Exit::Normal), [back_off(0, 1, 1_101)]);
    assert_eq!(restarts.on_ready(1_002, ix(0)), [], "a late report is ignored");
}

#[test]
fn a_second_crash_in_the_middle_of_a_restart_widens_it() {
    let mut restarts = running(group(Strategy::RestForOne, 5), &[PERMANENT; 4]);
    restarts.on_exit(0, ix(2), &panicked());
    // The lower one crashes while 3 is stopping for the first crash.
    assert_eq!(restarts.on_exit(5, ix(1), &panicked()), [back_off(1, 1, 105)]);
    assert_eq!(restarts.on_exit(6, ix(3), &panicked()), [], "an exit asked for counts for nothing");
    assert_eq!(restarts.on_wake(105), [start(1)]);
    assert_eq!(restarts.on_ready(106, ix(1)), [start(2)]);
    // And the restarted one crashes before its successor could start.
    assert_eq!(restarts.on_exit(107, ix(2), &panicked()), [back_off(2, 2, 307)]);
    assert_eq!(restarts.on_wake(307), [start(2)]);
    assert_eq!(restarts.on_ready(308, ix(2)), [start(3)]);
    assert_eq!(restarts.restarts_in_window(308), 3);
}

#[test]
fn a_siblings_short_back_off_does_not_cut_a_long_one() {
    let mut restarts = running(group(Strategy::RestForOne, 9), &[PERMANENT; 3]);
    for (at_ms, until_ms) in [(0, 100), (100, 300), (300, 700)] {
        restarts.on_exit(at_ms, ix(2), &panicked());
        assert_eq!(restarts.wake_at_ms(), Some(until_ms));
        if until_ms < 700 {
            restarts.on_wake(until_ms);
        }
    }
    assert_eq!(restarts.on_exit(310, ix(1), &panicked()), [back_off(1, 1, 410)]);
    assert_eq!(restarts.on_wake(410), [start(1)]);
    assert_eq!(restarts.on_ready(411, ix(1)), []);
    assert_eq!(restarts.wake_at_ms(), Some(700));
    assert_eq!(restarts.on_wake(700), [start(2)]);
}

#[test]
fn stop_is_served_during_back_off_and_goes_in_reverse() {
    let mut restarts = running(group(Strategy::OneForOne, 3), &[PERMANENT; 3]);
    restarts.on_exit(0, ix(1), &panicked());
    assert_eq!(restarts.stop(10), [stop(2, StopPurpose::Final)]);
    assert_eq!(restarts.wake_at_ms(), Some(510), "the back-off is no longer waited for");
    assert_eq!(restarts.on_exit(20, ix(2), &Exit::Normal), [stop(0, StopPurpose::Final)]);
    assert_eq!(restarts.on_wake(519), []);
    let kill = Effect::Kill { child: ix(0), missed: Deadline::Stop };
    assert_eq!(restarts.on_wake(520), [kill]);
    assert_eq!(
        restarts.on_exit(521, ix(0), &Exit::Killed),
        [Effect::Finish { exit: Exit::Normal }]
    );
    assert_eq!(restarts.wake_at_ms(), None);
}

#[test]
fn a_replaced_child_stops_before_its_successor_starts_and_nobody_notices() {
    let mut restarts = running(group(Strategy::RestForOne, 3), &[PERMANENT; 3]);
    let effects = restarts.replace_child(0, ix(1), PERMANENT);
    assert_eq!(effects, [stop(1, StopPurpose::Final)]);
    assert_eq!(restarts.on_exit(400, ix(1), &panicked()), [start(1)]);
    assert_eq!(restarts.on_ready(410, ix(1)), []);
    assert_eq!(restarts.restarts_in_window(410), 0);
    assert!(restarts.is_settled());
}

#[test]
fn dynamic_children_come_and_go() {
    let mut restarts = running(group(Strategy::OneForOne, 3), &[PERMANENT; 2]);
    let (added, effects) = restarts.add(10, PERMANENT);
    assert_eq!(effects, [Effect::Start { child: added }]);
    restarts.on_ready(11, added);
    assert_eq!(restarts.stop_child(20, ix(0)), [stop(0, StopPurpose::Final)]);
    assert_eq!(restarts.on_exit(21, ix(0), &panicked()), [Effect::Rest { child: ix(0) }]);
    assert_eq!(restarts.replace_child(30, ix(0), PERMANENT), [start(0)]);
    restarts.on_exit(31, added, &panicked());
    assert_eq!(restarts.remove_child(32, added), [Effect::Release { child: added }]);
    assert_eq!(restarts.on_wake(500), []);
}

#[test]
fn a_long_cause_is_cut_at_a_character_boundary() {
    let cause = Cause::new("error", "ä".repeat(CAUSE_LEN_BYTES_MAX));
    assert_eq!(cause.text.len(), CAUSE_LEN_BYTES_MAX);
    let cause = Cause::new("error", format!("x{}", "ä".repeat(CAUSE_LEN_BYTES_MAX)));
    assert_eq!(cause.text.len(), CAUSE_LEN_BYTES_MAX - 1);
}

const ISOLATED: ChildRule = ChildRule { is_isolated: true, ..PERMANENT };

#[test]
fn an_isolated_child_restarts_alone_however_often_it_fails() {
    for strategy in [Strategy::OneForOne, Strategy::RestForOne, Strategy::OneForAll] {
        let mut restarts = running(group(strategy, 1), &[PERMANENT, ISOLATED, PERMANENT]);
        for (crash, now_ms, until_ms) in [(1, 0, 100), (2, 100, 300), (3, 300, 700)] {
            assert_eq!(
                restarts.on_exit(now_ms, ix(1), &panicked()),
                [back_off(1, crash, until_ms)]
            );
            assert_eq!(restarts.on_wake(until_ms), [start(1)]);
        }
        assert_eq!(restarts.restarts_in_window(700), 0);
    }
}

#[test]
fn an_isolated_child_that_cannot_start_delays_no_other_and_escalates_if_essential() {
    let essential = ChildRule { importance: Importance::Essential, ..ISOLATED };
    let mut restarts = restarts(group(Strategy::RestForOne, 1), &[essential, PERMANENT]);
    restarts.start(0);
    assert_eq!(restarts.on_exit(0, ix(0), &panicked()), [back_off(0, 1, 100), start(1)]);
    assert_eq!(restarts.on_wake(100), [start(0)]);
    restarts.on_ready(100, ix(0));
    assert!(escalated(&restarts.on_exit(110, ix(0), &panicked())));
}
