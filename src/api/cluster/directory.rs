//! The members' peer IDs, by which this API names them. They are cached, because every pin in a response needs them.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::NodeId;
use ipfs_kit_model::ops::{self, NodeInfo, Nothing, PinInfo};
use tokio::sync::OnceCell;
use tokio::time::Instant;

/// How long the list of members is used.
const TTL: Duration = Duration::from_secs(1);

/// What does not change while the node runs.
#[derive(Clone)]
pub(crate) struct Identity {
    pub(crate) peer: String,
    pub(crate) name: String,
    /// Its peer ID on the IPFS network; `None` if that is off.
    pub(crate) ipfs_peer: Option<String>,
}

/// The members as this node last knew them.
pub(crate) struct Peers {
    pub(crate) own: Identity,
    pub(crate) members: BTreeMap<NodeId, NodeInfo>,
    pub(crate) is_standalone: bool,
    read: Instant,
}

pub(crate) struct Directory {
    node: Arc<dyn Node>,
    identity: OnceCell<Identity>,
    cached: Mutex<Option<Arc<Peers>>>,
}

impl Peers {
    /// The peer IDs of a pin's holders.
    pub(crate) fn holders(&self, info: &PinInfo) -> Vec<String> {
        if self.is_standalone {
            return vec![self.own.peer.clone()];
        }
        let members = info.replicas.iter().filter_map(|replica| self.members.get(&replica.node));
        members.map(|member| member.peer.clone()).collect()
    }

    fn knows_holders(&self, pins: &[PinInfo]) -> bool {
        let mut replicas = pins.iter().flat_map(|pin| &pin.replicas);
        replicas.all(|it| it.liveness.is_none() || self.members.contains_key(&it.node))
    }
}

impl Directory {
    pub(crate) fn new(node: Arc<dyn Node>) -> Self {
        Self { node, identity: OnceCell::new(), cached: Mutex::new(None) }
    }

    /// The members, which are read again if one of these pins has a holder that is not among them.
    pub(crate) async fn peers(&self, pins: &[PinInfo]) -> Result<Arc<Peers>, Failure> {
        let cached = self.cached().clone();
        match cached.filter(|peers| peers.read.elapsed() < TTL && peers.knows_holders(pins)) {
            Some(peers) => Ok(peers),
            None => self.read().await,
        }
    }

    /// The members now. Only the first call waits for another node.
    pub(crate) async fn read(&self) -> Result<Arc<Peers>, Failure> {
        let own = self.identity.get_or_try_init(|| self.identify()).await?.clone();
        let (members, is_standalone) =
            match api::run::<ops::NodeKnown>(&*self.node, Nothing {}).await {
                Ok(list) => (list.items, false),
                Err(failure) if failure.code == Code::NotRunning => {
                    let status = api::run::<ops::Status>(&*self.node, Nothing {}).await?;
                    if status.node.is_some() {
                        return Err(failure);
                    }
                    (Vec::new(), true)
                }
                Err(failure) => return Err(failure),
            };
        let members = members.into_iter().map(|member| (member.node, member)).collect();
        let peers = Arc::new(Peers { own, members, is_standalone, read: Instant::now() });
        *self.cached() = Some(Arc::clone(&peers));
        Ok(peers)
    }

    async fn identify(&self) -> Result<Identity, Failure> {
        let status = api::run::<ops::Status>(&*self.node, Nothing {}).await?;
        let ipfs_peer = status.ipfs.map(|swarm| swarm.id);
        Ok(Identity { peer: status.peer, name: status.name, ipfs_peer })
    }

    fn cached(&self) -> MutexGuard<'_, Option<Arc<Peers>>> {
        self.cached.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
