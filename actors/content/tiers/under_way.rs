//! Blocks that are being looked for, so that a reader and the prefetcher don't both fetch one.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_core::id::Cid;
use tokio::sync::Notify;

use crate::shared::Shared;

/// How long one waits for the other, whose source may have fallen silent.
const PATIENCE: Duration = Duration::from_secs(1);

/// See the module. It holds no more than the searches that run.
#[derive(Default)]
pub struct UnderWay {
    /// Searches by block, and by whether they are the prefetcher's.
    counts: Shared<BTreeMap<(Cid, bool), usize>>,
    ended: Notify,
}

/// A search, until it is dropped.
pub struct Searching<'a> {
    all: &'a UnderWay,
    cids: Vec<Cid>,
    is_prefetch: bool,
}

impl UnderWay {
    /// Waits until these blocks are not on their way already. Readers don't wait for each other.
    pub async fn begin(&self, cids: Vec<Cid>, is_prefetch: bool) -> Searching<'_> {
        let is_taken = |counts: &BTreeMap<_, _>| {
            let by = |cid: &Cid, prefetcher| counts.contains_key(&(cid.clone(), prefetcher));
            cids.iter().any(|cid| by(cid, true) || (is_prefetch && by(cid, false)))
        };
        let free = async {
            loop {
                let ended = self.ended.notified();
                if !self.counts.read(is_taken) {
                    return;
                }
                ended.await;
            }
        };
        if tokio::time::timeout(PATIENCE, free).await.is_err() {
            tracing::debug!("blocks that are on their way are asked for again");
        }
        self.counts.write(|counts| {
            cids.iter().for_each(|cid| *counts.entry((cid.clone(), is_prefetch)).or_default() += 1);
        });
        Searching { all: self, cids, is_prefetch }
    }
}

impl Drop for Searching<'_> {
    fn drop(&mut self) {
        self.all.counts.write(|counts| {
            for cid in self.cids.drain(..) {
                if let Some((key, count @ 2..)) = counts.remove_entry(&(cid, self.is_prefetch)) {
                    counts.insert(key, count - 1);
                }
            }
        });
        self.all.ended.notify_waiters();
    }
}
