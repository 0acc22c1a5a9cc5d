//! Pins on a standalone node, for any caller. A named user's are claims in a table; all others share the node's own
//! pins (`own_pins`).

pub mod listing;

use std::collections::BTreeMap;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::accounts::activity::Change;
use ipfs_kit_core::accounts::standalone::{UserClaim, prefix};
use ipfs_kit_core::accounts::{self, Accounts, Quota, QuotaUsage};
use ipfs_kit_core::claim::options::Options;
use ipfs_kit_core::claim::{ClaimId, Owner, UserId, Which};
use ipfs_kit_core::command::Refusal;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::files::{self, Namespace};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{self, CidRequest, PinAddRequest, PinInfo, PinRemoved, PinRmRequest};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_core::rights::Right;

use crate::claims::untyped::untyped_claims;
use crate::deny::check_not_denied;
use crate::own_pins::{fetch_whole, hold, own_pin_add, own_pin_rm};
use crate::records::{read_records, write_own_records, write_records};
use crate::refusals::{check_own, check_pinnable, not_pinned};
use crate::remote_claims::own_remote_marks;
use crate::user_claims::listing::{standalone_claims, user_pin};
use crate::{Caller, Context, failure};

/// The member that created its cluster.
const FOUNDER: NodeId = NodeId(1);

/// Claims or rows in one request.
pub const MOVED_AT_ONCE: usize = 256;

/// What users' claims may take of the node's tables. The rest is kept for files, tokens and the denylist.
const CLAIMS_BYTES_MAX: u64 = limits::RECORDS_BYTES_MAX as u64 / 4 * 3;

type Metadata = BTreeMap<String, String>;

fn over_quota(reason: String) -> Failure {
    refusal_failure(&Refusal::Quota { reason })
}

/// The claims whose keys begin with `prefix`, oldest first.
pub fn user_claims(ctx: &Context, prefix: &str) -> Result<Vec<UserClaim>, Failure> {
    ctx.records.user_claims(prefix).map_err(|reason| failure(Code::Corrupt, reason))
}

/// The claims of named users that a caller may see, on one root or on all.
fn visible_user_claims(
    ctx: &Context,
    cid: Option<&Cid>,
    visibility: Visibility,
) -> Result<Vec<UserClaim>, Failure> {
    let users: Vec<UserId> = match visibility {
        Visibility::Shared => Vec::new(),
        Visibility::Only(user) => vec![user],
        Visibility::All => {
            ctx.known_accounts(|all| all.users().iter().map(|user| user.id).collect())
        }
    };
    let mut claims = Vec::new();
    for user in users {
        claims.extend(user_claims(ctx, &prefix(user, cid))?);
    }
    claims.sort_by_key(|claim| claim.id);
    Ok(claims)
}

pub async fn remove_user_claims(ctx: &Context, claims: &[UserClaim]) -> Result<(), Failure> {
    let writes: Vec<_> = claims.iter().map(|claim| accounts::remove(claim.key())).collect();
    if writes.is_empty() {
        return Ok(());
    }
    write_own_records(ctx, TableId::USER_CLAIMS, writes).await
}

/// A user's claims. Mutable files are not included, because their size is not stored.
pub fn standalone_usage(ctx: &Context, user: UserId) -> Result<QuotaUsage, Failure> {
    let claims = user_claims(ctx, &prefix(user, None))?;
    let bytes = claims.iter().map(|claim| claim.size_bytes).sum();
    Ok(QuotaUsage { pins: claims.len() as u64, bytes, ..QuotaUsage::default() })
}

fn standalone_quota(ctx: &Context, user: UserId) -> Result<Quota, Failure> {
    let account = ctx.known_accounts(|accounts| accounts.user(user));
    let removed = || failure(Code::Unauthorised, format!("the user {user} was removed"));
    account.map(|account| account.quota).ok_or_else(removed)
}

async fn stored_bytes(ctx: &Context, root: Option<Cid>) -> Result<u64, Failure> {
    let Some(cid) = root else { return Ok(0) };
    Ok(ctx.ask::<ops::DagStat>(CidRequest { cid }).await?.size_bytes)
}

/// [`standalone_usage`] with the mutable files, where the quota limits bytes.
async fn usage_for_quota(
    ctx: &Context,
    user: UserId,
    quota: &Quota,
) -> Result<QuotaUsage, Failure> {
    let root = own_files(ctx, Owner::User(user))?.root().cloned();
    let files_bytes = stored_bytes(ctx, root.filter(|_| quota.bytes.is_some())).await?;
    let usage = standalone_usage(ctx, user)?;
    Ok(QuotaUsage { bytes: usage.bytes + files_bytes, ..usage })
}

/// Whether an owner's mutable files may have a new root. One that is no larger is always accepted.
pub async fn check_standalone_files(
    ctx: &Context,
    owner: Owner,
    root: &Cid,
) -> Result<(), Failure> {
    let Owner::User(user) = owner else { return Ok(()) };
    let quota = standalone_quota(ctx, user)?;
    if quota.bytes.is_none() {
        return Ok(());
    }
    let old_root = own_files(ctx, owner)?.root().cloned();
    let old_bytes = stored_bytes(ctx, old_root).await?;
    let growth = stored_bytes(ctx, Some(root.clone())).await?.saturating_sub(old_bytes);
    if growth == 0 {
        return Ok(());
    }
    quota.admit_bytes(standalone_usage(ctx, user)?.bytes + old_bytes, growth).map_err(over_quota)
}

/// Pins content that is stored and durable, for the caller.
pub(crate) async fn hold_for(
    ctx: &Context,
    whole: Whole,
    request: PinAddRequest,
    caller: Caller,
) -> Result<(), Failure> {
    let PinAddRequest { cid, name, metadata, .. } = request.clone();
    let change = Change::pinned(&cid, &name);
    match caller.principal.user() {
        // The guard in `whole` protects the blocks until the claim does.
        Some(user) => write_user_claim(ctx, user, cid, name, metadata).await?,
        None => hold(ctx, whole, name, metadata).await?,
    }
    note_change(ctx, caller, change);
    match untyped_claims(ctx, caller).filter(|_| request.source.is_one_per_root()) {
        Some(claims) => Box::pin(claims.remove_earlier_names(&request)).await,
        None => Ok(()),
    }
}

/// See [`PinInfo::dropped`].
pub(crate) async fn standalone_dropped(
    ctx: &Context,
    request: &PinAddRequest,
    caller: Caller,
) -> Result<Vec<String>, Failure> {
    // Only whether it expires is compared.
    let expires_ms = request.expires_ms.or(request.expires_in_ms);
    let new = Options {
        metadata: request.metadata.clone(),
        replicas: (1, 1),
        expires_ms,
        ..Options::default()
    };
    let mut claims = standalone_claims(ctx, Some(&request.cid), caller).await?;
    // Callers without a named user have one pin for a root, whatever its name.
    claims.retain(|old| caller.principal.user().is_none() || old.claim.name == request.name);
    Ok(claims.iter().flat_map(|old| old.options().dropped_by(&new)).collect())
}

async fn write_user_claim(
    ctx: &Context,
    user: UserId,
    cid: Cid,
    name: String,
    metadata: Metadata,
) -> Result<(), Failure> {
    let is_direct = direct::is_direct(&metadata);
    let size_bytes = stored_bytes(ctx, Some(direct::scope(&cid, is_direct).into())).await?;
    let _exclusive = ctx.accounts_lock.lock().await;
    let (quota, claims) = (standalone_quota(ctx, user)?, user_claims(ctx, &prefix(user, None))?);
    let usage = usage_for_quota(ctx, user, &quota).await?;
    let head = ctx.records.read(|records| records.head(TableId::USER_CLAIMS));
    if head.bytes >= CLAIMS_BYTES_MAX {
        let message = format!("the claims of all users have reached {CLAIMS_BYTES_MAX} bytes");
        return Err(failure(Code::TooLarge, message)
            .hint("remove some pins, or make this node the first master of a cluster"));
    }
    let (id, created_ms) = match claims.iter().find(|old| old.cid == cid && old.name == name) {
        Some(old) if is_direct && !direct::is_direct(&old.metadata) => {
            let message = format!("{cid} is already pinned recursively with this name");
            return Err(failure(Code::Conflict, message).hint("remove that pin first: `pin.rm`"));
        }
        Some(old) => {
            if size_bytes > old.size_bytes {
                quota.admit_bytes(usage.bytes, size_bytes - old.size_bytes).map_err(over_quota)?;
            }
            (old.id, old.created_ms)
        }
        None => {
            quota.admit_pin(&usage, size_bytes, true).map_err(over_quota)?;
            let next_ms = claims.iter().map(|old| old.created_ms + 1).max().unwrap_or(0);
            (ClaimId(head.revision + 1), next_ms.max(ctx.clock.wall_ms()))
        }
    };
    let claim = UserClaim { user, cid, name, id, metadata, created_ms, size_bytes };
    write_own_records(ctx, TableId::USER_CLAIMS, vec![accounts::put(claim.key(), &claim)]).await
}

pub(crate) async fn standalone_pin_add(
    ctx: &Context,
    mut request: PinAddRequest,
    caller: Caller,
) -> Result<PinInfo, Failure> {
    let replicas = request.replicas_max.or(request.replicas_min);
    let is_new = request.replaces.as_ref().is_none_or(|old| old.expected.is_none());
    request.metadata = own_remote_marks(ctx, request.metadata, request.direct, is_new, replicas)?;
    let change = Change::pinned(&request.cid, &request.name);
    let dropped = standalone_dropped(ctx, &request, caller).await?;
    let pin = match caller.principal.user() {
        Some(user) => user_pin_add(ctx, request, user).await?,
        None => own_pin_add(ctx, request).await?,
    };
    note_change(ctx, caller, change);
    Ok(PinInfo { dropped, ..pin })
}

async fn user_pin_add(
    ctx: &Context,
    request: PinAddRequest,
    user: UserId,
) -> Result<PinInfo, Failure> {
    let PinAddRequest { cid, name, metadata, replicas_min, replicas_max, .. } = request;
    let ends = request.expires_in_ms.or(request.expires_ms).is_some();
    check_own(&name, &metadata, replicas_max.or(replicas_min), ends, &request.constraint)?;
    check_pinnable(&cid)?;
    check_not_denied(ctx, &cid)?;
    // Before anything is fetched for a user who has no room for it.
    let claims = user_claims(ctx, &prefix(user, Some(&cid)))?;
    if claims.iter().all(|old| old.name != name) {
        let usage = standalone_usage(ctx, user)?;
        standalone_quota(ctx, user)?.admit_pin(&usage, 0, true).map_err(over_quota)?;
    }
    let _whole = fetch_whole(ctx, &direct::scope(&cid, request.direct).into(), &metadata).await?;
    let metadata = direct::marked(metadata, request.direct);
    write_user_claim(ctx, user, cid.clone(), name, metadata).await?;
    user_pin(ctx, &cid, Visibility::Only(user)).await
}

pub(crate) async fn standalone_pin_rm(
    ctx: &Context,
    request: PinRmRequest,
    caller: Caller,
) -> Result<PinRemoved, Failure> {
    let which = match request.name.clone() {
        _ if request.all => Which::All,
        Some(name) => Which::Named(name),
        None => Which::Only,
    };
    let removed = remove_standalone_pin(ctx, request, caller).await?;
    note_change(ctx, caller, Change::unpinned(&removed.cid, &which));
    Ok(removed)
}

async fn remove_standalone_pin(
    ctx: &Context,
    request: PinRmRequest,
    caller: Caller,
) -> Result<PinRemoved, Failure> {
    let (cid, visibility) = (request.cid.clone(), caller.principal.visibility());
    if request.all {
        caller.check_scope(Right::EndAllClaims.scope(), Right::EndAllClaims.words())?;
        let claims = visible_user_claims(ctx, Some(&cid), visibility)?;
        remove_user_claims(ctx, &claims).await?;
        return match own_pin_rm(ctx, request).await {
            Err(error) if error.code == Code::NotFound && !claims.is_empty() => {
                Ok(PinRemoved { cid, index: 0, claims_left: 0 })
            }
            removed => removed,
        };
    }
    if let Some(user) = caller.principal.user() {
        let mut claims = user_claims(ctx, &prefix(user, Some(&cid)))?;
        claims.retain(|claim| request.name.as_ref().is_none_or(|name| *name == claim.name));
        claims.retain(|claim| request.id.is_none_or(|id| id == claim.id));
        if claims.is_empty() {
            return Err(not_pinned(&cid));
        }
        if claims.len() > 1 {
            let names = claims.into_iter().take(limits::CLAIMS_SHOWN_MAX).map(|it| it.name);
            return Err(refusal_failure(&Refusal::SeveralClaims { cid, names: names.collect() }));
        }
        remove_user_claims(ctx, &claims).await?;
    } else {
        own_pin_rm(ctx, request).await?;
    }
    let claims_left = visible_user_claims(ctx, Some(&cid), visibility)?.len() as u64;
    Ok(PinRemoved { cid, index: 0, claims_left })
}

/// On a standalone node: records a change by a named token, in memory.
pub fn note_change(ctx: &Context, caller: Caller, change: Change) {
    if let Some(author) = ctx.author(caller) {
        let entry = change.entry(author, ctx.clock.wall_ms());
        ctx.own_activity.write(|activity| activity.push(entry));
    }
}

/// A namespace that this node wrote while it was standalone.
pub fn own_files(ctx: &Context, owner: Owner) -> Result<Namespace, Failure> {
    ctx.records.files(&files::key(owner)).map_err(|reason| failure(Code::Corrupt, reason))
}

/// Looks at the users and tokens that this node had, or has, as a standalone node.
pub fn own_accounts<R>(ctx: &Context, look: impl FnOnce(Accounts<'_>) -> R) -> R {
    ctx.records.read(|records| look(Accounts(records)))
}

fn has_users_to_pass_on(ctx: &Context) -> bool {
    ctx.cluster.as_ref().is_some_and(|cluster| cluster.node == FOUNDER)
        && ctx.records.read(|records| records.head(TableId::ACCOUNTS).bytes > 0)
}

/// Reserves the numbers of this node's users in the cluster that it has created; whether that inherits them.
pub async fn reserve_own_users(ctx: &Context) -> Result<bool, Failure> {
    if !has_users_to_pass_on(ctx) {
        return Ok(false);
    }
    let _exclusive = ctx.accounts_lock.lock().await;
    if read_records(ctx, |records| Accounts(records).is_unused()).await? {
        let writes = own_accounts(ctx, |own| own.reserve_in_new_cluster());
        commit_rows(ctx, TableId::ACCOUNTS, writes).await?;
    }
    read_records(ctx, |records| Accounts(records).is_inherited()).await
}

pub async fn commit_rows(ctx: &Context, table: TableId, writes: Vec<Write>) -> Result<(), Failure> {
    for some in writes.chunks(MOVED_AT_ONCE) {
        write_records(ctx, table, some.to_vec(), ctx.local_caller()).await?;
    }
    Ok(())
}
