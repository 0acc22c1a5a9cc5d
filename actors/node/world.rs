//! The world that a node runs in, and why it may not start.

use std::sync::Arc;

use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_store::blocks::{OpenError, PutError};
use ipfs_kit_store::checkpoint::CheckpointError;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::FileError;
use ipfs_kit_store::raft_log::RaftLogError;
use ipfs_kit_store::wal::WalError;

use crate::api;
use crate::consensus::{OnEntry, RecoveryError};
use crate::content::outside::Outside;
use crate::naming::Naming;
use crate::node::journal::JournalError;
use crate::node::service::MakeService;
use crate::ports::jobs::Jobs;
use crate::ports::remote::RemoteClients;
use crate::ports::{
    Clock, ClusterSecrets, Entrance, Entropy, Executor, Machine, Network, Peers, Webhook,
};
use crate::supervision::{ChildSpec, SpecError};

/// The world that a node runs in.
pub struct World {
    /// The network; `None`: the node is alone.
    pub network: Option<(Arc<dyn Network>, Arc<dyn Peers>)>,
    /// The wall clock.
    pub clock: Arc<dyn Clock>,
    /// Runs blocking work.
    pub executor: Arc<dyn Executor>,
    /// What the node runs on.
    pub machine: Arc<dyn Machine>,
    /// Where jobs run.
    pub jobs: Arc<dyn Jobs>,
    /// The node's folder.
    pub disk: Arc<dyn Disk>,
    /// Secrets.
    pub entropy: Arc<dyn Entropy>,
    /// What nodes without a join token have to prove.
    pub secrets: Arc<dyn ClusterSecrets>,
    /// Who is asked for what no member has.
    pub outside: Outside,
    /// Which pins are announced to the IPFS network.
    pub announce: Announce,
    /// Where this node sends alerts.
    pub webhooks: Vec<Arc<dyn Webhook>>,
    /// Clients for the remotes, with this node's credentials.
    pub remote_clients: Arc<dyn RemoteClients>,
    /// IPNS keys and DNSLink.
    pub naming: Naming,
    /// How the node joins a cluster while it runs, if it is alone.
    pub entrance: Option<Arc<dyn Entrance>>,
    /// Makes what users and other members ask of the node.
    pub service: MakeService,
    /// Interfaces to start last, made from the node's handle.
    pub interfaces: Vec<Interface>,
    /// For checkers: a master applies entries in batches, so looking from outside misses states.
    pub on_entry: Option<OnEntry>,
}

/// An interface: a child of the tree that is started last and stopped first.
pub type Interface = Box<dyn Fn(Arc<dyn api::Node>) -> ChildSpec>;

/// Why a node did not start. What is stored is intact.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The block store can't be opened.
    #[error("the block store can't be opened")]
    Blocks(#[from] OpenError),
    /// The records of what is held can't be opened.
    #[error("the records of held replicas can't be opened")]
    Holdings(#[from] WalError),
    /// The Raft log can't be opened.
    #[error("the raft log can't be opened")]
    Log(#[from] RaftLogError),
    /// The checkpoints can't be opened.
    #[error("the checkpoints can't be opened")]
    Checkpoints(#[from] CheckpointError),
    /// Raft had something here, and nothing is left of it: this node may have acknowledged what nobody else
    /// has, and has forgotten whom it voted for. Final; nothing was changed.
    #[error(
        "the raft directory is empty, although this member has used it: entries it \
         acknowledged are missing"
    )]
    RaftLost,
    /// What is remembered of that can't be read or written.
    #[error("the metadata files in the data directory can't be used")]
    SmallFile(#[from] FileError),
    /// What is remembered of its role can't be read.
    #[error("this node's previous role can't be read")]
    Role(#[from] JournalError),
    /// The key-value tables of a standalone node can't be read.
    #[error("this node's denylist and names can't be read")]
    Records(#[source] JournalError),
    /// The remotes of a standalone node can't be read.
    #[error("this node's remotes can't be read")]
    Remotes(#[source] JournalError),
    #[error("this node's pins and tables can't be read: {0}")]
    LocalState(String),
    #[error("this node's state can't be created")]
    NoLocalState(#[source] Box<StartError>),
    #[error("the stored blocks can't be protected from garbage collection")]
    KeepBlocks(#[source] PutError),
    /// The first state can't be written.
    #[error("the cluster's initial state can't be written")]
    Found(#[from] RecoveryError),
    /// What the node says of itself is not acceptable.
    #[error("this node can't initialise a cluster: {0}")]
    Spec(Refusal),
    /// The tree's specs contradict each other.
    #[error("the supervision tree can't be built")]
    Tree(#[from] SpecError),
    /// A membership without a network.
    #[error("a member of a cluster needs a network")]
    NoNetwork,
    /// A child did not become ready.
    #[error("the node did not become ready: {reason}")]
    NotReady {
        /// What happened.
        reason: String,
    },
}
