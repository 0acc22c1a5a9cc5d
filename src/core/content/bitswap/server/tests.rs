//! The server's answers, fairness and limits.

use std::collections::VecDeque;

use proptest::prelude::*;

use super::batch::{ANSWER_BYTES, PEER_BYTES_MAX, TOTAL_BYTES_MAX};
use super::*;
use crate::content::bitswap::Action::{Cancel, WantBlock, WantHave};
use crate::content::bitswap::test_cid;

const MIB: u64 = 1 << 20;

fn entry(number: u64, action: Action) -> Entry {
    Entry { cid: test_cid(number), action, priority: 1, send_dont_have: true }
}

fn wantlist(peer: u8, entries: Vec<(Entry, Option<u64>)>) -> Input<u8> {
    Input::Wantlist { peer, full: false, entries }
}

fn wants(peer: u8, count: usize, size: Option<u64>) -> Input<u8> {
    wantlist(peer, (0..count as u64).map(|number| (entry(number, WantBlock), size)).collect())
}

fn sent(batch: &Batch<u8>) -> Input<u8> {
    let (peer, reserved_bytes) = (batch.peer, batch.reserved_bytes);
    Input::Sent(Receipt { peer, reserved_bytes, blocks: batch.blocks.len() as u64, bytes: 0 })
}

/// Applies the inputs and a tick.
fn run(server: &mut Server<u8>, now_ms: u64, inputs: Vec<Input<u8>>) -> Vec<Batch<u8>> {
    let mut effects = Vec::new();
    for input in inputs.into_iter().chain([Input::Tick]) {
        server.step(now_ms, input, &mut effects);
    }
    let batch = |effect: Effect<u8>| match effect {
        Effect::Send(batch) => Some(batch),
        Effect::WakeAt(_) => None,
    };
    effects.into_iter().filter_map(batch).collect()
}

fn blocks(batches: &[Batch<u8>]) -> Vec<u64> {
    batches.iter().flat_map(|batch| &batch.blocks).map(|(cid, _)| fingerprint(cid)).collect()
}

fn presences(batches: &[Batch<u8>]) -> Vec<(u64, bool)> {
    let all = batches.iter().flat_map(|batch| &batch.presences);
    all.map(|presence| (fingerprint(&presence.cid), presence.has)).collect()
}

#[test]
fn each_kind_of_want_gets_its_answer_in_order_of_priority() {
    let entries = vec![
        (entry(1, WantBlock), Some(5_000)),
        (entry(2, WantHave), Some(5_000)),
        (Entry { priority: 9, ..entry(3, WantHave) }, Some(1_024)),
        (entry(4, WantBlock), None),
        (Entry { send_dont_have: false, ..entry(5, WantHave) }, None),
        (entry(1, WantHave), Some(5_000)),
        (entry(6, WantBlock), Some(5_000)),
        (entry(6, Cancel), None),
    ];
    let batches = run(&mut Server::new(0, true), 0, vec![wantlist(1, entries)]);
    assert_eq!(batches.len(), 1);
    assert_eq!(blocks(&batches), [3, 1]);
    assert_eq!(presences(&batches), [(2, true), (4, false)]);
}

#[test]
fn a_want_is_answered_when_its_block_is_stored_under_any_cid() {
    let mut server = Server::new(0, true);
    assert_eq!(presences(&run(&mut server, 0, vec![wants(1, 2, None)])), [(0, false), (1, false)]);
    let waiting = server.waiting_for(&ParsedCid::new_v0(*test_cid(1).hash()).unwrap());
    assert_eq!(waiting.iter().map(|(_, cid)| *cid).collect::<Vec<_>>(), [test_cid(1)]);
    assert_eq!(blocks(&run(&mut server, 0, vec![Input::Available(waiting[0].0, 10)])), [1]);
    assert_eq!(server.queued(), 1);
    run(&mut server, 0, vec![Input::Wantlist { peer: 1, full: true, entries: Vec::new() }]);
    assert_eq!(server.queued(), 0);
}

#[test]
fn a_node_without_a_store_says_dont_have_and_keeps_nothing() {
    let mut server = Server::new(0, false);
    assert_eq!(presences(&run(&mut server, 0, vec![wants(1, 1, None)])), [(0, false)]);
    assert_eq!(server.queued(), 0);
}

#[test]
fn peers_that_do_not_read_stop_only_their_own_answers() {
    let mut server = Server::new(0, true);
    assert_eq!(run(&mut server, 0, vec![wants(0, 100, Some(MIB))]).len(), 4);
    run(&mut server, 0, (1..30).map(|peer| wants(peer, 100, Some(MIB))).collect());
    let first = run(&mut server, 0, vec![wants(99, 2, Some(MIB))]);
    assert_eq!(blocks(&first), [0]);
    assert_eq!(blocks(&run(&mut server, 0, vec![sent(&first[0])])), [1]);
}

#[test]
fn limited_bandwidth_is_shared_by_bytes() {
    let mut server = Server::new(MIB, true);
    let mut inputs = vec![wants(0, 100, Some(MIB)), wants(1, 4_000, Some(MIB / 64))];
    let mut bytes = [0_u64; 2];
    for now_ms in (0..40_000).step_by(50) {
        let batches = run(&mut server, now_ms, inputs);
        batches.iter().for_each(|batch| bytes[usize::from(batch.peer)] += batch.reserved_bytes);
        inputs = batches.iter().map(sent).collect();
    }
    assert!((39 * MIB..43 * MIB).contains(&(bytes[0] + bytes[1])), "{bytes:?}");
    assert!(bytes[0].abs_diff(bytes[1]) < 2 * MIB, "{bytes:?}");
}

#[test]
fn an_exhausted_bandwidth_limit_sets_a_timer() {
    let (mut server, mut effects) = (Server::new(1_000, true), Vec::new());
    server.step(0, wants(1, 2, Some(20_000 - ANSWER_BYTES)), &mut effects);
    server.step(0, Input::Tick, &mut effects);
    assert!(matches!(effects[..], [Effect::Send(_), Effect::WakeAt(19_001)]), "{effects:?}");
}

#[test]
fn a_flood_of_wants_displaces_only_the_flooders() {
    let mut server = Server::new(0, true);
    run(&mut server, 0, vec![wants(0, PEER_WANTS_MAX + 10, None)]);
    assert_eq!((server.queued(), server.counters().dropped_wants), (PEER_WANTS_MAX, 10));
    // A new want replaces one that waits for a missing block.
    let servable = wantlist(0, vec![(entry(9_999, WantBlock), Some(1))]);
    assert_eq!(blocks(&run(&mut server, 0, vec![servable])), [9_999]);
    run(&mut server, 0, (1..10).map(|peer| wants(peer, PEER_WANTS_MAX, None)).collect());
    assert_eq!(server.queued(), TOTAL_WANTS_MAX);
    assert_eq!(blocks(&run(&mut server, 0, vec![wants(99, 100, Some(10))])).len(), 100);
}

proptest! {
    #[test]
    fn every_want_for_a_stored_block_is_answered_within_the_limits(
        events in proptest::collection::vec((0..8_u8, 0..4_u8, 0..24_u64), 1..120),
    ) {
        let mut server = Server::new(0, true);
        let mut stored: BTreeSet<u64> = (0..16).collect();
        let mut open: BTreeSet<(u8, u64)> = BTreeSet::new();
        let mut in_flight: VecDeque<Batch<u8>> = VecDeque::new();
        let size = |number: u64| (number % 5) * MIB / 2;
        let mut events = VecDeque::from(events);
        while !events.is_empty() || !in_flight.is_empty() {
            let (event, peer, number) = events.pop_front().unwrap_or((0, 0, 0));
            let inputs: Vec<Input<u8>> = match event {
                0 => in_flight.pop_front().iter().map(sent).collect(),
                1 => {
                    open.remove(&(peer, number));
                    vec![wantlist(peer, vec![(entry(number, Cancel), None)])]
                }
                2 => {
                    open.retain(|(of, _)| *of != peer);
                    vec![Input::Disconnected(peer)]
                }
                3 => {
                    stored.insert(number);
                    let waiting = server.waiting_for(&test_cid(number));
                    waiting.iter().map(|(id, _)| Input::Available(*id, size(number))).collect()
                }
                _ => {
                    open.insert((peer, number));
                    let known = stored.contains(&number).then_some(size(number));
                    vec![wantlist(peer, vec![(entry(number, WantBlock), known)])]
                }
            };
            for batch in run(&mut server, 0, inputs) {
                prop_assert!(batch.reserved_bytes <= 2 * MIB + ANSWER_BYTES);
                for (cid, _) in &batch.blocks {
                    prop_assert!(open.remove(&(batch.peer, fingerprint(cid))));
                }
                in_flight.push_back(batch);
            }
            let peer_max = PEER_BYTES_MAX + 2 * MIB + ANSWER_BYTES;
            prop_assert!(server.peers.values().all(|peer| peer.bytes_in_flight < peer_max));
            prop_assert!(server.bytes_in_flight < TOTAL_BYTES_MAX);
            prop_assert_eq!(server.queued(), open.len());
        }
        prop_assert!(open.iter().all(|(_, number)| !stored.contains(number)));
        prop_assert_eq!((server.missing.len(), server.bytes_in_flight), (open.len(), 0));
        run(&mut server, 0, (0..4).map(Input::Disconnected).collect());
        prop_assert!(server.peers.is_empty() && server.by_load.is_empty());
    }
}
