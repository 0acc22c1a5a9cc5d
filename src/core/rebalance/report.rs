//! What operators see of rebalancing: the plan of a dry run, and the status.

use std::collections::{BTreeMap, BTreeSet};

use super::driver::Progress;
use super::rows::{MoveReason, RebalanceRun, ReplicaMove};
use super::search::{Found, SLICE, Search};
use crate::access::Visibility;
use crate::id::{Cid, NodeId};
use crate::ops::{MemberBalance, MoveTotal, RebalanceOverview, RebalancePlan, RebalanceStatus};
use crate::setting::config::Key;
use crate::state::ClusterState;

/// Most moves that a plan lists.
const LISTED_MAX: usize = 20;

/// A dry run in progress.
#[derive(Debug)]
pub struct Preview {
    search: Search,
    visibility: Visibility,
    is_done: bool,
    /// By member: what it would receive, and what it would release.
    flows: BTreeMap<NodeId, (MoveTotal, MoveTotal)>,
    total: MoveTotal,
    off_masters: MoveTotal,
    across_zones: MoveTotal,
    listed: Vec<ReplicaMove>,
}

fn add(total: &mut MoveTotal, planned: &ReplicaMove) {
    total.replicas += 1;
    total.bytes = total.bytes.saturating_add(planned.size_bytes);
}

fn setting(state: &ClusterState, key: Key) -> Option<u64> {
    state.config().map_or(key.info().default, |config| config.get(key))
}

/// How long `bytes` take at a rate; `None` at a rate of 0.
fn duration_ms(bytes: u64, bytes_s: u64) -> Option<u64> {
    bytes.saturating_mul(1_000).checked_div(bytes_s)
}

fn is_visible(state: &ClusterState, cid: &Cid, visibility: Visibility) -> bool {
    visibility == Visibility::All
        || state.pins().get(cid).is_some_and(|pin| {
            !state.claims_where(&pin.read(), |claim| visibility.shows(claim.owner)).is_empty()
        })
}

impl Preview {
    /// It lists only the pins that `visibility` shows. For `free`, see [`Search::new`].
    pub fn new(state: &ClusterState, free: &BTreeMap<NodeId, u64>, visibility: Visibility) -> Self {
        Self {
            search: Search::dry_run(state, free),
            visibility,
            is_done: false,
            flows: BTreeMap::new(),
            total: MoveTotal::default(),
            off_masters: MoveTotal::default(),
            across_zones: MoveTotal::default(),
            listed: Vec::new(),
        }
    }

    /// Looks at no more than [`SLICE`] pins. Returns whether the plan is complete.
    pub fn step(&mut self, state: &ClusterState) -> bool {
        let mut quota = SLICE;
        loop {
            match self.search.step(state, &mut quota, &BTreeSet::new()) {
                Found::Move { planned, .. } => self.note(state, planned),
                Found::More => return false,
                Found::Done => {
                    self.is_done = true;
                    return true;
                }
            }
        }
    }

    fn note(&mut self, state: &ClusterState, planned: ReplicaMove) {
        add(&mut self.total, &planned);
        add(&mut self.flows.entry(planned.to).or_default().0, &planned);
        add(&mut self.flows.entry(planned.from).or_default().1, &planned);
        match planned.reason {
            MoveReason::Master => add(&mut self.off_masters, &planned),
            MoveReason::Zone => add(&mut self.across_zones, &planned),
            MoveReason::Balance => {}
        }
        if self.listed.len() < LISTED_MAX && is_visible(state, &planned.cid, self.visibility) {
            self.listed.push(planned);
        }
    }

    /// The plan so far; `None` until all pins have been counted.
    pub fn plan(&self, state: &ClusterState) -> Option<RebalancePlan> {
        let survey = self.search.survey();
        let balance = |(node, bytes): (&NodeId, &u64)| {
            let spec = &state.members().get(node)?.spec;
            let (incoming, outgoing) = self.flows.get(node).copied().unwrap_or_default();
            Some(MemberBalance {
                node: *node,
                name: spec.name.clone(),
                role: spec.role,
                zone: spec.zone.clone(),
                weight: spec.weight,
                bytes: *bytes,
                share_bytes: self.search.share(*node),
                planned_bytes: bytes.saturating_add(incoming.bytes).saturating_sub(outgoing.bytes),
                incoming,
                outgoing,
            })
        };
        let bandwidth = setting(state, Key::RebalanceBandwidth);
        Some(RebalancePlan {
            members: survey.loads.as_ref()?.iter().filter_map(balance).collect(),
            complete: self.is_done,
            pins: survey.pins,
            unsized_pins: survey.unsized_pins,
            total: self.total,
            off_masters: self.off_masters,
            across_zones: self.across_zones,
            duration_ms: bandwidth.and_then(|bytes_s| duration_ms(self.total.bytes, bytes_s)),
            moves: self.listed.clone(),
        })
    }
}

/// The status at cluster time `now_ms`. It reads no pins but those that are moving.
pub fn status(
    state: &ClusterState,
    progress: Progress,
    now_ms: u64,
    visibility: Visibility,
) -> RebalanceStatus {
    let (run, mut moves, mut moving) = (state.rebalance_run(), state.moves(), MoveTotal::default());
    for planned in &moves {
        add(&mut moving, planned);
    }
    moves.retain(|planned| is_visible(state, &planned.cid, visibility));
    let running = run.filter(RebalanceRun::is_running);
    let rate_bytes_s = running.and_then(|run| {
        run.moved_bytes.saturating_mul(1_000).checked_div(now_ms.saturating_sub(run.started_ms))
    });
    let remaining_bytes =
        running.and(progress.remaining_bytes).map(|bytes| bytes.saturating_add(moving.bytes));
    RebalanceStatus {
        automatic: setting(state, Key::RebalanceAuto) == Some(1),
        bandwidth_bytes_s: setting(state, Key::RebalanceBandwidth),
        run,
        waiting: running.and(progress.waiting),
        rate_bytes_s,
        remaining_bytes,
        remaining_ms: remaining_bytes
            .zip(rate_bytes_s)
            .and_then(|(bytes, bytes_s)| duration_ms(bytes, bytes_s)),
        moving,
        moves,
    }
}

/// What the overview shows of [`status`]. It names no pin, so every caller may see it.
pub fn overview(
    state: &ClusterState,
    progress: Progress,
    now_ms: u64,
) -> Option<RebalanceOverview> {
    let RebalanceStatus { run, waiting, remaining_bytes, remaining_ms, .. } =
        status(state, progress, now_ms, Visibility::All);
    let RebalanceRun { moved_replicas, moved_bytes, .. } = run.filter(RebalanceRun::is_running)?;
    Some(RebalanceOverview { moved_replicas, moved_bytes, remaining_bytes, remaining_ms, waiting })
}
