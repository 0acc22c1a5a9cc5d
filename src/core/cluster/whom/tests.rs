//! Tables: what was heard, and who is asked then, try after try.

use super::*;
use crate::content::silence::SILENT_MS;

const A: NodeId = NodeId(1);
const B: NodeId = NodeId(2);
const C: NodeId = NodeId(3);
/// The masters beside the one that asks.
const OTHERS: [NodeId; 2] = [A, B];

enum Heard {
    Elected(u64, Option<NodeId>),
    Denied(NodeId, Option<NodeId>),
    Silent(NodeId),
    Answered(NodeId),
}

use Heard::{Answered, Denied, Elected, Silent};

fn whom(heard: &[Heard]) -> Whom {
    let mut whom = Whom::default();
    for word in heard {
        match word {
            Elected(term, leader) => whom.elected(0, *term, *leader),
            Denied(node, named) => whom.denied(*node, *named),
            Silent(node) => whom.fell_silent(0, *node, whom.times_silent(0, *node)),
            Answered(node) => whom.answered(*node),
        }
    }
    whom
}

fn asked(heard: &[Heard], now_ms: u64) -> [Option<NodeId>; 6] {
    let whom = whom(heard);
    std::array::from_fn(|tries| whom.for_leader(now_ms, &OTHERS, tries as u32))
}

#[test]
fn the_leader_is_asked_or_a_master_that_reaches_it() {
    let cases: &[(&str, &[Heard], [NodeId; 6])] = &[
        ("nobody is known", &[], [A, B, A, B, A, B]),
        ("a leader is known, and doubted now and then", &[Elected(2, Some(B))], [B, B, A, B, B, B]),
        (
            "an older word changes nothing",
            &[Elected(2, Some(B)), Elected(1, Some(A))],
            [B, B, A, B, B, B],
        ),
        (
            "it says that it leads no more",
            &[Elected(2, Some(B)), Denied(B, None)],
            [A, B, A, B, A, B],
        ),
        ("and names another", &[Elected(2, Some(B)), Denied(B, Some(A))], [A, A, B, A, A, A]),
        (
            "a repeated word does not bring back what was denied",
            &[Elected(2, Some(B)), Denied(B, Some(A)), Elected(2, Some(B))],
            [A, A, B, A, A, A],
        ),
        (
            "it is silent: the other one first, itself in doubt",
            &[Elected(2, Some(B)), Silent(B)],
            [A, A, B, A, A, B],
        ),
        ("it answered again", &[Elected(2, Some(B)), Silent(B), Answered(B)], [B, B, A, B, B, B]),
        (
            "another is elected meanwhile",
            &[Elected(2, Some(B)), Silent(B), Elected(3, Some(A))],
            [A, A, A, A, A, A],
        ),
        ("all are silent: each in turn", &[Silent(A), Silent(B)], [A, B, A, B, A, B]),
        ("the asking one itself leads", &[Elected(2, Some(C))], [C, C, A, C, C, B]),
    ];
    for (what, heard, expected) in cases {
        assert_eq!(asked(heard, 1), expected.map(Some), "{what}");
    }
}

#[test]
fn silence_is_forgotten_after_a_while() {
    let heard = [Elected(2, Some(B)), Silent(B)];
    assert_eq!(asked(&heard, SILENT_MS - 1)[0], Some(A));
    assert_eq!(asked(&heard, SILENT_MS)[0], Some(B));
    let mut whom = whom(&[Silent(B), Silent(B), Silent(A)]);
    let times = |whom: &Whom, now_ms| [A, B, C].map(|node| whom.times_silent(now_ms, node));
    assert_eq!(times(&whom, 1), [1, 2, 0]);
    // Somebody else had waited for it just as long.
    whom.fell_silent(1, B, 1);
    assert_eq!(times(&whom, 1), [1, 2, 0]);
    assert_eq!(times(&whom, SILENT_MS + 1), [0, 0, 0]);
}

#[test]
fn a_master_alone_asks_itself_once_it_leads() {
    let mut whom = Whom::default();
    assert_eq!(whom.for_leader(0, &[], 0), None);
    whom.elected(0, 1, Some(A));
    assert!((0..6).all(|tries| whom.for_leader(0, &[], tries) == Some(A)));
    assert_eq!(whom.for_master(0, &[], 0), None);
}

#[test]
fn only_the_first_report_of_a_new_leader_shows_a_quorum() {
    let mut whom = Whom::default();
    for (now_ms, term, leader, expected) in [
        (1, 2, None, None),
        (2, 2, Some(A), Some(2)),
        (3, 2, None, Some(2)),
        (4, 2, Some(A), Some(2)),
        (5, 1, Some(B), Some(2)),
        (6, 3, Some(A), Some(6)),
    ] {
        whom.elected(now_ms, term, leader);
        assert_eq!(whom.elected_ms(), expected, "at {now_ms}");
    }
}
