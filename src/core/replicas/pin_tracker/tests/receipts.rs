//! A pushed root is kept until a later assignment ends, or its receipt is void.

use super::*;

/// With a receipt that names index 10: just written, and read after a restart.
fn holders() -> [Node; 2] {
    let [mut running, mut restarted] = [(); 2].map(|()| Node::new(Config::default()));
    let receipt = held(1, Held::receipt(10));
    assert_eq!(
        running.step(Input::Pushed { cid: cid(1), after: 10 }),
        [Effect::Record(receipt.clone())]
    );
    assert_eq!(running.step(Input::Recorded(receipt.clone())), []);
    assert_eq!(restarted.step(Input::Restored { complete: vec![receipt] }), []);
    assert_eq!(restarted.wake_ms, None);
    [running, restarted]
}

fn pinned(granted: u64) -> Input {
    Input::Desired(Desire { committed: ReplicaState::Pinned, ..desire(1, granted) })
}

#[test]
fn a_committed_receipt_needs_no_second_record_and_no_report() {
    for mut node in holders() {
        assert_eq!((node.step(pinned(12)), node.wake_ms), (vec![], None));
        assert_eq!(node.step(released(1, 11)), []);
        assert_eq!(node.step(released(1, 13)), [Effect::Forget { cid: cid(1) }]);
    }
}

#[test]
fn a_late_receipt_is_recorded_and_reported_without_a_fetch() {
    for mut node in holders() {
        assert_eq!(node.step(Input::Desired(desire(1, 12))), [record(1, 12)]);
        assert_eq!(node.step(Input::Recorded(held(1, 12))), [report(1, 12, ReplicaState::Pinned)]);
    }
}

#[test]
fn no_view_releases_a_receipt_until_it_is_void() {
    for mut node in holders() {
        for input in [pinned(9), released(1, 10), Input::View { index: 500, desires: Vec::new() }] {
            assert_eq!(node.step(input), []);
        }
        for _ in 0..2 {
            assert_eq!(node.wake(), [Effect::Void { cid: cid(1) }]);
        }
        assert_eq!(node.step(Input::Recorded(held(1, 600))), []);
        assert_eq!(node.step(released(1, 599)), []);
        assert_eq!(node.step(released(1, 600)), [Effect::Forget { cid: cid(1) }]);
    }
}
