//! Outcomes of holders on their way into the log: counted by the way they came, committed once.

use std::collections::BTreeMap;
use std::time::Duration;

use ipfs_kit_core::command::Op;
use ipfs_kit_core::content::shares::Shares;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::limits;
use ipfs_kit_core::pin::{ReplicaReport, ReplicaState, SharedPin};
use ipfs_kit_core::replicas::audit::Finding;
use tokio::time::Instant;

use crate::cluster::coordination::{Coordination, Submit};
use crate::consensus::ConsensusHandle;
use crate::deadlines;
use crate::pins::auditor::Auditor;
use crate::shared::Shared;
use crate::supervision::{ActorRef, task};

/// Reports that are being committed; beyond it the holders' repetition brings them again.
const UNDER_WAY_MAX: u64 = 64 * 1024;
/// How long a commit may take before a repetition is let through.
const WITHIN: Duration = Duration::from_secs(5);

/// How long reports that nobody waits for are collected, so that several holders share a log entry.
const COLLECT_FOR: Duration = Duration::from_millis(10);

/// How outcomes came first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OutcomeArrivals {
    /// By gossip.
    pub by_gossip: u64,
    /// With a heartbeat.
    pub by_heartbeat: u64,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Way {
    Gossip,
    Heartbeat,
}

/// The leader's intake of outcomes; on other nodes it drops them, since the leader hears them too.
#[derive(Clone)]
pub struct Outcomes {
    consensus: ConsensusHandle,
    coordination: ActorRef<Coordination>,
    auditor: Auditor,
    arrivals: Shared<OutcomeArrivals>,
    under_way: Shared<UnderWay>,
}

/// What is being committed, with the assignment that it is about. Members share the room.
struct UnderWay {
    reports: BTreeMap<(NodeId, Cid), u64>,
    room: Shares<NodeId>,
    /// When the collected reports are proposed.
    due: Instant,
}

/// Reports of a member on their way into the log: their repetitions are held back until this is dropped.
struct Committing {
    under_way: Shared<UnderWay>,
    node: NodeId,
    cids: Vec<Cid>,
}

impl Drop for Committing {
    fn drop(&mut self) {
        self.under_way.write(|under_way| {
            for cid in self.cids.drain(..) {
                if under_way.reports.remove(&(self.node, cid)).is_some() {
                    under_way.room.give_back(self.node, 1);
                }
            }
        });
    }
}

impl Outcomes {
    /// An empty intake.
    pub fn new(
        consensus: ConsensusHandle,
        coordination: ActorRef<Coordination>,
        auditor: Auditor,
    ) -> Self {
        Self {
            consensus,
            coordination,
            auditor,
            arrivals: Shared::new(OutcomeArrivals::default()),
            under_way: Shared::new(UnderWay {
                reports: BTreeMap::new(),
                room: Shares::new(UNDER_WAY_MAX),
                due: Instant::now(),
            }),
        }
    }

    /// Counts so far.
    pub fn arrivals(&self) -> OutcomeArrivals {
        self.arrivals.read(|arrivals| *arrivals)
    }

    /// A holder's gossip.
    pub fn heard_by_gossip(&self, node: NodeId, reports: Vec<ReplicaReport>) {
        self.take(node, reports, Way::Gossip);
    }

    /// What a heartbeat carried.
    pub fn heard_by_heartbeat(&self, node: NodeId, reports: Vec<ReplicaReport>) {
        self.take(node, reports, Way::Heartbeat);
    }

    fn take(&self, node: NodeId, reports: Vec<ReplicaReport>, way: Way) {
        if !self.consensus.leading() {
            return;
        }
        let items = self.fresh(node, reports);
        if items.is_empty() {
            return;
        }
        let count = items.len() as u64;
        self.arrivals.write(|arrivals| match way {
            Way::Gossip => arrivals.by_gossip += count,
            Way::Heartbeat => arrivals.by_heartbeat += count,
        });
        let this = self.clone();
        let cids = items.iter().map(|item| item.cid.clone()).collect();
        let committing = Committing { under_way: self.under_way.clone(), node, cids };
        task("report", deadlines::MEMBERS, async move {
            let _committing = committing;
            let items = this.believed(node, items).await;
            if !items.is_empty() {
                this.wait_for_others(&items).await;
                let submit = Submit::new(Op::Report { node, items }, WITHIN).of(node);
                match this.coordination.ask_within(submit, WITHIN * 2).await {
                    Ok(Ok(_)) => {}
                    Ok(Err(reason)) => tracing::debug!(%reason, "outcomes not committed"),
                    Err(reason) => tracing::debug!(%reason, "outcomes not taken"),
                }
            }
        });
    }

    async fn wait_for_others(&self, items: &[ReplicaReport]) {
        let is_awaited = self.consensus.state.read(|state| {
            items
                .iter()
                .any(|it| state.pins().get(&it.cid).is_some_and(|pin| pin.read().is_awaited()))
        });
        if !is_awaited {
            let due = self.under_way.write(|it| {
                if it.due <= Instant::now() {
                    it.due = Instant::now() + COLLECT_FOR;
                }
                it.due
            });
            tokio::time::sleep_until(due).await;
        }
    }

    /// What may be committed at the member's word, and those copies that were looked at where that is not enough:
    /// because it was untrue lately, or because it said the opposite before.
    async fn believed(&self, node: NodeId, items: Vec<ReplicaReport>) -> Vec<ReplicaReport> {
        let trusted = self.auditor.trusts(node);
        let mut believed = Vec::new();
        for mut item in items {
            if let Some(reason) = item.state.reason_after(ReplicaState::NO_SPACE)
                && !self.auditor.confirms(&item.cid).await
            {
                item.state = ReplicaState::failed(reason);
            }
            let is_enough = item.state != ReplicaState::Pinned
                || (trusted && !self.is_given_up(node, &item.cid));
            if is_enough
                || self.auditor.check(node, &item.cid, item.granted, &[]).await == Finding::Whole
            {
                believed.push(item);
            }
        }
        believed
    }

    fn is_given_up(&self, node: NodeId, cid: &Cid) -> bool {
        self.consensus.state.read(|state| {
            let pin = state.pins().get(cid).map(SharedPin::read);
            let replica = pin.and_then(|pin| pin.replicas.get(&node).cloned());
            replica.is_some_and(|replica| matches!(replica.state, ReplicaState::Failed { .. }))
        })
    }

    /// Only what the state does not know and nobody is committing.
    fn fresh(&self, node: NodeId, reports: Vec<ReplicaReport>) -> Vec<ReplicaReport> {
        let news = self.consensus.state.read(|state| {
            let news = reports.into_iter().take(limits::REPORTS_MAX).filter(|report| {
                let Some(pin) = state.pins().get(&report.cid).map(SharedPin::read) else {
                    return false;
                };
                let replica = pin.replicas.get(&node);
                replica.is_some_and(|r| r.granted == report.granted && r.state != report.state)
            });
            news.collect::<Vec<_>>()
        });
        self.under_way.write(|under_way| {
            let mut fresh = Vec::new();
            for report in news {
                let key = (node, report.cid.clone());
                let known = under_way.reports.get(&key);
                if known == Some(&report.granted)
                    || (known.is_none() && !under_way.room.take(node, 1))
                {
                    continue;
                }
                under_way.reports.insert(key, report.granted);
                fresh.push(ReplicaReport { state: report.state.bounded(), ..report });
            }
            fresh
        })
    }
}
