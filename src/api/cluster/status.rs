//! ipfs-cluster's `GlobalPinInfo`: the state of a pin on each peer, in its status words.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_client::ipfs_cluster::{Pin, Time};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::member::{Liveness, Role};
use ipfs_kit_model::ops::{PinInfo, PinStatusKind, ReplicaInfo};
use ipfs_kit_model::pin::ReplicaState;
use serde::Serialize;

use crate::directory::Peers;
use crate::query::{Query, invalid};

/// In a larger cluster, a status names only the holders and this node.
const PEERS_LISTED_MAX: usize = 32;

const PINNED: &str = "pinned";
const PINNING: &str = "pinning";
const PIN_QUEUED: &str = "pin_queued";
const PIN_ERROR: &str = "pin_error";
const CLUSTER_ERROR: &str = "cluster_error";
const REMOTE: &str = "remote";
const UNPINNED: &str = "unpinned";
/// The states of a pin that exists.
const STATES: [&str; 6] = [PINNED, PINNING, PIN_QUEUED, PIN_ERROR, CLUSTER_ERROR, REMOTE];
/// Words that a filter may have, and that match nothing in a listing.
const UNUSED: [&str; 7] = [
    UNPINNED,
    "undefined",
    "unpinning",
    "unpin_queued",
    "unpin_error",
    "sharded",
    "unexpectedly_unpinned",
];

/// Which entries of the peer map a request asks for.
#[derive(Default)]
pub(crate) struct Filter {
    /// Only this node's.
    pub(crate) is_local: bool,
    /// `None` means all.
    states: Option<BTreeSet<&'static str>>,
}

impl Filter {
    pub(crate) fn of(query: &Query) -> Result<Self, Failure> {
        let words = query.list("filter");
        let mut states = BTreeSet::new();
        for word in &words {
            match *word {
                "error" => states.extend([PIN_ERROR, CLUSTER_ERROR]),
                "queued" => states.extend([PIN_QUEUED]),
                word => {
                    let known = STATES.into_iter().chain(UNUSED).find(|state| *state == word);
                    let expected = "a status such as pinned, pinning or error";
                    states.insert(known.ok_or_else(|| invalid("filter", word, expected))?);
                }
            }
        }
        Ok(Self { is_local: query.flag("local")?, states: (!words.is_empty()).then_some(states) })
    }

    /// Every state, on the peers that the request asks for.
    pub(crate) fn any_state(query: &Query) -> Result<Self, Failure> {
        Ok(Self { is_local: query.flag("local")?, states: None })
    }
}

#[derive(Serialize)]
pub(crate) struct Status<'a> {
    cid: &'a Cid,
    name: &'a str,
    allocations: Option<&'a [String]>,
    origins: Option<&'a [String]>,
    created: Time,
    metadata: Option<&'a BTreeMap<String, String>>,
    peer_map: BTreeMap<&'a str, OnPeer<'a>>,
}

#[derive(Serialize)]
struct OnPeer<'a> {
    peername: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    ipfs_peer_id: Option<&'a str>,
    status: &'static str,
    timestamp: Time,
    error: &'a str,
    attempt_count: u32,
    priority_pin: bool,
}

impl<'a> Status<'a> {
    /// The status of a pin that exists.
    pub(crate) fn of(pin: &'a Pin, info: &'a PinInfo, peers: &'a Peers, filter: &Filter) -> Self {
        let mut status = Self {
            cid: &pin.cid,
            name: &pin.name,
            allocations: pin.allocations.as_deref(),
            origins: pin.origins.as_deref(),
            created: pin.timestamp,
            metadata: pin.metadata.as_ref(),
            peer_map: BTreeMap::new(),
        };
        status.fill(peers, REMOTE, pin.timestamp);
        let mut has_holder = false;
        for replica in &info.replicas {
            if let Some(member) = peers.members.get(&replica.node) {
                has_holder = true;
                status.set(&member.peer, &member.name, state_of(replica), pin.timestamp);
            }
        }
        // If every peer were `remote`, a client that waits would take the pin for complete.
        if !has_holder {
            let state = match info.status {
                PinStatusKind::Failed => (PIN_ERROR, "blocks are missing"),
                PinStatusKind::Pinning if info.replicas.is_empty() => (PIN_QUEUED, ""),
                PinStatusKind::Pinning => (PIN_ERROR, "every holder was removed"),
                // It is archived, or on a standalone node.
                _ => (PINNED, ""),
            };
            status.set(&peers.own.peer, &peers.own.name, state, pin.timestamp);
        }
        status.finish(peers, filter)
    }

    /// The status of a CID that has no pin.
    pub(crate) fn unpinned(cid: &'a Cid, now_ms: u64, peers: &'a Peers, filter: &Filter) -> Self {
        let mut status = Self {
            cid,
            name: "",
            allocations: None,
            origins: None,
            created: Time(None),
            metadata: None,
            peer_map: BTreeMap::new(),
        };
        status.fill(peers, UNPINNED, Time(Some(now_ms)));
        status.finish(peers, filter)
    }

    pub(crate) fn with_error(mut self, error: &'a str) -> Self {
        self.peer_map.values_mut().for_each(|it| it.error = error);
        self
    }

    /// Whether the filter has left no peer.
    pub(crate) fn is_empty(&self) -> bool {
        self.peer_map.is_empty()
    }

    /// Gives this node, and the masters and workers of a small cluster, the same state.
    fn fill(&mut self, peers: &'a Peers, state: &'static str, timestamp: Time) {
        self.set(&peers.own.peer, &peers.own.name, (state, ""), timestamp);
        if peers.members.len() <= PEERS_LISTED_MAX {
            for member in peers.members.values().filter(|member| member.role != Role::Leecher) {
                self.set(&member.peer, &member.name, (state, ""), timestamp);
            }
        }
    }

    fn set(
        &mut self,
        peer: &'a str,
        peername: &'a str,
        (status, error): (&'static str, &'a str),
        timestamp: Time,
    ) {
        let entry = OnPeer {
            peername,
            ipfs_peer_id: None,
            status,
            timestamp,
            error,
            attempt_count: 0,
            priority_pin: false,
        };
        self.peer_map.insert(peer, entry);
    }

    fn finish(mut self, peers: &'a Peers, filter: &Filter) -> Self {
        if let Some(own) = self.peer_map.get_mut(peers.own.peer.as_str()) {
            own.ipfs_peer_id = peers.own.ipfs_peer.as_deref();
        }
        self.peer_map.retain(|peer, entry| {
            (!filter.is_local || *peer == peers.own.peer.as_str())
                && filter.states.as_ref().is_none_or(|states| states.contains(entry.status))
        });
        self
    }
}

/// A replica's status word and error text.
fn state_of(replica: &ReplicaInfo) -> (&'static str, &str) {
    match &replica.state {
        _ if replica.liveness == Some(Liveness::Lost) => (CLUSTER_ERROR, "the peer is lost"),
        _ if replica.away => (CLUSTER_ERROR, "the peer is not responding"),
        ReplicaState::Assigned => (PINNING, ""),
        ReplicaState::Pinned => (PINNED, ""),
        ReplicaState::Failed { reason } => (PIN_ERROR, reason.as_str()),
    }
}
