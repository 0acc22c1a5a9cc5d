//! The pins of an import, and what became of them.

use ipfs_kit_actors::api::{Ack, AddEvent};
use ipfs_kit_actors::content::leases::Flight;
use ipfs_kit_core::ops::PinAddRequest;
use tokio::sync::mpsc;

use crate::Caller;

/// Roots whose blocks are all stored and durable.
pub struct ImportPins<'a> {
    pub pins: Vec<PinAddRequest>,
    pub ack: Ack,
    /// Keeps garbage collection from starting until the roots are protected.
    pub flight: Flight,
    pub events: &'a mpsc::Sender<AddEvent>,
    pub caller: Caller,
}

/// A root that is pinned.
#[derive(Clone, Debug, Default)]
pub struct Kept {
    pub copies: u16,
    /// How many of `copies` are on holders that did not prove possession.
    pub unverified: u16,
    /// The claim's minimum number of replicas.
    pub needed: u16,
    /// `None` without a cluster.
    pub index: Option<u64>,
    /// Claims of others on the same root.
    pub claims_beside: u64,
    /// See `PinInfo::dropped`.
    pub dropped: Vec<String>,
    pub layout: Option<ipfs_kit_core::layout::Code>,
}
