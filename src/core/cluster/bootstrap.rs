//! How a node without a cluster, a *candidate*, decides between joining one, founding one and stopping.
//!
//! It asks all seeds in rounds. Masters found a cluster only unanimously: every seed answers, none has ever heard of a
//! cluster, and all saw the same candidates in their last round. The one with the lowest key then writes the
//! [`Genesis`], in which all of them vote, so nothing is committed until a majority has it.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::command::{Command, Entry, MemberOp, Op, Outcome, Refusal, RequestId};
use crate::id::{ClusterId, Incarnation, NodeId, PeerKey};
use crate::level::Level;
use crate::member::{Member, MemberSpec, RaftStanding, Role};
use crate::proto::JoinReply;
use crate::setting::Setting;
use crate::state::{ClusterState, Standing};

#[cfg(test)]
mod tests;

/// A message to a seed.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum SeedRequest {
    /// Asks for admission. A former member names its cluster and epoch, and joins no other.
    Join { spec: MemberSpec, only: Option<(ClusterId, u64)> },
    /// From a member that has found an unknown key at a seed's address.
    Exists(KnownCluster),
}

/// A seed's answer.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum SeedReply {
    /// It has no cluster either.
    Candidate(Candidate),
    /// It is a member, and cannot admit the sender now. The reason is empty if it is not a master.
    Member { known: KnownCluster, has_quorum: bool, reason: String },
    /// The sender is one of the founders.
    Founded(Genesis),
    /// The sender is admitted, or never will be.
    Decided(JoinReply),
    /// `Candidate` with its nonce. See [`Self::packed`].
    CandidateWithNonce(Candidate, u64),
    /// `Founded` with its nonces.
    FoundedWithNonces(Genesis, BTreeSet<u64>),
}

impl SeedReply {
    /// For sending. The encodings of candidates and of the genesis are fixed, so nonces are sent beside them.
    pub fn packed(self) -> Self {
        match self {
            Self::Candidate(it) => Self::CandidateWithNonce(it.clone(), it.nonce),
            Self::Founded(it) => Self::FoundedWithNonces(it.clone(), it.nonces),
            other => other,
        }
    }

    /// The reverse of [`Self::packed`].
    pub fn unpacked(self) -> Self {
        match self {
            Self::CandidateWithNonce(it, nonce) => Self::Candidate(Candidate { nonce, ..it }),
            Self::FoundedWithNonces(it, nonces) => Self::Founded(Genesis { nonces, ..it }),
            other => other,
        }
    }
}

/// What a candidate tells others.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Candidate {
    pub spec: MemberSpec,
    /// Random, and stored until it is a member. So a founder that has lost all but its key cannot start from the genesis again.
    #[serde(skip)]
    pub nonce: u64,
    /// The highest cluster version that it supports.
    pub level: Level,
    /// With whom it would found a cluster, as of its last round; empty if with nobody.
    pub founders: BTreeSet<PeerKey>,
    /// A cluster that it has heard of. This is stored, and rules out founding.
    pub known: Option<KnownCluster>,
}

/// A cluster and its voters.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct KnownCluster {
    pub cluster: ClusterId,
    pub voters: Vec<MemberSpec>,
}

impl KnownCluster {
    pub fn of<'a>(cluster: ClusterId, members: impl Iterator<Item = &'a Member>) -> Self {
        let voters = members.filter(|it| it.raft == RaftStanding::Voter);
        Self { cluster, voters: voters.map(|it| it.spec.clone()).collect() }
    }
}

/// All that determines a cluster's first state, so that each founder derives the same one.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Genesis {
    pub cluster: ClusterId,
    pub level: Level,
    pub wall_ms: u64,
    /// In the order of their node IDs.
    pub masters: Vec<MemberSpec>,
    /// Their [`Candidate::nonce`]s; empty if it was stored without them.
    #[serde(skip)]
    pub nonces: BTreeSet<u64>,
}

impl Genesis {
    /// That of a cluster which one master founds.
    pub fn single(cluster: ClusterId, master: &MemberSpec, wall_ms: u64) -> Self {
        Self {
            cluster,
            level: Level::KNOWN,
            wall_ms,
            masters: vec![master.clone()],
            nonces: BTreeSet::new(),
        }
    }

    /// The state at log index 1.
    pub fn state(&self) -> Result<ClusterState, Refusal> {
        let mut ops = vec![Op::Set { setting: Setting::Level(self.level) }];
        for (node, spec) in (1..).map(NodeId).zip(self.masters.iter().cloned()) {
            if node == NodeId::FIRST {
                ops.push(Op::Found { cluster: self.cluster, first: spec });
            } else {
                ops.push(Op::Member(MemberOp::Admit { spec, replaces: None }));
                ops.push(Op::SetRaft { node, standing: RaftStanding::Voter });
            }
        }
        // No run has this incarnation.
        let request = |seq| RequestId { node: NodeId::FIRST, incarnation: Incarnation(0), seq };
        let commands =
            (0..).zip(ops).map(|(seq, op)| Command { request: request(seq), op }).collect();
        let mut state = ClusterState::default();
        let applied = state.apply(
            1,
            &Entry { stamped_ms: self.wall_ms, commands },
            Standing::MembershipChange,
        );
        for (_, outcome) in applied.outcomes {
            if let Outcome::Refused(refusal) = outcome {
                return Err(refusal);
            }
        }
        Ok(state)
    }

    /// Whether the candidate with this nonce may start from it.
    pub fn admits(&self, nonce: u64) -> bool {
        self.nonces.is_empty() || self.nonces.contains(&nonce)
    }

    /// Whether the node with this key still has the vote that it was given as a founder.
    pub fn has_voter(&self, key: PeerKey, members: &BTreeMap<NodeId, Member>) -> bool {
        let is_founder = |it: &Member| it.id.0 <= self.masters.len() as u64;
        members
            .values()
            .any(|it| it.spec.key == key && it.raft == RaftStanding::Voter && is_founder(it))
    }
}

/// The answers of one round that did not admit this node.
#[derive(Clone, Default, Debug)]
pub struct Round {
    /// Other candidates.
    pub candidates: BTreeMap<PeerKey, Candidate>,
    /// For each member: whether its cluster has a quorum, and why it did not admit this node.
    pub members: Vec<(bool, String)>,
    /// Why seeds gave no valid answer.
    pub failures: Vec<String>,
}

/// What follows a round.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Another round, for this reason.
    Wait(String),
    /// This node writes the genesis.
    Found { level: Level, masters: Vec<MemberSpec>, nonces: BTreeSet<u64> },
    /// The cluster cannot regain a quorum by itself.
    Stop(ClusterId),
}

/// A candidate's decisions.
#[derive(Debug)]
pub struct Bootstrap {
    pub own: Candidate,
    /// The number of founders to expect; with 0 it never founds.
    masters: usize,
    /// How long a decision must hold, so that members of an existing cluster can object.
    settle_ms: u64,
    /// The last round's step, and since when rounds have led to it.
    last: Option<(Step, u64)>,
    /// The last key under each name of a voter. A candidate that has stopped still counts.
    seen: BTreeMap<String, PeerKey>,
}

impl Bootstrap {
    pub fn new(
        spec: MemberSpec,
        nonce: u64,
        known: Option<KnownCluster>,
        masters: usize,
        settle_ms: u64,
    ) -> Self {
        let own = Candidate { spec, nonce, level: Level::KNOWN, founders: BTreeSet::new(), known };
        Self { own, masters, settle_ms, last: None, seen: BTreeMap::new() }
    }

    pub fn step(&mut self, now_ms: u64, round: &Round) -> Step {
        self.own.founders.clear();
        let step = match self.own.known.clone() {
            Some(known) => self.await_admission(&known, round),
            None => self.await_founders(round),
        };
        let since_ms = self.last.take().filter(|(last, _)| *last == step).map_or(now_ms, |it| it.1);
        self.last = Some((step.clone(), since_ms));
        match step {
            _ if now_ms >= since_ms + self.settle_ms => step,
            Step::Found { .. } => {
                Step::Wait("all masters are up; checking that no cluster exists".into())
            }
            Step::Stop(cluster) => {
                Step::Wait(format!("most masters of cluster {cluster} have lost their data"))
            }
            Step::Wait(_) => step,
        }
    }

    fn await_admission(&mut self, known: &KnownCluster, round: &Round) -> Step {
        let candidates = round.candidates.values().chain([&self.own]);
        self.seen.extend(candidates.map(|it| (it.spec.name.clone(), it.spec.key)));
        self.seen.retain(|name, _| known.voters.iter().any(|it| it.name == *name));
        let is_wiped =
            |old: &&MemberSpec| self.seen.get(&old.name).is_some_and(|new| *new != old.key);
        let intact = known.voters.len() - known.voters.iter().filter(is_wiped).count();
        let are_all_empty = round.members.is_empty() && round.failures.is_empty();
        match round.members.iter().max() {
            Some((true, reason)) if reason.is_empty() => {
                Step::Wait("no master has answered yet".into())
            }
            Some((true, reason)) => Step::Wait(reason.clone()),
            _ if 2 * intact <= known.voters.len() || are_all_empty => Step::Stop(known.cluster),
            Some((false, reason)) => Step::Wait(reason.clone()),
            None => Step::Wait(round.failures.join("; ")),
        }
    }

    fn await_founders(&mut self, round: &Round) -> Step {
        if !round.failures.is_empty() {
            return Step::Wait(round.failures.join("; "));
        }
        if self.own.spec.role != Role::Master || self.masters == 0 {
            return Step::Wait(
                "no seed has a cluster yet; masters found one if cluster.masters is set".into(),
            );
        }
        let others = || round.candidates.values().filter(|it| it.spec.role == Role::Master);
        let mut masters = Vec::from_iter(others().map(|it| it.spec.clone()));
        masters.push(self.own.spec.clone());
        if masters.len() < self.masters {
            return Step::Wait(format!(
                "the seeds lead to {} of {} masters",
                masters.len(),
                self.masters
            ));
        }
        self.own.founders = masters.iter().map(|it| it.key).collect();
        if let Some(other) =
            others().find(|it| it.known.is_some() || it.founders != self.own.founders)
        {
            return Step::Wait(format!("{} does not see the same masters yet", other.spec.name));
        }
        if self.own.founders.first() != Some(&self.own.spec.key) {
            return Step::Wait("all masters are up; another one is founding the cluster".into());
        }
        masters.sort_by(|one, other| one.name.cmp(&other.name));
        Step::Found {
            level: others().map(|it| it.level).fold(self.own.level, Level::min),
            masters,
            nonces: others().chain([&self.own]).map(|it| it.nonce).collect(),
        }
    }
}
