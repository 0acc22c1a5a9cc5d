//! What masters do for mutable files: show the root, give turns, place a new root and commit it.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::command::{FilesSwap, Op, PlacedClaim, PushedWrite};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files::{self, NAMESPACE_KEY, Revision, STAGED_MS};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::layout::{LayoutOp, is_split};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::{Liveness, Member};
use ipfs_kit_core::ops::{
    self, FilesCommitRequest, FilesHead, FilesPushRequest, FilesPushed, FilesRevision,
    FilesRevisions, FilesStageRequest, FilesTurnResult, Handles, Nothing, PinAddRequest, PinInfo,
};
use ipfs_kit_core::pin::{ContentKind, PinSpec, ReplicaState, SharedPin, direct};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_core::{index, query};
use ipfs_kit_handlers::pin_spec::wanted;
use ipfs_kit_handlers::pins::{PassedOver, check_leecher_limits, passed_over, place_beside};
use ipfs_kit_handlers::private::{own_audience, register};
use ipfs_kit_handlers::pushes::commit_pushed;
use ipfs_kit_handlers::quotas::{limiting_leecher, measure_for, measure_for_caller};
use ipfs_kit_handlers::refusals::not_pinned;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::Files;

/// How long one request for a turn waits; well below the time for which a member keeps its position.
const TURN_POLL: Duration = Duration::from_secs(1);

pub(crate) async fn files_head(ctx: &Context, caller: Caller) -> Result<FilesHead, Failure> {
    let owner = ctx.owner(caller)?;
    ctx.linearizable(|state| head_of(state, owner)).await?
}

fn release_turn(service: &Files, caller: Caller) -> Result<(), Failure> {
    let (member, owner) = (service.ctx.standing(caller)?.0, service.ctx.owner(caller)?);
    // Older members have one turn at a time, and release it without their user's token.
    let releases_all = caller.credential.is_none() && !service.ctx.level().has(Feature::Delegation);
    service.turns.write(|all| {
        let ended = all.iter_mut().filter(|(of, _)| releases_all || **of == owner);
        ended.for_each(|(_, turns)| turns.release(member));
    });
    service.turn_released.notify_waiters();
    Ok(())
}

/// Whether a caller may give a namespace this root. Nobody's files are private for anybody else.
async fn check_root(
    ctx: &Context,
    owner: Owner,
    root: &Cid,
    caller: Caller,
) -> Result<(), Failure> {
    if ctx.owner(caller)? == owner
        && (!root.is_private() || root.audience() == own_audience(ctx, caller))
    {
        return register(ctx, root.audience(), caller).await;
    }
    let message = format!("the mutable files of {owner} are not this member's");
    Err(failure(Code::NotPermitted, message).hint("if its role has just changed, try again"))
}

fn place_root(
    ctx: &Context,
    state: &ClusterState,
    request: FilesStageRequest,
    now_ms: u64,
    avoid: &PassedOver,
    leecher: Option<NodeId>,
) -> Result<PlacedClaim, Failure> {
    let FilesStageRequest { owner, root, dag_size_bytes } = request;
    let namespace = state.namespace(owner).map_err(|refusal| refusal_failure(&refusal))?;
    let mut metadata = index::unlisted();
    metadata.insert(NAMESPACE_KEY.to_owned(), files::key(owner));
    let is_leecher = matches!(owner, Owner::Node(_)) || leecher.is_some();
    let has_quota = Accounts(state.records()).measures_files(owner);
    let request = PinAddRequest {
        name: files::staged_claim(owner),
        metadata,
        expires_in_ms: Some(STAGED_MS),
        // A size would put each small change of a large tree into the holders' slow queue.
        size_bytes: (is_leecher || has_quota).then_some(dag_size_bytes),
        kind: ContentKind::Directory,
        ..PinAddRequest::of(root.clone())
    };
    let (mut spec, anywhere) = wanted(ctx, request, state, now_ms)?;
    if let Some(max) = state.leecher_limits().replicas_max.filter(|_| is_leecher) {
        spec.replicas_max = spec.replicas_max.min(max);
        spec.replicas_min = spec.replicas_min.min(max);
    }
    state.choose_files_layout(&namespace, &mut spec, dag_size_bytes, &avoid.usage);
    // As the claim will be once it is committed.
    check_leecher_limits(state, leecher, &PinSpec { expires_ms: None, ..spec.clone() })?;
    // The holders of the current root lack only the changed blocks.
    let like = if state.pins().contains_key(&root) { Some(&root) } else { namespace.root() };
    let kept = like.map(|like| usable_holders(state, like, avoid)).unwrap_or_default();
    let kept: BTreeSet<NodeId> = kept.into_iter().take(spec.replicas_max.into()).collect();
    let mut claim = place_beside(&avoid.fleet(state), spec, anywhere, avoid, &kept)?;
    claim.placed.holders.extend(kept);
    Ok(claim)
}

fn head_of(state: &ClusterState, owner: Owner) -> Result<FilesHead, Failure> {
    let namespace = state.namespace(owner).map_err(|refusal| refusal_failure(&refusal))?;
    let pin = namespace.root().and_then(|root| state.pins().get(root)).map(SharedPin::read);
    let holders = pin
        .filter(|it| !is_split(&it.spec.metadata))
        .map_or_else(Vec::new, |pin| pin.pinned_on().collect());
    Ok(FilesHead { owner, namespace, holders })
}

/// The holders of a root that can take another replica now, those with a complete one first.
fn usable_holders(state: &ClusterState, root: &Cid, avoid: &PassedOver) -> Vec<NodeId> {
    let Some(pin) = state.pins().get(root).map(SharedPin::read) else { return Vec::new() };
    let is_open = |member: &Member| {
        member.liveness == Liveness::Alive && member.may_hold() && member.cordon().is_none()
    };
    let assigned = pin.replicas.iter().filter(|(_, it)| it.state == ReplicaState::Assigned);
    let mut holders: Vec<NodeId> = pin.pinned_on().chain(assigned.map(|(node, _)| *node)).collect();
    holders.retain(|node| !avoid.contains(*node) && state.members().get(node).is_some_and(is_open));
    holders
}

fn listed(revision: &Revision, retained: bool) -> FilesRevision {
    let (root, at_ms) = (revision.root.clone(), revision.at_ms);
    FilesRevision { revision: revision.number, root, at_ms, retained }
}

fn history_of(state: &ClusterState, owner: Owner) -> Result<FilesRevisions, Failure> {
    let is_retained = |root: &Cid| {
        let pin = state.pins().get(root).map(SharedPin::read);
        pin.is_some_and(|pin| {
            !direct::is_direct(&pin.spec.metadata)
                && pin.pinned_on().count() > 0
                && state.is_backed(&pin)
        })
    };
    let revisions = head_of(state, owner)?.namespace.revisions;
    let items = revisions.iter().map(|it| listed(it, is_retained(&it.root))).collect();
    Ok(FilesRevisions { items })
}

impl Handles<ops::FilesHeadShow, Caller> for Files {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<FilesHead, Failure> {
        files_head(&self.ctx, caller).await
    }
}

impl Handles<ops::FilesHistory, Caller> for Files {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<FilesRevisions, Failure> {
        let owner = self.ctx.owner(caller)?;
        self.ctx.linearizable(|state| history_of(state, owner)).await?
    }
}

impl Handles<ops::FilesTurn, Caller> for Files {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<FilesTurnResult, Failure> {
        let (member, owner) = (self.ctx.standing(caller)?.0, self.ctx.owner(caller)?);
        let until = Instant::now() + TURN_POLL;
        loop {
            let released = self.turn_released.notified();
            let now_ms = self.ctx.started.elapsed().as_millis() as u64;
            if self.turns.write(|all| all.entry(owner).or_default().ask(now_ms, member)) {
                break;
            }
            if tokio::time::timeout_at(until, released).await.is_err() {
                return Ok(FilesTurnResult { head: None });
            }
        }
        // From that version on, writers rely on their commit to detect a stale root.
        let head = match self.ctx.level().has(Feature::Pushes) {
            true => self.ctx.consensus().state.read(|state| head_of(state, owner)),
            false => files_head(&self.ctx, caller).await,
        };
        if head.is_err() {
            release_turn(self, caller)?;
        }
        Ok(FilesTurnResult { head: Some(head?) })
    }
}

impl Handles<ops::FilesRelease, Caller> for Files {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<Nothing, Failure> {
        release_turn(self, caller).map(|()| Nothing {})
    }
}

impl Handles<ops::FilesStage, Caller> for Files {
    async fn handle(&self, request: FilesStageRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let cluster = &self.ctx.cluster;
        let (owner, root) = (request.owner, request.root.clone());
        check_root(&self.ctx, owner, &root, caller).await?;
        cluster.right_of_way.note_waiter();
        measure_for_caller(&self.ctx, caller).await;
        let leecher = limiting_leecher(&self.ctx, caller)?;
        let _time_base = self.ctx.time_base.read().await;
        let (now_ms, avoid) = (self.ctx.now_committed_ms(), passed_over(&self.ctx));
        let state = &cluster.consensus.state;
        let mut claim =
            state.read(|state| place_root(&self.ctx, state, request, now_ms, &avoid, leecher))?;
        claim.placed.spec.origin = Some(self.ctx.standing(caller)?.0);
        self.ctx.submit_to_see(Op::StageFiles { owner, claim: Box::new(claim) }, caller).await?;
        let failed = state
            .read(|state| state.layouts().of(&root).find_map(|(id, it)| it.failure().map(|_| id)));
        if let Some(id) = failed {
            // The failure was that of an earlier write. The pin's status shows if this has failed.
            drop(
                self.ctx.submit_to_see(LayoutOp::Retry(id).into(), self.ctx.leader_caller()).await,
            );
        }
        let away = self.ctx.away();
        let pin = state.read(|state| {
            state.pins().get(&root).map(|pin| query::pin_info(state, &away, &pin.read()))
        });
        pin.ok_or_else(|| not_pinned(&root))
    }
}

impl Handles<ops::FilesCommit, Caller> for Files {
    async fn handle(
        &self,
        request: FilesCommitRequest,
        caller: Caller,
    ) -> Result<Nothing, Failure> {
        let FilesCommitRequest { owner, from, root, commit } = request;
        check_root(&self.ctx, owner, &root, caller).await?;
        if let Owner::User(user) = owner {
            Box::pin(measure_for(&self.ctx, user, Some(&root))).await;
        }
        let swap = Box::new(FilesSwap { owner, from, root, commit });
        let committed = self.ctx.submit(Op::SwapFiles(swap), caller).await;
        release_turn(self, caller)?;
        committed.map(|_| Nothing {})
    }
}

impl Handles<ops::FilesPush, Caller> for Files {
    async fn handle(
        &self,
        request: FilesPushRequest,
        caller: Caller,
    ) -> Result<FilesPushed, Failure> {
        let FilesPushRequest { commit, dag_size_bytes, blocks } = request;
        let FilesCommitRequest { owner, from, root, commit } = commit;
        let leecher = check_root(&self.ctx, owner, &root, caller)
            .await
            .and_then(|()| limiting_leecher(&self.ctx, caller));
        let plan = |state: &ClusterState, now_ms, avoid: &PassedOver| {
            let staged = FilesStageRequest { owner, root: root.clone(), dag_size_bytes };
            let mut claim = place_root(&self.ctx, state, staged, now_ms, avoid, leecher?)?;
            claim.placed.spec.origin = Some(caller.member);
            Ok(PushedWrite::Files(claim, FilesSwap { owner, from, root, commit }))
        };
        let committed = commit_pushed(&self.ctx, plan, blocks, caller).await;
        if committed != Ok(false) {
            release_turn(self, caller)?;
        }
        Ok(FilesPushed { is_committed: committed? })
    }
}
