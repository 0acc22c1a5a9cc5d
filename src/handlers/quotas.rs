//! Measuring users' content. The state machine enforces quotas; before it does, the leader has holders count the bytes
//! of the pins that were completed since the user's last request. Uploads are counted by the store that receives them.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::claim::UserId;
use ipfs_kit_core::command::{Measured, Op};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::{Member, Role};
use ipfs_kit_core::ops::{self, CidRequest, DagFigures, Handles, PinSizeList, SizesRequest};
use ipfs_kit_core::pin::{Pin, SharedPin, direct};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_store::blocks::{BlockStore, Quota};
use tokio::time::Instant;

use crate::reach::ask_member;
use crate::{Caller, Context};

/// How long a request of the user waits for measurements. What takes longer stays an unfinished pin.
const MEASURE_WITHIN: Duration = Duration::from_secs(5);

/// Roots that are measured concurrently, and recorded by one command.
const MEASURED_AT_ONCE: usize = 16;

/// Unmeasured pins that one request looks through for complete ones.
const SEARCHED_MAX: usize = 4096;

/// A root, whether only its first block counts, and a member that has it.
type Survey = (Cid, bool, NodeId);

/// The user's complete pins that have no size yet, after a `staged` root of the user's files.
fn surveys(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    user: UserId,
    staged: Option<&Cid>,
) -> Vec<Survey> {
    if !Accounts(state.records()).user(user).is_some_and(|user| user.quota.needs_sizes()) {
        return Vec::new();
    }
    let is_up = |node: &NodeId| {
        !away.contains(node) && state.members().get(node).is_some_and(Member::is_present)
    };
    let survey = |pin: Pin| {
        let holder = pin.pinned_on().find(is_up)?;
        Some((pin.spec.cid.clone(), direct::is_direct(&pin.spec.metadata), holder))
    };
    let staged = staged.filter(|root| state.measured_bytes(root).is_none());
    let staged = staged.and_then(|root| state.pins().get(root)).map(SharedPin::read);
    staged.into_iter().chain(state.unmeasured(user)).take(SEARCHED_MAX).filter_map(survey).collect()
}

/// A handle for one upload of the caller.
///
/// The limit is the whole quota and not what is left of it: an upload may repeat or replace what the user has pinned.
pub fn upload_store(ctx: &Context, caller: Caller) -> BlockStore {
    let quota = |UserId(account)| {
        let max_bytes = max_bytes(ctx, caller)?;
        Some(Quota { account, max_bytes, now_ms: ctx.clock.wall_ms() })
    };
    ctx.blocks.for_upload_within(caller.principal.user().and_then(quota))
}

pub(crate) fn max_bytes(ctx: &Context, caller: Caller) -> Option<u64> {
    let user = caller.principal.user()?;
    ctx.known_accounts(|accounts| accounts.user(user))?.quota.bytes
}

/// The leecher whose limits apply to a named user, because the request came through it.
pub fn limiting_leecher(ctx: &Context, caller: Caller) -> Result<Option<NodeId>, Failure> {
    if caller.principal.user().is_none() {
        return Ok(None);
    }
    ctx.standing(caller).map(|(node, role)| (role == Role::Leecher).then_some(node))
}

/// [`measure_for`] the caller, if that is a named user.
pub async fn measure_for_caller(ctx: &Context, caller: Caller) {
    if let Some(user) = caller.principal.user() {
        // Boxed, so that the futures of other callers' requests do not have room for it.
        Box::pin(measure_for(ctx, user, None)).await;
    }
}

/// On the leader: records the sizes of a user's complete pins and of a `staged` root of the user's files, if the
/// user's quota needs them.
pub async fn measure_for(ctx: &Context, user: UserId, staged: Option<&Cid>) {
    let cluster = &ctx.cluster;
    let (away, until) = (ctx.judged_away(), Instant::now() + MEASURE_WITHIN);
    let surveys = cluster.consensus.state.read(|state| surveys(state, &away, user, staged));
    for some in surveys.chunks(MEASURED_AT_ONCE) {
        let mut asked = Vec::new();
        for survey in some {
            asked.push(measure(ctx, cluster, survey, until));
        }
        let sizes: Vec<Measured> = join_all(asked).await.into_iter().flatten().collect();
        // If this node no longer leads, the next leader measures again.
        let fenced = ctx.leader_caller();
        let is_lost =
            !sizes.is_empty() && ctx.submit_to_see(Op::Measure { sizes }, fenced).await.is_err();
        if is_lost || Instant::now() >= until {
            return;
        }
    }
}

async fn measure(
    ctx: &Context,
    cluster: &Cluster,
    survey: &Survey,
    until: Instant,
) -> Option<Measured> {
    let (cid, is_direct, holder) = survey.clone();
    let request = CidRequest { cid: direct::scope(&cid, is_direct).into() };
    let counted = async {
        match holder == cluster.node {
            true => ctx.ask::<ops::DagStat>(request).await.map_err(|error| error.message),
            false => ask_member::<ops::PinMeasure>(cluster, holder, &request, MEASURE_WITHIN).await,
        }
    };
    let counted = tokio::time::timeout_at(until, counted).await;
    match counted.unwrap_or_else(|elapsed| Err(elapsed.to_string())) {
        Ok(DagFigures { size_bytes, .. }) => Some(Measured { cid, is_direct, size_bytes }),
        Err(reason) => {
            tracing::debug!(%cid, %holder, %reason, "a user's pin was not measured");
            None
        }
    }
}

impl Handles<ops::PinMeasure, Caller> for Context {
    async fn handle(&self, request: CidRequest, _: Caller) -> Result<DagFigures, Failure> {
        self.ask::<ops::DagStat>(request).await
    }
}

impl Handles<ops::PinSizes, Caller> for Context {
    async fn handle(&self, request: SizesRequest, _: Caller) -> Result<PinSizeList, Failure> {
        Ok(self.cluster.measurer.measure(request).await)
    }
}
