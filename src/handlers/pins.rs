//! Pins: the leader places them, any master shows them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_actors::pins::follow::{RootAssigned, RootAwaited};
use ipfs_kit_actors::pins::free_space;
use ipfs_kit_actors::pins::pin_news::Waiting;
use ipfs_kit_actors::planted::Bug;
use ipfs_kit_core::access::{Credential, Visibility};
use ipfs_kit_core::claim::{Claim, Owner, Source, Which};
use ipfs_kit_core::command::{Op, Outcome, Placed, PlacedClaim, Upsert};
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::LayoutOp;
use ipfs_kit_core::level::{Feature, Level};
use ipfs_kit_core::member::Liveness;
use ipfs_kit_core::ops::{
    self, Assignment, CidRequest, Handles, Nothing, PinAddRequest, PinInfo, PinKnownRequest,
    PinLsRequest, PinPage, PinRemoved, PinRmRequest, PinStatusKind, PinWaitRequest,
};
use ipfs_kit_core::pin::network::PUBLIC_KEY;
use ipfs_kit_core::pin::{PinSpec, ReplicaState};
use ipfs_kit_core::proto::Usage;
use ipfs_kit_core::query;
use ipfs_kit_core::replicas::pin_tracker::Desire;
use ipfs_kit_core::replicas::placement::{Fleet, Wish};
use ipfs_kit_core::rights::Right;
use ipfs_kit_core::state::ClusterState;
use tokio::time::Instant;

use crate::deny::check_not_denied;
use crate::pin_spec::{choose_layout, wanted};
use crate::private::pins::{is_still_public, relate};
use crate::quotas::{limiting_leecher, measure_for_caller};
use crate::reach::ask_member;
use crate::refusals::not_pinned;
use crate::remote_claims::{check_before_pinning, with_remotes};
use crate::{Caller, Context, failure};

/// How long a new public claim waits for a holder to hear of it.
const TELL_WITHIN: Duration = Duration::from_secs(1);

/// How long a pin that is waited for is not looked at if no news of it comes.
const LOOK_EVERY: Duration = Duration::from_millis(500);

/// The same at first. During a bulk the news lags behind, and only a master has another way to hear.
const LOOK_FIRST: Duration = Duration::from_millis(125);

/// When holders are told that somebody waits: most are done by then.
const HURRY_AFTER: Duration = Duration::from_millis(25);

/// See [`passed_over`].
pub struct PassedOver {
    /// Those whose word does not suffice.
    distrusted: BTreeSet<NodeId>,
    /// Those who are not heard of: nobody is to wait until they return or are given up.
    away: BTreeSet<NodeId>,
    /// Tells who is short of space.
    pub usage: BTreeMap<NodeId, Usage>,
    /// [`Bug::Zones`].
    ignores_zones: bool,
}

impl PassedOver {
    pub fn fleet<'a>(&self, state: &'a ClusterState) -> Fleet<'a> {
        let mut fleet = Fleet::with_usage(state, &self.usage);
        if self.ignores_zones {
            fleet.ignore_zones();
        }
        fleet
    }

    pub fn members(&self) -> BTreeSet<NodeId> {
        &self.distrusted | &self.away
    }

    pub fn contains(&self, node: NodeId) -> bool {
        self.distrusted.contains(&node) || self.away.contains(&node)
    }
}

/// Whose claim a request makes, and which limits apply to it.
#[derive(Clone, Copy)]
pub struct Claimant {
    pub owner: Owner,
    /// See [`limiting_leecher`].
    leecher: Option<NodeId>,
    /// Whether it is a named user in person, who must not pass a claim off as recovered: no quota refuses those.
    is_user: bool,
}

impl Claimant {
    /// The cluster itself.
    pub const CLUSTER: Self = Self { owner: Owner::Cluster, leecher: None, is_user: false };

    pub fn of(ctx: &Context, caller: Caller) -> Result<Self, Failure> {
        let (owner, leecher) = (ctx.owner(caller)?, limiting_leecher(ctx, caller)?);
        let is_delegated = matches!(caller.credential, Some(Credential::Delegated(_)));
        Ok(Self { owner, leecher, is_user: owner.user().is_some() && !is_delegated })
    }
}

/// Checks a request to pin, and chooses its holders.
pub fn plan_upsert(
    ctx: &Context,
    mut request: PinAddRequest,
    Claimant { owner, leecher, is_user }: Claimant,
    (state, fleet): (&ClusterState, &Fleet<'_>),
    (now_ms, avoid): (u64, &PassedOver),
) -> Result<Upsert, Failure> {
    request.source = match state.level().has(Feature::TypedClaims) {
        true if request.source == Source::Site && !state.level().has(Feature::Sites) => {
            Source::Native
        }
        true if request.source == Source::Recovered && is_user => Source::Native,
        true => request.source.or_native(&request.name, request.expires()),
        // Older members send none.
        false => Source::implied(&request.name, request.expires()),
    };
    let mut request = with_remotes(state, request, owner)?;
    let (source, replaces) = (request.source, request.replaces.take());
    let (mut spec, constraint) = wanted(ctx, request, state, now_ms)?;
    choose_layout((state, fleet), (&avoid.usage, &avoid.away), source, &mut spec, &constraint)?;
    check_leecher_limits(state, leecher, &spec)?;
    Ok(Upsert { source, claim: place(state, fleet, spec, constraint, avoid)?, replaces })
}

/// Members whose word does not suffice, as this leader knows them.
fn distrusted(ctx: &Context) -> BTreeSet<NodeId> {
    let now_ms = ctx.clock.wall_ms();
    ctx.cluster
        .auditor
        .audits
        .read(|audits| audits.distrusted(now_ms).map(|distrusted| distrusted.node).collect())
}

/// Members that get new copies only where the others are too few.
pub fn passed_over(ctx: &Context) -> PassedOver {
    PassedOver {
        distrusted: distrusted(ctx),
        away: ctx.judged_away(),
        usage: free_space::usage(&ctx.cluster.heard),
        ignores_zones: ctx.bugs.has(Bug::Zones),
    }
}

pub async fn pin_status(
    ctx: &Context,
    request: CidRequest,
    caller: Caller,
) -> Result<PinInfo, Failure> {
    ctx.cluster.outlook.dialled().await;
    let away = ctx.away();
    let pin = ctx
        .linearizable(|state| pin_of(state, &away, &request.cid, caller.principal.visibility()))
        .await?;
    pin.ok_or_else(|| not_pinned(&request.cid))
}

/// The pin as soon as it is not as the request knows it, or when its time is up.
pub(crate) async fn pin_wait(
    ctx: &Context,
    request: PinWaitRequest,
    caller: Caller,
) -> Result<PinInfo, Failure> {
    let news = ctx.cluster.pin_news.wait_for(&request.cid);
    let begun = Instant::now();
    let look = || ctx.ask_for::<ops::PinStatus>(CidRequest { cid: request.cid.clone() }, caller);
    let mut pin = look().await?;
    while request.knows(&pin) && begun.elapsed() < request.within() {
        pin_change(ctx, &request, begun, &news, pin).await?;
        // This node may have heard only now of what was over before the request.
        pin = look().await?;
    }
    Ok(pin)
}

/// [`pin_wait`] since `begun`, for whoever knows the pin already: it is looked at when there are news.
pub(crate) async fn pin_change(
    ctx: &Context,
    request: &PinWaitRequest,
    begun: Instant,
    news: &Waiting,
    mut pin: PinInfo,
) -> Result<PinInfo, Failure> {
    let until = begun + request.within();
    let (mut told, mut pause) = (BTreeSet::new(), LOOK_FIRST);
    while request.knows(&pin) && Instant::now() < until {
        // A member that goes changes the copies of a pin, and not the pin.
        let look = until.min(Instant::now() + pause);
        pause = LOOK_EVERY.min(pause * 2);
        let hurry = async {
            tokio::time::sleep(HURRY_AFTER).await;
            hurry(ctx, &pin, &mut told).await;
            std::future::pending().await
        };
        let changed = tokio::select! {
            biased;
            index = news.change() => pin_here(ctx, &request.cid, index),
            applied = more_copies_here(ctx, &pin) => Some(applied),
            () = tokio::time::sleep_until(look) => None,
            () = hurry => None,
        };
        pin = match changed {
            // The leader may be about to give others the copies that these holders gave up.
            Some(pin) if pin.status != PinStatusKind::Failed => pin,
            _ => ctx.ask::<ops::PinStatus>(CidRequest { cid: request.cid.clone() }).await?,
        };
    }
    Ok(pin)
}

/// The pin where this is a master that has what was committed up to a log index: then it is news, whoever leads.
fn pin_here(ctx: &Context, cid: &Cid, index: u64) -> Option<PinInfo> {
    let consensus = ctx.consensus();
    let away = ctx.away();
    consensus.state.read(|state| {
        (state.index() >= index).then(|| pin_of(state, &away, cid, Visibility::All)).flatten()
    })
}

/// Ends when this master's state has a copy more. During a bulk its view, and so the news, lags far behind that.
async fn more_copies_here(ctx: &Context, known: &PinInfo) -> PinInfo {
    let consensus = ctx.consensus();
    // A state from before a copy failed has one more, too.
    let has_failed =
        known.replicas.iter().any(|it| matches!(it.state, ReplicaState::Failed { .. }));
    let has_more = |pin: &PinInfo| !has_failed && pin.durable_copies() > known.durable_copies();
    tokio::time::sleep(HURRY_AFTER).await;
    consensus.until(|| pin_here(ctx, &known.cid, known.revision).filter(has_more)).await
}

/// Tells holders that have no copy yet that a user of this node waits for it, each of them once.
async fn hurry(ctx: &Context, pin: &PinInfo, told: &mut BTreeSet<NodeId>) {
    let cluster = &ctx.cluster;
    let waited_for = pin.replicas.iter().filter(|replica| {
        let is_there = replica.liveness == Some(Liveness::Alive) && !replica.away;
        is_there && replica.state == ReplicaState::Assigned && !told.contains(&replica.node)
    });
    let request = &CidRequest { cid: pin.cid.clone() };
    let tell = |node: NodeId| async move {
        let said = if node == cluster.node {
            let hurried = hurry_here(ctx, cluster, &pin.cid, node).await;
            hurried.map_err(|failure| failure.message)
        } else {
            ask_member::<ops::PinHurry>(cluster, node, request, LOOK_EVERY).await.map(drop)
        };
        if let Err(reason) = said {
            // It comes in its turn.
            tracing::debug!(cid = %pin.cid, %node, %reason, "not hurried");
        }
        node
    };
    let mut calls: FuturesUnordered<_> = waited_for.map(|replica| tell(replica.node)).collect();
    // One that is called off before it has an answer is made again.
    while let Some(node) = calls.next().await {
        told.insert(node);
    }
}

async fn hurry_here(
    ctx: &Context,
    cluster: &Cluster,
    cid: &Cid,
    by: NodeId,
) -> Result<(), Failure> {
    cluster.right_of_way.note_waiter();
    let busy = |reason: &dyn Display| failure(Code::Busy, reason.to_string());
    if !cluster.view.read(|view| view.pins().contains_key(cid)) {
        // The change that asks for the copy may stand behind very many others on its way here.
        let asked = ctx.ask::<ops::PinAssigned>(CidRequest { cid: cid.clone() }).await?;
        let Some(desire) = asked.desire else { return Ok(()) };
        cluster.follow.tell(RootAssigned(desire)).map_err(|reason| busy(&reason))?;
    }
    let awaited = RootAwaited { cid: cid.clone(), by };
    cluster.follow.tell(awaited).map_err(|reason| busy(&reason))
}

impl Handles<ops::PinHurry, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<Nothing, Failure> {
        let cluster = &self.cluster;
        let by = caller.member;
        hurry_here(self, cluster, &request.cid, by).await?;
        Ok(Nothing {})
    }
}

impl Handles<ops::PinAssigned, Caller> for Context {
    /// What is applied here: a member that asks too early is told by the change itself.
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<Assignment, Failure> {
        let cluster = &self.cluster;
        cluster.right_of_way.note_waiter();
        let member = caller.member;
        let desire = cluster.consensus.state.read(|state| {
            state.pins().get(&request.cid).and_then(|pin| Desire::of(&pin.read(), member))
        });
        Ok(Assignment { desire })
    }
}

fn pin_of(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    cid: &Cid,
    visibility: Visibility,
) -> Option<PinInfo> {
    let pin = state.pins().get(cid)?.read();
    query::visible_pin(state, away, &pin, visibility)
}

/// How many claims on a root a caller may see.
fn visible_count(state: &ClusterState, cid: &Cid, visibility: Visibility) -> u64 {
    let count = match state.pins().get(cid) {
        Some(pin) if visibility != Visibility::All => {
            state.claims_where(&pin.read(), |claim: &Claim| visibility.shows(claim.owner)).len()
        }
        _ => state.claim_count(cid),
    };
    count as u64
}

impl Handles<ops::PinWait, Caller> for Context {
    async fn handle(&self, request: PinWaitRequest, caller: Caller) -> Result<PinInfo, Failure> {
        pin_wait(self, request, caller).await
    }
}

impl Handles<ops::PinStatus, Caller> for Context {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<PinInfo, Failure> {
        pin_status(self, request, caller).await
    }
}

impl Handles<ops::PinKnown, Caller> for Context {
    /// What this master last knew, also where nothing can be decided.
    async fn handle(&self, request: PinKnownRequest, caller: Caller) -> Result<PinPage, Failure> {
        let consensus = self.consensus();
        let (away, visibility) = (self.away(), caller.principal.visibility());
        Ok(consensus.state.read(|state| match &request.cid {
            None => query::visible_page(state, &away, &request.page, visibility),
            Some(cid) => PinPage {
                items: pin_of(state, &away, cid, visibility).into_iter().collect(),
                next: None,
            },
        }))
    }
}

impl Handles<ops::PinLs, Caller> for Context {
    async fn handle(&self, request: PinLsRequest, caller: Caller) -> Result<PinPage, Failure> {
        self.cluster.outlook.dialled().await;
        let away = self.away();
        self.linearizable(|state| {
            query::visible_page(state, &away, &request, caller.principal.visibility())
        })
        .await
    }
}

impl Handles<ops::PinRm, Caller> for Context {
    async fn handle(&self, request: PinRmRequest, caller: Caller) -> Result<PinRemoved, Failure> {
        if request.all && request.needs_filter() {
            let message = "all cannot be combined with source or direct".into();
            return Err(
                failure(Code::Usage, message).hint("omit it to remove only your own claims")
            );
        }
        let consensus = self.consensus();
        let level = consensus.state.read(ClusterState::level);
        let is_filtered = request.needs_filter() || request.id.is_some() && request.name.is_some();
        let filter = (is_filtered && level.has(Feature::TypedClaims)).then(|| request.filter());
        let PinRmRequest { cid, name, all, id, .. } = request;
        if all {
            self.check_right(Right::EndAllClaims, caller)?;
        }
        // The first id is used again when a root is pinned again, possibly under another name.
        let is_other =
            |it: &Claim| Some(it.id) == id && name.as_ref().is_some_and(|name| *name != it.name);
        if id.is_some() && consensus.state.read(|state| state.claims(&cid).iter().any(is_other)) {
            return Err(not_pinned(&cid));
        }
        let op = if level.has(Feature::Claims) {
            let which = match (filter, id) {
                _ if all => Which::All,
                (Some(filter), _) => Which::Matching(filter),
                (None, Some(id)) => Which::Numbered(id),
                (None, None) => name.map_or(Which::Only, Which::Named),
            };
            Op::Release { cid: cid.clone(), owner: self.owner(caller)?, which }
        } else {
            Op::Unpin { cid: cid.clone() }
        };
        let (submitted, visibility) =
            (self.submit(op, caller).await, caller.principal.visibility());
        // Where another leads by now, this master may not know yet.
        let claims_left = consensus.state.read(|state| visible_count(state, &cid, visibility));
        // That refusal names the owners of the other claims.
        let is_hidden = claims_left == 0 || matches!(visibility, Visibility::Only(_));
        let outcome =
            submitted.map_err(|error| match error.code == Code::NotPermitted && is_hidden {
                true => not_pinned(&cid),
                false => error,
            })?;
        match outcome {
            Outcome::Done { index } => Ok(PinRemoved { cid, index, claims_left }),
            other => {
                Err(failure(Code::Protocol, format!("unexpected outcome of unpinning: {other:?}")))
            }
        }
    }
}

impl Handles<ops::PinAdd, Caller> for Context {
    async fn handle(&self, mut request: PinAddRequest, caller: Caller) -> Result<PinInfo, Failure> {
        relate(self, &mut request, caller).await?;
        let consensus = self.consensus();
        if request.origin.is_some() {
            // It is an add, whose user waits.
            self.cluster.right_of_way.note_waiter();
        }
        let cid = request.cid.clone();
        check_not_denied(self, &cid)?;
        let owner = self.owner(caller)?;
        let _proof = self.holders.fetch(self, &request, owner).await?;
        measure_for_caller(self, caller).await;
        check_before_pinning(self, &request).await?;
        let claimant = Claimant::of(self, caller)?;
        let _time_base = self.time_base.read().await;
        let (now_ms, avoid) = (self.now_committed_ms(), passed_over(self));
        let is_marked_later = request.metadata.contains_key(PUBLIC_KEY)
            && consensus.state.read(|state| state.pins().contains_key(&cid));
        let (op, dropped) = consensus.state.read(|state| {
            let fleet = avoid.fleet(state);
            let upsert = plan_upsert(self, request, claimant, (state, &fleet), (now_ms, &avoid))?;
            let dropped = state.dropped_by(owner, &upsert);
            Ok::<_, Failure>((pin_command(state.level(), owner, vec![upsert]), dropped))
        })?;
        self.submit_to_see(op, caller).await.map_err(|error| match error.hint {
            None if error.code == Code::Conflict => {
                error.hint("`pin.status` shows the pin, and `pin.rm` removes it")
            }
            _ => error,
        })?;
        retry_layouts(self, &cid).await;
        let pin = committed_pin(self, &cid, caller)?;
        if is_marked_later {
            tell_holders(self, &pin).await;
        }
        Ok(PinInfo { dropped, still_public: is_still_public(self, &cid), ..pin })
    }
}

/// On the leader: a user who pins a root again, or asks for its recovery, may have brought what its layouts lack.
pub(crate) async fn retry_layouts(ctx: &Context, root: &Cid) {
    let failed = |state: &ClusterState| {
        Vec::from_iter(state.layouts().of(root).map(|it| it.0).filter(|id| state.may_retry(*id)))
    };
    for id in ctx.consensus().state.read(failed) {
        // The pin's status shows if this has failed.
        drop(Box::pin(ctx.submit_to_see(LayoutOp::Retry(id).into(), ctx.leader_caller())).await);
    }
}

/// A pin that this master has just committed. Somebody else may have removed it meanwhile.
pub(crate) fn committed_pin(ctx: &Context, cid: &Cid, caller: Caller) -> Result<PinInfo, Failure> {
    let away = ctx.away();
    let pin = ctx
        .consensus()
        .state
        .read(|state| pin_of(state, &away, cid, caller.principal.visibility()));
    pin.ok_or_else(|| not_pinned(cid).after_commit(cid))
}

/// See [`limiting_leecher`].
pub fn check_leecher_limits(
    state: &ClusterState,
    leecher: Option<NodeId>,
    spec: &PinSpec,
) -> Result<(), Failure> {
    let checked = leecher.map_or(Ok(()), |node| state.check_through_leecher(node, spec));
    checked.map_err(|refusal| refusal_failure(&refusal))
}

/// The command that every member of a cluster of this version can apply.
pub(crate) fn pin_command(level: Level, owner: Owner, upserts: Vec<Upsert>) -> Op {
    if level.has(Feature::TypedClaims) {
        return Op::Upsert(owner, upserts);
    }
    let claims = upserts.into_iter().map(|upsert| upsert.claim);
    match level.has(Feature::Claims) {
        true => Op::Claim { owner, claims: claims.collect() },
        false => Op::PinMany { pins: claims.map(|claim| claim.placed).collect() },
    }
}

/// A claim with new holders for what it lacks, of those passed over only if the others are too few; fewer than the
/// minimum of them is an error that says why.
pub(crate) fn place(
    state: &ClusterState,
    fleet: &Fleet<'_>,
    spec: PinSpec,
    constraint: Constraint,
    avoid: &PassedOver,
) -> Result<PlacedClaim, Failure> {
    if !constraint.is_anywhere() && !state.level().has(Feature::Claims) {
        let message = "not all members support placement constraints yet".to_owned();
        return Err(failure(Code::Conflict, message)
            .hint("upgrade the other members first; `cluster.programs` shows their versions"));
    }
    let counts =
        |node: &NodeId| state.members().get(node).is_some_and(|member| constraint.admits(member));
    let beside: BTreeSet<NodeId> = state
        .pins()
        .get(&spec.cid)
        .map(|pin| pin.read().replicas.keys().copied().filter(counts).collect())
        .unwrap_or_default();
    place_beside(fleet, spec, constraint, avoid, &beside)
}

/// Like `place`, where these members count as holders already.
pub fn place_beside(
    fleet: &Fleet<'_>,
    spec: PinSpec,
    constraint: Constraint,
    PassedOver { distrusted, away, .. }: &PassedOver,
    beside: &BTreeSet<NodeId>,
) -> Result<PlacedClaim, Failure> {
    let copies = usize::from(spec.replicas_max).saturating_sub(beside.len());
    let avoid: BTreeSet<NodeId> = distrusted.union(away).copied().collect();
    let (cid, size_bytes) = (&spec.cid, spec.size_bytes);
    let wish = Wish { cid, size_bytes, copies, beside, avoid: &avoid, constraint: &constraint };
    let mut choice = fleet.choose(&wish);
    if away.iter().any(|node| fleet.is_first_choice(*node)) {
        // Masters don't stand in for workers that are back in a moment.
        choice.holders.retain(|node| !fleet.is_reserve(*node));
    }
    if choice.holders.len() < copies && !avoid.is_empty() {
        // Beside the others, and not in their stead.
        let beside = beside.iter().chain(&choice.holders).copied().collect();
        let copies = copies - choice.holders.len();
        let rest = fleet.choose(&Wish { copies, beside: &beside, avoid: &BTreeSet::new(), ..wish });
        choice.holders.extend(rest.holders);
        choice.shortfall = rest.shortfall;
    }
    let reached = beside.len() + choice.holders.len();
    if reached < usize::from(spec.replicas_min) {
        let why = choice.shortfall.map(|why| format!(": {why}")).unwrap_or_default();
        let message = format!(
            "at least {} replicas are required, but only {reached} members hold or \
             can hold one{why}",
            spec.replicas_min
        );
        let hint = match constraint.is_anywhere() {
            true => "request fewer replicas, or add workers: `cluster.token.create`",
            false => {
                "request fewer replicas, or change the placement constraints; `node.ls` \
                 shows the zones"
            }
        };
        return Err(failure(Code::TooFewHolders, message).hint(hint));
    }
    Ok(PlacedClaim { placed: Placed { spec, holders: choice.holders }, constraint })
}

/// On the leader: tells the holders of a root that its claims have changed. One that misses it finds out within an
/// hour.
async fn tell_holders(ctx: &Context, pin: &PinInfo) {
    let cluster = &ctx.cluster;
    ctx.holdings.changes.mark(&pin.cid);
    let request = CidRequest { cid: pin.cid.clone() };
    let mut calls = Vec::new();
    let away = ctx.judged_away();
    for replica in
        pin.replicas.iter().filter(|it| it.node != cluster.node && !away.contains(&it.node))
    {
        calls.push(ask_member::<ops::PinRecheck>(cluster, replica.node, &request, TELL_WITHIN));
    }
    join_all(calls).await;
}
