//! What the leader looks after for the whole cluster, with each of its own heartbeats: its level, its configuration, and
//! that there are masters enough.

use ipfs_kit_core::command::Op;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::role::policy::{Plan, Planned};
use ipfs_kit_core::setting::config::{Edit, Key};

use super::Monitoring;
use crate::cluster::masters::consult;
use crate::supervision::Ctx;

/// Heartbeats for which a new leader listens before it decides on roles: until then it knows too little of who is there.
const WARM_UP_HEARTBEATS: u32 = 5;

impl Monitoring {
    pub(super) fn look_after_all(&mut self, ctx: &mut Ctx<Self>) {
        self.raise_level(ctx);
        let consensus = &self.deps.consensus;
        let (level, grace_ms) = consensus.state.read(|state| {
            let grace_ms = state.config().map(|config| config.number(Key::RepairGrace));
            (state.level(), grace_ms)
        });
        if !level.has(Feature::Config) {
            return;
        }
        match grace_ms {
            Some(grace_ms) => self.machine.set_grace_ms(grace_ms),
            None => self.begin_config(ctx),
        }
        if self.led_since.elapsed() > self.deps.heartbeat * WARM_UP_HEARTBEATS {
            self.decide_roles(ctx);
        }
    }

    /// Until now each leader went by its own file, and by limits that stood alone.
    fn begin_config(&self, ctx: &mut Ctx<Self>) {
        let mut values = self.deps.first_config.clone();
        let limits = self.deps.consensus.state.read(|state| state.leecher_limits());
        let limits = [
            (Key::LeecherReplicas, limits.replicas_max.map(u64::from)),
            (Key::LeecherBytes, limits.bytes_max),
            (Key::LeecherLife, limits.life_ms_max),
        ];
        values.extend(limits.into_iter().filter(|(_, limit)| limit.is_some()));
        self.submit(ctx, Op::Configure { by: self.deps.node, edit: Edit::Begin(values) });
    }

    fn decide_roles(&self, ctx: &mut Ctx<Self>) {
        let consensus = &self.deps.consensus;
        let now_ms = consensus.time(self.deps.node, self.deps.clock.wall_ms()).stamp_ms;
        let (heard, interval) = (&self.deps.heard, self.deps.heartbeat);
        let planned = consult(consensus, heard, interval, now_ms, |facts, fit| facts.plan(fit));
        if let Plan::Next(Planned { due_ms, decision }) = planned
            && due_ms <= now_ms
        {
            tracing::info!(node = %decision.node, why = %decision.why, "a worker becomes a master");
            self.submit(ctx, Op::Decide { decision });
        }
    }
}
