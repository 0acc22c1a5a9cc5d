//! Tells the leader the states of this node's replicas: by gossip, or else by heartbeat.

use ipfs_kit_core::limits;
use ipfs_kit_core::pin::{ReplicaReport, ReplicaState};
use ipfs_kit_core::proto::{Gossip, Topic};
use ipfs_kit_core::rights::may_author;
use ipfs_kit_core::throttle::Throttle;

use super::Deps;
use crate::cluster::monitoring::ReportByHeartbeat;

/// Messages a second for which nobody waits. Every member checks the signature of each, and it costs a log entry.
const SAID_A_SECOND: u64 = 20;
/// What a report takes in a message beside its reason, in bytes; some more than it does.
const REPORT_BYTES: usize = 64;
/// More reports than this at once belong to a bulk, for which nobody waits.
const AWAITED_MAX: usize = 16;

pub(super) struct Reports {
    unsent: Vec<ReplicaReport>,
    throttle: Throttle,
}

impl Reports {
    pub fn new() -> Self {
        Self { unsent: Vec::new(), throttle: Throttle::new(SAID_A_SECOND) }
    }

    /// Lifts the throttle for a moment, because a user waits for one of the next reports.
    pub fn hurry(&mut self) {
        self.throttle = Throttle::new(SAID_A_SECOND);
    }

    /// Sends these and earlier ones, or returns when to call again.
    pub fn send(&mut self, deps: &Deps, now_ms: u64, new: Vec<ReplicaReport>) -> Option<u64> {
        let is_awaited = |report: &ReplicaReport| {
            deps.view.read(|view| {
                view.pins().get(&report.cid).is_some_and(|pin| pin.read().is_awaited())
            })
        };
        let wait_ms = self.throttle.wait_ms(now_ms);
        let is_due = wait_ms == 0 || new.len() <= AWAITED_MAX && new.iter().any(is_awaited);
        self.unsent.extend(new);
        if self.unsent.is_empty() || !is_due {
            return self.unsent.first().map(|_| now_ms + wait_ms);
        }
        self.throttle.take(now_ms, u64::from(wait_ms == 0));
        let role = deps.view.read(|view| view.members().get(&deps.node).map(|it| it.spec.role));
        if role.is_some_and(|role| !may_author(role, Topic::Status)) {
            send_by_heartbeat(deps, std::mem::take(&mut self.unsent));
        }
        for reports in messages(&std::mem::take(&mut self.unsent)) {
            let message = Gossip::Outcomes {
                node: deps.node,
                incarnation: deps.incarnation,
                reports: reports.to_vec(),
            };
            if let Err(reason) = deps.rpc.publish(Topic::Status, &message) {
                tracing::debug!(%reason, "outcomes not gossiped");
                send_by_heartbeat(deps, reports.to_vec());
            }
        }
        None
    }
}

pub(super) fn send_by_heartbeat(deps: &Deps, reports: Vec<ReplicaReport>) {
    if !reports.is_empty()
        && let Err(reason) = deps.monitoring.tell(ReportByHeartbeat { reports })
    {
        tracing::debug!(%reason, "outcomes wait for the next repetition");
    }
}

/// Reports in as few messages as they fit into.
fn messages(mut reports: &[ReplicaReport]) -> Vec<&[ReplicaReport]> {
    let len_bytes = |report: &ReplicaReport| match &report.state {
        ReplicaState::Failed { reason } => REPORT_BYTES + reason.len(),
        ReplicaState::Assigned | ReplicaState::Pinned => REPORT_BYTES,
    };
    let mut messages = Vec::new();
    while !reports.is_empty() {
        let mut room = limits::GOSSIP_BYTES_MAX - REPORT_BYTES;
        let fits = |report: &&ReplicaReport| {
            let left = room.checked_sub(len_bytes(report));
            room = left.unwrap_or(0);
            left.is_some()
        };
        let count = reports.iter().take(limits::REPORTS_MAX).take_while(fits).count();
        let (message, rest) = reports.split_at(count.max(1));
        messages.push(message);
        reports = rest;
    }
    messages
}
