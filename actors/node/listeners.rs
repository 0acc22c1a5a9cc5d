//! Who hears what: of the view, of the log, of the leadership, of the wire.

use std::sync::Arc;

use ipfs_kit_core::cluster::sync::{Applied, AppliedEntry};
use ipfs_kit_core::proto::Gossip;

use crate::cluster::rpc::OwnWord;
use crate::cluster::state_sync::{AppliedAwaited, AppliedWaiting, Inbox};
use crate::consensus::ConsensusHandle;
use crate::events::{LeadershipChanged, ViewMoved};
use crate::node::refs::Refs;
use crate::node::registry::Registrar;
use crate::pins::follow::RootsDamaged;
use crate::pins::outcomes::Outcomes;
use crate::pins::pin_news::PinNews;
use crate::ports::FrameSink;
use crate::shared::Shared;
use crate::tasks::messages::TaskGossip;

/// Who hears that the view moved, in this order.
pub(super) fn listeners(
    refs: &Refs,
    registrar: Registrar,
    pin_news: &PinNews,
) -> Vec<Arc<dyn Fn(ViewMoved) + Send + Sync>> {
    let registry = move |moved: ViewMoved| {
        if concerns_members(&moved) {
            registrar.update();
        }
    };
    let monitoring = tell(refs.monitoring.recipient::<ViewMoved>(), "monitoring");
    let dynamic_role = tell(refs.dynamic_role.recipient::<ViewMoved>(), "dynamic-role");
    let cluster_ctl = tell(refs.cluster_ctl.recipient::<ViewMoved>(), "cluster-ctl");
    let follow = tell(refs.follow.recipient::<ViewMoved>(), "follow");
    let of_members = move |moved: ViewMoved| {
        if concerns_members(&moved) {
            monitoring(moved.clone());
            dynamic_role(moved);
        }
    };
    let pin_news = pin_news.clone();
    vec![
        Arc::new(move |moved| pin_news.tell(&moved)),
        Arc::new(registry),
        Arc::new(of_members),
        Arc::new(cluster_ctl),
        Arc::new(follow),
    ]
}

/// What this node takes of what it publishes itself.
pub(super) fn own_word(outcomes: &Outcomes, tasks: TaskGossip) -> OwnWord {
    let outcomes = outcomes.clone();
    Arc::new(move |gossip| match gossip {
        Gossip::Outcomes { node, reports, .. } => outcomes.heard_by_gossip(*node, reports.clone()),
        Gossip::Notices(_) | Gossip::Endings(_) => tasks.hear(gossip),
        // State-sync says what its own view has, and then tells everybody here.
        Gossip::Delta(_) | Gossip::Beacon(_) => {}
    })
}

fn concerns_members(moved: &ViewMoved) -> bool {
    moved.changes.as_ref().is_none_or(|changes| {
        changes.iter().any(|c| matches!(c, ipfs_kit_core::cluster::delta::Change::Member(_)))
    })
}

/// Tells a shell of a move. A shell that is not there starts from the view itself; one whose mailbox is
/// full is told that everything may have changed as soon as there is room.
fn tell(
    to: crate::supervision::Recipient<ViewMoved>,
    name: &'static str,
) -> impl Fn(ViewMoved) + Send + Sync {
    let missed = Shared::new(false);
    move |moved: ViewMoved| {
        let missed_before = missed.read(|missed| *missed);
        let moved = if missed_before { ViewMoved { changes: None, ..moved } } else { moved };
        match to.tell(moved) {
            Ok(()) => missed.write(|missed| *missed = false),
            Err(crate::supervision::TellError::Overloaded { .. }) => {
                tracing::warn!(name, "a shell is overloaded; it will look at everything anew");
                missed.write(|missed| *missed = true);
            }
            Err(crate::supervision::TellError::Unavailable { .. }) => {}
        }
    }
}

/// Raft's messages need nothing from the actors and do not wait for them.
pub(super) fn frame_sink(consensus: &ConsensusHandle) -> FrameSink {
    let consensus = consensus.clone();
    Arc::new(move |from, frame| {
        if let Err(reason) = consensus.raft(from, frame) {
            tracing::debug!(%from, %reason, "raft message dropped");
        }
    })
}

pub(super) fn on_damaged(refs: &Refs) -> Arc<dyn Fn(Vec<ipfs_kit_core::id::Cid>) + Send + Sync> {
    let follow = refs.follow.clone();
    Arc::new(move |roots| {
        // The next collection finds it again.
        if let Err(reason) = follow.tell(RootsDamaged(roots)) {
            tracing::debug!(%reason, "a damaged root waits for the next collection");
        }
    })
}

pub(super) fn on_applied(refs: &Refs, inbox: Inbox) -> Arc<dyn Fn(Applied) + Send + Sync> {
    let state_sync = refs.state_sync.clone();
    Arc::new(move |applied| {
        let is_awaited = applied.entries.iter().any(AppliedEntry::is_awaited);
        inbox.put(applied, || {
            let told = state_sync.tell(AppliedWaiting);
            told.inspect_err(|reason| tracing::debug!(%reason, "state-sync is told later")).is_ok()
        });
        if is_awaited {
            // Otherwise it is taken in its turn.
            let _ = state_sync.tell(AppliedAwaited);
        }
    })
}

pub(super) fn on_leadership(refs: &Refs) -> Arc<dyn Fn(LeadershipChanged) -> bool + Send + Sync> {
    let (state_sync, monitoring) = (refs.state_sync.clone(), refs.monitoring.clone());
    let (cluster_ctl, scheduler) = (refs.cluster_ctl.clone(), refs.scheduler.clone());
    Arc::new(move |changed| {
        let told = [
            state_sync.tell(changed).map_err(|error| error.to_string()),
            monitoring.tell(changed).map_err(|error| error.to_string()),
            cluster_ctl.tell(changed).map_err(|error| error.to_string()),
            scheduler.tell(changed).map_err(|error| error.to_string()),
        ];
        let unheard = told.into_iter().filter_map(Result::err);
        // A shell that starts later asks the glance.
        unheard.inspect(|reason| tracing::debug!(%reason, "told of the leadership later")).count()
            == 0
    })
}
