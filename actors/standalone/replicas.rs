//! Keeps the committed state of each replica true, and fetches those that are missing.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::consensus::LocalLog;
use ipfs_kit_actors::content::guard::{Look, Whole};
use ipfs_kit_actors::content::store::scrub::SaveDamaged;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::service::{Runner, backoff};
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::pin::{Pin, ReplicaReport, ReplicaState, SharedPin, direct};
use ipfs_kit_core::{limits, query};
use ipfs_kit_handlers::completeness::first_missing;
use ipfs_kit_handlers::fetching::{fetch_whole, inspect_dag};
use ipfs_kit_handlers::refusals::stopping;
use ipfs_kit_handlers::{Context, failure};
use tokio::time::Instant;

const NODE: NodeId = NodeId::FIRST;
/// Bytes that a search for a missing block reads. With raw leaves this covers about a terabyte of files.
const SEARCH_BYTES_MAX: u64 = 64 << 20;
const FETCHED_AT_ONCE: usize = 8;
const POLL: Duration = Duration::from_millis(500);
/// A restart may have brought a disk back.
const RETRY_AFTER_START: Duration = Duration::from_secs(3);
const RETRY_FIRST: Duration = Duration::from_mins(1);
const RETRY_MAX: Duration = Duration::from_hours(1);

fn pin_of(ctx: &Context, root: &Cid) -> Option<Pin> {
    ctx.consensus().state.read(|state| state.pins().get(root).map(SharedPin::read))
}

fn files_roots(ctx: &Context) -> Vec<Cid> {
    ctx.consensus().state.read(|state| {
        query::namespace_roots(state.records(), Visibility::All)
            .into_iter()
            .filter_map(|it| it.1)
            .collect()
    })
}

fn scope(pin: &Pin) -> Cid {
    direct::scope(&pin.spec.cid, direct::is_direct(&pin.spec.metadata)).into()
}

fn has_failed(pin: &Pin) -> bool {
    pin.replicas.get(&NODE).is_some_and(|it| matches!(it.state, ReplicaState::Failed { .. }))
}

/// `None` if it would change nothing.
fn report(pin: &Pin, state: ReplicaState) -> Option<ReplicaReport> {
    let granted = pin.replicas.get(&NODE).filter(|it| it.state != state)?.granted;
    Some(ReplicaReport { cid: pin.spec.cid.clone(), granted, state })
}

async fn commit(ctx: &Context, reports: &[ReplicaReport], proofs: &[Whole]) -> Result<(), Failure> {
    proofs
        .iter()
        .try_for_each(Whole::check)
        .map_err(|error| failure(Code::Store, error.to_string()))?;
    let has_failure = reports.iter().any(|it| matches!(it.state, ReplicaState::Failed { .. }));
    // After a crash, a corrupt block that is not on the saved list would count as stored again.
    if has_failure && let Err(reason) = ctx.store.ask(SaveDamaged).await {
        tracing::debug!(%reason, "the corrupt blocks are saved later");
    }
    for items in reports.chunks(limits::REPORTS_MAX) {
        ctx.submit(Op::Report { node: NODE, items: items.to_vec() }, ctx.local_caller()).await?;
    }
    Ok(())
}

/// Searches a replica for a missing block, and notes if its committed state may be wrong.
pub(crate) async fn search(ctx: &Context, root: &Cid) -> Result<(), Failure> {
    let Some(pin) = pin_of(ctx, root).filter(|pin| pin.replicas.contains_key(&NODE)) else {
        return Ok(());
    };
    let (blocks, scope) = (ctx.blocks.clone(), scope(&pin).to_cid());
    let searched = work(&*ctx.executor, WorkLane::Bulk, move || {
        first_missing(&blocks, scope, SEARCH_BYTES_MAX)
    })
    .await;
    let missing = searched
        .map_err(|_| stopping())?
        .map_err(|error| failure(Code::Store, error.to_string()))?;
    ctx.holdings.incomplete.write(|known| match missing {
        Some(block) => drop(known.insert(root.clone(), block.into())),
        // A block that is stored has the whole replica checked.
        None if has_failed(&pin) => _ = known.entry(root.clone()).or_insert_with(|| root.clone()),
        None => {}
    });
    Ok(())
}

/// Notes the mutable files that an earlier run found incomplete. It must come before an edit, which replaces their pin.
pub(crate) fn recall_incomplete_files(ctx: &Context) {
    for root in files_roots(ctx) {
        if pin_of(ctx, &root).is_some_and(|pin| pin.pinned_on().next().is_none()) {
            ctx.holdings.incomplete.write(|known| known.insert(root.clone(), root));
        }
    }
}

/// Notes the pins of a listing that lack even their root block.
pub(crate) fn check_roots(ctx: &Context, after: Option<&Cid>, count: usize) {
    let mut missing: Vec<Cid> = ctx
        .consensus()
        .state
        .read(|state| state.pins_after(after).take(count).map(SharedPin::cid).collect());
    missing.retain(|root| !ctx.blocks.has(root.to_cid()));
    ctx.holdings
        .incomplete
        .write(|known| known.extend(missing.into_iter().map(|root| (root.clone(), root))));
}

/// Fails the replicas in which a block was found missing, and completes those whose blocks are back.
pub(crate) async fn commit_findings(ctx: &Context) -> Result<(), Failure> {
    let (known, mut reports, mut proofs) = (&ctx.holdings.incomplete, Vec::new(), Vec::new());
    let gone: Vec<_> =
        known.read(Clone::clone).into_keys().filter(|root| pin_of(ctx, root).is_none()).collect();
    if !gone.is_empty() {
        // An edit of mutable files reads only its own path, so the new root may lack what the old one did.
        for root in files_roots(ctx) {
            search(ctx, &root).await?;
        }
        known.write(|known| gone.iter().for_each(|root| drop(known.remove(root))));
    }
    for (root, block) in known.read(Clone::clone) {
        let is_missing = !ctx.blocks.has(block.to_cid());
        let is_affected =
            |pin: &Pin| has_failed(pin) || (is_missing && pin.pinned_on().next().is_some());
        match pin_of(ctx, &root) {
            None => {}
            Some(pin) if !is_affected(&pin) => drop(known.write(|known| known.remove(&root))),
            Some(pin) if is_missing && has_failed(&pin) => {}
            // The finding may be about an earlier pin of this root.
            Some(pin) => match inspect_dag(ctx, &scope(&pin)).await {
                // One that cannot be walked must not hold up the reports of the others.
                Err(_) if has_failed(&pin) => drop(known.write(|known| known.remove(&root))),
                Err(error) => return Err(error),
                Ok(Look::Absent(block)) => {
                    known.write(|known| known.insert(root, block.into()));
                    reports.extend(report(
                        &pin,
                        ReplicaState::failed("a block is missing or corrupt"),
                    ));
                }
                Ok(Look::Whole(proof)) => {
                    known.write(|known| known.remove(&root));
                    reports.extend(report(&pin, ReplicaState::Pinned));
                    proofs.push(proof);
                }
            },
        }
    }
    commit(ctx, &reports, &proofs).await
}

/// Fetches what a replica lacks, from remotes, gateways and the IPFS network.
pub(crate) async fn fetch(ctx: &Context, root: &Cid) -> Result<(), Failure> {
    let wanted = || pin_of(ctx, root).filter(|pin| pin.spec.replicas_max > 0);
    if let Some(Pin { revision, .. }) = wanted().filter(|pin| !pin.replicas.contains_key(&NODE)) {
        ctx.submit(
            Op::Reassign { cid: root.clone(), revision, add: vec![NODE], remove: Vec::new() },
            ctx.local_caller(),
        )
        .await?;
    }
    let Some(pin) = wanted() else { return Ok(()) };
    let fetched = fetch_whole(ctx, &scope(&pin), &pin.spec.metadata).await;
    let state = fetched
        .as_ref()
        .map_or_else(|error| ReplicaState::failed(&error.message), |_| ReplicaState::Pinned);
    commit(ctx, report(&pin, state).as_slice(), fetched.as_ref().map_or(&[], std::slice::from_ref))
        .await?;
    fetched.map(drop)
}

/// Fetches restored pins at once, and retries failed ones.
pub(crate) async fn restore(ctx: &Context, log: &LocalLog, runner: &Runner) {
    log.unfinished.write(|roots| {
        log.handle.state.read(|state| {
            roots.extend(
                state
                    .pins_after(None)
                    .filter(|pin| LocalLog::lacks_replica(pin))
                    .map(SharedPin::cid),
            )
        });
    });
    let failed = log
        .unfinished
        .read(Clone::clone)
        .into_iter()
        .filter(|root| pin_of(ctx, root).is_some_and(|pin| has_failed(&pin)));
    let mut attempts: BTreeMap<Cid, (u32, Instant)> =
        failed.map(|root| (root, (1, Instant::now() + RETRY_AFTER_START))).collect();
    let next = |failures| {
        (
            failures,
            Instant::now()
                + if failures == 0 {
                    Duration::ZERO
                } else {
                    backoff(failures, RETRY_FIRST, RETRY_MAX)
                },
        )
    };
    let fetch_due = async |_| loop {
        let roots = log.unfinished.read(Clone::clone);
        attempts.retain(|root, _| roots.contains(root));
        for root in roots {
            attempts.entry(root).or_insert_with_key(|root| {
                next(pin_of(ctx, root).is_some_and(|pin| has_failed(&pin)).into())
            });
        }
        let mut due: Vec<_> = attempts
            .iter()
            .filter(|(_, it)| it.1 <= Instant::now())
            .map(|(root, it)| (it.0, root.clone()))
            .collect();
        if due.is_empty() {
            return attempts.is_empty();
        }
        due.sort();
        // Few retries at a time, so that they do not delay a new pin for long.
        due.truncate(due.partition_point(|it| it.0 == 0).max(FETCHED_AT_ONCE));
        let mut fetches = stream::iter(due)
            .map(async |it| (fetch(ctx, &it.1).await, it))
            .buffer_unordered(FETCHED_AT_ONCE);
        while let Some((result, (failures, root))) = fetches.next().await {
            if let (Err(error), 0) = (result, failures) {
                tracing::warn!(%root, reason = error.message, "a pin was not restored; retrying");
            }
            attempts.insert(root, next(failures + 1));
        }
    };
    runner.repeat("restore", |_| POLL, fetch_due).await;
}
