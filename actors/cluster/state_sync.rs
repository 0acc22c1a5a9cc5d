//! State-sync: the shell around [`ipfs_kit_core::cluster::sync`]. This node's view follows the log, and a master's log reaches
//! the followers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message, SpawnHandle};
use ipfs_kit_core::cluster::delta::Delta;
use ipfs_kit_core::cluster::follow::{After, Outgoing, Referral, Scope, View};
use ipfs_kit_core::cluster::sync::{
    self, Arrivals, Effect, Input, Leadership, Note, Question, Syncer,
};
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::proto::{Gossip, Request, Response, Topic};
use tokio::sync::oneshot;
use tokio::time::Instant;

use crate::cluster::guide::Guide;
use crate::cluster::rpc::{Rpc, RpcError};
use crate::consensus::ConsensusHandle;
use crate::deadlines;
use crate::events::{BeaconHeard, LeadershipChanged, ViewMoved};
use crate::node::journal::Journal;
use crate::node::settings::Membership;
use crate::pins::right_of_way::RightOfWay;
use crate::planted::{Bug, PlantedBugs};
use crate::shared::{Shared, SharedView};
use crate::supervision::{Answer, Ctx, supervised};

mod inbox;

pub use inbox::{Inbox, Piece};

/// How long one part of a large view may take.
const PART_WITHIN: Duration = Duration::from_secs(20);
/// Between two deltas of one answer.
const BETWEEN_DELTAS: Duration = Duration::from_millis(1);

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// This node.
    pub node: NodeId,
    /// Whether it had changed its role before this run.
    pub has_changed_role: bool,
    /// Typed calls and gossip.
    pub rpc: Rpc,
    /// This node's view; this actor alone writes it.
    pub view: SharedView,
    /// Consensus, where it runs here.
    pub consensus: ConsensusHandle,
    /// Between two beacons.
    pub beacon: Duration,
    /// Where the view is remembered over restarts.
    pub journal: Journal,
    /// This node's place; its members are kept up to date in the folder.
    pub membership: Membership,
    /// Who hears that the view moved.
    pub listeners: Listeners,
    /// Counts.
    pub arrivals: Shared<Arrivals>,
    /// Whom to ask.
    pub guide: Guide,
    /// What consensus has applied here.
    pub inbox: Inbox,
    /// When a long answer of the feed has to wait.
    pub right_of_way: RightOfWay,
    /// None outside the simulator.
    pub bugs: PlantedBugs,
}

/// Who hears that the view moved, in order. Filled when the tree is built.
pub type Listeners = Shared<Vec<Arc<dyn Fn(ViewMoved) + Send + Sync>>>;

/// See the module.
pub struct StateSync {
    deps: Deps,
    machine: Syncer,
    started: Instant,
    wake: Option<SpawnHandle>,
    /// Who waits for an answer, by ticket.
    askers: BTreeMap<u64, oneshot::Sender<Response>>,
    last_ticket: u64,
    outgoing: Outgoing,
}

/// Consensus has applied something: it is in the inbox.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct AppliedWaiting;

/// A write is waiting for what is in the inbox, so it is not throttled.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct AppliedAwaited;

/// A gossiped delta from a member.
#[derive(Message, Debug)]
#[rtype(result = "()")]
pub struct DeltaHeard {
    /// Who signed it.
    pub author: NodeId,
    /// What.
    pub delta: Delta,
}

/// A follower asks what happened.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Response")]
pub struct ServeFeed {
    /// Who asks.
    pub member: NodeId,
    /// The follower's index.
    pub from: u64,
    /// The follower's epoch.
    pub epoch: u64,
    /// What it keeps.
    pub scope: Scope,
    /// How long to wait for something to happen.
    pub wait_ms: u32,
}

/// A follower asks for more of a large view.
#[derive(Message, Debug, Clone)]
#[rtype(result = "Response")]
pub struct ServeViewPart {
    /// Who asks.
    pub member: NodeId,
    /// The view's index.
    pub index: u64,
    pub after: After,
}

/// A former master has named its successors.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct Referred(pub NodeId, pub Referral);

/// The node's role keeps another part of the pins: the view is taken anew.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct Rescope(pub Scope);

#[derive(Message)]
#[rtype(result = "()")]
struct FeedCame {
    master: NodeId,
    answer: Result<Response, RpcError>,
}

impl StateSync {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        // The leadership is told only when it changes; after a restart the status has it.
        let leadership = deps.consensus.status.read(|status| Leadership {
            term: status.term,
            leader: status.leader,
            leading: status.leading,
        });
        let mut machine = Syncer::new(deps.node, leadership);
        if deps.has_changed_role {
            deps.view.read(|view| machine.note_holder(view));
        }
        Self {
            machine,
            deps,
            started: Instant::now(),
            wake: None,
            askers: BTreeMap::new(),
            last_ticket: 0,
            outgoing: Outgoing::default(),
        }
    }

    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    /// Whether the state here is the cluster's.
    fn has_state(&self) -> bool {
        self.deps.consensus.status.read(|status| status.running)
            && self.deps.consensus.state.read(|state| state.cluster().is_some())
    }

    /// Tells the machine, and carries out what it wishes.
    fn drive(&mut self, ctx: &mut Ctx<Self>, input: Input) {
        if input.depends_on_state() {
            self.machine.note_state(self.has_state());
        }
        let (now_ms, mut effects) = (self.now_ms(), Vec::new());
        self.deps.view.write(|view| self.machine.step(now_ms, view, input, &mut effects));
        for effect in effects {
            self.carry_out(ctx, effect);
        }
    }

    fn carry_out(&mut self, ctx: &mut Ctx<Self>, effect: Effect) {
        match effect {
            Effect::Moved { index, changes } => {
                let listeners = self.deps.listeners.read(Vec::clone);
                listeners
                    .iter()
                    .for_each(|tell| tell(ViewMoved { index, changes: changes.clone() }));
            }
            Effect::PublishDelta(delta) => self.publish(Topic::Pins, Gossip::Delta(delta)),
            Effect::PublishBeacon(beacon) => {
                self.publish(Topic::Discovery, Gossip::Beacon(beacon));
            }
            Effect::Elected { term, leader } => self.deps.guide.elected(term, Some(leader)),
            Effect::Ask { tries, request, within_ms } => self.ask(ctx, tries, request, within_ms),
            Effect::Answer { ticket, answer } => self.answer(ticket, answer),
            Effect::AnswerWhole { ticket, member, scope } => {
                let view = self.deps.consensus.state.read(|state| View::deferred(state, scope));
                let answer = self.outgoing.begin(self.now_ms(), member, view);
                self.answer(ticket, answer);
            }
            Effect::ReadState(scope) => {
                let view = self.deps.consensus.state.read(|state| View::deferred(state, scope));
                self.drive(ctx, Input::State(Box::new(view.finish())));
            }
            Effect::TakeApplied => self.take_applied(ctx),
            Effect::Arrived(way) => self.deps.arrivals.write(|arrivals| arrivals.count(way)),
            Effect::SaveView => self.deps.journal.save_view(self.deps.view.read(View::clone)),
            Effect::SaveMasters(members) => {
                let membership = Membership { members, ..self.deps.membership.clone() };
                self.deps.journal.save_membership(membership);
            }
            Effect::SaveRaftUsed => self.deps.journal.save_raft_used(self.deps.membership.epoch),
            Effect::WakeAt(at_ms) => self.wake_at(ctx, at_ms),
            Effect::Note(note @ Note::Unfit { .. }) => tracing::debug!(?note, "feed"),
            Effect::Note(note) => tracing::warn!(?note, "the view is taken anew"),
        }
    }

    /// Off, alone or too much: followers see it in the next beacon or heartbeat and ask.
    fn publish(&self, topic: Topic, message: Gossip) {
        if let Err(reason) = self.deps.rpc.publish(topic, &message) {
            tracing::trace!(%reason, ?topic, "not gossiped");
        }
    }

    fn ask(&mut self, ctx: &mut Ctx<Self>, tries: u32, request: Request, within_ms: u64) {
        let Some(master) = self.deps.guide.for_master(tries) else {
            return self.drive(ctx, Input::NobodyToAsk);
        };
        let guide = self.deps.guide.clone();
        ctx.task("feed", deadlines::PULSE, async move {
            let answer = guide.ask(master, &request, Duration::from_millis(within_ms)).await;
            FeedCame { master, answer }
        });
    }

    /// The machine hears of a view only when it is complete.
    fn ask_on(&mut self, ctx: &mut Ctx<Self>, master: NodeId, begun: Box<View>) {
        let Some(request) = begun.next_part() else { return self.drive(ctx, Input::Unanswered) };
        let guide = self.deps.guide.clone();
        ctx.task("feed", deadlines::PULSE, async move {
            let unfit =
                || RpcError::Unexpected { node: master, reason: "no part of the view".into() };
            let part = guide.ask(master, &request, PART_WITHIN).await;
            FeedCame {
                master,
                answer: part.and_then(|part| begun.with_part(part).ok_or_else(unfit)),
            }
        });
    }

    /// Takes an answer of the feed one delta at a time, so that the other actors have the thread in between.
    fn take_feed(&mut self, ctx: &mut Ctx<Self>, master: NodeId, mut answer: Response) {
        let Response::Feed { deltas, .. } = &mut answer else {
            return self.drive(ctx, Input::Answered { master, answer });
        };
        let wait = self.deps.right_of_way.wait(deltas.iter().map(|it| it.changes.len()).sum());
        if wait.is_zero() && deltas.len() <= 1 {
            return self.drive(ctx, Input::Answered { master, answer });
        }
        if wait.is_zero() {
            self.drive(ctx, Input::Fed(deltas.remove(0)));
        }
        ctx.run_later(wait.max(BETWEEN_DELTAS), move |actor, ctx| {
            actor.take_feed(ctx, master, answer);
        });
    }

    fn answer(&mut self, ticket: u64, answer: Response) {
        // Whoever asked may have stopped waiting.
        let _ = self.askers.remove(&ticket).map(|asker| asker.send(answer));
    }

    fn take_applied(&mut self, ctx: &mut Ctx<Self>) {
        if let Some(Piece { applied, is_last }) = self.deps.inbox.take() {
            self.drive(ctx, Input::Applied(applied));
            if !is_last {
                self.drive(ctx, Input::MoreWaits);
            }
        }
    }

    fn beat(&mut self, ctx: &mut Ctx<Self>) {
        // A word that found the mailbox full is not said again if nothing happens.
        self.take_applied(ctx);
        self.drive(ctx, Input::Beat);
        self.outgoing.expire(self.now_ms());
    }

    fn wake_at(&mut self, ctx: &mut Ctx<Self>, at_ms: u64) {
        if let Some(wake) = self.wake.take() {
            ctx.cancel_future(wake);
        }
        let wait = Duration::from_millis(at_ms.saturating_sub(self.now_ms()));
        self.wake = Some(ctx.run_later(wait, |actor, ctx| {
            actor.wake = None;
            actor.drive(ctx, Input::Woken);
        }));
    }
}

impl Actor for StateSync {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        self.drive(ctx, Input::Started);
        let tick = Duration::from_millis(sync::TICK_MS);
        ctx.run_interval(tick, |actor, ctx| actor.drive(ctx, Input::Tick));
        ctx.run_interval(self.deps.beacon, Self::beat);
    }
}

supervised!(StateSync);

impl Handler<LeadershipChanged> for StateSync {
    type Result = ();

    fn handle(&mut self, changed: LeadershipChanged, ctx: &mut Ctx<Self>) {
        let LeadershipChanged { term, leader, leading } = changed;
        self.drive(ctx, Input::Led(Leadership { term, leader, leading }));
        self.beat(ctx);
    }
}

impl Handler<AppliedWaiting> for StateSync {
    type Result = ();

    fn handle(&mut self, _: AppliedWaiting, ctx: &mut Ctx<Self>) {
        self.drive(ctx, Input::AppliedWaiting);
    }
}

impl Handler<AppliedAwaited> for StateSync {
    type Result = ();

    fn handle(&mut self, _: AppliedAwaited, ctx: &mut Ctx<Self>) {
        self.take_applied(ctx);
    }
}

impl Handler<DeltaHeard> for StateSync {
    type Result = ();

    fn handle(&mut self, heard: DeltaHeard, ctx: &mut Ctx<Self>) {
        let DeltaHeard { author, delta } = heard;
        if self.deps.bugs.has(Bug::StaleDelta) && !self.has_state() {
            self.deps.view.write(|view| view.apply_stale(&delta));
        }
        self.drive(ctx, Input::Delta { author, delta });
    }
}

impl Handler<BeaconHeard> for StateSync {
    type Result = ();

    fn handle(&mut self, BeaconHeard(beacon): BeaconHeard, ctx: &mut Ctx<Self>) {
        self.drive(ctx, Input::Beacon(beacon));
    }
}

impl Handler<ServeFeed> for StateSync {
    type Result = Answer<Response>;

    fn handle(&mut self, asked: ServeFeed, ctx: &mut Ctx<Self>) -> Self::Result {
        let ServeFeed { member, from, epoch, scope, wait_ms } = asked;
        let (asker, mut answered) = oneshot::channel();
        self.last_ticket += 1;
        let ticket = self.last_ticket;
        self.askers.insert(ticket, asker);
        let question = Question { member, from, epoch, scope, wait_ms };
        self.drive(ctx, Input::Asked { ticket, question });
        match answered.try_recv() {
            Ok(answer) => Answer::now(answer),
            Err(_) => Answer::later("hold-feed", async move {
                let reason = || "state-sync has stopped".to_owned();
                answered.await.unwrap_or_else(|_| Response::Unavailable { reason: reason() })
            }),
        }
    }
}

impl Handler<ServeViewPart> for StateSync {
    type Result = Answer<Response>;

    fn handle(&mut self, asked: ServeViewPart, _: &mut Ctx<Self>) -> Self::Result {
        Answer::now(self.outgoing.part(self.now_ms(), asked.member, asked.index, &asked.after))
    }
}

impl Handler<Referred> for StateSync {
    type Result = ();

    fn handle(&mut self, Referred(by, referral): Referred, ctx: &mut Ctx<Self>) {
        self.drive(ctx, Input::Referred { by, referral });
    }
}

impl Handler<FeedCame> for StateSync {
    type Result = ();

    fn handle(&mut self, FeedCame { master, answer }: FeedCame, ctx: &mut Ctx<Self>) {
        match answer {
            Ok(Response::ViewBegun(view)) => self.ask_on(ctx, master, view),
            Ok(answer) => self.take_feed(ctx, master, answer),
            Err(reason) => {
                tracing::debug!(%reason, "feed request failed");
                self.drive(ctx, Input::Unanswered);
            }
        }
    }
}

impl Handler<Rescope> for StateSync {
    type Result = ();

    fn handle(&mut self, Rescope(scope): Rescope, ctx: &mut Ctx<Self>) {
        self.drive(ctx, Input::Rescoped(scope));
    }
}
