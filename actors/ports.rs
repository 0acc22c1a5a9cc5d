//! What the shells need from the world, named for the need.
//!
//! The program implements these over libp2p, files and the operating system; the simulations over
//! virtual time and a seeded network. One contract suite of the network runs against both.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, LocalBoxFuture};
use futures_util::stream::BoxStream;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::alert::webhook::Notification;
use ipfs_kit_core::cluster::secret::Secrets;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::role::probe::Probe;
use tokio::sync::oneshot;

use crate::api::Failure;
use crate::supervision::{Fence, as_caller};

pub mod jobs;
pub mod network;
pub mod remote;
pub mod swarm;

pub use network::{
    CallError, FrameSink, Inbound, JoinError, Keep, Network, NetworkError, NetworkRun, PeerEntry,
    Peers, PublishError, Registry, SendError, Verdict,
};

/// A server outside the cluster that gives blocks to anybody (the trustless gateway specification of IPFS).
/// Nothing that it sends is checked here, but everything is bounded in bytes and time.
pub trait Gateway: Send + Sync {
    /// Its name for people.
    fn name(&self) -> &str;

    /// One block, or `None` if it has none.
    fn block(&self, cid: Cid) -> BoxFuture<'static, Result<Option<Bytes>, GatewayError>>;

    /// A DAG as the bytes of a CAR, or `None` if it has none. Reading them blocks, fails when nothing comes
    /// for too long, and may be given up at any point.
    fn car(
        &self,
        root: Cid,
    ) -> BoxFuture<'static, Result<Option<Box<dyn Read + Send>>, GatewayError>>;
}

/// Delegated routers, as a source of gateways.
pub trait HttpProviders: Send + Sync {
    /// The gateways that are said to have a block and may be contacted, as they arrive and with repetitions. The stream
    /// is limited in length and time. Failures are logged.
    fn gateways_for(&self, cid: Cid) -> BoxStream<'static, Arc<dyn Gateway>>;
}

/// Why a gateway gave no answer; another one, or the same one later, may.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{reason}")]
pub struct GatewayError {
    /// What it says about the gateway.
    pub fault: ipfs_kit_core::content::fetch::gateways::Fault,
    /// What happened.
    pub reason: String,
}

/// A server that receives alerts.
pub trait Webhook: Send + Sync {
    /// The same on every member that has this webhook; see [`ipfs_kit_core::alert::webhook::receiver_id`].
    fn id(&self) -> &str;

    /// Its name in the log, without any secret.
    fn name(&self) -> &str;

    /// Whether it forgets alerts that are not sent again, as Alertmanager does.
    fn needs_repeats(&self) -> bool;

    /// Sends one notification, within a limited time. An error says why it may not have been accepted.
    fn post(&self, notification: &Notification) -> BoxFuture<'static, Result<(), String>>;
}

/// The name servers.
pub trait Dns: Send + Sync {
    /// The TXT records of a name, and their shortest TTL. A name that does not exist has none; an error says why there
    /// is no answer.
    fn txt(&self, name: String) -> BoxFuture<'_, Result<(Vec<String>, Duration), String>>;
}

/// The way of a node without a cluster into one, while it runs.
pub trait Entrance: Send + Sync {
    /// Has the node admitted; soon afterwards its tree is started anew, as a member's. Where this fails or is cut off,
    /// the node is alone as before.
    /// `pause` is dropped only if the node stays standalone, even if nobody waits.
    fn join(
        &self,
        token: JoinToken,
        role: Role,
        pause: Arc<()>,
    ) -> BoxFuture<'static, Result<NodeId, Failure>>;
}

/// The wall clock: only leaders' stamps and people see it.
pub trait Clock: Send + Sync {
    /// Milliseconds since 1970.
    fn wall_ms(&self) -> u64;
}

/// What the node runs on, for whoever decides what it should do.
pub trait Machine: Send + Sync {
    /// Processors, memory and disk now, as far as the system tells; the rest is left out. It may read and write small
    /// files, and takes as long as the disk does.
    fn look(&self) -> Probe;

    /// The value of [`Probe::volatile`]. It does not block.
    fn is_volatile(&self) -> bool;
}

/// Randomness that nobody can guess: secrets of tokens.
pub trait Entropy: Send + Sync {
    /// Fills the buffer.
    fn fill(&self, buffer: &mut [u8]);
}

/// Blocking work off the actors' thread, in the simulation on it.
pub trait Executor: Send + Sync {
    /// Runs a job. Jobs of one lane run one after the other, except on [`WorkLane::Bulk`] and [`WorkLane::Compute`].
    fn run(&self, lane: WorkLane, job: Box<dyn FnOnce() + Send>);

    /// Runs a task to its end, on a thread of its own where there is one. The next one begins when it has
    /// ended. Dropping the future stops the task; the task's panic is the future's.
    fn apart(&self, task: ApartTask) -> LocalBoxFuture<'static, ()> {
        task()
    }

    /// Lets whoever was woken and waits for this thread's processor have it first.
    fn give_way(&self) {}
}

/// A task that may run on another thread than the actors; it is made there.
pub type ApartTask = Box<dyn FnOnce() -> LocalBoxFuture<'static, ()> + Send>;

/// Kinds of blocking work that must not wait for each other.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WorkLane {
    /// The Raft log: one batch after the other.
    Log,
    /// Small files: views, journals, manifests.
    Files,
    /// Blocks: imports, transfers, GC; several at a time.
    Bulk,
    /// Hashing and decoding, which wait for nothing: as many at a time as there are cores.
    Compute,
    /// What nobody waits for, after everything else: checks of what is stored.
    Idle,
}

/// Does something on the spot in the name of an incarnation.
pub fn act<T>(fence: &Fence, act: impl FnOnce() -> T) -> Result<T, WorkDropped> {
    fence.act(act).ok_or(WorkDropped)
}

/// The job was dropped before it ran: whoever wanted it is over, or the node is stopping.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the work was dropped because its caller has stopped")]
pub struct WorkDropped;

/// Runs a job and waits for its result. It belongs to the actor that calls: one that is over begins no job any more,
/// and the next one waits for those that have begun.
pub async fn work<T: Send + 'static>(
    executor: &dyn Executor,
    lane: WorkLane,
    job: impl FnOnce() -> T + Send + 'static,
) -> Result<T, WorkDropped> {
    let (done, result) = oneshot::channel();
    let fence = Fence::here();
    executor.run(
        lane,
        Box::new(move || {
            let pass = fence.map(|fence| fence.begin());
            if let Some(None) = pass {
                return;
            }
            // The waiter may have given up; then nobody wants the result.
            let _ = done.send(job());
        }),
    );
    result.await.map_err(|_| WorkDropped)
}

/// Runs a task apart from the actors and waits for its result.
pub async fn apart<T: Send + 'static, F: Future<Output = T> + 'static>(
    executor: &dyn Executor,
    task: impl FnOnce() -> F + Send + 'static,
) -> Result<T, WorkDropped> {
    let (done, result) = oneshot::channel();
    let run = async move || {
        // The waiter may have given up; then nobody wants the result.
        let _ = done.send(task().await);
    };
    executor.apart(Box::new(as_caller(run))).await;
    result.await.map_err(|_| WorkDropped)
}

/// The secrets that admit members.
pub trait ClusterSecrets: Send + Sync {
    /// As they are now, so that a rotation needs no restart. The error names the file and its fault.
    fn read(&self) -> Result<Secrets, String>;
}

impl ClusterSecrets for Secrets {
    fn read(&self) -> Result<Secrets, String> {
        Ok(self.clone())
    }
}
