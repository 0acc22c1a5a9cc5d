//! What the users of leechers may have kept, and what becomes of it when they are gone.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, Handles, NodeRequest, Nothing, PinsAdopted};
use ipfs_kit_core::setting::config::Edit;
use ipfs_kit_core::setting::{LeecherLimits, Setting};
use ipfs_kit_core::state::ClusterState;

use crate::members::find_named;
use crate::{Caller, Context, failure};

/// Fails while members run programs that know no claims.
fn check_claims(ctx: &Context) -> Result<(), Failure> {
    let consensus = ctx.consensus();
    if consensus.state.read(ClusterState::level).has(Feature::Claims) {
        return Ok(());
    }
    let message = "not all members support per-user claims yet".to_owned();
    Err(failure(Code::Conflict, message)
        .hint("upgrade the other members first; `cluster.programs` shows their versions"))
}

impl Handles<ops::ClusterLimits, Caller> for Context {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<LeecherLimits, Failure> {
        self.linearizable(ClusterState::leecher_limits).await
    }
}

impl Handles<ops::ClusterLimitsSet, Caller> for Context {
    async fn handle(
        &self,
        limits: LeecherLimits,
        caller: Caller,
    ) -> Result<LeecherLimits, Failure> {
        check_claims(self)?;
        let consensus = self.consensus();
        let is_configured = consensus.state.read(|state| state.config().is_some());
        let op = match is_configured {
            true => Op::Configure { by: caller.member, edit: Edit::of_leechers(limits) },
            false => Op::Set { setting: Setting::Leechers(limits) },
        };
        self.submit(op, caller).await?;
        Ok(limits)
    }
}

impl Handles<ops::PinAdopt, Caller> for Context {
    async fn handle(&self, request: NodeRequest, caller: Caller) -> Result<PinsAdopted, Failure> {
        check_claims(self)?;
        // One that was taken out is known by its number alone.
        let node = match request.node.parse::<NodeId>() {
            Ok(node) => node,
            Err(_) => find_named(self, &request.node)?,
        };
        let adopt = || self.submit(Op::Adopt { node }, caller.anew());
        let mut index = adopt().await?.index().unwrap_or_default();
        let consensus = self.consensus();
        while consensus.state.read(|state| state.has_claims(node)) {
            index = adopt().await?.index().unwrap_or(index);
        }
        Ok(PinsAdopted { node, index })
    }
}
