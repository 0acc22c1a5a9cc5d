//! The requests of a standalone node's clients.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::claim::{ClaimId, Owner, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, CidRequest, Erased, Operation, PinCommitted, PinRmRequest, PinStatusKind,
};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::{limits, query};
use ipfs_kit_handlers::many_pins::check_count;
use ipfs_kit_handlers::refusals::{no_cluster, not_pinned};
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::join::join;
use crate::{Standalone, replicas, responses};

/// The operations of a cluster's masters that a standalone node offers too.
const OFFERED: [&str; 14] = [
    ops::AlertsHistory::NAME,
    ops::AlertsLs::NAME,
    ops::AlertsSilence::NAME,
    "cluster.backup",
    ops::ClusterConfig::NAME,
    ops::ClusterConfigHistory::NAME,
    ops::ClusterConfigSet::NAME,
    ops::ClusterTime::NAME,
    ops::ClusterTimeConfirm::NAME,
    "events.follow",
    ops::EventsLs::NAME,
    ops::PinArchive::NAME,
    ops::PinRestore::NAME,
    ops::RemoteBackup::NAME,
];
/// How long `pin.wait` waits for a pin that is being restored.
const WAIT: Duration = Duration::from_millis(200);

fn typed<T: 'static>(value: Erased, name: &str) -> Result<T, Failure> {
    value.downcast().map(|value| *value).map_err(|_| ops::undeclared(name))
}

/// Refuses what a leecher may not do and what needs a cluster, unless it is in `OFFERED`.
pub fn admit(name: &str) -> Result<&'static ops::OpInfo, Failure> {
    let is_offered = OFFERED.contains(&name);
    let is_running =
        |component| is_offered || matches!(component, ops::Component::Node | ops::Component::Ipfs);
    ops::admit(ops::find, name, if is_offered { Role::Master } else { Role::Leecher }, is_running)
        .map_err(|it| ops::not_admitted(&it))
}

/// Runs an operation that was admitted.
pub async fn run(
    Standalone { ctx, log }: &Standalone,
    name: &'static str,
    request: Erased,
    caller: Caller,
) -> Result<Erased, Failure> {
    let status = async |cid: Cid| {
        typed::<ops::PinInfo>(
            forward(ctx, ops::PinStatus::NAME, Box::new(CidRequest { cid }), caller).await?,
            name,
        )
    };
    Ok(match name {
        ops::Health::NAME => Box::new(responses::health(ctx)),
        ops::NodeJoin::NAME => Box::new(join(ctx, log, typed(request, name)?).await?),
        ops::PinsAdd::NAME => {
            let (ops::PinsAddRequest { pins }, mut items) = (typed(request, name)?, Vec::new());
            check_count(name, pins.len())?;
            for pin in pins {
                items.push(
                    ctx.ask_for::<ops::PinAdd>(pin, caller)
                        .await
                        .map(|pin| PinCommitted { cid: pin.cid, index: 0 })
                        .into(),
                );
            }
            Box::new(ops::PinsAdded { items })
        }
        ops::PinsStatus::NAME => {
            let (ops::PinsStatusRequest { pins }, mut items) = (typed(request, name)?, Vec::new());
            check_count(name, pins.len())?;
            for pin in pins {
                items.push(status(pin.cid).await.into());
            }
            Box::new(ops::PinsInfo { items })
        }
        ops::PinWait::NAME => {
            let pin = status(typed::<ops::PinWaitRequest>(request, name)?.cid).await?;
            if pin.status == PinStatusKind::Pinning {
                tokio::time::sleep(WAIT).await;
            }
            Box::new(pin)
        }
        ops::PinRecover::NAME => {
            let root = status(typed::<CidRequest>(request, name)?.cid).await?.cid;
            replicas::fetch(ctx, &root).await?;
            Box::new(status(root).await?)
        }
        // Content is fetched before it has a pin.
        ops::PinProgress::NAME => {
            let request: CidRequest = typed(request, name)?;
            let fetch = ctx.ask::<ops::PinFetching>(request.clone()).await?;
            let items = match fetch.source {
                Some(_) => vec![ops::ReplicaProgress { node: None, fetch: Some(fetch) }],
                None => status(request.cid).await.map(|_| Vec::new())?,
            };
            Box::new(ops::ProgressList { items })
        }
        _ => forward(ctx, name, request, caller).await?,
    })
}

async fn forward(
    ctx: &Context,
    name: &'static str,
    mut request: Erased,
    caller: Caller,
) -> Result<Erased, Failure> {
    let searched = match name {
        ops::PinStatus::NAME => request.downcast_ref::<CidRequest>().map(|it| it.cid.clone()),
        ops::FilesReset::NAME => {
            let owner = ctx.owner(caller)?;
            ctx.linearizable(|state| state.namespace(owner).ok()?.root().cloned()).await?
        }
        _ => None,
    };
    if let Some(root) = &searched {
        replicas::search(ctx, root).await?;
    } else if let Some(ops::PinLsRequest { after, limit, status, name, archived }) =
        request.downcast_mut()
    {
        let limit = *limit.get_or_insert(limits::PAGE_MAX);
        replicas::check_roots(
            ctx,
            after.as_ref(),
            if status.is_some() || name.is_some() || archived.is_some() {
                query::SCAN_MAX
            } else {
                limit.saturating_add(limits::PAGE_MAX)
            },
        );
    } else if let Some(removal) = request.downcast_mut::<PinRmRequest>() {
        ctx.linearizable(|state| select_claim(state, removal, caller)).await??;
    } else if let Some(ops::ConfigSetRequest { values, .. }) = request.downcast_mut()
        && values.keys().any(|key| !key.starts_with("alerts."))
    {
        return Err(no_cluster());
    }
    if matches!(
        name,
        ops::PinStatus::NAME
            | ops::PinLs::NAME
            | ops::FilesReset::NAME
            | ops::Status::NAME
            | ops::ClusterOverview::NAME
    ) && let Err(error) = replicas::commit_findings(ctx).await
    {
        // These must answer while the disk fails.
        tracing::debug!(reason = error.message, "incomplete pins were not recorded");
    }
    let response = ctx.services()?.route(name, request, caller).await?;
    responses::convert(ctx, response, caller.principal.visibility()).await
}

/// Callers without a named user see one pin with the id 0, and no claims of others in an error.
fn select_claim(
    state: &ClusterState,
    request: &mut PinRmRequest,
    caller: Caller,
) -> Result<(), Failure> {
    let cid = &request.cid;
    if state.is_internal(cid) {
        return Err(not_pinned(cid));
    }
    if request.all || caller.principal.user().is_some() {
        return Ok(());
    }
    let mut claims = state.claims(cid);
    claims.retain(|it| it.owner == Owner::Cluster);
    let id = responses::swap_id(state, cid, request.id.unwrap_or(ClaimId::FIRST));
    let shown = claims.iter().find(|it| it.id == id).ok_or_else(|| not_pinned(cid))?;
    let name = request.name.get_or_insert_with(|| shown.name.clone());
    let claim = claims.iter().find(|it| it.name == *name);
    let claim = claim.ok_or_else(|| {
        failure(Code::NotFound, format!("{cid} is pinned as {:?}, not as {name:?}", shown.name))
    })?;
    request.id = Some(claim.id);
    request.source.take_if(|source| *source == Source::implied(name, false));
    Ok(())
}
