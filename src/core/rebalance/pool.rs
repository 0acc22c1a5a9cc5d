//! The members with the bytes that they hold and should hold, and the rules for moving one replica between them.
//!
//! Every move improves, in this order of priority: the number of replicas on workers, the number of distinct zones, of
//! hosts, or the sum of `load² / share`. None worsens anything of a higher priority, so moves cannot form a cycle.

use std::collections::{BTreeMap, BTreeSet};

use super::rows::MoveReason;
use super::shares::{Recipient, divide};
use crate::claim::Placement;
use crate::id::NodeId;
use crate::member::{Liveness, Member};
use crate::replicas::placement::Fleet;
use crate::state::ClusterState;

/// Bytes are balanced if every member is within this fraction of its share.
const TOLERANCE: f64 = 0.05;
/// The deviation that starts an automatic run. It is above [`TOLERANCE`], so that the next pin does not start another.
const TRIGGER: f64 = 0.10;
/// A move that overshoots must at least halve the gap between its two members, or it is not worth its transfer.
const STEP_PER_GAP_MAX: f64 = 1.5;

/// Which moves a pass over the pins looks for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Pass {
    /// Off masters, and into distinct zones.
    Placement,
    /// From above a share to below one, crossing neither. These move no more bytes than necessary.
    Direct,
    /// Any that helps a member outside the tolerance, for example through a third member.
    Indirect,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Standing {
    /// It has a share.
    Open,
    /// A master that holds replicas only for lack of workers.
    Reserve,
    /// It keeps what it has, and gets nothing.
    Cordoned,
}

/// A member that is alive and may hold replicas. All amounts are in bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Holder {
    standing: Standing,
    /// Equal for the members of one zone.
    domain: usize,
    /// Equal for the members on one host.
    host: usize,
    weight: f64,
    pub(super) load: u64,
    /// `None` unless it is open.
    pub(super) share: Option<u64>,
    /// How much more it may be given.
    free: u64,
}

impl Holder {
    /// Its load as a multiple of its share.
    fn ratio(&self) -> f64 {
        self.part_of_share(self.load)
    }

    fn part_of_share(&self, bytes: u64) -> f64 {
        bytes as f64 / self.share.unwrap_or_default().max(1) as f64
    }

    fn excess(&self) -> u64 {
        self.share.map_or(0, |share| self.load.saturating_sub(share))
    }

    fn deficit(&self) -> u64 {
        self.share.map_or(0, |share| share.saturating_sub(self.load))
    }

    /// Shares depend on where the replicas of masters end up, so that pass goes by weight.
    fn fullness(&self, pass: Pass) -> f64 {
        match pass {
            Pass::Placement => self.load as f64 / self.weight,
            Pass::Direct | Pass::Indirect => self.ratio(),
        }
    }
}

/// A pin, as far as moving it is concerned.
pub(super) struct Item {
    pub(super) size: u64,
    /// The members that are alive and hold it or should.
    pub(super) holders: Vec<NodeId>,
    /// Its placement constraints; empty if it has none.
    pub(super) places: Vec<Placement>,
    /// See [`ClusterState::taken_domains`].
    pub(super) taken: Option<BTreeSet<NodeId>>,
}

/// The best move of a pin.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choice {
    pub(super) from: NodeId,
    pub(super) to: NodeId,
    pub(super) reason: MoveReason,
    /// Whether it justifies an automatic run.
    pub(super) is_urgent: bool,
}

/// What the pins allow open members to hold, in bytes.
#[derive(Clone, Copy, Default, Debug)]
struct Limits {
    /// A member has at most one replica of each pin.
    member_max: f64,
    /// A zone has a replica of each pin that has enough for all zones.
    domain_min: f64,
    /// A zone has a second replica of a pin only if every other zone has one.
    domain_max: f64,
}

/// A model of the members, which follows the moves that are planned.
#[derive(Clone, Debug)]
pub(super) struct Pool {
    pub(super) holders: BTreeMap<NodeId, Holder>,
    /// The open members by domain.
    domains: BTreeMap<usize, Vec<NodeId>>,
    limits: Limits,
}

impl Pool {
    /// The members of a state, without loads. One that is not in `free` has unlimited space.
    pub(super) fn new(state: &ClusterState, free: &BTreeMap<NodeId, u64>) -> Self {
        let fleet = Fleet::of(state);
        let has_workers = state.members().keys().any(|node| fleet.is_first_choice(*node));
        let (mut zones, mut hosts) = (BTreeMap::new(), BTreeMap::new());
        let mut holders = BTreeMap::new();
        let mut domains: BTreeMap<usize, Vec<NodeId>> = BTreeMap::new();
        for (at, member) in state.members().values().enumerate() {
            if member.liveness != Liveness::Alive || !member.may_hold() {
                continue;
            }
            let [zone, host] = fleet.domains(member);
            let (domain, host) =
                (*zones.entry(zone).or_insert(at), *hosts.entry(host).or_insert(at));
            let standing = if member.cordon().is_some() {
                Standing::Cordoned
            } else if has_workers && fleet.is_reserve(member.id) {
                Standing::Reserve
            } else {
                domains.entry(domain).or_default().push(member.id);
                Standing::Open
            };
            let weight = f64::from(member.spec.weight.max(1));
            let free = free.get(&member.id).copied().unwrap_or(u64::MAX);
            let holder = Holder { standing, domain, host, weight, load: 0, share: None, free };
            holders.insert(member.id, holder);
        }
        Self { holders, domains, limits: Limits::default() }
    }

    /// Forgets the loads, so that the pins can be counted again.
    pub(super) fn clear(&mut self) {
        self.limits = Limits::default();
        for holder in self.holders.values_mut() {
            holder.load = 0;
        }
    }

    /// Adds a pin to the loads of its holders.
    pub(super) fn count(&mut self, item: &Item) {
        let mut open: usize = 0;
        for node in &item.holders {
            if let Some(holder) = self.holders.get_mut(node) {
                holder.load = holder.load.saturating_add(item.size);
                open += usize::from(holder.standing == Standing::Open);
            }
        }
        if open == 0 {
            return;
        }
        let (size, domains) = (item.size as f64, self.domains.len());
        self.limits.member_max += size;
        self.limits.domain_max += size * (open.saturating_sub(domains) + 1) as f64;
        if open >= domains {
            self.limits.domain_min += size;
        }
    }

    /// Divides what was counted among the zones, and each zone's part among its members.
    pub(super) fn set_shares(&mut self) {
        let Limits { member_max, domain_min, domain_max } = self.limits;
        let holders = &self.holders;
        let total: f64 = self.domains.values().flatten().map(|it| holders[it].load as f64).sum();
        let zone = |nodes: &Vec<NodeId>| Recipient {
            weight: nodes.iter().map(|node| holders[node].weight).sum(),
            min: domain_min,
            max: domain_max.min(member_max * nodes.len() as f64),
        };
        let zones: Vec<Recipient> = self.domains.values().map(zone).collect();
        let member =
            |node: &NodeId| Recipient { weight: holders[node].weight, min: 0.0, max: member_max };
        let mut shares: BTreeMap<NodeId, f64> = BTreeMap::new();
        for (nodes, bytes) in self.domains.values().zip(divide(total, &zones)) {
            let members: Vec<Recipient> = nodes.iter().map(member).collect();
            shares.extend(nodes.iter().copied().zip(divide(bytes, &members)));
        }
        for (node, holder) in &mut self.holders {
            holder.share = shares.get(node).map(|share| share.round() as u64);
        }
    }

    /// Whether every open member is within the tolerance of its share.
    pub(super) fn is_balanced(&self) -> bool {
        let deviation = |holder: &Holder| holder.part_of_share(holder.excess() + holder.deficit());
        self.holders.values().all(|holder| deviation(holder) <= TOLERANCE)
    }

    /// The bytes that members hold beyond their shares.
    pub(super) fn excess(&self) -> u64 {
        self.holders.values().map(Holder::excess).fold(0, u64::saturating_add)
    }

    /// Plans no more than `bytes` of further moves to a member.
    pub(super) fn limit(&mut self, node: NodeId, bytes: u64) {
        if let Some(holder) = self.holders.get_mut(&node) {
            holder.free = holder.free.min(bytes);
        }
    }

    /// Counts a move as done.
    pub(super) fn apply(&mut self, choice: &Choice, size: u64) {
        if let Some(source) = self.holders.get_mut(&choice.from) {
            source.load = source.load.saturating_sub(size);
        }
        if let Some(target) = self.holders.get_mut(&choice.to) {
            target.load = target.load.saturating_add(size);
            target.free = target.free.saturating_sub(size);
        }
    }

    /// The move from the fullest holder that has one, to the emptiest member that may take the replica.
    pub(super) fn choose(&self, state: &ClusterState, item: &Item, pass: Pass) -> Option<Choice> {
        let holder = |node: &NodeId| Some((*node, *self.holders.get(node)?));
        let mut holders: Vec<(NodeId, Holder)> = item.holders.iter().filter_map(holder).collect();
        let is_open = |holder: &Holder| holder.standing == Standing::Open;
        holders.sort_by(|(_, one), (_, other)| {
            let by_fullness = other.fullness(pass).total_cmp(&one.fullness(pass));
            is_open(one).cmp(&is_open(other)).then(by_fullness)
        });
        holders.iter().find_map(|(from, source)| {
            // Whether another replica is in a member's zone, and whether one is on its host.
            let shares = |it: &Holder| {
                let others =
                    || holders.iter().filter(|(node, _)| node != from).map(|(_, other)| other);
                [
                    others().any(|other| other.domain == it.domain),
                    others().any(|other| other.host == it.host),
                ]
            };
            // Only a change of its holder's zone puts a shard beside another.
            let is_taken = |node| item.taken.as_ref().is_some_and(|it| it.contains(node));
            let is_duplicate = shares(source).contains(&true) || is_taken(from);
            let reason = reason_to_leave(source, is_duplicate, item.size, pass)?;
            let fits = |(to, target): &(&NodeId, &Holder)| {
                let improves = || match reason {
                    MoveReason::Master => true,
                    MoveReason::Zone => shares(target) < shares(source) || is_taken(from),
                    MoveReason::Balance => {
                        evens_out(source, target, item.size, pass)
                            && shares(target) <= shares(source)
                    }
                };
                is_open(target)
                    && target.free >= item.size
                    && improves()
                    && item.taken.as_ref().is_none_or(|it| !it.contains(*to) && !shares(target)[0])
                    && !item.holders.contains(*to)
                    && keeps_places(state, item, *from, **to)
            };
            let (to, target) =
                self.holders.iter().filter(fits).min_by(|(_, one), (_, other)| {
                    let by_zone = shares(one).cmp(&shares(other));
                    by_zone.then(one.fullness(pass).total_cmp(&other.fullness(pass)))
                })?;
            let is_urgent = reason != MoveReason::Balance || are_apart(source, target, TRIGGER);
            Some(Choice { from: *from, to: *to, reason, is_urgent })
        })
    }
}

/// Why a pass would move a replica off a holder, if it finds a target.
fn reason_to_leave(
    source: &Holder,
    is_duplicate: bool,
    size: u64,
    pass: Pass,
) -> Option<MoveReason> {
    match (pass, source.standing) {
        (Pass::Placement, Standing::Reserve) => Some(MoveReason::Master),
        (Pass::Placement, Standing::Open) if is_duplicate => Some(MoveReason::Zone),
        (Pass::Direct, Standing::Open) if source.excess() >= size => Some(MoveReason::Balance),
        (Pass::Indirect, Standing::Open) => Some(MoveReason::Balance),
        _ => None,
    }
}

fn evens_out(source: &Holder, target: &Holder, size: u64, pass: Pass) -> bool {
    if pass == Pass::Direct {
        return target.deficit() >= size;
    }
    let step = source.part_of_share(size) + target.part_of_share(size);
    are_apart(source, target, TOLERANCE)
        && step <= STEP_PER_GAP_MAX * (source.ratio() - target.ratio())
}

/// Whether one of two members deviates from its share by more than `limit`, and they differ by that much too.
fn are_apart(source: &Holder, target: &Holder, limit: f64) -> bool {
    let (high, low) = (source.ratio(), target.ratio());
    (high > 1.0 + limit || low < 1.0 - limit) && high - low >= limit
}

/// Whether the target counts for exactly the constraints that the source does, and none of those lacks a replica.
fn keeps_places(state: &ClusterState, item: &Item, from: NodeId, to: NodeId) -> bool {
    let admits = |place: &Placement, node: NodeId| {
        state.members().get(&node).is_some_and(|member: &Member| place.constraint.admits(member))
    };
    let is_kept = |place: &Placement| match (admits(place, from), admits(place, to)) {
        (true, true) => {
            let count = item.holders.iter().filter(|node| admits(place, **node)).count();
            count >= usize::from(place.replicas_max)
        }
        (false, false) => true,
        _ => false,
    };
    // A replica that no constraint wants is surplus, and will be trimmed.
    let is_wanted = item.places.is_empty() || item.places.iter().any(|place| admits(place, from));
    is_wanted && item.places.iter().all(is_kept)
}
