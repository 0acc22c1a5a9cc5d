//! What becomes of a standalone node's users in a cluster. One that the node creates inherits them. One that it joins
//! has users of its own, and gets only their content.
//!
//! Each row is removed here after the cluster has it, so every step can be repeated.

use std::collections::BTreeSet;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::access::Principal;
use ipfs_kit_core::accounts::{self, Accounts, ApiToken, Quota, User};
use ipfs_kit_core::claim::{Claim, Owner, UserId};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, TokenId};
use ipfs_kit_core::ops::{Line, PinsAddRequest};
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_files::import::pass_on_files;
use ipfs_kit_handlers::here::keep_present;
use ipfs_kit_handlers::joining::{
    commit_former, former_accounts, former_rows, remove_former_rows, reserve_own_users,
};
use ipfs_kit_handlers::many_pins::pins_add;
use ipfs_kit_handlers::records::{read_records, write_records};
use ipfs_kit_handlers::{Caller, Context};

use crate::former::{MOVED_AT_ONCE, label_of, release};
use crate::request::request_of;

/// Moves this node's users, tokens and claims into its cluster, or only the claims.
pub(crate) async fn bring_users(ctx: &Context, cluster: &Cluster) -> Result<(), Failure> {
    if reserve_own_users(ctx).await? {
        pass_on_tokens(ctx, None).await?;
        pass_on_audit_log(ctx).await?;
        let mut passed_on = Ok(());
        for user in former_accounts(ctx, |own| own.users()) {
            passed_on = passed_on.and(pass_on_user(ctx, cluster, user).await);
        }
        passed_on?;
    }
    dissolve_own_users(ctx).await
}

async fn pass_on_tokens(ctx: &Context, user: Option<UserId>) -> Result<(), Failure> {
    let mut tokens: Vec<ApiToken> = former_accounts(ctx, |own| own.tokens());
    tokens.retain(|token| token.user == user);
    if tokens.is_empty() {
        return Ok(());
    }
    let added: Vec<Write> = tokens.iter().map(accounts::put_token).collect();
    let removed: Vec<Write> = tokens.iter().map(accounts::revoke).collect();
    commit_rows(ctx, TableId::ACCOUNTS, added).await?;
    commit_former(ctx, vec![Op::WriteRecords { table: TableId::ACCOUNTS, writes: removed }]).await
}

async fn pass_on_audit_log(ctx: &Context) -> Result<(), Failure> {
    let rows = former_rows(ctx, TableId::AUDIT);
    // The dash sorts them before the cluster's own entries.
    let writes = rows.iter().map(|row| Write {
        key: format!("-{}", row.key),
        value: Some(row.value.clone()),
        expected: None,
    });
    commit_rows(ctx, TableId::AUDIT, writes.collect()).await?;
    remove_former_rows(ctx, &rows).await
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
    let claims = ctx.former_state(|state| {
        let roots: BTreeSet<Cid> = state.roots_of(Owner::User(id)).collect();
        let claims = roots
            .into_iter()
            .flat_map(|root| state.claims(&root).into_iter().map(move |it| (root.clone(), it)));
        claims.filter(|(_, claim)| claim.owner == Owner::User(id)).collect::<Vec<_>>()
    });
    let mut claims = claims.unwrap_or_default();
    claims.sort_by_key(|(_, claim)| claim.id);
    for some in claims.chunks(MOVED_AT_ONCE) {
        pass_on_claims(ctx, cluster, some, caller).await?;
    }
    pass_on_files(ctx, caller).await?;
    commit_rows(ctx, TableId::ACCOUNTS, vec![accounts::put_user(&user)]).await?;
    pass_on_tokens(ctx, Some(id)).await?;
    commit_former(
        ctx,
        vec![Op::WriteRecords {
            table: TableId::ACCOUNTS,
            writes: vec![accounts::remove_user(id)],
        }],
    )
    .await
}

async fn pass_on_claims(
    ctx: &Context,
    cluster: &Cluster,
    claims: &[(Cid, Claim)],
    caller: Caller,
) -> Result<(), Failure> {
    let (mut roots, mut pins) = (Vec::new(), Vec::new());
    for (cid, claim) in claims {
        roots.push((cid.clone(), claim.is_direct()));
        pins.push(request_of(ctx, cluster, cid.clone(), label_of(ctx, claim)).await);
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
    release(ctx, taken).await?;
    result
}

/// Forgets the users, so that the cluster takes over their claims.
async fn dissolve_own_users(ctx: &Context) -> Result<(), Failure> {
    let (users, tokens) = former_accounts(ctx, |own| (own.users().len(), own.tokens().len()));
    if users + tokens > 0 {
        tracing::warn!(
            users,
            tokens,
            "this node has joined a cluster, so its users and named tokens are removed; their pins become the \
             cluster's, and their files move to /imported"
        );
    }
    remove_former_rows(
        ctx,
        &[TableId::ACCOUNTS, TableId::AUDIT].map(|table| former_rows(ctx, table)).concat(),
    )
    .await
}

async fn commit_rows(ctx: &Context, table: TableId, writes: Vec<Write>) -> Result<(), Failure> {
    for some in writes.chunks(MOVED_AT_ONCE) {
        write_records(ctx, table, some.to_vec(), ctx.local_caller()).await?;
    }
    Ok(())
}
