//! Puts an [`Overview`] together from counters. Its cost depends on the number of members, and no pin is read.
//!
//! [`Facts`] is what a node knows at one moment. A [`Recorder`] adds what takes more than one moment: rates, the time
//! left and the history.

use std::collections::{BTreeMap, BTreeSet};

use crate::access::Visibility;
use crate::alert::Alert;
use crate::id::NodeId;
use crate::limits::READY_LAG_MAX;
use crate::member::{Cordon, Liveness, Member, MemberSpec, RaftStanding, Role};
use crate::ops::{
    HealthLevel, LeaderReadings, MemberOverview, MemberState, Overview, PinSummary, QuorumOverview,
    RebalanceOverview, SpaceOverview, TransferOverview,
};
use crate::proto::Usage;
use crate::query;
use crate::quorum::NoQuorum;
use crate::state::{ClusterState, Load, Volume};
use crate::table::Rows;

mod history;
mod rates;
#[cfg(test)]
mod tests;
mod verdict;

pub use history::{HISTORY_MS, POINT_MS};

/// Readings of the leader that are older than this make an overview stale.
const CURRENT_MS: u64 = 10_000;

/// What a member knows of its cluster beyond the committed state.
#[derive(Clone, Debug, Default)]
pub struct Contact {
    /// The leader, if there is contact with one.
    pub leader: Option<NodeId>,
    /// The term of the last known leader.
    pub term: u64,
    /// Why the cluster accepts no changes.
    pub no_quorum: Option<NoQuorum>,
    /// Members that are unresponsive, but not yet considered lost.
    pub away: BTreeSet<NodeId>,
    /// This master has just started, and some of them are away only because it has not dialled them yet.
    pub is_dialling: bool,
    /// Milliseconds since the leader's readings arrived or, if there are none, since a leader last responded.
    pub age_ms: u64,
}

#[derive(Clone, Debug)]
struct MemberFacts {
    row: MemberOverview,
    load: Load,
    /// Whether its space counts as the cluster's.
    is_storage: bool,
}

/// What a node knows at one moment.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// `None` on a standalone node.
    contact: Option<Contact>,
    members: Vec<MemberFacts>,
    pins: Option<PinSummary>,
    repairing: u64,
    repairs_queued: u64,
    repair_paused: bool,
    rebalance: Option<RebalanceOverview>,
    /// Whether the facts lack recent changes although there may be a quorum.
    is_behind: bool,
    /// Whether block writes of a standalone node fail.
    pub disk_trouble: bool,
    /// Corrupt blocks of a standalone node.
    pub damaged_blocks: u64,
    /// The first warning about the background work of a standalone node.
    pub background_warning: Option<String>,
}

impl Facts {
    /// Those of a master, with the pins that a caller can list.
    pub fn of_master(
        state: &ClusterState,
        contact: Contact,
        readings: &LeaderReadings,
        visibility: Visibility,
    ) -> Self {
        let usage: BTreeMap<NodeId, Usage> = readings.usage.iter().copied().collect();
        let lag: BTreeMap<NodeId, u64> = readings.raft_lag.iter().copied().collect();
        let facts = |member: &Member| {
            let (mut facts, load) = (member_facts(member, &contact), state.load_of(member.id));
            facts.load = load;
            facts.row.raft_lag = lag.get(&member.id).copied();
            facts.row.replicas = Some(load.placed.replicas);
            facts.row.pending = Some(load.pending.replicas);
            facts.row.space = usage.get(&member.id).map(|usage| space(usage, Some(load.placed)));
            facts
        };
        let members = state.members().values().map(facts).collect();
        Self {
            members,
            pins: Some(query::pin_summary(state, &contact.away, visibility)),
            repairing: readings.repairing,
            repairs_queued: readings.repairs_queued,
            repair_paused: readings.repair_paused,
            rebalance: readings.rebalance,
            is_behind: contact.is_dialling
                || contact.age_ms > CURRENT_MS
                || readings.index.saturating_sub(state.index()) > READY_LAG_MAX,
            contact: Some(contact),
            ..Self::default()
        }
    }

    /// Those of a standalone node that is fetching `fetching` pins.
    pub fn of_standalone(spec: &MemberSpec, usage: Usage, pins: PinSummary, fetching: u64) -> Self {
        let row = MemberOverview {
            pending: Some(fetching),
            // All zeros until the store has been measured.
            space: (usage != Usage::default()).then(|| space(&usage, None)),
            ..row(None, spec, MemberState::Up, RaftStanding::None)
        };
        let pending = Volume { replicas: fetching, without_size: fetching, bytes: 0 };
        let member =
            MemberFacts { row, load: Load { pending, ..Load::default() }, is_storage: true };
        Self { members: vec![member], pins: Some(pins), ..Self::default() }
    }

    fn is_stale(&self) -> bool {
        self.is_behind || self.contact.as_ref().is_some_and(|it| it.no_quorum.is_some())
    }

    fn quorum(&self) -> Option<QuorumOverview> {
        let contact = self.contact.as_ref()?;
        let voters = self.members.iter().filter(|it| it.row.raft == RaftStanding::Voter);
        let count = voters.clone().count() as u64;
        Some(QuorumOverview {
            leader: contact.leader,
            term: contact.term,
            has_quorum: contact.no_quorum.is_none(),
            voters: count,
            voters_up: voters.filter(|it| it.row.state.is_up()).count() as u64,
            needed: count / 2 + 1,
        })
    }

    fn space(&self) -> Option<SpaceOverview> {
        let counted = self.members.iter().filter(|it| it.is_storage);
        counted.filter_map(|it| it.row.space).reduce(|sum, next| SpaceOverview {
            used_bytes: sum.used_bytes.saturating_add(next.used_bytes),
            free_bytes: sum.free_bytes.saturating_add(next.free_bytes),
            promised_bytes: sum
                .promised_bytes
                .zip(next.promised_bytes)
                .map(|(a, b)| a.saturating_add(b)),
            replicas_without_size: sum.replicas_without_size + next.replicas_without_size,
        })
    }

    /// The overview, without what a [`Recorder`] adds.
    fn overview(&self, wall_ms: u64) -> Overview {
        let stale = self.is_stale();
        let row = |it: &MemberFacts| MemberOverview {
            raft_lag: it.row.raft_lag.filter(|_| !stale),
            ..it.row.clone()
        };
        let age_ms = self.contact.as_ref().map_or(0, |contact| {
            contact.age_ms.max(contact.no_quorum.as_ref().map_or(0, |why| why.unled_ms))
        });
        Overview {
            at_ms: wall_ms,
            stale,
            age_ms,
            health: verdict::judge(self),
            alerts: None,
            quorum: self.quorum(),
            members: self.members.iter().map(row).collect(),
            pins: self.pins,
            space: self.space(),
            transfers: None,
            history: Vec::new(),
        }
    }
}

/// The overview of a member that no master answers: the members in its view, and the rest from the last answer for
/// the same caller, which comes with its age.
pub fn last_known(
    members: &Rows<Member>,
    contact: Contact,
    last: Option<(u64, &Overview)>,
    wall_ms: u64,
) -> Overview {
    let known: BTreeMap<Option<NodeId>, &MemberOverview> =
        last.iter().flat_map(|(_, last)| &last.members).map(|row| (row.node, row)).collect();
    let facts = |member: &Member| {
        let mut facts = member_facts(member, &contact);
        if let Some(old) = known.get(&Some(member.id)) {
            (facts.row.replicas, facts.row.pending) = (old.replicas, old.pending);
            facts.row.space = old.space;
        }
        facts
    };
    let members = members.values().map(facts).collect();
    let facts = Facts { members, contact: Some(contact), is_behind: true, ..Facts::default() };
    let mut overview = facts.overview(wall_ms);
    if let Some((age_ms, last)) = last {
        overview.age_ms = overview.age_ms.max(age_ms.saturating_add(last.age_ms));
        (overview.pins, overview.history) = (last.pins, last.history.clone());
    }
    overview
}

/// Adds the active alerts, which every member has in its view. A healthy overview becomes degraded if one of them
/// reports a problem that its counters do not show.
pub fn add_alerts(overview: &mut Overview, alerts: Vec<Alert>) {
    if overview.health.level == HealthLevel::Healthy
        && let Some(health) = verdict::of_alerts(&alerts)
    {
        overview.health = health;
    }
    overview.alerts = Some(alerts);
}

/// Rates and the last hour. Its size is limited by the number of members.
#[derive(Debug, Default)]
pub struct Recorder {
    rates: rates::Rates,
    history: history::History,
}

impl Recorder {
    /// Takes a sample, which must count all pins. `now_ms` is monotonic.
    pub fn record(&mut self, now_ms: u64, facts: &Facts) {
        self.rates.observe(now_ms, facts);
        let rate = self.transfers(facts).map(|transfers| transfers.bytes_per_s);
        self.history.record(now_ms, facts, rate);
    }

    /// The overview for a caller. The history has numbers of pins only if the caller `sees_all` of them.
    pub fn overview(&self, now_ms: u64, wall_ms: u64, facts: &Facts, sees_all: bool) -> Overview {
        Overview {
            transfers: self.transfers(facts),
            history: self.history.points(now_ms, wall_ms, sees_all),
            ..facts.overview(wall_ms)
        }
    }

    fn transfers(&self, facts: &Facts) -> Option<TransferOverview> {
        (!facts.is_stale()).then(|| self.rates.transfers(facts))
    }
}

fn member_facts(member: &Member, contact: &Contact) -> MemberFacts {
    let state = match (member.liveness, member.cordon()) {
        (Liveness::Lost, _) => MemberState::Lost,
        _ if contact.away.contains(&member.id) => MemberState::Away,
        (Liveness::Draining, _) | (_, Some(Cordon::Drained)) => MemberState::Draining,
        (_, Some(Cordon::Closed)) => MemberState::Cordoned,
        (Liveness::Alive, None) => MemberState::Up,
    };
    MemberFacts {
        row: row(Some(member.id), &member.spec, state, member.raft),
        load: Load::default(),
        is_storage: member.spec.role != Role::Leecher && member.is_present(),
    }
}

fn row(
    node: Option<NodeId>,
    spec: &MemberSpec,
    state: MemberState,
    raft: RaftStanding,
) -> MemberOverview {
    MemberOverview {
        node,
        name: spec.name.clone(),
        role: spec.role,
        zone: spec.zone.clone(),
        state,
        raft,
        raft_lag: None,
        replicas: None,
        pending: None,
        space: None,
    }
}

fn space(usage: &Usage, placed: Option<Volume>) -> SpaceOverview {
    SpaceOverview {
        used_bytes: usage.used_bytes,
        free_bytes: usage.max_bytes.saturating_sub(usage.used_bytes),
        promised_bytes: placed.map(|placed| clamped(placed.bytes)),
        replicas_without_size: placed.map_or(0, |placed| placed.without_size),
    }
}

fn clamped(number: u128) -> u64 {
    number.try_into().unwrap_or(u64::MAX)
}
