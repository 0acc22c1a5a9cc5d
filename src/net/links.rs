//! The connected members as the handle sees them: what a call or a send needs, without the driver.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use ipfs_kit_frames::FrameSender;
use tokio_util::sync::CancellationToken;

use crate::addr::NetAddr;
use crate::calls::ClassGates;
use crate::identity::PeerKey;
use crate::streams::Opener;
use crate::tls::line::{Line, Lines};
use crate::tls::pool::TlsPool;

/// A connected member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ConnectedPeer {
    /// Who.
    pub peer: PeerKey,
    /// Which start of it.
    pub incarnation: u64,
    /// The address at the other end.
    pub addr: Option<NetAddr>,
}

pub(crate) struct PeerLink {
    pub(crate) about: ConnectedPeer,
    pub(crate) opener: Opener,
    /// Cancelled when the last connection is gone.
    pub(crate) closed: CancellationToken,
    /// Bounds on calls to it.
    pub(crate) calls: ClassGates,
    /// Bounds on calls from it.
    pub(crate) served: ClassGates,
    pub(crate) tls: TlsPool,
    pub(crate) line: Line,
    pub(crate) lines: Lines,
    pub(crate) frames: FrameSender,
    /// Who reads its frames.
    pub(crate) frame_reader: FrameReader,
}

/// The reader of a member's frames, over a connection of their own or a stream of the swarm. A later one takes over,
/// after its predecessor has let go of the lock.
#[derive(Default)]
pub(crate) struct FrameReader {
    present: Mutex<CancellationToken>,
    lock: tokio::sync::Mutex<()>,
}

impl FrameReader {
    /// Ends the present reader. The next one reads until the token is cancelled.
    pub(crate) fn replace(&self) -> CancellationToken {
        let next = CancellationToken::new();
        let mut present = self.present.lock().unwrap_or_else(PoisonError::into_inner);
        std::mem::replace(&mut *present, next.clone()).cancel();
        next
    }

    /// Reads once the predecessor has let go, until it is the turn of another one: then `None`.
    pub(crate) async fn read<R>(
        &self,
        turn: CancellationToken,
        work: impl Future<Output = R>,
    ) -> Option<R> {
        let work = async {
            let _turn = self.lock.lock().await;
            work.await
        };
        turn.run_until_cancelled_owned(work).await
    }
}

/// All connected members.
#[derive(Clone, Default)]
pub(crate) struct Links {
    peers: Arc<RwLock<BTreeMap<PeerKey, Arc<PeerLink>>>>,
}

impl Links {
    pub(crate) fn get(&self, peer: &PeerKey) -> Option<Arc<PeerLink>> {
        self.peers.read().unwrap_or_else(PoisonError::into_inner).get(peer).cloned()
    }

    pub(crate) fn all(&self) -> Vec<ConnectedPeer> {
        let peers = self.peers.read().unwrap_or_else(PoisonError::into_inner);
        peers.values().map(|link| link.about.clone()).collect()
    }

    /// Whether a call to a member or from it is under way, over whichever connection.
    pub(crate) fn is_in_use(&self, peer: &PeerKey) -> bool {
        self.get(peer).is_some_and(|link| link.calls.is_in_use() || link.served.is_in_use())
    }

    /// Whether a member is connected from this address.
    pub(crate) fn has_member_at(&self, ip: IpAddr) -> bool {
        let peers = self.peers.read().unwrap_or_else(PoisonError::into_inner);
        let mut addrs = peers.values().filter_map(|link| link.about.addr.as_ref());
        addrs.any(|addr| addr.ip().is_some_and(|at| at.to_canonical() == ip.to_canonical()))
    }

    pub(crate) fn insert(&self, link: PeerLink) -> Arc<PeerLink> {
        let link = Arc::new(link);
        let mut peers = self.peers.write().unwrap_or_else(PoisonError::into_inner);
        peers.insert(link.about.peer, link.clone());
        link
    }

    pub(crate) fn remove(&self, peer: &PeerKey) {
        let removed = self.peers.write().unwrap_or_else(PoisonError::into_inner).remove(peer);
        if let Some(link) = removed {
            link.closed.cancel();
        }
    }

    pub(crate) fn clear(&self) {
        let peers =
            std::mem::take(&mut *self.peers.write().unwrap_or_else(PoisonError::into_inner));
        for link in peers.into_values() {
            link.closed.cancel();
        }
    }
}
