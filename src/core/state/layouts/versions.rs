//! The roots of a layout. The versions of mutable files share one, to which each commit adds the parts with its new blocks.
//!
//! Content is never removed from a layout, so whatever an earlier root has relied on is there as long as the layout is.

use std::collections::BTreeSet;

use super::{conflict, part_claim};
use crate::claim::{Claim, Owner};
use crate::cluster::delta::Change;
use crate::command::Refusal;
use crate::id::{Cid, NodeId};
use crate::layout::{
    Baseline, Layout, LayoutId, PARTS_MAX, Phase, PlacedPart, REMOVAL_KEY, Version,
};
use crate::ops::LayoutContent;
use crate::pin::{Pin, SharedPin};
use crate::state::ClusterState;

#[cfg(test)]
mod tests;

impl ClusterState {
    pub(super) fn judge_extension(
        &self,
        base: LayoutId,
        import: &Layout,
        root: &Cid,
    ) -> Result<(), Refusal> {
        let base = self.layout(base)?;
        // The import must end here, and nobody else may rely on it, because it has only some of the blocks.
        let fits = base.is_complete()
            && base.scheme == import.scheme
            && !base.scheme.code.is_erasure()
            && import.roots.is_empty();
        if !fits || !self.schemes_of(root).contains(&base.scheme) {
            return Err(conflict(
                "the earlier version's parts do not suit it, or it is no longer wanted",
            ));
        }
        if (base.groups.len() + import.groups.len()) as u64 > PARTS_MAX {
            return Err(conflict("it has too many parts until they have been compacted"));
        }
        Ok(())
    }

    pub(super) fn complete_layout(
        &mut self,
        id: LayoutId,
        content: &LayoutContent,
        out: &mut Vec<Change>,
    ) {
        let LayoutContent { root, size, manifest, base, .. } = content;
        let keeper = base.unwrap_or(id);
        let is_repeated = self.layouts.get(keeper).is_some_and(|it| it.version(root).is_some());
        if !is_repeated {
            match base {
                Some(base) => self.extend(*base, id, out),
                None => self.unmark_removals(id, out),
            }
            self.layouts.edit(keeper, |it| {
                it.phase = Phase::Complete;
                it.roots.insert(
                    root.clone(),
                    Some(Version { size: *size, manifest: manifest.clone() }),
                );
            });
        }
        if base.is_some() {
            let scheme = self.layouts.get(keeper).map(|it| it.scheme.clone());
            let is_pending = |it: &Layout| !it.is_complete() && Some(&it.scheme) == scheme.as_ref();
            let pending =
                Vec::from_iter(self.layouts.of(root).filter(|it| is_pending(it.1)).map(|it| it.0));
            pending.into_iter().chain([id]).for_each(|id| self.end_layout(id));
        }
        self.layouts.touched.insert(root.clone());
        // The planner and those who wait hear of it by the pin's revision.
        if let Some(pin) = self.pins.get(root).map(SharedPin::read) {
            self.put_pin(root, Some(Pin { revision: self.index, ..pin }), out);
        }
    }

    /// Repairs and moves of these parts must leave the holders' reserves to later removals.
    fn unmark_removals(&mut self, id: LayoutId, out: &mut Vec<Change>) {
        let name = id.claim_name();
        let is_marked = |it: &Claim| it.name == name && it.metadata.contains_key(REMOVAL_KEY);
        let parts = self.layouts.get(id).into_iter().flat_map(Layout::parts);
        let marked = parts.filter(|part| self.with_claims(part, |all| all.iter().any(is_marked)));
        for part in Vec::from_iter(marked.cloned()) {
            self.edit_claims(&part, out, |claim| {
                if is_marked(claim) {
                    claim.metadata.remove(REMOVAL_KEY);
                }
            });
        }
    }

    /// Gives `base` the parts of an import.
    fn extend(&mut self, base: LayoutId, import: LayoutId, out: &mut Vec<Change>) {
        let Some(Layout { scheme, groups, .. }) = self.layouts.get(import).cloned() else { return };
        self.layouts.edit(base, |it| {
            let block_bytes = it.roots.values().flatten().map(|it| it.size.block_bytes).max();
            let surplus_bytes = it.bytes.saturating_sub(block_bytes.unwrap_or(0));
            it.baseline.get_or_insert(Baseline { groups: it.groups.len() as u64, surplus_bytes });
        });
        for list in groups.into_iter().flatten() {
            let Some((slot, Pin { spec, .. })) = self.pin_at(&list) else { continue };
            if self.layouts.slots.entry(base).or_default().insert(slot.0) {
                let (origin, size_bytes) =
                    (spec.origin.unwrap_or(NodeId::FIRST), spec.size_bytes.unwrap_or(0));
                self.layouts.push_group(base, vec![list.clone()]);
                self.layouts.edit(base, |it| it.bytes = it.bytes.saturating_add(size_bytes));
                let part = PlacedPart { list, size_bytes, holders: Vec::new() };
                self.claim(
                    Owner::Parts,
                    &part_claim(base, &scheme, (origin, self.index), 1, &part),
                    out,
                );
            }
        }
    }

    /// A page of a layout's parts with content, and their sizes. The order does not change when it is extended.
    pub fn content_parts(
        &self,
        id: LayoutId,
        after: Option<&Cid>,
    ) -> Result<Vec<(Cid, u64)>, Refusal> {
        const LISTED_MAX: usize = 4096;
        let mut lists =
            Vec::from_iter(self.layout(id)?.content().flatten().filter(|it| Some(*it) > after));
        if lists.len() > LISTED_MAX {
            lists.select_nth_unstable(LISTED_MAX);
            lists.truncate(LISTED_MAX);
        }
        lists.sort_unstable();
        let size_bytes = |list| self.pins.get(list)?.read().spec.size_bytes;
        Ok(lists.into_iter().map(|list| (list.clone(), size_bytes(list).unwrap_or(0))).collect())
    }

    /// A root no longer needs a layout, which ends with its last one.
    pub(super) fn detach_root(&mut self, id: LayoutId, root: &Cid, out: &mut Vec<Change>) {
        let Some(layout) = self.layouts.get(id) else { return };
        let manifest = layout.version(root).map(|it| it.manifest.clone());
        let Some(manifest) = manifest.filter(|_| layout.roots.len() > 1) else {
            return self.end_layout(id);
        };
        // After a restore, it would bring the root back.
        let pin = self.pin_at(&manifest);
        let size_bytes = pin.as_ref().and_then(|it| it.1.spec.size_bytes).unwrap_or(0);
        self.layouts.edit(id, |it| {
            it.roots.remove(root);
            if let Some(at) = it.groups.iter().rposition(|group| group.contains(&manifest)) {
                it.groups.remove(at);
                (it.dropped, it.bytes) = (it.dropped + 1, it.bytes.saturating_sub(size_bytes));
            }
        });
        if let Some(((slot, _), slots)) = pin.zip(self.layouts.slots.get_mut(&id)) {
            slots.remove(slot.0);
        }
        self.unclaim_part(id, &manifest, out);
    }

    /// Whether a root of an extended layout is better off with a new one: the parts have become many, or have many blocks
    /// that it does not need, or some are lost.
    pub(super) fn needs_compaction(
        &self,
        (id, layout): (LayoutId, &Layout),
        root: &Cid,
        is_idle: bool,
    ) -> bool {
        /// A commit adds one or two.
        const GROUPS_ADDED_MIN: u64 = 32;
        const UNNEEDED_BYTES_MIN: u64 = 4 << 20;
        let Some((baseline, version)) = layout.baseline.zip(layout.version(root)) else {
            return false;
        };
        let is_intact = self.is_intact(id, &BTreeSet::new());
        if !is_intact
            && (!self.is_readable(&version.manifest, &BTreeSet::new())
                || self.has_lost_content(layout))
        {
            return true;
        }
        let needed = version.size.block_bytes;
        let unneeded = layout.bytes.saturating_sub(baseline.surplus_bytes).saturating_sub(needed);
        let added = (layout.groups.len() as u64).saturating_sub(baseline.groups);
        unneeded > needed / 16 && (is_idle || unneeded > UNNEEDED_BYTES_MIN)
            || added > GROUPS_ADDED_MIN.max(baseline.groups / 2)
    }
}
