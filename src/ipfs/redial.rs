//! When to dial the peering list, the bootstrap list and the known peers of the last run.

use std::time::Duration;

use libp2p::PeerId;
use ring::rand::{SecureRandom, SystemRandom};
use tokio::time::Instant;

use crate::addr::{PeerAddr, merged};
use crate::config::{Config, Mode};

/// With fewer peers than this the node bootstraps again, as Kubo does.
const MIN_PEERS: usize = 4;
/// Known peers that are dialled per attempt.
const KNOWN_PER_ATTEMPT: usize = 16;
const FIRST_DELAY: Duration = Duration::from_secs(1);
const MAX_DELAY: Duration = Duration::from_secs(60);

#[derive(Default)]
struct Backoff {
    delay: Duration,
    next: Option<Instant>,
}

impl Backoff {
    /// Whether an attempt is due. If so, the next one is scheduled.
    fn attempt(&mut self, now: Instant) -> bool {
        if self.next.is_some_and(|next| now < next) {
            return false;
        }
        // Jitter separates two peers that dial each other. Without entropy there is none.
        let mut jitter = [0_u8];
        let _ = SystemRandom::new().fill(&mut jitter);
        self.delay = (self.delay * 2).clamp(FIRST_DELAY, MAX_DELAY);
        self.next = Some(now + self.delay + self.delay * u32::from(jitter[0]) / 512);
        true
    }
}

pub(crate) struct Redial {
    peering: Vec<(PeerAddr, Backoff)>,
    bootstrap: Vec<PeerAddr>,
    bootstrap_backoff: Backoff,
    bootstrap_answered: bool,
    known: Vec<PeerAddr>,
}

impl Redial {
    pub(crate) fn new(config: &Config) -> Self {
        let if_public = |peers: &[PeerAddr]| match config.mode {
            Mode::Public => merged(peers.to_vec()),
            Mode::Local => Vec::new(),
        };
        let peering = merged(config.peering.clone()).into_iter();
        Self {
            peering: peering.map(|peer| (peer, Backoff::default())).collect(),
            bootstrap: if_public(&config.bootstrap),
            bootstrap_backoff: Backoff::default(),
            bootstrap_answered: false,
            known: if_public(&config.known_peers),
        }
    }

    pub(crate) fn peering(&self) -> impl Iterator<Item = PeerId> {
        self.peering.iter().map(|(entry, _)| entry.peer)
    }

    pub(crate) fn known(&self) -> &[PeerAddr] {
        &self.known
    }

    pub(crate) fn bootstrap_answered(&self) -> Option<bool> {
        (!self.bootstrap.is_empty()).then_some(self.bootstrap_answered)
    }

    pub(crate) fn connected(&mut self, peer: PeerId) {
        self.bootstrap_answered |= self.bootstrap.iter().any(|entry| entry.peer == peer);
    }

    /// The peers to dial now, given that `peers` are connected.
    pub(crate) fn due(
        &mut self,
        now: Instant,
        peers: usize,
        is_connected: impl Fn(&PeerId) -> bool,
    ) -> Vec<PeerAddr> {
        let mut due = Vec::new();
        for (entry, backoff) in &mut self.peering {
            if is_connected(&entry.peer) {
                *backoff = Backoff::default();
            } else if backoff.attempt(now) {
                due.push(entry.clone());
            }
        }
        // Peers on the LAN do not prove that the node has joined the network.
        if peers >= MIN_PEERS && self.bootstrap_answered() != Some(false) {
            self.bootstrap_backoff = Backoff::default();
        } else if self.bootstrap_backoff.attempt(now) {
            let count = if peers < MIN_PEERS { KNOWN_PER_ATTEMPT.min(self.known.len()) } else { 0 };
            due.extend(self.bootstrap.iter().chain(&self.known[..count]).cloned());
            self.known.rotate_left(count);
        }
        due
    }
}
