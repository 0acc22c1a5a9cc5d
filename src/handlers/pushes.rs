//! Small writes in one commit: the leader pushes the blocks to their holders, and commits their receipts with the claim.
//!
//! It reports no reasons. Whatever it declines is repeated as a lease, a pin and a fetch, which do.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::pushed;
use ipfs_kit_actors::pins::pusher::{PUSH_WITHIN, PushTo};
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::command::{Op, Outcome, Pushed, PushedWrite};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits::PUSH_BYTES_MAX;
use ipfs_kit_core::ops::{
    self, Handles, PinAddRequest, PinInfo, PinPushRequest, PinPushed, PushedBlocks,
};
use ipfs_kit_core::proto::Push;
use ipfs_kit_core::records::offers::fence;
use ipfs_kit_core::state::ClusterState;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout_at};

use crate::deny::check_not_denied;
use crate::pins::{Claimant, PassedOver, committed_pin, passed_over, plan_upsert};
use crate::private::pins::relate;
use crate::quotas::measure_for_caller;
use crate::remote_claims::check_before_pinning;
use crate::{Caller, Context};

/// Holders beyond the minimum may take four times as long, within these limits. A late one costs a log entry.
const LATE_MIN: Duration = Duration::from_millis(10);
const LATE_MAX: Duration = Duration::from_millis(200);

/// Whether this node can push a caller's writes. An offer must consist of one command.
pub fn may_push(ctx: &Context, caller: Caller) -> bool {
    ctx.standalone.is_none() && ctx.level().has(Feature::Pushes) && caller.offer().is_none()
}

/// Pins content that is stored here, with its minimum of replicas. `None` if nothing was done.
pub(crate) async fn push_pin(
    ctx: &Context,
    pin: &PinAddRequest,
    caller: Caller,
) -> Result<Option<PinInfo>, Failure> {
    if !may_push(ctx, caller)
        || pin.size_bytes > Some(PUSH_BYTES_MAX as u64)
        || ctx.view().read(|view| view.pins().contains_key(&pin.cid))
    {
        return Ok(None);
    }
    let (store, root) = (ctx.blocks.clone(), pin.cid.to_cid());
    let Ok(Some(blocks)) =
        work(&*ctx.executor, WorkLane::Bulk, move || pushed::read(&store, root)).await
    else {
        return Ok(None);
    };
    Ok(ctx.ask_for::<ops::PinPush>(PinPushRequest { pin: pin.clone(), blocks }, caller).await?.pin)
}

/// On the leader: whether a write has taken effect. If not, it never will, even if its request is repeated.
pub async fn commit_pushed(
    ctx: &Context,
    plan: impl FnOnce(&ClusterState, u64, &PassedOver) -> Result<PushedWrite, Failure>,
    blocks: PushedBlocks,
    caller: Caller,
) -> Result<bool, Failure> {
    ctx.cluster.right_of_way.note_waiter();
    measure_for_caller(ctx, caller).await;
    let _time_base = ctx.time_base.read().await;
    let (now_ms, avoid) = (ctx.now_committed_ms(), passed_over(ctx));
    let planned = ctx.consensus().state.read(|state| {
        let write = plan(state, now_ms, &avoid)
            .ok()
            .filter(|it| blocks.is_small() && state.admits_push(it))?;
        let spec = &write.placed().spec;
        let (earlier, is_files) = match &write {
            PushedWrite::Pin(..) => (None, false),
            PushedWrite::Files(_, swap) => {
                (state.namespace(swap.owner).ok()?.root().cloned(), true)
            }
        };
        let expires_ms = spec.expires_ms.filter(|_| !is_files);
        Some((
            Push {
                root: spec.cid.clone(),
                after: state.index(),
                earlier,
                is_files,
                expires_ms,
                blocks,
            },
            write,
        ))
    });
    let op = match planned {
        Some((push, write)) => {
            let (after, placed) = (push.after, write.placed());
            let holders =
                placed.holders.iter().copied().filter(|node| !avoid.contains(*node)).collect();
            let receipts = collect_receipts(
                ctx,
                push,
                holders,
                placed.spec.replicas_min.into(),
                caller.member,
            )
            .await;
            Op::Pushed(Box::new(Pushed { after, receipts, author: ctx.author(caller), write }))
        }
        None => fence(caller.member),
    };
    Ok(matches!(ctx.outcome_of(op, caller).await?, Outcome::Each { .. }))
}

async fn collect_receipts(
    ctx: &Context,
    push: Push,
    holders: Vec<NodeId>,
    needed: usize,
    origin: NodeId,
) -> Vec<NodeId> {
    let (mut stored, mut open) = (Vec::new(), holders.len());
    let (receipts, mut answers) = mpsc::channel(open.max(1));
    if open < needed || ctx.cluster.pusher.tell(PushTo { holders, origin, push, receipts }).is_err()
    {
        return stored;
    }
    let begun = Instant::now();
    let mut until = begun + PUSH_WITHIN;
    while open > 0
        && stored.len() + open >= needed
        && let Ok(Some((holder, is_stored))) = timeout_at(until, answers.recv()).await
    {
        open -= 1;
        stored.extend(is_stored.then_some(holder));
        if stored.len() >= needed {
            until = until.min(Instant::now() + (3 * begun.elapsed()).clamp(LATE_MIN, LATE_MAX));
        }
    }
    stored
}

impl Handles<ops::PinPush, Caller> for Context {
    async fn handle(
        &self,
        PinPushRequest { mut pin, blocks }: PinPushRequest,
        caller: Caller,
    ) -> Result<PinPushed, Failure> {
        relate(self, &mut pin, caller).await?;
        let cid = pin.cid.clone();
        check_not_denied(self, &cid)?;
        check_before_pinning(self, &pin).await?;
        let claimant = Claimant::of(self, caller)?;
        let plan = |state: &ClusterState, now_ms, avoid: &PassedOver| {
            let upsert =
                plan_upsert(self, pin, claimant, (state, &avoid.fleet(state)), (now_ms, avoid))?;
            Ok(PushedWrite::Pin(claimant.owner, upsert))
        };
        let is_committed = commit_pushed(self, plan, blocks, caller).await?;
        Ok(PinPushed { pin: is_committed.then(|| committed_pin(self, &cid, caller)).transpose()? })
    }
}
