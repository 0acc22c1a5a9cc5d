//! What a node can tell of its cluster beyond what is committed: whether anything can be decided now, and who is
//! not heard of.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::cluster::connections;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::RaftStanding;
use ipfs_kit_core::quorum::{Facts, NoQuorum, is_recent, judge};
use tokio::time::Instant;

use crate::cluster::guide::Guide;
use crate::consensus::ConsensusHandle;
use crate::ports::Peers;
use crate::shared::{Shared, SharedView};

/// Longer than an election.
const OUTAGE: Duration = Duration::from_secs(5);
const POLL: Duration = Duration::from_millis(10);

/// What a node knows beyond the committed state. Clones share it.
#[derive(Clone)]
pub struct Outlook {
    /// This node.
    pub node: NodeId,
    /// Its view.
    pub view: SharedView,
    /// Consensus, where it runs here.
    pub consensus: ConsensusHandle,
    /// Knows of elections.
    pub guide: Guide,
    /// Who is connected.
    pub peers: Arc<dyn Peers>,
    /// The last answer of a leader to this node.
    pub session: Shared<Option<Session>>,
    /// Whom that leader did not hear of.
    pub away: Shared<BTreeSet<NodeId>>,
    /// Where the log was at the first answer of this run.
    pub start_index: Shared<Option<u64>>,
    /// Whether this master has tried to connect to every member since it started.
    pub has_dialled: Shared<bool>,
    /// Between two heartbeats.
    pub interval: Duration,
    /// How long a heartbeat is good for.
    pub lease: Duration,
    /// When this run began.
    pub since: Instant,
}

impl Outlook {
    /// Why nothing can be decided now, if that is so.
    pub fn check_quorum(&self) -> Result<(), NoQuorum> {
        if self.consensus.leader().is_some() {
            return Ok(());
        }
        let heard = self.session.read(|session| session.map(|session| session.at));
        // A new leader is announced up to a heartbeat before it first answers this node.
        let heard = heard.max(self.guide.elected_at());
        let unled_ms = heard.unwrap_or(self.since).elapsed().as_millis() as u64;
        let interval_ms = self.interval.as_millis() as u64;
        // Saves reading every member and connection.
        if is_recent(unled_ms, interval_ms) {
            return Ok(());
        }
        let connected = self.peers.connected();
        let is_reached = |node| node == self.node || connected.contains(&node);
        let voters = self.view.read(|view| {
            let voters = view.members().values().filter(|m| m.raft == RaftStanding::Voter);
            voters.map(|member| (member.id, is_reached(member.id))).collect()
        });
        judge(&Facts { voters, unled_ms, interval_ms })
    }

    /// Whether it has a quorum for a fact. A node that has just started only assumes one.
    pub fn has_seen_quorum(&self) -> bool {
        (self.consensus.leader().is_some() || self.session.read(Option::is_some))
            && self.check_quorum().is_ok()
    }

    /// Members that are not known to be up, and do not count as lost yet. Answers to users go by this, and whatever relies on their replicas.
    pub fn away(&self) -> BTreeSet<NodeId> {
        &self.judged_away() | &self.unconfirmed()
    }

    /// Members that are not heard of now and do not count as lost yet: by the leader's word, and without one
    /// by this node's own connections. Whatever relies on a member's absence goes by this.
    pub fn judged_away(&self) -> BTreeSet<NodeId> {
        match self.check_quorum() {
            Ok(()) => self.away.read(Clone::clone),
            Err(_) => self.missing(),
        }
    }

    /// A new leader gives everybody a lease, so its word is complete only after that. Until then, the members that are not
    /// connected may be down.
    pub(crate) fn unconfirmed(&self) -> BTreeSet<NodeId> {
        let complete_at =
            self.guide.elected_at().unwrap_or(self.since) + self.lease + self.interval;
        match self.session.read(|session| session.is_some_and(|it| it.at >= complete_at)) {
            true => BTreeSet::new(),
            false => self.missing(),
        }
    }

    /// A node that starts goes through old states of the cluster, with fewer members and pins.
    pub(crate) fn has_caught_up(&self) -> bool {
        let start = self.start_index.read(|it| *it);
        start.is_some_and(|start| self.view.read(|view| view.index()) >= start)
    }

    /// Whether it has caught up by then.
    pub(crate) async fn caught_up(&self, deadline: Instant) -> bool {
        until(deadline, || self.has_caught_up()).await
    }

    /// Whether members count as away only because this master has just started.
    pub fn is_dialling(&self) -> bool {
        self.consensus.status.read(|it| it.running)
            && !self.has_dialled.read(|it| *it)
            && !self.unconfirmed().is_empty()
    }

    /// Gives those dials a moment, so that an answer reports no damage that is not there.
    pub async fn dialled(&self) {
        let is_done = || self.consensus.leader().is_none() || !self.is_dialling();
        until(Instant::now() + 2 * self.interval, is_done).await;
    }

    fn missing(&self) -> BTreeSet<NodeId> {
        let connected = self.peers.connected();
        self.view.read(|view| connections::missing(self.node, view.members(), &connected))
    }
}

async fn until(deadline: Instant, is_done: impl Fn() -> bool) -> bool {
    while !is_done() && Instant::now() < deadline {
        tokio::time::sleep(POLL).await;
    }
    is_done()
}

/// A leader's answer to this node's heartbeat.
#[derive(Clone, Copy, Debug)]
pub struct Session {
    /// When it came, on this node's clock.
    pub at: Instant,
    /// The log index that the leader was at.
    pub index: u64,
    /// That of the first answer since the start, or since the last outage.
    first_index: u64,
    /// Without another answer by then, there is an outage.
    ends: Instant,
}

impl Session {
    /// After an answer that has just come.
    pub(crate) fn renewed(last: Option<Self>, index: u64, interval: Duration) -> Self {
        let at = Instant::now();
        let first_index = last.filter(|it| at <= it.ends).map_or(index, |it| it.first_index);
        Self { at, index, first_index, ends: at + interval + OUTAGE }
    }

    /// Whether this node was in contact with a leader for all changes after this index.
    pub(crate) fn covers(&self, index: u64) -> bool {
        self.first_index <= index && Instant::now() <= self.ends
    }
}
