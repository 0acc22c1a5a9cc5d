//! What the network knows: machines, links, connections, and the queue of what is to come.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, Weak};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::ports::{FrameSink, Inbound, PeerEntry, Registry};
use ipfs_kit_core::id::{NodeId, PeerKey};
use tokio::sync::{Notify, mpsc};

use super::calls::Serving;
use super::connections::{Conn, Dial, Pair};
use super::exchange::{Exchange, Outcome};
use super::frames::FramesOut;
use super::gossip::{Message, Seen};
use super::pipe::Pipe;
use super::{Conditions, GossipSwitch, HostId, INBOUND_CAPACITY};
use crate::rng::Rng;
use crate::trace::Trace;

/// Payload bytes that a link carries in a millisecond: 100 MB/s.
const BYTES_PER_MS: u64 = 100_000;
/// Shorter messages don't wait behind bulk data, since TCP shares a link between connections.
const QUEUED_BYTES_MIN: usize = 2048;
/// Payload bytes that enter a line of the trace.
const FINGERPRINT_BYTES: usize = 4096;
/// Events of connections that a machine may leave lying before its network fails.
const BACKLOG_MAX: usize = 4 * INBOUND_CAPACITY;
/// Longest way of a message, in milliseconds: what takes longer on a machine that still runs has long been sent
/// anew by its transport, and a spike on a slow machine must not outlast the faults.
const WAY_MAX_MS: u64 = 10_000;
/// Messages that one blocked direction holds back.
const HELD_MAX: usize = 4096;

/// What was carried so far.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stats {
    /// Requests delivered.
    pub calls: u64,
    /// Requests and answers lost.
    pub calls_lost: u64,
    /// Frames delivered.
    pub frames: u64,
    /// Frames that were lost with a connection.
    pub frames_lost: u64,
    /// Gossip messages published.
    pub published: u64,
    /// Gossip messages delivered, copies at different machines counted each.
    pub gossiped: u64,
    /// Copies of gossip messages lost.
    pub gossip_lost: u64,
    /// Gossip messages that a machine held against their sender.
    pub gossip_rejected: u64,
    /// Connections made.
    pub connections: u64,
    /// Bytes of payload delivered.
    pub bytes: u64,
}

/// Something that will happen at its time.
#[derive(Debug)]
pub(super) enum Event {
    Request {
        exchange: u64,
        from: HostId,
        to: HostId,
        conn: Option<u64>,
        bytes: Bytes,
        ends_ms: u64,
    },
    GivenUp {
        exchange: u64,
        from: HostId,
        to: HostId,
        conn: Option<u64>,
    },
    Answer {
        exchange: u64,
        from: HostId,
        to: HostId,
        conn: Option<u64>,
        outcome: Outcome,
    },
    Bytes {
        pipe: u64,
    },
    Gossip {
        from: HostId,
        to: HostId,
        conn: u64,
        message: Arc<Message>,
        copy: CopyKind,
    },
    DialArrives {
        from: HostId,
        to: HostId,
        dial: u64,
        started_ms: u64,
    },
    DialTimesOut {
        from: HostId,
        to: HostId,
        dial: u64,
    },
    Redial {
        from: HostId,
        to: HostId,
        dial: u64,
    },
    KeepAliveEnds {
        pair: Pair,
        conn: u64,
        at: HostId,
        since_ms: u64,
    },
    Closed {
        pair: Pair,
        conn: u64,
        at: HostId,
        reason: &'static str,
    },
}

/// Whether a copy of a gossip message may be dropped as known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CopyKind {
    First,
    /// As if the machine had forgotten that it has seen the message.
    Again,
}

/// One direction between two machines.
#[derive(Debug, Default)]
pub(super) struct Link {
    pub blocked_since_ms: Option<u64>,
    pub held: Vec<Event>,
}

/// Work that belongs to a run.
pub(super) type Task = BoxFuture<'static, ()>;

/// One run of a machine's network.
pub(super) struct Run {
    pub id: u64,
    /// What is to be begun.
    pub tasks: Vec<Task>,
    pub tasks_ready: Arc<Notify>,
    pub inbox: VecDeque<Inbound>,
    pub queue: mpsc::Sender<Inbound>,
    pub ready: Arc<Notify>,
    pub failed: Option<&'static str>,
}

/// A machine as the network knows it.
pub(super) struct Endpoint {
    pub key: PeerKey,
    pub addr: String,
    pub registry: Registry,
    /// The place of each key in the registry.
    places: BTreeMap<PeerKey, usize>,
    /// The machines that it has ever been connected to.
    pub neighbours: BTreeSet<HostId>,
    /// Takes the frames that reach it.
    pub frames: Option<FrameSink>,
    pub run: Option<Run>,
    pub slowness: u64,
    /// Until when it is busy sending, in microseconds.
    pub sends_until_us: u64,
    pub seen: Seen,
}

impl Endpoint {
    pub fn entry(&self, node: NodeId) -> Option<&PeerEntry> {
        self.registry.peers.iter().find(|peer| peer.node == node)
    }

    pub fn entry_by_key(&self, key: &PeerKey) -> Option<&PeerEntry> {
        self.registry.peers.get(*self.places.get(key)?)
    }

    pub fn set_registry(&mut self, registry: Registry) {
        self.places = registry.peers.iter().map(|peer| peer.key).zip(0..).collect();
        self.registry = registry;
    }
}

type RequestFilter = Box<dyn Fn(&[u8]) -> bool + Send>;

pub(super) struct State {
    pub trace: Trace,
    pub rng: Rng,
    pub conditions: Conditions,
    pub gossip: GossipSwitch,
    /// Requests that never arrive.
    pub losing: Option<RequestFilter>,
    pub hosts: Vec<Endpoint>,
    pub by_key: BTreeMap<PeerKey, HostId>,
    pub links: BTreeMap<(HostId, HostId), Link>,
    pub conns: BTreeMap<Pair, Conn>,
    pub dials: BTreeMap<(HostId, HostId), Dial>,
    pub exchanges: BTreeMap<u64, Exchange>,
    pub serving: BTreeMap<u64, Serving>,
    pub frames_out: BTreeMap<(HostId, HostId), FramesOut>,
    pub pipes: BTreeMap<u64, Arc<Pipe>>,
    pub stats: Stats,
    /// This network, for what works on its own.
    pub net: Weak<Mutex<Self>>,
    events: BTreeMap<(u64, u64), Event>,
    next_number: u64,
    wake: Arc<Notify>,
}

impl State {
    pub fn new(rng: Rng, trace: Trace, wake: Arc<Notify>, net: Weak<Mutex<Self>>) -> Self {
        Self {
            trace,
            rng,
            conditions: Conditions::healthy(),
            gossip: GossipSwitch::On,
            losing: None,
            hosts: Vec::new(),
            by_key: BTreeMap::new(),
            links: BTreeMap::new(),
            conns: BTreeMap::new(),
            dials: BTreeMap::new(),
            exchanges: BTreeMap::new(),
            serving: BTreeMap::new(),
            frames_out: BTreeMap::new(),
            pipes: BTreeMap::new(),
            stats: Stats::default(),
            net,
            events: BTreeMap::new(),
            next_number: 1,
            wake,
        }
    }

    pub fn attach(&mut self, key: PeerKey, addr: String) -> HostId {
        let host = HostId(self.hosts.len());
        self.by_key.insert(key, host);
        self.hosts.push(Endpoint {
            key,
            addr,
            registry: Registry::default(),
            places: BTreeMap::new(),
            neighbours: BTreeSet::new(),
            frames: None,
            run: None,
            slowness: 1,
            sends_until_us: 0,
            seen: Seen::default(),
        });
        host
    }

    pub fn host(&self, host: HostId) -> &Endpoint {
        &self.hosts[host.0]
    }

    pub fn host_mut(&mut self, host: HostId) -> &mut Endpoint {
        &mut self.hosts[host.0]
    }

    /// A number nobody had before: of connections, dials, exchanges and events.
    pub fn number(&mut self) -> u64 {
        self.next_number += 1;
        self.next_number - 1
    }

    pub fn now_ms(&self) -> u64 {
        self.trace.now_ms()
    }

    pub fn schedule(&mut self, at_ms: u64, event: Event) {
        let number = self.number();
        self.events.insert((at_ms, number), event);
        self.wake.notify_one();
    }

    pub fn schedule_in(&mut self, delay_ms: u64, event: Event) {
        self.schedule(self.now_ms() + delay_ms, event);
    }

    /// The next event that is due, or when the next one will be.
    pub fn next_event(&mut self) -> Result<Event, Option<u64>> {
        match self.events.first_key_value() {
            Some((&(at_ms, _), _)) if at_ms <= self.now_ms() => {
                let (_, event) = self.events.pop_first().ok_or(None)?;
                Ok(event)
            }
            Some((&(at_ms, _), _)) => Err(Some(at_ms)),
            None => Err(None),
        }
    }

    pub fn set_conditions(&mut self, conditions: Conditions) {
        self.conditions = conditions;
    }

    pub fn set_slowness(&mut self, host: HostId, factor: u64) {
        self.host_mut(host).slowness = factor.max(1);
    }

    /// How long a message is under way.
    pub fn delay_ms(&mut self, from: HostId, to: HostId, len_bytes: usize) -> u64 {
        let conditions = &self.conditions;
        let mut delay_ms = self.rng.within(conditions.delay_min_ms..=conditions.delay_max_ms);
        if self.rng.chance(conditions.spike_per_mille) {
            delay_ms += self.rng.within(0..=conditions.spike_max_ms);
        }
        let slowness = self.host(from).slowness.max(self.host(to).slowness);
        match conditions.bandwidth_bytes_s {
            Some(bytes_s) => {
                (delay_ms * slowness).min(WAY_MAX_MS) + self.sending_ms(from, len_bytes, bytes_s)
            }
            None => ((delay_ms + len_bytes as u64 / BYTES_PER_MS) * slowness).min(WAY_MAX_MS),
        }
    }

    /// How long it takes until a machine has sent a message, after those before it.
    fn sending_ms(&mut self, from: HostId, len_bytes: usize, bytes_s: u64) -> u64 {
        let (now_us, takes_us) = (self.now_ms() * 1_000, len_bytes as u64 * 1_000_000 / bytes_s);
        let until_us = &mut self.host_mut(from).sends_until_us;
        *until_us = now_us.max(*until_us) + takes_us;
        (if len_bytes < QUEUED_BYTES_MIN { takes_us } else { *until_us - now_us }) / 1_000
    }

    pub fn is_blocked(&self, from: HostId, to: HostId) -> bool {
        self.links.get(&(from, to)).is_some_and(|link| link.blocked_since_ms.is_some())
    }

    /// Keeps a message of a blocked direction until it is healed.
    pub fn hold(&mut self, from: HostId, to: HostId, event: Event) {
        let held = &mut self.links.entry((from, to)).or_default().held;
        if held.len() < HELD_MAX {
            held.push(event);
        }
    }

    pub fn is_up(&self, host: HostId) -> bool {
        self.host(host).run.as_ref().is_some_and(|run| run.failed.is_none())
    }

    /// Whether a machine's incoming queue takes another gossip message.
    pub fn has_room(&self, host: HostId) -> bool {
        self.host(host).run.as_ref().is_some_and(|run| {
            let queued = run.queue.max_capacity() - run.queue.capacity();
            run.inbox.len() + queued < INBOUND_CAPACITY
        })
    }

    /// Puts something at the end of a machine's incoming queue.
    pub fn arrive(&mut self, host: HostId, inbound: Inbound) {
        let Some(run) = &mut self.host_mut(host).run else { return };
        run.inbox.push_back(inbound);
        run.ready.notify_one();
        if run.inbox.len() > BACKLOG_MAX {
            self.fail_run(host, "the incoming queue was not emptied");
        }
    }

    /// Has something done as long as a machine's network runs.
    pub fn run_task(&mut self, host: HostId, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(run) = &mut self.host_mut(host).run {
            run.tasks.push(Box::pin(task));
            run.tasks_ready.notify_one();
        }
    }

    /// Takes out what is to be begun.
    pub fn take_tasks(&mut self, host: HostId, id: u64) -> Vec<Task> {
        let run = self.host_mut(host).run.as_mut().filter(|run| run.id == id);
        run.map(|run| std::mem::take(&mut run.tasks)).unwrap_or_default()
    }

    /// Takes out what has to enter the queue next; an error ends the run.
    pub fn take_arrived(&mut self, host: HostId, id: u64) -> Result<Option<Inbound>, &'static str> {
        let run = match &mut self.host_mut(host).run {
            Some(run) if run.id == id => run,
            _ => return Err("another run has begun"),
        };
        if let Some(reason) = run.failed {
            return Err(reason);
        }
        Ok(run.inbox.pop_front())
    }

    pub fn listening(&self, host: HostId) -> Vec<String> {
        if self.is_up(host) { vec![self.host(host).addr.clone()] } else { Vec::new() }
    }

    /// The machine that listens at an address.
    pub fn host_at(&self, addr: &str) -> Option<HostId> {
        (0..self.hosts.len()).map(HostId).find(|host| self.host(*host).addr == addr)
    }
}

/// Enough of a payload to tell two apart in the trace.
pub(super) fn fingerprint(bytes: &[u8]) -> String {
    let head = &bytes[..bytes.len().min(FINGERPRINT_BYTES)];
    hex::encode(&blake3::hash(head).as_bytes()[..4])
}
