//! The remotes of a standalone node and their catalogs, in one file.

use std::sync::Arc;

use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::remote::catalog::CatalogPart;
use ipfs_kit_core::remote::catalogs::Catalogs;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::write_record;

use crate::node::journal::{self, JournalError};
use crate::node::own_records::WriteError;
use crate::ports::{Executor, WorkLane, work};
use crate::shared::Shared;

const FILE: &str = "remotes";
const MAGIC: [u8; 4] = *b"IKRC";
const VERSION: u16 = 1;
/// Enough for about a million pins.
const BYTES_MAX: usize = 96 << 20;

/// See the module; clones share the catalogs.
#[derive(Clone)]
pub struct OwnRemotes {
    disk: Arc<dyn Disk>,
    executor: Arc<dyn Executor>,
    catalogs: Shared<Catalogs>,
}

impl OwnRemotes {
    /// Reads the file. A damaged one is an error, because the node would otherwise stop copying pins without a word.
    pub fn open(disk: Arc<dyn Disk>, executor: Arc<dyn Executor>) -> Result<Self, JournalError> {
        let parts: Option<Vec<CatalogPart>> =
            journal::load(&*disk, FILE, MAGIC, 2 * BYTES_MAX as u64)?;
        let mut catalogs = Catalogs::default();
        parts.into_iter().flatten().for_each(|part| catalogs.load(part));
        Ok(Self { disk, executor, catalogs: Shared::new(catalogs) })
    }

    /// Looks at the catalogs.
    pub fn read<R>(&self, look: impl FnOnce(&Catalogs) -> R) -> R {
        self.catalogs.read(look)
    }

    /// Makes a change, or none of it; durable on return.
    pub async fn change(
        &self,
        change: impl FnOnce(&mut Catalogs) -> Result<(), Refusal> + Send + 'static,
    ) -> Result<(), WriteError> {
        let (disk, shared) = (Arc::clone(&self.disk), self.catalogs.clone());
        // The lane runs one job at a time, so nothing changes between the copy and its replacement.
        let job = move || {
            let mut catalogs = shared.read(Clone::clone);
            change(&mut catalogs)?;
            if !shared.read(|old| old.parts().eq(catalogs.parts())) {
                let bytes = codec::seal(Kind::Record, &catalogs.parts().collect::<Vec<_>>());
                if bytes.len() > BYTES_MAX {
                    let rule = "at most 96 MiB on a standalone node".to_owned();
                    return Err(Refusal::OutOfBounds {
                        what: "the remotes' catalogs".into(),
                        rule,
                    }
                    .into());
                }
                write_record(&*disk, FILE, MAGIC, VERSION, &bytes)?;
            }
            drop(shared.write(|shared| std::mem::replace(shared, catalogs)));
            Ok(())
        };
        work(&*self.executor, WorkLane::Files, job).await?
    }
}
