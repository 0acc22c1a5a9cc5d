//! Failure domains of parts: where a shard may go, and how many more failures a layout survives.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{Cid, NodeId};
use crate::layout::{Layout, LayoutId, Version, is_split};
use crate::member::Domain;
use crate::pin::{Pin, SharedPin};
use crate::state::ClusterState;

impl ClusterState {
    /// The failure domain in which a member counts for an erasure code.
    pub fn domain_of(&self, node: NodeId) -> Option<Domain<'_>> {
        Some(Domain::of(self.members.get(&node)?, self.host_of(node))[0])
    }

    /// For a part of an erasure-coded layout: the members in the domains of its group's other shards. Lost holders count
    /// until they are replaced, because they may return.
    pub fn taken_domains(&self, part: &Cid) -> Option<BTreeSet<NodeId>> {
        let others = self.layouts.coded_group(part)?.iter().filter(|it| *it != part);
        let holders = others
            .filter_map(|it| self.pins.get(it))
            .flat_map(|it| Vec::from_iter(it.read().replicas.keys().copied()));
        let taken = BTreeSet::from_iter(holders.filter_map(|node| self.domain_of(node)));
        let is_taken = |node: &NodeId| self.domain_of(*node).is_some_and(|it| taken.contains(&it));
        Some(self.members.keys().copied().filter(is_taken).collect())
    }

    /// Whether a part is a shard, which has one replica and is rebuilt from the others.
    pub fn is_shard(&self, part: &Cid) -> bool {
        self.layouts.coded_group(part).is_some_and(|group| group.len() > 1)
    }

    /// The members that are up and have all of a part.
    pub fn live_holders(&self, part: &Cid, away: &BTreeSet<NodeId>) -> Vec<NodeId> {
        let pin = self.pins.get(part).map(SharedPin::read);
        pin.iter().flat_map(|it| it.pinned_on()).filter(|node| self.is_up(*node, away)).collect()
    }

    /// Whether a part's blocks can be read, or rebuilt from its group.
    pub fn is_readable(&self, part: &Cid, away: &BTreeSet<NodeId>) -> bool {
        let is_live = |part: &&Cid| !self.live_holders(part, away).is_empty();
        let group = self.layouts.coded_group(part).unwrap_or_default();
        is_live(&part) || group.iter().filter(is_live).count() >= self.layouts.code_of(part).data()
    }

    /// Whether a block, given by its CIDs, may be in one of these groups, whose lists could not be read. A group with too
    /// few holders counts only for its own root, or one damaged pin would make every miss in the cluster uncertain.
    pub fn may_be_in<'a>(&self, block: &[Cid], unread: impl Iterator<Item = &'a [Cid]>) -> bool {
        let layouts = block.iter().flat_map(|cid| self.layouts.of(cid));
        let groups = layouts.flat_map(|(_, layout)| &layout.groups);
        let own = BTreeSet::from_iter(groups.filter_map(|lists| lists.first()));
        let is_readable = |part| self.is_readable(part, &BTreeSet::new());
        unread
            .filter(|lists| lists[0].audience() == block.first().and_then(Cid::audience))
            .any(|lists| own.contains(&lists[0]) || lists.iter().all(is_readable))
    }

    /// Whether every part has all its replicas on members that are up. It reads none of them.
    pub(crate) fn is_intact(&self, id: LayoutId, away: &BTreeSet<NodeId>) -> bool {
        self.layouts.slots.get(&id).is_none_or(|parts| {
            let mut down = self.holdings.iter().filter(|(node, _)| !self.is_up(**node, away));
            down.all(|(_, held)| held.slots().is_disjoint(parts))
                && self.counters.below_target().all(|pins| pins.is_disjoint(parts))
        })
    }

    /// How many more failure domains can fail while every block stays readable; `None` if some block is not.
    pub fn tolerance(&self, layout: &Layout, away: &BTreeSet<NodeId>) -> Option<u16> {
        let domains: BTreeMap<_, _> =
            self.members.keys().map(|node| (*node, self.domain_of(*node))).collect();
        let of_group = |group: &Vec<Cid>| {
            if let [part] = &group[..] {
                let holders = self.live_holders(part, away);
                return BTreeSet::from_iter(holders.iter().map(|node| domains[node]))
                    .len()
                    .checked_sub(1);
            }
            let mut shards = BTreeMap::<_, usize>::new();
            for node in
                group.iter().filter_map(|part| self.live_holders(part, away).first().copied())
            {
                *shards.entry(domains[&node]).or_default() += 1;
            }
            let mut spare =
                shards.values().sum::<usize>().checked_sub(layout.scheme.code.data())?;
            let mut largest = Vec::from_iter(shards.into_values());
            largest.sort_unstable_by(|one, next| next.cmp(one));
            Some(
                largest
                    .iter()
                    .map_while(|lost| spare.checked_sub(*lost).inspect(|left| spare = *left))
                    .count(),
            )
        };
        let most = usize::from(layout.scheme.replicas.1).saturating_sub(1);
        let least =
            layout.content().try_fold(most, |least, group| Some(least.min(of_group(group)?)))?;
        u16::try_from(least).ok()
    }

    /// Whether some block cannot be read even if the members that are only away return.
    pub(crate) fn has_lost_content(&self, layout: &Layout) -> bool {
        self.tolerance(layout, &BTreeSet::new()).is_none()
    }

    /// The same, and quick for a layout that is intact.
    pub fn is_damaged(&self, (id, layout): (LayoutId, &Layout)) -> bool {
        layout.is_complete()
            && !self.is_intact(id, &BTreeSet::new())
            && self.has_lost_content(layout)
    }

    /// Whether it has lost content or a manifest, which no repair makes again.
    pub(super) fn has_lost_part(&self, layout: &Layout) -> bool {
        let is_lost = |it: &Version| !self.is_readable(&it.manifest, &BTreeSet::new());
        layout.roots.values().flatten().any(is_lost) || self.has_lost_content(layout)
    }

    /// Whether some complete layout of a root can be read.
    pub fn has_readable_layout(&self, root: &Cid, away: &BTreeSet<NodeId>) -> bool {
        !self.layouts.is_empty()
            && self.layouts.of(root).any(|(id, it)| {
                it.is_complete() && (self.is_intact(id, away) || self.tolerance(it, away).is_some())
            })
    }

    /// Whether a root's replicas stand for its content: they are whole, or a layout can be read.
    pub fn is_backed(&self, pin: &Pin) -> bool {
        !is_split(&pin.spec.metadata) || self.has_readable_layout(&pin.spec.cid, &BTreeSet::new())
    }

    /// The parts with content that no member has, not even one that is down.
    pub fn lost_parts(&self, layout: &Layout) -> u64 {
        let is_held = |pin: Pin| pin.pinned_on().any(|node| self.members.contains_key(&node));
        layout
            .content()
            .flatten()
            .filter(|part| !self.pins.get(part).is_some_and(|it| is_held(it.read())))
            .count() as u64
    }

    /// The parts that are below their minimum of replicas.
    pub fn lacking_parts(&self, layout: &Layout) -> u64 {
        let lacking = |group: &Vec<Cid>| {
            let min = usize::from(layout.scheme.replicas_in(group.len()).0);
            group
                .iter()
                .filter(|part| self.live_holders(part, &BTreeSet::new()).len() < min)
                .count() as u64
        };
        layout.groups.iter().map(lacking).sum()
    }
}
