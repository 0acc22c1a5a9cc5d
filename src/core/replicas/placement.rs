//! Placement: which members are asked to hold a pin. `placement/README.md` states the problem.
//!
//! Weighted rendezvous hashing (Thaler and Ravishankar 1998; weights after Schindelhauer and Schomaker
//! 2005): every member has a score for every pin, the best ones hold it, so that a member that comes
//! or goes moves only its own share. The leader decides and the result is committed; nobody has to
//! agree with it on floating point.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::member::{Domain, HoldChoice, Liveness, Member, Role};
use crate::proto::Usage;
use crate::state::{ClusterState, Load};

/// A member over this part of its fair share, in percent, is passed over while others fit.
const LOAD_CAP_PERCENT: u128 = 110;
/// Pins that a member may be over its fair share in any case: without it, small clusters would answer
/// every count of three or four with movement.
const LOAD_SLACK_PINS: u64 = 4;
/// A replica adds 1 to a member's load, and 1 more for each so many bytes. A pin of unknown size needs so much space.
const LOAD_UNIT_BYTES: u64 = 1 << 20;
/// How many times the usual weight a member is believed to have before it has shown more.
const UNSEEN_WEIGHT_FACTOR: u64 = 4;
/// How many times the weight that it has shown by what it holds.
const SHOWN_WEIGHT_FACTOR: u64 = 2;
/// Most members named in one explanation.
pub const REJECTED_MAX: usize = 64;

/// What is asked of a placement.
#[derive(Clone, Copy, Debug)]
pub struct Wish<'a> {
    /// The pin.
    pub cid: &'a Cid,
    /// Its size, where known. It may overstate what a holder lacks, so it excludes nobody.
    pub size_bytes: Option<u64>,
    /// New holders wanted.
    pub copies: usize,
    /// Holders that stay; new ones are placed beside them, in other zones where possible.
    pub beside: &'a BTreeSet<NodeId>,
    /// Members that are not to be asked this time, for example because they gave up on it.
    pub avoid: &'a BTreeSet<NodeId>,
    /// Where new holders have to be.
    pub constraint: &'a Constraint,
}

/// The answer: as many holders as could be found, and why there are no more.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Choice {
    /// New holders, best first.
    pub holders: Vec<NodeId>,
    /// Present exactly if there are fewer than wanted.
    pub shortfall: Option<Explanation>,
}

/// Why too few members can hold a pin, member by member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Explanation {
    /// Holders that there are; those wanted come on top.
    pub beside: usize,
    /// New holders wanted.
    pub wanted: usize,
    /// New holders found.
    pub found: usize,
    /// Members that can't be one, at most [`REJECTED_MAX`].
    pub rejected: Vec<(NodeId, Rejection)>,
    /// Members beyond those.
    pub unlisted: usize,
}

/// Why one member was not chosen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Rejection {
    /// Leechers hold nothing for others.
    Leecher,
    /// Its hold policy is `never`.
    HoldsNothing,
    /// It is lost.
    Lost,
    /// It is leaving.
    Draining,
    /// Somebody has cordoned it.
    Cordoned,
    /// The caller asked to pass over it.
    GaveUp,
    /// The copies are wanted in other places.
    Elsewhere,
    /// Another shard of the same group is in its failure domain.
    SameDomain,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Leecher => "is a leecher",
            Self::HoldsNothing => "is configured to hold no replicas",
            Self::Lost => "is lost",
            Self::Draining => "is leaving",
            Self::Cordoned => "is cordoned",
            Self::SameDomain => "is in the failure domain of another shard",
            Self::GaveUp => "failed to replicate it",
            Self::Elsewhere => "does not match the placement constraint",
        })
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.beside {
            0 => write!(f, "{} holders wanted, {} found", self.wanted, self.found)?,
            beside => {
                let (wanted, found) = (self.wanted, self.found);
                write!(f, "{beside} hold it, {wanted} more wanted, {found} found")?;
            }
        }
        for (at, (node, why)) in self.rejected.iter().enumerate() {
            write!(f, "{} {node} {why}", if at == 0 { ":" } else { "," })?;
        }
        if self.unlisted > 0 {
            write!(f, ", and {} more", self.unlisted)?;
        }
        Ok(())
    }
}

/// Who is asked first. Masters that hold only for want of workers come after every worker.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Tier {
    Holder,
    Reserve,
}

impl Tier {
    fn of(member: &Member) -> Self {
        match (member.spec.role, member.spec.hold.own()) {
            (Role::Master, HoldChoice::Auto) => Self::Reserve,
            _ => Self::Holder,
        }
    }
}

#[derive(Clone, Copy, Default)]
struct Total {
    weight: u64,
    load: u64,
}

#[derive(Clone, Copy)]
struct Space {
    free_bytes: u64,
    /// What unfinished replicas will take of it.
    pending_bytes: u64,
}

/// What one replica adds to a member's load.
pub fn load(size_bytes: u64) -> u64 {
    1 + size_bytes / LOAD_UNIT_BYTES
}

/// The members and what each is asked to hold, as a base for many placements.
pub struct Fleet<'a> {
    members: &'a BTreeMap<NodeId, Member>,
    /// By member that may get more; see [`load`].
    loads: BTreeMap<NodeId, u64>,
    /// Of those that have reported it.
    spaces: BTreeMap<NodeId, Space>,
    /// What each of them is believed to weigh.
    weights: BTreeMap<NodeId, u64>,
    totals: BTreeMap<Tier, Total>,
    hosts: BTreeMap<NodeId, &'a [u8]>,
    /// The rules of [`Fleet::choose`], in the order in which they are tried.
    rules: &'static [(ZoneRule, LoadRule)],
    /// Says which pins are parts of an erasure code.
    state: Option<&'a ClusterState>,
}

struct Ranked<'a> {
    member: &'a Member,
    tier: Tier,
    score: f64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum LoadRule {
    UnderCap,
    Fits,
    Any,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum ZoneRule {
    Distinct,
    DistinctHosts,
    Any,
}

/// The order in which rules are given up: balance before zone spread, because an uneven fleet is slower
/// and two copies in one rack are lost.
const RELAXATIONS: [(ZoneRule, LoadRule); 9] = [
    (ZoneRule::Distinct, LoadRule::UnderCap),
    (ZoneRule::Distinct, LoadRule::Fits),
    (ZoneRule::Distinct, LoadRule::Any),
    (ZoneRule::DistinctHosts, LoadRule::UnderCap),
    (ZoneRule::DistinctHosts, LoadRule::Fits),
    (ZoneRule::DistinctHosts, LoadRule::Any),
    (ZoneRule::Any, LoadRule::UnderCap),
    (ZoneRule::Any, LoadRule::Fits),
    (ZoneRule::Any, LoadRule::Any),
];

impl<'a> Fleet<'a> {
    /// The fleet of a state.
    pub fn of(state: &'a ClusterState) -> Self {
        Self::with_usage(state, &BTreeMap::new())
    }

    /// The same with what members have reported of their stores. That also limits their loads, because pins may share
    /// blocks and callers may state any size.
    pub fn with_usage(state: &'a ClusterState, usage: &BTreeMap<NodeId, Usage>) -> Self {
        let at_most = |bytes: u128, max: u64| u64::try_from(bytes).map_or(max, |it| it.min(max));
        let space = |(node, usage): (&NodeId, &Usage)| {
            let free_bytes = usage.max_bytes.saturating_sub(usage.used_bytes);
            let pending_bytes = at_most(state.load_of(*node).pending.bytes, free_bytes);
            (*node, Space { free_bytes, pending_bytes })
        };
        let spaces: BTreeMap<NodeId, Space> = usage.iter().map(space).collect();
        let fleet = Self::with_loads(state, |node| {
            let Load { placed, pending, .. } = state.load_of(node);
            let used = usage.get(&node).map_or(u64::MAX, |usage| usage.used_bytes);
            let complete = at_most(placed.bytes.saturating_sub(pending.bytes), used);
            let pending = spaces.get(&node).map_or(0, |space| space.pending_bytes);
            state.holding_count(node) as u64 + complete.saturating_add(pending) / LOAD_UNIT_BYTES
        });
        Self { spaces, ..fleet }
    }

    /// The fleet of a state, with a given [`load`] for each member.
    pub fn with_loads(state: &'a ClusterState, load: impl Fn(NodeId) -> u64) -> Self {
        Self { hosts: state.hosts(), state: Some(state), ..Self::new(state.members(), load) }
    }

    /// A fleet from members and the [`load`] of each.
    pub fn new(members: &'a BTreeMap<NodeId, Member>, load: impl Fn(NodeId) -> u64) -> Self {
        let (loads, spaces, weights, totals, hosts) = Default::default();
        let mut fleet = Self {
            members,
            loads,
            spaces,
            weights,
            totals,
            hosts,
            rules: &RELAXATIONS,
            state: None,
        };
        let may_get_more = members.values().filter(|member| refusal(member).is_none());
        for member in may_get_more.clone() {
            fleet.loads.insert(member.id, load(member.id));
        }
        for tier in [Tier::Holder, Tier::Reserve] {
            let members = may_get_more.clone().filter(|member| Tier::of(member) == tier);
            let declared = members.map(|m| (m.id, declared_weight(m), fleet.loads[&m.id]));
            fleet.weights.extend(believed_weights(&declared.collect::<Vec<_>>()));
        }
        for member in may_get_more {
            let weight = fleet.weight(member);
            let total = fleet.totals.entry(Tier::of(member)).or_default();
            total.weight += weight;
            total.load += fleet.loads[&member.id];
        }
        fleet
    }

    /// The simulator's planted bug: [`Fleet::choose`] no longer prefers distinct zones.
    pub fn ignore_zones(&mut self) {
        self.rules = &[(ZoneRule::Any, LoadRule::UnderCap), (ZoneRule::Any, LoadRule::Any)];
    }

    /// A member's zone and its host. Without a zone, the host stands for both.
    pub(crate) fn domains(&self, member: &'a Member) -> [Domain<'a>; 2] {
        Domain::of(member, self.hosts.get(&member.id).copied())
    }

    fn weight(&self, member: &Member) -> u64 {
        self.weights.get(&member.id).copied().unwrap_or_else(|| declared_weight(member))
    }

    /// Counts a placement that was decided but is not in the state yet.
    pub fn count(&mut self, node: NodeId, size_bytes: Option<u64>) {
        let Some(sum) = self.loads.get_mut(&node) else { return };
        let size_bytes = size_bytes.unwrap_or(0);
        *sum += load(size_bytes);
        if let Some(space) = self.spaces.get_mut(&node) {
            space.pending_bytes = space.pending_bytes.saturating_add(size_bytes);
        }
        if let Some(member) = self.members.get(&node) {
            self.totals.entry(Tier::of(member)).or_default().load += load(size_bytes);
        }
    }

    /// Finds new holders. Rules are given up in a stated order rather than failing: first the load cap,
    /// then free space, then distinct zones and hosts; lost, leaving and unwilling members never. The parts of an
    /// erasure code never share a failure domain.
    pub fn choose(&self, wish: &Wish<'_>) -> Choice {
        match self.state.and_then(|state| state.taken_domains(wish.cid)) {
            Some(taken) => self.choose_by(wish, &taken, &RELAXATIONS[..3]),
            None => self.choose_by(wish, &BTreeSet::new(), self.rules),
        }
    }

    /// [`Fleet::choose`] for holders that must be in distinct failure domains.
    pub fn choose_apart(&self, wish: &Wish<'_>) -> Choice {
        self.choose_by(wish, &BTreeSet::new(), &RELAXATIONS[..3])
    }

    fn choose_by(
        &self,
        wish: &Wish<'_>,
        taken: &BTreeSet<NodeId>,
        rules: &[(ZoneRule, LoadRule)],
    ) -> Choice {
        let mut ranked = Vec::new();
        let mut rejected = Vec::new();
        let mut domains = BTreeSet::new();
        for member in self.members.values() {
            if wish.beside.contains(&member.id) {
                domains.extend(self.domains(member));
            } else if !wish.constraint.admits(member) {
                rejected.push((member.id, Rejection::Elsewhere));
            } else if let Some(why) = refusal(member) {
                rejected.push((member.id, why));
            } else if wish.avoid.contains(&member.id) {
                rejected.push((member.id, Rejection::GaveUp));
            } else if taken.contains(&member.id) {
                rejected.push((member.id, Rejection::SameDomain));
            } else {
                ranked.push(self.rank(wish.cid, member));
            }
        }
        sort(&mut ranked);
        let size_bytes = wish.size_bytes.unwrap_or(LOAD_UNIT_BYTES);
        let holders = self.pick(&ranked, domains, wish.copies, size_bytes, rules);
        let shortfall = (holders.len() < wish.copies).then(|| {
            let unlisted = rejected.len().saturating_sub(REJECTED_MAX);
            rejected.truncate(REJECTED_MAX);
            Explanation {
                beside: wish.beside.len(),
                wanted: wish.copies,
                found: holders.len(),
                rejected,
                unlisted,
            }
        });
        Choice { holders, shortfall }
    }

    /// Of these holders, the ones that a fresh placement of so many copies would like best: what is left
    /// over is what a trim may release.
    pub fn keep(&self, cid: &Cid, holders: &BTreeSet<NodeId>, copies: usize) -> BTreeSet<NodeId> {
        self.keep_beside(cid, holders, copies, &BTreeSet::new())
    }

    /// [`Fleet::keep`] of holders beside others that stay, in other zones where possible.
    pub(crate) fn keep_beside(
        &self,
        cid: &Cid,
        holders: &BTreeSet<NodeId>,
        copies: usize,
        beside: &BTreeSet<NodeId>,
    ) -> BTreeSet<NodeId> {
        let domains =
            beside.iter().filter_map(|node| self.members.get(node)).flat_map(|it| self.domains(it));
        let members = holders.iter().filter_map(|node| self.members.get(node));
        let mut ranked: Vec<_> = members.map(|member| self.rank(cid, member)).collect();
        sort(&mut ranked);
        let rules = [ZoneRule::Distinct, ZoneRule::DistinctHosts, ZoneRule::Any]
            .map(|it| (it, LoadRule::Any));
        self.pick(&ranked, domains.collect(), copies, 0, &rules).into_iter().collect()
    }

    /// Whether a member holds only for want of others: nobody is asked in the stead of one that is away for a moment.
    pub fn is_reserve(&self, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|member| Tier::of(member) == Tier::Reserve)
    }

    /// Whether a member may get more, and not only for want of others.
    pub fn is_first_choice(&self, node: NodeId) -> bool {
        self.loads.contains_key(&node) && !self.is_reserve(node)
    }

    /// Whether a copy on this member counts where it is wanted.
    pub fn admits(&self, constraint: &Constraint, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|member| constraint.admits(member))
    }

    fn rank(&self, cid: &Cid, member: &'a Member) -> Ranked<'a> {
        Ranked { member, tier: Tier::of(member), score: score(cid, member.id, self.weight(member)) }
    }

    fn pick(
        &self,
        ranked: &[Ranked<'a>],
        mut domains: BTreeSet<Domain<'a>>,
        copies: usize,
        size_bytes: u64,
        rules: &[(ZoneRule, LoadRule)],
    ) -> Vec<NodeId> {
        let mut chosen = Vec::new();
        for tier in [Tier::Holder, Tier::Reserve] {
            for (zones, load) in rules {
                for candidate in ranked.iter().filter(|candidate| candidate.tier == tier) {
                    if chosen.len() == copies {
                        return chosen;
                    }
                    let member = candidate.member;
                    let [zone, host] = self.domains(member);
                    let is_apart = match zones {
                        ZoneRule::Distinct => !domains.contains(&zone),
                        ZoneRule::DistinctHosts => !domains.contains(&host),
                        ZoneRule::Any => true,
                    };
                    if !chosen.contains(&member.id)
                        && is_apart
                        && self.passes(*load, member, size_bytes)
                    {
                        chosen.push(member.id);
                        domains.extend([zone, host]);
                    }
                }
            }
        }
        chosen
    }

    fn passes(&self, rule: LoadRule, member: &Member, size_bytes: u64) -> bool {
        let space = self.spaces.get(&member.id);
        match rule {
            LoadRule::Any => true,
            LoadRule::Fits => space.is_none_or(|it| size_bytes < it.free_bytes),
            LoadRule::UnderCap => {
                space.is_none_or(|it| size_bytes.saturating_add(it.pending_bytes) < it.free_bytes)
                    && self.is_under_cap(member)
            }
        }
    }

    fn is_under_cap(&self, member: &Member) -> bool {
        let load = self.loads.get(&member.id).copied().unwrap_or(0);
        let total = self.totals.get(&Tier::of(member)).copied().unwrap_or_default();
        let over_slack = u128::from((load + 1).saturating_sub(LOAD_SLACK_PINS));
        // load <= cap * (total load * weight / total weight), without a division.
        over_slack * 100 * u128::from(total.weight)
            <= LOAD_CAP_PERCENT * u128::from(total.load + 1) * u128::from(self.weight(member))
    }
}

/// How many members of a cluster may hold copies that are wanted there, whether they are there just now or not: a promise is not
/// made smaller because somebody is away. One that is leaving or cordoned does not count.
pub fn capacity(members: &BTreeMap<NodeId, Member>, constraint: &Constraint) -> u16 {
    let is_open =
        |member: &Member| member.liveness != Liveness::Draining && member.cordon().is_none();
    let may_hold =
        |member: &&Member| member.may_hold() && is_open(member) && constraint.admits(member);
    u16::try_from(members.values().filter(may_hold).count()).unwrap_or(u16::MAX)
}

/// Whether somebody who is there could hold a pin in the stead of a member that is away.
pub(crate) fn has_stand_in(
    members: &BTreeMap<NodeId, Member>,
    away: &BTreeSet<NodeId>,
    is_listed: impl Fn(NodeId) -> bool,
) -> bool {
    let stands_in = |member: &Member| {
        refusal(member).is_none()
            && Tier::of(member) == Tier::Holder
            && !away.contains(&member.id)
            && !is_listed(member.id)
    };
    members.values().any(stands_in)
}

/// New holders for one pin of a state.
pub fn choose(state: &ClusterState, wish: &Wish<'_>) -> Choice {
    Fleet::of(state).choose(wish)
}

/// Why nothing new may be placed on a member, whatever the pin.
pub(crate) fn refusal(member: &Member) -> Option<Rejection> {
    match (member.spec.role, member.spec.hold.own(), member.liveness) {
        (Role::Leecher, _, _) => Some(Rejection::Leecher),
        (_, HoldChoice::Never, _) => Some(Rejection::HoldsNothing),
        (_, _, Liveness::Lost) => Some(Rejection::Lost),
        (_, _, Liveness::Draining) => Some(Rejection::Draining),
        (Role::Worker | Role::Master, HoldChoice::Auto | HoldChoice::Always, Liveness::Alive) => {
            member.cordon().map(|_| Rejection::Cordoned)
        }
    }
}

fn declared_weight(member: &Member) -> u64 {
    u64::from(member.spec.weight.max(1))
}

/// Weights as far as they are believed, of members with what they declare and the pins that they hold. Who declares
/// far more than the others gets more than they do, but not everything, until it holds that much.
fn believed_weights(members: &[(NodeId, u64, u64)]) -> Vec<(NodeId, u64)> {
    let mut sorted: Vec<u64> = members.iter().map(|(_, weight, _)| *weight).collect();
    sorted.sort_unstable();
    let weight_of_all: u64 = sorted.iter().sum();
    let load_of_all: u64 = members.iter().map(|(_, _, load)| load).sum();
    let believe = |&(node, declared, load): &(NodeId, u64, u64)| {
        let Some(others) = members.len().checked_sub(1).filter(|others| *others > 0) else {
            return (node, declared);
        };
        // The middle one of the others, without sorting them anew for each.
        let (own, middle) = (sorted.partition_point(|weight| *weight < declared), others / 2);
        let usual = sorted[if middle < own { middle } else { middle + 1 }];
        let (weight_of_others, load_of_others) = (weight_of_all - declared, load_of_all - load);
        let shown = match load_of_others {
            0 => 0,
            of_others => u128::from(load) * u128::from(weight_of_others) / u128::from(of_others),
        };
        let shown = u64::try_from(shown).unwrap_or(u64::MAX).saturating_mul(SHOWN_WEIGHT_FACTOR);
        (node, declared.min(usual.saturating_mul(UNSEEN_WEIGHT_FACTOR).max(shown)))
    };
    members.iter().map(believe).collect()
}

/// `weight / -ln u` with u uniform in (0, 1) from the pin and the member: the member with the largest
/// score is chosen with a probability in proportion to its weight.
fn score(cid: &Cid, node: NodeId, weight: u64) -> f64 {
    let mut hasher = blake3::Hasher::new();
    hasher.update(cid.as_bytes());
    hasher.update(&node.0.to_le_bytes());
    let word: [u8; 8] =
        *hasher.finalize().as_bytes().first_chunk().expect("a BLAKE3 digest has 32 bytes");
    // 53 bits fill a double exactly; half a step keeps u away from 0 and 1.
    let u = ((u64::from_le_bytes(word) >> 11) as f64 + 0.5) / (1u64 << 53) as f64;
    weight as f64 / -u.ln()
}

fn sort(ranked: &mut [Ranked<'_>]) {
    ranked.sort_by(|a, b| b.score.total_cmp(&a.score).then(a.member.id.cmp(&b.member.id)));
}

#[cfg(test)]
mod tests;
