//! The planner moves a leaving member's replicas. Only the member knows what else would be lost with it.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::leases::leased_pin;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::drain::{LeaveBlocker, drain_blocker, leave_blocker};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{self, Handles, Unassigned, UnassignedRequest};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::rights::Right;

use crate::reach::ask;
use crate::{Caller, Operations, failure, no_cluster};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

impl Handles<ops::NodeUnassigned, Caller> for Operations {
    async fn handle(
        &self,
        request: UnassignedRequest,
        caller: Caller,
    ) -> Result<Unassigned, Failure> {
        if request.is_final {
            self.check_right(Right::LetOthersLeave, caller)?;
        }
        Ok(self.unassigned(request.is_final && caller.is_elsewhere))
    }
}

impl Operations {
    /// Content passes from users to own pins and then to leases, so it is looked for in that order.
    fn unassigned(&self, is_final: bool) -> Unassigned {
        let parts = &self.parts;
        let has_own_content = self.own_accounts(|own| !own.users().is_empty())
            || !parts.records.keys(TableId::FILES).is_empty()
            || parts.holdings.has_to_offer();
        self.is_leaving.write(|it| *it |= is_final && !has_own_content);
        let leased = parts.blocks.leases().iter().filter_map(leased_pin).map(Cid::from).collect();
        Unassigned { has_own_content, leased }
    }

    /// Fails once the leader may remove this member without looking at its leases again.
    pub(crate) fn check_not_leaving(&self) -> Result<(), Failure> {
        if self.is_leaving.read(|it| *it) {
            return Err(failure(Code::Conflict, "this member is leaving the cluster".into())
                .hint("add or pin the content on another member"));
        }
        Ok(())
    }

    async fn unassigned_of(&self, cluster: &Cluster, node: NodeId) -> Option<Unassigned> {
        if node == cluster.node {
            return Some(self.unassigned(false));
        }
        let request = UnassignedRequest { is_final: false };
        ask::<ops::NodeUnassigned>(cluster, node, &request, ANSWER_WITHIN).await.ok()
    }

    /// Why a member without assignments cannot be stopped yet.
    pub(crate) async fn drain_blocker(&self, node: NodeId) -> Option<LeaveBlocker> {
        let cluster = self.parts.cluster.as_ref()?;
        let (kept, state) = (self.unassigned_of(cluster, node).await, &cluster.consensus.state);
        let away = self.away();
        state.read(|state| drain_blocker(state, node, kept, &away))
    }

    /// Refuses a leave that may never end, since it cannot be cancelled. The leader asks again before the removal.
    pub(super) async fn check_may_leave(&self, node: NodeId) -> Result<Option<String>, Failure> {
        let cluster = self.parts.cluster.as_ref().ok_or_else(no_cluster)?;
        let kept = self.unassigned_of(cluster, node).await;
        let is_silent = kept.is_none();
        match cluster.consensus.state.read(|state| leave_blocker(state, node, kept)) {
            Some(reason @ LeaveBlocker::Leased(_)) => Ok(Some(format!("{node} {reason}"))),
            Some(reason) => {
                Err(failure(Code::Conflict, format!("{node} {reason}")).hint(
                    "try again later, and see `status` on that node; `node.rm` removes it regardless",
                ))
            }
            None => Ok(is_silent.then(|| {
                format!(
                    "{node} could not be asked for pins and files that it has not passed to the cluster; keep its \
                     data directory if it may have some"
                )
            })),
        }
    }
}
