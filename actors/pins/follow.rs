//! FollowActor: makes what this node holds match what the cluster asks it to hold.
//!
//! The shell around the pin tracker: it fetches, writes durable records (a lease on the root in the
//! block store), and says outcomes by gossip first, by heartbeat where gossip does not get through.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message, SpawnHandle};
use futures_util::future::{join_all, try_join3};
use futures_util::{FutureExt, TryFutureExt};
use ipfs_kit_core::cluster::delta::Change;
use ipfs_kit_core::id::{Cid, Incarnation, NodeId};
use ipfs_kit_core::limits;
use ipfs_kit_core::pin::{ReplicaReport, ReplicaState, SharedPin};
use ipfs_kit_core::proto::{Gossip, Topic};
use ipfs_kit_core::replicas::pin_tracker::{
    self, Config, Desire, Effect, FailureClass, Held, Input, PinTracker, Status,
};
use ipfs_kit_core::throttle::Throttle;
use tokio::time::Instant;

use self::expiries::Expiries;
use crate::cluster::monitoring::{Monitoring, ReportByHeartbeat};
use crate::cluster::rpc::Rpc;
use crate::content::fetched::{TransferError, Transferred};
use crate::content::guard::Whole;
use crate::content::holdings::Holdings;
use crate::content::pace::Purpose;
use crate::content::store::{Collect, StoreActor};
use crate::content::transfer::{Came, Transfer};
use crate::deadlines;
use crate::events::ViewMoved;
use crate::pins::right_of_way::RightOfWay;
use crate::shared::{Shared, SharedView};
use crate::supervision::{ActorRef, Ctx, TaskHandle, supervised};

mod expiries;
mod replica;

use replica::{Replica, earlier_roots};

/// Longest sleep between two looks.
const WAKE_MAX: Duration = Duration::from_secs(60);
/// Shortest sleep, so that a tracker that wants to go on at once lets others have the thread.
const WAKE_MIN: Duration = Duration::from_millis(1);
/// How often a second reports are said, where there are many: then many outcomes make one message.
const SAID_A_SECOND: u64 = 100;
/// What a report takes in a message beside its reason, in bytes; some more than it does.
const REPORT_BYTES: usize = 64;

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// This node.
    pub node: NodeId,
    /// This run.
    pub incarnation: Incarnation,
    /// Seeds the back-off's jitter.
    pub seed: u64,
    /// The tracker's settings.
    pub config: Config,
    /// This node's view.
    pub view: SharedView,
    /// Fetches.
    pub transfer: Transfer,
    /// Durable records of what is held.
    pub holdings: Holdings,
    /// Deletes discarded replicas.
    pub store: ActorRef<StoreActor>,
    /// Gossip.
    pub rpc: Rpc,
    /// Heartbeats.
    pub monitoring: ActorRef<Monitoring>,
    /// What the tracker is at; shown to users.
    pub status: Shared<Status>,
    /// When a bulk of single blocks has to wait.
    pub right_of_way: RightOfWay,
}

/// The actor that fetches, records and releases what this node is asked to hold.
pub struct FollowActor {
    deps: Deps,
    tracker: PinTracker,
    started: Instant,
    fetches: BTreeMap<(Cid, u64), TaskHandle>,
    /// Who gave single blocks last, by who was to be asked first: if that one does not have them, as in a bulk of which
    /// nobody knows where it is, the giver probably has the next ones too.
    givers: BTreeMap<Option<NodeId>, NodeId>,
    /// Guards what was fetched until it is recorded.
    whole: BTreeMap<Cid, Whole>,
    expiries: Expiries,
    reports: Vec<ReplicaReport>,
    gathering: bool,
    saying: Throttle,
    wake: Option<SpawnHandle>,
}

#[derive(Message)]
#[rtype(result = "()")]
struct Restored(Result<(Vec<Held>, BTreeSet<Cid>, Expiries), String>);

#[derive(Message)]
#[rtype(result = "()")]
struct Observed(Input);

#[derive(Message)]
#[rtype(result = "()")]
struct Fetched {
    cid: Cid,
    attempt: u64,
    result: Result<(Transferred, Whole), TransferError>,
}

#[derive(Message)]
#[rtype(result = "()")]
struct FetchedBlocks {
    attempt: u64,
    first: Option<NodeId>,
    came: Came,
}

#[derive(Message)]
#[rtype(result = "()")]
struct Written(Vec<(Record, Result<(), String>)>);

#[derive(Clone, Debug)]
enum Record {
    Held(Held),
    Released(Cid),
}

/// Held roots that have turned out to be incomplete.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct RootsDamaged(pub Vec<Cid>);

/// An assignment that this node's view may not have yet.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct RootAssigned(pub Desire);

/// Somebody waits for this node's copy of a root.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct RootAwaited {
    /// The root.
    pub cid: Cid,
    /// The member whose user it is.
    pub by: NodeId,
}

impl FollowActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        let tracker = PinTracker::new(deps.config, deps.seed);
        Self {
            deps,
            tracker,
            started: Instant::now(),
            fetches: BTreeMap::new(),
            givers: BTreeMap::new(),
            whole: BTreeMap::new(),
            expiries: Expiries::default(),
            reports: Vec::new(),
            gathering: false,
            saying: Throttle::new(SAID_A_SECOND),
            wake: None,
        }
    }

    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn drive(&mut self, ctx: &mut Ctx<Self>, inputs: impl IntoIterator<Item = Input>) {
        let mut effects = Vec::new();
        let (mut records, mut repeated) = (Vec::new(), Vec::new());
        let now_ms = self.now_ms();
        self.tracker.step(now_ms, inputs, &mut effects);
        for effect in effects {
            match effect {
                Effect::Fetch { cid, attempt, sources, is_further, .. } => {
                    self.fetch(ctx, (cid, attempt), sources, purpose(is_further));
                }
                Effect::FetchBlocks { attempt, blocks, sources, is_further } => {
                    self.fetch_blocks(ctx, attempt, &blocks, sources, purpose(is_further));
                }
                Effect::Cancel { cid, attempt } => {
                    if let Some(fetch) = self.fetches.remove(&(cid, attempt)) {
                        fetch.cancel();
                    }
                }
                Effect::Record(held) => records.push(Record::Held(held)),
                Effect::Forget { cid } => records.push(Record::Released(cid)),
                Effect::Report(report) => self.gather(ctx, report),
                Effect::Repeat(report) => repeated.push(report),
                Effect::WakeAt(at_ms) => self.wake_at(ctx, now_ms, at_ms),
            }
        }
        if !records.is_empty() {
            self.write(ctx, records);
        }
        self.say_by_heartbeat(repeated);
        let status = self.tracker.status();
        self.deps.status.write(|shown| *shown = status);
    }

    fn fetch(
        &mut self,
        ctx: &mut Ctx<Self>,
        key: (Cid, u64),
        sources: Vec<NodeId>,
        purpose: Purpose,
    ) {
        let (transfer, holdings) = (self.deps.transfer.clone(), self.deps.holdings.clone());
        let (cid, attempt) = key.clone();
        let view = self.deps.view.clone();
        let earlier = view.read(|view| earlier_roots(view, self.deps.node, &cid));
        let is_direct = self.tracker.is_direct(&cid);
        let replica = Replica { root: cid.clone(), is_direct, earlier, sources, purpose };
        let me = ctx.own_ref();
        // As long as blocks come.
        let task = ctx.task("fetch", None, async move {
            let on_stall = |is_stalled| {
                me.tell(Observed(Input::Stalled { cid: cid.clone(), attempt, is_stalled })).is_ok()
            };
            let result = replica.make(&transfer, &holdings, &view, on_stall).await;
            Fetched { cid, attempt, result }
        });
        self.fetches.insert(key, task);
    }

    fn fetch_blocks(
        &self,
        ctx: &mut Ctx<Self>,
        attempt: u64,
        blocks: &[Cid],
        sources: Vec<NodeId>,
        purpose: Purpose,
    ) {
        let (transfer, right_of_way) = (self.deps.transfer.clone(), self.deps.right_of_way.clone());
        let first = sources.first().copied();
        let sources: Vec<NodeId> =
            self.givers.get(&first).copied().into_iter().chain(sources).collect();
        let roots: Vec<_> = blocks.iter().map(Cid::to_cid).collect();
        // As long as blocks come.
        ctx.task("fetch-blocks", None, async move {
            right_of_way.turn(roots.len()).await;
            let came = transfer.fetch_blocks(&roots, &sources, purpose).await;
            // To record and report them is as much work again.
            right_of_way.turn(roots.len()).await;
            FetchedBlocks { attempt, first, came }
        });
    }

    /// Writes down together what was decided together.
    fn write(&self, ctx: &mut Ctx<Self>, records: Vec<Record>) {
        let holdings = &self.deps.holdings;
        // Said here and not in the task, so that a successor of this actor asks after it.
        let write = |what: Record| {
            if let Record::Held(Held { cid, .. }) = &what
                && let Some(at_ms) = self.expiries.0.get(cid)
            {
                // It shares the assignment's sync, and is repeated with it.
                drop(holdings.set_expiry(cid, *at_ms, self.whole.get(cid).cloned()));
            }
            let written = match &what {
                Record::Held(held) if self.tracker.is_direct(&held.cid) => {
                    let block = self.whole.get(&held.cid).cloned();
                    holdings.hold_direct(held.clone(), block).boxed_local()
                }
                Record::Held(held) => match self.whole.get(&held.cid) {
                    Some(whole) => holdings.hold(held.granted, whole.clone()).boxed_local(),
                    None => holdings.renew(held.clone()).boxed_local(),
                },
                Record::Released(cid) if self.tracker.is_released(cid) => {
                    holdings.release(cid).boxed_local()
                }
                Record::Released(cid) => holdings.mark_damaged(cid).boxed_local(),
            };
            written.map(|result| (what, result))
        };
        let written = join_all(records.into_iter().map(write));
        ctx.task("write", deadlines::DISK, async move { Written(written.await) });
    }

    fn gather(&mut self, ctx: &mut Ctx<Self>, report: ReplicaReport) {
        self.reports.push(report);
        if !std::mem::replace(&mut self.gathering, true) {
            let wait = Duration::from_millis(self.saying.wait_ms(self.now_ms()));
            // After this message, so that all of its outcomes go together.
            ctx.run_later(wait, |actor, _| actor.say());
        }
    }

    /// What gossip does not take goes by heartbeat.
    fn say(&mut self) {
        self.gathering = false;
        self.saying.take(self.now_ms(), 1);
        let mut direct = Vec::new();
        for reports in messages(&std::mem::take(&mut self.reports)) {
            let (node, incarnation) = (self.deps.node, self.deps.incarnation);
            let message = Gossip::Outcomes { node, incarnation, reports: reports.to_vec() };
            if let Err(reason) = self.deps.rpc.publish(Topic::Status, &message) {
                tracing::debug!(%reason, "outcomes not gossiped");
                direct.extend_from_slice(reports);
            }
        }
        self.say_by_heartbeat(direct);
    }

    fn say_by_heartbeat(&self, reports: Vec<ReplicaReport>) {
        if !reports.is_empty()
            && let Err(reason) = self.deps.monitoring.tell(ReportByHeartbeat { reports })
        {
            tracing::debug!(%reason, "outcomes wait for the next repetition");
        }
    }

    fn wake_at(&mut self, ctx: &mut Ctx<Self>, now_ms: u64, at_ms: Option<u64>) {
        if let Some(wake) = self.wake.take() {
            ctx.cancel_future(wake);
        }
        let Some(at_ms) = at_ms else { return };
        let wait = Duration::from_millis(at_ms.saturating_sub(now_ms)).clamp(WAKE_MIN, WAKE_MAX);
        self.wake = Some(ctx.run_later(wait, |actor, ctx| {
            actor.wake = None;
            actor.drive(ctx, [Input::Tick]);
        }));
    }

    fn whole_view(&mut self) -> Option<Input> {
        let me = self.deps.node;
        self.deps.view.read(|view| {
            let index = view.tells_pins_of(me).then(|| view.index())?;
            self.expiries.0.retain(|cid, _| view.pins().contains_key(cid));
            let desire = |pin: &SharedPin| self.expiries.desire(&self.deps, &pin.read());
            let desires = view.pins().values().filter_map(desire).collect();
            Some(Input::View { index, desires })
        })
    }

    /// What the view as it is now asks for each of some pins: a change on the way may be history already.
    fn wishes(&mut self, changes: &[Change]) -> Vec<Input> {
        let me = self.deps.node;
        self.deps.view.read(|view| {
            if !view.tells_pins_of(me) {
                return Vec::new();
            }
            let index = view.index();
            let wish = |change: &Change| {
                let Change::Pin(edit) = change else { return None };
                let cid = &edit.key;
                let pin = view.pins().get(cid);
                let desire = pin.and_then(|pin| self.expiries.desire(&self.deps, &pin.read()));
                if desire.is_none() {
                    self.expiries.0.remove(cid);
                }
                let not_desired = || Input::NotDesired { index, cid: cid.clone() };
                Some(desire.map_or_else(not_desired, Input::Desired))
            };
            changes.iter().filter_map(wish).collect()
        })
    }
}

/// Reports in as few messages as they fit into.
fn messages(mut reports: &[ReplicaReport]) -> Vec<&[ReplicaReport]> {
    let len_bytes = |report: &ReplicaReport| match &report.state {
        ReplicaState::Failed { reason } => REPORT_BYTES + reason.len(),
        ReplicaState::Assigned | ReplicaState::Pinned => REPORT_BYTES,
    };
    let mut messages = Vec::new();
    while !reports.is_empty() {
        let mut room = limits::GOSSIP_BYTES_MAX - REPORT_BYTES;
        let fits = |report: &&ReplicaReport| {
            let left = room.checked_sub(len_bytes(report));
            room = left.unwrap_or(0);
            left.is_some()
        };
        let count = reports.iter().take(limits::REPORTS_MAX).take_while(fits).count();
        let (message, rest) = reports.split_at(count.max(1));
        messages.push(message);
        reports = rest;
    }
    messages
}

fn purpose(is_further: bool) -> Purpose {
    if is_further { Purpose::FurtherCopy } else { Purpose::FirstCopy }
}

impl Actor for FollowActor {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        let holdings = &self.deps.holdings;
        let restored = try_join3(
            holdings.assigned(),
            holdings.direct(),
            holdings.expiries(..).map_ok(Expiries),
        );
        ctx.task("restore", deadlines::DISK, async move { Restored(restored.await) });
    }
}

supervised!(FollowActor);

impl Handler<Restored> for FollowActor {
    type Result = ();

    fn handle(&mut self, Restored(result): Restored, ctx: &mut Ctx<Self>) {
        match result {
            Ok((complete, direct, expiries)) => {
                self.expiries = expiries;
                let restored = Input::Restored { complete };
                let view = self.whole_view();
                let direct = direct.into_iter().map(Input::RestoredDirect);
                self.drive(ctx, [restored].into_iter().chain(direct).chain(view));
            }
            Err(reason) => ctx.fail(crate::supervision::Fault::new("holdings", reason)),
        }
    }
}

impl Handler<ViewMoved> for FollowActor {
    type Result = ();

    fn handle(&mut self, moved: ViewMoved, ctx: &mut Ctx<Self>) {
        let Some(changes) = moved.changes else {
            let view = self.whole_view();
            return self.drive(ctx, view);
        };
        let mut wishes = self.wishes(&changes);
        wishes.retain(|wish| match wish {
            Input::NotDesired { cid, .. } => self.tracker.is_tracking(cid),
            _ => true,
        });
        if wishes.iter().any(|it| matches!(it, Input::Desired(it) if it.committed.is_discarded())) {
            // Otherwise the next regular garbage collection deletes it.
            let _ = self.deps.store.tell(Collect);
        }
        if !wishes.is_empty() {
            self.drive(ctx, wishes);
        }
    }
}

impl Handler<Observed> for FollowActor {
    type Result = ();

    fn handle(&mut self, Observed(input): Observed, ctx: &mut Ctx<Self>) {
        self.drive(ctx, [input]);
    }
}

impl Handler<Fetched> for FollowActor {
    type Result = ();

    fn handle(&mut self, fetched: Fetched, ctx: &mut Ctx<Self>) {
        let Fetched { cid, attempt, result } = fetched;
        if self.fetches.remove(&(cid.clone(), attempt)).is_none() {
            // Called off while its answer was on the way.
            return;
        }
        let input = match result {
            Ok((Transferred { blocks, bytes }, whole)) => {
                tracing::info!(%cid, blocks, bytes, "held");
                self.whole.insert(cid.clone(), whole);
                Input::FetchDone { cid, attempt }
            }
            Err(error) => {
                tracing::debug!(%cid, reason = %error, "a fetch failed");
                let class = match &error {
                    TransferError::NotFound { .. } => FailureClass::NotFound,
                    TransferError::Store { full: true, .. } => FailureClass::Full,
                    TransferError::Store { full: false, .. } | TransferError::Stopping => {
                        FailureClass::Transient
                    }
                    TransferError::Invalid { .. } => FailureClass::Permanent,
                };
                let (blocks, mut reason) =
                    (&self.deps.transfer.blocks, error.reason(&cid.to_cid()));
                // A replica that lacks only a damaged block is worth keeping.
                if class == FailureClass::Full && blocks.has(cid.to_cid()) && blocks.is_intact() {
                    reason.insert_str(0, ReplicaState::NO_SPACE);
                }
                Input::FetchFailed { cid, attempt, reason: reason.into(), class }
            }
        };
        self.drive(ctx, [input]);
    }
}

impl Handler<FetchedBlocks> for FollowActor {
    type Result = ();

    fn handle(&mut self, fetched: FetchedBlocks, ctx: &mut Ctx<Self>) {
        let FetchedBlocks { attempt, first, came } = fetched;
        let Came { whole, nowhere, left, reason, giver, moved } = came;
        self.givers.extend(giver.map(|giver| (first, giver)));
        if !whole.is_empty() {
            tracing::info!(roots = whole.len(), blocks = moved.blocks, bytes = moved.bytes, "held");
        }
        let mut blocks = BTreeSet::new();
        for whole in whole {
            let cid = Cid::from(whole.root());
            // It may have been let go while its answer was on the way.
            if self.tracker.is_fetching(&cid, attempt) {
                self.whole.insert(cid.clone(), whole);
                blocks.insert(cid);
            }
        }
        let nowhere = nowhere.iter().map(Cid::from).collect();
        let left = left.iter().map(Cid::from).collect();
        let came = pin_tracker::Came { attempt, blocks, nowhere, left, reason: reason.into() };
        self.drive(ctx, [Input::Came(came)]);
    }
}

impl Handler<Written> for FollowActor {
    type Result = ();

    fn handle(&mut self, Written(written): Written, ctx: &mut Ctx<Self>) {
        let mut inputs = Vec::with_capacity(written.len());
        for (what, result) in written {
            match (result, what) {
                (Ok(()), Record::Held(held)) => {
                    let lost = self.whole.remove(&held.cid).filter(|it| it.check().is_err());
                    let lost = lost.map(|_| Input::Damaged { cid: held.cid.clone() });
                    inputs.extend([Input::Recorded(held)].into_iter().chain(lost));
                }
                (Ok(()), Record::Released(cid)) => inputs.push(Input::Forgotten { cid }),
                // The tracker asks for the same record again after a while.
                (Err(reason), what) => tracing::error!(?what, %reason, "a record failed"),
            }
        }
        self.drive(ctx, inputs);
    }
}

impl Handler<RootsDamaged> for FollowActor {
    type Result = ();

    fn handle(&mut self, RootsDamaged(roots): RootsDamaged, ctx: &mut Ctx<Self>) {
        self.drive(ctx, roots.into_iter().map(|cid| Input::Damaged { cid }));
    }
}

impl Handler<RootAssigned> for FollowActor {
    type Result = ();

    fn handle(&mut self, RootAssigned(desire): RootAssigned, ctx: &mut Ctx<Self>) {
        // A root of an earlier epoch waits for the view, which has the expiry to compare.
        if self.tracker.is_unknown(&desire.cid) {
            self.drive(ctx, [Input::Desired(desire)]);
        }
    }
}

impl Handler<RootAwaited> for FollowActor {
    type Result = ();

    fn handle(&mut self, RootAwaited { cid, by }: RootAwaited, ctx: &mut Ctx<Self>) {
        if self.tracker.is_tracking(&cid) {
            self.drive(ctx, [Input::Awaited { cid, by }]);
        }
    }
}
