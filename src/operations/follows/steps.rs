//! Carries out the steps of a follow. Fetching happens outside the lock, so each step is checked again under it.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::following::row::Follow;
use ipfs_kit_core::following::{Replication, Step, Versions};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, Handles, PinAddRequest, PinRmRequest};
use ipfs_kit_core::placement::Fleet;
use ipfs_kit_core::records::{Records, TableId};

use crate::refusals::{check_own, check_pinnable};
use crate::{Caller, Operations};

/// How often rows and claims are read while there are follows. These reads are local.
pub(super) const POLL: Duration = Duration::from_secs(1);

impl Operations {
    /// This node, with commands that are not forwarded: a former leader's step must not arrive after its successor's.
    pub(super) fn follow_caller(&self) -> Caller {
        Caller { is_elsewhere: true, ..self.local_caller() }
    }

    /// The tables as this master or standalone node has applied them, without asking a quorum.
    pub(super) fn applied_records<R>(&self, look: impl FnOnce(Records<'_>) -> R) -> R {
        match self.parts.consensus() {
            Some(consensus) => consensus.state.read(|state| look(state.records())),
            None => self.parts.records.read(look),
        }
    }

    /// `None` also for a row that this binary can't read, which it must not act on.
    pub(super) fn applied_follow(&self, path: &str) -> Option<Follow> {
        let row = self.applied_records(|it| it.get(TableId::FOLLOWS, path).cloned())?;
        Follow::decode(&row.value).ok()
    }

    /// The state of one of a follow's versions. On a standalone node, any recursive pin of the root counts.
    pub(super) async fn replication(
        &self,
        follow: &Follow,
        cid: Option<&Cid>,
    ) -> Result<Replication, Failure> {
        let Some(cid) = cid else { return Ok(Replication::Absent) };
        if let Some(consensus) = self.parts.consensus() {
            let name = follow.claim_name();
            return Ok(consensus.state.read(|state| Replication::of(state, cid, &name)));
        }
        let is_pinned = self.recursive_pin_name(cid).await?.is_some();
        Ok(if is_pinned { Replication::Complete } else { Replication::Absent })
    }

    /// Refuses what `pin.add` would refuse.
    pub(super) fn check_followed_pin(&self, pin: PinAddRequest) -> Result<(), Failure> {
        self.check_not_denied(&pin.cid)?;
        let Some(consensus) = self.parts.consensus() else {
            let replicas = pin.replicas_max.or(pin.replicas_min);
            check_own(&pin.name, &pin.metadata, replicas, false, &pin.constraint)?;
            return check_pinnable(&pin.cid);
        };
        let (now_ms, avoid) = (self.parts.now_committed_ms(), self.passed_over());
        consensus.state.read(|state| {
            let fleet = Fleet::of(state);
            self.plan_upsert(pin, (Owner::Cluster, None), (state, &fleet), (now_ms, &avoid))
                .map(drop)
        })
    }

    /// On a standalone node, makes a version complete. In a cluster its holders do that, and this returns `None`.
    pub(super) async fn fetch_version(
        &self,
        follow: &Follow,
        cid: &Cid,
    ) -> Result<Option<Whole>, Failure> {
        if self.parts.cluster.is_some() {
            return Ok(None);
        }
        self.check_not_denied(cid)?;
        check_pinnable(cid)?;
        self.fetch_whole(cid, &follow.pin(cid.clone()).metadata).await.map(Some)
    }

    /// Pins with the result of [`Operations::fetch_version`].
    pub(super) async fn claim_version(
        &self,
        pin: PinAddRequest,
        whole: Option<Whole>,
    ) -> Result<(), Failure> {
        if let Some(whole) = whole {
            return self.hold_unless_pinned(pin, whole).await;
        }
        self.protect_root(pin.cid.to_cid()).await?;
        let caller = self.follow_caller();
        <Self as Handles<ops::PinAdd, Caller>>::handle(self, pin, caller).await.map(drop)
    }

    async fn release_version(&self, follow: &Follow, cid: &Cid) -> Result<(), Failure> {
        if self.parts.cluster.is_none() {
            return self.release_own(follow, cid).await;
        }
        if self.replication(follow, Some(cid)).await? == Replication::Absent {
            return Ok(());
        }
        let request = PinRmRequest {
            name: Some(follow.claim_name()),
            source: Some(Source::Follow),
            ..PinRmRequest::of(cid.clone())
        };
        let caller = self.follow_caller();
        <Self as Handles<ops::PinRm, Caller>>::handle(self, request, caller).await.map(drop)
    }

    async fn steps_of(&self, follow: &Follow) -> Result<Vec<Step>, Failure> {
        let current = self.replication(follow, follow.versions.current()).await?;
        let pending = self.replication(follow, follow.versions.pending()).await?;
        Ok(follow.versions.steps(current, pending))
    }

    /// Takes steps until none is left, or until all that are left have failed.
    pub(super) async fn advance_follow(&self, path: &str) -> Result<(), Failure> {
        'next: while let Some(follow) = self.applied_follow(path) {
            let mut failed = None;
            for step in self.steps_of(&follow).await? {
                // Boxed, so that an idle follow does not carry a large future.
                match Box::pin(self.take_step(path, &follow, &step)).await {
                    Ok(()) => continue 'next,
                    Err(error) => failed = failed.or(Some(error)),
                }
            }
            return failed.map_or(Ok(()), Err);
        }
        Ok(())
    }

    /// Succeeds without effect if the step is no longer due.
    async fn take_step(&self, path: &str, known: &Follow, step: &Step) -> Result<(), Failure> {
        let whole = match step {
            Step::Release(_) => None,
            // Also before a promotion, because a pin that was already here may have lost blocks.
            Step::Pin(cid) | Step::Promote(cid) | Step::Keep(cid) => tokio::select! {
                biased;
                fetched = self.fetch_version(known, cid) => fetched?,
                () = self.versions_change(path, &known.versions) => return Ok(()),
            },
        };
        let _lock = self.follow_lock.lock().await;
        let Some((old, revision)) = self.stored_follow(path).await? else { return Ok(()) };
        if !self.steps_of(&old).await?.contains(step) {
            return Ok(());
        }
        match step {
            Step::Pin(cid) => self.claim_version(old.pin(cid.clone()), whole).await?,
            Step::Promote(cid) => tracing::info!(%path, %cid, "a followed path has a new version"),
            Step::Release(cid) => self.release_version(&old, cid).await?,
            Step::Keep(cid) => {
                let pin = PinAddRequest { name: old.kept_name(), ..old.pin(cid.clone()) };
                match whole {
                    Some(whole) => self.keep_own(pin, whole).await?,
                    None => self.claim_version(pin, None).await?,
                }
            }
        }
        let mut follow = old.clone();
        follow.versions.done(step);
        follow.pin_error = None;
        if follow == old {
            return Ok(());
        }
        self.save_follow(path, &follow, revision, self.follow_caller()).await
    }

    /// Ends when the follow has other versions, so that an obsolete fetch does not delay the next one.
    async fn versions_change(&self, path: &str, known: &Versions) {
        while self.applied_follow(path).is_some_and(|it| it.versions == *known) {
            tokio::time::sleep(POLL).await;
        }
    }
}
