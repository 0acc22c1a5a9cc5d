//! Spread and erasure-coded pins: checking requests for them, and the leader's side of building their layouts.

pub mod import;
pub mod recovery;
pub mod writer;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::content::ipfs::read::{Access, Blocks};
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::pins::free_space;
use ipfs_kit_actors::planted::{self, Bug};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::{LayoutId, LayoutOp, NewGroup, Scheme};
use ipfs_kit_core::ops::{
    self, Handles, LayoutBeginRequest, LayoutPlan, LayoutStep, LayoutStepRequest, LayoutStepped,
};
use ipfs_kit_core::query;
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::replicas::groups::{Fit, check_scheme, fit, part_bytes_max, place_group};
use ipfs_kit_core::replicas::placement::Fleet;
use ipfs_kit_core::state::ClusterState;

use crate::pin_spec::{shortage_failure, wanted_replicas};
use crate::pins::passed_over;
use crate::{Caller, Context, failure};

/// Whether a block may be in a part, as far as this node knows.
pub fn has_layouts(ctx: &Context) -> bool {
    ctx.cluster.known_records(|records| records.head(TableId::LAYOUTS).bytes > 0)
}

/// Where this node reads a pinned DAG for its own purposes. A public root must not publish private blocks.
pub fn blocks_for(ctx: &Context, root: &Cid, farthest: Tier) -> Blocks {
    let (ipfs, tiers, access) =
        (ctx.ipfs.clone(), ctx.tiers.clone(), Access::within(root.audience()));
    Blocks { ipfs, sources: Shared::default(), tiers, purpose: Purpose::Warm, farthest, access }
}

/// On the leader: what `builder` needs to know.
pub fn plan_for(
    ctx: &Context,
    state: &ClusterState,
    id: LayoutId,
    scheme: Scheme,
    builder: NodeId,
) -> LayoutPlan {
    let (fleet, usage) = (Fleet::of(state), free_space::usage(&ctx.cluster.heard));
    let counts = |node: NodeId| {
        node == builder || fleet.is_first_choice(node) && fleet.admits(&scheme.constraint, node)
    };
    let capacities = usage.iter().filter(|(node, _)| counts(**node)).map(|(_, it)| it.max_bytes);
    let begun = state.layouts().get(id).and_then(|it| it.part_bytes_max);
    LayoutPlan {
        id,
        part_bytes_max: begun.unwrap_or_else(|| part_bytes_max(scheme.code, capacities)),
        scheme,
        is_removal: false,
    }
}

impl Handles<ops::LayoutBegin, Caller> for Context {
    async fn handle(
        &self,
        request: LayoutBeginRequest,
        caller: Caller,
    ) -> Result<LayoutPlan, Failure> {
        let LayoutBeginRequest {
            id,
            code,
            replicas_min,
            replicas_max,
            constraint,
            ttl_ms,
            size_bytes,
        } = request;
        let plan = self.consensus().state.read(|state| {
            let replicas = wanted_replicas(self, state, (replicas_min, replicas_max), &constraint);
            let scheme = Scheme::new(code, replicas, constraint);
            check_scheme(state, &scheme).map_err(shortage_failure)?;
            let usage = free_space::usage(&self.cluster.heard);
            let room = |node| Some(usage.get(&node)?.max_bytes);
            if size_bytes
                .is_some_and(|it| fit(state, &Fleet::of(state), &scheme, it, room) == Fit::Neither)
            {
                return Err(failure(Code::Full, "the members cannot hold this content".into()));
            }
            Ok::<_, Failure>(plan_for(self, state, id, scheme, caller.member))
        })?;
        self.submit_to_see(LayoutOp::Begin(id, plan.scheme.clone(), ttl_ms).into(), caller).await?;
        Ok(plan)
    }
}

impl Handles<ops::LayoutUpdate, Caller> for Context {
    async fn handle(
        &self,
        LayoutStepRequest { id, step, is_removal }: LayoutStepRequest,
        caller: Caller,
    ) -> Result<LayoutStepped, Failure> {
        let (state, mut stepped) = (&self.consensus().state, LayoutStepped::default());
        match step {
            LayoutStep::Renew(ttl_ms) => {
                self.submit_to_see(LayoutOp::Renew(id, ttl_ms).into(), caller).await?
            }
            LayoutStep::Add(part_bytes_max, parts) => {
                let avoid = passed_over(self);
                let placed = self.linearizable(|state| {
                    let scheme = &state.layout(id).map_err(|it| refusal_failure(&it))?.scheme;
                    place_group(state, &avoid.fleet(state), scheme, &parts, &avoid.members())
                        .map_err(shortage_failure)
                });
                self.submit_to_see(
                    LayoutOp::Add(
                        id,
                        NewGroup {
                            origin: caller.member,
                            part_bytes_max,
                            parts: placed.await??,
                            is_removal,
                        },
                    )
                    .into(),
                    caller,
                )
                .await?;
                let away = self.away();
                stepped.parts = state.read(|state| {
                    let pins = parts.iter().filter_map(|(list, _)| state.pins().get(list));
                    pins.map(|pin| query::pin_info(state, &away, &pin.read())).collect()
                });
            }
            LayoutStep::List(after) => {
                let listed =
                    self.linearizable(|state| state.content_parts(id, after.as_ref())).await?;
                stepped.listed = listed.map_err(|it| refusal_failure(&it))?;
            }
            LayoutStep::Complete(content) => {
                if self.bugs.has(Bug::Parity) {
                    for op in state.read(|state| planted::report_shards(state, id)) {
                        self.submit_to_see(op, self.leader_caller()).await?;
                    }
                }
                if let Err(error) =
                    self.submit_to_see(LayoutOp::Complete(id, content).into(), caller).await
                {
                    let lacking = state
                        .read(|state| state.layout(id).map_or(0, |it| state.lacking_parts(it)));
                    stepped.lacking = Some(lacking)
                        .filter(|it| *it > 0 && error.code == Code::Conflict)
                        .ok_or(error)?;
                }
            }
        }
        Ok(stepped)
    }
}
