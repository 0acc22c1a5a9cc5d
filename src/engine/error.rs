//! Why a node could not be made or started.

use std::io;
use std::path::{Path, PathBuf};

use ipfs_kit_actors::node::StartError;
use ipfs_kit_actors::node::history::HistoryError;
use ipfs_kit_actors::node::journal::JournalError;
use ipfs_kit_actors::node::membership::JoinFailure;
use ipfs_kit_actors::ports::{GatewayError, NetworkError};
use ipfs_kit_client::folder as api_folder;
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::id::{ClusterId, NodeId};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::member::Role;
use ipfs_kit_http::BindError;
use ipfs_kit_net as net;
use ipfs_kit_store::files::FileError;
use ipfs_kit_store::folder::FolderError;

use super::exposure::Exposure;

/// Why a node could not be made or started. What is stored is intact.
#[derive(Debug, thiserror::Error)]
pub enum EngineError {
    #[error("{root} is only on a remote, which would not move into the cluster")]
    Archived { root: String },
    /// A standalone node has a site.
    #[error("the site {site} would not move into the cluster")]
    HasSite { site: String },
    /// A standalone node has private content that the cluster would refuse.
    #[error("the private content {root} would not move into the cluster")]
    HasPrivate { root: String },
    /// The seeds led to no membership.
    #[error(transparent)]
    Bootstrap(#[from] ipfs_kit_actors::node::bootstrap::BootstrapError),
    /// The folder can't be used.
    #[error("the data directory {} can't be used", path.display())]
    Folder {
        /// Which.
        path: PathBuf,
        /// Why.
        #[source]
        source: FolderError,
    },
    /// A file of the folder can't be written or read.
    #[error("{} can't be used", path.display())]
    File {
        /// Which.
        path: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// A file of the folder holds something else.
    #[error("{} does not contain {expected}", path.display())]
    Malformed {
        /// Which.
        path: PathBuf,
        /// What should be in it.
        expected: &'static str,
    },
    /// A file that holds a secret is open to others, or the folder that it is in.
    #[error("{} is accessible to other users: {exposure}", path.display())]
    Exposed {
        /// Which.
        path: PathBuf,
        /// To whom.
        exposure: Exposure,
    },
    #[error("cannot read or write the node's saved state")]
    Journal(#[from] JournalError),
    /// A small file can't be read or written.
    #[error("a state file in the data directory can't be used")]
    SmallFile(#[from] FileError),
    /// The address can't be listened on: in use, or not of this machine.
    #[error("cannot listen on {address}")]
    Listen {
        /// Where.
        address: String,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// No address of several can be listened on.
    #[error("members can't reach this node: cannot listen on any address")]
    NothingListens(#[source] net::StartError),
    /// There is no such group, or nobody can say.
    #[error("cannot grant access to the group {group}")]
    Group {
        /// As it was named.
        group: String,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// The local API can't listen.
    #[error("the local API can't listen")]
    Api(#[from] BindError),
    /// The gateway does not listen.
    #[error("the gateway can't listen")]
    Gateway(#[source] BindError),
    /// A setting of a listener can't be used.
    #[error("{section}.{key}: {reason}")]
    ListenerSetting {
        /// The listener's section of the settings.
        section: &'static str,
        /// The setting, without its section.
        key: &'static str,
        /// What is wrong with it.
        reason: String,
    },
    /// The API's files can't be written.
    #[error("the local API's files can't be used")]
    ApiFolder(#[from] api_folder::FolderError),
    /// The network can't start.
    #[error("the network can't start")]
    Network(#[from] NetworkError),
    /// Another running node has this node's identity.
    #[error("another running node has this node's identity and responds at {addr}")]
    IdentityInUse {
        /// Where.
        addr: String,
    },
    /// The folder's token is for another cluster than the folder.
    #[error("this node belongs to cluster {folder}, but its join token is for cluster {token}")]
    OtherCluster {
        /// The folder's cluster.
        folder: ClusterId,
        /// The token's.
        token: ClusterId,
    },
    /// The folder's node belongs to a cluster already.
    #[error("this node is already {node} of cluster {cluster}")]
    Member {
        /// Its cluster.
        cluster: ClusterId,
        /// Its number there.
        node: NodeId,
    },
    /// A role was asked for that is another one than the node's.
    #[error("this node is a {has} and cannot become a {asked} by restarting")]
    OtherRole {
        /// Its role.
        has: Role,
        /// What was asked.
        asked: Role,
    },
    /// A node without a cluster was to have a role in one.
    #[error("this node is standalone, so it can't be a {role}")]
    NoCluster {
        /// What was asked.
        role: Role,
    },
    /// No master admitted this node.
    #[error("this node was not admitted")]
    Join(#[from] JoinFailure),
    /// What the node says of itself is not acceptable.
    #[error("this node can't create a cluster: {0}")]
    Spec(Refusal),
    /// The tree did not start.
    #[error("the node did not start")]
    Start(#[from] StartError),
    /// The gateways' client can't be set up.
    #[error("cannot set up the gateway client")]
    Gateways(#[from] GatewayError),
    /// The node's cluster does not go on as was asked.
    #[error(transparent)]
    Recover(#[from] RecoverError),
    /// The threads could not be started.
    #[error("threads can't be started")]
    Threads(#[source] io::Error),
}

pub(super) fn folder_error(path: &Path, source: FolderError) -> EngineError {
    EngineError::Folder { path: path.to_owned(), source }
}

pub(super) fn file_error(path: PathBuf, source: io::Error) -> EngineError {
    EngineError::File { path, source }
}

/// Why a node's cluster does not go on as was asked. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum RecoverError {
    /// The node belongs to no cluster.
    #[error("this node does not belong to a cluster")]
    NoCluster,
    /// The node has no vote, and not all of the state.
    #[error("this node, {node}, is not a master")]
    NoMaster {
        /// Its number.
        node: NodeId,
    },
    /// The cluster of the folder has what the backup lacks.
    #[error("this node's cluster is in use: it has {members} members and {pins} pins")]
    InUse {
        /// Its members.
        members: usize,
        /// Its pins.
        pins: usize,
    },
    #[error(
        "this node has pins, files, users, names or denylist rules, which a restore would replace"
    )]
    HasData,
    /// The backup is of a cluster that uses what this program does not know.
    #[error(
        "the backup has cluster version {level}, but this binary supports up to {}",
        Level::KNOWN
    )]
    Newer {
        /// The cluster's.
        level: Level,
    },
    /// No master has spoken of a newer history.
    #[error("this node has not been notified that its cluster was recovered without it")]
    NothingNewer,
    /// The token's cluster is no successor of this node's.
    #[error(
        "the token is for cluster {cluster}, which was not restored or recovered since this node joined its own"
    )]
    NotNewer {
        /// The token's.
        cluster: ClusterId,
    },
    /// The folder can't be read or written.
    #[error("cannot update the node's cluster state")]
    History(#[from] HistoryError),
}
