//! Whoever waits for a pin hears of its changes as soon as this node does, instead of asking again and again.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use ipfs_kit_core::cluster::delta::Change;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::table::Edit;

use crate::events::ViewMoved;
use crate::news::News;
use crate::shared::Shared;

/// Who waits for which pin; clones share them.
#[derive(Clone, Default)]
pub struct PinNews {
    waiting: Shared<BTreeMap<Cid, Vec<Arc<Heard>>>>,
}

/// What was heard of a pin.
#[derive(Default)]
struct Heard {
    /// A log index that its last change does not lie behind.
    index: AtomicU64,
    news: News,
}

/// One who waits, until it is dropped.
pub struct Waiting {
    news: PinNews,
    cid: Cid,
    heard: Arc<Heard>,
    /// Up to which log index its changes are known.
    known: AtomicU64,
}

impl PinNews {
    /// From here on every change of the pin is heard of: ask how it is after this, then wait.
    pub fn wait_for(&self, cid: &Cid) -> Waiting {
        let heard = Arc::new(Heard::default());
        let waiter = Arc::clone(&heard);
        self.waiting.write(|waiting| waiting.entry(cid.clone()).or_default().push(waiter));
        Waiting { news: self.clone(), cid: cid.clone(), heard, known: AtomicU64::new(0) }
    }

    /// This node's view moved.
    pub fn tell(&self, moved: &ViewMoved) {
        self.waiting.read(|waiting| {
            if waiting.is_empty() {
                return;
            }
            let Some(changes) = &moved.changes else {
                waiting.values().flatten().for_each(|heard| heard.tell(moved.index));
                return;
            };
            for change in changes.iter() {
                if let Change::Pin(Edit { key: cid, .. }) = change {
                    let those = waiting.get(cid).into_iter().flatten();
                    those.for_each(|heard| heard.tell(moved.index));
                }
            }
        });
    }
}

impl Heard {
    fn tell(&self, index: u64) {
        self.index.fetch_max(index, Ordering::SeqCst);
        self.news.tell();
    }
}

impl Waiting {
    /// The pin is known as it was at this log index: what was heard of it until then is no news.
    pub fn knows(&self, index: u64) {
        self.known.fetch_max(index, Ordering::SeqCst);
    }

    /// Ends with the first change that is not known, which it is from then on; the log index that it does not lie behind.
    pub async fn change(&self) -> u64 {
        let index = self.heard.news.until(|| {
            let index = self.heard.index.load(Ordering::SeqCst);
            (index > self.known.load(Ordering::SeqCst)).then_some(index)
        });
        let index = index.await;
        self.knows(index);
        index
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.news.waiting.write(|waiting| {
            if let Some(those) = waiting.get_mut(&self.cid) {
                those.retain(|heard| !Arc::ptr_eq(heard, &self.heard));
                if those.is_empty() {
                    waiting.remove(&self.cid);
                }
            }
        });
    }
}
