//! What users hear when a node can't be made or started: a code, the reason, what to do next.

use std::error::Error;
use std::io;

use ipfs_kit_actors::node::StartError;
use ipfs_kit_actors::node::bootstrap::BootstrapError;
use ipfs_kit_actors::node::history::HistoryError;
use ipfs_kit_actors::node::journal::JournalError;
use ipfs_kit_actors::node::membership::JoinFailure;
use ipfs_kit_core::error_code::{AnyCode, Code};
use ipfs_kit_engine::EngineError;
use ipfs_kit_engine::history::RecoverError;
use ipfs_kit_engine::secrets::Exposure;
use ipfs_kit_http::BindError;
use ipfs_kit_net as net;
use ipfs_kit_store::blocks::{LeaseError, OpenError, PutError};
use ipfs_kit_store::checkpoint::CheckpointError;
use ipfs_kit_store::files::FileError;
use ipfs_kit_store::folder::FolderError;
use ipfs_kit_store::raft_log::RaftLogError;
use ipfs_kit_store::wal::WalError;

use super::error::CliError;

/// What to do about two nodes with one identity.
pub const COPIED: &str = "run only one of the two; a copy of a data directory is not a new node: create one \
    with ipfs-kit --folder NEW init";

/// What to do about a folder that the node can't use.
const WRITABLE: &str = "the data directory and its contents must be owned by the user who runs the node, \
    writable, and on a healthy disk with free space; nothing was changed";

const MOVE_SITE: &str = "nothing was changed; on the standalone node run ipfs-kit site key export and site rm, and after joining site key import";
const DISK_FULL: &str = "free some space on the disk of the data directory, and try again; of the node's own files, \
    only cache/ may be deleted";

/// The user's form of an engine's error.
pub fn engine_error(error: &EngineError) -> CliError {
    if let EngineError::Join(JoinFailure::Refused { code, .. }) = error {
        return said(code.clone(), error, refused_hint(code));
    }
    let (code, hint): (Code, Option<String>) = match error {
        EngineError::Folder { path, source } => {
            let (code, hint) = folder_hint(source, &path.display().to_string());
            (code, hint)
        }
        EngineError::Listen { address, source } => listen_hint(address, source),
        EngineError::NothingListens(error) => nothing_listens_hint(error),
        EngineError::Api(error) => api_hint(error),
        EngineError::Gateway(error) => {
            (api_hint(error).0, Some("set gateway.listen to another address".into()))
        }
        EngineError::ListenerSetting { .. } => {
            (Code::Config, Some("correct the setting; ipfs-kit help config describes it".into()))
        }
        EngineError::IdentityInUse { .. } => (Code::Identity, Some(COPIED.into())),
        EngineError::OtherCluster { .. } => (
            Code::Mismatch,
            Some(
                "nothing was changed: create a separate node with ipfs-kit --folder NEW init --join -, or \
                 remove join.token from this data directory"
                    .into(),
            ),
        ),
        EngineError::Member { .. } | EngineError::Archived { .. } | EngineError::OtherRole { .. }
        | EngineError::NoCluster { .. } => (Code::Conflict, Some(place_hint(error))),
        EngineError::HasSite { .. } => (Code::Conflict, Some(MOVE_SITE.into())),
        EngineError::HasPrivate { .. } => (
            Code::Conflict,
            Some("it takes the role worker or master, and a token that was created at cluster version 16; otherwise remove the private pins and files".into()),
        ),
        EngineError::Bootstrap(cause) => return bootstrap_error(error, cause),
        EngineError::Join(_) => (
            Code::Unreachable,
            Some("check that the masters are running and that their port is reachable from this machine".into()),
        ),
        EngineError::Network(_) => {
            (Code::Network, Some("run ipfs-kit doctor to check the listen addresses".into()))
        }
        EngineError::Malformed { path, .. } => (Code::Corrupt, Some(malformed_hint(path))),
        EngineError::SmallFile(FileError::Disk(_))
        | EngineError::Journal(
            JournalError::Disk(_) | JournalError::File(FileError::Disk(_)),
        ) => (Code::Store, Some(WRITABLE.into())),
        EngineError::Journal(_) | EngineError::SmallFile(_) => {
            (Code::Corrupt, Some("restore the data directory, or join again with a new one".into()))
        }
        EngineError::Spec(_) => (Code::Usage, None),
        EngineError::File { .. } | EngineError::ApiFolder(_) => (Code::Io, None),
        EngineError::Group { .. } => (
            Code::Config,
            Some("set api.group to a group name on this machine, or to a numeric group ID".into()),
        ),
        EngineError::Exposed { path, exposure } => {
            (Code::Exposed, Some(exposed_hint(path, exposure)))
        }
        EngineError::Start(error) => start_error(error),
        EngineError::Recover(error) => recover_hint(error),
        EngineError::Threads(_) | EngineError::Gateways(_) => (Code::Start, None),
    };
    match (is_disk_full(error), code) {
        (true, Code::Corrupt) => said(Code::Store, error, Some(DISK_FULL.into())),
        (true, _) => said(code, error, Some(DISK_FULL.into())),
        (false, _) => said(code, error, hint),
    }
}

fn bootstrap_error(error: &EngineError, cause: &BootstrapError) -> CliError {
    let (code, hint): (AnyCode, _) = match cause {
        BootstrapError::QuorumLost(_) => (
            Code::NoQuorum.into(),
            "no new cluster was founded; if other masters are running, add them to cluster.seeds; otherwise mount \
             the masters' volumes again, or run ipfs-kit cluster recover on a \
             master that has its data, or restore a backup; see docs/guides/unattended.md",
        ),
        BootstrapError::Refused { code, .. } => (
            code.clone(),
            "check role and cluster.seeds; after a recovery or restore, run ipfs-kit cluster rejoin --join, which keeps \
             the content; a member that was removed needs an empty data directory",
        ),
        BootstrapError::Genesis(_) => (
            Code::Config.into(),
            "give each master a name of its own, and list at most 7 in cluster.seeds",
        ),
        BootstrapError::Journal(_) => (Code::Store.into(), WRITABLE),
        BootstrapError::Network(_) => {
            (Code::Network.into(), "run ipfs-kit doctor to check the listen addresses")
        }
    };
    said(code, error, Some(hint.into()))
}

fn is_disk_full(error: &(dyn Error + 'static)) -> bool {
    std::iter::successors(Some(error), |error| (*error).source())
        .filter_map(|error| error.downcast_ref::<io::Error>())
        .any(|error| {
            matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
        })
}

fn said(code: impl Into<AnyCode>, error: &EngineError, hint: Option<String>) -> CliError {
    let cli = CliError::new(code, error.to_string()).because_source(error);
    match hint {
        Some(hint) => cli.hint(hint),
        None => cli,
    }
}

/// What to do about a node that the cluster does not admit.
fn refused_hint(code: &AnyCode) -> Option<String> {
    let hint = match code.known()? {
        Code::Identity => {
            "mount the member's whole data directory, or join with a new one; to rejoin with one from before a \
             recovery or restore, first demote the member if it is a master"
        }
        Code::Mismatch => "the token belongs to a different cluster than the one at that address",
        Code::Conflict => {
            "the token is still valid: if the name is taken, set a different name in this node's config.yaml, or \
             remove the other member with ipfs-kit node rm, then run this command again; a node that is or was \
             this member needs a new data directory"
        }
        Code::Token => {
            "create a new token on a master (ipfs-kit cluster token create) and pass it to ipfs-kit init --join \
             -, or write it to join.token in the data directory"
        }
        _ => return None,
    };
    Some(hint.into())
}

/// What to do about a node that has another place, or none, than it is asked to have.
fn place_hint(error: &EngineError) -> String {
    match error {
        EngineError::Archived { .. } => "start the node, and run ipfs-kit pin restore for each archived pin first; after a restore, wait until all content is back".into(),
        EngineError::Member { .. } => {
            "a node cannot switch clusters: create another node with ipfs-kit --folder NEW init --join -, or \
             have this one leave first (ipfs-kit node leave) and recreate it"
                .into()
        }
        EngineError::OtherRole { asked, .. } => format!(
            "start it without --role; change the role through the cluster: ipfs-kit node role NODE {asked}"
        ),
        _ => "nothing was changed: create a cluster with ipfs-kit init --role master, or join one with ipfs-kit \
            init --join -; the node keeps its content. To run it standalone, start it without a role"
            .into(),
    }
}

/// What to do where a cluster does not go on as was asked.
fn recover_hint(error: &RecoverError) -> (Code, Option<String>) {
    let (code, hint) = match error {
        RecoverError::NoCluster => (
            Code::Conflict,
            "make it the first master of a new cluster: ipfs-kit init --role master; it keeps its content",
        ),
        RecoverError::NoMaster { .. } => (
            Code::Conflict,
            "only masters have the full state: run this on a surviving master; if there is none, run ipfs-kit \
             cluster restore on a new master",
        ),
        RecoverError::InUse { .. } => (
            Code::Conflict,
            "nothing was changed; restore into a new node: ipfs-kit --folder NEW init --role master, then ipfs-kit --folder \
             NEW cluster restore FILE",
        ),
        RecoverError::HasData => (
            Code::Conflict,
            "nothing was changed; restore into a new node or, on a standalone node, move state/ out of the data \
             directory first",
        ),
        RecoverError::Newer { .. } => {
            (Code::Version, "use the version that the cluster ran, or a newer one")
        }
        RecoverError::NothingNewer => (
            Code::Conflict,
            "after a recovery, start the node: once it reaches the recovered master, it reports that and exits; then \
             run this command again. After a restore, pass a token of the new cluster with --join",
        ),
        RecoverError::NotNewer { .. } => (
            Code::Conflict,
            "nothing was changed; create the token on the master that ran ipfs-kit cluster restore or recover",
        ),
        RecoverError::History(HistoryError::UnknownMaster { .. }) => (
            Code::Conflict,
            "nothing was changed; start the node, and run this command again once it has exited",
        ),
        RecoverError::History(HistoryError::Open(error)) => return start_error(error),
        RecoverError::History(HistoryError::Disk(_)) => (Code::Store, WRITABLE),
        RecoverError::History(HistoryError::Journal(_) | HistoryError::State(_)) => (
            Code::Corrupt,
            "nothing was changed; run this on another surviving master, or restore a backup: ipfs-kit cluster restore",
        ),
    };
    (code, Some(hint.into()))
}

fn start_error(error: &StartError) -> (Code, Option<String>) {
    match error {
        StartError::RaftLost => (
            Code::Corrupt,
            Some(
                "restore the raft directory (is its disk mounted?), or remove the member (ipfs-kit node rm) and \
                 join again with a new data directory"
                    .into(),
            ),
        ),
        StartError::LocalState(_) => (
            Code::Corrupt,
            Some(
                "no block was deleted; restore the data directory from a copy or, on a standalone node, move state/ out \
                 of it and run ipfs-kit cluster restore with a backup"
                    .into(),
            ),
        ),
        StartError::NoLocalState(_) => (
            Code::Store,
            Some(
                "it needs 2 MB of free disk space, and 1 MB for every 5,000 pins; until it succeeds, an earlier \
                 release can still use the data directory"
                    .into(),
            ),
        ),
        StartError::Remotes(_) => (
            Code::Corrupt,
            Some("restore the file named remotes in the data directory, or delete it and add the remotes again".into()),
        ),
        StartError::Records(_) => (
            Code::Corrupt,
            Some(
                "restore the file named records in the data directory, or delete it and import the denylist and the \
                 names again"
                    .into(),
            ),
        ),
        StartError::KeepBlocks(PutError::DirFailed { .. }) => {
            (Code::Store, Some("bring it back, or if a whole disk is lost, remove it from storage.dirs".into()))
        }
        StartError::SmallFile(FileError::Disk(_)) | StartError::KeepBlocks(_) => (Code::Store, Some(WRITABLE.into())),
        StartError::Blocks(OpenError::Dir { problem, .. }) => (Code::Config, Some(problem.remedy().into())),
        error if is_damage(error) => (
            Code::Corrupt,
            Some(
                "nothing was changed; check the disk, then restore the data directory, or remove the member \
                 (ipfs-kit node rm) and join again with a new data directory"
                    .into(),
            ),
        ),
        _ => (Code::Start, None),
    }
}

fn malformed_hint(path: &std::path::Path) -> String {
    format!(
        "nothing was changed; restore {}, or remove the member (ipfs-kit node rm) and join again with a new \
         data directory",
        path.display()
    )
}

fn exposed_hint(path: &std::path::Path, exposure: &Exposure) -> String {
    let remedy = exposure.remedy(path);
    match exposure {
        Exposure::Writable(_) => remedy,
        Exposure::Mode(_) | Exposure::Owner(_) => format!(
            "{remedy}; if other users may have read a secret, remove the member (ipfs-kit node rm) and join \
             again with a new data directory"
        ),
    }
}

/// Whether what is stored is damaged, so that every further start fails in the same way.
fn is_damage(error: &StartError) -> bool {
    let wal =
        |error: &WalError| matches!(error, WalError::Corrupt { .. } | WalError::Foreign { .. });
    let file = |error: &FileError| !matches!(error, FileError::Disk(_));
    match error {
        StartError::Blocks(OpenError::File(error)) | StartError::SmallFile(error) => file(error),
        StartError::Blocks(OpenError::Leases(LeaseError::Wal(error)))
        | StartError::Holdings(error)
        | StartError::Log(RaftLogError::Wal(error)) => wal(error),
        StartError::Blocks(OpenError::Leases(LeaseError::Malformed))
        | StartError::Log(RaftLogError::Inconsistent { .. })
        | StartError::Checkpoints(
            CheckpointError::BadChunk { .. } | CheckpointError::BadManifest { .. },
        ) => true,
        _ => false,
    }
}

fn listen_hint(address: &str, error: &io::Error) -> (Code, Option<String>) {
    match error.kind() {
        io::ErrorKind::AddrInUse => (
            Code::PortInUse,
            Some(format!(
                "stop the process that listens on {address}, or set another port with `listen`"
            )),
        ),
        io::ErrorKind::AddrNotAvailable => (
            Code::Network,
            Some(
                "set `listen` to an address of this machine; `advertise` may differ from it".into(),
            ),
        ),
        _ => (Code::Network, Some("set another address with `listen`".into())),
    }
}

fn nothing_listens_hint(error: &net::StartError) -> (Code, Option<String>) {
    match error {
        net::StartError::NoneListens { source, .. } => {
            listen_hint("one of these addresses", source)
        }
        _ => (Code::Network, Some("set `listen` to an address of this machine".into())),
    }
}

fn api_hint(error: &BindError) -> (Code, Option<String>) {
    let another =
        "set another address with --api or api.listen; 127.0.0.1:0 lets the kernel choose";
    match error {
        BindError::InUse { .. } => (Code::PortInUse, Some(another.into())),
        BindError::Exposed { .. } => {
            (Code::Config, Some("use a loopback address, or set api.expose: true".into()))
        }
        BindError::Refused { .. } => (Code::Network, Some(another.into())),
    }
}

fn folder_hint(error: &FolderError, folder: &str) -> (Code, Option<String>) {
    match error {
        FolderError::Missing => (
            Code::NotFound,
            Some(format!("create a node there first: ipfs-kit --folder {folder} init")),
        ),
        FolderError::Exists => (
            Code::Conflict,
            Some(format!(
                "start it with ipfs-kit --folder {folder} up, or choose another directory"
            )),
        ),
        FolderError::Foreign { .. } => (Code::Conflict, Some("choose an empty directory".into())),
        FolderError::Locked { .. } => (
            Code::Conflict,
            Some("a node is already running in this data directory; stop it first".into()),
        ),
        FolderError::Newer { .. } => {
            (Code::Version, Some("use the version that wrote it, or a newer one".into()))
        }
        FolderError::Older { .. } => (Code::Version, Some("use the version that wrote it".into())),
        FolderError::BadVersion => (Code::Corrupt, None),
        FolderError::Disk(_) => (Code::Store, Some(WRITABLE.into())),
    }
}
