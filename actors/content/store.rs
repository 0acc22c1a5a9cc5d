//! StoreActor: keeps the block store in order. It collects what nobody is asked to hold any more, reads again
//! what is held, and measures what is used.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::ops::CollectReport;
use ipfs_kit_core::proto::Usage;
use ipfs_kit_core::replicas::pin_tracker::Held;
use ipfs_kit_store::blocks::{BlockStore, Lease, LeaseId};
use ipfs_kit_store::raft_log::RaftLog;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::content::guard::Guards;
use crate::content::holdings::{Holdings, is_in_view};
use crate::content::leases::{
    Flights, LeaseJudge, LeaseVerdict, is_unpinned, leased_import, leased_pin,
};
use crate::planted::PlantedBugs;
use crate::ports::{Executor, WorkLane, work};
use crate::service::backoff;
use crate::shared::{Shared, SharedView};
use crate::supervision::{Answer, Ctx, supervised};

mod collect;
mod mark;
mod pacing;
pub mod scrub;
#[cfg(test)]
mod tests;

pub use collect::CollectError;
use collect::{Begun, Kept, Outcome};
use pacing::Pacing;

/// Between two measurements of what is used.
const MEASURE: Duration = Duration::from_secs(1);
/// Between two searches for deleted segments, in a store without `storage.dirs`.
const PROBE: Duration = Duration::from_secs(5);
const LOSS_CHECK_MAX: Duration = Duration::from_secs(300);
/// Between two looks at the leases of imports.
const REVIEW: Duration = Duration::from_secs(5);
/// How long a root must be no pin before its lease ends: longer than any node goes on with a command
/// that nobody waits for (20 s at the user's node, then 30 s at the one that it was passed on to).
const ABSENT_FOR: Duration = Duration::from_secs(90);
/// Leases whose roots are asked after together.
const JUDGED_AT_ONCE: usize = 256;
const RETAINED_PER_REVIEW: usize = 8_192;

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// This node.
    pub node: ipfs_kit_core::id::NodeId,
    /// The block store.
    pub blocks: BlockStore,
    /// Records of what is held.
    pub holdings: Holdings,
    /// What this node is asked to hold.
    pub view: SharedView,
    /// Imports under way.
    pub flights: Flights,
    /// What is about to be held.
    pub guards: Guards,
    /// Runs the blocking parts.
    pub executor: Arc<dyn Executor>,
    /// Between two collections.
    pub gc: Duration,
    /// Checks of everything that is stored.
    pub scrub: scrub::Deps,
    /// What is used; shown to users and in heartbeats.
    pub usage: Shared<Usage>,
    /// The raft log, whose health is watched here as well.
    pub log: Arc<RaftLog>,
    /// Ends the node, since nobody knows what is durable: told what failed.
    pub disk_failed: Arc<dyn Fn(String) + Send + Sync>,
    /// Hears of held roots below which something is missing.
    pub damaged: Arc<dyn Fn(Vec<ipfs_kit_core::id::Cid>) + Send + Sync>,
    /// Says whether an import's lease is still needed; set once the node is wired.
    pub judge_lease: Shared<Option<LeaseJudge>>,
    /// None outside the simulator.
    pub bugs: PlantedBugs,
}

/// See the module.
pub struct StoreActor {
    deps: Deps,
    collecting: bool,
    /// Queues collections and removals, since the store allows one at a time. Blocking jobs hold it, because they outlive
    /// a cancelled request.
    gc_lock: Arc<Mutex<()>>,
    pacing: Pacing,
    /// A [`Collect`] has yet to be followed by a collection.
    is_wanted: bool,
    /// The markings since a disk failed, and when the next may begin.
    loss_check: (u32, Instant),
    reviewing: bool,
    /// The last retained root that was reviewed.
    reviewed_to: Option<ipfs_kit_core::id::Cid>,
    /// Leases whose roots are no pins.
    absent: Rc<RefCell<BTreeMap<LeaseId, Absence>>>,
    /// Why the disk took no blocks at the last look.
    trouble: Option<String>,
    /// Blocks that were known to be damaged at the last look.
    damaged: usize,
    /// What the last collection kept; nothing new to collect while it is so.
    last: Option<Kept>,
    /// `None` until it is known how far the run before was.
    scrubbing: Option<scrub::Scrubbing>,
}

/// Collects now, including unpinned blocks within their grace period, and says what that did.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "Result<CollectReport, CollectError>")]
pub struct CollectNow;

/// The same within grace periods, for a writer that needs the space of what it has passed on.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "Result<CollectReport, CollectError>")]
pub struct Reclaim;

/// Deletes one block, if nothing keeps it.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "Result<(), CollectError>")]
pub struct Remove {
    /// The block.
    pub cid: Cid,
}

/// Collects as soon as a store that is short of space would.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct Collect;

#[derive(Message)]
#[rtype(result = "()")]
struct Collected(Result<Outcome, String>);

#[derive(Message)]
#[rtype(result = "()")]
struct DirsChecked {
    has_moved: bool,
}

/// All leases were looked at, and the retained roots up to this one.
#[derive(Message)]
#[rtype(result = "()")]
struct Reviewed(Option<ipfs_kit_core::id::Cid>);

/// Discards the retained roots that are not needed, for a limited time. Returns the last one that it looked at.
async fn review_retained(
    deps: &Deps,
    judge: &LeaseJudge,
    retained: &[Held],
) -> Option<ipfs_kit_core::id::Cid> {
    let (begun, mut last) = (Instant::now(), None);
    for retained in retained.chunks(JUDGED_AT_ONCE).take_while(|_| begun.elapsed() < REVIEW) {
        let roots = Vec::from_iter(retained.iter().map(|it| it.cid.clone()));
        last = roots.last().cloned();
        let (verdicts, blocks) = (judge(roots.clone()).await, deps.blocks.clone());
        let job = move || Vec::from_iter(roots.iter().map(|it| is_gone(&blocks, &it.to_cid())));
        let gone = work(&*deps.executor, WorkLane::Files, job).await.unwrap_or_default();
        for ((held, verdict), is_gone) in retained.iter().zip(verdicts).zip(gone) {
            if is_gone || verdict != LeaseVerdict::Needed {
                // After a failure, the next review finds it again.
                drop(deps.holdings.discard_retained(held.clone()));
            }
        }
    }
    last
}

/// Whether a root block is absent and no disk can bring it back, so that retaining it keeps nothing. A disk may fail or
/// return during the read.
pub(crate) fn is_gone(blocks: &BlockStore, root: &Cid) -> bool {
    !blocks.has(*root)
        && blocks.dir_failure().is_none()
        && matches!(blocks.get(*root), Ok(None))
        && blocks.dir_failure().is_none()
}

/// A lease's root is no pin.
struct Absence {
    noticed: Instant,
    /// Since when no import could still pin it.
    since: Instant,
}

/// Whether a lease has done its duty, given when the oldest import under way began. That there is no pin is believed
/// only after a while: a command whose outcome nobody knows may be committed late.
fn is_over(
    verdict: LeaseVerdict,
    lease: &Lease,
    importing_since: Option<Instant>,
    absent: &mut BTreeMap<LeaseId, Absence>,
) -> bool {
    let over = match verdict {
        LeaseVerdict::Done => true,
        LeaseVerdict::NoPin => {
            let now = Instant::now();
            let absence = absent.entry(lease.id).or_insert(Absence { noticed: now, since: now });
            // Its own import may have yet to pin it. A later one has its own lease, but may link to what is unpinned.
            if importing_since.is_some_and(|it| it <= absence.noticed || is_unpinned(lease)) {
                absence.since = now;
            }
            now - absence.since >= ABSENT_FOR
        }
        LeaseVerdict::Needed | LeaseVerdict::BelowMinimum => false,
    };
    if over || verdict != LeaseVerdict::NoPin {
        absent.remove(&lease.id);
    }
    over
}

/// The current usage, and the number of corrupt blocks. Only the free space comes from the disk; if it cannot be
/// measured, none is reported, and the other numbers stay current.
fn measured(blocks: &BlockStore) -> (Usage, usize) {
    let stat = blocks.stat().unwrap_or_else(|reason| {
        tracing::warn!(%reason, "free disk space can't be measured; reporting none");
        blocks.stat_unmeasured()
    });
    // The file system may have less room than the limit. 0 is what a member reports before it has measured.
    let possible = stat.used_bytes + stat.free_bytes;
    let max_bytes = stat.max_bytes.map_or(possible, |limit| limit.min(possible)).max(1);
    (Usage { blocks: stat.blocks, used_bytes: stat.used_bytes, max_bytes }, stat.damaged)
}

/// Marks, then sweeps: two pieces of work, so that neither keeps others from a thread for the time of both.
async fn collect_in_steps(
    deps: Deps,
    gc_lock: Arc<Mutex<()>>,
    last: Option<Kept>,
    now_ms: u64,
    sweeps: bool,
) -> Result<Outcome, String> {
    let executor = Arc::clone(&deps.executor);
    let locked = gc_lock.lock_owned().await;
    let mark = move || (collect::mark_all(&deps, last, now_ms), locked);
    let (begun, locked) =
        work(&*executor, WorkLane::Bulk, mark).await.map_err(|error| error.to_string())?;
    match begun? {
        Begun::Marked(marked) if !sweeps => Ok(Outcome::Checked { damaged: marked.damaged }),
        Begun::Marked(marked) => {
            let sweeping = work(&*executor, WorkLane::Bulk, move || (marked.sweep(), locked));
            sweeping.await.map_err(|error| error.to_string())?.0
        }
        Begun::HeldUp { damaged } => Ok(Outcome::HeldUp { damaged }),
        Begun::NothingNew => Ok(Outcome::NothingNew),
        Begun::Busy => Ok(Outcome::Busy),
    }
}

impl StoreActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        Self {
            deps,
            collecting: false,
            gc_lock: Arc::default(),
            pacing: Pacing::new(),
            is_wanted: false,
            reviewing: false,
            reviewed_to: None,
            loss_check: (0, Instant::now()),
            absent: Rc::default(),
            trouble: None,
            damaged: 0,
            last: None,
            scrubbing: None,
        }
    }

    /// Asks after the leases of imports and of pins of what is here, and after retained replicas that are no longer assigned.
    fn review_leases(&mut self, ctx: &mut Ctx<Self>) {
        let judge = self.deps.judge_lease.read(Clone::clone);
        let Some(judge) = judge.filter(|_| !self.reviewing) else { return };
        let leases = self.deps.blocks.leases();
        let mut retained = self.deps.holdings.try_retained().unwrap_or_default();
        self.deps.view.read(|view| retained.retain(|it| is_in_view(view, it) == Some(false)));
        // In turns, so that leases do not wait behind very many.
        let start = retained.partition_point(|it| Some(&it.cid) <= self.reviewed_to.as_ref());
        retained.rotate_left(start);
        retained.truncate(RETAINED_PER_REVIEW);
        if leases.is_empty() && retained.is_empty() {
            return;
        }
        let importing_since = self.deps.flights.since();
        self.reviewing = true;
        let (deps, absent) = (self.deps.clone(), Rc::clone(&self.absent));
        ctx.task("review-leases", None, async move {
            let leases: Vec<(&Lease, Cid)> =
                leases.iter().filter_map(|lease| Some((lease, leased_pin(lease)?))).collect();
            for leases in leases.chunks(JUDGED_AT_ONCE) {
                let roots = leases.iter().map(|(_, root)| root.into()).collect();
                let verdicts = judge(roots).await.into_iter().zip(leases);
                let over: Vec<LeaseId> = verdicts
                    .filter(|(verdict, (lease, _))| {
                        is_over(*verdict, lease, importing_since, &mut absent.borrow_mut())
                    })
                    .map(|(_, (lease, _))| lease.id)
                    .collect();
                let blocks = deps.blocks.clone();
                let job = move || blocks.release_leases(&over);
                if let Ok(Err(reason)) = work(&*deps.executor, WorkLane::Files, job).await {
                    tracing::warn!(%reason, "leases stay until the next look");
                }
            }
            Reviewed(review_retained(&deps, &judge, &retained).await)
        });
    }

    /// After a failed sync nobody knows what is durable: the node ends with the reason, and the next run
    /// opens the store with what is really there.
    fn look_after_disk(&mut self) {
        let trouble = self.deps.blocks.trouble();
        if trouble != self.trouble {
            match &trouble {
                Some(cause) => tracing::error!(%cause, "the disk takes no blocks; trying again"),
                None => tracing::info!("the disk takes blocks again"),
            }
            self.trouble = trouble;
        }
        let Deps { blocks, holdings, log, disk_failed, .. } = &self.deps;
        let failure = blocks.failure().or_else(|| holdings.failure()).map(str::to_owned);
        if let Some(cause) = failure.or_else(|| log.failure()) {
            disk_failed(cause);
        }
    }

    fn measure(&mut self) {
        let (usage, damaged) = measured(&self.deps.blocks);
        self.deps.usage.write(|shown| *shown = usage);
        self.note_damaged(damaged);
        self.damaged = damaged;
    }

    fn fetch_again(&self, roots: Vec<Cid>) {
        if let Some(root) = roots.first() {
            tracing::error!(%root, roots = roots.len(), "blocks below a held root are gone; fetching them again");
            (self.deps.damaged)(roots.into_iter().map(Into::into).collect());
        }
    }

    /// Checks the directories, and drains one segment.
    fn check_dirs(&self, ctx: &mut Ctx<Self>) {
        let (blocks, executor) = (self.deps.blocks.clone(), Arc::clone(&self.deps.executor));
        let job = move || {
            blocks.probe_dirs();
            // The store keeps the error for `status`.
            blocks.drain_step().unwrap_or(false)
        };
        ctx.task("dirs", None, async move {
            DirsChecked { has_moved: work(&*executor, WorkLane::Bulk, job).await.unwrap_or(false) }
        });
    }

    /// Without a sweep, which would delay their report. It is repeated until they are all recorded as damaged.
    fn find_lost_roots(&mut self, ctx: &mut Ctx<Self>) {
        let (attempts, due) = self.loss_check;
        if !self.deps.blocks.has_unchecked_loss() {
            self.loss_check = (0, Instant::now());
        } else if !self.collecting && due <= Instant::now() {
            self.loss_check =
                (attempts + 1, Instant::now() + backoff(attempts + 1, MEASURE, LOSS_CHECK_MAX));
            self.mark(ctx, false);
        }
    }

    /// Only marking finds the roots above a damaged block, so it is not paced while a member has some to report.
    fn has_to_report(&self, damaged: &[Cid]) -> bool {
        self.deps
            .holdings
            .local
            .read(|own| damaged.iter().any(|root| !own.pins().contains_key(&root.into())))
    }

    fn collect_if_due(&mut self, ctx: &mut Ctx<Self>) {
        if !self.collecting && self.pacing.begins(&self.deps, self.is_wanted) {
            self.collect(ctx);
        }
    }

    fn collect(&mut self, ctx: &mut Ctx<Self>) {
        self.mark(ctx, true);
    }

    fn mark(&mut self, ctx: &mut Ctx<Self>, sweeps: bool) {
        if self.collecting {
            return;
        }
        (self.collecting, self.is_wanted) = (true, self.is_wanted && !sweeps);
        let (deps, gc_lock, last) = (self.deps.clone(), Arc::clone(&self.gc_lock), self.last);
        let now_ms = deps.scrub.clock.wall_ms();
        ctx.task("collect", None, async move {
            Collected(collect_in_steps(deps, gc_lock, last, now_ms, sweeps).await)
        });
    }
}

impl Actor for StoreActor {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        self.measure();
        self.look_after_disk();
        self.recall_scrub(ctx);
        self.check_dirs(ctx);
        ctx.run_interval(MEASURE, |actor, ctx| {
            let before = actor.damaged;
            actor.measure();
            actor.look_after_disk();
            actor.deps.holdings.retry_refused();
            actor.deps.holdings.flush();
            if actor.damaged > before {
                // It finds the held roots that are not whole any more, so that they are fetched again.
                (actor.last, actor.pacing) = (None, Pacing::new());
                actor.collect(ctx);
            } else if actor.deps.blocks.needs_unpinned_space() {
                actor.collect(ctx);
            } else if actor.is_wanted {
                actor.collect_if_due(ctx);
            }
        });
        ctx.run_interval(REVIEW, |actor, ctx| actor.review_leases(ctx));
        ctx.run_interval(self.deps.gc, |actor, ctx| actor.collect_if_due(ctx));
    }
}

supervised!(StoreActor);

impl Handler<Collect> for StoreActor {
    type Result = ();

    fn handle(&mut self, _: Collect, ctx: &mut Ctx<Self>) {
        (self.last, self.is_wanted) = (None, true);
        self.collect_if_due(ctx);
    }
}

impl Handler<CollectNow> for StoreActor {
    type Result = Answer<Result<CollectReport, CollectError>>;

    fn handle(&mut self, _: CollectNow, ctx: &mut Ctx<Self>) -> Self::Result {
        self.collect_now(ctx, u64::MAX)
    }
}

impl Handler<Reclaim> for StoreActor {
    type Result = Answer<Result<CollectReport, CollectError>>;

    fn handle(&mut self, _: Reclaim, ctx: &mut Ctx<Self>) -> Self::Result {
        self.collect_now(ctx, self.deps.scrub.clock.wall_ms())
    }
}

impl StoreActor {
    /// Grace periods that end by `now_ms` are over.
    fn collect_now(
        &self,
        ctx: &mut Ctx<Self>,
        now_ms: u64,
    ) -> Answer<Result<CollectReport, CollectError>> {
        let (deps, gc_lock, me) = (self.deps.clone(), Arc::clone(&self.gc_lock), ctx.own_ref());
        Answer::later("collect-now", async move {
            deps.holdings.flushed().await;
            let result = collect_in_steps(deps, gc_lock, None, now_ms, true).await;
            let answer = collect::report(&result);
            if answer.is_ok()
                && let Err(reason) = me.tell(Collected(result))
            {
                tracing::debug!(%reason, "a collection ended too late");
            }
            answer
        })
    }
}

impl Handler<Remove> for StoreActor {
    type Result = Answer<Result<(), CollectError>>;

    fn handle(&mut self, Remove { cid }: Remove, _: &mut Ctx<Self>) -> Self::Result {
        let (deps, gc_lock) = (self.deps.clone(), Arc::clone(&self.gc_lock));
        self.last = None;
        Answer::later("remove", async move {
            let executor = Arc::clone(&deps.executor);
            let locked = gc_lock.lock_owned().await;
            let job = move || (collect::remove(&deps, cid), locked);
            let removed = work(&*executor, WorkLane::Bulk, job).await;
            removed.map_err(|error| CollectError::Failed(error.to_string()))?.0
        })
    }
}

impl Handler<DirsChecked> for StoreActor {
    type Result = ();

    fn handle(&mut self, DirsChecked { has_moved }: DirsChecked, ctx: &mut Ctx<Self>) {
        self.find_lost_roots(ctx);
        // Garbage that is moved during a collection survives it.
        self.last.take_if(|_| has_moved);
        let pause = if self.deps.blocks.has_dirs() { MEASURE } else { PROBE };
        ctx.run_later(if has_moved { Duration::ZERO } else { pause }, |actor, ctx| {
            actor.check_dirs(ctx)
        });
    }
}

impl Handler<Reviewed> for StoreActor {
    type Result = ();

    fn handle(&mut self, Reviewed(last): Reviewed, _: &mut Ctx<Self>) {
        self.reviewed_to = last.or(self.reviewed_to.take());
        self.reviewing = false;
    }
}

impl Handler<Collected> for StoreActor {
    type Result = ();

    fn handle(&mut self, Collected(result): Collected, _: &mut Ctx<Self>) {
        self.collecting = false;
        match result {
            Ok(Outcome::Swept { report, kept, damaged, samples, cost }) => {
                tracing::debug!(?report, "collected");
                self.measure();
                let is_due =
                    report.cancelled || self.has_to_report(&damaged) || self.damaged > kept.damaged;
                self.pacing.swept(samples, if is_due { 0 } else { cost }, report.removed_bytes);
                let whole = report.postponed_segments == 0 && !report.cancelled;
                self.last = (whole && damaged.is_empty()).then_some(kept);
                self.fetch_again(damaged);
            }
            Ok(Outcome::HeldUp { damaged }) => {
                tracing::warn!(
                    "nothing is collected while a damaged or lost block hides what it links to"
                );
                self.last = None;
                if self.deps.blocks.dir_failure().is_some() && !self.has_to_report(&damaged) {
                    self.pacing.held_up(self.deps.blocks.stat_unmeasured().blocks);
                }
                self.fetch_again(damaged);
            }
            Ok(Outcome::Checked { damaged }) => self.fetch_again(damaged),
            Ok(Outcome::NothingNew) if self.last.is_some() => self.pacing.found_nothing_new(),
            Ok(Outcome::NothingNew | Outcome::Busy) => {}
            Err(reason) => tracing::warn!(%reason, "the collection was given up"),
        }
    }
}
