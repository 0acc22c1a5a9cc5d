//! Many pins in one request: placed by the leader, committed as few commands, answered one by one.

use std::collections::BTreeSet;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::command::{Outcome, Upsert};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{
    self, CidRequest, Each, Handles, Line, Operation, PinCommitted, PinInfo, PinsAdd,
    PinsAddRequest, PinsAdded, PinsInfo, PinsStatus, PinsStatusRequest,
};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::{codec, limits, query};

use crate::deny::check_not_denied;
use crate::pins::{Claimant, passed_over, pin_command, plan_upsert};
use crate::private::pins::relate;
use crate::quotas::measure_for_caller;
use crate::refusals::{NOT_LEADER, not_leader, not_pinned};
use crate::{Caller, Context, failure};

/// Pins that are placed before others may write the state again.
const PLACED_AT_ONCE: usize = 64;

/// Encoded bytes of pins in one command, so that many commands fit an entry and a call between members.
pub const COMMAND_BYTES: usize = 128 * 1024;

/// Bytes of details in one answer; what is beyond is answered with an error.
const ANSWER_BYTES: usize = limits::RESPONSE_BYTES_MAX / 4;

/// What a pin's details take beside its name and its metadata, generously.
const DETAILS_BYTES: usize = 1024;

pub async fn pins_add(
    ctx: &Context,
    request: PinsAddRequest,
    caller: Caller,
) -> Result<PinsAdded, Failure> {
    check_count(PinsAdd::NAME, request.pins.len())?;
    let consensus = ctx.consensus();
    let cluster = &ctx.cluster;
    let member = caller.member;
    measure_for_caller(ctx, caller).await;
    let claimant = Claimant::of(ctx, caller)?;
    let _place = cluster.right_of_way.queue(member, request.pins.len()).await;
    let _time_base = ctx.time_base.read().await;
    let mut items: Vec<Option<Line<PinCommitted>>> = Vec::new();
    items.resize_with(request.pins.len(), || None);
    let mut commands = vec![Gathered::default()];
    let max_bytes = caller.offer().map_or(COMMAND_BYTES, |_| usize::MAX);
    let mut requests = request.pins.into_iter().enumerate().peekable();
    while requests.peek().is_some() {
        let mut slice: Vec<_> = requests.by_ref().take(PLACED_AT_ONCE).collect();
        for (at, request) in &mut slice {
            let related = relate(ctx, request, caller).await;
            let checked = related.and_then(|()| check_not_denied(ctx, &request.cid));
            items[*at] = checked.err().map(|error| Line::Failed { error });
        }
        slice.retain(|(at, _)| items[*at].is_none());
        let (now_ms, avoid) = (ctx.now_committed_ms(), passed_over(ctx));
        let placed = consensus.state.read(|state| {
            let mut fleet = avoid.fleet(state);
            let place = |(at, request)| {
                let planned =
                    plan_upsert(ctx, request, claimant, (state, &fleet), (now_ms, &avoid));
                if let Ok(placed) = planned.as_ref().map(|it| &it.claim.placed) {
                    placed.holders.iter().for_each(|it| fleet.count(*it, placed.spec.size_bytes));
                }
                (at, planned)
            };
            slice.into_iter().map(place).collect::<Vec<_>>()
        });
        for (at, placed) in placed {
            match placed {
                Ok(placed) => gather(&mut commands, max_bytes, at, placed),
                Err(error) => items[at] = Some(Line::Failed { error }),
            }
        }
    }
    let submitted = commands.into_iter().filter(|command| !command.claims.is_empty());
    // Where another leader places them, the commands are others: to pin twice is to pin.
    let submitted = submitted.map(|command| submit_many(ctx, command, caller.anew_unless_offer()));
    for (at, line) in futures_util::future::join_all(submitted).await.into_iter().flatten() {
        if matches!(&line, Line::Failed { error } if error.code == NOT_LEADER) {
            return Err(not_leader());
        }
        items[at] = Some(line);
    }
    let items =
        items.into_iter().map(|line| line.unwrap_or_else(|| Line::Failed { error: unanswered() }));
    Ok(Each { items: items.collect() })
}

async fn submit_many(
    ctx: &Context,
    command: Gathered,
    caller: Caller,
) -> Vec<(usize, Line<PinCommitted>)> {
    let Gathered { places, claims, .. } = command;
    let cids: Vec<_> = claims.iter().map(|it| it.claim.placed.spec.cid.clone()).collect();
    let committed = match submit_claims(ctx, claims, caller).await {
        Ok(Outcome::Each { index, refused }) => Ok((index, refused)),
        Ok(other) => {
            Err(failure(Code::Protocol, format!("unexpected outcome of pinning: {other:?}")))
        }
        Err(error) => Err(error),
    };
    let (index, refused) = match committed {
        Ok(committed) => committed,
        Err(error) => {
            let failed = |at| (at, Line::Failed { error: error.clone() });
            return places.into_iter().map(failed).collect();
        }
    };
    let done = cids.into_iter().map(|cid| Line::Done(PinCommitted { cid, index }));
    let mut lines: Vec<_> = places.into_iter().zip(done).collect();
    for (at, refusal) in refused {
        if let Some((_, line)) = lines.get_mut(at as usize) {
            *line = Line::Failed { error: refusal_failure(&refusal) };
        }
    }
    lines
}

async fn submit_claims(
    ctx: &Context,
    claims: Vec<Upsert>,
    caller: Caller,
) -> Result<Outcome, Failure> {
    let consensus = ctx.consensus();
    let op = pin_command(consensus.state.read(ClusterState::level), ctx.owner(caller)?, claims);
    ctx.submit(op, caller).await
}

async fn pins_status(
    ctx: &Context,
    request: PinsStatusRequest,
    caller: Caller,
) -> Result<PinsInfo, Failure> {
    check_count(PinsStatus::NAME, request.pins.len())?;
    let (away, visibility) = (ctx.away(), caller.principal.visibility());
    let look = |state: &ClusterState| {
        let mut left_bytes = ANSWER_BYTES;
        let info =
            |pin: &CidRequest| details(state, &away, pin, visibility, &mut left_bytes).into();
        Each { items: request.pins.iter().map(info).collect() }
    };
    ctx.linearizable(look).await
}

impl Handles<ops::PinsStatus, Caller> for Context {
    async fn handle(
        &self,
        request: PinsStatusRequest,
        caller: Caller,
    ) -> Result<PinsInfo, Failure> {
        pins_status(self, request, caller).await
    }
}

impl Handles<ops::PinsAdd, Caller> for Context {
    async fn handle(&self, request: PinsAddRequest, caller: Caller) -> Result<PinsAdded, Failure> {
        pins_add(self, request, caller).await
    }
}

fn details(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    request: &CidRequest,
    visibility: Visibility,
    left_bytes: &mut usize,
) -> Result<PinInfo, Failure> {
    let pin = state.pins().get(&request.cid).ok_or_else(|| not_pinned(&request.cid))?;
    let pin = pin.read();
    let metadata = pin.spec.metadata.iter().map(|(key, value)| key.len() + value.len());
    let replicas = pin.replicas.len() * DETAILS_BYTES / 4;
    let size_bytes = DETAILS_BYTES + replicas + pin.spec.name.len() + metadata.sum::<usize>();
    *left_bytes = left_bytes.checked_sub(size_bytes).ok_or_else(|| {
        failure(Code::TooLarge, "the combined response is too large".into())
            .hint("request fewer pins at once")
    })?;
    query::visible_pin(state, away, &pin, visibility).ok_or_else(|| not_pinned(&request.cid))
}

/// Claims of one command.
#[derive(Default)]
struct Gathered {
    /// Where each stands in the request.
    places: Vec<usize>,
    claims: Vec<Upsert>,
    size_bytes: usize,
}

fn gather(commands: &mut Vec<Gathered>, max_bytes: usize, at: usize, claim: Upsert) {
    let len_bytes = codec::sealed_len(&claim);
    let full = |last: &Gathered| last.size_bytes + len_bytes > max_bytes && !last.claims.is_empty();
    if commands.last().is_none_or(full) {
        commands.push(Gathered::default());
    }
    if let Some(last) = commands.last_mut() {
        last.places.push(at);
        last.claims.push(claim);
        last.size_bytes += len_bytes;
    }
}

pub fn check_count(name: &str, count: usize) -> Result<(), Failure> {
    if count <= limits::PIN_MANY_MAX {
        return Ok(());
    }
    let message =
        format!("{name} takes at most {} pins at once, not {count}", limits::PIN_MANY_MAX);
    Err(failure(Code::Usage, message).hint("send them in several requests, or as a stream"))
}

fn unanswered() -> Failure {
    failure(Code::Protocol, "the cluster reported no outcome for this pin".into())
}
