//! Join tokens.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{PeerKey, TokenId};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, Handles, Nothing, TokenCreateRequest, TokenCreated, TokenInfo, TokenList, TokenRequest,
};
use ipfs_kit_core::query;
use ipfs_kit_core::rights::Right;

use crate::refusals::no_cluster;
use crate::time::token_time_ms;
use crate::{Caller, Context, failure};

/// How long a token lives that does not say.
const LIFE_MS: u64 = 3_600_000;

async fn token_ls(ctx: &Context) -> Result<TokenList, Failure> {
    ctx.linearizable(query::token_list).await
}

impl Handles<ops::TokenRevoke, Caller> for Context {
    async fn handle(&self, request: TokenRequest, caller: Caller) -> Result<TokenInfo, Failure> {
        let tokens = token_ls(self).await?;
        let known = tokens.items.into_iter().find(|token| token.id == request.id);
        let known = known
            .ok_or_else(|| failure(Code::NotFound, format!("there is no token {}", request.id)))?;
        self.submit(Op::RevokeToken { token: request.id }, caller).await?;
        Ok(known)
    }
}

impl Handles<ops::TokenLs, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<TokenList, Failure> {
        token_ls(self).await
    }
}

impl Handles<ops::TokenCreate, Caller> for Context {
    async fn handle(
        &self,
        request: TokenCreateRequest,
        caller: Caller,
    ) -> Result<TokenCreated, Failure> {
        self.check_right(Right::Admit(request.role), caller)?;
        let consensus = self.consensus();
        // What this leader says of itself now; the registry may not have it yet.
        let own = self.spec.read(Clone::clone);
        let (cluster, epoch, level, mut masters) = consensus.state.read(|state| {
            let masters: Vec<(PeerKey, Vec<String>)> = state
                .members()
                .values()
                .filter(|m| m.spec.role == Role::Master && m.is_present())
                .map(|m| (m.spec.key, m.spec.addrs.clone()))
                .filter(|(key, addrs)| *key != own.key && !addrs.is_empty())
                .collect();
            (state.cluster(), state.epoch(), state.level(), masters)
        });
        let cluster = cluster.ok_or_else(no_cluster)?;
        masters.insert(0, (own.key, own.addrs));
        let (mut id, mut secret) = ([0; 8], [0; 16]);
        self.entropy.fill(&mut id);
        self.entropy.fill(&mut secret);
        let life_ms = request.expires_in_ms.unwrap_or(LIFE_MS);
        let _time_base = self.time_base.read().await;
        let expires_ms = token_time_ms(self).await?.saturating_add(life_ms);
        let ahead_ms = consensus.state.read(|state| state.time().ahead_ms());
        let token = JoinToken {
            cluster,
            epoch,
            token: TokenId(id),
            secret,
            role_cap: request.role,
            // People compare it with their own clocks, which may be right during a jump.
            expires_ms: expires_ms.saturating_add_signed(ahead_ms.max(0)),
            masters,
            level,
        };
        let create = create(&token, expires_ms, request.uses.unwrap_or(1))?;
        // Each try has a secret of its own: a token that nobody was told of expires.
        self.submit(create, caller.anew()).await?;
        Ok(TokenCreated {
            token: token.to_text(),
            id: token.token,
            role: token.role_cap,
            expires_ms: token.expires_ms,
        })
    }
}

fn create(made: &JoinToken, expires_ms: u64, uses: u32) -> Result<Op, Failure> {
    let (token, secret_hash) = (made.token, made.secret_hash());
    let role_cap = made.role_cap;
    if uses == 1 {
        return Ok(Op::CreateToken { token, secret_hash, role_cap, expires_ms });
    }
    if !made.level.has(Feature::SharedTokens) {
        let message = "not all members support multi-use tokens yet".to_owned();
        return Err(failure(Code::Conflict, message)
            .hint("upgrade the other members first; `cluster.programs` shows their versions"));
    }
    Ok(Op::CreateSharedToken { token, secret_hash, role_cap, expires_ms, uses })
}
