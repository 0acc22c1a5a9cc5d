//! A master admits a node that shows a join token.

use std::time::Duration;

use ipfs_kit_core::command::{Op, Outcome, Refusal};
use ipfs_kit_core::error_code::{AnyCode, Code};
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_core::member::{Member, Role};
use ipfs_kit_core::proto::{JoinReply, JoinRequest};
use ipfs_kit_core::state::ClusterState;

use crate::cluster::coordination::{
    Coordination, ReadBarrier, Submit, SubmitError, refusal_failure,
};
use crate::cluster::dial_back::dial_back;
use crate::consensus::ConsensusHandle;
use crate::ports::Peers;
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
    /// Dials back.
    pub peers: std::sync::Arc<dyn Peers>,
}

impl Admissions {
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
    pub async fn admit(&self, from: PeerKey, request: JoinRequest) -> JoinReply {
        if request.spec.key != from {
            let reason = "the connection proves another identity than the request names";
            return refused(Code::Identity, reason.into());
        }
        let cluster = self.consensus.state.read(|state| state.cluster());
        let Some(cluster) = cluster else {
            return refused(Code::NotReady, "this node is not a master yet".into());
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
        let node = match self.coordination.ask_within(Submit::new(op, WITHIN), WITHIN * 2).await {
            Ok(Ok(Outcome::Admitted { node, .. })) => node,
            Ok(Ok(other)) => {
                return refused(
                    Code::Protocol,
                    format!("unexpected outcome of joining: {other:?}"),
                );
            }
            Ok(Err(SubmitError::Refused(refusal))) => {
                let failure = refusal_failure(&self.explain(refusal, &request));
                return refused(failure.code, failure.message);
            }
            Ok(Err(error)) => return refused(Code::NoQuorum, error.to_string()),
            Err(error) => return refused(Code::Busy, error.to_string()),
        };
        if let Ok(Err(error)) =
            self.coordination.ask_within(ReadBarrier { within: WITHIN }, WITHIN * 2).await
        {
            return refused(Code::NoQuorum, error.to_string());
        }
        let unreachable = self.probe(from, &request.spec.addrs).await;
        let (epoch, members): (u64, Vec<Member>) = self.consensus.state.read(|state| {
            let known = |m: &&Member| m.spec.role == Role::Master || m.id == node;
            (state.epoch(), state.members().values().filter(known).cloned().collect())
        });
        tracing::info!(%node, name = %request.spec.name, role = %request.spec.role, "admitted");
        JoinReply::Welcome { node, cluster, epoch, members, unreachable }
    }

    /// Tries every advertised address, so that a wrong one is known at both ends from the first minute.
    async fn probe(&self, key: PeerKey, addrs: &[String]) -> Vec<(String, String)> {
        let dials = addrs.iter().map(|addr| async {
            let reason = dial_back(&*self.peers, key, addr, PROBE_WITHIN).await.err()?;
            Some((addr.clone(), reason))
        });
        let dials = futures_util::future::join_all(dials).await;
        dials.into_iter().flatten().collect()
    }
}

pub(crate) fn refused(code: impl Into<AnyCode>, reason: String) -> JoinReply {
    JoinReply::Refused { code: code.into(), reason }
}
