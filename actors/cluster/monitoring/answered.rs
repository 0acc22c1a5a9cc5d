//! What a member does with the answer to its heartbeat.

use std::time::Duration;

use actix::{AsyncContext, Handler};
use ipfs_kit_core::pin::ReplicaReport;
use ipfs_kit_core::proto::HeartbeatReply;

use super::{Answered, Expelled, Monitoring, REPORTS_WAITING_MAX};
use crate::cluster::outlook::Session;
use crate::cluster::state_sync::Referred;
use crate::events::BeaconHeard;
use crate::supervision::Ctx;

impl Monitoring {
    /// A heartbeat did not reach the leader: the next one goes elsewhere, with what this one carried.
    fn note_unheard(&mut self, sent: Vec<ReplicaReport>) {
        self.tries = self.tries.wrapping_add(1);
        self.herald.not_heard();
        let room = REPORTS_WAITING_MAX.saturating_sub(self.waiting.len());
        self.waiting.extend(sent.into_iter().take(room));
    }
}

impl Handler<Answered> for Monitoring {
    type Result = ();

    fn handle(&mut self, answered: Answered, ctx: &mut Ctx<Self>) {
        self.beating = false;
        match answered.answer {
            Ok(HeartbeatReply::Welcome { beacon, unreachable, refused, away }) => {
                self.tries = 0;
                let interval = self.deps.heartbeat;
                self.deps
                    .outlook
                    .session
                    .write(|it| *it = Some(Session::renewed(*it, beacon.index, interval)));
                // A leader's view may lag behind its own state.
                let applied = || self.deps.consensus.state.read(|state| state.index());
                if self.deps.outlook.start_index.read(Option::is_none) {
                    let start = if self.leading { applied() } else { beacon.index };
                    self.deps.outlook.start_index.write(|it| *it = Some(start));
                }
                self.deps.outlook.away.write(|shown| *shown = away.into_iter().collect());
                if answered.master != self.deps.node {
                    self.note_accepted();
                }
                let news = self.deps.unreachable.write(|shown| {
                    let news = *shown != unreachable;
                    shown.clone_from(&unreachable);
                    news
                });
                if let Some((addr, reason)) = unreachable.filter(|_| news) {
                    tracing::warn!(%addr, %reason, "the cluster can't reach this node's address");
                }
                let before =
                    self.deps.refused.write(|shown| std::mem::replace(shown, refused.clone()));
                if let Some(reason) = refused.filter(|refused| before.as_ref() != Some(refused)) {
                    tracing::warn!(%reason, "the cluster does not take what this node says of itself");
                }
                if let Err(reason) = self.deps.state_sync.tell(BeaconHeard(beacon)) {
                    tracing::debug!(%reason, "state-sync did not take a beacon");
                }
                if !self.waiting.is_empty() {
                    self.beat(ctx);
                }
            }
            Ok(HeartbeatReply::Wait { retry_ms }) => {
                tracing::info!(retry_ms, "another run of this node was heard a moment ago");
                self.herald.not_heard();
                ctx.run_later(Duration::from_millis(retry_ms), |actor, ctx| actor.beat(ctx));
            }
            Ok(HeartbeatReply::IdentityInUse { addrs, .. }) => {
                (self.deps.expelled)(Expelled::IdentityInUse { addrs });
            }
            Ok(HeartbeatReply::NotAMember) => (self.deps.expelled)(Expelled::NotAMember),
            Ok(HeartbeatReply::Outdated { level }) => {
                (self.deps.expelled)(Expelled::Outdated { level });
            }
            Ok(HeartbeatReply::Referred(referral)) => {
                self.deps.guide.denied(answered.master, None);
                self.note_unheard(answered.sent);
                if let Err(reason) = self.deps.state_sync.tell(Referred(answered.master, referral))
                {
                    tracing::debug!(%reason, "state-sync did not take a referral");
                }
            }
            Err(reason) => {
                tracing::debug!(master = %answered.master, %reason, "heartbeat not answered");
                self.note_unheard(answered.sent);
            }
        }
    }
}
