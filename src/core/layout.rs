//! Layouts: the parts that keep a DAG, and the commands that change them. See `docs/internals/decisions/0065-large-pins.md`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

pub use ipfs_kit_model::layout::*;
use roaring::RoaringBitmap;
use serde::{Deserialize, Serialize};

use crate::id::{Cid, NodeId};
use crate::ops::{BuildFailure, LayoutContent, ReplicaSize};

pub mod builders;
pub mod locator;

/// Keeps the saved form of a layout near 10 MB.
pub const PARTS_MAX: u64 = 262_144;

/// A part of a group that is being added.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct PlacedPart {
    pub list: Cid,
    pub size_bytes: u64,
    /// Those that the leader chose, besides the ones that it has.
    pub holders: Vec<NodeId>,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct NewGroup {
    /// The builder, which has its blocks.
    pub origin: NodeId,
    /// What the builder has cut the content by.
    pub part_bytes_max: u64,
    pub parts: Vec<PlacedPart>,
    /// See [`REMOVAL_KEY`].
    pub is_removal: bool,
}

/// The leader has had holders show the content that remains after a release.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Check {
    /// It is not valid if a pin that it covers has changed after this log index.
    pub index: u64,
    /// Cluster time, in milliseconds.
    pub at_ms: u64,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum LayoutOp {
    /// Makes the layout of an import, which ends after so many milliseconds unless a claim wants it by then.
    Begin(LayoutId, Scheme, u64),
    Renew(LayoutId, u64),
    /// Claims the parts of a group.
    Add(LayoutId, NewGroup),
    Complete(LayoutId, LayoutContent),
    /// Records why a build has stopped.
    Fail(LayoutId, BuildFailure),
    /// Forgets why a build has stopped, or begins a successor to a layout that has lost content.
    Retry(LayoutId),
    /// Ends the replicas and layouts of a root that its claims no longer need.
    Release(Cid, Check),
    /// Completes a layout that has the groups of a manifest, whatever is left of their parts.
    Recover(LayoutId, LayoutContent),
    /// Assigns parts that lack replicas to a member that has them from before a restore.
    Hold(NodeId, Vec<Cid>),
    /// Gives a root's claims an automatic layout, if the pin still has this revision.
    Convert(Cid, u64, Code),
    /// As `Fail`, and frees the parts so far.
    Discard(LayoutId, BuildFailure),
}

impl LayoutOp {
    pub(crate) fn in_words(&self) -> String {
        match self {
            Self::Begin(id, scheme, _) => format!("begin layout {} ({})", id.0, scheme.code),
            Self::Renew(id, _) => format!("renew layout {}", id.0),
            Self::Add(id, group) => format!("add {} parts to layout {}", group.parts.len(), id.0),
            Self::Complete(id, content) => format!("layout {} keeps {}", id.0, content.root),
            Self::Convert(root, _, code) => format!("convert {root} to {code}"),
            Self::Fail(id, _) | Self::Discard(id, _) => format!("layout {} has failed", id.0),
            Self::Retry(id) => format!("build layout {} again", id.0),
            Self::Release(root, _) => format!("release the former layout of {root}"),
            Self::Recover(_, content) => format!("recover a layout of {}", content.root),
            Self::Hold(node, lists) => format!("{node} has {} parts", lists.len()),
        }
    }
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum Phase {
    /// With the reason why the last attempt has stopped.
    Building(Option<BuildFailure>),
    Complete,
    /// The claims on its parts are being removed.
    Ended,
}

/// A DAG of which a layout has every block.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Version {
    /// After an extension, this is an estimate unless the builder was asked to measure.
    pub size: ReplicaSize,
    /// The list of the part that names the root and its groups.
    pub manifest: Cid,
}

/// A layout before its first extension.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Baseline {
    pub groups: u64,
    /// The bytes of its parts that were no blocks of its DAG.
    pub surplus_bytes: u64,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Layout {
    pub scheme: Scheme,
    /// The DAGs that it keeps, or is being built for. An import has none until it is complete. There are several if it
    /// has been extended by later versions of mutable files.
    pub roots: BTreeMap<Cid, Option<Version>>,
    pub phase: Phase,
    /// When it ends, in milliseconds of cluster time; `None` once a claim has wanted it.
    pub until_ms: Option<u64>,
    /// The log index at which a claim first wanted it. The latest layout of a scheme succeeds the others.
    pub since: u64,
    /// That of its first group. With the same, a later builder makes the same groups, and completes those that were begun.
    pub part_bytes_max: Option<u64>,
    /// The lists of each group: all shards of the code, or a single part that has replicas.
    pub groups: Vec<Vec<Cid>>,
    /// The sum of its parts, without their replicas.
    pub bytes: u64,
    pub baseline: Option<Baseline>,
    /// How many manifests of former roots have been removed from `groups`.
    pub dropped: u64,
}

impl Layout {
    pub(crate) fn new(
        scheme: Scheme,
        root: Option<Cid>,
        until_ms: Option<u64>,
        since: u64,
    ) -> Self {
        Self {
            scheme,
            roots: root.into_iter().map(|root| (root, None)).collect(),
            phase: Phase::Building(None),
            until_ms,
            since,
            part_bytes_max: None,
            groups: Vec::new(),
            bytes: 0,
            baseline: None,
            dropped: 0,
        }
    }

    pub fn is_complete(&self) -> bool {
        self.phase == Phase::Complete
    }

    pub fn failure(&self) -> Option<&BuildFailure> {
        if let Phase::Building(failure) = &self.phase { failure.as_ref() } else { None }
    }

    pub fn version(&self, root: &Cid) -> Option<&Version> {
        self.roots.get(root)?.as_ref()
    }

    /// The roots whose pins it belongs to. An import belongs to none.
    pub fn pinned_roots(&self) -> impl Iterator<Item = &Cid> {
        self.roots.keys().filter(|_| self.until_ms.is_none())
    }

    /// Its groups without the manifests.
    pub fn content(&self) -> impl Iterator<Item = &Vec<Cid>> {
        let manifests = BTreeSet::from_iter(self.roots.values().flatten().map(|it| &it.manifest));
        self.groups
            .iter()
            .filter(move |group| !matches!(&group[..], [list] if manifests.contains(list)))
    }

    pub fn parts(&self) -> impl Iterator<Item = &Cid> {
        self.groups.iter().flatten()
    }
}

/// All layouts of a state. Only `rows` is saved.
#[derive(Clone, Default, Debug)]
pub struct Layouts {
    rows: BTreeMap<LayoutId, Arc<Layout>>,
    by_root: BTreeSet<(Cid, LayoutId)>,
    deadlines: BTreeSet<(u64, LayoutId)>,
    /// For each part of an erasure-coded layout: its group, how many layouts have that, and their code.
    coded: BTreeMap<Cid, (Arc<[Cid]>, u32, Code)>,
    /// The slots of each layout's parts.
    pub(crate) slots: BTreeMap<LayoutId, RoaringBitmap>,
    /// The roots whose claims the current command has changed.
    pub(crate) touched: BTreeSet<Cid>,
    /// Changes with every edit. It is not the same on all masters.
    revision: u64,
}

impl Layouts {
    pub fn get(&self, id: LayoutId) -> Option<&Layout> {
        self.rows.get(&id).map(|it| &**it)
    }

    pub fn iter(&self) -> impl Iterator<Item = (LayoutId, &Layout)> {
        self.rows.iter().map(|(id, it)| (*id, &**it))
    }

    pub fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub fn revision(&self) -> u64 {
        self.revision
    }

    /// Including complete imports that no claim has wanted yet.
    pub fn with_root(&self, root: &Cid) -> impl Iterator<Item = (LayoutId, &Layout)> {
        let range = (root.clone(), LayoutId(0))..=(root.clone(), LayoutId(u64::MAX));
        self.by_root.range(range).filter_map(|(_, id)| Some((*id, self.get(*id)?)))
    }

    /// The layouts that belong to a root's pin.
    pub fn of(&self, root: &Cid) -> impl Iterator<Item = (LayoutId, &Layout)> {
        self.with_root(root).filter(|(_, it)| it.until_ms.is_none())
    }

    /// The roots for which [`Layouts::of`] has any.
    pub fn roots(&self) -> impl Iterator<Item = &Cid> {
        let mut last = None;
        let pinned = self.by_root.iter().filter(|(_, id)| self.rows[id].until_ms.is_none());
        pinned.map(|(root, _)| root).filter(move |root| last.replace(*root) != Some(*root))
    }

    /// The layout that the claims with this scheme have, or wait for.
    pub fn target(&self, root: &Cid, scheme: &Scheme) -> Option<(LayoutId, &Layout)> {
        self.of(root).filter(|(_, it)| it.scheme == *scheme).max_by_key(|(_, it)| it.since)
    }

    /// The group of a part whose holders must be in distinct failure domains.
    pub fn coded_group(&self, part: &Cid) -> Option<&[Cid]> {
        self.coded.get(part).map(|(group, ..)| &**group)
    }

    /// [`Code::NONE`] unless it is a part of an erasure-coded layout.
    pub fn code_of(&self, part: &Cid) -> Code {
        self.coded.get(part).map_or(Code::NONE, |it| it.2)
    }

    pub fn next_deadline(&self) -> Option<(u64, LayoutId)> {
        self.deadlines.first().copied()
    }

    pub(crate) fn without_derived(&self) -> Self {
        Self { rows: self.rows.clone(), ..Self::default() }
    }

    pub(crate) fn insert(&mut self, id: LayoutId, mut layout: Layout) {
        let groups = std::mem::take(&mut layout.groups);
        self.rows.insert(id, Arc::new(layout));
        self.edit(id, |_| {});
        groups.into_iter().for_each(|group| self.push_group(id, group));
    }

    /// It must have no groups left.
    pub(crate) fn remove(&mut self, id: LayoutId) {
        self.edit(id, |layout| (layout.roots, layout.until_ms) = (BTreeMap::new(), None));
        self.rows.remove(&id);
        self.slots.remove(&id);
    }

    pub(crate) fn edit(&mut self, id: LayoutId, edit: impl FnOnce(&mut Layout)) {
        let Some(layout) = self.rows.get_mut(&id).map(Arc::make_mut) else { return };
        self.revision += 1;
        layout.roots.keys().for_each(|root| _ = self.by_root.remove(&(root.clone(), id)));
        layout.until_ms.map(|at_ms| self.deadlines.remove(&(at_ms, id)));
        edit(layout);
        self.by_root.extend(layout.roots.keys().map(|root| (root.clone(), id)));
        self.deadlines.extend(layout.until_ms.map(|at_ms| (at_ms, id)));
    }

    pub(crate) fn push_group(&mut self, id: LayoutId, group: Vec<Cid>) {
        if let Some(code) = self.get(id).map(|it| it.scheme.code).filter(|it| it.is_erasure()) {
            let shared = Arc::<[Cid]>::from(&group[..]);
            for part in &group {
                self.coded.entry(part.clone()).or_insert((Arc::clone(&shared), 0, code)).1 += 1;
            }
        }
        self.edit(id, |layout| layout.groups.push(group));
    }

    pub(crate) fn pop_group(&mut self, id: LayoutId) -> Option<Vec<Cid>> {
        let layout = Arc::make_mut(self.rows.get_mut(&id)?);
        let group = layout.groups.pop()?;
        for part in group.iter().filter(|_| layout.scheme.code.is_erasure()) {
            match self.coded.get_mut(part) {
                Some((_, layouts @ 2.., _)) => *layouts -= 1,
                _ => drop(self.coded.remove(part)),
            }
        }
        Some(group)
    }
}
