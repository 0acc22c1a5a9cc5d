//! Which pins are read, for remotes that archive the others. A read counts if its path begins with the pin's root.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::cid::{Cid as BlockCid, Codec};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, Handles, Nothing, RemoteCids};
use ipfs_kit_core::remote::catalog::{Catalog, CatalogStep, PinCopy, STEP_ITEMS_MAX};
use ipfs_kit_core::remote::upkeep::report_interval_ms;
use tokio::time::Instant;

use super::driver::IDLE_POLL;
use crate::{Caller, Operations};

/// Roots that a member remembers; half as many are reported at once.
const ROOTS_MAX: usize = 131_072;

/// A gateway's subdomains use CIDv1, also for a pin with a CIDv0.
fn spellings(root: &Cid) -> impl Iterator<Item = Cid> + use<> {
    let cid = root.to_cid();
    let v0 = BlockCid::new_v0(*cid.hash()).ok().filter(|_| Codec::of(&cid) == Some(Codec::DagPb));
    v0.into_iter().chain([BlockCid::new_v1(cid.codec(), *cid.hash())]).map(Cid::from)
}

impl Operations {
    /// It costs one load unless a remote archives unread pins.
    pub(crate) fn note_read(&self, root: &BlockCid) {
        if !self.remotes.notes_reads.load(Relaxed) {
            return;
        }
        let (reads, root) = (&self.remotes.reads, Cid::from(root));
        if reads.read(|reads| reads.len() < ROOTS_MAX && !reads.contains(&root)) {
            reads.write(|reads| reads.insert(root));
        }
    }

    pub(super) async fn report_reads_forever(&self) {
        let mut reported = Instant::now();
        // A standalone node does not archive.
        while self.parts.cluster.is_some() {
            let remotes = self.known_remotes();
            let after_ms = remotes.iter().filter_map(|remote| remote.policy.archive_after_ms).min();
            let every =
                after_ms.map_or(IDLE_POLL, |ms| Duration::from_millis(report_interval_ms(ms)));
            self.remotes.notes_reads.store(after_ms.is_some(), Relaxed);
            if reported.elapsed() >= every
                || self.remotes.reads.read(|it| it.len() >= ROOTS_MAX / 2)
            {
                self.report_reads().await;
                reported = Instant::now();
            }
            tokio::time::sleep(every.min(IDLE_POLL)).await;
        }
        std::future::pending().await
    }

    async fn report_reads(&self) {
        let roots = Vec::from_iter(self.remotes.reads.write(std::mem::take));
        for (nth, some) in roots.chunks(STEP_ITEMS_MAX).enumerate() {
            if self.ask::<ops::RemoteReads>(RemoteCids { cids: some.to_vec() }).await.is_err() {
                let rest = &roots[nth * STEP_ITEMS_MAX..];
                return self.remotes.reads.write(|reads| reads.extend(rest.iter().cloned()));
            }
        }
    }
}

impl Handles<ops::RemoteReads, Caller> for Operations {
    async fn handle(&self, request: RemoteCids, _: Caller) -> Result<Nothing, Failure> {
        let now_ms = self.parts.now_committed_ms();
        let news = |catalog: &Catalog| {
            let every_ms = report_interval_ms(catalog.remote().policy.archive_after_ms?);
            // Many members report the same root; it is committed once in an interval.
            let is_stale = |copy: &PinCopy| copy.read_ms.saturating_add(every_ms) <= now_ms;
            let roots = request.cids.iter().take(STEP_ITEMS_MAX).flat_map(spellings);
            let roots: Vec<Cid> =
                roots.filter(|it| catalog.copies().get(it).is_some_and(is_stale)).collect();
            (!roots.is_empty()).then(|| (catalog.remote().clone(), roots))
        };
        for (remote, roots) in
            self.read_catalogs(|all| all.all().filter_map(news).collect::<Vec<_>>())
        {
            self.commit_step(&remote, CatalogStep::Read(roots)).await?;
        }
        Ok(Nothing {})
    }
}
