//! The claims of the state. What a pin tells of is written nowhere else: most roots have one claim, the cluster's own.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::apply::{Executed, assigned};
use super::counts::ClaimCounters;
use super::pins::Slot;
use super::sizes::Sizes;
use crate::claim::{self, Claim, ClaimId, Owner, Placement, Source, Which};
use crate::cluster::delta::Change;
use crate::constraint::Constraint;
use crate::cow::CowMap;
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::pin::{
    ContentKind, Pin, PinSpec, Replica, ReplicaState, Replicas, SharedPin, direct, network,
};
use crate::{layout, limits};

/// Who claims a root, where it is not the cluster alone.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub(crate) enum Claimed {
    /// One; its pin says what is asked, but for where.
    Once {
        id: ClaimId,
        owner: Owner,
        constraint: Option<Box<Constraint>>,
        /// See [`Claim::explicit_source`].
        #[serde(skip)]
        source: Option<Source>,
    },
    /// At least two, the oldest first.
    Often(Vec<Claim>),
}

/// A root whose claims are about to change.
struct Root {
    slot: Slot,
    pin: Pin,
    placements: Vec<Placement>,
    /// See [`claim::remote_deadlines`].
    deadlines: BTreeMap<(String, bool), u64>,
}

impl Claimed {
    /// What a root without an entry has.
    pub(super) const PLAIN: &Self =
        &Self::Once { id: ClaimId::FIRST, owner: Owner::Cluster, constraint: None, source: None };

    pub(super) fn read(&self, pin: &Pin) -> Cow<'_, [Claim]> {
        match self {
            Self::Once { id, owner, constraint, source } => {
                let claim = Claim::only(pin, *owner, *id, constraint.as_deref());
                Cow::Owned(vec![Claim { source: source.unwrap_or(claim.source), ..claim }])
            }
            Self::Often(claims) => Cow::Borrowed(claims),
        }
    }

    pub(super) fn explicit_sources(&self) -> Vec<(ClaimId, Source)> {
        match self {
            Self::Once { id, source, .. } => source.iter().map(|source| (*id, *source)).collect(),
            Self::Often(claims) => {
                claims.iter().filter_map(|it| Some((it.id, it.explicit_source()?))).collect()
            }
        }
    }

    /// Gives decoded claims their sources.
    pub(super) fn load_sources(&mut self, explicit: impl Fn(ClaimId) -> Option<Source>) {
        match self {
            Self::Once { id, source, .. } => *source = explicit(*id),
            Self::Often(claims) => {
                for claim in claims {
                    claim.source = explicit(claim.id).unwrap_or_else(|| claim.implied_source());
                }
            }
        }
    }

    pub(super) fn count(&self) -> usize {
        match self {
            Self::Once { .. } => 1,
            Self::Often(claims) => claims.len(),
        }
    }
}

/// Claims by their roots' numbers.
#[derive(Clone, Default, Debug)]
pub(crate) struct Claims {
    /// The highest number that was given out.
    pub(super) last: ClaimId,
    pub(super) roots: CowMap<Slot, Claimed>,
    /// Derived: when claims of roots with several end. Not by the pins' numbers, which differ from master to master.
    pub(super) ends: BTreeSet<(u64, Cid, ClaimId)>,
    /// Derived: bytes of the texts of roots with several.
    pub(super) text_bytes: usize,
    /// Derived: what the users of leechers claim.
    pub(super) usage: BTreeMap<NodeId, Usage>,
    /// For each replaced claim that waits for its successor: the new root, then its own root and id.
    pub(super) replaced: BTreeMap<Cid, BTreeSet<(Cid, ClaimId)>>,
    /// The sizes that holders have measured.
    pub(super) sizes: Sizes,
    /// Derived: the claims that are indexed by time.
    pub(super) ledgers: BTreeMap<Owner, ledger::Ledger>,
    /// Derived: roots by who may see them, and by their placement constraints.
    pub(super) counters: ClaimCounters,
}

/// What one leecher's users claim.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug)]
pub(super) struct Usage {
    claims: u64,
    /// Of the content, as far as its size is known. It cannot overflow, whatever sizes callers state.
    bytes: u128,
}

impl Claims {
    /// All of a root, which nothing notes meanwhile.
    fn take(&mut self, slot: Slot, pin: &Pin) -> Vec<Claim> {
        let claims = match self.roots.remove(&slot) {
            Some(Claimed::Often(claims)) => claims,
            only => only.as_ref().unwrap_or(Claimed::PLAIN).read(pin).into_owned(),
        };
        self.note(slot, &claims, false);
        claims
    }

    /// Notes them again.
    fn put(&mut self, slot: Slot, mut claims: Vec<Claim>) {
        self.note(slot, &claims, true);
        if claims.len() > 1 {
            self.roots.insert(slot, Claimed::Often(claims));
        } else if let Some(claim) = claims.pop() {
            let (source, Claim { id, owner, constraint, .. }) = (claim.explicit_source(), claim);
            let constraint = (!constraint.is_anywhere()).then(|| Box::new(constraint));
            let only = Claimed::Once { id, owner, constraint, source };
            if only != *Claimed::PLAIN {
                self.roots.insert(slot, only);
            }
        }
    }

    /// Notes what was saved of a root.
    pub(super) fn restore(&mut self, slot: Slot, claimed: Claimed, pin: &Pin) {
        let claims = claimed.read(pin);
        self.note(slot, &claims, true);
        for claim in &*claims {
            if claims.len() > 1 {
                self.index(&pin.spec.cid, claim);
            }
            self.count(claim.owner, pin.spec.size_bytes);
        }
        self.roots.insert(slot, claimed);
    }

    /// A claim of a root with several came.
    fn index(&mut self, root: &Cid, claim: &Claim) {
        self.text_bytes += claim.text_len();
        self.ends.extend(claim.expires_ms.map(|at_ms| (at_ms, root.clone(), claim.id)));
    }

    /// It went.
    fn unindex(&mut self, root: &Cid, claim: &Claim) {
        self.text_bytes -= claim.text_len();
        if let Some(at_ms) = claim.expires_ms {
            self.ends.remove(&(at_ms, root.clone(), claim.id));
        }
    }

    /// An owner has one claim more.
    fn count(&mut self, owner: Owner, size_bytes: Option<u64>) {
        if let Owner::Node(node) = owner {
            let usage = self.usage.entry(node).or_default();
            usage.claims += 1;
            usage.bytes = usage.bytes.saturating_add(size_bytes.map_or(0, u128::from));
        }
    }

    /// An owner has one claim less.
    fn discount(&mut self, owner: Owner, size_bytes: Option<u64>) {
        let Owner::Node(node) = owner else { return };
        if let Some(usage) = self.usage.get_mut(&node) {
            usage.claims -= 1;
            usage.bytes = usage.bytes.saturating_sub(size_bytes.map_or(0, u128::from));
            if usage.claims == 0 {
                self.usage.remove(&node);
            }
        }
    }

    fn next_id(&mut self) -> ClaimId {
        self.last.0 += 1;
        self.last
    }
}

impl ClusterState {
    /// The claims on a root, the oldest first; none if nothing keeps it.
    pub fn claims(&self, cid: &Cid) -> Vec<Claim> {
        let pin = self.pins.get(cid).map(SharedPin::read);
        pin.map(|pin| self.claims_of(&pin, usize::MAX).0).unwrap_or_default()
    }

    /// How many claims there are on a root.
    pub fn claim_count(&self, cid: &Cid) -> usize {
        let slot = self.pins.slot(cid);
        slot.map_or(0, |slot| self.claims.roots.get(&slot).map_or(1, Claimed::count))
    }

    /// The claims of which a pin of this state is the union, at most so many of them, and how many there are.
    pub fn claims_of(&self, pin: &Pin, max: usize) -> (Vec<Claim>, usize) {
        let claimed = self.pins.slot(&pin.spec.cid).and_then(|slot| self.claims.roots.get(&slot));
        match claimed.unwrap_or(Claimed::PLAIN).read(pin) {
            Cow::Owned(only) => (only, 1),
            Cow::Borrowed(claims) => (claims.iter().take(max).cloned().collect(), claims.len()),
        }
    }

    /// The claims of which a pin of this state is the union and whose names are `wanted`, but no more than are shown.
    pub fn claims_called(&self, pin: &Pin, wanted: impl Fn(&str) -> bool) -> Vec<Claim> {
        let slot = self.pins.slot(&pin.spec.cid);
        match slot.and_then(|slot| self.claims.roots.get(&slot)) {
            Some(Claimed::Often(claims)) => {
                let called = claims.iter().filter(|claim| wanted(&claim.name));
                called.take(limits::CLAIMS_SHOWN_MAX).cloned().collect()
            }
            // The pin has the name of its only claim.
            _ if !wanted(&pin.spec.name) => Vec::new(),
            _ => self.claims_of(pin, 1).0,
        }
    }

    /// Adds a claim with its id and creation time, and a complete replica on the only member.
    pub(super) fn import_claim(&mut self, cid: &Cid, claim: Claim, size_bytes: Option<u64>) {
        let mut claims = self.open(cid).map(|(_, claims)| claims).unwrap_or_default();
        if claims.len() > 1 {
            claims.iter().for_each(|claim| self.claims.unindex(cid, claim));
        }
        self.claims.last = self.claims.last.max(claim.id);
        let (created_ms, is_direct) =
            (claims.first().unwrap_or(&claim).created_ms, claim.is_direct());
        claims.push(claim);
        let known = PinSpec {
            cid: cid.clone(),
            name: String::new(),
            metadata: BTreeMap::new(),
            replicas_min: 1,
            replicas_max: 1,
            expires_ms: None,
            size_bytes,
            kind: ContentKind::Unknown,
            origin: None,
        };
        let mut spec = claim::union(cid, &claims, &known);
        network::merge_origins(&mut spec.metadata, &claims);
        claim::merge_remotes(&mut spec.metadata, &claims);
        let measured = size_bytes.filter(|_| is_direct == direct::is_direct(&spec.metadata));
        let mut replicas = Replicas::default();
        replicas
            .insert(NodeId::FIRST, Replica { granted: self.index, state: ReplicaState::Pinned });
        self.put_pin(
            cid,
            Some(Pin { spec, created_ms, revision: self.index, replicas }),
            &mut Vec::new(),
        );
        let Some(slot) = self.pins.slot(cid) else { return };
        self.set_size(slot, measured.or(self.claims.sizes.get(slot)));
        if claims.len() > 1 {
            claims.iter().for_each(|claim| self.claims.index(cid, claim));
        }
        self.claims.put(slot, claims);
    }

    /// Changes each claim on a root.
    pub(super) fn edit_claims(
        &mut self,
        cid: &Cid,
        out: &mut Vec<Change>,
        edit: impl Fn(&mut Claim),
    ) {
        let Some((root, mut claims)) = self.open(cid) else { return };
        let is_indexed = claims.len() > 1;
        for claim in &mut claims {
            if is_indexed {
                self.claims.unindex(cid, claim);
            }
            self.claims.discount(claim.owner, root.pin.spec.size_bytes);
            edit(claim);
            self.claims.count(claim.owner, root.pin.spec.size_bytes);
            if is_indexed {
                self.claims.index(cid, claim);
            }
        }
        let known = root.pin.spec.clone();
        self.settle(root, claims, &known, &[], out);
    }

    /// Makes a root's pin what its claims come to. Where that is what it was, nobody hears of it.
    fn settle(
        &mut self,
        root: Root,
        mut claims: Vec<Claim>,
        known: &PinSpec,
        holders: &[NodeId],
        out: &mut Vec<Change>,
    ) {
        let Root { slot, pin: before, placements, deadlines } = root;
        let cid = &known.cid;
        if !self.level().has(Feature::TypedClaims) {
            // Older masters could not load a state with any other source.
            claims.iter_mut().for_each(|claim| claim.source = claim.implied_source());
        }
        for (key, until_ms) in claim::remote_deadlines(&claims) {
            if deadlines.get(&key) < Some(&until_ms) && self.level().has(Feature::CheckedCopies) {
                self.remotes.extend(&key.0, cid, self.index);
            }
        }
        let is_moved = claim::placements(claims.iter()) != placements;
        let mut spec = claim::union(cid, &claims, known);
        if self.level().has(Feature::MergedOrigins) {
            network::merge_origins(&mut spec.metadata, &claims);
        }
        if self.level().has(Feature::Remotes) {
            claim::merge_remotes(&mut spec.metadata, &claims);
        }
        if direct::is_direct(&before.spec.metadata) != direct::is_direct(&spec.metadata) {
            self.set_size(slot, None);
            self.claims.sizes.unverified.insert(slot.0);
        }
        let mut kept = before.replicas.clone();
        // The replicas of a direct pin are those of a split one.
        let fits = direct::is_direct(&before.spec.metadata) && self.has_layout_for(cid, &claims);
        if !layout::is_split(&spec.metadata)
            && self.splits_at_once((!fits).then_some((slot, &before)), &claims)
        {
            layout::set_split(&mut spec.metadata, true);
            if !fits {
                kept.clear();
            }
        }
        let awaits = layout::is_split(&spec.metadata) && !self.has_layout_for(cid, &claims);
        self.touch_layouts(cid, &claims);
        let created_ms = claims.first().map_or(before.created_ms, |claim| claim.created_ms);
        self.claims.recount(&claims, before.spec.size_bytes, spec.size_bytes);
        self.claims.put(slot, claims);
        let mut replicas =
            self.joined(kept, if awaits { &[] } else { holders }, limits::ALLOCATIONS_MAX);
        let was_shallow = direct::is_shallow(&before.spec.metadata) && !cid.is_raw();
        if was_shallow && !direct::is_shallow(&spec.metadata) {
            // The holders have only the root block.
            for node in before.replicas.keys() {
                replicas.insert(*node, assigned(self.index));
            }
        }
        let mut pin = Pin { spec, created_ms, revision: before.revision, replicas };
        // The index has records of the claims, not only of their union.
        self.touch(slot, cid, Some(&before), Some(&pin));
        // Whoever places copies hears of a change by the pin's revision.
        if pin != before || is_moved {
            pin.revision = self.index;
            self.put_pin(cid, Some(pin), out);
        } else {
            self.derive_copies(cid);
        }
    }

    /// Holders with those that are added, as far as they are members, and no more than `max` in all.
    pub(super) fn joined(
        &self,
        mut replicas: Replicas,
        holders: &[NodeId],
        max: usize,
    ) -> Replicas {
        for holder in holders {
            let has_room = replicas.len() < max;
            if has_room && self.members.contains_key(holder) && !replicas.contains_key(holder) {
                replicas.insert(*holder, assigned(self.index));
            }
        }
        replicas
    }

    /// A root with its claims, which nothing notes until they are settled.
    fn open(&mut self, cid: &Cid) -> Option<(Root, Vec<Claim>)> {
        let (slot, pin) = self.pin_at(cid)?;
        let claims = self.claims.take(slot, &pin);
        let placements = claim::placements(claims.iter());
        let deadlines = claim::remote_deadlines(&claims);
        Some((Root { slot, pin, placements, deadlines }, claims))
    }

    pub(super) fn pin_at(&self, cid: &Cid) -> Option<(Slot, Pin)> {
        let slot = self.pins.slot(cid)?;
        Some((slot, self.pins.at(slot)?.read()))
    }

    /// Makes claims of a leecher's users the cluster's own. Where that has one of the same name, it gets what both
    /// asked for, or, if they are for different places or remotes, the leecher's gets another name.
    pub(super) fn adopt(&mut self, node: NodeId, out: &mut Vec<Change>) -> Executed {
        if self.has_orphaned_files(node) {
            self.pin_orphaned_files(node, out)?;
        }
        let owner = Owner::Node(node);
        let has_some = |claimed: &Claimed| match claimed {
            Claimed::Once { owner: by, .. } => *by == owner,
            Claimed::Often(claims) => claims.iter().any(|claim| claim.owner == owner),
        };
        let left = self.claims.roots.iter().filter(|(_, claimed)| has_some(claimed));
        let roots = left.filter_map(|(slot, _)| self.pins.at(*slot)).map(SharedPin::cid);
        // By their order, which is the same on every master.
        let roots: BTreeSet<Cid> = roots.collect();
        for cid in roots.into_iter().take(limits::PAGE_MAX) {
            self.adopt_on(&cid, node, out);
        }
        self.done()
    }

    fn adopt_on(&mut self, cid: &Cid, node: NodeId, out: &mut Vec<Change>) {
        let owner = Owner::Node(node);
        let Some((root, before)) = self.open(cid) else { return };
        if before.len() > 1 {
            before.iter().for_each(|claim| self.claims.unindex(&root.pin.spec.cid, claim));
        }
        let (adopted, mut claims): (Vec<_>, Vec<_>) =
            before.into_iter().partition(|claim| claim.owner == owner);
        let is_typed = self.level().has(Feature::TypedClaims);
        let key = |claim: &Claim| (is_typed.then_some(claim.source), claim.name.clone());
        let can_join = |own: &Claim, other: &Claim| {
            own.constraint == other.constraint
                && (!is_typed || !own.is_archived() && other.remotes().all(|it| own.has_remote(it)))
        };
        let own = claims.iter().enumerate().filter(|(_, claim)| claim.owner == Owner::Cluster);
        let mut own: BTreeMap<_, _> = own.map(|(at, claim)| (key(claim), at)).collect();
        for mut claim in adopted {
            self.claims.discount(owner, root.pin.spec.size_bytes);
            claim.owner = Owner::Cluster;
            let name = claim.name.clone();
            for again in 1.. {
                match own.get(&key(&claim)).map(|at| &mut claims[*at]) {
                    None => {
                        own.insert(key(&claim), claims.len());
                        claims.push(claim);
                        break;
                    }
                    Some(same) if can_join(same, &claim) => {
                        claim::join(same, &claim);
                        break;
                    }
                    // Both stand, in places of their own.
                    Some(_) => claim.name = claim::renamed(&name, node, again),
                }
            }
        }
        claims.sort_by_key(|claim| claim.id);
        if claims.len() > 1 {
            claims.iter().for_each(|claim| self.claims.index(&root.pin.spec.cid, claim));
        }
        let known = root.pin.spec.clone();
        self.settle(root, claims, &known, &[], out);
    }

    /// What is wanted of a pin of this state and where, the particular places first; empty if it may be anywhere.
    pub fn placements(&self, pin: &Pin) -> Vec<Placement> {
        if self.claims.roots.is_empty() || pin.spec.replicas_max == 0 {
            return Vec::new();
        }
        let slot = self.pins.slot(&pin.spec.cid);
        match slot.and_then(|slot| self.claims.roots.get(&slot)) {
            Some(Claimed::Often(claims)) => claim::placements(claims.iter()),
            Some(Claimed::Once { constraint: Some(constraint), .. }) => vec![Placement {
                constraint: (**constraint).clone(),
                replicas_min: pin.spec.replicas_min,
                replicas_max: pin.spec.replicas_max,
            }],
            None | Some(Claimed::Once { .. }) => Vec::new(),
        }
    }

    /// Whether the users of a leecher have claims of their own.
    pub fn has_claims(&self, node: NodeId) -> bool {
        self.claims.usage.contains_key(&node)
    }

    /// What is wrong with the claims, in words.
    pub(crate) fn broken_claims(&self) -> Vec<String> {
        let mut broken = Vec::new();
        let mut noted = Claims { sizes: self.claims.sizes.clone(), ..Claims::default() };
        for (slot, claimed) in self.claims.roots.iter() {
            let Some(pin) = self.pins.at(*slot).map(SharedPin::read) else {
                broken.push(format!("{claimed:?} is on nothing"));
                continue;
            };
            let cid = &pin.spec.cid;
            if let Claimed::Often(claims) = claimed {
                let is_sorted = claims.is_sorted_by(|one, next| one.id < next.id);
                if claims.len() < 2
                    || !is_sorted
                    || claims.iter().any(|claim| claim.id > self.claims.last)
                {
                    broken.push(format!("{cid} is claimed by {claims:?}"));
                }
                // Origins are merged when a claim changes, so pins from earlier cluster versions lack them.
                let mut merged = claim::union(cid, claims, &pin.spec);
                let is_plain_union = merged == pin.spec;
                network::merge_origins(&mut merged.metadata, claims);
                let lacks_remotes = merged == pin.spec;
                claim::merge_remotes(&mut merged.metadata, claims);
                if !is_plain_union && !lacks_remotes && merged != pin.spec {
                    broken.push(format!(
                        "{cid} is kept as {:?}, and claimed as {claims:?}",
                        pin.spec
                    ));
                }
            }
            noted.restore(*slot, claimed.clone(), &pin);
        }
        let derived =
            |claims: &Claims| (claims.ends.clone(), claims.text_bytes, claims.usage.clone());
        if derived(&noted) != derived(&self.claims) || noted.ledgers != self.claims.ledgers {
            broken.push("the ends, sizes or owners of claims differ from what is noted".into());
        }
        broken
    }

    /// When the next claim or pin ends, in committed milliseconds.
    pub fn next_expiry_ms(&self) -> Option<u64> {
        let pin = self.expiries.first().map(|(at_ms, _)| *at_ms);
        let claim = self.claims.ends.first().map(|(at_ms, ..)| *at_ms);
        pin.into_iter().chain(claim).chain(self.layouts.next_deadline().map(|it| it.0)).min()
    }

    /// The root whose claim has the earliest end, if that has come. A root's last claim ends with its pin.
    pub(super) fn first_ended(&self) -> Option<Cid> {
        let due = |at_ms: u64| at_ms <= self.clock_ms;
        let claim = self.claims.ends.first().filter(|(at_ms, ..)| due(*at_ms));
        let claimed = claim.map(|(_, cid, _)| cid.clone());
        let pin = || self.expiries.first().filter(|(at_ms, _)| due(*at_ms));
        claimed.or_else(|| pin().map(|(_, cid)| cid.clone()))
    }
}

fn is_meant(claim: &Claim, owner: Owner, which: &Which) -> bool {
    match which {
        Which::Only => claim.owner == owner,
        Which::Named(name) => claim.owner == owner && claim.name == *name,
        Which::Numbered(id) => claim.owner == owner && claim.id == *id,
        Which::All => !matches!(claim.owner, Owner::Files | Owner::Parts) && !claim.keeps_site(),
        Which::Matching(filter) => {
            claim.owner == owner
                && filter.matches(claim.source, &claim.name, claim.id, claim.is_direct())
        }
    }
}

mod ending;
mod judge;
mod ledger;
pub(crate) mod search;
#[cfg(test)]
mod tests;
mod upsert;
