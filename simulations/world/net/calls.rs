//! Calls between members, and the two things that a node may ask before it is one: joining, and being
//! probed.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::ports::Inbound;
use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::limits;
use tokio::sync::oneshot;

use super::delivery::Watch;
use super::exchange::{Class, Failure, Kind, Pending};
use super::state::{Event, State, fingerprint};
use super::{HostId, JOIN_DEADLINE};

/// A question at the machine that it reached, until it is answered there. Dropping it tells the node that nobody waits
/// any more.
#[derive(Debug)]
pub(super) struct Serving {
    at: HostId,
    conn: Option<u64>,
    _wanted: oneshot::Sender<()>,
}

impl State {
    pub fn call(
        &mut self,
        from: HostId,
        node: NodeId,
        class: Class,
        request: Bytes,
        deadline: Duration,
    ) -> Result<Pending, Failure> {
        if !self.is_up(from) {
            return Err(Failure::unreachable("the network of this node is down"));
        }
        let entry = self.host(from).entry(node);
        let to = entry.and_then(|entry| self.by_key.get(&entry.key)).copied();
        let to = to.ok_or_else(|| Failure::unreachable("it is not in the registry"))?;
        if to == from {
            return Err(Failure::unreachable("it is this node itself"));
        }
        if request.len() > class.request_bytes_max() {
            return Err(Failure::broken("the request is larger than allowed"));
        }
        let (id, pending) = self.begin(Kind::Call(class), from, to, Some(request), deadline);
        match self.open_conn(from, to) {
            Some(conn) => self.send_request(id, conn),
            None => self.dial(from, to),
        }
        Ok(pending)
    }

    /// Sends what waited for a connection or a place.
    pub fn send_unsent(&mut self, from: HostId, to: HostId, conn: u64) {
        let waiting: Vec<u64> = self
            .exchanges
            .iter()
            .filter(|(_, e)| e.from == from && e.to == to && e.unsent.is_some())
            .map(|(id, _)| *id)
            .collect();
        for id in waiting {
            self.send_request(id, conn);
        }
    }

    fn send_request(&mut self, id: u64, conn: u64) {
        let Some(exchange) = self.exchanges.get_mut(&id) else { return };
        exchange.conn = Some(conn);
        let (from, to, ends_ms) = (exchange.from, exchange.to, exchange.ends_ms);
        let kind = exchange.kind;
        if let Kind::Call(class) = kind
            && !self.has_place(from, to, class)
        {
            return;
        }
        let unsent = self.exchanges.get_mut(&id).and_then(|exchange| exchange.unsent.take());
        let Some(bytes) = unsent else { return };
        if self.rng.chance(self.conditions.cut_per_mille) {
            self.cut_between(from, to, "the connection was reset");
            return;
        }
        let is_losing = self.losing.as_ref().is_some_and(|loses| loses(&bytes));
        if is_losing || self.rng.chance(self.conditions.loss_per_mille) {
            self.stats.calls_lost += 1;
            self.trace.message(format_args!("{from}>{to} call #{id} lost"));
            return;
        }
        let delay_ms = self.delay_ms(from, to, bytes.len());
        let conn = Some(conn);
        self.schedule_in(delay_ms, Event::Request { exchange: id, from, to, conn, bytes, ends_ms });
    }

    /// Asks for admission at an address.
    pub fn join(
        &mut self,
        from: HostId,
        addr: &str,
        expected: PeerKey,
        request: Bytes,
    ) -> Result<Pending, Failure> {
        if request.len() > limits::JOIN_BYTES_MAX {
            return Err(Failure::unreachable("the request is larger than allowed"));
        }
        self.knock(Kind::Join, from, addr, expected, request)
    }

    /// Sees whether a peer answers at an address.
    pub fn probe(&mut self, from: HostId, key: PeerKey, addr: &str) -> Result<Pending, Failure> {
        self.knock(Kind::Probe, from, addr, key, Bytes::new())
    }

    fn knock(
        &mut self,
        kind: Kind,
        from: HostId,
        addr: &str,
        expected: PeerKey,
        bytes: Bytes,
    ) -> Result<Pending, Failure> {
        if !self.is_up(from) {
            return Err(Failure::unreachable("the network of this node is down"));
        }
        // Nobody at the address: the asking machine's own system says so.
        let to = self.host_at(addr).unwrap_or(from);
        let (exchange, pending) = self.begin(kind, from, to, None, JOIN_DEADLINE);
        let refused = if to == from || !self.is_up(to) {
            Some(Failure::unreachable("connection refused"))
        } else if self.host(to).key != expected {
            let found = self.host(to).key;
            Some(Failure::Unreachable(format!("it proves to be {found}, not {expected}")))
        } else {
            None
        };
        let round_trip_ms = self.delay_ms(from, to, 0) + self.delay_ms(to, from, 0);
        let event = match refused {
            Some(failure) => {
                Event::Answer { exchange, from: to, to: from, conn: None, outcome: Err(failure) }
            }
            None => {
                let ends_ms = self.now_ms() + JOIN_DEADLINE.as_millis() as u64;
                Event::Request { exchange, from, to, conn: None, bytes, ends_ms }
            }
        };
        self.schedule_in(round_trip_ms, event);
        Ok(pending)
    }

    pub fn request_arrives(
        &mut self,
        exchange: u64,
        from: HostId,
        to: HostId,
        conn: Option<u64>,
        bytes: Bytes,
        ends_ms: u64,
    ) -> Option<Watch> {
        if self.is_blocked(from, to) {
            self.hold(from, to, Event::Request { exchange, from, to, conn, bytes, ends_ms });
            return None;
        }
        if !self.is_up(to) || conn.is_some_and(|conn| !self.is_expected(from, to, conn)) {
            return None;
        }
        // A caller that has given up meanwhile is no reason not to deliver: the callee can't know.
        let kind = self.exchanges.get(&exchange).map(|e| e.kind);
        if kind == Some(Kind::Probe) {
            self.answer(exchange, to, from, conn, Ok(Bytes::new()));
            return None;
        }
        let (reply, answer) = oneshot::channel();
        let (len, print) = (bytes.len(), fingerprint(&bytes));
        let key = self.host(from).key;
        let inbound = if conn.is_some() {
            let Some(node) = self.host(to).entry_by_key(&key).map(|entry| entry.node) else {
                self.answer(exchange, to, from, conn, Err(Failure::broken("it is no member")));
                return None;
            };
            self.trace.message(format_args!("{from}>{to} call #{exchange} {len}B {print}"));
            Inbound::Call { from: node, request: bytes, reply }
        } else {
            self.trace.message(format_args!("{from}>{to} join #{exchange} {len}B {print}"));
            Inbound::Join { from: key, request: bytes, reply }
        };
        self.stats.calls += 1;
        self.stats.bytes += len as u64;
        self.arrive(to, inbound);
        let (wanted, unwanted) = oneshot::channel();
        self.serving.insert(exchange, Serving { at: to, conn, _wanted: wanted });
        Some(Watch::Answer { exchange, from: to, to: from, conn, answer, unwanted, ends_ms })
    }

    /// Word reaches a machine that nobody waits for an answer any more.
    pub fn given_up(&mut self, exchange: u64, from: HostId, to: HostId, conn: Option<u64>) {
        if self.is_blocked(from, to) {
            self.hold(from, to, Event::GivenUp { exchange, from, to, conn });
        } else {
            self.serving.remove(&exchange);
        }
    }

    /// A machine's end of a connection is gone, and with it who asked there. Strangers have connections of their own,
    /// which last as long as its network.
    pub fn stop_serving(&mut self, at: HostId, conn: Option<u64>) {
        self.serving.retain(|_, serving| (serving.at, serving.conn) != (at, conn));
    }

    /// What a machine answered, or that it dropped the question.
    pub fn answered(
        &mut self,
        exchange: u64,
        from: HostId,
        to: HostId,
        conn: Option<u64>,
        answer: Option<Bytes>,
    ) {
        self.serving.remove(&exchange);
        let outcome = match answer {
            None => Err(Failure::Busy),
            Some(bytes) if bytes.len() > limits::RESPONSE_BYTES_MAX => {
                Err(Failure::broken("the answer is larger than allowed"))
            }
            Some(bytes) => Ok(bytes),
        };
        self.answer(exchange, from, to, conn, outcome);
    }
}
