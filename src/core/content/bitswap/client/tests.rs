//! The client's rules, one at a time. `transfers` runs whole transfers against simulated peers.

use super::peer::HISTORY_MAX;
use super::schedule::PROBES_PER_SESSION;
use super::*;
use crate::content::bitswap::Action::{self, Cancel, WantBlock, WantHave};
use crate::content::bitswap::{fingerprint, test_cid};

mod transfers;

const A: SessionId = SessionId(1);
const B: SessionId = SessionId(2);

#[derive(Default)]
struct Driver {
    client: Client<u8>,
    now_ms: u64,
}

impl Driver {
    fn with_peers(count: u8) -> Self {
        let mut driver = Self::default();
        driver.run((1..=count).map(Input::Connected));
        driver
    }

    /// Applies the inputs and a tick.
    fn run(&mut self, inputs: impl IntoIterator<Item = Input<u8>>) -> Vec<Effect<u8>> {
        let mut effects = Vec::new();
        for input in inputs.into_iter().chain([Input::Tick]) {
            self.client.step(self.now_ms, input, &mut effects);
        }
        effects
    }

    fn at(&mut self, now_ms: u64) -> Vec<Effect<u8>> {
        self.now_ms = now_ms;
        self.run([])
    }
}

fn want(session: SessionId, blocks: impl IntoIterator<Item = u64>) -> Input<u8> {
    Input::Want(session, blocks.into_iter().map(test_cid).collect())
}

fn block(peer: u8, number: u64) -> Input<u8> {
    Input::Blocks(peer, vec![(test_cid(number), Bytes::from_static(b"data"))])
}

fn presence(peer: u8, number: u64, has: bool) -> Input<u8> {
    Input::Presences(peer, vec![Presence { cid: test_cid(number), has }])
}

fn sent(effects: &[Effect<u8>]) -> Vec<(u8, Action, u64)> {
    let mut sent = Vec::new();
    for effect in effects {
        if let Effect::Send(peer, entries) = effect {
            sent.extend(entries.iter().map(|entry| (*peer, entry.action, fingerprint(&entry.cid))));
        }
    }
    sent
}

fn delivered(effects: &[Effect<u8>]) -> Vec<(SessionId, ParsedCid)> {
    let delivery = |effect: &Effect<u8>| match effect {
        Effect::Deliver { session, cid, .. } => Some((*session, *cid)),
        _ => None,
    };
    effects.iter().filter_map(delivery).collect()
}

fn accuses(effects: &[Effect<u8>]) -> bool {
    effects.iter().any(|effect| matches!(effect, Effect::WrongBlock(..)))
}

#[test]
fn a_session_broadcasts_only_until_it_has_a_source() {
    let mut driver = Driver::with_peers(2);
    assert_eq!(sent(&driver.run([want(A, [7])])), [(1, WantHave, 7), (2, WantHave, 7)]);
    assert_eq!(sent(&driver.run([presence(2, 7, true)])), [(2, WantBlock, 7)]);
    let effects = driver.run([block(2, 7)]);
    assert_eq!(delivered(&effects), [(A, test_cid(7))]);
    assert_eq!(sent(&effects), [(1, Cancel, 7)]);
    assert_eq!(sent(&driver.run([want(A, [9, 8])])), [(2, WantBlock, 9), (2, WantBlock, 8)]);
}

#[test]
fn a_broadcast_is_limited_and_reaches_peers_that_connect_later() {
    let mut driver = Driver::with_peers(1);
    assert_eq!(sent(&driver.run([want(A, 0..500)])).len(), PROBES_PER_SESSION);
    assert_eq!(sent(&driver.run([Input::Connected(2)])).len(), PROBES_PER_SESSION);
    assert_eq!(sent(&driver.at(1_000))[0], (1, WantHave, PROBES_PER_SESSION as u64));
}

#[test]
fn provider_searches_back_off_and_alternate_with_the_root() {
    let mut driver = Driver::with_peers(1);
    driver.run([want(A, [1]), block(1, 1), want(A, [2])]);
    assert!(driver.run([presence(1, 2, false)]).contains(&Effect::WakeAt(1_000)));
    let search =
        |number, next_ms| [Effect::FindProviders(A, test_cid(number)), Effect::WakeAt(next_ms)];
    assert_eq!(driver.at(1_000), search(2, 3_000));
    assert_eq!(driver.at(3_000), search(1, 7_000));
}

#[test]
fn without_peers_the_search_starts_at_once_and_a_provider_is_asked_for_the_block() {
    let mut driver = Driver::default();
    assert!(driver.run([want(A, [1])]).contains(&Effect::FindProviders(A, test_cid(1))));
    assert!(sent(&driver.run([Input::Provider(A, 5)])).is_empty());
    assert_eq!(sent(&driver.run([Input::Connected(5)])), [(5, WantBlock, 1)]);
}

#[test]
fn a_dont_have_a_disconnect_or_a_timeout_moves_the_want_to_the_next_source() {
    for (now_ms, input) in
        [(0, presence(1, 7, false)), (0, Input::Disconnected(1)), (2_000, Input::Tick)]
    {
        let mut driver = Driver::with_peers(2);
        let effects = driver.run([Input::Provider(A, 1), Input::Provider(A, 2), want(A, [7])]);
        assert_eq!(sent(&effects), [(1, WantBlock, 7)]);
        driver.now_ms = now_ms;
        assert_eq!(sent(&driver.run([input])), [(2, WantBlock, 7)]);
    }
}

#[test]
fn nothing_waits_for_a_peer_that_has_stalled() {
    let mut driver = Driver::with_peers(2);
    driver.run([Input::Provider(A, 1), want(A, [1])]);
    driver.at(2_000);
    driver.run([Input::Close(A), want(B, [2])]);
    assert_eq!(sent(&driver.run([presence(1, 2, true)])), [(1, WantBlock, 2)]);
    assert_eq!(sent(&driver.run([presence(2, 2, true)])), [(2, WantBlock, 2)]);
}

#[test]
fn cids_with_one_multihash_share_a_request() {
    let (raw, v0) = (test_cid(7), ParsedCid::new_v0(*test_cid(7).hash()).unwrap());
    let mut driver = Driver::with_peers(1);
    let wants = [Input::Want(A, vec![raw, v0, raw]), Input::Want(B, vec![v0, raw])];
    assert_eq!(sent(&driver.run(wants)), [(1, WantHave, 7)]);
    assert!(sent(&driver.run([Input::Cancel(B, vec![raw])])).is_empty());
    assert_eq!(delivered(&driver.run([block(1, 7)])), [(A, raw), (A, v0), (B, v0)]);
}

#[test]
fn a_want_after_a_cancel_replaces_it_in_the_message() {
    let mut driver = Driver::with_peers(1);
    driver.run([Input::Provider(A, 1), want(A, [7])]);
    let effects = driver.run([Input::Cancel(A, vec![test_cid(7)]), want(A, [7])]);
    assert_eq!(sent(&effects), [(1, WantBlock, 7)]);
}

#[test]
fn a_late_answer_adds_a_source() {
    for late in [block(2, 1), presence(2, 1, true)] {
        let mut driver = Driver::with_peers(2);
        driver.run([want(A, [1])]);
        assert!(!accuses(&driver.run([block(1, 1), late])));
        assert_eq!(driver.client.sessions[&A].sources.len(), 2);
    }
}

#[test]
fn a_wrong_block_names_its_sender_and_the_want_moves_on() {
    let mut driver = Driver::with_peers(2);
    driver.run([Input::Provider(A, 1), Input::Provider(A, 2), want(A, [7])]);
    let effects = driver.run([block(1, 666)]);
    assert!(effects.contains(&Effect::WrongBlock(1, test_cid(666))));
    assert_eq!(sent(&effects), [(2, WantBlock, 7)]);
    assert!(accuses(&driver.run([Input::Disconnected(1), Input::Connected(1), block(1, 666)])));
}

#[test]
fn a_block_after_a_cancel_or_a_reconnect_is_not_wrong() {
    let mut driver = Driver::with_peers(1);
    driver.run([Input::Provider(A, 1), want(A, [7, 8])]);
    assert_eq!(sent(&driver.run([block(1, 8), Input::Close(A)])), [(1, Cancel, 7)]);
    assert_eq!(driver.run([block(1, 7), block(1, 8)]), []);
    assert_eq!(driver.run([Input::Disconnected(1), Input::Connected(1), block(1, 7)]), []);
    assert_eq!(driver.client.counters().duplicate_blocks, 3);
}

#[test]
fn a_peer_is_not_blamed_while_recent_cancels_are_missing_from_the_history() {
    let mut driver = Driver::with_peers(1);
    for number in 0..=HISTORY_MAX as u64 {
        driver.run([want(A, [number])]);
        driver.run([Input::Close(A)]);
    }
    assert!(!accuses(&driver.run([block(1, 0)])));
    driver.now_ms = 60_000;
    assert!(accuses(&driver.run([block(1, 0)])));
}

#[test]
fn providers_of_a_closed_session_are_forgotten() {
    let mut driver = Driver::default();
    driver.run([want(A, [1]), Input::Close(A), Input::Provider(A, 1)]);
    driver.now_ms = UNUSED_SESSION_TTL_MS;
    driver.run([Input::Provider(B, 1)]);
    assert_eq!(driver.client.sessions(), 1);
}

#[test]
fn a_peer_is_not_blamed_for_answering_the_last_run() {
    let mut driver = Driver { client: Client::after_restart(), now_ms: 60_000 };
    assert!(!accuses(&driver.run([Input::Connected(1), block(1, 7)])));
    driver.now_ms = 180_000;
    assert!(accuses(&driver.run([block(1, 8)])));
}
