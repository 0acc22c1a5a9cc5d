//! Who waits for whom.

use proptest::prelude::*;

use super::*;
use crate::fixture::cid;

fn fetching(source: Option<FetchSource>, bytes: u64) -> HolderFetch {
    HolderFetch { has_outside: true, is_held: false, source, bytes }
}

proptest! {
    #[test]
    fn exactly_one_of_the_holders_that_begin_together_fetches(root: u8, count in 1..9u8) {
        let nodes = (1..=count).map(|node| NodeId(node.into()));
        let fetches = |me: &NodeId| {
            let others = nodes.clone().filter(|node| node != me);
            let answer = |node| (node, fetching(Some(FetchSource::Members), 0));
            let answers: Vec<_> = others.map(answer).collect();
            Holders::new(*me, &cid(root.into())).decide(0, &answers) == Decision::Fetch
        };
        prop_assert_eq!(nodes.clone().filter(fetches).count(), 1);
    }

    #[test]
    fn nobody_waits_for_ever_for_a_holder_that_receives_nothing(root: u8, states: [u8; 32]) {
        let mut holders = Holders::new(NodeId(1), &cid(root.into()));
        let sources = [None, Some(FetchSource::Members), Some(FetchSource::Outside)];
        let decides = |(second, state): (u64, u8)| {
            let answer = fetching(sources[usize::from(state % 3)], 7);
            holders.decide(second * 1_000, &[(NodeId(2), answer)]) == Decision::Fetch
        };
        prop_assert!((0..).zip(states).any(decides));
    }
}

#[test]
fn a_download_is_awaited_while_it_advances_and_copied_once() {
    for (me, other) in [(1, 2), (2, 1)] {
        let mut holders = Holders::new(NodeId(me), &cid(1));
        let mut decide = |now_ms, answer| holders.decide(now_ms, &[(NodeId(other), answer)]);
        for step in 0..10 {
            let answer = fetching(Some(FetchSource::Outside), step);
            assert_eq!(decide(step * (STALL_MS - 1), answer), Decision::Wait);
        }
        let held = HolderFetch { is_held: true, ..fetching(None, 0) };
        assert_eq!(decide(10 * STALL_MS, held), Decision::Copy);
        assert_eq!(decide(10 * STALL_MS, held), Decision::Fetch);
    }
}

#[test]
fn a_holder_without_outside_sources_is_not_awaited() {
    for (me, other) in [(1, 2), (2, 1)] {
        let answer = HolderFetch { has_outside: false, ..fetching(Some(FetchSource::Members), 0) };
        let decision = Holders::new(NodeId(me), &cid(1)).decide(0, &[(NodeId(other), answer)]);
        assert_eq!(decision, Decision::Fetch);
    }
}
