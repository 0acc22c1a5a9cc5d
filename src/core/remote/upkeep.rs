//! What is due on a remote besides uploads: deleting and rewriting packs, archiving pins, and backups.

use super::RemotePolicy;
use super::catalog::{Catalog, LatestBackup, Pack, PackState, PinCopy};
use super::objects::PackId;
use crate::metrics::RemoteMetrics;

/// Backups that are kept on a remote.
pub const BACKUPS_KEPT: usize = 7;

/// How often the packs and copies of a remote are examined, in milliseconds.
pub fn interval_ms(policy: &RemotePolicy) -> u64 {
    let periods = [Some(policy.grace_ms), policy.archive_after_ms, policy.backup_every_ms];
    (periods.into_iter().flatten().min().unwrap_or(u64::MAX) / 4).clamp(1_000, 60_000)
}

/// How often a member reports the pins that were read, in milliseconds.
pub fn report_interval_ms(archive_after_ms: u64) -> u64 {
    (archive_after_ms / 8).clamp(250, 600_000)
}

/// Whether a copy's pin has gone unread for as long as the policy says.
pub fn is_unread(policy: &RemotePolicy, copy: &PinCopy, now_ms: u64) -> bool {
    policy.archive_after_ms.is_some_and(|after_ms| copy.read_ms.saturating_add(after_ms) <= now_ms)
}

fn packs<'a>(
    catalog: &'a Catalog,
    is_meant: impl Fn(PackId, &Pack) -> bool + 'a,
) -> impl Iterator<Item = PackId> + 'a {
    catalog.packs().iter().filter(move |(id, pack)| is_meant(**id, pack)).map(|(id, _)| *id)
}

/// Whether the latest backup may use a pack that is unused now. Restoring that backup would need the pack.
fn is_in_backup(catalog: &Catalog, pack: &Pack) -> bool {
    // A commit that was stamped before the backup may have been applied after it.
    let is_later = |latest: LatestBackup| pack.since_ms.saturating_add(1_000) > latest.at_ms;
    catalog.remote().policy.backup_every_ms.is_some()
        && pack.state.is_readable()
        && catalog.backup().is_some_and(is_later)
}

/// Packs whose deletion can begin.
pub fn expired(catalog: &Catalog, now_ms: u64) -> impl Iterator<Item = PackId> {
    packs(catalog, move |id, pack| {
        pack.state != PackState::Deleting
            && catalog.is_expired(id, pack, now_ms)
            && !is_in_backup(catalog, pack)
    })
}

/// Packs whose objects have to be deleted.
pub fn deleting(catalog: &Catalog) -> impl Iterator<Item = PackId> {
    packs(catalog, |_, pack| pack.state == PackState::Deleting && !catalog.needs_reconcile())
}

/// Packs that are worth rewriting: less than half is used, and the rest is more than a CAR's header. A young pack is left
/// alone, so no block is rewritten more than once in a grace period.
pub fn sparse(catalog: &Catalog, now_ms: u64) -> impl Iterator<Item = PackId> {
    let policy = catalog.remote().policy;
    packs(catalog, move |id, pack| {
        let Some(used) = catalog.used_bytes(id) else { return false };
        let unused = pack.files.bytes.saturating_sub(used);
        let is_old = pack.since_ms.saturating_add(policy.grace_ms) <= now_ms;
        pack.state == PackState::Stored
            && !catalog.needs_reconcile()
            && is_old
            && unused > used.max(policy.pack_bytes / 32)
    })
}

/// Whether the schedule asks for a backup: there is none, or it is time and the state has changed.
fn is_backup_due(catalog: &Catalog, fingerprint: u64, now_ms: u64) -> bool {
    let Some(every_ms) = catalog.remote().policy.backup_every_ms else { return false };
    catalog.backup().is_none_or(|latest| {
        latest.at_ms.saturating_add(every_ms) <= now_ms && latest.fingerprint != fingerprint
    })
}

/// Whether a backup has to be stored now: it is due, or a deletion waits for it.
pub fn needs_backup(catalog: &Catalog, fingerprint: u64, now_ms: u64) -> bool {
    let is_waiting =
        |(id, pack)| catalog.is_expired(id, pack, now_ms) && is_in_backup(catalog, pack);
    !catalog.needs_reconcile()
        && (is_backup_due(catalog, fingerprint, now_ms)
            || catalog.packs().iter().map(|(id, pack)| (*id, pack)).any(is_waiting))
}

/// Reads only counters. A backup counts as due also while a restored cluster has paused its backups.
pub fn metrics(catalog: &Catalog, fingerprint: u64, now_ms: u64) -> RemoteMetrics {
    RemoteMetrics {
        name: catalog.remote().name.clone(),
        pending_pins: catalog.pending_pins(),
        backup_age_ms: catalog.backup().map(|latest| now_ms.saturating_sub(latest.at_ms)),
        backup_due: is_backup_due(catalog, fingerprint, now_ms),
    }
}
