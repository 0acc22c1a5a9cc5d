//! Verifying credentials and scopes: on the node that receives a request, and again on the one that decides it.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::{Credential, Need, Principal, Scope};
use ipfs_kit_core::accounts::Invalid;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{self, CallerInfo, Handles, Nothing};

use crate::joining::former_accounts;
use crate::refusals::token_failure;
use crate::{Caller, Context, failure};

/// The caller with the rights that its credential has now.
pub fn authenticate(ctx: &Context, caller: Caller) -> Result<Caller, Failure> {
    let principal = match caller.credential {
        None => Principal::Operator,
        Some(Credential::Anonymous) => Principal::Anonymous,
        Some(Credential::Delegated(user)) => {
            if !ctx.is_trusted(caller) {
                let message = "a leecher cannot act for a user without a token".into();
                return Err(failure(Code::NotPermitted, message));
            }
            Principal::delegated(user)
        }
        Some(Credential::Token(secret)) => {
            let now_ms = ctx.clock.wall_ms();
            let verified = ctx.known_accounts(|accounts| accounts.verify(&secret, now_ms));
            let is_inherited = || {
                ctx.cluster.node == NodeId::FIRST
                    && former_accounts(ctx, |own| own.verify(&secret, now_ms).is_ok())
            };
            if matches!(verified, Err(Invalid::Unknown)) && is_inherited() {
                let message = "the new cluster has not taken over this token yet";
                return Err(failure(Code::NotReady, message.into()).hint("try again in a moment"));
            }
            verified.map_err(|invalid| not_accepted(ctx, invalid))?
        }
    };
    Ok(Caller { principal, ..caller })
}

fn not_accepted(ctx: &Context, invalid: Invalid) -> Failure {
    let is_behind = ctx.view().read(|view| view.index()) == 0;
    if is_behind && invalid == Invalid::Unknown {
        let message = "this node has not received the cluster's tokens since it started";
        return failure(Code::NotReady, message.into()).hint("try again in a moment");
    }
    token_failure(invalid)
}

/// Verifies a client of this node for one operation. An unknown name is left to the dispatcher.
pub fn authorise_client(ctx: &Context, caller: Caller, name: &str) -> Result<Caller, Failure> {
    if caller.credential.is_none() {
        return Ok(caller);
    }
    let caller = authenticate(ctx, caller)?;
    ops::find(name).map_or(Ok(caller), |info| check_need(caller, info.need_of_clients(), name))
}

/// Verifies a client of another member for one operation.
pub async fn authorise_forwarded(
    ctx: &Context,
    caller: Caller,
    need: Need,
    name: &str,
) -> Result<Caller, Failure> {
    let verified = match authenticate(ctx, caller) {
        Ok(verified) => verified,
        // The member that forwards it may have received a new token before this master has applied it.
        Err(_) => {
            ctx.linearizable(|_| ()).await?;
            authenticate(ctx, caller)?
        }
    };
    check_need(verified, need, name)
}

fn check_need(caller: Caller, need: Need, name: &str) -> Result<Caller, Failure> {
    if !caller.principal.meets(need) {
        caller.check_scope(need.scope(), &format!("run {name}"))?;
    }
    Ok(caller)
}

impl Handles<ops::Whoami, Caller> for Context {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<CallerInfo, Failure> {
        let (user, token) = self.names_of(caller);
        let scopes = Scope::ALL.into_iter().filter(|scope| caller.principal.has(*scope)).collect();
        Ok(CallerInfo { owner: self.owner(caller)?, user, token, scopes })
    }
}
