//! Which pins are read, for remotes that archive the others. A read counts if its path begins with the pin's root.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::service::Runner;
use ipfs_kit_content::cid::{Cid as BlockCid, versions};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, Handles, Nothing, RemoteCids};
use ipfs_kit_core::remote::catalog::{Catalog, CatalogStep, PinCopy, STEP_ITEMS_MAX};
use ipfs_kit_core::remote::upkeep::report_interval_ms;
use ipfs_kit_handlers::Caller;
use tokio::time::Instant;

use crate::Remotes;
use crate::catalogs::{commit_step, known_remotes, read_catalogs};

/// Roots that a member remembers; half as many are reported at once.
const ROOTS_MAX: usize = 131_072;

/// How soon a change of the remotes' policies is noticed.
const POLICY_POLL: Duration = Duration::from_secs(2);

/// A gateway's subdomains use CIDv1, also for a pin with a CIDv0.
fn spellings(root: &Cid) -> impl Iterator<Item = Cid> + use<> {
    versions(&root.to_cid()).map(Cid::from)
}

/// It costs one load unless a remote archives unread pins.
pub fn note_read(service: &Remotes, root: &BlockCid) {
    if !service.notes_reads.load(Relaxed) {
        return;
    }
    let (reads, root) = (&service.reads, Cid::from(root));
    if reads.read(|reads| reads.len() < ROOTS_MAX && !reads.contains(&root)) {
        reads.write(|reads| reads.insert(root));
    }
}

pub(crate) async fn track_reads(service: &Remotes, runner: &Runner) {
    let interval = || {
        let after_ms =
            known_remotes(&service.ctx).iter().filter_map(|it| it.policy.archive_after_ms).min()?;
        Some(Duration::from_millis(report_interval_ms(after_ms)))
    };
    let (mut reported, mut is_ok) = (Instant::now(), true);
    let report_if_due = async |_| {
        let every = interval();
        service.notes_reads.store(every.is_some(), Relaxed);
        if reported.elapsed() >= every.unwrap_or(POLICY_POLL)
            || service.reads.read(|it| it.len() >= ROOTS_MAX / 2)
        {
            (is_ok, reported) = (report_reads(service).await, Instant::now());
        }
        is_ok
    };
    let pause = |_| interval().unwrap_or(POLICY_POLL).min(POLICY_POLL);
    runner.repeat("reads", pause, report_if_due).await;
}

/// Whether the leader has received them all.
async fn report_reads(service: &Remotes) -> bool {
    let roots = Vec::from_iter(service.reads.write(std::mem::take));
    for (nth, some) in roots.chunks(STEP_ITEMS_MAX).enumerate() {
        if service.ctx.ask::<ops::RemoteReads>(RemoteCids { cids: some.to_vec() }).await.is_err() {
            let rest = &roots[nth * STEP_ITEMS_MAX..];
            service.reads.write(|reads| reads.extend(rest.iter().cloned()));
            return false;
        }
    }
    true
}

impl Handles<ops::RemoteReads, Caller> for Remotes {
    async fn handle(&self, request: RemoteCids, _: Caller) -> Result<Nothing, Failure> {
        let now_ms = self.ctx.now_committed_ms();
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
            read_catalogs(&self.ctx, |all| all.all().filter_map(news).collect::<Vec<_>>())
        {
            commit_step(&self.ctx, &remote, CatalogStep::Read(roots)).await?;
        }
        Ok(Nothing {})
    }
}
