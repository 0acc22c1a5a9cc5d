//! On the leader: sends small writes to their holders. Those that arrive while a holder is busy share its next request.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use actix::{Actor, Handler, Message};
use ipfs_kit_core::codec;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits::{PUSHES_MAX, REQUEST_BYTES_MAX};
use ipfs_kit_core::proto::{Push, Request, Response};
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::cluster::rpc::Rpc;
use crate::deadlines;
use crate::pins::follow::{FollowActor, StorePushes};
use crate::supervision::{ActorRef, Ctx, supervised};

/// How long a holder may take. After that, it fetches the replica as usual.
pub const PUSH_WITHIN: Duration = Duration::from_secs(2);
/// How long a holder gets no pushes after that. Its link may be too slow for them.
const PAUSE: Duration = Duration::from_secs(10);
/// Concurrent requests to one holder.
const REQUESTS_MAX: usize = 2;
/// Room for the envelope of a request.
const ENVELOPE_BYTES: usize = 1024;

/// Hears of each holder whether it has a durable replica.
type Receipts = mpsc::Sender<(NodeId, bool)>;

#[derive(Message)]
#[rtype(result = "()")]
pub struct PushTo {
    pub holders: Vec<NodeId>,
    /// It has the blocks already.
    pub origin: NodeId,
    pub push: Push,
    /// With room for every holder.
    pub receipts: Receipts,
}

#[derive(Message)]
#[rtype(result = "()")]
struct Answered {
    holder: NodeId,
    sent: Instant,
}

#[derive(Default)]
struct Queue {
    /// Bounded by the requests that wait for them.
    waiting: VecDeque<(Push, Receipts)>,
    requests: usize,
    timed_out: Option<Instant>,
}

/// See the module.
pub struct Pusher {
    node: NodeId,
    rpc: Rpc,
    follow: ActorRef<FollowActor>,
    queues: BTreeMap<NodeId, Queue>,
}

impl Pusher {
    pub fn new(node: NodeId, rpc: Rpc, follow: ActorRef<FollowActor>) -> Self {
        Self { node, rpc, follow, queues: BTreeMap::new() }
    }

    fn send(&mut self, ctx: &mut Ctx<Self>, holder: NodeId) {
        let queue = self.queues.entry(holder).or_default();
        if queue.timed_out.is_some_and(|at| at.elapsed() < PAUSE) {
            queue
                .waiting
                .drain(..)
                .for_each(|(_, receipts)| _ = receipts.try_send((holder, false)));
        }
        queue.waiting.retain(|(_, receipts)| !receipts.is_closed());
        if queue.waiting.is_empty() || queue.requests >= REQUESTS_MAX {
            return;
        }
        let mut len_bytes = ENVELOPE_BYTES;
        let fits = |(push, _): &&(Push, Receipts)| {
            len_bytes += codec::encoded_len(push);
            len_bytes <= REQUEST_BYTES_MAX
        };
        let count = queue.waiting.iter().take(PUSHES_MAX).take_while(fits).count().max(1);
        let (pushes, waiters): (Vec<_>, Vec<_>) = queue.waiting.drain(..count).unzip();
        queue.requests += 1;
        let (rpc, own) = (self.rpc.clone(), (holder == self.node).then(|| self.follow.clone()));
        ctx.task("push", deadlines::MEMBERS, async move {
            let sent = Instant::now();
            let response = match own {
                Some(follow) => follow.ask_within(StorePushes(pushes), PUSH_WITHIN).await.ok(),
                None => rpc.call(holder, &Request::Store(pushes), PUSH_WITHIN).await.ok(),
            };
            let stored =
                if let Some(Response::Have(stored)) = response { stored } else { Vec::new() };
            for (at, waiter) in waiters.iter().enumerate() {
                // The write may have gone on without this holder.
                let _ = waiter.try_send((holder, stored.get(at) == Some(&true)));
            }
            Answered { holder, sent }
        });
    }
}

impl Actor for Pusher {
    type Context = Ctx<Self>;
}

supervised!(Pusher);

impl Handler<PushTo> for Pusher {
    type Result = ();

    fn handle(&mut self, PushTo { holders, origin, push, receipts }: PushTo, ctx: &mut Ctx<Self>) {
        for holder in holders {
            let mut push = push.clone();
            push.blocks.0.retain(|_| holder != origin);
            self.queues.entry(holder).or_default().waiting.push_back((push, receipts.clone()));
            self.send(ctx, holder);
        }
    }
}

impl Handler<Answered> for Pusher {
    type Result = ();

    fn handle(&mut self, Answered { holder, sent }: Answered, ctx: &mut Ctx<Self>) {
        let queue = self.queues.entry(holder).or_default();
        queue.requests = queue.requests.saturating_sub(1);
        if sent.elapsed() >= PUSH_WITHIN {
            queue.timed_out = Some(Instant::now());
        }
        self.send(ctx, holder);
    }
}
