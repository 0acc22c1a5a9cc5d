//! Validating a request to pin, and filling in its defaults.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::layout::{self, Scheme};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_core::pin::{Pin, PinSpec, direct};
use ipfs_kit_core::proto::Usage;
use ipfs_kit_core::remote::marks;
use ipfs_kit_core::replicas::groups::{Fit, SPREAD_BYTES_MIN, Shortage, check_scheme, fit};
use ipfs_kit_core::replicas::placement::{Fleet, capacity};
use ipfs_kit_core::setting::config::Config;
use ipfs_kit_core::state::{ClusterState, check_constraint, check_pin};

use crate::refusals::{check_pinnable, check_reserved};
use crate::{Context, failure};

/// What a request asks of a cluster in this state, within its bounds.
pub fn wanted(
    ctx: &Context,
    mut request: PinAddRequest,
    state: &ClusterState,
    now_ms: u64,
) -> Result<(PinSpec, Constraint), Failure> {
    // Clients send back what they have read, also for another root or other replicas.
    request.metadata.remove(layout::AUTO_KEY);
    check_pinnable(&request.cid)?;
    check_reserved(&request.metadata)?;
    if request.direct && !state.level().has(Feature::DirectPins) {
        return Err(failure(Code::Conflict, "not all members support direct pins yet".into())
            .hint("upgrade the other members first; `cluster.programs` shows their versions"));
    }
    let constraint = request.constraint;
    let (min, max) =
        wanted_replicas(ctx, state, (request.replicas_min, request.replicas_max), &constraint);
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
    check_layout(state, &spec, &constraint)?;
    Ok((spec, constraint))
}

/// The minimum and the target of replicas, with the cluster's defaults.
pub(crate) fn wanted_replicas(
    ctx: &Context,
    state: &ClusterState,
    (min, max): (Option<u16>, Option<u16>),
    constraint: &Constraint,
) -> (u16, u16) {
    // Nobody asked for a number: a cluster that is still small does what it can, and says so.
    let may_lower = min.is_none() && max.is_none();
    let defaults = state.config().map_or(ctx.replicas, Config::replicas);
    let max = max.or(min).unwrap_or(defaults.1);
    let min = min.unwrap_or(defaults.0.min(max));
    (if may_lower { min.min(capacity(state.members(), constraint).max(1)) } else { min }, max)
}

pub(crate) fn check_has_members(
    is_standalone: bool,
    metadata: &BTreeMap<String, String>,
) -> Result<(), Failure> {
    match is_standalone && layout::Code::of(metadata).is_some() {
        true => Err(failure(Code::TooFewHolders, "a standalone node cannot spread a pin".into())
            .hint(Step::Join.words())),
        false => Ok(()),
    }
}

fn check_layout(
    state: &ClusterState,
    spec: &PinSpec,
    constraint: &Constraint,
) -> Result<(), Failure> {
    let Some(code) = layout::Code::of(&spec.metadata) else { return Ok(()) };
    check_has_members(state.is_standalone(), &spec.metadata)?;
    if direct::is_direct(&spec.metadata) {
        return Err(
            failure(Code::Usage, "a direct pin cannot be spread".into()).hint("pin it recursively")
        );
    }
    if !state.level().has(Feature::Layouts) {
        return Err(failure(Code::Conflict, "not all members support spread pins yet".into())
            .hint("upgrade the other members first; `cluster.programs` shows their versions"));
    }
    let scheme = Scheme::new(code, (spec.replicas_min, spec.replicas_max), constraint.clone());
    // The other options of a pin can be changed while some of its holders are lost.
    let exists = state.layouts().with_root(&spec.cid).any(|(_, it)| it.scheme == scheme);
    match exists || marks::is_archived(&spec.metadata) {
        true => Ok(()),
        false => check_scheme(state, &scheme).map_err(shortage_failure),
    }
}

/// Gives a claim that names no layout the one that its root has or needs.
pub(crate) fn choose_layout(
    (state, fleet): (&ClusterState, &Fleet<'_>),
    (usage, away): (&BTreeMap<NodeId, Usage>, &BTreeSet<NodeId>),
    source: Source,
    spec: &mut PinSpec,
    constraint: &Constraint,
) -> Result<(), Failure> {
    // A recovered replica may be all that is left, whatever layouts the backup has.
    if source == Source::Recovered
        || spec.replicas_max == 0
        || direct::is_direct(&spec.metadata)
        || !state.level().has(Feature::Layouts)
    {
        return Ok(());
    }
    let wish =
        Scheme::new(layout::Code::NONE, (spec.replicas_min, spec.replicas_max), constraint.clone());
    let is_whole =
        |pin: Pin| !direct::is_shallow(&pin.spec.metadata) && pin.pinned_on().next().is_some();
    let bytes = state.dag_bytes(&spec.cid).max(spec.size_bytes).filter(|it| {
        *it > SPREAD_BYTES_MIN && !state.pins().get(&spec.cid).is_some_and(|it| is_whole(it.read()))
    });
    let room = |node| Some(usage.get(&node)?.max_bytes);
    match spec.metadata.get(layout::LAYOUT_KEY) {
        Some(_) => bytes.map_or(Ok(()), |bytes| check_room(state, spec, &wish, bytes, room)),
        None => {
            let is_too_large =
                bytes.is_some_and(|bytes| fit(state, fleet, &wish, bytes, room) == Fit::Spread);
            let code = state.automatic_code(&spec.cid, &wish, away, is_too_large);
            spec.metadata.extend(code.map(|it| (layout::AUTO_KEY.to_owned(), it.to_string())));
            Ok(())
        }
    }
}

/// Refuses a conversion of a split pin that would only fill the members. The stated size of another pin may be too high.
fn check_room(
    state: &ClusterState,
    spec: &PinSpec,
    Scheme { replicas, constraint, .. }: &Scheme,
    bytes: u64,
    room: impl Fn(NodeId) -> Option<u64>,
) -> Result<(), Failure> {
    let (root, code) = (&spec.cid, layout::Code::of(&spec.metadata));
    let exists = |code| {
        let scheme = Scheme::new(code, *replicas, constraint.clone());
        state.layouts().with_root(root).any(|(_, it)| it.scheme == scheme)
    };
    let is_split =
        state.pins().get(root).is_some_and(|it| layout::is_split(&it.read().spec.metadata));
    let is_built = state.layouts().of(root).any(|(_, it)| it.is_complete());
    // The most that one member takes, and how many of these shares are needed.
    let (share, shares) = match code.filter(|it| it.is_erasure()) {
        Some(code) => (bytes / code.data() as u64, code.shards()),
        None => (bytes, replicas.0.into()),
    };
    let holders = state.members().values().filter(|it| it.may_hold() && constraint.admits(it));
    let rooms = Vec::from_iter(holders.map(|it| room(it.id).unwrap_or(share).min(share)));
    let usable = rooms.iter().filter(|it| code.is_some() || **it == share);
    let fits = usable.map(|it| u128::from(*it)).sum::<u128>() >= u128::from(share) * shares as u128;
    // Too few members have their own error.
    if fits || !is_split || !is_built || rooms.len() < shares || code.is_some_and(exists) {
        return Ok(());
    }
    let form = code.map_or("whole replicas".to_owned(), |code| format!("the layout {code}"));
    Err(failure(Code::Full, format!("the members are too small for {form} of {}", root.public()))
        .hint("nothing was changed; ask for fewer replicas or another layout, or add workers"))
}

pub(crate) fn shortage_failure(shortage: Shortage) -> Failure {
    failure(Code::TooFewHolders, shortage.to_string()).hint(match shortage {
        Shortage::Domains { .. } => "use fewer shards, or add workers; members in one zone, or without a zone on one host, are one domain (`node.ls`)",
        Shortage::Members { .. } => "request fewer replicas, or add workers: `cluster.token.create`",
    })
}
