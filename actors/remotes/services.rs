//! The account at a pinning service, as Kubo's `pin remote` uses it. These operations run with this node's credentials.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::RemoteClient;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, CidRequest, Handles, Nothing, RemoteAddRequest, RemoteList, RemoteOptions, RemoteRequest,
    ServiceAddRequest, ServicePin, ServicePinAddRequest, ServicePinLsRequest, ServicePinPage,
    ServicePinRequest, ServicePinStatus,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::remote::{Remote, RemoteKind};
use ipfs_kit_handlers::deny::check_not_denied;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Remotes;
use crate::catalogs::remote_client;
use crate::origins::Origins;

const TOKEN_BYTES_MAX: usize = 16 << 10;

async fn services(ctx: &Context) -> Result<Vec<Remote>, Failure> {
    let mut all = ctx.ask::<ops::RemoteLs>(Nothing {}).await?.items;
    all.retain(|it| it.kind == RemoteKind::Pinning);
    Ok(all)
}

async fn service_named(ctx: &Context, name: &str) -> Result<Remote, Failure> {
    services(ctx).await?.into_iter().find(|it| it.name == name).ok_or_else(|| {
        failure(Code::NotFound, format!("there is no pinning service named {name:?}"))
            .hint("`remote.ls` lists the remotes")
    })
}

async fn client_of(ctx: &Context, name: &str) -> Result<Arc<dyn RemoteClient>, Failure> {
    remote_client(ctx, &service_named(ctx, name).await?).await.map_err(|it| it.failure(name))
}

impl Handles<ops::ServiceLs, Caller> for Remotes {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RemoteList, Failure> {
        Ok(RemoteList { items: services(&self.ctx).await?, files: Vec::new() })
    }
}

impl Handles<ops::ServiceAdd, Caller> for Remotes {
    async fn handle(&self, request: ServiceAddRequest, caller: Caller) -> Result<Remote, Failure> {
        let (ServiceAddRequest { name, url, token }, clients) = (request, &self.ctx.remote_clients);
        if !(1..=TOKEN_BYTES_MAX).contains(&token.len())
            || !token.bytes().all(|it| it.is_ascii_graphic())
        {
            return Err(failure(
                Code::Usage,
                format!(
                    "a token has 1 to {TOKEN_BYTES_MAX} printable ASCII characters, and no space"
                ),
            ));
        }
        let _exclusive = self.adding_service.lock().await;
        let remote = match services(&self.ctx).await?.into_iter().find(|it| it.name == name) {
            // Another member has added it, or an earlier attempt was interrupted.
            Some(old) if old.url == url && matches!(clients.open(&old).await, Ok(None)) => old,
            Some(_) => {
                return Err(failure(
                    Code::Conflict,
                    format!("there is already a remote named {name}"),
                )
                .hint("choose another name"));
            }
            None => {
                let (kind, options) = (Some(RemoteKind::Pinning), RemoteOptions::default());
                let request = RemoteAddRequest { name, url, kind, service_did: None, options };
                self.ctx.ask_for::<ops::RemoteAdd>(request, caller).await?
            }
        };
        clients.store_token(&remote, Some(token)).await.map_err(|it| {
            failure(Code::Store, it.reason)
                .hint("the remote was added without it; check the disk, and repeat the request")
        })?;
        Ok(remote)
    }
}

impl Handles<ops::ServiceRm, Caller> for Remotes {
    async fn handle(&self, request: RemoteRequest, caller: Caller) -> Result<Remote, Failure> {
        service_named(&self.ctx, &request.name).await?;
        let remote = self.ctx.ask_for::<ops::RemoteRm>(request, caller).await?;
        self.ctx
            .remote_clients
            .store_token(&remote, None)
            .await
            .map_err(|it| failure(Code::Store, it.reason))?;
        Ok(remote)
    }
}

impl Handles<ops::ServicePinAdd, Caller> for Remotes {
    async fn handle(
        &self,
        request: ServicePinAddRequest,
        caller: Caller,
    ) -> Result<ServicePin, Failure> {
        let (ServicePinAddRequest { service, cid, name }, ctx) = (request, &*self.ctx);
        check_not_denied(ctx, &cid)?;
        let client = client_of(ctx, &service).await?;
        // The service can also find content that the cluster does not have.
        let pin = ctx.ask_for::<ops::PinStatus>(CidRequest { cid: cid.clone() }, caller).await;
        let replicas =
            pin.iter().flat_map(|pin| &pin.replicas).filter(|it| it.state == ReplicaState::Pinned);
        let here = ctx.blocks.has(cid.to_cid()).then_some(ctx.cluster.node);
        let holders = Vec::from_iter(replicas.map(|it| it.node).chain(here));
        let mut origins = Origins::default();
        let addresses = origins.of(ctx, &cid, holders).await.unwrap_or_default();
        let added = client
            .add_pin(cid.to_cid(), name, addresses)
            .await
            .map_err(|it| it.failure(&service))?;
        if added.status != ServicePinStatus::Pinned {
            origins.offer(self, vec![(cid, added.delegates.clone())]).await;
        }
        Ok(added)
    }
}

impl Handles<ops::ServicePinLs, Caller> for Remotes {
    async fn handle(
        &self,
        request: ServicePinLsRequest,
        _: Caller,
    ) -> Result<ServicePinPage, Failure> {
        let service = request.service.clone();
        client_of(&self.ctx, &service)
            .await?
            .list_pins(request)
            .await
            .map_err(|it| it.failure(&service))
    }
}

impl Handles<ops::ServicePinShow, Caller> for Remotes {
    async fn handle(&self, request: ServicePinRequest, _: Caller) -> Result<ServicePin, Failure> {
        let ServicePinRequest { service, id } = request;
        client_of(&self.ctx, &service).await?.show_pin(id).await.map_err(|it| it.failure(&service))
    }
}

impl Handles<ops::ServicePinRm, Caller> for Remotes {
    async fn handle(&self, request: ServicePinRequest, _: Caller) -> Result<Nothing, Failure> {
        let ServicePinRequest { service, id } = request;
        client_of(&self.ctx, &service)
            .await?
            .remove_pin(id)
            .await
            .map_err(|it| it.failure(&service))?;
        Ok(Nothing {})
    }
}
