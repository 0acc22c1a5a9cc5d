//! Archiving a pin on a remote, and giving it replicas again.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, CidRequest, Handles, PinArchiveRequest, PinInfo};
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::{Remote, marks};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::pins::pin_status;
use ipfs_kit_handlers::remote_claims::cannot_archive;
use ipfs_kit_handlers::waiting::check_level;
use ipfs_kit_handlers::{Caller, failure};

use crate::Remotes;
use crate::catalogs::{commit_remote, remote_named};
use crate::release::check_before_archiving;

/// The remote to archive a root on, if there is no doubt about it.
fn archive_remote(state: &ClusterState, root: &Cid) -> Result<Remote, Failure> {
    let metadata = state.pins().get(root).map(|pin| pin.read().spec.metadata).unwrap_or_default();
    let all: Vec<&Remote> =
        state.remotes().all().map(|it| it.remote()).filter(|it| it.kind.has_packs()).collect();
    let named = all.iter().find(|remote| marks::names(&metadata, &remote.name));
    match (named.or_else(|| all.iter().find(|remote| remote.policy.is_default)), &all[..]) {
        (Some(remote), _) | (None, [remote]) => Ok((*remote).clone()),
        (None, []) => Err(cannot_archive()),
        (None, _) => Err(failure(Code::Usage, "there are several remotes, and no default".into())
            .hint("name the remote; `remote.ls` lists them")),
    }
}

impl Handles<ops::PinArchive, Caller> for Remotes {
    async fn handle(&self, request: PinArchiveRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let PinArchiveRequest { cid, remote } = request;
        check_level(&self.ctx, Feature::Remotes, "remotes").await?;
        let remote = match remote {
            Some(name) => remote_named(&self.ctx, &name).await?,
            None => self.ctx.linearizable(|state| archive_remote(state, &cid)).await??,
        };
        if !remote.kind.has_packs() {
            return Err(cannot_archive());
        }
        check_before_archiving(self, &cid).await?;
        commit_remote(&self.ctx, RemoteOp::Archive(remote.prefix, cid.clone()), caller).await?;
        pin_status(&self.ctx, CidRequest { cid }, caller).await
    }
}

impl Handles<ops::PinRestore, Caller> for Remotes {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<PinInfo, Failure> {
        check_level(&self.ctx, Feature::Remotes, "remotes").await?;
        commit_remote(&self.ctx, RemoteOp::Restore(request.cid.clone()), caller).await?;
        pin_status(&self.ctx, request, caller).await
    }
}
