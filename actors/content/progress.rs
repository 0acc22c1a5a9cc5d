//! How far the fetches of DAGs are, for `pin status` and for the other holders.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};

use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::ops::FetchSource;

use crate::shared::Shared;

/// Roots above which the counts of interrupted fetches are dropped.
const ROOTS_MAX: usize = 1024;

#[derive(Debug, Default)]
struct Counters {
    bytes: AtomicU64,
    is_outside: AtomicBool,
}

/// The counters of one root. It is being fetched as long as one of these exists.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<Counters>);

impl Progress {
    /// Counts bytes that have arrived.
    pub fn add(&self, bytes: u64) {
        self.0.bytes.fetch_add(bytes, Relaxed);
    }

    /// Notes where the next ones come from.
    pub fn set_source(&self, source: FetchSource) {
        self.0.is_outside.store(source == FetchSource::Outside, Relaxed);
    }
}

/// The fetches of a node. The count of a root continues across attempts.
#[derive(Clone, Default)]
pub struct Fetches(Shared<BTreeMap<Cid, Arc<Counters>>>);

fn is_running(counters: &Arc<Counters>) -> bool {
    Arc::strong_count(counters) > 1
}

impl Fetches {
    /// An attempt begins.
    pub fn start(&self, root: Cid, source: FetchSource) -> Progress {
        let progress = self.0.write(|roots| {
            if roots.len() >= ROOTS_MAX {
                roots.retain(|_, counters| is_running(counters));
            }
            Progress(Arc::clone(roots.entry(root).or_default()))
        });
        progress.set_source(source);
        progress
    }

    /// The DAG is whole.
    pub fn finish(&self, root: &Cid) {
        self.0.write(|roots| roots.remove(root));
    }

    /// The number of roots that are being fetched.
    pub fn running(&self) -> u64 {
        self.0.read(|roots| roots.values().filter(|counters| is_running(counters)).count() as u64)
    }

    /// Where the root is being fetched from, and the bytes so far.
    pub fn of(&self, root: &Cid) -> (Option<FetchSource>, u64) {
        self.0.read(|roots| {
            let Some(counters) = roots.get(root) else { return (None, 0) };
            let source = match counters.is_outside.load(Relaxed) {
                true => FetchSource::Outside,
                false => FetchSource::Members,
            };
            (is_running(counters).then_some(source), counters.bytes.load(Relaxed))
        })
    }
}
