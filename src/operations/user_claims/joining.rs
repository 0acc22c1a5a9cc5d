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
use ipfs_kit_core::id::{NodeId, TokenId};
use ipfs_kit_core::ops::{Line, PinsAddRequest};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::records::{TableId, Write};

use crate::{Caller, Operations, failure};

/// The member that created its cluster.
const FOUNDER: NodeId = NodeId(1);
/// Claims or rows in one request.
const MOVED_AT_ONCE: usize = 256;

impl Operations {
    /// Looks at the users and tokens that this node had, or has, as a standalone node.
    pub(crate) fn own_accounts<R>(&self, look: impl FnOnce(Accounts<'_>) -> R) -> R {
        self.parts.records.read(|records| look(Accounts(records)))
    }

    fn has_users_to_pass_on(&self) -> bool {
        self.parts.cluster.as_ref().is_some_and(|cluster| cluster.node == FOUNDER)
            && self.parts.records.read(|records| records.head(TableId::ACCOUNTS).bytes > 0)
    }

    /// Reserves the numbers of this node's users in the cluster that it has created; whether that inherits them.
    pub(crate) async fn reserve_own_users(&self) -> Result<bool, Failure> {
        if !self.has_users_to_pass_on() {
            return Ok(false);
        }
        let _exclusive = self.accounts_lock.lock().await;
        if self.read_records(|records| Accounts(records).is_unused()).await? {
            let writes = self.own_accounts(|own| own.reserve_in_new_cluster());
            self.commit_rows(TableId::ACCOUNTS, writes).await?;
        }
        self.read_records(|records| Accounts(records).is_inherited()).await
    }

    /// Moves this node's users, tokens and claims into its cluster, or only the claims.
    pub(crate) async fn bring_users(&self, cluster: &Cluster) -> Result<(), Failure> {
        if self.reserve_own_users().await? {
            self.pass_on_tokens(None).await?;
            self.pass_on_audit_log().await?;
            let mut passed_on = Ok(());
            for user in self.own_accounts(|own| own.users()) {
                passed_on = passed_on.and(self.pass_on_user(cluster, user).await);
            }
            passed_on?;
        }
        self.dissolve_own_users().await
    }

    async fn commit_rows(&self, table: TableId, writes: Vec<Write>) -> Result<(), Failure> {
        for some in writes.chunks(MOVED_AT_ONCE) {
            self.write_records(table, some.to_vec(), self.local_caller()).await?;
        }
        Ok(())
    }

    async fn pass_on_tokens(&self, user: Option<UserId>) -> Result<(), Failure> {
        let mut tokens: Vec<ApiToken> = self.own_accounts(|own| own.tokens());
        tokens.retain(|token| token.user == user);
        if tokens.is_empty() {
            return Ok(());
        }
        let added: Vec<Write> = tokens.iter().map(accounts::put_token).collect();
        let removed: Vec<Write> = tokens.iter().map(accounts::revoke).collect();
        self.commit_rows(TableId::ACCOUNTS, added).await?;
        self.write_own_records(TableId::ACCOUNTS, removed).await
    }

    async fn pass_on_audit_log(&self) -> Result<(), Failure> {
        let writes: Vec<Write> = self.parts.records.read(|records| {
            let rows = records.after(TableId::AUDIT, "");
            // The dash sorts them before the cluster's own entries.
            rows.map(|row| Write {
                key: format!("-{}", row.key),
                value: Some(row.value.clone()),
                expected: None,
            })
            .collect()
        });
        self.commit_rows(TableId::AUDIT, writes).await?;
        self.clear_own_table(TableId::AUDIT).await
    }

    /// The quota and the tokens come last: what the user has already must not be refused, or changed meanwhile.
    async fn pass_on_user(&self, cluster: &Cluster, user: User) -> Result<(), Failure> {
        let id = user.id;
        if self.read_records(|records| Accounts(records).user(id).is_none()).await? {
            let unlimited = User { quota: Quota::default(), ..user.clone() };
            self.commit_rows(TableId::ACCOUNTS, vec![accounts::put_user(&unlimited)]).await?;
        }
        let principal = Principal::Token { id: TokenId([0; 8]), user: Some(id), scopes: 0 };
        let caller = Caller { principal, ..self.local_caller() };
        let claims = self.user_claims(&prefix(id, None))?;
        for some in claims.chunks(MOVED_AT_ONCE) {
            self.pass_on_claims(cluster, some, caller).await?;
        }
        self.pass_on_files(caller).await?;
        self.commit_rows(TableId::ACCOUNTS, vec![accounts::put_user(&user)]).await?;
        self.pass_on_tokens(Some(id)).await?;
        self.write_own_records(TableId::ACCOUNTS, vec![accounts::remove_user(id)]).await
    }

    async fn pass_on_claims(
        &self,
        cluster: &Cluster,
        claims: &[UserClaim],
        caller: Caller,
    ) -> Result<(), Failure> {
        let (mut roots, mut pins) = (Vec::new(), Vec::new());
        for claim in claims {
            let UserClaim { cid, name, metadata, created_ms, .. } = claim.clone();
            roots.push((cid.clone(), direct::is_direct(&metadata)));
            pins.push(self.request_of(cluster, cid, Label { name, metadata, created_ms }).await);
        }
        // The blocks stay until there are replicas.
        self.keep_present(roots).await?;
        // Not forwarded: without a token, another member would make them the cluster's claims.
        let added = self.pins_add(PinsAddRequest { pins }, caller).await?;
        let (mut taken, mut result) = (Vec::new(), Ok(()));
        for (claim, line) in claims.iter().zip(added.items) {
            match line {
                Line::Done(_) => taken.push(claim.clone()),
                // It becomes an own pin of this node, rather than locking the user out.
                Line::Failed { error } if error.code == Code::Denied => {}
                Line::Failed { error } => result = Err(error),
            }
        }
        self.remove_user_claims(&taken).await?;
        result
    }

    /// Makes the users' claims this node's own pins, which the cluster then takes over, and forgets the users.
    async fn dissolve_own_users(&self) -> Result<(), Failure> {
        for claim in self.user_claims("")? {
            let guard = self.parts.guards.guard(claim.cid.to_cid());
            let recursive = self.parts.holdings.first_complete(vec![claim.cid.clone()]).await;
            if recursive.map_err(|reason| failure(Code::Busy, reason))?.is_none() {
                self.hold(guard.whole(), claim.name, claim.metadata).await?;
            }
        }
        let (users, tokens) = self.own_accounts(|own| (own.users().len(), own.tokens().len()));
        if users + tokens > 0 {
            tracing::warn!(
                users,
                tokens,
                "this node has joined a cluster, so its users and named tokens are removed; their pins become the \
                 cluster's, and their files move to /imported"
            );
        }
        for table in [TableId::USER_CLAIMS, TableId::ACCOUNTS, TableId::AUDIT] {
            self.clear_own_table(table).await?;
        }
        Ok(())
    }

    async fn clear_own_table(&self, table: TableId) -> Result<(), Failure> {
        let rows: Vec<Write> =
            self.parts.records.keys(table).into_iter().map(accounts::remove).collect();
        if rows.is_empty() { Ok(()) } else { self.write_own_records(table, rows).await }
    }
}
