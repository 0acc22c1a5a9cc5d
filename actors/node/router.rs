//! The network's inbox: every call and gossip message goes to the shell that answers it.
//!
//! It decodes, asks core who may say what, and passes on; it decides nothing. Answers are awaited in
//! tasks of their own, so that one slow answer delays no other.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_core::accounts::{Accounts, Invalid};
use ipfs_kit_core::cluster::connections;
use ipfs_kit_core::cluster::follow::After;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::Command;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::level::Program;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops;
use ipfs_kit_core::proto::{Gossip, Request, Response, Topic};
use ipfs_kit_core::rights::{self, authorise};
use tokio::sync::{Semaphore, mpsc, oneshot};

use crate::cluster::admission::Admissions;
use crate::cluster::block_answers::BlockAnswers;
use crate::cluster::monitoring::{GoodbyeCame, HeartbeatCame, IdentityTaken, Monitoring, Removed};
use crate::cluster::places::Places;
use crate::cluster::rpc::answer;
use crate::cluster::state_sync::{DeltaHeard, ServeFeed, ServeViewPart, StateSync};
use crate::consensus::{ConsensusHandle, ProposeError, StatePart};
use crate::content::ipfs::{IpfsActor, ServeBlocks, ServeHave, ServeProof};
use crate::content::members::DagPath;
use crate::deadlines;
use crate::events::{BeaconHeard, ConnectionChanged};
use crate::node::service::NodeService;
use crate::node::settings::Newer;
use crate::pins::follow::{FollowActor, StorePushes, commit_void};
use crate::ports::{Inbound, Verdict};
use crate::shared::SharedView;
use crate::supervision::{ActorRef, AskError, TaskCtx};
use crate::tasks::messages::{CheckInCame, NoticeCame, TaskGossip};
use crate::tasks::runner::{RunnerActor, ServeLog};
use crate::tasks::scheduler::SchedulerActor;

/// Strangers' requests to join that are worked on at once.
const JOINS_MAX: usize = 64;
/// How long an operation of another node's user may take here.
const OPERATION_DEADLINE: Duration = Duration::from_secs(30);

/// What the router passes to; everything survives its restarts.
#[derive(Clone)]
pub struct Router {
    /// This node.
    pub node: NodeId,
    /// This node's view: who may say what.
    pub view: SharedView,
    /// Consensus, where it runs here.
    pub consensus: ConsensusHandle,
    /// Serves blocks.
    pub ipfs: ActorRef<IpfsActor>,
    /// Stores pushed replicas.
    pub follow: ActorRef<FollowActor>,
    /// Serves the feed, follows deltas and beacons.
    pub state_sync: ActorRef<StateSync>,
    /// Judges heartbeats.
    pub monitoring: ActorRef<Monitoring>,
    /// Admits nodes.
    pub admissions: Admissions,
    /// Runs operations.
    pub service: Arc<dyn NodeService>,
    /// Takes gossiped outcomes.
    pub outcomes: crate::pins::outcomes::Outcomes,
    /// Answers check-ins.
    pub scheduler: ActorRef<SchedulerActor>,
    /// Takes summonses, serves logs.
    pub runner: ActorRef<RunnerActor>,
    /// Takes gossip about tasks.
    pub task_gossip: TaskGossip,
    /// Begins empty.
    pub block_answers: BlockAnswers,
}

impl Router {
    async fn view_part(&self, member: NodeId, index: u64, after: After) -> Response {
        asked(self.state_sync.ask(ServeViewPart { member, index, after }).await)
    }

    async fn serve_path(&self, first: Cid, path: DagPath) -> Response {
        self.serve_blocks(vec![first], Some(path)).await
    }

    async fn serve_blocks(&self, cids: Vec<Cid>, path: Option<DagPath>) -> Response {
        let bytes_max = self.block_answers.bytes_max();
        asked(self.ipfs.ask(ServeBlocks { cids, path, bytes_max }).await)
    }

    /// Passes on what comes in until the network closes its end.
    pub async fn run(self, mut inbound: mpsc::Receiver<Inbound>, ctx: &TaskCtx) {
        let (places, joins) = (Places::new(), Arc::new(Semaphore::new(JOINS_MAX)));
        while let Some(event) = inbound.recv().await {
            self.route(ctx, event, &places, &joins);
        }
    }

    fn route(&self, ctx: &TaskCtx, event: Inbound, places: &Places, joins: &Arc<Semaphore>) {
        match event {
            Inbound::Call { from, request, reply } => {
                let mut request = match self.read(from, &request) {
                    Ok(request) => request,
                    Err(refusal) => {
                        // The caller may have given up.
                        let _ = reply.send(answer(&refusal));
                        return;
                    }
                };
                // Dropping the reply tells the caller that the node is busy.
                let Some(place) = places.take(from, &mut request) else { return };
                let router = self.clone();
                ctx.task("serve", deadlines::MEMBERS, async move {
                    let has_blocks =
                        matches!(request, Request::Blocks { .. } | Request::PrivateBlocks { .. });
                    let response = async { answer(&router.serve(from, request).await) };
                    let response = if has_blocks {
                        router.block_answers.count(response).await
                    } else {
                        response.await
                    };
                    // The caller may have given up.
                    let _ = reply.send(response);
                    drop(place);
                });
            }
            Inbound::Gossip { author, topic, message, verdict } => {
                self.hear(author, topic, &message, verdict);
            }
            Inbound::Join { from, request, reply } => {
                let Ok(permit) = Arc::clone(joins).try_acquire_owned() else { return };
                let router = self.clone();
                ctx.task("admit", deadlines::MEMBERS, async move {
                    let response = router.admissions.answer(from, &request).await;
                    // The caller may have given up.
                    let _ = reply.send(response);
                    drop(permit);
                });
            }
            Inbound::Connected { node } => {
                // Only masters run consensus; elsewhere nobody needs to know.
                if let Err(reason) = self.consensus.reconnected(node) {
                    tracing::trace!(%node, %reason, "consensus did not hear of a connection");
                }
                self.connection(node, true);
            }
            Inbound::Disconnected { node, reason } => {
                tracing::debug!(%node, %reason, "disconnected");
                if let Err(reason) = self.consensus.disconnected(node) {
                    tracing::trace!(%node, %reason, "consensus did not hear of a connection");
                }
                self.connection(node, false);
            }
            Inbound::IdentityTaken { by, reason } => {
                tracing::warn!(%by, %reason, "a member refuses this run");
                if let Err(reason) = self.monitoring.tell(IdentityTaken) {
                    tracing::debug!(%reason, "monitoring did not hear of a refusal");
                }
            }
            Inbound::Removed { by } => self.removed(by),
            Inbound::NewerHistory { by, epoch } => self.newer_history(Newer { epoch, by }),
            Inbound::Mismatch { peer, reason } => {
                tracing::warn!(%peer, %reason, "a peer was turned away");
            }
        }
    }

    /// What is not heard now is said again at the next dial.
    fn removed(&self, by: NodeId) {
        let role = self.view.read(|view| view.members().get(&by).map(|m| m.spec.role));
        if !role.is_some_and(rights::may_expel) {
            tracing::warn!(%by, "not believed: who is no master says that this node was removed");
            return;
        }
        tracing::warn!(%by, "a master says that this node was removed from the cluster");
        if let Err(reason) = self.monitoring.tell(Removed) {
            tracing::debug!(%reason, "monitoring did not hear of the removal");
        }
    }

    /// Said again at every dial.
    fn newer_history(&self, newer: Newer) {
        let role = self.view.read(|view| view.members().get(&newer.by).map(|m| m.spec.role));
        if !role.is_some_and(rights::may_expel) {
            tracing::warn!(by = %newer.by, "a member that is not known as a master has a newer epoch; if it was recovered, \
                rejoin with a token from it; see docs/guides/recovery.md");
            return;
        }
        tracing::warn!(by = %newer.by, epoch = newer.epoch, "a master goes on in a newer history of the cluster");
        if let Err(reason) = self.monitoring.tell(newer) {
            tracing::debug!(%reason, "monitoring did not hear of a newer history");
        }
    }

    fn connection(&self, node: NodeId, connected: bool) {
        if let Err(reason) = self.monitoring.tell(ConnectionChanged { node, connected }) {
            tracing::debug!(%reason, "monitoring did not hear of a connection");
        }
    }

    /// What a member asks, if it may.
    fn read(&self, from: NodeId, request: &[u8]) -> Result<Request, Response> {
        let request = codec::open(Kind::Request, request, limits::REQUEST_BYTES_MAX);
        let request = request.map_err(|error| Response::Refused { reason: error.to_string() })?;
        let role_of = |node| self.view.read(|view| view.members().get(&node).map(|m| m.spec.role));
        if let Err(refusal) = authorise(from, role_of, &request) {
            tracing::debug!(%from, %refusal, "request refused");
            return Err(refused(&refusal));
        }
        self.restrict(from, request).map_err(|it| Response::Unavailable { reason: it.to_string() })
    }

    async fn serve(&self, from: NodeId, request: Request) -> Response {
        match request {
            Request::Propose { commands } => self.propose(from, commands).await,
            Request::ReadIndex => {
                self.consensus.read_index().await.map_or_else(not_proposed, Response::ReadIndex)
            }
            Request::Heartbeat(heartbeat) => {
                asked(self.monitoring.ask(HeartbeatCame(heartbeat, None)).await)
            }
            Request::Measured(heartbeat, probe) => {
                asked(self.monitoring.ask(HeartbeatCame(heartbeat, Some(probe))).await)
            }
            Request::MeasuredVolatile(heartbeat, mut probe) => {
                probe.volatile = true;
                asked(self.monitoring.ask(HeartbeatCame(heartbeat, Some(probe))).await)
            }
            Request::Goodbye { node, incarnation } => {
                told(self.monitoring.tell(GoodbyeCame { node, incarnation }))
            }
            Request::Feed { from: index, epoch, scope, wait_ms } => {
                let feed = ServeFeed { member: from, from: index, epoch, scope, wait_ms };
                asked(self.state_sync.ask(feed).await)
            }
            Request::ViewPart { index, after } => {
                self.view_part(from, index, After::Pin(after)).await
            }
            Request::ViewRecords { index, after } => {
                self.view_part(from, index, After::Record(after)).await
            }
            Request::Blocks { cids } | Request::PrivateBlocks { cids, .. } => {
                self.serve_blocks(cids, None).await
            }
            Request::Path { root, names, from } => self.serve_path(from, (root, names)).await,
            Request::Have { cids } | Request::PrivateHave { cids, .. } => {
                asked(self.ipfs.ask(ServeHave { cids }).await)
            }
            Request::StateHashes { root } => {
                self.consensus.serve_state(from, root, StatePart::Hashes).await
            }
            Request::StateChunk { root, chunk } => {
                self.consensus.serve_state(from, root, StatePart::Chunk(chunk)).await
            }
            Request::Operation { name, asked } => {
                in_time(self.service.serve_member(from, name, asked)).await
            }
            Request::Forwarded(forwarded) => {
                in_time(self.service.serve_forwarded(from, forwarded, None)).await
            }
            Request::Delegated(forwarded, credential) => {
                in_time(self.service.serve_forwarded(from, forwarded, Some(credential))).await
            }
            Request::CheckIn(check_in) => {
                asked(self.scheduler.ask_within(CheckInCame(check_in), OPERATION_DEADLINE).await)
            }
            Request::Summon(notice) => told(self.runner.tell(NoticeCame(notice))),
            Request::JobLog { lease, offset } => {
                asked(self.runner.ask(ServeLog { lease, offset }).await)
            }
            Request::Store(pushes) => asked(self.follow.ask(StorePushes(pushes)).await),
            Request::VoidReceipts { through } => {
                commit_void(&self.admissions.coordination, from, through).await
            }
            Request::Alive => Response::Ok,
            Request::Program => Response::Program(Program::own()),
            Request::Prove { nonce, cids } | Request::PrivateProve { nonce, cids, .. } => {
                asked(self.ipfs.ask(ServeProof { nonce, cids }).await)
            }
        }
    }

    /// To a leecher, private blocks are absent unless it has their user's token.
    fn restrict(&self, from: NodeId, request: Request) -> Result<Request, Invalid> {
        let (mut request, token) = request.without_token();
        self.view.read(|view| {
            if !view.members().get(&from).is_some_and(|it| rights::is_trusted(it.spec.role)) {
                let accounts = Accounts(view.records());
                let verify = |token| accounts.verify(&token, self.service.parts().clock.wall_ms());
                let user = token.map(verify).transpose()?.and_then(|it| accounts.user(it.user()?));
                request.restrict_to(user.map(|it| it.audience()));
            }
            Ok(request)
        })
    }

    async fn propose(&self, from: NodeId, commands: Vec<Command>) -> Response {
        if commands.len() > limits::ENTRY_COMMANDS_MAX {
            return Response::Refused { reason: "too many commands at once".into() };
        }
        match self.consensus.propose(from, commands).await {
            Ok(outcomes) => Response::Proposed(outcomes),
            Err(error) => not_proposed(error),
        }
    }

    fn hear(
        &self,
        author: NodeId,
        topic: Topic,
        message: &[u8],
        verdict: oneshot::Sender<Verdict>,
    ) {
        let gossip = match codec::open(Kind::Gossip, message, limits::GOSSIP_BYTES_MAX) {
            Ok(gossip) => gossip,
            Err(reason) => {
                tracing::debug!(%author, %reason, "gossip can't be read");
                // The gossip layer may have given up on the verdict; then it counts as ignored.
                let _ = verdict.send(Verdict::Reject);
                return;
            }
        };
        let is_honest = match (topic, &gossip) {
            (Topic::Pins, Gossip::Delta(_)) => true,
            (Topic::Discovery, Gossip::Beacon(beacon)) => beacon.leader == author,
            (Topic::Status, Gossip::Outcomes { node, reports, .. }) => {
                *node == author && reports.len() <= limits::REPORTS_MAX
            }
            (Topic::Tasks, Gossip::Notices(_)) => {
                let role = self.view.read(|view| view.members().get(&author).map(|m| m.spec.role));
                if !role.is_some_and(rights::may_order_runners) {
                    // It may be a master by now. The verdict that is left out counts as ignored.
                    return;
                }
                true
            }
            (Topic::Tasks, Gossip::Endings(reports)) => {
                reports.runner.node == author && reports.leases.len() == 1 && reports.is_bounded()
            }
            _ => false,
        };
        let _ = verdict.send(match is_honest {
            true if self.passes_on(topic) => Verdict::Accept,
            true => Verdict::Ignore,
            false => Verdict::Reject,
        });
        if is_honest {
            self.take(author, gossip);
        }
    }

    fn passes_on(&self, topic: Topic) -> bool {
        let own = self.view.read(|view| view.members().get(&self.node).map(|m| m.spec.role));
        own.is_some_and(|own| connections::passes_on(own, topic))
    }

    /// What is not taken the feed and the holders' repetition bring.
    fn take(&self, author: NodeId, gossip: Gossip) {
        match gossip {
            Gossip::Delta(delta) => {
                if let Err(reason) = self.state_sync.tell(DeltaHeard { author, delta }) {
                    tracing::debug!(%reason, "a delta was not taken");
                }
            }
            Gossip::Beacon(beacon) => {
                if let Err(reason) = self.state_sync.tell(BeaconHeard(beacon)) {
                    tracing::debug!(%reason, "a beacon was not taken");
                }
            }
            Gossip::Outcomes { node, reports, .. } => self.outcomes.heard_by_gossip(node, reports),
            Gossip::Notices(_) | Gossip::Endings(_) => self.task_gossip.hear(&gossip),
        }
    }
}

async fn in_time(run: impl Future<Output = Response>) -> Response {
    let late = || Response::Unavailable { reason: "the operation took too long".into() };
    tokio::time::timeout(OPERATION_DEADLINE, run).await.unwrap_or_else(|_| late())
}

fn asked(result: Result<Response, AskError>) -> Response {
    result.unwrap_or_else(|error| Response::Unavailable { reason: error.to_string() })
}

fn told<E: std::fmt::Display>(result: Result<(), E>) -> Response {
    match result {
        Ok(()) => Response::Ok,
        Err(error) => Response::Unavailable { reason: error.to_string() },
    }
}

/// A refusal by identity or role. That of an operation has a code, which its user sees.
fn refused(refusal: &rights::Refusal) -> Response {
    match refusal {
        rights::Refusal::Operation(refusal) => {
            Response::Operation { result: Err(ops::not_admitted(refusal)) }
        }
        other => Response::Refused { reason: other.to_string() },
    }
}

fn not_proposed(error: ProposeError) -> Response {
    match error {
        ProposeError::NotLeader { leader } | ProposeError::Lost { leader } => {
            Response::NotLeader { leader }
        }
        ProposeError::TooLarge { .. } => Response::Refused { reason: error.to_string() },
        ProposeError::Overloaded | ProposeError::NotRunning => {
            Response::Unavailable { reason: error.to_string() }
        }
    }
}
