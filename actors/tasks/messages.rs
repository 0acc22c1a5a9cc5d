//! What the scheduler and the runner of a node are told, from this node or another.

use actix::Message;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::proto::{Gossip, Response};
use ipfs_kit_core::task::messages::{CheckIn, Notice, Reports};

use crate::supervision::Recipient;

/// A runner checks in.
#[derive(Message, Debug)]
#[rtype(result = "Response")]
pub struct CheckInCame(pub CheckIn);

/// Endings came by gossip.
#[derive(Message, Debug)]
#[rtype(result = "()")]
pub struct EndingsCame(pub Reports);

/// A leader has news for this node's runner.
#[derive(Message, Debug)]
#[rtype(result = "()")]
pub struct NoticeCame(pub Notice);

/// Takes gossip about tasks.
#[derive(Clone)]
pub struct TaskGossip {
    /// This node.
    pub node: NodeId,
    /// Its scheduler, if it is a master.
    pub scheduler: Recipient<EndingsCame>,
    /// Its runner.
    pub runner: Recipient<NoticeCame>,
}

impl TaskGossip {
    /// Passes on what concerns this node. What is not taken, a check-in brings.
    pub fn hear(&self, gossip: &Gossip) {
        match gossip {
            Gossip::Endings(reports) => {
                if let Err(reason) = self.scheduler.tell(EndingsCame(reports.clone())) {
                    tracing::trace!(%reason, "endings were not taken");
                }
            }
            Gossip::Notices(notices) => {
                if let Some((_, notice)) = notices.iter().find(|(node, _)| *node == self.node)
                    && let Err(reason) = self.runner.tell(NoticeCame(notice.clone()))
                {
                    tracing::debug!(%reason, "a notice was not taken");
                }
            }
            Gossip::Delta(_) | Gossip::Beacon(_) | Gossip::Outcomes { .. } => {}
        }
    }
}
