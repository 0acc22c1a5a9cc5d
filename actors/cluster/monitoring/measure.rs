//! What this member has measured of itself goes along with its heartbeats.

use actix::{Handler, Message};
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::proto::{Heartbeat, Request};
use ipfs_kit_core::role::probe::Probe;

use super::Monitoring;
use crate::deadlines;
use crate::supervision::Ctx;

/// This member has measured itself.
#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Looked;

impl Monitoring {
    /// Measures this member anew, unless its disk or its machine still takes its time for the last look.
    pub(super) fn measure(&mut self, ctx: &mut Ctx<Self>) {
        if std::mem::replace(&mut self.measuring, true) {
            return;
        }
        // Heartbeats tell all others how far a master is.
        let master = self.leading.then(|| self.deps.guide.for_master(self.pings)).flatten();
        self.pings = self.pings.wrapping_add(1);
        let (probing, rpc) = (self.deps.probing.clone(), self.deps.rpc.clone());
        ctx.task("measure", deadlines::DISK, async move {
            if let Some(master) = master {
                probing.ping(&rpc, master).await;
            }
            probing.look().await;
            Looked
        });
    }

    /// What to tell the leader now beside the heartbeat.
    pub(super) fn news_of_oneself(&mut self) -> Option<Probe> {
        let level = self.deps.view.read(View::level);
        if !level.has(Feature::Probes) {
            return None;
        }
        let (now_ms, term) = (self.now_ms(), self.deps.guide.term());
        let probe = self.deps.probing.last.read(Clone::clone)?.at(level);
        self.herald.tell(now_ms, term, &probe)
    }

    /// The leader keeps what a member says of itself.
    pub(super) fn hear_probe(&self, node: NodeId, probe: Probe) {
        if !probe.is_bounded() {
            tracing::warn!(%node, "what it says of itself is out of bounds");
            return;
        }
        self.deps.heard.write(|heard| {
            if let Some(of) = heard.get_mut(&node) {
                of.probed = Some((of.at, probe));
            }
        });
    }
}

impl Handler<Looked> for Monitoring {
    type Result = ();

    fn handle(&mut self, _: Looked, _: &mut Ctx<Self>) {
        self.measuring = false;
    }
}

/// A heartbeat as it is sent.
pub(super) fn request(heartbeat: Heartbeat, probe: Option<Probe>) -> Request {
    match probe {
        Some(probe) if probe.volatile => Request::MeasuredVolatile(heartbeat, probe),
        Some(probe) => Request::Measured(heartbeat, probe),
        None => Request::Heartbeat(heartbeat),
    }
}
