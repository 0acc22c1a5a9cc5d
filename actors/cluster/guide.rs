//! The shell around [`ipfs_kit_core::cluster::whom`]: whom to ask for what belongs elsewhere, and how long to wait for
//! the answer.
//!
//! A member that works on something long is waited for; one that is frozen, cut off or deposed is not.

use std::time::Duration;

use ipfs_kit_core::cluster::whom::Whom;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::proto::{Request, Response};
use tokio::time::Instant;

use crate::cluster::rpc::{Rpc, RpcError};
use crate::consensus::ConsensusHandle;
use crate::news::News;
use crate::ports::CallError;
use crate::shared::{Shared, SharedView};

/// See the module; clones share what they know.
#[derive(Clone)]
pub struct Guide {
    node: NodeId,
    rpc: Rpc,
    view: SharedView,
    consensus: ConsensusHandle,
    whom: Shared<Whom>,
    /// Another is taken for the leader, or nobody.
    news: News,
    since: Instant,
}

impl Guide {
    /// One that has heard of nobody yet.
    pub fn new(node: NodeId, rpc: Rpc, view: SharedView, consensus: ConsensusHandle) -> Self {
        let whom = Shared::new(Whom::default());
        let news = News::default();
        Self { node, rpc, view, consensus, whom, news, since: Instant::now() }
    }

    fn now_ms(&self) -> u64 {
        self.since.elapsed().as_millis() as u64
    }

    /// Word of an election.
    pub fn elected(&self, term: u64, leader: Option<NodeId>) {
        // Raft may have dropped a master without a vote, so its silence says nothing about who leads.
        let is_voter = || self.consensus.status.read(|now| now.voters.contains(&self.node));
        if leader.is_some() || is_voter() {
            self.learn(|whom| whom.elected(self.now_ms(), term, leader));
        }
    }

    /// See [`Whom::elected_ms`].
    pub fn elected_at(&self) -> Option<Instant> {
        self.whom.read(Whom::elected_ms).map(|at_ms| self.since + Duration::from_millis(at_ms))
    }

    /// A member does not lead.
    pub fn denied(&self, node: NodeId, named: Option<NodeId>) {
        self.learn(|whom| whom.denied(node, named));
    }

    /// Takes word of the leader in, and tells who waits for it.
    fn learn(&self, word: impl FnOnce(&mut Whom)) {
        let is_news = self.whom.write(|whom| {
            let before = whom.leader();
            word(whom);
            whom.leader() != before
        });
        if is_news {
            self.news.tell();
        }
    }

    /// The leader as last heard of, from whomever.
    pub fn leader(&self) -> Option<NodeId> {
        let word = self.consensus.status.read(|now| now.running.then_some((now.term, now.leader)));
        if let Some((term, leader)) = word {
            self.elected(term, leader);
        }
        self.whom.read(Whom::leader)
    }

    /// The newest term heard of.
    pub fn term(&self) -> u64 {
        self.leader();
        self.whom.read(Whom::term)
    }

    /// Whether this master gets the log from a leader that it can ask.
    pub fn follows(&self) -> bool {
        let leader = self.consensus.leader();
        leader.is_some_and(|leader| !self.whom.read(|whom| whom.is_silent(self.now_ms(), leader)))
    }

    /// Whom to ask for the leader after so many tries; it may be this node.
    pub fn for_leader(&self, tries: u32) -> Option<NodeId> {
        self.leader();
        // Listing the masters reads every member, and each heartbeat comes here.
        self.whom.read(|whom| whom.trusted_leader(self.now_ms(), tries)).or_else(|| {
            let others = self.other_masters();
            self.whom.read(|whom| whom.for_leader(self.now_ms(), &others, tries))
        })
    }

    /// Which other master to ask after so many tries.
    pub fn for_master(&self, tries: u32) -> Option<NodeId> {
        let others = self.other_masters();
        self.whom.read(|whom| whom.for_master(self.now_ms(), &others, tries))
    }

    /// Those that are there first, beginning at a place of this node's own, so that not all ask the same one.
    fn other_masters(&self) -> Vec<NodeId> {
        let mut masters: Vec<_> = self.view.read(|view| {
            let others = view.members().values().filter(|m| m.id != self.node);
            let masters = others.filter(|m| m.spec.role == Role::Master && !m.has_left_raft());
            masters.map(|m| (m.liveness == Liveness::Lost, m.id)).collect()
        });
        masters.sort_unstable();
        let there = masters.partition_point(|(is_lost, _)| !is_lost);
        masters[..there].rotate_left(self.node.0 as usize % there.max(1));
        masters.into_iter().map(|(_, node)| node).collect()
    }

    /// Asks a member, as long as it gives signs of life and, if it was asked as the leader, still leads.
    ///
    /// # Errors
    /// [`RpcError`]; unless it says otherwise, the member may still act on the request.
    pub async fn ask(
        &self,
        node: NodeId,
        request: &Request,
        within: Duration,
    ) -> Result<Response, RpcError> {
        // Not by the tries: while nobody leads there are many, and a frozen member must not gain by them.
        let times = self.whom.read(|whom| whom.times_silent(self.now_ms(), node));
        let answer = tokio::select! {
            biased;
            answer = self.rpc.call_living(node, request, within, times) => answer,
            leader = self.deposition(node) => Err(RpcError::NotLeader { node, leader }),
        };
        let now_ms = self.now_ms();
        self.learn(|whom| match &answer {
            Err(
                RpcError::Silent { .. }
                | RpcError::Call(CallError::Unreachable { .. } | CallError::Broken { .. }),
            ) => whom.fell_silent(now_ms, node, times),
            Err(RpcError::NotLeader { leader, .. }) => whom.denied(node, *leader),
            // It has no time for this.
            Err(RpcError::Call(_)) => {}
            Ok(_) | Err(_) => whom.answered(node),
        });
        answer
    }

    /// Ends when a member that led does not lead any more; never for one that did not.
    async fn deposition(&self, node: NodeId) -> Option<NodeId> {
        if self.leader() != Some(node) {
            return std::future::pending().await;
        }
        self.until_led(|leader| leader != Some(node)).await
    }

    /// Waits until the leader, as last heard of, is one that `fits`.
    pub async fn until_led(&self, fits: impl Fn(Option<NodeId>) -> bool) -> Option<NodeId> {
        let fitting = || Some(self.leader()).filter(|leader| fits(*leader));
        tokio::select! {
            biased;
            leader = self.news.until(fitting) => leader,
            // Consensus on this node tells nobody else so soon.
            leader = self.consensus.leadership().until(fitting) => leader,
        }
    }
}
