//! The planner moves a leaving member's replicas. Only the member knows what else would be lost with it.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::leases::leased_pin;
use ipfs_kit_actors::naming::keystore::SELF;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{self, Handles, IpnsKey, Nothing, Unassigned, UnassignedRequest};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::replicas::drain::{LeaveBlocker, drain_blocker, leave_blocker};
use ipfs_kit_core::rights::Right;

use crate::reach::ask_member;
use crate::{Caller, Context, failure};

const KEYS_WITHIN: Duration = Duration::from_secs(2);

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// The leader asks as soon as the last assignment ends, and only much later again.
const RELEASE_WITHIN: Duration = Duration::from_millis(250);

/// Former replicas that one answer lists, so that it fits a message.
const RETAINED_MAX: usize = 16_384;

impl Handles<ops::NodeUnassigned, Caller> for Context {
    async fn handle(
        &self,
        request: UnassignedRequest,
        caller: Caller,
    ) -> Result<Unassigned, Failure> {
        if request.is_final {
            self.check_right(Right::LetOthersLeave, caller)?;
        }
        Ok(unassigned(self, request.is_final && caller.is_elsewhere).await)
    }
}

/// Content passes from users to own pins and then to leases, and from held to retained, so it is looked for in that
/// order.
async fn unassigned(ctx: &Context, is_final: bool) -> Unassigned {
    let parts = &ctx.parts;
    let mut has_replicas = parts.holdings.has_replicas().await;
    if has_replicas && is_final {
        tokio::time::sleep(RELEASE_WITHIN).await;
        has_replicas = parts.holdings.has_replicas().await;
    }
    let has_own_content = ctx.former_state(|state| {
        !state.pins().is_empty() || !Accounts(state.records()).users().is_empty()
    }) == Some(true)
        || parts.holdings.has_to_offer();
    ctx.is_leaving.write(|it| *it |= is_final && !has_own_content);
    let mut retained = parts.holdings.retained().into_iter().map(|(it, _)| it.cid);
    let leased = parts
        .blocks
        .leases()
        .iter()
        .filter_map(leased_pin)
        .map(Cid::from)
        .chain(retained.by_ref().take(RETAINED_MAX))
        .collect();
    Unassigned { has_own_content, leased, has_more: retained.next().is_some(), has_replicas }
}

async fn unassigned_of(ctx: &Context, cluster: &Cluster, node: NodeId) -> Option<Unassigned> {
    if node == cluster.node {
        return Some(unassigned(ctx, false).await);
    }
    let request = UnassignedRequest { is_final: false };
    ask_member::<ops::NodeUnassigned>(cluster, node, &request, ANSWER_WITHIN).await.ok()
}

/// Why a member without assignments cannot be stopped yet.
pub(crate) async fn ask_drain_blocker(ctx: &Context, node: NodeId) -> Option<LeaveBlocker> {
    let cluster = &ctx.cluster;
    let (kept, state) = (unassigned_of(ctx, cluster, node).await, &cluster.consensus.state);
    let away = ctx.judged_away();
    state.read(|state| drain_blocker(state, node, kept, &away))
}

/// Refuses a leave that may never end, since it cannot be cancelled. The leader asks again before the removal.
pub(crate) async fn check_may_leave(
    ctx: &Context,
    node: NodeId,
) -> Result<Option<String>, Failure> {
    let cluster = &ctx.cluster;
    let kept = unassigned_of(ctx, cluster, node).await;
    let is_silent = kept.is_none();
    match cluster.consensus.state.read(|state| leave_blocker(state, node, kept)) {
        Some(reason @ (LeaveBlocker::Leased(_) | LeaveBlocker::Releasing)) => {
            Ok(Some(format!("{node} {reason}")))
        }
        Some(reason @ LeaveBlocker::OnlyCopy(_)) => {
            Err(failure(Code::Conflict, format!("{node} {reason}")).hint(
                "try again later, or give up that content with `pin.rm`; `node.rm` removes the member regardless",
            ))
        }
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

/// A warning for each stored name that a member renews, or one that it could not be asked.
pub(crate) async fn name_warnings(ctx: &Context, node: NodeId) -> Vec<String> {
    let cluster = &ctx.cluster;
    let (may_renew, can_ask) = cluster.consensus.state.read(|state| {
        let stores = state.members().get(&node).is_some_and(|it| it.spec.role != Role::Leecher);
        let has_names = state.records().after(TableId::NAMES, "").next().is_some();
        (stores && has_names, state.level().has(Feature::FullHealth))
    });
    if !may_renew {
        return Vec::new();
    }
    let keys = match (node == cluster.node, can_ask) {
        (true, _) => ctx.ask::<ops::NameRenewed>(Nothing {}).await.ok(),
        (_, true) => {
            ask_member::<ops::NameRenewed>(cluster, node, &Nothing {}, KEYS_WITHIN).await.ok()
        }
        _ => None,
    };
    let Some(keys) = keys else {
        return vec![format!(
            "{node} could not be asked for its IPNS keys; names that only it publishes will expire, see `name.ls`"
        )];
    };
    let warning = |IpnsKey { name, id }| {
        let remedy = match name.as_str() {
            SELF => {
                "that key is its identity, so publish the content under another name".to_owned()
            }
            _ => format!(
                "import keys/{name}.key from its data directory on another member, and run `name.publish` there"
            ),
        };
        format!(
            "the IPNS name {id} will expire, because {node} renews it with its key {name}; {remedy}"
        )
    };
    keys.items.into_iter().map(warning).collect()
}
