//! Finds a node's cluster through its seeds, or founds it, before there is anything to supervise.

use std::cell::RefCell;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_core::cluster::bootstrap::{
    Bootstrap, Genesis, KnownCluster, Round, SeedReply, SeedRequest, Step,
};
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::error_code::{AnyCode, Code};
use ipfs_kit_core::id::ClusterId;
use ipfs_kit_core::member::{MemberSpec, Role};
use ipfs_kit_core::proto::JoinReply;
use ipfs_kit_core::state::ReturnError;
use ipfs_kit_store::disk::Disk;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::cluster::seeds::Seeds;
use crate::node::history;
use crate::node::journal::{self, JournalError};
use crate::node::membership::{self, Admission};
use crate::node::settings::{Membership, Timing};
use crate::ports::{Clock, Entropy, Inbound, Network, NetworkError};

/// Why a node has no cluster.
#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    #[error(
        "the seeds lead to no quorum of cluster {0}: all of them, or most masters, have lost their data"
    )]
    QuorumLost(ClusterId),
    #[error("the cluster refused this node: {reason}")]
    Refused { code: AnyCode, reason: String },
    #[error("these masters cannot found a cluster")]
    Genesis(#[from] Refusal),
    #[error("cannot read or write the node's saved state")]
    Journal(#[from] JournalError),
    #[error(transparent)]
    Network(#[from] NetworkError),
}

/// A node that looks for its cluster.
pub struct Applicant {
    pub spec: MemberSpec,
    pub seeds: Seeds,
    /// `cluster.masters`.
    pub masters: usize,
    pub timing: Timing,
    pub network: Arc<dyn Network>,
    pub disk: Arc<dyn Disk>,
    pub clock: Arc<dyn Clock>,
    pub entropy: Arc<dyn Entropy>,
}

impl Applicant {
    /// Waits until the node is a member, which is durable on return. One that has a membership renews it.
    pub async fn run(mut self) -> Result<Admission, BootstrapError> {
        let run = self.network.start().await?;
        if self.spec.addrs.is_empty() {
            self.spec.addrs = self.seeds.peers.listening();
        }
        let former = journal::load_membership(&*self.disk)?;
        let known = match &former {
            Some(former) => Some(KnownCluster::of(former.cluster, former.members.iter())),
            None => journal::load_known_cluster(&*self.disk)?,
        };
        // Without a secret, no member could object.
        let has_no_secret = self.seeds.secrets.read().is_ok_and(|it| it.role_cap().is_none());
        let settle_ms = if has_no_secret { 0 } else { self.timing.lease_ms };
        // A member founds nothing.
        let nonce = if former.is_some() {
            0
        } else {
            journal::candidate_nonce(&*self.disk, &*self.entropy)?
        };
        let state =
            RefCell::new(Bootstrap::new(self.spec.clone(), nonce, known, self.masters, settle_ms));
        let only = former.as_ref().map(|it| (it.cluster, it.epoch));
        let admission = tokio::select! {
            biased;
            ended = run.driver => {
                return Err(ended.err().unwrap_or(NetworkError { reason: "it stopped while joining".into() }).into());
            }
            Err(error) = self.serve(run.inbound, &state) => return Err(error.into()),
            admission = self.ask_until_admitted(&state, only) => admission?,
        };
        if former.is_some_and(|it| it.node != admission.membership.node) {
            journal::save_next_membership(&*self.disk, &admission.membership)?;
            history::finish_readmission(&*self.disk)?;
        } else {
            journal::save_membership(&*self.disk, &admission.membership)?;
        }
        Ok(admission)
    }

    async fn serve(
        &self,
        mut inbound: mpsc::Receiver<Inbound>,
        state: &RefCell<Bootstrap>,
    ) -> Result<Infallible, JournalError> {
        while let Some(event) = inbound.recv().await {
            let Inbound::Join { from, request, reply } = event else { continue };
            let mut saved = Ok(());
            let handle = async |_, request| {
                if let SeedRequest::Exists(known) = request
                    && state.borrow().own.known.is_none()
                {
                    saved = self.learn(state, known);
                }
                SeedReply::Candidate(state.borrow().own.clone()).packed()
            };
            // The sender may have given up.
            let _ = reply.send(self.seeds.answer(from, &request, handle).await);
            saved?;
        }
        std::future::pending().await
    }

    fn learn(&self, state: &RefCell<Bootstrap>, known: KnownCluster) -> Result<(), JournalError> {
        if state.borrow().own.known.as_ref() != Some(&known) {
            journal::save_known_cluster(&*self.disk, &known)?;
            state.borrow_mut().own.known = Some(known);
        }
        Ok(())
    }

    async fn ask_until_admitted(
        &self,
        state: &RefCell<Bootstrap>,
        only: Option<(ClusterId, u64)>,
    ) -> Result<Admission, BootstrapError> {
        let request = SeedRequest::Join { spec: self.spec.clone(), only };
        let (began, mut logged) = (Instant::now(), String::new());
        // Members limit the rate of these requests, and a cluster needs its masters first.
        let pause_ms =
            self.timing.heartbeat_ms * if self.spec.role == Role::Master { 1 } else { 2 };
        loop {
            let mut round = Round::default();
            if let Some(admission) = self.ask_all(state, &request, &mut round).await? {
                return Ok(admission);
            }
            let step = state.borrow_mut().step(began.elapsed().as_millis() as u64, &round);
            match step {
                Step::Found { level, masters, nonces } => {
                    let mut cluster = ClusterId::ANY;
                    self.entropy.fill(&mut cluster.0);
                    return self.adopt(&Genesis {
                        cluster,
                        level,
                        wall_ms: self.clock.wall_ms(),
                        masters,
                        nonces,
                    });
                }
                Step::Stop(cluster) => return Err(BootstrapError::QuorumLost(cluster)),
                Step::Wait(reason) if reason != logged => {
                    tracing::info!(%reason, "waiting for the cluster");
                    logged = reason;
                }
                Step::Wait(_) => {}
            }
            tokio::time::sleep(Duration::from_millis(pause_ms)).await;
        }
    }

    async fn ask_all(
        &self,
        state: &RefCell<Bootstrap>,
        request: &SeedRequest,
        round: &mut Round,
    ) -> Result<Option<Admission>, BootstrapError> {
        let mut targets;
        (targets, round.failures) = self.seeds.identify().await;
        let seeds = targets.len();
        // Roles change, so the masters need not be among the seeds.
        for voter in state.borrow().own.known.iter().flat_map(|it| &it.voters) {
            if voter.key != self.spec.key && targets.iter().all(|(key, _)| *key != voter.key) {
                targets.extend(voter.addrs.first().map(|addr| (voter.key, addr.clone())));
            }
        }
        let replies = join_all(targets.iter().map(|to| self.seeds.ask(to, request))).await;
        let mut replies: Vec<_> = replies
            .into_iter()
            .map(|it| it.map(SeedReply::unpacked))
            .zip(&targets)
            .enumerate()
            .collect();
        // A copy of a candidate's volume has its nonce, and only some seeds may know that it has run since.
        replies.sort_by_key(|(_, (reply, _))| matches!(reply, Ok(SeedReply::Founded(_))));
        for (at, (reply, (key, addr))) in replies {
            match reply {
                Ok(SeedReply::Candidate(other)) => {
                    if let Some(known) =
                        other.known.clone().filter(|_| state.borrow().own.known.is_none())
                    {
                        self.learn(state, known)?;
                    }
                    round.candidates.insert(*key, other);
                }
                Ok(SeedReply::Member { known, has_quorum, reason }) => {
                    if round.members.is_empty() {
                        self.learn(state, known)?;
                    }
                    round.members.push((has_quorum, reason));
                }
                Ok(SeedReply::Founded(genesis)) if !genesis.admits(state.borrow().own.nonce) => {
                    let reason = ReturnError::LostState.to_string();
                    return Err(BootstrapError::Refused { code: Code::Identity.into(), reason });
                }
                Ok(SeedReply::Founded(genesis)) => return self.adopt(&genesis).map(Some),
                Ok(SeedReply::Decided(JoinReply::Welcome {
                    node,
                    cluster,
                    epoch,
                    members,
                    unreachable,
                })) => {
                    let mut membership =
                        Membership { cluster, epoch, node, founder: false, members };
                    membership::remember_where(&mut membership, *key, addr);
                    return Ok(Some(Admission { membership, unreachable, erased: None }));
                }
                Ok(SeedReply::Decided(JoinReply::Refused { code, reason })) => {
                    return Err(BootstrapError::Refused { code, reason });
                }
                Err(reason) if at < seeds => round.failures.push(reason),
                Err(_)
                | Ok(SeedReply::CandidateWithNonce(..) | SeedReply::FoundedWithNonces(..)) => {}
            }
        }
        Ok(None)
    }

    fn adopt(&self, genesis: &Genesis) -> Result<Admission, BootstrapError> {
        let (_, membership) = membership::found(genesis, self.spec.key)?;
        journal::save_genesis(&*self.disk, genesis)?;
        Ok(Admission { membership, unreachable: Vec::new(), erased: None })
    }
}
