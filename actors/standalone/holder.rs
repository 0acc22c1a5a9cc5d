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
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, Ack, PinAddRequest};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::remote::marks;
use ipfs_kit_handlers::context::{Holders, Pending};
use ipfs_kit_handlers::import_pins::{ImportPins, Kept};
use ipfs_kit_handlers::remote_claims::wait_until_archived;

use ipfs_kit_handlers::deny::check_not_denied;
use ipfs_kit_handlers::fetching::fetch_whole;
use ipfs_kit_handlers::pin_spec::wanted;
use ipfs_kit_handlers::remote_claims::with_remotes;
use ipfs_kit_handlers::{Context, failure};

pub struct ThisNode;

impl Holders for ThisNode {
    fn check_placement(
        &self,
        replicas: Option<u16>,
        constraint: &Constraint,
    ) -> Result<(), Failure> {
        check_placement(replicas, constraint)
    }

    fn fetch<'a>(
        &self,
        ctx: &'a Context,
        request: &'a PinAddRequest,
        owner: Owner,
    ) -> Pending<'a, Option<Whole>> {
        Box::pin(fetch_claimed(ctx, request, owner))
    }

    fn lease<'a>(&self, _: &'a Context, _: Vec<(Cid, bool)>) -> Pending<'a, ()> {
        Box::pin(async { Ok(()) })
    }

    fn keep<'a>(&self, ctx: &'a Context, import: ImportPins<'a>) -> Pending<'a, Vec<Kept>> {
        Box::pin(keep(ctx, import))
    }
}

/// Refuses what only a cluster can do.
fn check_placement(replicas: Option<u16>, constraint: &Constraint) -> Result<(), Failure> {
    match replicas {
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

/// Fetches the content of a claim, unless that would be refused.
async fn fetch_claimed(
    ctx: &Context,
    request: &PinAddRequest,
    owner: Owner,
) -> Result<Option<Whole>, Failure> {
    check_placement(request.replicas_max.or(request.replicas_min), &request.constraint)?;
    check_not_denied(ctx, &request.cid)?;
    let now_ms = ctx.now_committed_ms();
    let stays_archived = ctx.consensus().state.read(|state| {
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

/// A claim is committed together with its replica, so it needs no lease.
async fn keep(
    ctx: &Context,
    ImportPins { pins, ack, flight, events, caller }: ImportPins<'_>,
) -> Result<Vec<Kept>, Failure> {
    pins.iter().try_for_each(|pin| check_not_denied(ctx, &pin.cid))?;
    let _proofs: Vec<_> =
        pins.iter().map(|pin| ctx.guards.guard(pin.cid.to_cid()).imported(&flight)).collect();
    drop(flight);
    let mut kept = Vec::new();
    for mut request in pins {
        // Importing content again, as to repair it, is no wish to remove the name of its only pin.
        if request.name.is_empty()
            && ctx.owner(caller)? == Owner::Cluster
            && let Some(old) = ctx.consensus().state.read(|state| state.shared_claim(&request.cid))
            && old.source == request.source
        {
            request.name = old.name;
        }
        let is_archived =
            ack == Ack::Replicated && request.replicas_max.or(request.replicas_min) == Some(0);
        let (name, copies) = (request.name.clone(), u16::from(!is_archived));
        let pin = ctx
            .ask_for::<ops::PinAdd>(
                PinAddRequest { origin: Some(ctx.cluster.node), ..request },
                caller,
            )
            .await?;
        kept.push(Kept { copies, needed: copies, dropped: pin.dropped.clone(), ..Kept::default() });
        if is_archived {
            wait_until_archived(ctx, pin, (Owner::Cluster, &name), events).await?;
        }
    }
    Ok(kept)
}
