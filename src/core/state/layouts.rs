//! Layouts in the state: they follow the claims on their roots, and have a claim on each of their parts.
//!
//! A split pin gets no replica of its root block before a layout is complete. So whatever waits for a pin's replicas waits
//! for its content, as with any other pin.

use std::collections::BTreeSet;

use super::ClusterState;
use super::apply::Executed;
use super::judge::{check_constraint, out_of_bounds};
use super::pins::Slot;
use crate::claim::{Claim, Owner};
use crate::cluster::delta::Change;
use crate::command::{Placed, PlacedClaim, Refusal, Verified};
use crate::id::{Cid, NodeId};
use crate::index::{DEPTH_KEY, UNLISTED};
use crate::layout::{
    self, Layout, LayoutId, LayoutOp, Layouts, NewGroup, PARTS_MAX, Phase, PlacedPart, Scheme,
};
use crate::level::Feature;
use crate::limits;
use crate::ops::{BuildFailure, LayoutContent, PinnedRoot, ReplicaSize};
use crate::pin::network::PUBLIC_KEY;
use crate::pin::{ContentKind, Pin, PinSpec, ReplicaState, SharedPin};
use crate::records::{TableId, Write};

mod automatic;
mod files;
mod recovery;
mod release;
#[cfg(test)]
mod tests;
mod tolerance;
mod versions;

pub use files::Upkeep;
pub use release::Releasable;

/// The row by which members that are no masters know that there are parts.
const USED_KEY: &str = "used";

fn conflict(reason: &str) -> Refusal {
    Refusal::Config { reason: reason.to_owned() }
}

fn part_claim(
    id: LayoutId,
    scheme: &Scheme,
    (origin, index): (NodeId, u64),
    parts: usize,
    part: &PlacedPart,
) -> PlacedClaim {
    let (replicas_min, replicas_max) = scheme.replicas_in(parts);
    let marks =
        [(DEPTH_KEY, UNLISTED), (PUBLIC_KEY, "false"), (layout::PART_KEY, &index.to_string())];
    let spec = PinSpec {
        cid: part.list.clone(),
        name: id.claim_name(),
        metadata: marks.map(|(key, value)| (key.to_owned(), value.to_owned())).into(),
        replicas_min,
        replicas_max,
        expires_ms: None,
        size_bytes: Some(part.size_bytes),
        kind: ContentKind::Unknown,
        origin: Some(origin),
    };
    PlacedClaim {
        placed: Placed { spec, holders: part.holders.clone() },
        constraint: scheme.constraint.clone(),
    }
}

impl ClusterState {
    pub fn layouts(&self) -> &Layouts {
        &self.layouts
    }

    /// Whether only layouts claim a root.
    pub fn is_part(&self, root: &Cid) -> bool {
        !self.layouts.is_empty() && self.are_all_owners(root, |owner| owner == Owner::Parts)
    }

    /// The pins whose holders have a root's data: itself, or if it is split, the parts without parity.
    pub fn data_pins<'a>(&'a self, root: &'a Cid) -> impl Iterator<Item = &'a Cid> {
        let is_split =
            || self.pins.get(root).is_some_and(|it| layout::is_split(&it.read().spec.metadata));
        let layout =
            self.layouts.of(root).map(|(_, it)| it).find(|it| it.is_complete() && is_split());
        let parts = layout.into_iter().flat_map(|it| {
            it.groups.iter().flat_map(|group| group.iter().take(it.scheme.code.data()))
        });
        parts.chain(layout.is_none().then_some(root))
    }

    /// Whether a pin must get no replica yet, because nothing keeps its content.
    pub fn awaits_layout(&self, spec: &PinSpec) -> bool {
        layout::is_split(&spec.metadata) && !self.has_complete_layout(&spec.cid)
    }

    pub(super) fn has_complete_layout(&self, root: &Cid) -> bool {
        !self.layouts.is_empty() && self.layouts.of(root).any(|(_, it)| it.is_complete())
    }

    /// For an archived pin whose remote copy has just been checked.
    pub(super) fn end_layouts_of(&mut self, root: &Cid, out: &mut Vec<Change>) {
        for id in Vec::from_iter(self.layouts.of(root).map(|(id, _)| id)) {
            self.detach_root(id, root, out);
        }
    }

    /// Whether these claims on a root have a complete layout, or get that of an import with this command.
    pub(super) fn has_layout_for(&self, root: &Cid, claims: &[Claim]) -> bool {
        let is_wanted =
            |it: &Layout| claims.iter().any(|claim| claim.scheme().as_ref() == Some(&it.scheme));
        self.layouts
            .with_root(root)
            .any(|(_, it)| it.is_complete() && (it.until_ms.is_none() || is_wanted(it)))
    }

    /// Whether a pin becomes split without a release, because its replicas have nothing that was promised. `before` is
    /// `None` for a new one.
    pub(super) fn splits_at_once(&self, before: Option<(Slot, &Pin)>, claims: &[Claim]) -> bool {
        let has_nothing = |(slot, pin): (Slot, &Pin)| {
            let is_kept =
                |(_, it): (LayoutId, &Layout)| it.is_complete() && !self.has_lost_content(it);
            pin.pinned_on().next().is_none()
                && (self.never_complete.contains(slot.0)
                    || pin.spec.replicas_max == 0
                    || self.layouts.of(&pin.spec.cid).any(is_kept))
        };
        self.level().has(Feature::Layouts)
            && claims.iter().any(|claim| claim.scheme().is_some())
            && !claims.iter().any(Claim::wants_whole)
            && before.is_none_or(has_nothing)
    }

    /// A root's claims have changed, or it is no longer pinned.
    pub(super) fn touch_layouts(&mut self, root: &Cid, claims: &[Claim]) {
        let is_concerned = claims.iter().any(|claim| claim.scheme().is_some())
            || !self.layouts.is_empty() && self.layouts.with_root(root).next().is_some();
        if is_concerned && self.level().has(Feature::Layouts) {
            self.layouts.touched.insert(root.clone());
        }
    }

    /// A leader from before layouts has committed requests for one as plain metadata.
    pub(super) fn begin_requested_layouts(&mut self, out: &mut Vec<Change>) {
        let is_asking = |root: &Cid| !self.schemes_of(root).is_empty();
        self.layouts.touched = self.pins.keys().filter(is_asking).collect();
        self.follow_claims(out);
    }

    /// After each command: gives every scheme that a claim wants a layout, and ends those that keep nothing.
    pub(super) fn follow_claims(&mut self, out: &mut Vec<Change>) {
        while let Some(root) = self.layouts.touched.pop_first() {
            let wanted = self.schemes_of(&root);
            wanted.iter().for_each(|scheme| self.provide_layout(&root, scheme));
            let is_target = |id, it: &Layout| {
                wanted.contains(&it.scheme)
                    && self.layouts.target(&root, &it.scheme).is_some_and(|(at, _)| at == id)
            };
            let is_pinned = self.pins.contains_key(&root);
            let unneeded = self
                .layouts
                .of(&root)
                .filter(|(id, it)| !is_pinned || !it.is_complete() && !is_target(*id, it));
            Vec::from_iter(unneeded.map(|(id, _)| id))
                .into_iter()
                .for_each(|id| self.detach_root(id, &root, out));
            self.take_size(&root, out);
            self.publish_layouts(out);
        }
    }

    pub(crate) fn schemes_of(&self, root: &Cid) -> BTreeSet<Scheme> {
        self.with_claims(root, |claims| claims.iter().filter_map(Claim::scheme).collect())
    }

    fn provide_layout(&mut self, root: &Cid, scheme: &Scheme) {
        let index = self.index;
        let imports = self
            .layouts
            .with_root(root)
            .filter(|(_, it)| it.until_ms.is_some() && it.scheme == *scheme);
        for id in Vec::from_iter(imports.map(|(id, _)| id)) {
            self.layouts.edit(id, |layout| (layout.until_ms, layout.since) = (None, index));
            // The root that it was made for may be gone.
            let roots = self.layouts.get(id).into_iter().flat_map(|it| it.roots.keys());
            self.layouts.touched.extend(Vec::from_iter(roots.filter(|it| *it != root).cloned()));
        }
        if self.layouts.target(root, scheme).is_none() {
            self.begin_layout(root, scheme);
        }
    }

    fn begin_layout(&mut self, root: &Cid, scheme: &Scheme) -> LayoutId {
        let first = self.index << 16;
        let id = (first..)
            .map(LayoutId)
            .find(|id| self.layouts.get(*id).is_none())
            .unwrap_or(LayoutId(first));
        self.layouts.insert(id, Layout::new(scheme.clone(), Some(root.clone()), None, self.index));
        id
    }

    /// `None` for an import.
    fn begin_successor(&mut self, id: LayoutId) -> Result<Option<LayoutId>, Refusal> {
        let Layout { roots, scheme, .. } = self.layout(id)?;
        let (root, scheme) = (roots.keys().next().cloned(), scheme.clone());
        Ok(root.map(|root| self.begin_layout(&root, &scheme)))
    }

    fn fail_layout(&mut self, id: LayoutId, BuildFailure { limit, reason }: &BuildFailure) {
        let reason = &reason[..reason.floor_char_boundary(2 * limits::REASON_LEN_BYTES_MAX)];
        self.layouts.edit(id, |it| {
            if let Phase::Building(error) = &mut it.phase {
                *error = Some(BuildFailure { limit: *limit, reason: reason.to_owned() });
            }
        });
    }

    /// No holder of a split pin can measure it.
    fn take_size(&mut self, root: &Cid, out: &mut Vec<Change>) {
        let size = self.layouts.of(root).find_map(|(_, it)| Some(it.version(root)?.size));
        let Some((size, (slot, pin))) = size.zip(self.pin_at(root)) else { return };
        if self.claims.sizes.verified(slot).is_none() {
            let kind = if size.kind == ContentKind::Unknown { pin.spec.kind } else { size.kind };
            let root = PinnedRoot { cid: root.clone(), is_direct: false };
            // It cannot be refused.
            let _ =
                self.verify_sizes(&[Verified { root, size: ReplicaSize { kind, ..size } }], out);
        }
    }

    fn publish_layouts(&mut self, out: &mut Vec<Change>) {
        if self.layouts.is_empty() == self.records().get(TableId::LAYOUTS, USED_KEY).is_some() {
            let value = (!self.layouts.is_empty()).then(Default::default);
            // The table has no other row, so it is within its budget.
            let _ = self.write_records(
                TableId::LAYOUTS,
                &[Write { key: USED_KEY.to_owned(), value, expected: None }],
                out,
            );
        }
    }

    /// [`crate::command::Op::Expire`] then removes the claims on its parts.
    fn end_layout(&mut self, id: LayoutId) {
        // Long past, and different for each page, so that the planner takes none for a repetition.
        self.layouts.edit(id, |it| {
            it.roots.clear();
            (it.phase, it.until_ms) = (Phase::Ended, Some(it.groups.len() as u64))
        });
    }

    /// Removes a page of the claims of layouts whose deadlines have passed.
    pub(super) fn expire_layouts(&mut self, out: &mut Vec<Change>) {
        let mut left = limits::PAGE_MAX;
        while left > 0
            && let Some((_, id)) =
                self.layouts.next_deadline().filter(|(at_ms, _)| *at_ms <= self.clock_ms)
        {
            let group = self.layouts.pop_group(id);
            self.end_layout(id);
            group.iter().flatten().for_each(|part| self.unclaim_part(id, part, out));
            left = left.saturating_sub(group.as_ref().map_or(1, Vec::len));
            if group.is_none() {
                self.layouts.remove(id);
                self.publish_layouts(out);
            }
        }
    }

    fn unclaim_part(&mut self, id: LayoutId, part: &Cid, out: &mut Vec<Change>) {
        let name = id.claim_name();
        self.end_claims(part, |claim| claim.owner == Owner::Parts && claim.name == name, out);
    }

    /// After its parts have been loaded.
    pub(super) fn load_layout(&mut self, id: LayoutId, layout: Layout) {
        let slots =
            layout.parts().filter_map(|part| self.pins.slot(part)).map(|slot| slot.0).collect();
        self.layouts.insert(id, layout);
        self.layouts.slots.insert(id, slots);
    }

    /// A layout that has not ended.
    pub fn layout(&self, id: LayoutId) -> Result<&Layout, Refusal> {
        let layout = self.layouts.get(id).filter(|it| it.phase != Phase::Ended);
        layout
            .ok_or_else(|| conflict("its parts are no longer wanted, or were not renewed in time"))
    }

    pub(super) fn judge_layout(&self, op: &LayoutOp) -> Result<(), Refusal> {
        if !self.level().has(Feature::Layouts) {
            return Err(conflict("not all members support spread pins yet; upgrade them first"));
        }
        match op {
            LayoutOp::Begin(id, ..) if self.layouts.get(*id).is_some() => Err(Refusal::StaleRecord),
            LayoutOp::Begin(_, scheme, _) => check_constraint(&scheme.constraint),
            LayoutOp::Add(id, group) => self.judge_group(*id, group),
            LayoutOp::Complete(id, content) => {
                match self.lacking_parts(self.judge_content(*id, content)?) {
                    0 => Ok(()),
                    _ => Err(Refusal::StaleRevision),
                }
            }
            LayoutOp::Recover(id, content) => self.judge_content(*id, content).map(drop),
            LayoutOp::Hold(..) => Ok(()),
            LayoutOp::Convert(root, revision, code) => {
                let is_unchanged =
                    self.pins.get(root).is_some_and(|it| it.read().revision == *revision);
                (is_unchanged && self.may_convert(root, *code))
                    .then_some(())
                    .ok_or(Refusal::StaleRevision)
            }
            LayoutOp::Discard(id, _) if self.layout(*id)?.is_complete() => {
                Err(Refusal::StaleRevision)
            }
            LayoutOp::Renew(id, _) | LayoutOp::Fail(id, _) | LayoutOp::Discard(id, _) => {
                self.layout(*id).map(drop)
            }
            LayoutOp::Retry(id) if self.may_retry(*id) => Ok(()),
            LayoutOp::Retry(_) => Err(Refusal::StaleRevision),
            LayoutOp::Release(root, check) => self.judge_layout_release(root, *check).map(drop),
        }
    }

    fn judge_group(&self, id: LayoutId, group: &NewGroup) -> Result<(), Refusal> {
        let (layout, &NewGroup { origin, part_bytes_max, ref parts, .. }) =
            (self.layout(id)?, group);
        if layout.part_bytes_max.is_some_and(|it| it != part_bytes_max) {
            return Err(conflict("another member has begun parts of another size"));
        }
        let distinct = BTreeSet::from_iter(parts.iter().map(|it| &it.list)).len();
        if distinct < parts.len() || ![1, layout.scheme.code.shards()].contains(&distinct) {
            return Err(out_of_bounds("a group", "one part, or one for each shard"));
        }
        if self.layouts.slots.get(&id).is_some_and(|it| it.len() + distinct as u64 > PARTS_MAX) {
            return Err(out_of_bounds(
                "parts",
                "at most 262144 in one pin; pin its directories separately",
            ));
        }
        if layout.is_complete() {
            return Err(conflict("another member has completed its parts"));
        }
        let claim = |part| part_claim(id, &layout.scheme, (origin, self.index), parts.len(), part);
        parts.iter().try_for_each(|part| self.judge_claim(Owner::Parts, &claim(part)))
    }

    fn judge_content(&self, id: LayoutId, content: &LayoutContent) -> Result<&Layout, Refusal> {
        let layout = self.layout(id)?;
        // A restore may have undone some of the builder's steps.
        if !(layout.roots.is_empty() || layout.roots.contains_key(&content.root))
            || (layout.groups.len() as u64) < content.groups
        {
            return Err(conflict("some of its parts are no longer pinned"));
        }
        content.base.map_or(Ok(()), |base| self.judge_extension(base, layout, &content.root))?;
        Ok(layout)
    }

    /// Whether [`LayoutOp::Retry`] would change anything.
    pub fn may_retry(&self, id: LayoutId) -> bool {
        self.layouts.get(id).is_some_and(|it| it.failure().is_some()) || self.needs_rebuild(id)
    }

    /// Whether a layout that claims want has lost content or its manifest, and has no successor. An extended one is compacted instead.
    pub fn needs_rebuild(&self, id: LayoutId) -> bool {
        let is_target = |it: &Layout| {
            let root =
                it.roots.keys().next().filter(|root| self.schemes_of(root).contains(&it.scheme));
            root.and_then(|root| self.layouts.target(root, &it.scheme))
                .is_some_and(|(at, _)| at == id)
        };
        self.layouts.get(id).is_some_and(|it| {
            it.is_complete()
                && it.baseline.is_none()
                && !self.is_intact(id, &BTreeSet::new())
                && self.has_lost_part(it)
                && is_target(it)
        })
    }

    pub(super) fn execute_layout(&mut self, op: &LayoutOp, out: &mut Vec<Change>) -> Executed {
        let now_ms = self.clock_ms;
        match op {
            LayoutOp::Begin(id, scheme, ttl_ms) => {
                let until_ms = Some(now_ms.saturating_add(*ttl_ms));
                self.layouts.insert(*id, Layout::new(scheme.clone(), None, until_ms, 0));
                self.publish_layouts(out);
            }
            LayoutOp::Renew(id, ttl_ms) => {
                self.layouts.edit(*id, |it| {
                    it.until_ms = it.until_ms.map(|_| now_ms.saturating_add(*ttl_ms))
                });
            }
            LayoutOp::Add(id, group) => self.add_group(*id, group, out)?,
            LayoutOp::Complete(id, content) | LayoutOp::Recover(id, content) => {
                self.complete_layout(*id, content, out)
            }
            LayoutOp::Hold(node, lists) => self.hold_parts(*node, lists, out)?,
            LayoutOp::Convert(root, _, code) => self.convert(root, *code, out),
            LayoutOp::Fail(id, reason) => self.fail_layout(*id, reason),
            LayoutOp::Discard(id, reason) => {
                let successor = self.begin_successor(*id)?;
                self.end_layout(*id);
                successor.into_iter().for_each(|id| self.fail_layout(id, reason));
            }
            LayoutOp::Retry(id) if !self.layout(*id)?.is_complete() => {
                self.layouts.edit(*id, |it| it.phase = Phase::Building(None))
            }
            LayoutOp::Retry(id) => drop(self.begin_successor(*id)?),
            LayoutOp::Release(root, check) => self.release_layouts(root, *check, out)?,
        }
        self.done()
    }

    /// Repeating it gives the parts that have failed another attempt.
    fn add_group(
        &mut self,
        id: LayoutId,
        group: &NewGroup,
        out: &mut Vec<Change>,
    ) -> Result<(), Refusal> {
        let &NewGroup { origin, part_bytes_max, ref parts, .. } = group;
        let scheme = self.layout(id)?.scheme.clone();
        let first = parts.first().and_then(|it| self.pins.slot(&it.list));
        if first.zip(self.layouts.slots.get(&id)).is_none_or(|(slot, all)| !all.contains(slot.0)) {
            self.layouts.push_group(id, parts.iter().map(|it| it.list.clone()).collect());
            self.layouts.edit(id, |it| {
                it.bytes = parts.iter().fold(it.bytes, |sum, it| sum.saturating_add(it.size_bytes))
            });
        }
        self.layouts.edit(id, |it| {
            (it.phase, it.part_bytes_max) = (Phase::Building(None), Some(part_bytes_max))
        });
        for part in parts {
            let mut claim = part_claim(id, &scheme, (origin, self.index), parts.len(), part);
            let removal =
                group.is_removal.then(|| (layout::REMOVAL_KEY.to_owned(), "true".to_owned()));
            claim.placed.spec.metadata.extend(removal);
            let taken = self.taken_domains(&part.list).unwrap_or_default();
            claim.placed.holders.retain(|node| !taken.contains(node));
            self.claim(Owner::Parts, &claim, out);
            let Some(slot) = self.pins.slot(&part.list) else { continue };
            self.layouts.slots.entry(id).or_default().insert(slot.0);
            self.retry_failed_replicas(&part.list, out)?;
        }
        Ok(())
    }

    fn retry_failed_replicas(&mut self, cid: &Cid, out: &mut Vec<Change>) -> Result<(), Refusal> {
        let Some(pin) = self.pins.get(cid).map(SharedPin::read) else { return Ok(()) };
        let failed =
            pin.replicas.iter().filter(|(_, it)| matches!(it.state, ReplicaState::Failed { .. }));
        let failed = Vec::from_iter(failed.map(|(node, _)| *node));
        if !failed.is_empty() {
            self.reassign(cid, &failed, &[], out)?;
        }
        Ok(())
    }

    /// What is wrong with the layouts, in words.
    pub(crate) fn broken_layouts(&self) -> Vec<String> {
        let (mut broken, mut claims) = (Vec::new(), 0);
        for (id, layout) in self.layouts.iter() {
            let is_own =
                |claim: &Claim| claim.owner == Owner::Parts && claim.name == id.claim_name();
            let unclaimed = layout.parts().filter(|part| !self.claims(part).iter().any(is_own));
            broken.extend(unclaimed.map(|part| format!("layout {} has no claim on {part}", id.0)));
            claims += layout.parts().count();
        }
        let of_parts =
            |pin: &SharedPin| self.claims_where(&pin.read(), |it| it.owner == Owner::Parts).len();
        if self.level().has(Feature::Layouts)
            && self.pins.values().map(of_parts).sum::<usize>() != claims
        {
            broken.push("a part is claimed by a layout that does not list it".to_owned());
        }
        for root in self.layouts.roots() {
            match self.pins.get(root).map(SharedPin::read) {
                None => broken.push(format!("{root} has a layout, and is not pinned")),
                Some(pin) if self.awaits_layout(&pin.spec) && !pin.replicas.is_empty() => {
                    broken.push(format!(
                        "{root} has replicas of its root block, and no complete layout"
                    ));
                }
                Some(_) => {}
            }
        }
        broken
    }
}
