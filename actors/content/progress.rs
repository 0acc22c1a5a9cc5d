//! How far the fetches of DAGs are, for `pin status` and for the other holders.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::ops::FetchSource;
use tokio::time::Instant;

use crate::shared::Shared;

/// Roots above which the counts of interrupted fetches are dropped.
const ROOTS_MAX: usize = 1024;
/// How long the space that a root needs is remembered. Other pins may bring some of its blocks meanwhile.
const NEEDED_TTL: Duration = Duration::from_hours(24);

#[derive(Debug, Default)]
struct Counters {
    bytes: AtomicU64,
    is_outside: AtomicBool,
    lacks_member: AtomicBool,
}

/// The counters of one root. It is being fetched as long as one of these exists.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<Counters>);

impl Progress {
    /// Counts bytes that have arrived.
    pub fn add(&self, bytes: u64) {
        self.0.bytes.fetch_add(bytes, Relaxed);
    }

    /// Notes whether it needs a block that no member has.
    pub fn set_lacks_member(&self, lacks: bool) {
        self.0.lacks_member.store(lacks, Relaxed);
    }

    /// Notes where the next ones come from.
    pub fn set_source(&self, source: FetchSource) {
        self.0.is_outside.store(source == FetchSource::Outside, Relaxed);
    }
}

/// The fetches of a node. The count of a root continues across attempts.
#[derive(Clone, Default)]
pub struct Fetches {
    roots: Shared<BTreeMap<Cid, Arc<Counters>>>,
    /// The most bytes with which each ran out of space, and when it last did.
    too_large: Shared<BTreeMap<Cid, (u64, Instant)>>,
}

fn is_running(counters: &Arc<Counters>) -> bool {
    Arc::strong_count(counters) > 1
}

impl Fetches {
    /// An attempt begins.
    pub fn start(&self, root: Cid, source: FetchSource) -> Progress {
        let progress = self.roots.write(|roots| {
            if roots.len() >= ROOTS_MAX {
                roots.retain(|_, counters| is_running(counters));
            }
            Progress(Arc::clone(roots.entry(root).or_default()))
        });
        progress.set_source(source);
        progress.set_lacks_member(false);
        progress
    }

    /// See [`Progress::set_lacks_member`].
    pub fn lacks_member(&self, root: &Cid) -> bool {
        self.roots.read(|roots| roots.get(root).is_some_and(|it| it.lacks_member.load(Relaxed)))
    }

    /// An attempt has filled the store. Its blocks may be deleted, so the next one counts from 0.
    pub fn run_out_of_space(&self, root: Cid) {
        let (_, bytes @ 1..) = self.of(&root) else { return };
        self.finish(&root);
        self.too_large.write(|all| {
            all.retain(|_, (_, since)| since.elapsed() < NEEDED_TTL);
            let most = all.remove(&root).map_or(bytes, |(old, _)| old.max(bytes));
            all.extend((all.len() < ROOTS_MAX).then(|| (root, (most, Instant::now()))));
        });
    }

    /// The free space without which another attempt would only fill the store again.
    pub fn needed_bytes(&self, root: &Cid) -> Option<u64> {
        let (bytes, since) = self.too_large.read(|all| all.get(root).copied())?;
        (since.elapsed() < NEEDED_TTL).then(|| bytes.saturating_add(bytes / 8))
    }

    /// The DAG is whole.
    pub fn finish(&self, root: &Cid) {
        self.roots.write(|roots| roots.remove(root));
    }

    /// The number of roots that are being fetched.
    pub fn running(&self) -> u64 {
        self.roots
            .read(|roots| roots.values().filter(|counters| is_running(counters)).count() as u64)
    }

    /// Where the root is being fetched from, and the bytes so far.
    pub fn of(&self, root: &Cid) -> (Option<FetchSource>, u64) {
        self.roots.read(|roots| {
            let Some(counters) = roots.get(root) else { return (None, 0) };
            let source = match counters.is_outside.load(Relaxed) {
                true => FetchSource::Outside,
                false => FetchSource::Members,
            };
            (is_running(counters).then_some(source), counters.bytes.load(Relaxed))
        })
    }
}
