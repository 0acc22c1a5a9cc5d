//! Where an operation runs, and how it gets there.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::{Forward, ForwardError};
use ipfs_kit_actors::cluster::rpc::RpcError;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::{Feature, Level};
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{self, Dispatcher, Erased, OpInfo, Operation, Packing, Route, Site};
use ipfs_kit_core::proto::{Forwarded, Request, Response};
use ipfs_kit_handlers::authentication::authorise_forwarded;
use ipfs_kit_handlers::context::{ASK_WITHIN, LEADER_PAUSE};
use ipfs_kit_handlers::refusals::{NOT_LEADER, WITHIN, busy, nobody_leads};
use ipfs_kit_handlers::{Caller, Context};
use tokio::time::Instant;

use crate::Operations;
use crate::audit::handle_and_audit;

/// What became of an operation that belongs elsewhere.
enum Passed {
    /// Another member's answer.
    Answer(Result<Bytes, Failure>),
    /// Nobody could be asked just now.
    Nowhere(Failure),
}

pub(crate) fn admit_as(
    operations: &Operations,
    role: Role,
    name: &str,
) -> Result<&'static OpInfo, Failure> {
    ops::admit(ops::find, name, role, |component| operations.is_running(component))
        .map_err(|it| ops::not_admitted(&it))
}

/// Runs a request here or forwards it, and retries while the leadership moves.
pub(crate) async fn route_request(
    operations: &Operations,
    route: &Route<Operations, Caller>,
    request: Erased,
    caller: Caller,
) -> Result<Erased, Failure> {
    // A client's own request was admitted before. Handlers act with the committed role too.
    let committed =
        operations.ctx.standing(operations.ctx.local_caller()).map_or(Role::Leecher, |it| it.1);
    let info = admit_as(operations, committed.max(operations.role()), route.name)?;
    if info.feature.is_some() && !lacks_view(&operations.ctx) {
        info.check_version(operations.ctx.level())?;
    }
    let caller = with_request_id(&operations.ctx, caller);
    // Packed once, however often it is forwarded.
    let mut packed: Option<Bytes> = None;
    let until = Instant::now() + WITHIN;
    let mut attempt = 0;
    loop {
        if runs_here(&operations.ctx, info) {
            let request = route.clone_request(&*request)?;
            match handle_and_audit(operations, route, request, caller).await {
                Err(failure) if failure.code == NOT_LEADER => {
                    if Instant::now() >= until {
                        return Err(nobody_leads(failure.message));
                    }
                }
                result => return result,
            }
        } else if lacks_view(&operations.ctx) {
            // It would use the first version's encoding, in which responses lack claims and other later fields.
            if Instant::now() >= until {
                return Err(nobody_leads("no master has sent this node the cluster state".into()));
            }
        } else {
            let asked = match &packed {
                Some(asked) => asked.clone(),
                None => {
                    packed.insert(route.pack_request(packing(&operations.ctx), &*request)?).clone()
                }
            };
            match pass_on(&operations.ctx, info, asked, caller, attempt, until - Instant::now())
                .await?
            {
                Passed::Answer(result) => return route.unpack_response(&result?),
                Passed::Nowhere(failure) if Instant::now() >= until => return Err(failure),
                Passed::Nowhere(_) => {}
            }
        }
        // What any master can do, one that is there does without the others.
        if info.site == Site::Leader || attempt >= limits::MASTERS_MAX as u32 {
            operations.ctx.check_quorum()?;
        }
        // The leadership is moving; it may come here.
        attempt += 1;
        tokio::time::sleep(LEADER_PAUSE).await;
    }
}

/// What the other members can read.
fn packing(ctx: &Context) -> Packing {
    Packing::at(ctx.level())
}

/// Whether this member has yet to learn the cluster version.
fn lacks_view(ctx: &Context) -> bool {
    let is_seed = |view: &View| view.index() == 0 && view.level() == Level::FIRST;
    ctx.cluster.view.read(is_seed)
}

/// The caller with a new request ID, which all attempts of one request share. An offer has one already.
fn with_request_id(ctx: &Context, caller: Caller) -> Caller {
    let request = caller.offer().or_else(|| Some(ctx.cluster.requests.next()));
    Caller { request, ..caller }
}

/// [`serve`], for a member that asks whoever leads or was asked to pass it on. It is passed on here,
/// if at all, in the name of the member that it came from.
pub(crate) async fn run_forwarded(
    operations: &Operations,
    from: NodeId,
    forwarded: Forwarded,
    credential: Option<Credential>,
) -> Response {
    let owner = forwarded.request.node;
    let is_here = ops::find(&forwarded.name).is_none_or(|info| {
        info.site != Site::Leader || runs_here(&operations.ctx, info) || from != owner
    });
    let leader = operations.ctx.consensus().leader();
    let cluster = &operations.ctx.cluster;
    match leader {
        Some(leader)
            if !is_here
                && leader != cluster.node
                && leader != from
                && forwarded.term == cluster.guide.term() =>
        {
            let request = Request::forwarding(forwarded, credential);
            let passed_on = cluster.guide.ask(leader, &request, WITHIN).await;
            passed_on.unwrap_or_else(|error| match error {
                RpcError::NotLeader { leader, .. } => Response::NotLeader { leader },
                RpcError::Refused { reason, .. } => Response::Refused { reason },
                other => Response::Unavailable { reason: other.to_string() },
            })
        }
        _ => {
            let Forwarded { request, name, asked, .. } = forwarded;
            serve(operations, owner, &name, &asked, Some(request), credential).await
        }
    }
}

/// Runs an operation for a user of another member.
pub(crate) async fn serve(
    operations: &Operations,
    from: NodeId,
    name: &str,
    asked: &[u8],
    request: Option<RequestId>,
    credential: Option<Credential>,
) -> Response {
    let caller =
        Caller { request, member: from, is_elsewhere: true, ..operations.ctx.local_caller() };
    let Some(info) = ops::find(name) else {
        return Response::Refused { reason: format!("there is no operation {name:?}") };
    };
    if !runs_here(&operations.ctx, info) {
        let leader = operations.ctx.consensus().leader();
        return Response::NotLeader { leader };
    }
    let served = async {
        let caller = match credential {
            Some(it) => {
                authorise_forwarded(&operations.ctx, caller.presenting(it), info.need, name).await?
            }
            None => caller,
        };
        operations.serve_packed(name, asked, caller).await
    };
    match served.await {
        Err(failure) if failure.code == NOT_LEADER => {
            let leader = operations.ctx.consensus().leader();
            Response::NotLeader { leader }
        }
        result => Response::operation(result, operations.ctx.level()),
    }
}

fn runs_here(ctx: &Context, info: &OpInfo) -> bool {
    let consensus = ctx.consensus();
    match info.site {
        Site::Local | Site::Any => true,
        // These concern the master's own log, however far behind it is.
        Site::AnyMaster
            if [ops::RaftLog::NAME, ops::RaftSnapshotTake::NAME].contains(&info.name) =>
        {
            consensus.status.read(|status| status.running)
        }
        Site::AnyMaster => ctx.cluster.has_state(),
        // One that no leader feeds shows the past.
        Site::Master => consensus.is_moving() && ctx.cluster.guide.follows(),
        Site::Leader => consensus.leading(),
    }
}

async fn pass_on(
    ctx: &Context,
    info: &OpInfo,
    asked: Bytes,
    caller: Caller,
    attempt: u32,
    within: Duration,
) -> Result<Passed, Failure> {
    let forward = Forward {
        request: caller.request.unwrap_or_else(|| ctx.cluster.requests.next()),
        site: info.site,
        name: info.name.into(),
        asked,
        within,
        attempt,
        // Before there are named users, the anonymous caller sees and owns what the operator does.
        credential: caller
            .credential
            .filter(|it| *it != Credential::Anonymous || ctx.level().has(Feature::Users)),
    };
    let patience = within + (ASK_WITHIN - WITHIN);
    let passed_on = ctx.cluster.coordination.ask_within(forward, patience).await;
    Ok(match passed_on.map_err(|error| busy(&error))? {
        Ok(answer) => Passed::Answer(Ok(answer)),
        Err(ForwardError::Nowhere(reason)) => Passed::Nowhere(nobody_leads(reason)),
        Err(ForwardError::Failed(failure)) => Passed::Answer(Err(failure)),
    })
}
