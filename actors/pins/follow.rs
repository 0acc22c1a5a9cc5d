//! FollowActor: makes what this node holds match what the cluster asks it to hold.
//!
//! The shell around the pin tracker: it fetches, writes durable records (a lease on the root in the
//! block store), and says outcomes by gossip first, by heartbeat where gossip does not get through.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, SpawnHandle};
use futures_util::future::{join_all, try_join3};
use futures_util::{FutureExt, TryFutureExt};
use ipfs_kit_core::cluster::delta::Change;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::{Cid, Incarnation, NodeId};
use ipfs_kit_core::pin::{ReplicaState, SharedPin};
use ipfs_kit_core::proto::Response;
use ipfs_kit_core::replicas::pin_tracker::{
    self, Config, Desire, Effect, Held, Input, PinTracker, Status,
};
use tokio::sync::oneshot;
use tokio::time::Instant;

use self::expiries::Expiries;
use crate::cluster::coordination::Coordination;
use crate::cluster::guide::Guide;
use crate::cluster::monitoring::Monitoring;
use crate::cluster::outlook::Session;
use crate::cluster::rpc::Rpc;
use crate::content::fetched::Transferred;
use crate::content::guard::Whole;
use crate::content::holdings::Holdings;
use crate::content::pace::Purpose;
use crate::content::store::{Collect, StoreActor};
use crate::content::transfer::{Came, Transfer};
use crate::deadlines;
use crate::events::ViewMoved;
use crate::pins::right_of_way::RightOfWay;
use crate::shared::{Shared, SharedView};
use crate::supervision::{ActorRef, Answer, Ctx, TaskHandle, supervised};

mod expiries;
mod messages;
mod receipts;
mod replica;
mod reports;

use messages::{Fetched, FetchedBlocks, Observed, Record, Restored, Stored, Voided, Written};
pub use messages::{RootAssigned, RootAwaited, RootsDamaged, StorePushes};
pub(crate) use receipts::commit_void;
use replica::{Replica, earlier_roots};
use reports::{Reports, send_by_heartbeat};

/// Longest sleep between two looks.
const WAKE_MAX: Duration = Duration::from_secs(60);
/// Shortest sleep, so that a tracker that wants to go on at once lets others have the thread.
const WAKE_MIN: Duration = Duration::from_millis(1);
/// How long after a pushed file write the next one is expected.
const NEXT_WRITE_MS: u64 = 1_000;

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
    pub guide: Guide,
    pub session: Shared<Option<Session>>,
    pub coordination: ActorRef<Coordination>,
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
    reports: Reports,
    /// Who waits for the record of a pushed root.
    receipts: BTreeMap<Cid, oneshot::Sender<()>>,
    /// Pushed roots whose receipts are to be voided.
    unused: BTreeSet<Cid>,
    is_voiding: bool,
    /// Until then, releases wait for the sync of the next file write.
    defers_until_ms: u64,
    /// The log index of the last change of the view.
    seen: u64,
    wake: Option<SpawnHandle>,
}

impl FollowActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        let tracker = PinTracker::new(deps.config, deps.seed);
        Self {
            seen: deps.view.read(View::index),
            deps,
            tracker,
            started: Instant::now(),
            fetches: BTreeMap::new(),
            givers: BTreeMap::new(),
            whole: BTreeMap::new(),
            expiries: Expiries::default(),
            reports: Reports::new(),
            receipts: BTreeMap::new(),
            unused: BTreeSet::new(),
            is_voiding: false,
            defers_until_ms: 0,
            wake: None,
        }
    }

    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn drive(&mut self, ctx: &mut Ctx<Self>, inputs: impl IntoIterator<Item = Input>) {
        let mut effects = Vec::new();
        let (mut records, mut reports, mut repeated) = (Vec::new(), Vec::new(), Vec::new());
        let mut wake_ms = None;
        let now_ms = self.now_ms();
        let inputs = Vec::from_iter(inputs);
        receipts::announce_committed(&self.deps, &self.tracker, &inputs);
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
                Effect::Report(report) => reports.push(report),
                Effect::Void { cid } => _ = self.unused.insert(cid),
                Effect::Repeat(report) => repeated.push(report),
                Effect::WakeAt(at_ms) => wake_ms = at_ms,
            }
        }
        if !records.is_empty() {
            self.write(ctx, records);
        }
        send_by_heartbeat(&self.deps, repeated);
        let send_ms = self.reports.send(&self.deps, now_ms, reports);
        self.wake_at(ctx, now_ms, wake_ms.into_iter().chain(send_ms).min());
        self.void(ctx);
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
        let holdings = self.deps.holdings.deferring();
        let is_release =
            |it: &Record| matches!(it, Record::Released(cid) if self.tracker.is_unneeded(cid));
        let may_wait = self.now_ms() < self.defers_until_ms && records.iter().all(is_release);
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
                Record::Released(cid) if self.tracker.is_unneeded(cid) => {
                    holdings.release(cid).boxed_local()
                }
                Record::Released(cid) => holdings.retain(cid).boxed_local(),
            };
            written.map(|result| (what, result))
        };
        let written = join_all(records.into_iter().map(write));
        if !may_wait {
            holdings.flush();
        }
        ctx.task("write", deadlines::DISK, async move { Written(written.await) });
    }

    /// One request at a time.
    fn void(&mut self, ctx: &mut Ctx<Self>) {
        if self.is_voiding {
            return;
        }
        let roots = std::mem::take(&mut self.unused);
        let Some(through) = roots.iter().filter_map(|it| self.tracker.pushed_after(it)).max()
        else {
            return;
        };
        self.is_voiding = true;
        let deps = self.deps.clone();
        ctx.task("void", deadlines::MEMBERS, async move {
            Voided { index: receipts::void(&deps, through).await, through, roots }
        });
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
            self.expiries.0.retain(|cid, _| {
                view.pins().contains_key(cid) || self.tracker.pushed_after(cid).is_some()
            });
            let desire = |pin: &SharedPin| self.expiries.desire(&self.deps, &pin.read());
            let desires = view.pins().values().filter_map(desire).collect();
            Some(Input::View { index, desires })
        })
    }

    /// What the view as it is now asks for each of some pins: a change on the way may be history already.
    fn wishes<'a>(&mut self, roots: impl Iterator<Item = &'a Cid>) -> Vec<Input> {
        let me = self.deps.node;
        self.deps.view.read(|view| {
            if !view.tells_pins_of(me) {
                return Vec::new();
            }
            let index = view.index();
            let wish = |cid: &Cid| {
                let pin = view.pins().get(cid);
                let desire = pin.and_then(|pin| self.expiries.desire(&self.deps, &pin.read()));
                if desire.is_none() && self.tracker.pushed_after(cid).is_none() {
                    self.expiries.0.remove(cid);
                }
                let not_desired = || Input::NotDesired { index, cid: cid.clone() };
                desire.map_or_else(not_desired, Input::Desired)
            };
            roots.map(wish).collect()
        })
    }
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

    fn stopped(&mut self, _: &mut Ctx<Self>) {
        self.deps.holdings.flush();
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
        let seen = std::mem::replace(&mut self.seen, moved.index);
        let is_recent = self.deps.session.read(|it| it.is_some_and(|it| it.covers(seen)));
        let Some(changes) = moved.changes else {
            let view = self.whole_view();
            return self.drive(ctx, view);
        };
        let edits = changes
            .iter()
            .filter_map(|it| if let Change::Pin(edit) = it { Some(edit) } else { None });
        // The pin of a receipt may be gone again already.
        let pushed = edits.clone().filter(|edit| self.tracker.pushed_after(&edit.key).is_some());
        let assigned =
            pushed.filter_map(|edit| Desire::of(&edit.new.as_ref()?.read(), self.deps.node));
        let assigned: Vec<Input> = assigned.map(Input::Desired).collect();
        if !assigned.is_empty() {
            self.drive(ctx, assigned);
        }
        let mut wishes = self.wishes(edits.clone().map(|edit| &edit.key));
        if wishes
            .iter()
            .any(|it| matches!(it, Input::Desired(it) if it.committed != ReplicaState::Pinned))
        {
            // It may be waiting for its own release.
            self.deps.holdings.flush();
        }
        wishes.retain(|wish| matches!(wish, Input::Desired(_)));
        let me = self.deps.node;
        self.deps.view.read(|view| {
            let has_left = |cid: &Cid| view.tells_pins_of(me) && !view.pins().contains_key(cid);
            for edit in edits.filter(|it| self.tracker.is_tracking(&it.key) && has_left(&it.key)) {
                let (cid, pin) = (edit.key.clone(), edit.new.as_ref());
                wishes.push(pin_tracker::read_change(view, me, moved.index, is_recent, cid, pin));
            }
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
                let (class, reason) = replica::classify(&self.deps.transfer, &cid, &error);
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
        let (mut inputs, mut voided) = (Vec::with_capacity(written.len()), Vec::new());
        if let Some((what, Err(reason))) = written.iter().find(|it| it.1.is_err()) {
            tracing::error!(?what, %reason, "a record failed");
        }
        for (what, result) in written {
            let receipt =
                if let Record::Held(it) = &what { self.receipts.remove(&it.cid) } else { None };
            match (result, what) {
                (Ok(()), Record::Held(held)) => {
                    let lost = self.whole.remove(&held.cid).filter(|it| it.check().is_err());
                    let lost = lost.map(|_| Input::Damaged { cid: held.cid.clone() });
                    if let Some(receipt) = receipt.filter(|_| lost.is_none()) {
                        // The leader may have stopped waiting.
                        let _ = receipt.send(());
                    } else if self.tracker.pushed_after(&held.cid).is_some() {
                        voided.push(held.cid.clone());
                    }
                    inputs.extend([Input::Recorded(held)].into_iter().chain(lost));
                }
                (Ok(()), Record::Released(cid)) => inputs.push(Input::Forgotten { cid }),
                // The tracker asks for the same record again after a while.
                (Err(_), Record::Held(held)) => inputs.push(Input::RecordFailed(held.cid)),
                (Err(_), Record::Released(_)) => {}
            }
        }
        self.drive(ctx, inputs);
        if !voided.is_empty() {
            let wishes = self.wishes(voided.iter());
            self.drive(ctx, wishes);
        }
    }
}

impl Handler<StorePushes> for FollowActor {
    type Result = Answer<Response>;

    fn handle(&mut self, StorePushes(pushes): StorePushes, ctx: &mut Ctx<Self>) -> Self::Result {
        self.deps.right_of_way.note_waiter();
        let (me, storing) =
            (ctx.own_ref(), receipts::store(&self.deps.transfer, &self.tracker, pushes));
        Answer::later("store", async move {
            let stored = storing.await;
            let (senders, receipts): (_, Vec<_>) =
                stored.iter().map(|_| oneshot::channel()).unzip();
            // A sender that is dropped is a refusal.
            let _ = me.tell(Stored(stored, senders));
            Response::Have(join_all(receipts).await.iter().map(Result::is_ok).collect())
        })
    }
}

impl Handler<Stored> for FollowActor {
    type Result = ();

    fn handle(&mut self, Stored(stored, senders): Stored, ctx: &mut Ctx<Self>) {
        let mut inputs = Vec::new();
        for ((push, whole), receipt) in
            stored.into_iter().zip(senders).filter_map(|(it, to)| Some((it?, to)))
        {
            if self.tracker.is_unknown(&push.root) && !self.receipts.contains_key(&push.root) {
                if push.is_files {
                    self.defers_until_ms = self.now_ms() + NEXT_WRITE_MS;
                }
                self.expiries.set(
                    &push.root,
                    (push.is_files.then_some(None), None),
                    push.expires_ms,
                );
                self.whole.insert(push.root.clone(), whole);
                self.receipts.insert(push.root.clone(), receipt);
                inputs.push(Input::Pushed { cid: push.root, after: push.after });
            }
        }
        self.drive(ctx, inputs);
    }
}

impl Handler<Voided> for FollowActor {
    type Result = ();

    fn handle(&mut self, Voided { roots, through, index }: Voided, ctx: &mut Ctx<Self>) {
        self.is_voiding = false;
        let is_void = |cid: &Cid| self.tracker.pushed_after(cid).is_some_and(|it| it <= through);
        let record = |cid| Some(Record::Held(Held { cid, granted: index? }));
        self.write(ctx, roots.into_iter().filter(is_void).filter_map(record).collect());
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
        self.reports.hurry();
        if self.tracker.is_tracking(&cid) {
            self.drive(ctx, [Input::Awaited { cid, by }]);
        }
    }
}
