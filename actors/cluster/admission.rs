//! A master admits a node that shows a join token, or proves a secret of the cluster.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::cluster::bootstrap::{Genesis, KnownCluster, SeedReply, SeedRequest};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::{MemberOp, Op, Outcome, Refusal};
use ipfs_kit_core::error_code::{AnyCode, Code};
use ipfs_kit_core::id::{ClusterId, PeerKey};
use ipfs_kit_core::limits;
use ipfs_kit_core::member::{Member, MemberSpec, Role};
use ipfs_kit_core::proto::{JoinReply, JoinRequest};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::state::{ClusterState, ReturnError};

use crate::cluster::coordination::{
    Coordination, ReadBarrier, Submit, SubmitError, refusal_failure,
};
use crate::cluster::dial_back::dial_back;
use crate::cluster::outlook::Outlook;
use crate::cluster::seeds::Seeds;
use crate::consensus::ConsensusHandle;
use crate::supervision::ActorRef;

/// How long an admission may take.
const WITHIN: Duration = Duration::from_secs(5);
/// How long the dial-back of all addresses may take.
const PROBE_WITHIN: Duration = Duration::from_secs(3);

/// What admissions need; cheap to clone.
#[derive(Clone)]
pub struct Admissions {
    /// Consensus, where it runs here.
    pub consensus: ConsensusHandle,
    /// Commands go through it.
    pub coordination: ActorRef<Coordination>,
    pub cluster: ClusterId,
    pub outlook: Outlook,
    pub seeds: Seeds,
    /// If this node is one of several founders.
    pub genesis: Option<Arc<Genesis>>,
}

impl Admissions {
    /// Answers a peer that may not be a member.
    pub async fn answer(&self, from: PeerKey, request: &[u8]) -> Bytes {
        if request.first() == Some(&(Kind::Seed as u8)) {
            return self
                .seeds
                .answer(from, request, async |cap, it| self.answer_seed(from, cap, it).await)
                .await;
        }
        let is_rejoin = request.first() == Some(&(Kind::Rejoin as u8));
        let kind = if is_rejoin { Kind::Rejoin } else { Kind::Join };
        let reply = match codec::open(kind, request, limits::JOIN_BYTES_MAX) {
            Ok(request) => self.admit(from, request, is_rejoin).await,
            Err(error) => refused(Code::Protocol, error.to_string()),
        };
        if is_rejoin {
            // Another volume may have acknowledged entries up to here under this key.
            let term = self.consensus.status.read(|status| status.term);
            let index = self.consensus.state.read(ClusterState::index);
            // Consensus has stopped meanwhile, and every log is newer than term 0.
            let reply = if term == 0 { inactive() } else { reply };
            return codec::seal(kind, &(reply, term, index)).into();
        }
        codec::seal(kind, &reply).into()
    }

    async fn answer_seed(&self, from: PeerKey, cap: Role, request: SeedRequest) -> SeedReply {
        let reason = match request {
            SeedRequest::Exists(_) => String::new(),
            SeedRequest::Join { spec, .. } if spec.key != from || spec.role > cap => {
                return SeedReply::Decided(refused(
                    Code::NotPermitted,
                    format!("its secret does not admit this {}", spec.role),
                ));
            }
            SeedRequest::Join { only: None, .. } if self.has_run(from) => {
                return SeedReply::Decided(barred(ReturnError::LostState));
            }
            SeedRequest::Join { spec, only } => {
                // The cluster may have no quorum without it.
                let is_founder = |it: &&Genesis| {
                    only.is_none()
                        && self.outlook.view.read(|view| it.has_voter(from, view.members()))
                };
                if let Some(genesis) = self.genesis.as_deref().filter(is_founder) {
                    return SeedReply::Founded(genesis.clone()).packed();
                }
                match self.admit_by_secret(&spec, cap, only).await {
                    Ok(reply) => return SeedReply::Decided(reply),
                    Err(reason) => reason,
                }
            }
        };
        let known =
            self.outlook.view.read(|view| KnownCluster::of(self.cluster, view.members().values()));
        SeedReply::Member { known, has_quorum: self.outlook.has_seen_quorum(), reason }
    }

    /// A member reports its host when it first starts in a cluster.
    fn has_run(&self, key: PeerKey) -> bool {
        self.outlook.view.read(|view| {
            let member = view.members().values().find(|it| it.spec.key == key);
            member.is_some_and(|it| {
                view.records().get(TableId::HOSTS, &it.id.0.to_string()).is_some()
            })
        })
    }

    async fn barrier(&self) -> Result<(), String> {
        let asked = self.coordination.ask_within(ReadBarrier { within: WITHIN }, WITHIN * 2).await;
        asked.map_err(|it| it.to_string())?.map(drop).map_err(|it| it.to_string())
    }

    /// The error says why the node has to ask again.
    async fn admit_by_secret(
        &self,
        spec: &MemberSpec,
        cap: Role,
        only: Option<(ClusterId, u64)>,
    ) -> Result<JoinReply, String> {
        self.outlook.check_quorum().map_err(|why| {
            format!("{why}; if those masters have lost their data, the cluster has to be recovered")
        })?;
        if !self.consensus.is_moving() {
            return Err(String::new());
        }
        self.barrier().await?;
        if only
            .is_some_and(|it| it != (self.cluster, self.consensus.state.read(ClusterState::epoch)))
        {
            return Ok(refused(
                Code::Mismatch,
                "it is from another cluster, or from before a recovery".into(),
            ));
        }
        // The view may have been behind.
        let check = |state: &ClusterState| {
            state.check_return(state.member_by_key(&spec.key)?.id, false).err()
        };
        match self.consensus.state.read(check).filter(|_| only.is_none()) {
            Some(error @ ReturnError::Founder) => return Err(error.to_string()),
            Some(error) => return Ok(barred(error)),
            None => {}
        }
        let away = self.outlook.judged_away();
        let op = self
            .consensus
            .state
            .read(|state| state.plan_admission(spec, cap, |node| away.contains(&node)))?;
        // It may have restarted just now.
        if let MemberOp::Admit { replaces: Some(old), .. } = &op
            && self.probe(old.spec.key, &old.spec.addrs).await.len() < old.spec.addrs.len()
        {
            return Err(format!("{} has this name, and is running", old.label()));
        }
        let explain = |refusal| match refusal {
            Refusal::StaleDecision | Refusal::NameTaken { .. } | Refusal::UnknownNode { .. } => {
                refused(Code::Busy, refusal.to_string())
            }
            Refusal::RemovedIdentity => refused(Code::Identity, refusal.to_string()),
            _ => refused(refusal_failure(&refusal).code, refusal.to_string()),
        };
        match self.commit(Op::Member(op), spec, explain).await {
            JoinReply::Refused { code, reason } if code.is_retryable() => Err(reason),
            reply => Ok(reply),
        }
    }

    /// The state forgets tokens that expired; the token itself remembers why nobody knows it.
    fn explain(&self, refusal: Refusal, request: &JoinRequest) -> Refusal {
        let later =
            |it: &ClusterState| it.clock_ms().saturating_add_signed(it.time().ahead_ms().max(0));
        let now_ms = self.consensus.state.read(later);
        match refusal {
            Refusal::UnknownToken if request.token.expires_ms <= now_ms => Refusal::TokenExpired,
            other => other,
        }
    }

    /// Checks what can be checked before a commit, commits, and tells the node who is who.
    async fn admit(&self, from: PeerKey, request: JoinRequest, is_rejoin: bool) -> JoinReply {
        if request.spec.key != from {
            let reason = "the connection proves another identity than the request names";
            return refused(Code::Identity, reason.into());
        }
        let cluster = self.consensus.state.read(|state| state.cluster());
        // A former master still has its last state.
        let Some(cluster) = cluster.filter(|_| self.consensus.is_moving()) else {
            return inactive();
        };
        if request.token.cluster != cluster {
            let reason =
                format!("the token is for cluster {}, this is {cluster}", request.token.cluster);
            return refused(Code::Token, reason);
        }
        let op = Op::Join {
            token: request.token.token,
            secret_hash: request.token.secret_hash(),
            spec: request.spec.clone(),
        };
        let check = |node| self.consensus.state.read(|it| it.check_return(node, is_rejoin));
        let explain = |refusal| {
            let is_later_epoch = is_rejoin && self.consensus.state.read(ClusterState::epoch) > 1;
            if is_later_epoch && matches!(refusal, Refusal::AlreadyMember { .. }) {
                return barred(ReturnError::InRaft);
            }
            let failure = refusal_failure(&self.explain(refusal, &request));
            refused(failure.code, failure.message)
        };
        match self.commit(op, &request.spec, explain).await {
            reply @ JoinReply::Welcome { node, .. } => check(node).map_or_else(barred, |()| reply),
            reply => reply,
        }
    }

    async fn commit(
        &self,
        op: Op,
        spec: &MemberSpec,
        explain: impl FnOnce(Refusal) -> JoinReply,
    ) -> JoinReply {
        let submitted = self.coordination.ask_within(Submit::new(op, WITHIN), WITHIN * 2).await;
        let needs_state = matches!(
            submitted,
            Ok(Ok(_) | Err(SubmitError::Refused(Refusal::AlreadyMember { .. })))
        );
        if needs_state && let Err(reason) = self.barrier().await {
            return refused(Code::NoQuorum, reason);
        }
        let node = match submitted {
            Ok(Ok(Outcome::Admitted { node, .. })) => node,
            Ok(Ok(other)) => {
                return refused(
                    Code::Protocol,
                    format!("unexpected outcome of joining: {other:?}"),
                );
            }
            // This refusal implies a valid token.
            Ok(Err(SubmitError::Refused(Refusal::AlreadyMember { node })))
                if self.consensus.state.read(|state| state.may_rejoin(node)) =>
            {
                node
            }
            Ok(Err(SubmitError::Refused(refusal))) => return explain(refusal),
            Ok(Err(error)) => return refused(Code::NoQuorum, error.to_string()),
            Err(error) => return refused(Code::Busy, error.to_string()),
        };
        let unreachable = self.probe(spec.key, &spec.addrs).await;
        let (epoch, members): (u64, Vec<Member>) = self.consensus.state.read(|state| {
            let known = |m: &&Member| m.spec.role == Role::Master || m.id == node;
            (state.epoch(), state.members().values().filter(known).cloned().collect())
        });
        tracing::info!(%node, name = %spec.name, role = %spec.role, "admitted");
        JoinReply::Welcome { node, cluster: self.cluster, epoch, members, unreachable }
    }

    /// Tries every advertised address, so that a wrong one is known at both ends from the first minute.
    async fn probe(&self, key: PeerKey, addrs: &[String]) -> Vec<(String, String)> {
        let dials = addrs.iter().map(|addr| async {
            let reason = dial_back(&*self.seeds.peers, key, addr, PROBE_WITHIN).await.err()?;
            Some((addr.clone(), reason))
        });
        let dials = futures_util::future::join_all(dials).await;
        dials.into_iter().flatten().collect()
    }
}

fn inactive() -> JoinReply {
    refused(Code::NotReady, "this node is not an active master".into())
}

fn barred(error: ReturnError) -> JoinReply {
    refused(Code::Identity, error.to_string())
}

fn refused(code: impl Into<AnyCode>, reason: String) -> JoinReply {
    JoinReply::Refused { code: code.into(), reason }
}
