//! Questions under way and their answers, at the side that asks: calls, joins and probes.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::limits;
use tokio::sync::oneshot;
use tokio::time::timeout;

use super::state::{Event, State};
use super::{HostId, SimNetwork};

/// How long a call may wait for a connection; the product's waits as long.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);

/// Why there is no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Failure {
    Unreachable(String),
    Busy,
    Broken(String),
    Timeout,
}

impl Failure {
    pub fn unreachable(reason: &str) -> Self {
        Self::Unreachable(reason.to_owned())
    }

    pub fn broken(reason: &str) -> Self {
        Self::Broken(reason.to_owned())
    }

    pub fn reason(self) -> String {
        match self {
            Self::Unreachable(reason) | Self::Broken(reason) => reason,
            Self::Busy => "it is busy".to_owned(),
            Self::Timeout => "no answer in time".to_owned(),
        }
    }
}

pub(super) type Outcome = Result<Bytes, Failure>;

/// What is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Call(Class),
    Join,
    Probe,
}

/// Kinds of calls; each has places of its own, as many as the product's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Class {
    Control,
    Pulse,
    Bulk,
}

impl Class {
    /// How many of one machine are under way to another; more wait for their place.
    fn at_once(self) -> usize {
        match self {
            Self::Control => 64,
            Self::Pulse => 4,
            Self::Bulk => 8,
        }
    }

    pub fn request_bytes_max(self) -> usize {
        match self {
            Self::Pulse => limits::PULSE_BYTES_MAX,
            Self::Control | Self::Bulk => limits::REQUEST_BYTES_MAX,
        }
    }
}

/// A question under way.
#[derive(Debug)]
pub(super) struct Exchange {
    pub kind: Kind,
    pub from: HostId,
    pub to: HostId,
    /// The connection that carries it; joins and probes have one of their own.
    pub conn: Option<u64>,
    /// A request that waits for a connection or a place.
    pub unsent: Option<Bytes>,
    /// When the asking side gives up.
    pub ends_ms: u64,
    pub done: oneshot::Sender<Outcome>,
}

/// The asking side of a question.
pub(super) struct Pending {
    id: u64,
    outcome: oneshot::Receiver<Outcome>,
}

/// Forgets the question when nobody waits for it any more, and tells the other side.
struct Cancel<'a> {
    net: &'a SimNetwork,
    id: u64,
}

impl Drop for Cancel<'_> {
    fn drop(&mut self) {
        self.net.state().give_up(self.id);
    }
}

/// Waits for the answer.
pub(super) async fn finish(
    net: &SimNetwork,
    pending: Result<Pending, Failure>,
    deadline: Duration,
) -> Outcome {
    let Pending { id, mut outcome } = pending?;
    let _cancel = Cancel { net, id };
    let connected = CONNECT_WITHIN.min(deadline);
    let mut ended = timeout(connected, &mut outcome).await;
    if ended.is_err() {
        if net.state().is_unconnected(id) {
            return Err(Failure::unreachable("no connection in time"));
        }
        ended = timeout(deadline - connected, outcome).await;
    }
    match ended {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(_)) => Err(Failure::broken("the network of this node went down")),
        Err(_) => Err(Failure::Timeout),
    }
}

impl State {
    pub fn begin(
        &mut self,
        kind: Kind,
        from: HostId,
        to: HostId,
        unsent: Option<Bytes>,
        deadline: Duration,
    ) -> (u64, Pending) {
        let (id, ends_ms) = (self.number(), self.now_ms() + deadline.as_millis() as u64);
        let (done, outcome) = oneshot::channel();
        let exchange = Exchange { kind, from, to, conn: None, unsent, ends_ms, done };
        self.exchanges.insert(id, exchange);
        (id, Pending { id, outcome })
    }

    /// Whether a call still waits for its connection.
    fn is_unconnected(&self, id: u64) -> bool {
        let exchange = self.exchanges.get(&id);
        exchange.is_some_and(|e| matches!(e.kind, Kind::Call(_)) && e.conn.is_none())
    }

    /// Whether there is a place for another call of this kind.
    pub fn has_place(&self, from: HostId, to: HostId, class: Class) -> bool {
        let is_sent = |e: &&Exchange| e.conn.is_some() && e.unsent.is_none();
        let of_kind = |e: &&Exchange| (e.from, e.to, e.kind) == (from, to, Kind::Call(class));
        self.exchanges.values().filter(of_kind).filter(is_sent).count() < class.at_once()
    }

    /// Ends a question; the asking side may have given up.
    pub fn end(&mut self, id: u64, outcome: Outcome) {
        if let Some(exchange) = self.exchanges.remove(&id) {
            let (from, to) = (exchange.from, exchange.to);
            let _ = exchange.done.send(outcome);
            self.use_place(from, to);
        }
    }

    /// The asking side does not wait any more.
    fn give_up(&mut self, id: u64) {
        let Some(Exchange { from, to, conn, unsent, .. }) = self.exchanges.remove(&id) else {
            return;
        };
        if unsent.is_none() && self.is_up(from) {
            let delay_ms = self.delay_ms(from, to, 0);
            self.schedule_in(delay_ms, Event::GivenUp { exchange: id, from, to, conn });
        }
        self.use_place(from, to);
    }

    /// Sends what waited for the place of a question that has ended.
    fn use_place(&mut self, from: HostId, to: HostId) {
        if let Some(conn) = self.open_conn(from, to) {
            self.send_unsent(from, to, conn);
        }
    }

    /// Ends all questions of a machine that a condition names.
    pub fn end_where(&mut self, which: impl Fn(&Exchange) -> bool, failure: &Failure) {
        let ids: Vec<u64> =
            self.exchanges.iter().filter(|(_, e)| which(e)).map(|(id, _)| *id).collect();
        for id in ids {
            self.end(id, Err(failure.clone()));
        }
    }

    /// Sends an answer back; `from` is who answers.
    pub fn answer(
        &mut self,
        exchange: u64,
        from: HostId,
        to: HostId,
        conn: Option<u64>,
        outcome: Outcome,
    ) {
        if let Some(conn) = conn {
            if self.open_conn(from, to) != Some(conn) {
                return;
            }
            if self.rng.chance(self.conditions.loss_per_mille) {
                self.stats.calls_lost += 1;
                self.trace.message(format_args!("{from}>{to} answer #{exchange} lost"));
                return;
            }
        }
        let len_bytes = outcome.as_ref().map_or(0, Bytes::len);
        let delay_ms = self.delay_ms(from, to, len_bytes);
        self.schedule_in(delay_ms, Event::Answer { exchange, from, to, conn, outcome });
    }

    pub fn answer_arrives(
        &mut self,
        exchange: u64,
        from: HostId,
        to: HostId,
        conn: Option<u64>,
        outcome: Outcome,
    ) {
        if self.is_blocked(from, to) {
            self.hold(from, to, Event::Answer { exchange, from, to, conn, outcome });
            return;
        }
        if conn.is_some() && self.open_conn(to, from) != conn {
            return;
        }
        match &outcome {
            Ok(bytes) => {
                self.stats.bytes += bytes.len() as u64;
                let (len, print) = (bytes.len(), super::state::fingerprint(bytes));
                self.trace.message(format_args!("{from}>{to} answer #{exchange} {len}B {print}"));
            }
            Err(failure) => {
                self.trace.message(format_args!("{from}>{to} answer #{exchange} {failure:?}"));
            }
        }
        self.end(exchange, outcome);
    }
}
