//! Managing named users and API tokens.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::service::Service;
use ipfs_kit_content::cid::empty_directory;
use ipfs_kit_core::access::Secret;
use ipfs_kit_core::accounts::{self, Accounts, ApiToken, NotAdded, Quota, QuotaUsage, User};
use ipfs_kit_core::claim::UserId;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{
    self, ApiTokenCreateRequest, ApiTokenCreated, ApiTokenInfo, ApiTokenList, ApiTokenRequest,
    ApiTokenStoreRequest, Handles, Nothing, UserInfo, UserList, UserRequest, UserRmRequest,
};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::rights::Right;
use ipfs_kit_handlers::joining::{former_accounts, reserve_own_users};
use ipfs_kit_handlers::private::until_received;
use ipfs_kit_handlers::quotas::measure_for;
use ipfs_kit_handlers::records::{read_records, write_records};
use ipfs_kit_handlers::waiting::check_level;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Users;

fn not_added(error: NotAdded) -> Failure {
    let (code, hint) = match error {
        NotAdded::Name => (Code::Usage, "choose another name"),
        NotAdded::Taken(_) => {
            (Code::Conflict, "choose another name, or remove the one that has it")
        }
        NotAdded::Full => (Code::TooLarge, "remove unused ones; expired tokens count too"),
    };
    failure(code, error.to_string()).hint(hint)
}

pub(crate) fn user_named(accounts: Accounts<'_>, name: &str) -> Result<User, Failure> {
    accounts.users().into_iter().find(|user| user.name == name).ok_or_else(|| {
        failure(Code::NotFound, format!("there is no user {name:?}"))
            .hint("`user.ls` lists the users")
    })
}

fn token_info(accounts: Accounts<'_>, token: ApiToken) -> ApiTokenInfo {
    let ApiToken { name, user, scopes, created_ms, expires_ms, .. } = token;
    let user = user.map(|id| accounts.user(id).map_or_else(|| id.to_string(), |it| it.name));
    ApiTokenInfo { name, user, scopes, created_ms, expires_ms }
}

/// In a cluster, only a master's clients manage users. The `admin` scope was checked with the operation.
pub(crate) fn check_administrator(ctx: &Context, caller: Caller) -> Result<(), Failure> {
    ctx.check_right(Right::ManageUsers, caller)
}

async fn check_may_change_accounts(ctx: &Context, caller: Caller) -> Result<(), Failure> {
    check_administrator(ctx, caller)?;
    // Before a new user can take the number of one that this node had when it created the cluster.
    reserve_own_users(ctx).await?;
    check_level(ctx, Feature::Users, "named users and tokens").await
}

/// A new quota could refuse the rest of an inherited user's pins. One that is set already may be corrected.
fn check_handed_over(user: &User, unmoved: &[User]) -> Result<(), Failure> {
    if unmoved.iter().any(|own| *user == User { quota: Quota::default(), ..own.clone() }) {
        let message = format!("the content of {} is still moving into the cluster", user.name);
        return Err(failure(Code::Busy, message).hint("nothing was changed; try again later"));
    }
    Ok(())
}

async fn read_accounts<R>(
    ctx: &Context,
    look: impl FnOnce(Accounts<'_>) -> R,
) -> Result<R, Failure> {
    read_records(ctx, |records| look(Accounts(records))).await
}

fn usage_of(ctx: &Context, user: UserId) -> QuotaUsage {
    ctx.consensus().state.read(|state| state.quota_usage(user))
}

fn user_info(ctx: &Context, user: User) -> Result<UserInfo, Failure> {
    let User { id, name, quota, created_ms } = user;
    Ok(UserInfo { id, name, created_ms, quota, usage: usage_of(ctx, id) })
}

fn has_files(ctx: &Context, user: UserId) -> bool {
    ctx.consensus().state.read(|state| {
        state.files_root(user).is_some_and(|root| empty_directory(&root.to_cid()).is_none())
    })
}

/// The tokens go first and the user's row last, so that an interrupted removal can be repeated.
async fn remove_user(ctx: &Context, user: UserId, caller: Caller) -> Result<(), Failure> {
    // The first command may revoke the caller's own token.
    let caller = Caller { credential: None, ..caller.anew() };
    while read_accounts(ctx, |accounts| accounts.user(user).is_some()).await? {
        ctx.submit_to_see(Op::RemoveUser { user }, caller).await?;
    }
    Ok(())
}

impl Handles<ops::UserAdd, Caller> for Users {
    async fn handle(&self, request: UserRequest, caller: Caller) -> Result<UserInfo, Failure> {
        check_may_change_accounts(&self.ctx, caller).await?;
        let _exclusive = self.lock.lock().await;
        let now_ms = self.ctx.clock.wall_ms();
        let added =
            read_accounts(&self.ctx, |it| it.add_user(request.name, request.quota, now_ms)).await;
        let (user, writes) = added?.map_err(not_added)?;
        write_records(&self.ctx, TableId::ACCOUNTS, writes, caller.anew()).await?;
        user_info(&self.ctx, user)
    }
}

impl Handles<ops::UserQuota, Caller> for Users {
    async fn handle(&self, request: UserRequest, caller: Caller) -> Result<UserInfo, Failure> {
        check_may_change_accounts(&self.ctx, caller).await?;
        let _exclusive = self.lock.lock().await;
        let unmoved = former_accounts(&self.ctx, |own| own.users());
        let change = |accounts: Accounts<'_>| {
            let user = user_named(accounts, &request.name)?;
            check_handed_over(&user, &unmoved)?;
            let user = User { quota: request.quota, ..user };
            Ok::<_, Failure>((accounts.change_user(&user), user))
        };
        let (write, user) = read_accounts(&self.ctx, change).await??;
        write_records(&self.ctx, TableId::ACCOUNTS, vec![write], caller.anew()).await?;
        measure_for(&self.ctx, user.id, None).await;
        user_info(&self.ctx, user)
    }
}

impl Handles<ops::UserRm, Caller> for Users {
    async fn handle(&self, request: UserRmRequest, caller: Caller) -> Result<UserInfo, Failure> {
        check_may_change_accounts(&self.ctx, caller).await?;
        let user =
            read_accounts(&self.ctx, |accounts| user_named(accounts, &request.name)).await??;
        let info = user_info(&self.ctx, user)?;
        if !request.purge && (info.usage.pins > 0 || has_files(&self.ctx, info.id)) {
            let message = format!("the user {} still has pins or mutable files", info.name);
            return Err(failure(Code::Conflict, message)
                .hint("nothing was changed; use the purge option to remove them with the user"));
        }
        remove_user(&self.ctx, info.id, caller).await?;
        Ok(info)
    }
}

impl Handles<ops::UserLs, Caller> for Users {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<UserList, Failure> {
        check_administrator(&self.ctx, caller)?;
        let mut users = read_accounts(&self.ctx, |accounts| accounts.users()).await?;
        users.sort_by(|one, next| one.name.cmp(&next.name));
        let items =
            users.into_iter().map(|user| user_info(&self.ctx, user)).collect::<Result<_, _>>()?;
        Ok(UserList { items })
    }
}

impl Handles<ops::ApiTokenCreate, Caller> for Users {
    async fn handle(
        &self,
        request: ApiTokenCreateRequest,
        caller: Caller,
    ) -> Result<ApiTokenCreated, Failure> {
        let mut secret = Secret([0; 32]);
        self.ctx.entropy.fill(&mut secret.0);
        let hash = secret.hash();
        let stored = ApiTokenStoreRequest { token: request, hash: hex::encode(hash) };
        let info = self.ctx.ask_for::<ops::ApiTokenStore>(stored, caller).await?;
        // So that it works here as soon as the caller has it.
        let id = accounts::token_id(&hash);
        until_received(|| self.ctx.known_accounts(|it| it.token(id).is_some())).await;
        Ok(ApiTokenCreated { token: secret.reveal(), info })
    }
}

impl Handles<ops::ApiTokenStore, Caller> for Users {
    async fn handle(
        &self,
        request: ApiTokenStoreRequest,
        caller: Caller,
    ) -> Result<ApiTokenInfo, Failure> {
        check_may_change_accounts(&self.ctx, caller).await?;
        let ApiTokenCreateRequest { name, user, scopes, expires_in_ms } = request.token;
        if scopes.is_empty() {
            return Err(failure(Code::Usage, "a token needs at least one scope".into())
                .hint("choose from read, pin, files, tasks, nodes and admin"));
        }
        let mut hash = [0; 32];
        hex::decode_to_slice(&request.hash, &mut hash)
            .map_err(|_| failure(Code::Usage, "the hash must be 64 hexadecimal digits".into()))?;
        let created_ms = self.ctx.clock.wall_ms();
        let expires_ms = expires_in_ms.map(|ttl_ms| created_ms.saturating_add(ttl_ms));
        let _exclusive = self.lock.lock().await;
        let plan = |accounts: Accounts<'_>| {
            // A request that is repeated after a change of leader may have taken effect already.
            if let Some(same) = accounts.token(accounts::token_id(&hash)) {
                return Ok((token_info(accounts, same), Vec::new()));
            }
            let user = user.map(|name| user_named(accounts, &name)).transpose()?.map(|it| it.id);
            let token = ApiToken { name, hash, user, scopes, created_ms, expires_ms };
            let writes = accounts.add_token(&token).map_err(not_added)?;
            Ok::<_, Failure>((token_info(accounts, token), writes))
        };
        let (info, writes) = read_accounts(&self.ctx, plan).await??;
        write_records(&self.ctx, TableId::ACCOUNTS, writes, caller.anew()).await?;
        Ok(info)
    }
}

impl Handles<ops::ApiTokenRevoke, Caller> for Users {
    async fn handle(
        &self,
        request: ApiTokenRequest,
        caller: Caller,
    ) -> Result<ApiTokenInfo, Failure> {
        check_administrator(&self.ctx, caller)?;
        let find = |accounts: Accounts<'_>| {
            let token = accounts.tokens().into_iter().find(|token| token.name == request.name)?;
            Some((accounts::revoke(&token), token_info(accounts, token)))
        };
        let (write, info) = read_accounts(&self.ctx, find).await?.ok_or_else(|| {
            failure(Code::NotFound, format!("there is no API token {:?}", request.name))
                .hint("`api.token.ls` lists the tokens")
        })?;
        write_records(&self.ctx, TableId::ACCOUNTS, vec![write], caller.anew()).await?;
        Ok(info)
    }
}

impl Handles<ops::ApiTokenLs, Caller> for Users {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<ApiTokenList, Failure> {
        check_administrator(&self.ctx, caller)?;
        let list = |accounts: Accounts<'_>| -> Vec<ApiTokenInfo> {
            accounts.tokens().into_iter().map(|token| token_info(accounts, token)).collect()
        };
        let mut items = read_accounts(&self.ctx, list).await?;
        items.sort_by(|one, next| one.name.cmp(&next.name));
        Ok(ApiTokenList { items })
    }
}

impl Service for Users {
    const NAME: &'static str = "accounts";
}
