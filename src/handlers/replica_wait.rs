//! Waiting for the replicas of a claim that has just been committed.

use std::time::Duration;

use ipfs_kit_actors::api::{AddEvent, Failure};
use ipfs_kit_actors::pins::pin_news::Waiting;
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, BuildLimit, CidRequest, PinInfo, PinStatusKind, PinWaitRequest};
use ipfs_kit_core::pin::ReplicaState;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::pins::pin_change;
use crate::proofs::{Shown, holders_show};
use crate::replica_progress::{Estimate, report_transfer};
use crate::{Context, failure};

/// Pause after a look at the copies that nobody answered.
const LOOK_AGAIN: Duration = Duration::from_millis(500);

/// How long an unanswered look is tried again before the add gives up waiting.
const LOOK_PATIENCE: Duration = Duration::from_secs(60);

/// A claim whose copies are waited for.
pub struct Awaited {
    pub owner: Owner,
    pub source: Source,
    pub name: String,
    pub news: Waiting,
}

impl Awaited {
    /// Durable copies that count for it, the fewest that satisfy it, and how it is; others may want more.
    pub(crate) fn stands(&self, pin: &PinInfo) -> (u16, u16, PinStatusKind) {
        match pin.claim_from(self.owner, self.source, &self.name) {
            Some(claim) => (claim.copies, claim.replicas_min, claim.status),
            None => (pin.durable_copies(), pin.replicas_min, pin.status),
        }
    }
}

/// Waits until the minimum of copies is durable and no holder has been found without what it reports.
pub async fn wait_for_true_copies(
    ctx: &Context,
    mut pin: PinInfo,
    claim: &Awaited,
    events: &mpsc::Sender<AddEvent>,
) -> Result<(PinInfo, Shown), Failure> {
    loop {
        pin = wait_for_copies(ctx, pin, claim, events).await?;
        let shown = holders_show(ctx, &pin).await;
        if shown != Shown::Untrue {
            return Ok((pin, shown));
        }
        pin = ctx.ask::<ops::PinStatus>(CidRequest { cid: pin.cid }).await?;
    }
}

/// Waits until the minimum of copies is durable, or until it can't be any more.
pub(crate) async fn wait_for_copies(
    ctx: &Context,
    mut pin: PinInfo,
    claim: &Awaited,
    events: &mpsc::Sender<AddEvent>,
) -> Result<PinInfo, Failure> {
    let (mut told, mut estimate) = (None, Estimate::default());
    let mut answered = Instant::now();
    loop {
        let (copies, needed, status) = claim.stands(&pin);
        if told != Some(copies) {
            told = Some(copies);
            let event = AddEvent::Replicated { copies, needed, bytes: None, total_bytes: None };
            let _ = events.try_send(event);
        }
        if copies >= needed {
            return Ok(pin);
        }
        if status == PinStatusKind::Failed {
            return Err(replication_failure(&pin, claim.owner));
        }
        let known = PinWaitRequest::after(&pin);
        let changed = tokio::select! {
            biased;
            changed = pin_change(ctx, &known, Instant::now(), &claim.news, pin.clone()) => changed,
            () = events.closed() => {
                let message = "the caller stopped waiting for the replicas";
                return Err(failure(Code::Cancelled, message.into()));
            }
            never = report_transfer(ctx, &pin, (copies, needed), &mut estimate, events) => match never {},
        };
        match changed {
            Ok(now) => {
                answered = Instant::now();
                pin = now;
            }
            Err(failure) if failure.code.is_retryable() && answered.elapsed() < LOOK_PATIENCE => {
                tokio::time::sleep(LOOK_AGAIN).await;
            }
            Err(failure) => return Err(failure),
        }
    }
}

/// Why a pin has failed: what has stopped its layout, or else its holders.
pub(crate) fn failure_reasons(pin: &PinInfo) -> String {
    let of_holders = pin.replicas.iter().filter_map(|replica| match &replica.state {
        ReplicaState::Failed { reason } => Some(format!("{}: {reason}", replica.node)),
        _ => None,
    });
    let of_layout = pin.layouts.iter().find_map(|it| it.error.clone());
    of_layout.unwrap_or_else(|| Vec::from_iter(of_holders).join("; "))
}

fn replication_failure(pin: &PinInfo, owner: Owner) -> Failure {
    let reasons = failure_reasons(pin);
    let message = match pin.layouts.iter().find(|it| it.error.is_some()) {
        // The root is only staged, so it expires.
        Some(layout) if owner == Owner::Files => {
            let (code, hint) = match layout.exceeded {
                Some(BuildLimit::Quota) => (Code::Quota, "remove files, or ask for a larger quota"),
                Some(BuildLimit::Space) => (
                    Code::Full,
                    "add workers, or remove files, whose space is free within 10 minutes",
                ),
                None => (Code::Unavailable, "`status` shows whether the workers are up"),
            };
            let root = pin.cid.public();
            return failure(code, format!("the new root {root} could not be stored ({reasons})"))
                .hint(format!("nothing was changed; {hint}"));
        }
        Some(_) => format!("the pin is committed, but its parts could not be made ({reasons})"),
        None => format!(
            "the pin is committed, but replication failed on the remaining holders; {} of {} \
             replicas exist ({reasons})",
            pin.durable_copies(),
            pin.replicas_min,
        ),
    };
    failure(Code::Replication, message)
        .hint("the cluster keeps retrying at a low rate; `pin.status` shows the progress")
}
