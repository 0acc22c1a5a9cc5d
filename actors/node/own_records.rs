//! The key-value tables of a standalone node, in one file.

use std::sync::Arc;

use ipfs_kit_core::accounts::standalone::UserClaim;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::files::Namespace;
use ipfs_kit_core::files::read_namespace;
use ipfs_kit_core::limits;
use ipfs_kit_core::records::{Records, TableId, Write};
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::table::Rows;
use ipfs_kit_store::disk::{Disk, DiskError};
use ipfs_kit_store::files::write_record;

use crate::content::store::FilesRoot;
use crate::node::journal::{self, JournalError};
use crate::ports::{Executor, WorkDropped, WorkLane, work};
use crate::shared::Shared;

const FILE: &str = "records";
const MAGIC: [u8; 4] = *b"IKKV";
const VERSION: u16 = 1;

/// Why nothing was written.
#[derive(Debug, thiserror::Error)]
pub enum WriteError {
    /// A row is not as expected, or a limit would be exceeded.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// The file can't be written.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// The node is stopping.
    #[error(transparent)]
    Stopping(#[from] WorkDropped),
}

/// See the module; clones share the tables.
#[derive(Clone)]
pub struct OwnRecords {
    disk: Arc<dyn Disk>,
    executor: Arc<dyn Executor>,
    rows: Shared<Rows<Setting>>,
}

impl OwnRecords {
    /// Reads the file. A damaged one is an error: a node must not start with an empty denylist in its place.
    pub fn open(disk: Arc<dyn Disk>, executor: Arc<dyn Executor>) -> Result<Self, JournalError> {
        let rows = journal::load(&*disk, FILE, MAGIC, 2 * limits::RECORDS_BYTES_MAX as u64)?;
        Ok(Self { disk, executor, rows: Shared::new(rows.unwrap_or_default()) })
    }

    /// Looks at the tables.
    pub fn read<R>(&self, look: impl FnOnce(Records<'_>) -> R) -> R {
        self.rows.read(|rows| look(Records(rows)))
    }

    /// The mutable files in the row `key`; an error says why it cannot be decoded.
    pub fn files(&self, key: &str) -> Result<Namespace, String> {
        let read = self.read(|records| read_namespace(records, key));
        read.map_err(|error| format!("the root of the mutable files cannot be decoded: {error}"))
    }

    /// The keys of all rows of a table.
    pub fn keys(&self, table: TableId) -> Vec<String> {
        self.read(|records| records.after(table, "").map(|row| row.key.clone()).collect())
    }

    /// The claims of named users whose keys begin with `prefix`; an error says why one cannot be decoded.
    pub fn user_claims(&self, prefix: &str) -> Result<Vec<UserClaim>, String> {
        let read = self.read(|records| UserClaim::read_all(records, prefix));
        read.map_err(|error| format!("a user's claim cannot be decoded: {error}"))
    }

    /// The roots of all mutable files and users' claims, for garbage collection.
    pub fn files_root(&self) -> FilesRoot {
        let records = self.clone();
        Arc::new(move || {
            let mut roots: Vec<_> = records.user_claims("")?.iter().map(UserClaim::scope).collect();
            for key in records.keys(TableId::FILES) {
                roots.extend(records.files(&key)?.root().map(|root| root.to_cid()));
            }
            Ok(roots)
        })
    }

    /// Whether no table has a row.
    pub fn is_empty(&self) -> bool {
        self.read(|records| records.bytes() == 0)
    }

    /// Makes all writes or none; durable on return.
    pub async fn write(&self, table: TableId, writes: Vec<Write>) -> Result<(), WriteError> {
        let (disk, shared) = (Arc::clone(&self.disk), self.rows.clone());
        // The lane runs one job at a time, so nothing changes between the plan and its effect.
        let job = move || {
            let mut rows = shared.read(Clone::clone);
            for (key, row) in Records(&rows).plan(table, &writes)? {
                match row {
                    Some(row) => rows.insert(key, row),
                    None => rows.remove(&key),
                };
            }
            write_record(&*disk, FILE, MAGIC, VERSION, &codec::seal(Kind::Record, &rows))?;
            drop(shared.write(|shared| std::mem::replace(shared, rows)));
            Ok(())
        };
        work(&*self.executor, WorkLane::Files, job).await?
    }
}
