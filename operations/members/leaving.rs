//! The planner moves a leaving member's replicas. Only the member knows what else would be lost with it.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::leases::leased_import;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{self, Handles, Nothing, Unassigned};
use ipfs_kit_core::pin::Pin;
use ipfs_kit_core::records::TableId;

use crate::reach::ask;
use crate::{Caller, Operations, failure, no_cluster};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

impl Handles<ops::NodeUnassigned, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<Unassigned, Failure> {
        Ok(self.unassigned())
    }
}

impl Operations {
    /// Content passes from users to own pins and then to leases, so it is looked for in that order.
    fn unassigned(&self) -> Unassigned {
        let parts = &self.parts;
        let has_own_content = self.own_accounts(|own| !own.users().is_empty())
            || !parts.records.keys(TableId::FILES).is_empty()
            || parts.holdings.has_to_offer();
        let leased =
            parts.blocks.leases().iter().filter_map(leased_import).map(Cid::from).collect();
        Unassigned { has_own_content, leased }
    }

    /// Refuses if content would be lost with a member. Returns a warning if the member could not be asked.
    pub(super) async fn check_may_leave(&self, node: NodeId) -> Result<Option<String>, Failure> {
        let cluster = self.parts.cluster.as_ref().ok_or_else(no_cluster)?;
        let kept = match node == cluster.node {
            true => Ok(self.unassigned()),
            false => ask::<ops::NodeUnassigned>(cluster, node, &Nothing {}, ANSWER_WITHIN).await,
        };
        let Ok(Unassigned { has_own_content, leased }) = kept else {
            return Ok(Some(format!(
                "{node} could not be asked for pins and files that it has not passed to the cluster; keep its data \
                 directory if it may have some"
            )));
        };
        // The planner itself waits for the member that a pin was added through.
        let is_exposed = |pin: Pin| {
            pin.spec.replicas_max > 0
                && pin.spec.origin != Some(node)
                && pin.pinned_on().next().is_none()
        };
        let exposed = cluster.consensus.state.read(|state| {
            leased
                .into_iter()
                .find(|it| state.pins().get(it).is_some_and(|it| is_exposed(it.read())))
        });
        let message = match exposed {
            _ if has_own_content => {
                format!(
                    "{node} has pins or files from before it joined that are not in the cluster yet"
                )
            }
            Some(root) => format!("{node} has the content of {root}, which has no replica yet"),
            None => return Ok(None),
        };
        Err(failure(Code::Conflict, message).hint(
            "try again later, and see `status` on that node; `node.rm` removes it regardless",
        ))
    }
}
