//! What users hear when a node can't be made or started: a code, the reason, what to do next.

use std::io;

use ipfs_kit_actors::node::StartError;
use ipfs_kit_actors::node::history::HistoryError;
use ipfs_kit_actors::node::journal::JournalError;
use ipfs_kit_actors::node::membership::JoinFailure;
use ipfs_kit_core::error_code::{AnyCode, Code};
use ipfs_kit_net as net;
use ipfs_kit_store::blocks::{LeaseError, OpenError};
use ipfs_kit_store::checkpoint::CheckpointError;
use ipfs_kit_store::files::FileError;
use ipfs_kit_store::folder::FolderError;
use ipfs_kit_store::raft_log::RaftLogError;
use ipfs_kit_store::wal::WalError;
use ipfs_kit_http::BindError;
use ipfs_kit_engine::EngineError;
use ipfs_kit_engine::history::RecoverError;
use ipfs_kit_engine::secrets::Exposure;

use super::error::CliError;

/// What to do about two nodes with one identity.
pub const COPIED: &str = "let one of the two run; a copied folder is no new node: \
                          make one with ipfs-kit --folder NEW init";

/// What to do about a folder that the node can't use.
const WRITABLE: &str = "the folder and all in it must belong to the user who runs the node, be writable, and \
                        lie on a disk that is well; nothing was changed";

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
        EngineError::IdentityInUse { .. } => (Code::Identity, Some(COPIED.into())),
        EngineError::OtherCluster { .. } => (
            Code::Mismatch,
            Some(
                "nothing was changed: make a node of its own with ipfs-kit --folder NEW init --join \
                 -, or remove join.token from this folder"
                    .into(),
            ),
        ),
        EngineError::Member { .. }
        | EngineError::OtherRole { .. }
        | EngineError::NoCluster { .. } => (Code::Conflict, Some(place_hint(error))),
        EngineError::Join(_) => (
            Code::Unreachable,
            Some("check that the masters run and that their port is open from here".into()),
        ),
        EngineError::Network(_) => {
            (Code::Network, Some("ipfs-kit doctor looks at the addresses that it listens on".into()))
        }
        EngineError::Malformed { path, .. } => (Code::Corrupt, Some(malformed_hint(path))),
        EngineError::SmallFile(FileError::Disk(_))
        | EngineError::Journal(
            JournalError::Disk(_) | JournalError::File(FileError::Disk(_)),
        ) => (Code::Store, Some(WRITABLE.into())),
        EngineError::Journal(_) | EngineError::SmallFile(_) => {
            (Code::Corrupt, Some("restore the folder, or join anew with a new folder".into()))
        }
        EngineError::Spec(_) => (Code::Usage, None),
        EngineError::File { .. } | EngineError::ApiFolder(_) => (Code::Io, None),
        EngineError::Group { .. } => (
            Code::Config,
            Some("set api.group to a group of this machine, or to a number".into()),
        ),
        EngineError::Exposed { path, exposure } => {
            (Code::Exposed, Some(exposed_hint(path, exposure)))
        }
        EngineError::Start(error) => start_error(error),
        EngineError::Recover(error) => recover_hint(error),
        EngineError::Threads(_) | EngineError::Gateways(_) => (Code::Start, None),
    };
    said(code, error, hint)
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
        Code::Mismatch => "the token is of another cluster than the one at that address",
        Code::Conflict => {
            "the token is still good: set another name in this folder's config.yaml, or take the other member out \
             with ipfs-kit node rm, and run ipfs-kit up again"
        }
        Code::Token => {
            "ask a master for a new one (ipfs-kit cluster token create) and give it to ipfs-kit init --join -, or \
             put that line into join.token in this folder"
        }
        _ => return None,
    };
    Some(hint.into())
}

/// What to do about a node that has another place, or none, than it is asked to have.
fn place_hint(error: &EngineError) -> String {
    match error {
        EngineError::Member { .. } => {
            "a node stays in its cluster: make another one with ipfs-kit --folder NEW init --join -, or let \
             this one leave first (ipfs-kit node leave) and make it anew"
                .into()
        }
        EngineError::OtherRole { asked, .. } => format!(
            "start it without --role; the cluster changes roles: ipfs-kit node role NODE {asked}"
        ),
        _ => "nothing was changed: found a cluster with ipfs-kit init --role master, or join one with ipfs-kit \
              init --join -; what the node holds stays. Without a cluster, start it without a role"
            .into(),
    }
}

/// What to do where a cluster does not go on as was asked.
fn recover_hint(error: &RecoverError) -> (Code, Option<String>) {
    let (code, hint) = match error {
        RecoverError::NoCluster => (
            Code::Conflict,
            "make it the first master of a new cluster: ipfs-kit init --role master; what it holds stays",
        ),
        RecoverError::NoMaster { .. } => (
            Code::Conflict,
            "only a master has the whole state: do it on one that is left; without any there is ipfs-kit cluster restore, \
             on a new master",
        ),
        RecoverError::InUse { .. } => (
            Code::Conflict,
            "nothing was changed; restore into a new node: ipfs-kit --folder NEW init --role master, then ipfs-kit --folder \
             NEW cluster restore FILE",
        ),
        RecoverError::Newer { .. } => {
            (Code::Version, "use the program that the cluster ran, or a newer one")
        }
        RecoverError::NothingNewer => (
            Code::Conflict,
            "start it: as soon as it reaches the master that goes on it ends, and says so; then do this again",
        ),
        RecoverError::History(HistoryError::Open(error)) => return start_error(error),
        RecoverError::History(HistoryError::Disk(_)) => (Code::Store, WRITABLE),
        RecoverError::History(HistoryError::Journal(_) | HistoryError::State(_)) => (
            Code::Corrupt,
            "nothing was changed; do it on another master that is left, or restore a backup: ipfs-kit cluster restore",
        ),
    };
    (code, Some(hint.into()))
}

fn start_error(error: &StartError) -> (Code, Option<String>) {
    match error {
        StartError::RaftLost => (
            Code::Corrupt,
            Some(
                "bring the folder raft back (is its disk mounted?), or take the member out (ipfs-kit node \
                 rm) and join anew with a new folder"
                    .into(),
            ),
        ),
        StartError::SmallFile(FileError::Disk(_)) => (Code::Store, Some(WRITABLE.into())),
        error if is_damage(error) => (
            Code::Corrupt,
            Some(
                "nothing was changed; check the disk, then restore the folder, or take the member out \
                 (ipfs-kit node rm) and join anew with a new folder"
                    .into(),
            ),
        ),
        _ => (Code::Start, None),
    }
}

fn malformed_hint(path: &std::path::Path) -> String {
    format!(
        "nothing was changed; restore {}, or take the member out (ipfs-kit node rm) and join anew with a new \
         folder",
        path.display()
    )
}

fn exposed_hint(path: &std::path::Path, exposure: &Exposure) -> String {
    let remedy = exposure.remedy(path);
    match exposure {
        Exposure::Writable(_) => remedy,
        Exposure::Mode(_) | Exposure::Owner(_) => format!(
            "{remedy}; if others may have read a secret, take the member out (ipfs-kit node rm) and join anew with \
             a new folder"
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
            Some(format!("stop what listens on {address}, or set another port with `listen`")),
        ),
        io::ErrorKind::AddrNotAvailable => (
            Code::Network,
            Some("set `listen` to an address of this machine; `advertise` may be another".into()),
        ),
        _ => (Code::Network, Some("set another address with `listen`".into())),
    }
}

fn nothing_listens_hint(error: &net::StartError) -> (Code, Option<String>) {
    match error {
        net::StartError::NoneListens { source, .. } => listen_hint("one of them", source),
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
            Some(format!("make a node there first: ipfs-kit --folder {folder} init")),
        ),
        FolderError::Exists => (
            Code::Conflict,
            Some(format!("start it with ipfs-kit --folder {folder} up, or choose another folder")),
        ),
        FolderError::Foreign { .. } => (Code::Conflict, Some("choose an empty folder".into())),
        FolderError::Locked { .. } => {
            (Code::Conflict, Some("a node of this folder runs already; stop it first".into()))
        }
        FolderError::Newer { .. } => {
            (Code::Version, Some("use the program that wrote it, or a newer one".into()))
        }
        FolderError::Older { .. } => (Code::Version, Some("use the program that wrote it".into())),
        FolderError::BadVersion => (Code::Corrupt, None),
        FolderError::Disk(_) => (Code::Store, Some(WRITABLE.into())),
    }
}
