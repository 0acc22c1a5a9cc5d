//! Validating a request to pin, and filling in its defaults.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_core::pin::{PinSpec, direct};
use ipfs_kit_core::replicas::placement::capacity;
use ipfs_kit_core::setting::config::Config;
use ipfs_kit_core::state::{ClusterState, check_constraint, check_pin};

use crate::refusals::{check_pinnable, check_reserved};
use crate::{Context, failure};

/// What a request asks of a cluster in this state, within its bounds.
pub fn wanted(
    ctx: &Context,
    request: PinAddRequest,
    state: &ClusterState,
    now_ms: u64,
) -> Result<(PinSpec, Constraint), Failure> {
    check_pinnable(&request.cid)?;
    check_reserved(&request.metadata)?;
    if request.direct && !state.level().has(Feature::DirectPins) {
        return Err(failure(Code::Conflict, "not all members support direct pins yet".into())
            .hint("upgrade the other members first; `cluster.programs` shows their versions"));
    }
    let constraint = request.constraint;
    // Nobody asked for a number: a cluster that is still small does what it can, and says so.
    let may_lower = request.replicas_min.is_none() && request.replicas_max.is_none();
    let defaults = state.config().map_or(ctx.replicas, Config::replicas);
    let max = request.replicas_max.or(request.replicas_min).unwrap_or(defaults.1);
    let min = request.replicas_min.unwrap_or(defaults.0.min(max));
    let min = if may_lower { min.min(capacity(state.members(), &constraint).max(1)) } else { min };
    let ends_ms = request.expires_in_ms.map(|life_ms| now_ms.saturating_add(life_ms));
    // A time by the caller's clock. If cluster time is ahead of the clocks, confirming them moves it back.
    let behind_ms = state.time().ahead_ms().min(0).unsigned_abs();
    let fixed_ms = request.expires_ms.map(|end_ms| end_ms.saturating_add(behind_ms));
    let spec = PinSpec {
        cid: request.cid,
        name: request.name,
        metadata: direct::marked(request.metadata, request.direct),
        replicas_min: min,
        replicas_max: max,
        expires_ms: ends_ms.or(fixed_ms),
        size_bytes: request.size_bytes,
        kind: request.kind,
        origin: request.origin,
    };
    if fixed_ms.is_some_and(|end_ms| end_ms <= now_ms) {
        let message = format!("the requested expiry of {} is in the past", spec.cid);
        return Err(
            failure(Code::Usage, message).hint("omit expires_ms, or set a TTL with expires_in_ms")
        );
    }
    check_pin(&spec, &[])
        .and_then(|()| check_constraint(&constraint))
        .map_err(|refusal| refusal_failure(&refusal))?;
    Ok((spec, constraint))
}
