//! What the follow actor is told, by others and by its own tasks.

use std::collections::BTreeSet;

use actix::Message;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::proto::{Push, Response};
use ipfs_kit_core::replicas::pin_tracker::{Desire, Held, Input};
use tokio::sync::oneshot;

use super::expiries::Expiries;
use crate::content::fetched::{TransferError, Transferred};
use crate::content::guard::Whole;
use crate::content::transfer::Came;

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Restored(pub Result<(Vec<Held>, BTreeSet<Cid>, Expiries), String>);

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Observed(pub Input);

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Fetched {
    pub cid: Cid,
    pub attempt: u64,
    pub result: Result<(Transferred, Whole), TransferError>,
}

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct FetchedBlocks {
    pub attempt: u64,
    pub first: Option<NodeId>,
    pub came: Came,
}

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Written(pub Vec<(Record, Result<(), String>)>);

/// See [`ipfs_kit_core::proto::Request::Store`].
#[derive(Message)]
#[rtype(result = "Response")]
pub struct StorePushes(pub Vec<Push>);

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Stored(pub Vec<Option<(Push, Whole)>>, pub Vec<oneshot::Sender<()>>);

#[derive(Message)]
#[rtype(result = "()")]
pub(super) struct Voided {
    pub roots: BTreeSet<Cid>,
    pub through: u64,
    pub index: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) enum Record {
    Held(Held),
    Released(Cid),
}

/// Held roots that have turned out to be incomplete.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct RootsDamaged(pub Vec<Cid>);

/// An assignment that this node's view may not have yet.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct RootAssigned(pub Desire);

/// Somebody waits for this node's copy of a root.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct RootAwaited {
    /// The root.
    pub cid: Cid,
    /// The member whose user it is.
    pub by: NodeId,
}
