//! What becomes of a standalone node's users in a cluster. One that the node creates inherits them. One that it joins
//! has users of its own, and gets only their content.
//!
//! Each row is removed here after the cluster has it, so every step can be repeated.

use std::collections::BTreeSet;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::access::Principal;
use ipfs_kit_core::accounts::{self, Accounts, Quota, User};
use ipfs_kit_core::claim::{Claim, Owner, UserId};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, TokenId};
use ipfs_kit_core::records::{Records, TableId, Write};
use ipfs_kit_files::import::pass_on_files;
use ipfs_kit_handlers::here::keep_present;
use ipfs_kit_handlers::joining::{
    commit_former, former_accounts, former_rows, remove_former_rows, reserve_own_users,
};
use ipfs_kit_handlers::offers::offer_once;
use ipfs_kit_handlers::records::{read_records, write_records};
use ipfs_kit_handlers::{Caller, Context};

use crate::claims::add_pins;
use crate::former::{MOVED_AT_ONCE, expire, label_of, offer_key, release};
use crate::request::request_of;

/// Moves this node's users, tokens and claims into its cluster, or only the claims.
pub(crate) async fn bring_users(ctx: &Context, cluster: &Cluster) -> Result<(), Failure> {
    if reserve_own_users(ctx).await? {
        pass_on_tokens(ctx, None).await?;
        pass_on_audit_log(ctx).await?;
        expire(ctx).await?;
        let mut passed_on = Ok(());
        for user in former_accounts(ctx, |own| own.users()) {
            passed_on = passed_on.and(pass_on_user(ctx, cluster, user).await);
        }
        passed_on?;
    }
    dissolve_own_users(ctx).await
}

async fn pass_on_tokens(ctx: &Context, user: Option<UserId>) -> Result<(), Failure> {
    for token in former_accounts(ctx, |own| own.tokens()) {
        if token.user == user {
            offer_row(ctx, accounts::put_token(&token)).await?;
            remove_row(ctx, accounts::revoke(&token)).await?;
        }
    }
    Ok(())
}

async fn offer_row(ctx: &Context, write: Write) -> Result<(), Failure> {
    let key = format!("account/{}", write.key);
    offer_once(ctx, &key, |caller| write_records(ctx, TableId::ACCOUNTS, vec![write], caller)).await
}

async fn remove_row(ctx: &Context, removal: Write) -> Result<(), Failure> {
    let op = Op::WriteRecords { table: TableId::ACCOUNTS, writes: vec![removal] };
    commit_former(ctx, vec![op]).await
}

async fn pass_on_audit_log(ctx: &Context) -> Result<(), Failure> {
    let rows = former_rows(ctx, TableId::AUDIT);
    // The dash sorts them before the cluster's own entries.
    let writes = rows.iter().map(|row| Write {
        key: format!("-{}", row.key),
        value: Some(row.value.clone()),
        expected: None,
    });
    let writes: Vec<Write> = writes.collect();
    for some in writes.chunks(MOVED_AT_ONCE) {
        write_records(ctx, TableId::AUDIT, some.to_vec(), ctx.local_caller()).await?;
    }
    remove_former_rows(ctx, &rows).await
}

/// The quota and the tokens come last: what the user has already must not be refused, or changed meanwhile.
async fn pass_on_user(ctx: &Context, cluster: &Cluster, user: User) -> Result<(), Failure> {
    let id = user.id;
    let key = accounts::put_user(&user).key;
    let row = |it: Records<'_>| it.get(TableId::ACCOUNTS, &key).map(|row| row.revision);
    if read_records(ctx, row).await?.is_none() {
        offer_row(ctx, accounts::put_user(&User { quota: Quota::default(), ..user.clone() }))
            .await?;
    }
    let expected @ Some(_) = read_records(ctx, row).await? else {
        // An operator has removed the user since.
        return remove_row(ctx, accounts::remove_user(id)).await;
    };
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
    // A quota that an operator has set meanwhile stays.
    if read_records(ctx, |it| Accounts(it).user(id).is_none_or(|it| it.quota == Quota::default()))
        .await?
    {
        let limited = vec![Write { expected, ..accounts::put_user(&user) }];
        let send = |caller| write_records(ctx, TableId::ACCOUNTS, limited, caller);
        offer_once(ctx, &format!("quota/{key}"), send).await?;
    }
    pass_on_tokens(ctx, Some(id)).await?;
    remove_row(ctx, accounts::remove_user(id)).await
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
        let pin = request_of(ctx, cluster, cid.clone(), label_of(ctx, claim)).await;
        pins.push((Some(offer_key(cid, claim)), pin));
    }
    // The blocks stay until there are replicas.
    keep_present(ctx, roots).await?;
    let added = add_pins(ctx, pins, caller).await?;
    let (mut taken, mut result) = (Vec::new(), Ok(()));
    for (claim, line) in claims.iter().zip(added) {
        match line {
            Ok(()) => taken.push(claim.clone()),
            // It becomes an own pin of this node, rather than locking the user out.
            Err(error) if error.code == Code::Denied => {}
            Err(error) => result = Err(error),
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
