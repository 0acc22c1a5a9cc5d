//! Adding: import, pin, wait for the copies.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, CidRequest, Line, PinAddRequest, PinInfo, PinStatusKind, PinWaitRequest,
    PinsStatusRequest,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_store::blocks::LeaseId;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::proofs::Shown;
use super::refusals::{DISK_FAILED, check_own, check_reserved, lease_failure};
use super::replica_progress::Estimate;
use super::{Caller, Operations, busy, failure};
use ipfs_kit_actors::api::{Ack, AddEvent, AddOptions, Added, Failure, ImportError, ImportSource};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::{Import, Imported};
use ipfs_kit_actors::content::leases::{Flight, LeaseVerdict, grace_deadline, lease_import};
use ipfs_kit_actors::pins::pin_news::Waiting;
use ipfs_kit_actors::ports::{WorkLane, work};

pub(super) mod options;

use options::{check_unpinned, wrapped};

/// An import has no deadline of its own; whoever waits for it decides.
const IMPORT_DEADLINE: Duration = Duration::from_secs(30 * 24 * 3600);
/// Pause after a look at the copies that nobody answered.
const LOOK_AGAIN: Duration = Duration::from_millis(500);
/// Leases whose holders are asked at once.
const JUDGED_AT_ONCE: usize = 16;
/// How long an unanswered look is tried again before the add gives up waiting.
const LOOK_PATIENCE: Duration = Duration::from_secs(60);

impl Operations {
    /// Imports a tree and, in a cluster, pins it; see `api::Node::add` for what it promises.
    pub async fn add(
        &self,
        source: Box<dyn ImportSource>,
        options: AddOptions,
        events: mpsc::Sender<AddEvent>,
        caller: Caller,
    ) -> Result<Added, Failure> {
        let (imported, flight) = self.import(source, &options, &events).await?;
        if options.only_hash {
            return Ok(added(&imported, &Kept::default()));
        }
        if options.pin == Some(false) {
            // `store.gc` ends the grace period, but must not break a caller that pins or links the root next.
            self.lease(&imported.root).await?;
            return Ok(added(&imported, &Kept::default()));
        }
        self.keep_imported(&imported, flight, &options, &events, caller).await
    }

    /// The first half of an add. Nothing is collected until the flight ends.
    pub(super) async fn import(
        &self,
        source: Box<dyn ImportSource>,
        options: &AddOptions,
        events: &mpsc::Sender<AddEvent>,
    ) -> Result<(Imported, Flight), Failure> {
        check_unpinned(options)?;
        let (plan, source) = (self.plan(options)?, wrapped(source, options)?);
        if self.parts.cluster.is_none() {
            let copies = options.replicas_max.or(options.replicas_min);
            let ends = options.expires_in_ms.is_some();
            check_own(&options.name, &options.metadata, copies, ends, &options.constraint)?;
        }
        if !options.only_hash && options.pin != Some(false) {
            // Before anything is read and stored for nothing.
            check_reserved(&options.metadata)?;
            self.check_quorum()?;
            let replicas = options.replicas_max.or(options.replicas_min);
            self.check_remotes_of_add(&options.metadata, replicas).await?;
        }
        let flight = self.parts.flights.begin();
        let import = Import { source, plan, events: events.clone() };
        let imported = self.parts.ipfs.ask_within(import, IMPORT_DEADLINE).await;
        let imported = imported.map_err(|e| busy(&e))?.map_err(|error| import_failure(&error))?;
        Ok((imported, flight))
    }

    /// The second half.
    pub(super) async fn keep_imported(
        &self,
        imported: &Imported,
        flight: Flight,
        options: &AddOptions,
        events: &mpsc::Sender<AddEvent>,
        caller: Caller,
    ) -> Result<Added, Failure> {
        let wish = PinAddRequest {
            source: options.source,
            name: options.name.clone(),
            metadata: options.metadata.clone(),
            size_bytes: Some(imported.bytes),
            kind: imported.kind,
            replicas_min: options.replicas_min,
            replicas_max: options.replicas_max,
            expires_in_ms: options.expires_in_ms,
            constraint: options.constraint.clone(),
            ..PinAddRequest::of(imported.root.clone())
        };
        let kept = self.keep(vec![wish], options.ack, flight, events, caller).await?;
        let kept = kept.first().cloned().unwrap_or_default();
        Ok(added(imported, &kept))
    }

    /// Pins roots whose blocks are all here and durable. All of them are leased before the first is
    /// pinned, and a lease ends when its pin can do without. After an error the pins that are committed
    /// stay, and the store's shell looks after the leases.
    pub(super) async fn keep(
        &self,
        mut wishes: Vec<PinAddRequest>,
        ack: Ack,
        flight: Flight,
        events: &mpsc::Sender<AddEvent>,
        caller: Caller,
    ) -> Result<Vec<Kept>, Failure> {
        let mut leases = Vec::new();
        if self.parts.cluster.is_none() {
            for wish in &mut wishes {
                self.check_not_denied(&wish.cid)?;
                let (metadata, replicas) =
                    (std::mem::take(&mut wish.metadata), wish.replicas_max.or(wish.replicas_min));
                wish.metadata = self.own_remote_marks(metadata, false, true, replicas)?;
            }
        }
        for wish in &wishes {
            leases.push(self.lease(&wish.cid).await?);
        }
        let Some(cluster) = self.parts.cluster.clone() else {
            let mut kept = Vec::new();
            for wish in wishes {
                // Whoever gave the wish has put or looked at every block during the flight.
                let guard = self.parts.guards.guard(wish.cid.to_cid());
                let dropped = self.standalone_dropped(&wish, caller).await?;
                self.hold_for(guard.imported(&flight), wish, caller).await?;
                kept.push(Kept { copies: 1, needed: 1, dropped, ..Kept::default() });
            }
            for lease in leases {
                self.release(lease).await;
            }
            return Ok(kept);
        };
        let mut pins = Vec::new();
        for wish in wishes {
            // Before the first copies can be there.
            let news = cluster.pin_news.wait_for(&wish.cid);
            let claim = Awaited {
                owner: self.owner(caller)?,
                source: wish.source,
                name: wish.name.clone(),
                news,
            };
            let is_archived = wish.replicas_max.or(wish.replicas_min) == Some(0);
            let pin = self
                .put_claim(PinAddRequest { origin: Some(cluster.node), ..wish }, caller)
                .await?;
            claim.news.knows(pin.revision);
            // A slow listener misses a step, not the result.
            let _ = events.try_send(AddEvent::Committed { index: pin.revision });
            pins.push((pin, claim, is_archived));
        }
        // From here on the pins speak for the leases.
        drop(flight);
        let mut kept = Vec::new();
        for ((pin, claim, is_archived), lease) in pins.into_iter().zip(leases) {
            let mut one = self.wait_until_kept(pin.clone(), &claim, lease, ack, events).await?;
            if is_archived && ack == Ack::Replicated {
                self.wait_until_archived(pin, (claim.owner, &claim.name), events).await?;
                (one.copies, one.unverified, one.needed) = (0, 0, 0);
            }
            kept.push(one);
        }
        Ok(kept)
    }

    /// Waits for the replicas that `ack` asks for, and ends the lease if the pin can do without it.
    async fn wait_until_kept(
        &self,
        pin: PinInfo,
        claim: &Awaited,
        lease: LeaseId,
        ack: Ack,
        events: &mpsc::Sender<AddEvent>,
    ) -> Result<Kept, Failure> {
        let (index, dropped) = (Some(pin.revision), pin.dropped.clone());
        // Now, because later looks at the pin include the claims that the caller may not see.
        let claims_beside = pin.claim_count.saturating_sub(1);
        let (pin, shown) = match ack {
            Ack::Replicated => self.wait_for_true_copies(pin, claim, events).await?,
            Ack::Local if pin.durable_copies() == 0 => (pin, Shown::NotAll(0)),
            Ack::Local => {
                let shown = self.holders_show(&pin).await;
                (pin, shown)
            }
        };
        // With no copy so far, or none that was shown, the lease stays until there is one, see the store's shell.
        if shown == Shown::All {
            self.release(lease).await;
        }
        let (copies, (_, needed, _)) = (pin.durable_copies(), claim.stands(&pin));
        let unverified = match shown {
            Shown::All => 0,
            Shown::NotAll(count) => count,
            // Only with `Ack::Local`, which does not wait for the replacement.
            Shown::Untrue => 1,
        };
        Ok(Kept { copies, unverified, needed, index, claims_beside, dropped })
    }

    /// What the leases of some roots are good for, in their order.
    pub(super) async fn judge(&self, roots: Vec<Cid>) -> Vec<LeaseVerdict> {
        let count = roots.len();
        let pins = roots.into_iter().map(|cid| CidRequest { cid }).collect();
        match self.ask::<ops::PinsStatus>(PinsStatusRequest { pins }).await {
            Ok(looked) if looked.items.len() == count => {
                let judged = looked.items.into_iter().map(|line| self.judge_lease(line));
                stream::iter(judged).buffered(JUDGED_AT_ONCE).collect().await
            }
            Ok(_) | Err(_) => vec![LeaseVerdict::Needed; count],
        }
    }

    async fn judge_lease(&self, line: Line<PinInfo>) -> LeaseVerdict {
        match line {
            // A standalone node has a pin only once it holds it.
            Line::Done(pin)
                if self.parts.cluster.is_none()
                    || (pin.durable_copies() >= pin.replicas_min
                        && self.holders_show(&pin).await == Shown::All) =>
            {
                // The replicas of a direct pin lack the children, for which a recursive claim may still be committed.
                if pin.direct { LeaseVerdict::NoPin } else { LeaseVerdict::Done }
            }
            Line::Failed { error } if error.code == Code::NotFound => LeaseVerdict::NoPin,
            Line::Done(_) | Line::Failed { .. } => LeaseVerdict::Needed,
        }
    }

    /// Waits until the minimum of copies is durable and no holder has been found without what it reports.
    pub(super) async fn wait_for_true_copies(
        &self,
        mut pin: PinInfo,
        claim: &Awaited,
        events: &mpsc::Sender<AddEvent>,
    ) -> Result<(PinInfo, Shown), Failure> {
        loop {
            pin = self.wait_for_copies(pin, claim, events).await?;
            let shown = self.holders_show(&pin).await;
            if shown != Shown::Untrue {
                return Ok((pin, shown));
            }
            pin = self.ask::<ops::PinStatus>(CidRequest { cid: pin.cid }).await?;
        }
    }

    /// Waits until the minimum of copies is durable, or until it can't be any more.
    async fn wait_for_copies(
        &self,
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
                return Err(replication_failure(&pin));
            }
            let known = PinWaitRequest::after(&pin);
            let changed = tokio::select! {
                biased;
                changed = self.pin_change(&known, Instant::now(), &claim.news, pin.clone()) => changed,
                () = events.closed() => {
                    let message = "the caller stopped waiting for the replicas";
                    return Err(failure(Code::Cancelled, message.into()));
                }
                never = self.report_transfer(&pin, (copies, needed), &mut estimate, events) => match never {},
            };
            match changed {
                Ok(now) => {
                    answered = Instant::now();
                    pin = now;
                }
                Err(failure)
                    if failure.code.is_retryable() && answered.elapsed() < LOOK_PATIENCE =>
                {
                    tokio::time::sleep(LOOK_AGAIN).await;
                }
                Err(failure) => return Err(failure),
            }
        }
    }

    /// Until when blocks that are uploaded now without a pin are kept.
    pub(super) fn grace_deadline(&self) -> Option<u64> {
        grace_deadline(self.parts.clock.wall_ms(), self.parts.gc_grace_ms)
    }

    pub(super) async fn lease(&self, root: &Cid) -> Result<LeaseId, Failure> {
        let (blocks, root) = (self.parts.blocks.clone(), root.to_cid());
        let job = move || lease_import(&blocks, &root);
        let leased = work(&*self.parts.executor, WorkLane::Files, job).await;
        let stopping = |_| failure(Code::Busy, "the node is stopping".into());
        leased.map_err(stopping)?.map_err(|error| lease_failure(&error))
    }

    async fn release(&self, lease: LeaseId) {
        let blocks = self.parts.blocks.clone();
        let job = move || blocks.release_lease(lease);
        if let Ok(Err(reason)) = work(&*self.parts.executor, WorkLane::Files, job).await {
            tracing::warn!(%reason, "an import's lease stays until it is looked at again");
        }
    }
}

/// A claim whose copies are waited for.
pub(super) struct Awaited {
    pub(super) owner: Owner,
    pub(super) source: Source,
    pub(super) name: String,
    pub(super) news: Waiting,
}

impl Awaited {
    /// Durable copies that count for it, the fewest that satisfy it, and how it is; others may want more.
    fn stands(&self, pin: &PinInfo) -> (u16, u16, PinStatusKind) {
        match pin.claim_from(self.owner, self.source, &self.name) {
            Some(claim) => (claim.copies, claim.replicas_min, claim.status),
            None => (pin.durable_copies(), pin.replicas_min, pin.status),
        }
    }
}

/// A root that is pinned.
#[derive(Clone, Debug, Default)]
pub(super) struct Kept {
    pub(super) copies: u16,
    /// How many of `copies` are on holders that did not prove possession.
    pub(super) unverified: u16,
    /// The claim's minimum number of replicas.
    pub(super) needed: u16,
    /// `None` without a cluster.
    pub(super) index: Option<u64>,
    /// Claims of others on the same root.
    pub(super) claims_beside: u64,
    /// See [`PinInfo::dropped`].
    pub(super) dropped: Vec<String>,
}

fn added(imported: &Imported, kept: &Kept) -> Added {
    Added {
        root: imported.root.clone(),
        files: imported.files,
        directories: imported.directories,
        symlinks: imported.symlinks,
        bytes: imported.bytes,
        blocks: imported.blocks,
        copies: kept.copies,
        unverified: kept.unverified,
        needed: kept.needed,
        index: kept.index,
        claims_beside: kept.claims_beside,
        dropped: kept.dropped.clone(),
    }
}

fn replication_failure(pin: &PinInfo) -> Failure {
    let reasons: Vec<String> = pin
        .replicas
        .iter()
        .filter_map(|replica| match &replica.state {
            ReplicaState::Failed { reason } => Some(format!("{}: {reason}", replica.node)),
            _ => None,
        })
        .collect();
    let message = format!(
        "the pin is committed, but replication failed on every holder; {} of {} \
         replicas exist ({})",
        pin.durable_copies(),
        pin.replicas_min,
        reasons.join("; ")
    );
    failure(Code::Replication, message)
        .hint("the cluster keeps retrying at a low rate; `pin.status` shows the progress")
}

pub(super) fn import_failure(error: &ImportError) -> Failure {
    let message = with_causes(error);
    match error {
        ImportError::Read { .. } => failure(Code::Read, message)
            .hint("nothing was pinned; add again once the file can be read"),
        ImportError::Invalid { .. } => failure(Code::InvalidTree, message)
            .hint(format!("nothing was added; rename it, or {}", Step::LeaveOut)),
        ImportError::Store { code: Code::Full, .. } => failure(Code::Full, message).hint(
            "unpin something, free disk space, or change storage.max or \
                 storage.reserve; nothing was pinned",
        ),
        ImportError::Store { code, .. } => failure(*code, message).hint(DISK_FAILED),
        ImportError::Cancelled => failure(Code::Cancelled, message),
    }
}
