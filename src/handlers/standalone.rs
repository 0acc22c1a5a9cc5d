//! What a standalone node does before it commits a claim, in place of the holders of a cluster.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::remote::marks;

use crate::deny::check_not_denied;
use crate::fetching::fetch_whole;
use crate::pin_spec::wanted;
use crate::remote_claims::with_remotes;
use crate::{Context, failure};

/// Refuses what only a cluster can do.
pub(crate) fn check_placement(
    ctx: &Context,
    replicas: Option<u16>,
    constraint: &Constraint,
) -> Result<(), Failure> {
    match replicas {
        _ if ctx.standalone.is_none() => Ok(()),
        Some(replicas @ 2..) => {
            let message = format!("{replicas} replicas need a cluster; this node can hold one");
            Err(failure(Code::TooFewHolders, message)
                .hint(format!("request one replica, or {}", Step::Join)))
        }
        _ if constraint.is_anywhere() => Ok(()),
        _ => Err(failure(
            Code::NotRunning,
            "a standalone node does not support placement constraints".into(),
        )
        .hint(format!("pin without that option, or {}", Step::Join))),
    }
}

/// Fetches the content of a claim, unless that would be refused. The proof must be kept until the commit. In a cluster
/// the holders fetch it afterwards, and this returns `None`.
pub async fn fetch_claimed(
    ctx: &Context,
    request: &PinAddRequest,
    owner: Owner,
) -> Result<Option<Whole>, Failure> {
    let Some(local) = &ctx.standalone else { return Ok(None) };
    check_placement(ctx, request.replicas_max.or(request.replicas_min), &request.constraint)?;
    check_not_denied(ctx, &request.cid)?;
    let now_ms = ctx.now_committed_ms();
    let stays_archived = local.handle.state.read(|state| {
        let (spec, _) = wanted(ctx, with_remotes(state, request.clone(), owner)?, state, now_ms)?;
        let claims = state.claims(&spec.cid);
        if let Owner::User(id) = owner
            && let Some(user) = Accounts(state.records()).user(id)
            && claims.iter().all(|claim| claim.owner != owner)
        {
            user.quota
                .admit_pin(&state.quota_usage(id), 0, true)
                .map_err(|reason| refusal_failure(&Refusal::Quota { reason }))?;
        }
        Ok::<_, Failure>(
            marks::is_archived(&spec.metadata)
                && (request.source == Source::Recovered
                    || claims.iter().any(|it| it.replicas_max == 0)),
        )
    })?;
    let scope = direct::scope(&request.cid, request.direct);
    match ctx.guards.proof(scope) {
        None if !stays_archived => {
            Box::pin(fetch_whole(ctx, &scope.into(), &request.metadata)).await.map(Some)
        }
        proof => Ok(proof),
    }
}
