//! What a master answers to those who follow, and when.

use super::feed::{GOSSIP_HEAD_START_MS, HOLD_MS_MAX, WHOLE_VIEW_PAUSE_MS};
use super::*;

fn question(from: u64, wait_ms: u32) -> Question {
    Question { member: WORKER, from, epoch: 1, scope: Scope::Holder(WORKER), wait_ms }
}

/// The deltas of the only answer, and where it says that the log is.
fn answered(effects: &[Effect]) -> Option<(Vec<(u64, u64)>, u64)> {
    match effects {
        [] => None,
        [Effect::Answer { ticket: 7, answer: Response::Feed { deltas, beacon } }] => {
            Some((deltas.iter().map(|delta| (delta.from, delta.to)).collect(), beacon.index))
        }
        other => panic!("{other:?}"),
    }
}

impl Node {
    fn answers(&mut self, now_ms: u64, question: Question) -> Vec<Effect> {
        self.at(now_ms, Input::Asked { ticket: 7, question })
    }
}

/// A master with three entries more than at its start, and the index where that was.
fn master() -> (World, Node, u64) {
    let mut world = World::with_workers(1);
    let mut node = Node::master(MASTER, &world);
    let index = world.state.index();
    node.applies(1_000, &pins(&mut world, 3));
    (world, node, index)
}

#[test]
fn who_asks_hears_what_is_missing_there() {
    let (_, mut node, index) = master();
    let answer = answered(&node.answers(1_000, question(index + 1, 0)));
    assert_eq!(answer, Some((vec![(index + 2, index + 3)], index + 3)));
    assert_eq!(answered(&node.answers(1_000, question(index + 3, 0))), Some((vec![], index + 3)));
}

#[test]
fn only_a_master_that_knows_a_leader_answers() {
    let (_, mut node, index) = master();
    node.at(1_000, Input::Led(Leadership { term: 2, leader: None, leading: false }));
    let effects = node.answers(1_000, question(index, 0));
    let unavailable = |effects: &[Effect]| {
        matches!(effects, [Effect::Answer { answer: Response::Unavailable { .. }, .. }])
    };
    assert!(unavailable(&effects), "{effects:?}");
    let mut worker = Node::follower(&World::with_workers(1));
    let effects = worker.answers(1_000, question(index, 0));
    let refused = matches!(effects[..], [Effect::Answer { answer: Response::Refused { .. }, .. }]);
    assert!(refused, "{effects:?}");
}

#[test]
fn who_is_too_far_away_gets_the_whole_view_now_and_then() {
    let rows = |index| {
        [
            ("too far behind", question(index - 1, 0)),
            ("of another history", Question { epoch: 2, ..question(index, 0) }),
        ]
    };
    for at in 0..2 {
        let (_, mut node, index) = master();
        let (what, question) = rows(index)[at];
        let whole = [Effect::AnswerWhole { ticket: 7, member: WORKER, scope: question.scope }];
        assert_eq!(node.answers(1_000, question), whole, "{what}");
        let other = Question { member: NodeId(3), ..question };
        assert_eq!(
            node.answers(1_000, other),
            [Effect::AnswerWhole { ticket: 7, member: other.member, scope: other.scope }],
            "{what}: another member"
        );
        let effects = node.answers(1_000 + WHOLE_VIEW_PAUSE_MS - 1, question);
        let later =
            matches!(effects[..], [Effect::Answer { answer: Response::Unavailable { .. }, .. }]);
        assert!(later, "{what}: {effects:?}");
        assert_eq!(node.answers(1_000 + WHOLE_VIEW_PAUSE_MS, question), whole, "{what}");
    }
}

#[test]
fn who_has_heard_more_than_a_master_waits_for_what_comes_next() {
    let (mut world, mut node, index) = master();
    let ahead = index + 4;
    assert_eq!(answered(&node.answers(2_000, question(ahead, 0))), Some((vec![], index + 3)));
    assert_eq!(node.answers(2_000, question(ahead, HOLD_MS_MAX)), []);
    node.applies(2_000, &pins(&mut world, 1));
    assert_eq!(node.at(2_000 + GOSSIP_HEAD_START_MS, Input::Woken), [], "it knows that");
    node.applies(2_200, &pins(&mut world, 1));
    let answer = answered(&node.at(2_200 + GOSSIP_HEAD_START_MS, Input::Woken));
    assert_eq!(answer, Some((vec![(ahead + 1, ahead + 1)], ahead + 1)));
}

#[test]
fn a_held_question_leaves_gossip_its_head_start() {
    let (mut world, mut node, index) = master();
    assert_eq!(node.answers(2_000, question(index + 3, HOLD_MS_MAX)), []);
    assert_eq!(node.wake_ms, Some(2_000 + u64::from(HOLD_MS_MAX)));
    let due_ms = 2_500 + GOSSIP_HEAD_START_MS;
    node.applies(2_500, &pins(&mut world, 1));
    assert_eq!(node.wake_ms, Some(due_ms));
    assert_eq!(node.at(due_ms - 1, Input::Woken), []);
    node.applies(due_ms - 1, &pins(&mut world, 1));
    let answer = answered(&node.at(due_ms, Input::Woken));
    assert_eq!(answer, Some((vec![(index + 4, index + 4)], index + 4)), "the next one can wait");
}

#[test]
fn what_gossip_had_no_time_for_is_not_in_the_answer_to_a_patient_question() {
    let (mut world, mut node, index) = master();
    node.applies(1_050, &pins(&mut world, 1));
    let answer = answered(&node.answers(1_100, question(index, HOLD_MS_MAX)));
    assert_eq!(answer, Some((vec![(index + 1, index + 3)], index + 3)), "as if it were not there");
    assert_eq!(node.answers(1_100, question(index + 3, HOLD_MS_MAX)), []);
    assert_eq!(node.wake_ms, Some(1_050 + GOSSIP_HEAD_START_MS));
    let answer = answered(&node.at(1_150, Input::Woken));
    assert_eq!(answer, Some((vec![(index + 4, index + 4)], index + 4)));
}

#[test]
fn a_question_is_held_for_a_bounded_time() {
    for (wait_ms, until_ms) in [(300, 2_300), (u32::MAX, 2_000 + u64::from(HOLD_MS_MAX))] {
        let (_, mut node, index) = master();
        assert_eq!(node.answers(2_000, question(index + 3, wait_ms)), []);
        assert_eq!(node.wake_ms, Some(until_ms));
        assert_eq!(answered(&node.at(until_ms, Input::Woken)), Some((vec![], index + 3)));
        assert_eq!(node.at(until_ms, Input::Woken), [], "once");
    }
}

#[test]
fn a_held_question_is_answered_as_a_whole_if_the_state_was_replaced() {
    let (mut world, mut node, index) = master();
    assert_eq!(node.answers(2_000, question(index + 3, HOLD_MS_MAX)), []);
    pins(&mut world, 5);
    let state = View::of(&world.state, Scope::Holder(MASTER));
    node.at(2_100, Input::State(Box::new(state)));
    let whole = [Effect::AnswerWhole { ticket: 7, member: WORKER, scope: Scope::Holder(WORKER) }];
    assert_eq!(node.at(2_100 + GOSSIP_HEAD_START_MS, Input::Woken), whole);
}
