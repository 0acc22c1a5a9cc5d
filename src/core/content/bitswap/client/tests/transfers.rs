//! Whole transfers from simulated peers, which check the limits on their wantlists after every tick.

use std::collections::BTreeSet;

use proptest::prelude::*;

use super::super::peer::{PARKED_MAX, PEER_BYTES_MAX, TOTAL_BYTES_MAX, WINDOW_MAX};
use super::super::session::SOURCES_MAX;
use super::*;

static DATA: [u8; 1 << 20] = [0; 1 << 20];
const ROUND_TRIP_MS: u64 = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Kind {
    /// Has every block, and sends one per so many microseconds.
    Full(u64),
    /// Has the blocks whose number is a multiple of this.
    Partial(u64),
    Silent,
    /// Says HAVE to everything and sends nothing.
    Boaster,
    /// Answers a want-block with other data.
    Corrupt,
}

struct Remote {
    kind: Kind,
    wantlist: BTreeSet<u64>,
    busy_until_us: u64,
    blocks_sent: u64,
}

struct Network {
    driver: Driver,
    remotes: Vec<Remote>,
    block_bytes: usize,
    /// By arrival time and order of sending.
    inputs: BTreeMap<(u64, u64), Input<u8>>,
    sequence: u64,
    open: BTreeSet<(SessionId, u64)>,
    accused: BTreeSet<u8>,
    most_bytes_in_flight: u64,
    wake_ms: Option<u64>,
    last_delivery_ms: u64,
}

impl Network {
    fn new(kinds: &[Kind], block_bytes: usize) -> Self {
        let remote = |kind: &Kind| Remote {
            kind: *kind,
            wantlist: BTreeSet::new(),
            busy_until_us: 0,
            blocks_sent: 0,
        };
        let mut driver = Driver::default();
        driver.run((0..kinds.len() as u8).map(Input::Connected));
        Self {
            driver,
            remotes: kinds.iter().map(remote).collect(),
            block_bytes,
            inputs: BTreeMap::new(),
            sequence: 0,
            open: BTreeSet::new(),
            accused: BTreeSet::new(),
            most_bytes_in_flight: 0,
            wake_ms: None,
            last_delivery_ms: 0,
        }
    }

    fn push(&mut self, at_ms: u64, input: Input<u8>) {
        self.sequence += 1;
        self.inputs.insert((at_ms, self.sequence), input);
    }

    fn answer(&mut self, peer: u8, entry: &Entry) {
        let (number, now_ms) = (fingerprint(&entry.cid), self.driver.now_ms);
        let remote = &mut self.remotes[usize::from(peer)];
        if entry.action == Cancel {
            remote.wantlist.remove(&number);
            return;
        }
        remote.wantlist.insert(number);
        assert!(remote.wantlist.len() <= WINDOW_MAX + PARKED_MAX);
        let (delay_ms, answer) = match (remote.kind, entry.action) {
            (Kind::Silent, _) | (Kind::Boaster, WantBlock) => return,
            (Kind::Partial(every), _) if !number.is_multiple_of(every) => {
                (0, presence(peer, number, false))
            }
            (_, WantHave) => {
                remote.wantlist.remove(&number);
                (0, presence(peer, number, true))
            }
            (Kind::Corrupt, _) => (0, block(peer, u64::MAX)),
            (kind, _) => {
                let block_us = if let Kind::Full(block_us) = kind { block_us } else { 1_000 };
                remote.busy_until_us = remote.busy_until_us.max(now_ms * 1_000) + block_us;
                remote.wantlist.remove(&number);
                remote.blocks_sent += 1;
                let data = Bytes::from_static(&DATA[..self.block_bytes]);
                let blocks = Input::Blocks(peer, vec![(entry.cid, data)]);
                (remote.busy_until_us / 1_000 - now_ms, blocks)
            }
        };
        self.push(now_ms + delay_ms + ROUND_TRIP_MS, answer);
    }

    fn disconnect(&mut self, peer: u8) {
        self.remotes[usize::from(peer)].wantlist.clear();
        self.inputs.retain(|_, input| match input {
            Input::Blocks(from, _) | Input::Presences(from, _) => *from != peer,
            _ => true,
        });
    }

    /// Keeps the model of open wants in step with the client.
    fn note(&mut self, input: &Input<u8>) {
        match input {
            Input::Want(session, cids) => {
                self.open.extend(cids.iter().map(|cid| (*session, fingerprint(cid))));
            }
            Input::Cancel(session, cids) => {
                for cid in cids {
                    self.open.remove(&(*session, fingerprint(cid)));
                }
            }
            Input::Close(session) => self.open.retain(|(of, _)| of != session),
            Input::Disconnected(peer) => self.disconnect(*peer),
            _ => {}
        }
    }

    fn step(&mut self, input: Input<u8>) {
        self.note(&input);
        let mut effects = Vec::new();
        self.driver.client.step(self.driver.now_ms, input, &mut effects);
        for effect in effects {
            match effect {
                Effect::Send(peer, entries) => {
                    entries.iter().for_each(|entry| self.answer(peer, entry));
                }
                Effect::Deliver { session, cid, .. } => {
                    assert!(self.open.remove(&(session, fingerprint(&cid))));
                    self.last_delivery_ms = self.driver.now_ms;
                }
                Effect::WrongBlock(peer, _) => {
                    self.accused.insert(peer);
                    self.disconnect(peer);
                }
                Effect::WakeAt(at_ms) => {
                    assert!(at_ms > self.driver.now_ms);
                    self.wake_ms = Some(at_ms);
                }
                Effect::FindProviders(..) => {}
            }
        }
    }

    /// Runs until nothing is wanted or on its way. Returns the time of the last delivery.
    fn run(&mut self) -> u64 {
        while !self.inputs.is_empty() || !self.open.is_empty() {
            let next_ms = self.inputs.keys().next().map(|(at_ms, _)| *at_ms);
            let now_ms = next_ms.into_iter().chain(self.wake_ms.take()).min().expect("a timer");
            assert!(now_ms < 600_000, "{} wants are stuck", self.open.len());
            self.driver.now_ms = now_ms;
            while self.inputs.keys().next().is_some_and(|(at_ms, _)| *at_ms <= now_ms) {
                let (_, input) = self.inputs.pop_first().unwrap();
                self.step(input);
            }
            self.step(Input::Tick);
            self.check();
        }
        self.last_delivery_ms
    }

    fn check(&mut self) {
        let client = &self.driver.client;
        assert_eq!(client.ids.len(), client.wants.len());
        assert!(client.sessions.values().all(|session| session.sources.len() <= SOURCES_MAX));
        assert!(client.peers.values().all(|peer| peer.bytes <= PEER_BYTES_MAX));
        let bytes: u64 = client.peers.values().map(|peer| peer.bytes).sum();
        self.most_bytes_in_flight = self.most_bytes_in_flight.max(bytes);
    }
}

#[test]
fn the_window_grows_until_it_fills_the_link() {
    let mut network = Network::new(&[Kind::Full(100)], 4_096);
    network.push(0, want(A, 0..5_000));
    // The peer needs 500 ms. The initial window would need 12 s.
    assert!(network.run() < 900);
    assert_eq!(network.remotes[0].blocks_sent, 5_000);
}

#[test]
fn sources_share_a_transfer_by_speed_without_duplicates() {
    let kinds = [Kind::Full(50_000), Kind::Full(2_000), Kind::Full(2_000)];
    let mut network = Network::new(&kinds, 4_096);
    network.push(0, want(A, 0..3_000));
    // One fast peer would need 6 s.
    assert!(network.run() < 4_500);
    let sent: Vec<u64> = network.remotes.iter().map(|remote| remote.blocks_sent).collect();
    assert!(sent[0] < 150 && sent[1] > 1_200 && sent[2] > 1_200, "{sent:?}");
    assert_eq!(network.driver.client.counters().duplicate_blocks, 0);
}

#[test]
fn bytes_in_flight_are_limited() {
    let mut network = Network::new(&[Kind::Full(5_000); 8], DATA.len());
    network.push(0, want(A, 0..1_000));
    network.run();
    // An idle peer may always be asked for one block.
    let limit = TOTAL_BYTES_MAX + 8 * DATA.len() as u64;
    assert!((TOTAL_BYTES_MAX / 2..=limit).contains(&network.most_bytes_in_flight));
}

#[test]
fn silent_providers_of_other_sessions_do_not_stall_a_transfer() {
    let mut kinds = vec![Kind::Silent; 40];
    kinds.push(Kind::Full(1_000));
    let mut network = Network::new(&kinds, 4_096);
    for peer in 0..40 {
        let (session, first) = (SessionId(100 + u64::from(peer)), 1_000 + 100 * u64::from(peer));
        network.push(0, Input::Provider(session, peer));
        network.push(0, want(session, first..first + 50));
        network.push(1_900, Input::Close(session));
    }
    network.push(1, want(A, 0..20));
    assert!(network.run() < 1_000);
}

#[test]
fn wants_that_a_source_lacks_do_not_overflow_its_wantlist() {
    let mut network = Network::new(&[Kind::Partial(100), Kind::Partial(100)], 4_096);
    network.push(0, want(A, 0..2_000));
    network.push(20_000, Input::Close(A));
    network.run();
    assert_eq!(network.driver.client.counters().blocks, 20);
    assert!(network.remotes.iter().all(|remote| remote.wantlist.is_empty()));
}

#[test]
fn peers_that_say_have_and_send_nothing_do_not_keep_out_a_good_one() {
    let mut kinds = vec![Kind::Boaster; SOURCES_MAX + 2];
    (kinds[4], kinds[6]) = (Kind::Partial(2), Kind::Partial(2));
    kinds.push(Kind::Full(1_000));
    let mut network = Network::new(&kinds, 4_096);
    network.push(0, want(A, 0..20));
    assert!(network.run() < 30_000);
}

fn kind() -> impl Strategy<Value = Kind> {
    prop_oneof![
        (100..3_000_000_u64).prop_map(Kind::Full),
        (2..5_u64).prop_map(Kind::Partial),
        Just(Kind::Silent),
        Just(Kind::Boaster),
        Just(Kind::Corrupt),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn with_one_good_peer_every_want_is_delivered_once_and_only_corrupt_peers_are_blamed(
        others in proptest::collection::vec(kind(), 0..11),
        events in proptest::collection::vec((0..8_000_u64, 0..7_u8, 0..3_u64, 0..60_u64, 0..12_u8), 1..30),
    ) {
        let kinds = [others, vec![Kind::Full(1_000)]].concat();
        let mut network = Network::new(&kinds, 4_096);
        for (at_ms, event, session, first, peer) in events {
            let (session, peer) = (SessionId(session), peer % kinds.len() as u8);
            let cids: Vec<ParsedCid> = (first..first + 20).map(test_cid).collect();
            match event {
                0 => network.push(at_ms, Input::Cancel(session, cids)),
                1 => network.push(at_ms, Input::Close(session)),
                2 => network.push(at_ms, Input::Provider(session, peer)),
                3 => {
                    network.push(at_ms, Input::Disconnected(peer));
                    network.push(at_ms + first, Input::Connected(peer));
                }
                _ => network.push(at_ms, Input::Want(session, cids)),
            }
        }
        network.run();
        let client = &network.driver.client;
        prop_assert!(client.wants.is_empty());
        prop_assert!(client.peers.values().all(|peer| peer.bytes == 0));
        prop_assert!(network.accused.iter().all(|peer| kinds[usize::from(*peer)] == Kind::Corrupt));
        for peer in client.peers.keys() {
            prop_assert!(network.remotes[usize::from(*peer)].wantlist.is_empty());
        }
    }
}
