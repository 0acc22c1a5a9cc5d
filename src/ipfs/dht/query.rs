//! DHT queries and their results.

use std::collections::BTreeMap;

use libp2p::kad::{self, GetRecordOk, PutRecordError, QueryId, QueryResult};
use libp2p::{Multiaddr, PeerId};
use tokio::sync::mpsc;

use crate::addr::PeerAddr;

/// A query.
#[derive(Clone, Debug)]
pub(crate) enum Request {
    Closest(Vec<u8>),
    Peer(PeerId),
    Providers(Vec<u8>),
    GetRecord(Vec<u8>),
    PutRecord(Vec<u8>, Vec<u8>),
}

/// A result of a query. Its channel closes when the query ends.
#[derive(Debug)]
pub(crate) enum Progress {
    /// A peer has responded, so finding nothing is a result and not an outage.
    Answered,
    /// A provider, or the peer that was sought.
    Peer(PeerAddr),
    /// A value that is not validated yet.
    Record(Vec<u8>),
    /// The closest peers that responded. A lookup that timed out may have missed closer ones.
    Closest { peers: Vec<PeerAddr>, timed_out: bool },
    /// This many peers accepted the record.
    Stored(usize),
    /// The local store has a better record.
    Outdated,
}

pub(super) struct Query {
    pub(super) id: QueryId,
    pub(super) request: Request,
    pub(super) results: mpsc::Sender<Progress>,
    /// Whether the next response is reported as [`Progress::Answered`].
    pub(super) reports_answer: bool,
    /// The peers of a record's lookup. libp2p-kad forgets their addresses before it stores the record.
    pub(super) found: BTreeMap<PeerId, Vec<Multiaddr>>,
}

impl Query {
    /// A caller that is far behind loses results instead of blocking the driver.
    pub(super) fn report(&self, progress: Progress) {
        let _ = self.results.try_send(progress);
    }
}

pub(super) fn progress_of(result: QueryResult) -> Option<Progress> {
    let closest = |peers: Vec<kad::PeerInfo>, timed_out| {
        let peers =
            peers.into_iter().map(|info| PeerAddr { peer: info.peer_id, addrs: info.addrs });
        Progress::Closest { peers: peers.collect(), timed_out }
    };
    Some(match result {
        QueryResult::GetClosestPeers(Ok(found)) => closest(found.peers, false),
        QueryResult::GetClosestPeers(Err(kad::GetClosestPeersError::Timeout { peers, .. })) => {
            closest(peers, true)
        }
        QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) => {
            Progress::Record(found.record.value)
        }
        QueryResult::PutRecord(Ok(_)) => Progress::Stored(kad::K_VALUE.get()),
        QueryResult::PutRecord(Err(
            PutRecordError::QuorumFailed { success, .. } | PutRecordError::Timeout { success, .. },
        )) => Progress::Stored(success.len()),
        _ => return None,
    })
}
