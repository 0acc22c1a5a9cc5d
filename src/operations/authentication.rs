//! Verifying credentials and scopes: on the node that receives a request, and again on the one that decides it.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::{Credential, Need, Principal, Scope};
use ipfs_kit_core::accounts::{Accounts, Invalid};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, CallerInfo, Handles, Nothing};

use super::{Caller, Operations, failure};

impl Operations {
    /// Looks at the newest users and tokens that this node has, without asking any other.
    pub(super) fn known_accounts<R>(&self, look: impl FnOnce(Accounts<'_>) -> R) -> R {
        let Some(cluster) = &self.parts.cluster else {
            return self.parts.records.read(|records| look(Accounts(records)));
        };
        let (consensus, seen) = (&cluster.consensus, cluster.view.read(|view| view.index()));
        // A master's view lags behind its state during a bulk, and the state of a new master behind its view.
        let is_master = consensus.status.read(|status| status.running);
        if is_master && consensus.state.read(|state| state.index()) >= seen {
            return consensus.state.read(|state| look(Accounts(state.records())));
        }
        cluster.view.read(|view| look(Accounts(view.records())))
    }

    /// The caller with the rights that its credential has now.
    pub(super) fn authenticate(&self, caller: Caller) -> Result<Caller, Failure> {
        let principal = match caller.credential {
            None => Principal::Operator,
            Some(Credential::Anonymous) => Principal::Anonymous,
            Some(Credential::Token(secret)) => {
                let now_ms = self.parts.clock.wall_ms();
                let verified = self.known_accounts(|accounts| accounts.verify(&secret, now_ms));
                verified.map_err(|invalid| self.not_accepted(invalid))?
            }
        };
        Ok(Caller { principal, ..caller })
    }

    fn not_accepted(&self, invalid: Invalid) -> Failure {
        let is_behind = self.parts.view().is_some_and(|view| view.read(|view| view.index()) == 0);
        if is_behind && invalid == Invalid::Unknown {
            let message = "this node has not received the cluster's tokens since it started";
            return failure(Code::NotReady, message.into()).hint("try again in a moment");
        }
        failure(Code::Unauthorised, invalid.to_string())
            .hint("an administrator creates a new one with `api.token.create`")
    }

    /// Verifies a client of this node for one operation. An unknown name is left to the dispatcher.
    pub(super) fn authorise_client(&self, caller: Caller, name: &str) -> Result<Caller, Failure> {
        if caller.credential.is_none() {
            return Ok(caller);
        }
        let caller = self.authenticate(caller)?;
        ops::find(name).map_or(Ok(caller), |info| check_need(caller, info.need_of_clients(), name))
    }

    /// Verifies a client of another member for one operation.
    pub(super) async fn authorise_forwarded(
        &self,
        caller: Caller,
        need: Need,
        name: &str,
    ) -> Result<Caller, Failure> {
        let verified = match self.authenticate(caller) {
            Ok(verified) => verified,
            // The member that forwards it may have received a new token before this master has applied it.
            Err(_) => {
                self.linearizable(|_| ()).await?;
                self.authenticate(caller)?
            }
        };
        check_need(verified, need, name)
    }

    /// The names of the caller's user and token.
    pub(super) fn names_of(&self, caller: Caller) -> (Option<String>, Option<String>) {
        let Principal::Token { id, user, .. } = caller.principal else { return (None, None) };
        self.known_accounts(|accounts| {
            let user =
                user.map(|id| accounts.user(id).map_or_else(|| id.to_string(), |it| it.name));
            (user, Some(accounts.token(id).map_or_else(|| id.to_string(), |it| it.name)))
        })
    }
}

fn check_need(caller: Caller, need: Need, name: &str) -> Result<Caller, Failure> {
    if !caller.principal.meets(need) {
        caller.check_scope(need.scope(), &format!("run {name}"))?;
    }
    Ok(caller)
}

impl Handles<ops::Whoami, Caller> for Operations {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<CallerInfo, Failure> {
        let (user, token) = self.names_of(caller);
        let scopes = Scope::ALL.into_iter().filter(|scope| caller.principal.has(*scope)).collect();
        Ok(CallerInfo { owner: self.owner(caller)?, user, token, scopes })
    }
}
