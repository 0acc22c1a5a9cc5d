//! One untrue word costs a member its credit for a while, and silence costs it in the end.

use super::*;
use crate::fixture;

const NODE: NodeId = NodeId(4);

#[test]
fn who_lacks_what_it_said_is_not_believed_for_a_while() {
    let (mut audits, cid) = (Audits::default(), fixture::cid(1));
    assert!(!audits.found(10, NODE, &cid, &Finding::Whole));
    assert!(audits.trusts(10, NODE) && audits.distrusted(10).next().is_none());
    assert!(audits.found(20, NODE, &cid, &Finding::Lacks(fixture::cid(2))));
    assert!(!audits.trusts(20, NODE) && audits.trusts(20, NodeId(5)));
    assert!(!audits.found(30, NODE, &cid, &Finding::Whole), "one good copy restores nothing");
    assert!(!audits.trusts(30, NODE));
    let shown: Vec<_> = audits.distrusted(30).collect();
    assert_eq!(shown, [Distrusted { node: NODE, lacking: 1, last: Untrue { cid, at_ms: 20 } }]);
    assert!(audits.trusts(20 + DISTRUST_MS, NODE));
}

#[test]
fn who_never_answers_has_no_copy_in_the_end() {
    let (mut audits, cid) = (Audits::default(), fixture::cid(1));
    for now_ms in 0..1_000 {
        assert!(!audits.found(now_ms, NODE, &cid, &Finding::Silent), "it has much to do");
    }
    assert!(!audits.found(1_000, NODE, &cid, &Finding::Whole));
    assert!(!audits.found(2_000, NODE, &cid, &Finding::Silent));
    assert!(!audits.found(1_999 + SILENT_MS_MAX, NODE, &cid, &Finding::Silent));
    assert!(audits.found(2_000 + SILENT_MS_MAX, NODE, &cid, &Finding::Silent));
    assert!(!audits.trusts(2_000 + SILENT_MS_MAX, NODE));
}

#[test]
fn every_holder_has_its_turn() {
    let mut audits = Audits::default();
    let turns = |audits: &mut Audits, nodes: &[u64]| audits.next(nodes.iter().map(|n| NodeId(*n)));
    let mut order = Vec::new();
    for _ in 0..4 {
        order.push(turns(&mut audits, &[7, 2, 5]).unwrap().0);
    }
    assert_eq!(order, [2, 5, 7, 2]);
    assert_eq!(turns(&mut audits, &[9]), Some(NodeId(9)));
    assert_eq!(turns(&mut audits, &[]), None);
}
