//! Whether this member leaves its cluster's history for a newer one.

use actix::Handler;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::cluster::history::{self, Facts, Verdict};
use tokio::time::Instant;

use super::{Expelled, Monitoring};
use crate::node::settings::Newer;
use crate::supervision::Ctx;

impl Monitoring {
    /// Whether to leave this history for the newer one that a master has spoken of.
    pub(super) fn judge_history(&self) {
        let Some((newer, heard)) = self.newer else { return };
        let own = self.deps.node;
        let place = |view: &View| view.members().get(&own).map(|m| (m.spec.role, m.raft));
        let Some((role, raft)) = self.deps.view.read(place) else { return };
        let led = self.deps.outlook.session.read(|session| session.map(|session| session.at));
        let verdict = history::judge(&Facts {
            role,
            raft,
            led_ms_ago: led.map(|at| at.elapsed().as_millis() as u64),
            heard_ms_ago: heard.elapsed().as_millis() as u64,
            up_ms: self.deps.since.elapsed().as_millis() as u64,
            lease_ms: self.deps.failure.lease_ms,
        });
        match verdict {
            Verdict::Stay => {}
            Verdict::Follow => (self.deps.expelled)(Expelled::Follows(newer)),
            Verdict::Stop => (self.deps.expelled)(Expelled::LeftBehind(newer)),
        }
    }
}

impl Handler<Newer> for Monitoring {
    type Result = ();

    fn handle(&mut self, newer: Newer, _: &mut Ctx<Self>) {
        self.newer = Some((newer, Instant::now()));
        self.judge_history();
    }
}
