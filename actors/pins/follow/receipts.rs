//! Replicas that the leader pushes before it commits their pins: storing them, and having unused receipts voided.

use std::time::Duration;

use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::limits::PUSHES_MAX;
use ipfs_kit_core::proto::{Push, Request, Response};
use ipfs_kit_core::replicas::pin_tracker::{Input, PinTracker};

use super::Deps;
use crate::cluster::coordination::{Coordination, Submit};
use crate::content::guard::{Guard, Whole};
use crate::content::pace::Purpose;
use crate::content::pushed::Batch;
use crate::content::transfer::Transfer;
use crate::ports::{WorkLane, work};
use crate::supervision::ActorRef;

const VOID_WITHIN: Duration = Duration::from_secs(5);
const VIEW_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Makes new replicas durable with one sync. Each comes back without its blocks, unless it was refused.
pub(super) fn store(
    transfer: &Transfer,
    tracker: &PinTracker,
    pushes: Vec<Push>,
) -> impl Future<Output = Vec<Option<(Push, Whole)>>> + use<> {
    let Transfer { blocks, guards, executor, pace, .. } = transfer;
    let accept = |push: Push| {
        if !tracker.is_unknown(&push.root)
            || !push.blocks.is_small()
            || pace.wait(Purpose::FirstCopy).is_some()
        {
            return None;
        }
        pace.came(pace.asked(Purpose::FirstCopy, 0), push.blocks.len_bytes() as u64);
        // Now, so that it cannot be released and collected before the walk.
        let is_complete = |root: &&Cid| tracker.is_complete(root) && !tracker.is_direct(root);
        let earlier = push.earlier.as_ref().filter(is_complete).map(|it| guards.guard(it.to_cid()));
        Some((guards.guard(push.root.to_cid()), earlier, push))
    };
    let accepted: Vec<_> = pushes.into_iter().take(PUSHES_MAX).map(accept).collect();
    let (batch, executor) = (Batch::new(blocks), executor.clone());
    let job = move || {
        let put = |(guard, earlier, mut push): (Guard, Option<Guard>, Push)| {
            let base = earlier.as_ref().map(|it| *it.root());
            batch.store(*guard.root(), base, std::mem::take(&mut push.blocks))?;
            Some((push, guard))
        };
        let stored: Vec<_> = accepted.into_iter().map(|it| put(it?)).collect();
        let is_synced = batch.sync();
        let whole = |(push, guard): (Push, Guard)| is_synced.then(|| (push, guard.whole()));
        stored.into_iter().map(|it| whole(it?)).collect()
    };
    async move { work(&*executor, WorkLane::Bulk, job).await.unwrap_or_default() }
}

/// Has the announcer look again at pushed roots whose pins have arrived: when they were stored, no claim made them
/// public.
pub(super) fn announce_committed(deps: &Deps, tracker: &PinTracker, inputs: &[Input]) {
    let desires = inputs.iter().flat_map(|input| match input {
        Input::Desired(desire) => std::slice::from_ref(desire),
        Input::View { desires, .. } => desires.as_slice(),
        _ => &[],
    });
    for desire in desires.filter(|it| tracker.pushed_after(&it.cid).is_some()) {
        deps.holdings.changes.mark(&desire.cid);
    }
}

/// Voids the receipts of the pushes up to a log index. Returns the index of that command, once the view has it.
pub(super) async fn void(deps: &Deps, through: u64) -> Option<u64> {
    let response = match deps.guide.for_leader(0).filter(|master| *master != deps.node) {
        Some(master) => deps
            .guide
            .ask(master, &Request::VoidReceipts { through }, 2 * VOID_WITHIN)
            .await
            .ok()?,
        None => commit_void(&deps.coordination, deps.node, through).await,
    };
    let Response::Proposed(outcomes) = response else { return None };
    let index = outcomes.first()?.index()?;
    let seen = async {
        while deps.view.read(View::index) < index {
            tokio::time::sleep(VIEW_POLL_INTERVAL).await;
        }
        index
    };
    tokio::time::timeout(VOID_WITHIN, seen).await.ok()
}

/// A master's answer to [`Request::VoidReceipts`].
pub(crate) async fn commit_void(
    coordination: &ActorRef<Coordination>,
    holder: NodeId,
    through: u64,
) -> Response {
    let submit = Submit::new(Op::VoidReceipts { through }, VOID_WITHIN).of(holder);
    match coordination.ask_within(submit, 2 * VOID_WITHIN).await {
        Ok(Ok(outcome)) => Response::Proposed(vec![outcome]),
        Ok(Err(error)) => Response::Unavailable { reason: error.to_string() },
        Err(error) => Response::Unavailable { reason: error.to_string() },
    }
}
