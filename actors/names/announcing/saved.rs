//! The announcer's position, across restarts. Losing it costs one full sweep.

use std::sync::Arc;

use ipfs_kit_actors::ports::{Executor, WorkLane, work};
use ipfs_kit_core::content::providing::Cursor;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::files::{read_record, write_record};

const FILE: &str = "ipfs.announced";

const MAGIC: [u8; 4] = *b"IKan";

const VERSION: u16 = 1;

const LEN_BYTES: u64 = 17;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Saved {
    pub(super) cursor: Cursor,
    /// Of the roots when nothing was last queued.
    pub(super) fingerprint: u64,
}

impl Saved {
    pub(super) async fn load(executor: &dyn Executor, disk: &Arc<dyn Disk>) -> Self {
        let disk = Arc::clone(disk);
        let job = move || {
            let file = read_record(&*disk, FILE, MAGIC, LEN_BYTES)
                .inspect_err(|reason| tracing::warn!(%reason, "all pins are announced again"));
            Self::decode(&file.ok()??.payload)
        };
        work(executor, WorkLane::Files, job).await.ok().flatten().unwrap_or_default()
    }

    fn decode(payload: &[u8]) -> Option<Self> {
        let (&slice, rest) = payload.split_first()?;
        let (due_ms, fingerprint) = rest.split_first_chunk()?;
        Some(Self {
            cursor: Cursor { slice, due_ms: u64::from_le_bytes(*due_ms) },
            fingerprint: u64::from_le_bytes(fingerprint.try_into().ok()?),
        })
    }

    pub(super) async fn save(self, executor: &dyn Executor, disk: &Arc<dyn Disk>) {
        let (disk, Cursor { slice, due_ms }) = (Arc::clone(disk), self.cursor);
        let payload =
            [&[slice][..], &due_ms.to_le_bytes(), &self.fingerprint.to_le_bytes()].concat();
        let job = move || write_record(&*disk, FILE, MAGIC, VERSION, &payload);
        if let Ok(Err(reason)) = work(executor, WorkLane::Files, job).await {
            tracing::warn!(%reason, "the position of the announcements was not saved");
        }
    }
}
