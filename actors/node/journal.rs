//! What a node remembers over restarts besides blocks and Raft: its membership, its role, its view, and that it
//! has been served by Raft.

use std::sync::Arc;

use ipfs_kit_core::cluster::bootstrap::{Genesis, KnownCluster};
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::records::{TableHead, TableId};
use ipfs_kit_core::role::Taken;
use ipfs_kit_core::role::probe::Runs;
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::table::Rows;
use ipfs_kit_store::disk::{Disk, DiskError};
use ipfs_kit_store::files::{FileError, read_record, write_record};

use crate::node::settings::{Membership, Newer};
use crate::ports::{Entropy, Executor, WorkDropped, WorkLane, work};
use crate::shared::Shared;

/// Where the membership is kept.
pub const MEMBERSHIP_FILE: &str = "membership";
pub(super) const NEXT_MEMBERSHIP_FILE: &str = "membership.next";
const MEMBERSHIP_MAGIC: [u8; 4] = *b"IKMB";
const MEMBERSHIP_BYTES_MAX: u64 = 16 * 1024 * 1024;
const VIEW_FILE: &str = "view";
const VIEW_MAGIC: [u8; 4] = *b"IKVW";
const VIEW_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// The view's hashed denylist rules, which are large and seldom change.
const HASHES_FILE: &str = "view.denylist";
const RAFT_USED_MAGIC: [u8; 4] = *b"IKRU";
const CHECKED_FILE: &str = "holdings.checked";
const CHECKED_MAGIC: [u8; 4] = *b"IKHC";
const ROLE_FILE: &str = "role";
const ROLE_MAGIC: [u8; 4] = *b"IKRO";
const ROLE_BYTES_MAX: u64 = 1024;
const RUNS_FILE: &str = "runs";
const RUNS_MAGIC: [u8; 4] = *b"IKRN";
const RUNS_BYTES_MAX: u64 = 4 * 1024;
const NEWER_FILE: &str = "newer";
const NEWER_MAGIC: [u8; 4] = *b"IKNH";
const NEWER_BYTES_MAX: u64 = 64;
const GENESIS_FILE: &str = "genesis";
const GENESIS_MAGIC: [u8; 4] = *b"IKGE";
const FOUNDERS_FILE: &str = "genesis.nonces";
const FOUNDERS_MAGIC: [u8; 4] = *b"IKGN";
const NONCE_FILE: &str = "candidate";
const NONCE_MAGIC: [u8; 4] = *b"IKCA";
const KNOWN_FILE: &str = "cluster.known";
const KNOWN_MAGIC: [u8; 4] = *b"IKKC";
const RECORD_VERSION: u16 = 1;

/// Why something remembered can't be read. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum JournalError {
    /// The file is damaged or can't be read.
    #[error(transparent)]
    File(#[from] FileError),
    /// The file can't be written; what it held before is intact.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The file holds something else than expected.
    #[error("{path} can't be decoded")]
    Decode {
        /// Which file.
        path: &'static str,
        /// The cause.
        #[source]
        source: codec::Error,
    },
    /// The node is stopping.
    #[error(transparent)]
    Stopping(#[from] WorkDropped),
}

/// Small files of the node's folder.
#[derive(Clone)]
pub struct Journal {
    disk: Arc<dyn Disk>,
    executor: Arc<dyn Executor>,
    /// The revision that this run has written to [`HASHES_FILE`].
    saved_hashes: Shared<u64>,
}

impl Journal {
    /// Over the node's folder.
    pub fn new(disk: Arc<dyn Disk>, executor: Arc<dyn Executor>) -> Self {
        Self { disk, executor, saved_hashes: Shared::default() }
    }

    /// Remembers the view, later. It is a cache of what the masters know: a failure costs a transfer at
    /// the next start and is only logged.
    pub fn save_view(&self, view: View) {
        let (disk, saved_hashes) = (Arc::clone(&self.disk), self.saved_hashes.clone());
        self.executor.run(
            WorkLane::Files,
            Box::new(move || {
                if let Err(reason) = saved_hashes.write(|saved| write_view(&*disk, view, saved)) {
                    tracing::warn!(%reason, "the view is not remembered");
                }
            }),
        );
    }

    /// As [`Self::save_view`], but durable on return.
    pub async fn sync_view(&self, view: View) -> Result<(), JournalError> {
        let (disk, saved_hashes) = (Arc::clone(&self.disk), self.saved_hashes.clone());
        let save = move || saved_hashes.write(|saved| write_view(&*disk, view, saved));
        Ok(work(&*self.executor, WorkLane::Files, save).await??)
    }

    /// Remembers, later, where the masters are: the one thing without which a restarted node finds nobody.
    pub fn save_membership(&self, membership: Membership) {
        let disk = Arc::clone(&self.disk);
        self.executor.run(
            WorkLane::Files,
            Box::new(move || {
                if let Err(reason) = save_membership(&*disk, &membership) {
                    tracing::warn!(%reason, "where the masters are is not remembered");
                }
            }),
        );
    }

    /// Remembers the role that this node takes on now; durable on return.
    pub async fn save_role(&self, taken: Taken) -> Result<(), JournalError> {
        let disk = Arc::clone(&self.disk);
        let bytes = codec::seal(Kind::Record, &taken);
        let save = move || write_record(&*disk, ROLE_FILE, ROLE_MAGIC, RECORD_VERSION, &bytes);
        Ok(work(&*self.executor, WorkLane::Files, save).await??)
    }

    /// Remembers, later, that Raft has something of a history here.
    pub fn save_raft_used(&self, epoch: u64) {
        let disk = Arc::clone(&self.disk);
        self.executor.run(
            WorkLane::Files,
            Box::new(move || {
                if let Err(reason) = save_raft_used(&*disk, epoch) {
                    tracing::warn!(%reason, "it is not remembered that raft is in use");
                }
            }),
        );
    }
}

fn write_view(disk: &dyn Disk, mut view: View, saved_hashes: &mut u64) -> Result<(), DiskError> {
    let head = view.records().head(TableId::DENY_HASHES);
    let hashes = view.take_records(|table| table == head.table);
    if head.revision != *saved_hashes {
        let bytes = codec::seal_sized(Kind::Record, &(head, hashes), head.bytes as usize);
        write_record(disk, HASHES_FILE, VIEW_MAGIC, RECORD_VERSION, &bytes)?;
        *saved_hashes = head.revision;
    }
    write_record(disk, VIEW_FILE, VIEW_MAGIC, RECORD_VERSION, &codec::seal(Kind::Record, &view))
}

fn read_view(disk: &dyn Disk) -> Result<Option<View>, JournalError> {
    let Some(mut view) = load::<View>(disk, VIEW_FILE, VIEW_MAGIC, VIEW_BYTES_MAX)? else {
        return Ok(None);
    };
    // Earlier releases kept every table.
    view.take_records(|table| !table.is_in_views());
    let head = view.records().head(TableId::DENY_HASHES);
    if head.bytes > 0 {
        let saved =
            load::<(TableHead, Rows<Setting>)>(disk, HASHES_FILE, VIEW_MAGIC, VIEW_BYTES_MAX)?;
        let Some((_, hashes)) = saved.filter(|(saved, _)| *saved == head) else { return Ok(None) };
        view.restore_records(hashes.into_values());
    }
    Ok(Some(view))
}

/// The view as it was remembered; a damaged one is as good as none.
pub fn load_view(disk: &dyn Disk) -> Option<View> {
    match read_view(disk) {
        Ok(view) => view,
        Err(reason) => {
            tracing::warn!(%reason, "the remembered view is not used");
            None
        }
    }
}

/// Removes what would mislead the node in another history; durable on return. A view without an epoch would bring back
/// the old masters. The other files name epochs, which can be compared only within a cluster.
pub(super) fn forget_history(disk: &dyn Disk, is_other_cluster: bool) -> Result<(), DiskError> {
    let files: &[&str] =
        if is_other_cluster { &[VIEW_FILE, ROLE_FILE, NEWER_FILE] } else { &[VIEW_FILE] };
    for file in files {
        disk.remove(file)
            .or_else(|error| if error.is_not_found() { Ok(()) } else { Err(error) })?;
    }
    disk.sync_dir("")
}

/// Remembers the membership; durable on return.
pub fn save_membership(disk: &dyn Disk, membership: &Membership) -> Result<(), JournalError> {
    let bytes = codec::seal(Kind::Record, membership);
    write_record(disk, MEMBERSHIP_FILE, MEMBERSHIP_MAGIC, RECORD_VERSION, &bytes)?;
    Ok(())
}

/// The membership, if this node has one.
pub fn load_membership(disk: &dyn Disk) -> Result<Option<Membership>, JournalError> {
    load(disk, MEMBERSHIP_FILE, MEMBERSHIP_MAGIC, MEMBERSHIP_BYTES_MAX)
}

/// The role that the node took on last, if it ever changed.
pub fn load_role(disk: &dyn Disk) -> Result<Option<Taken>, JournalError> {
    load(disk, ROLE_FILE, ROLE_MAGIC, ROLE_BYTES_MAX)
}

/// Remembers that Raft has something of a history here, which may not vanish any more; durable on return.
pub fn save_raft_used(disk: &dyn Disk, epoch: u64) -> Result<(), DiskError> {
    write_record(disk, &raft_used_file(epoch), RAFT_USED_MAGIC, RECORD_VERSION, &[])
}

/// Whether Raft has had something of a history here.
pub fn is_raft_used(disk: &dyn Disk, epoch: u64) -> Result<bool, FileError> {
    Ok(read_record(disk, &raft_used_file(epoch), RAFT_USED_MAGIC, 0)?.is_some())
}

/// Remembers that the holdings have a record of every damaged replica; durable on return.
pub(super) fn save_holdings_checked(disk: &dyn Disk) -> Result<(), DiskError> {
    write_record(disk, CHECKED_FILE, CHECKED_MAGIC, RECORD_VERSION, &[])
}

/// False if the file is unreadable, since checking again does no harm.
pub(super) fn are_holdings_checked(disk: &dyn Disk) -> bool {
    matches!(read_record(disk, CHECKED_FILE, CHECKED_MAGIC, 0), Ok(Some(_)))
}

/// Where Raft keeps what it has of a history.
pub(super) fn raft_dir(epoch: u64) -> String {
    if epoch <= 1 { "raft".to_owned() } else { format!("raft-{epoch}") }
}

pub(super) fn raft_used_file(epoch: u64) -> String {
    format!("{}.used", raft_dir(epoch))
}

/// Remembers a newer history, to which somebody has to let this node go over.
pub fn save_newer(disk: &dyn Disk, newer: Newer) -> Result<(), JournalError> {
    let bytes = codec::seal(Kind::Record, &newer);
    Ok(write_record(disk, NEWER_FILE, NEWER_MAGIC, RECORD_VERSION, &bytes)?)
}

/// The newer history of which this node has heard.
pub fn load_newer(disk: &dyn Disk) -> Result<Option<Newer>, JournalError> {
    load(disk, NEWER_FILE, NEWER_MAGIC, NEWER_BYTES_MAX)
}

/// Notes that a run begins; what is known of those before. Nothing depends on it but what others think of this node.
pub(super) fn begin_run(disk: &dyn Disk, now_ms: u64) -> Runs {
    let mut runs: Runs = match load(disk, RUNS_FILE, RUNS_MAGIC, RUNS_BYTES_MAX) {
        Ok(runs) => runs.unwrap_or_default(),
        Err(reason) => {
            tracing::warn!(%reason, "how earlier runs ended is not known");
            Runs::default()
        }
    };
    runs.begin(now_ms);
    save_runs(disk, &runs);
    runs
}

/// Notes that the run ends in order.
pub(super) fn end_run(disk: &dyn Disk, mut runs: Runs) {
    runs.end();
    save_runs(disk, &runs);
}

fn save_runs(disk: &dyn Disk, runs: &Runs) {
    let bytes = codec::seal(Kind::Record, runs);
    if let Err(reason) = write_record(disk, RUNS_FILE, RUNS_MAGIC, RECORD_VERSION, &bytes) {
        tracing::warn!(%reason, "the state of this run is not remembered");
    }
}

pub(super) fn load<T: serde::de::DeserializeOwned>(
    disk: &dyn Disk,
    path: &'static str,
    magic: [u8; 4],
    bytes_max: u64,
) -> Result<Option<T>, JournalError> {
    let Some(record) = read_record(disk, path, magic, bytes_max)? else { return Ok(None) };
    codec::open(Kind::Record, &record.payload, bytes_max as usize)
        .map(Some)
        .map_err(|source| JournalError::Decode { path, source })
}

pub(super) fn save_genesis(disk: &dyn Disk, genesis: &Genesis) -> Result<(), JournalError> {
    let nonces = codec::seal(Kind::Record, &genesis.nonces);
    write_record(disk, FOUNDERS_FILE, FOUNDERS_MAGIC, RECORD_VERSION, &nonces)?;
    Ok(write_record(
        disk,
        GENESIS_FILE,
        GENESIS_MAGIC,
        RECORD_VERSION,
        &codec::seal(Kind::Record, genesis),
    )?)
}

/// Ignores one that an interrupted start has left of another cluster.
pub(super) fn load_genesis(
    disk: &dyn Disk,
    membership: Option<&Membership>,
) -> Result<Option<Genesis>, JournalError> {
    let Some(membership) = membership.filter(|it| it.founder) else { return Ok(None) };
    let genesis: Option<Genesis> = load(disk, GENESIS_FILE, GENESIS_MAGIC, MEMBERSHIP_BYTES_MAX)?;
    let nonces =
        load(disk, FOUNDERS_FILE, FOUNDERS_MAGIC, MEMBERSHIP_BYTES_MAX)?.unwrap_or_default();
    let genesis = genesis.map(|it| Genesis { nonces, ..it });
    Ok(genesis.filter(|it| it.cluster == membership.cluster))
}

/// The stored one, or else a new one, which is durable on return.
pub(super) fn candidate_nonce(disk: &dyn Disk, entropy: &dyn Entropy) -> Result<u64, JournalError> {
    if let Some(nonce) = load(disk, NONCE_FILE, NONCE_MAGIC, MEMBERSHIP_BYTES_MAX)? {
        return Ok(nonce);
    }
    let mut bytes = [0; 8];
    entropy.fill(&mut bytes);
    let nonce = u64::from_le_bytes(bytes);
    write_record(
        disk,
        NONCE_FILE,
        NONCE_MAGIC,
        RECORD_VERSION,
        &codec::seal(Kind::Record, &nonce),
    )?;
    Ok(nonce)
}

pub(super) fn remove_candidate_nonce(disk: &dyn Disk) -> Result<(), JournalError> {
    match disk.remove(NONCE_FILE) {
        Err(error) if error.is_not_found() => Ok(()),
        removed => Ok(removed.and_then(|()| disk.sync_dir(""))?),
    }
}

pub(super) fn save_known_cluster(
    disk: &dyn Disk,
    known: &KnownCluster,
) -> Result<(), JournalError> {
    Ok(write_record(
        disk,
        KNOWN_FILE,
        KNOWN_MAGIC,
        RECORD_VERSION,
        &codec::seal(Kind::Record, known),
    )?)
}

pub(super) fn load_known_cluster(disk: &dyn Disk) -> Result<Option<KnownCluster>, JournalError> {
    load(disk, KNOWN_FILE, KNOWN_MAGIC, MEMBERSHIP_BYTES_MAX)
}

pub(super) fn save_next_membership(disk: &dyn Disk, next: &Membership) -> Result<(), JournalError> {
    Ok(write_record(
        disk,
        NEXT_MEMBERSHIP_FILE,
        MEMBERSHIP_MAGIC,
        RECORD_VERSION,
        &codec::seal(Kind::Record, next),
    )?)
}

pub(super) fn load_next_membership(disk: &dyn Disk) -> Result<Option<Membership>, JournalError> {
    load(disk, NEXT_MEMBERSHIP_FILE, MEMBERSHIP_MAGIC, MEMBERSHIP_BYTES_MAX)
}
