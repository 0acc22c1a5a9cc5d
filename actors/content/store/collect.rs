//! Collections: marking what is kept, sweeping the rest.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id;
use ipfs_kit_core::ops::CollectReport;
use ipfs_kit_core::pin::{Pin, direct};
use ipfs_kit_store::blocks::{GcError, Key, Lease, SweepControl, SweepReport};

use super::mark::{Below, MarkError, Marker};
use super::pacing::Samples;
use super::{Deps, leased_import};
use crate::content::holdings::is_in_view;
use crate::content::leases::is_unpinned;
use crate::planted::Bug;
use crate::shared::SharedView;

/// Damaged roots that a user is told of.
const DAMAGED_MAX: usize = 1_000;
const HELD_UP: &str = "a failed disk or a corrupt block hides some links between blocks";

/// Why nothing was collected or removed. Nothing was changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CollectError {
    /// Another collection is under way, or somebody is uploading or about to hold the block. Retry later.
    #[error("an import, a pin or garbage collection is in progress")]
    Busy,
    /// The block is not here.
    #[error("{0} is not stored locally")]
    NotHere(id::Cid),
    /// Something keeps the block.
    #[error("{cid} is referenced by {root}, which is pinned or held on this node")]
    Kept {
        /// The block.
        cid: id::Cid,
        /// A root above it.
        root: id::Cid,
    },
    /// The store failed.
    #[error("garbage collection was aborted: {0}")]
    Failed(String),
}

/// What a collection kept: as long as both are so, another one would remove nothing.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Kept {
    /// Fingerprint of the roots, uploads and shortage of space as it began.
    roots: u64,
    /// Blocks that were there as it began, without those that it removed.
    blocks: u64,
    /// Damaged blocks, which count as absent.
    pub(super) damaged: usize,
}

/// What became of a collection.
pub(super) enum Outcome {
    Swept {
        report: SweepReport,
        kept: Kept,
        damaged: Vec<Cid>,
        samples: Samples,
        cost: u64,
    },
    HeldUp {
        damaged: Vec<Cid>,
    },
    /// It was only to find them.
    Checked {
        damaged: Vec<Cid>,
    },
    NothingNew,
    Busy,
}

/// How far a collection got before its sweep.
pub(super) enum Begun {
    Marked(Box<Marked>),
    /// A damaged block names no more what is below it, so nothing can be called garbage.
    HeldUp {
        damaged: Vec<Cid>,
    },
    NothingNew,
    Busy,
}

/// A collection that has marked what it found to be kept.
pub(super) struct Marked {
    marker: Marker,
    samples: Samples,
    kept: Kept,
    pub(super) damaged: Vec<Cid>,
    partials: Partials,
}

/// The partial replicas that a collection leaves out because another member has their content.
struct Partials {
    roots: Vec<id::Cid>,
    view: SharedView,
    node: id::NodeId,
    /// The log index at which they were last checked.
    index: Option<u64>,
}

impl Partials {
    fn may_delete(&self, view: &View, pin: &Pin) -> bool {
        pin.may_delete_partial(self.node, |node| {
            view.members().get(&node).is_some_and(|it| it.is_present())
        })
    }

    /// A source may be lost while a collection runs.
    fn control(&mut self) -> SweepControl {
        let index = Some(self.view.read(View::index));
        let may_delete = index == self.index
            || self.view.read(|view| {
                self.roots
                    .iter()
                    .filter_map(|root| view.pins().get(root))
                    .all(|pin| self.may_delete(view, &pin.read()))
            });
        self.index = index.filter(|_| may_delete);
        if may_delete { SweepControl::Continue } else { SweepControl::Cancel }
    }
}

/// Everything that is kept with all below it: what is about to be held, what was just added, what is held,
/// what is to be held. What may pass from one to another is asked for in that direction, so that nothing is
/// missed on its way.
fn roots(deps: &Deps, counts: fn(&&Lease) -> bool) -> (Vec<id::Cid>, Partials) {
    let mut partials =
        Partials { roots: Vec::new(), view: deps.view.clone(), node: deps.node, index: None };
    // A sorted list of the compact form takes a quarter of the memory of a set of parsed CIDs.
    let mut roots: Vec<id::Cid> = deps.guards.roots().into_iter().map(id::Cid::from).collect();
    if !deps.bugs.has(Bug::GcLeases) {
        roots.extend(
            deps.blocks.leases().iter().filter(counts).filter_map(leased_import).map(id::Cid::from),
        );
    }
    // A private pin that awaits its first replica may have to be copied from public blocks.
    let mut new = Vec::from_iter(roots.iter().filter(|it| it.is_private()).cloned());
    roots.extend(deps.holdings.scopes().iter().map(|(root, is_direct)| scope(root, *is_direct)));
    roots.sort_unstable();
    let sorted = roots.len();
    let retained = deps.holdings.retained();
    deps.view.read(|view| {
        let unassigned = retained.into_iter().filter(|(it, _)| is_in_view(view, it) != Some(true));
        roots.extend(unassigned.map(|(it, is_direct)| scope(&it.cid, is_direct)));
        for (root, pin) in view.pins() {
            if let Some(pin) = root.is_private().then(|| pin.read())
                && pin.pinned_on().next().is_none()
            {
                new.push(scope(root, direct::is_shallow(&pin.spec.metadata)));
            }
            let pin = (!root.is_raw()).then(|| pin.read());
            if pin.as_ref().is_some_and(|pin| partials.may_delete(view, pin)) {
                partials.roots.push(root.clone());
                continue;
            }
            let is_direct = pin.is_some_and(|pin| direct::is_shallow(&pin.spec.metadata));
            let root = scope(root, is_direct);
            if roots[..sorted].binary_search(&root).is_err() {
                roots.push(root);
            }
        }
    });
    roots.extend(new.iter().map(id::Cid::public).filter(|it| deps.blocks.has(it.to_cid())));
    roots.sort_unstable();
    roots.dedup();
    (roots, partials)
}

fn scope(root: &id::Cid, is_direct: bool) -> id::Cid {
    if is_direct { direct::scope(root, true).into() } else { root.clone() }
}

/// Begins a collection and marks, unless nothing can have changed since the last one. Unpinned blocks are kept if
/// their grace period ends after `now_ms`.
pub(super) fn mark_all(deps: &Deps, last: Option<Kept>, now_ms: u64) -> Result<Begun, String> {
    let begun = try_mark_all(deps, last, now_ms);
    match &begun {
        Ok(Begun::Marked(_) | Begun::Busy) => {}
        Ok(Begun::NothingNew) => deps.blocks.record_gc(Ok(())),
        Ok(Begun::HeldUp { .. }) => deps.blocks.record_gc(Err(HELD_UP)),
        Err(reason) => deps.blocks.record_gc(Err(reason)),
    }
    begun
}

fn try_mark_all(deps: &Deps, last: Option<Kept>, now_ms: u64) -> Result<Begun, String> {
    // First, so that every block which is kept only for being new counts as a change.
    let stat = deps.blocks.stat().map_err(|error| error.to_string())?;
    let mut marker = match Marker::begin(&deps.blocks) {
        Err(GcError::Running) => return Ok(Begun::Busy),
        begun => begun.map_err(|error| error.to_string())?,
    };
    let deadlines = deps.blocks.expire_unpinned(now_ms).map_err(|error| error.to_string())?;
    // `now_ms` is in the future if a user has asked to end every grace period.
    if let Err(error) = deps.blocks.release_passed_leases(deps.scrub.clock.wall_ms()) {
        // A full disk must not stop the collection that frees it.
        tracing::warn!(%error, "expired leases stay until the next collection");
    }
    let (roots, partials) = roots(deps, |_| true);
    let mut hasher = DefaultHasher::new();
    roots.iter().for_each(|root| root.as_bytes().hash(&mut hasher));
    (&deadlines, marker.session.uploaded_blocks(), stat.garbage_percent_max()).hash(&mut hasher);
    let kept = Kept { roots: hasher.finish(), blocks: stat.blocks, damaged: stat.damaged };
    if last == Some(kept) && !deps.blocks.has_unchecked_loss() {
        return Ok(Begun::NothingNew);
    }
    for until_ms in deadlines {
        deps.blocks.keep_unpinned(until_ms).map_err(|error| error.to_string())?;
    }
    // Only what was held before the marking can be damaged; the rest may still be arriving.
    let mut held = deps.holdings.scopes();
    held.sort_unstable_by_key(|(root, is_direct)| scope(root, *is_direct));
    let (mut damaged, mut held_up, mut samples) = (Vec::new(), false, Samples::default());
    for root in roots {
        let below = marker.mark(root.to_cid(), |_| {}).map_err(|error| error.to_string())?;
        samples.note(deps, &root, marker.marked_bytes, stat.block_bytes);
        held_up |= below == Below::Hidden;
        if below != Below::Whole {
            let found = held.binary_search_by_key(&root, |(it, is_direct)| scope(it, *is_direct));
            let held = found.ok().map(|at| &held[at].0);
            damaged.extend(held.map(id::Cid::to_cid));
            // A member reports its replica to the cluster instead.
            if let Some(held) = held
                .filter(|root| deps.holdings.local.read(|state| state.pins().contains_key(root)))
            {
                note_incomplete(deps, &mut marker, held, root.to_cid())
                    .map_err(|error| error.to_string())?;
            }
        }
    }
    tracing::debug!(read_bytes = marker.read_bytes, "marked");
    if !damaged.iter().any(|root| deps.holdings.is_assigned(&root.into())) {
        marker.session.note_roots_checked();
    }
    if held_up {
        return Ok(Begun::HeldUp { damaged });
    }
    Ok(Begun::Marked(Box::new(Marked { marker, samples, kept, damaged, partials })))
}

/// Records a block that is missing from a root's scope, so that the root counts as unavailable until it is back.
fn note_incomplete(
    deps: &Deps,
    marker: &mut Marker,
    root: &id::Cid,
    scope: Cid,
) -> Result<(), MarkError> {
    let mut missing = None;
    marker.mark(scope, |cid| {
        missing = missing.or_else(|| (!deps.blocks.has(*cid)).then_some(*cid));
    })?;
    deps.holdings
        .incomplete
        .write(|known| known.extend(missing.map(|block| (root.clone(), block.into()))));
    Ok(())
}

impl Marked {
    /// Deletes what nobody has marked, put, leased or kept since the collection began.
    pub(super) fn sweep(self) -> Result<Outcome, String> {
        let blocks = self.marker.blocks.clone();
        let outcome = self.try_sweep();
        blocks.record_gc(match &outcome {
            Ok(Outcome::HeldUp { .. }) => Err(HELD_UP),
            Ok(_) => Ok(()),
            Err(reason) => Err(reason),
        });
        outcome
    }

    fn try_sweep(mut self) -> Result<Outcome, String> {
        let report = loop {
            for root in newly_leased(&self.marker) {
                let below = self.marker.mark(root, |_| {});
                if below.map_err(|error| error.to_string())? == Below::Hidden {
                    return Ok(Outcome::HeldUp { damaged: self.damaged });
                }
            }
            match self.marker.session.sweep(&mut |_| self.partials.control()) {
                Err(GcError::UnwalkedRoots { .. }) => {}
                swept => break swept.map_err(|error| error.to_string())?,
            }
        };
        let blocks = self.kept.blocks.saturating_sub(report.removed_blocks);
        let kept = Kept { blocks, ..self.kept };
        // Unpinned blocks are looked up too.
        let cost = self.marker.cost.max(blocks);
        Ok(Outcome::Swept { report, kept, damaged: self.damaged, samples: self.samples, cost })
    }
}

/// Roots that were leased since the last call. They are safe, but what is below them has to be marked.
fn newly_leased(marker: &Marker) -> Vec<Cid> {
    let new = BTreeSet::from_iter(marker.session.new_roots());
    let mut leases = if new.is_empty() { Vec::new() } else { marker.blocks.leases() };
    leases.retain(|lease| lease.roots.iter().any(|root| new.contains(root)));
    leases.iter().filter_map(leased_import).collect()
}

/// What to tell of a collection that was asked for.
pub(super) fn report(result: &Result<Outcome, String>) -> Result<CollectReport, CollectError> {
    match result {
        Ok(Outcome::Swept { report, damaged, .. }) => Ok(CollectReport {
            removed_blocks: report.removed_blocks,
            removed_bytes: report.removed_bytes,
            freed_bytes: report.freed_bytes,
            removed_segments: report.removed_segments as u64,
            moved_blocks: report.moved_blocks,
            damaged_blocks: report.damaged_blocks,
            postponed_segments: report.postponed_segments as u64,
            incomplete_roots: damaged.iter().take(DAMAGED_MAX).map(id::Cid::from).collect(),
            held_up: false,
        }),
        Ok(Outcome::HeldUp { damaged }) => Ok(CollectReport {
            held_up: true,
            incomplete_roots: damaged.iter().take(DAMAGED_MAX).map(id::Cid::from).collect(),
            ..CollectReport::default()
        }),
        Ok(Outcome::NothingNew | Outcome::Checked { .. }) => Ok(CollectReport::default()),
        Ok(Outcome::Busy) => Err(CollectError::Busy),
        Err(reason) => Err(CollectError::Failed(reason.clone())),
    }
}

/// Deletes one block that nothing keeps: a collection in which everything else is marked.
pub(super) fn remove(deps: &Deps, cid: Cid) -> Result<(), CollectError> {
    fn failed(error: impl std::fmt::Display) -> CollectError {
        CollectError::Failed(error.to_string())
    }
    let mut marker = match Marker::begin(&deps.blocks) {
        Err(GcError::Running) => return Err(CollectError::Busy),
        begun => begun.map_err(failed)?,
    };
    if !deps.blocks.has(cid) || ipfs_kit_content::cid::identity_data(&cid).is_some() {
        return Err(CollectError::NotHere(cid.into()));
    }
    let target = Key::from(cid);
    let check = |marker: &mut Marker, root: Cid| {
        let mut kept = false;
        let below = marker.mark(root, |cid| kept |= Key::from(cid) == target).map_err(failed)?;
        // What a damaged block hides may be the target.
        if kept || below == Below::Hidden {
            return Err(CollectError::Kept { cid: cid.into(), root: root.into() });
        }
        Ok(())
    };
    let (roots, mut partials) = roots(deps, |lease| !is_unpinned(lease));
    roots.iter().try_for_each(|root| check(&mut marker, root.to_cid()))?;
    marker.session.mark_all_but(&target).map_err(failed)?;
    loop {
        newly_leased(&marker).into_iter().try_for_each(|root| check(&mut marker, root))?;
        match marker.session.sweep(&mut |_| partials.control()) {
            Err(GcError::UnwalkedRoots { .. }) => {}
            swept => break swept.map(drop).map_err(failed)?,
        }
    }
    // Somebody is about to hold it, or has put it again.
    if deps.blocks.has(cid) { Err(CollectError::Busy) } else { Ok(()) }
}
