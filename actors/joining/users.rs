//! What becomes of a standalone node's users in a cluster. One that the node creates inherits them. One that it joins
//! has users of its own, and gets only their content.
//!
//! Each row is removed here after the cluster has it, so every step can be repeated.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::Label;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::access::Principal;
use ipfs_kit_core::accounts::standalone::{UserClaim, prefix};
use ipfs_kit_core::accounts::{self, Accounts, ApiToken, Quota, User};
use ipfs_kit_core::claim::UserId;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::TokenId;
use ipfs_kit_core::ops::{Line, PinsAddRequest};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_files::import::pass_on_files;
use ipfs_kit_handlers::here::keep_present;
use ipfs_kit_handlers::many_pins::pins_add;
use ipfs_kit_handlers::own_pins::hold;
use ipfs_kit_handlers::records::{read_records, write_own_records};
use ipfs_kit_handlers::user_claims::{
    MOVED_AT_ONCE, commit_rows, own_accounts, remove_user_claims, reserve_own_users, user_claims,
};
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::request::request_of;

/// Moves this node's users, tokens and claims into its cluster, or only the claims.
pub(crate) async fn bring_users(ctx: &Context, cluster: &Cluster) -> Result<(), Failure> {
    if reserve_own_users(ctx).await? {
        pass_on_tokens(ctx, None).await?;
        pass_on_audit_log(ctx).await?;
        let mut passed_on = Ok(());
        for user in own_accounts(ctx, |own| own.users()) {
            passed_on = passed_on.and(pass_on_user(ctx, cluster, user).await);
        }
        passed_on?;
    }
    dissolve_own_users(ctx).await
}

async fn pass_on_tokens(ctx: &Context, user: Option<UserId>) -> Result<(), Failure> {
    let mut tokens: Vec<ApiToken> = own_accounts(ctx, |own| own.tokens());
    tokens.retain(|token| token.user == user);
    if tokens.is_empty() {
        return Ok(());
    }
    let added: Vec<Write> = tokens.iter().map(accounts::put_token).collect();
    let removed: Vec<Write> = tokens.iter().map(accounts::revoke).collect();
    commit_rows(ctx, TableId::ACCOUNTS, added).await?;
    write_own_records(ctx, TableId::ACCOUNTS, removed).await
}

async fn pass_on_audit_log(ctx: &Context) -> Result<(), Failure> {
    let writes: Vec<Write> = ctx.records.read(|records| {
        let rows = records.after(TableId::AUDIT, "");
        // The dash sorts them before the cluster's own entries.
        rows.map(|row| Write {
            key: format!("-{}", row.key),
            value: Some(row.value.clone()),
            expected: None,
        })
        .collect()
    });
    commit_rows(ctx, TableId::AUDIT, writes).await?;
    clear_own_table(ctx, TableId::AUDIT).await
}

/// The quota and the tokens come last: what the user has already must not be refused, or changed meanwhile.
async fn pass_on_user(ctx: &Context, cluster: &Cluster, user: User) -> Result<(), Failure> {
    let id = user.id;
    if read_records(ctx, |records| Accounts(records).user(id).is_none()).await? {
        let unlimited = User { quota: Quota::default(), ..user.clone() };
        commit_rows(ctx, TableId::ACCOUNTS, vec![accounts::put_user(&unlimited)]).await?;
    }
    let principal = Principal::Token { id: TokenId([0; 8]), user: Some(id), scopes: 0 };
    let caller = Caller { principal, ..ctx.local_caller() };
    let claims = user_claims(ctx, &prefix(id, None))?;
    for some in claims.chunks(MOVED_AT_ONCE) {
        pass_on_claims(ctx, cluster, some, caller).await?;
    }
    pass_on_files(ctx, caller).await?;
    commit_rows(ctx, TableId::ACCOUNTS, vec![accounts::put_user(&user)]).await?;
    pass_on_tokens(ctx, Some(id)).await?;
    write_own_records(ctx, TableId::ACCOUNTS, vec![accounts::remove_user(id)]).await
}

async fn pass_on_claims(
    ctx: &Context,
    cluster: &Cluster,
    claims: &[UserClaim],
    caller: Caller,
) -> Result<(), Failure> {
    let (mut roots, mut pins) = (Vec::new(), Vec::new());
    for claim in claims {
        let UserClaim { cid, name, metadata, created_ms, .. } = claim.clone();
        roots.push((cid.clone(), direct::is_direct(&metadata)));
        pins.push(request_of(ctx, cluster, cid, Label { name, metadata, created_ms }).await);
    }
    // The blocks stay until there are replicas.
    keep_present(ctx, roots).await?;
    // Not forwarded: without a token, another member would make them the cluster's claims.
    let added = pins_add(ctx, PinsAddRequest { pins }, caller).await?;
    let (mut taken, mut result) = (Vec::new(), Ok(()));
    for (claim, line) in claims.iter().zip(added.items) {
        match line {
            Line::Done(_) => taken.push(claim.clone()),
            // It becomes an own pin of this node, rather than locking the user out.
            Line::Failed { error } if error.code == Code::Denied => {}
            Line::Failed { error } => result = Err(error),
        }
    }
    remove_user_claims(ctx, &taken).await?;
    result
}

/// Makes the users' claims this node's own pins, which the cluster then takes over, and forgets the users.
async fn dissolve_own_users(ctx: &Context) -> Result<(), Failure> {
    for claim in user_claims(ctx, "")? {
        let guard = ctx.guards.guard(claim.cid.to_cid());
        let recursive = ctx.holdings.first_complete(vec![claim.cid.clone()]).await;
        if recursive.map_err(|reason| failure(Code::Busy, reason))?.is_none() {
            hold(ctx, guard.whole(), claim.name, claim.metadata).await?;
        }
    }
    let (users, tokens) = own_accounts(ctx, |own| (own.users().len(), own.tokens().len()));
    if users + tokens > 0 {
        tracing::warn!(
            users,
            tokens,
            "this node has joined a cluster, so its users and named tokens are removed; their pins become the \
             cluster's, and their files move to /imported"
        );
    }
    for table in [TableId::USER_CLAIMS, TableId::ACCOUNTS, TableId::AUDIT] {
        clear_own_table(ctx, table).await?;
    }
    Ok(())
}

async fn clear_own_table(ctx: &Context, table: TableId) -> Result<(), Failure> {
    let rows: Vec<Write> = ctx.records.keys(table).into_iter().map(accounts::remove).collect();
    if rows.is_empty() { Ok(()) } else { write_own_records(ctx, table, rows).await }
}
