//! The account at a pinning service, as Kubo's `pin remote` uses it. These operations run with this node's credentials.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::RemoteClient;
use ipfs_kit_core::access::Scope;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    self, CidRequest, Handles, Nothing, RemoteAddRequest, RemoteList, RemoteOptions, RemoteRequest,
    ServiceAddRequest, ServicePin, ServicePinAddRequest, ServicePinLsRequest, ServicePinPage,
    ServicePinRequest, ServicePinStatus,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault, RemoteKind, name_in_prefix};
use ipfs_kit_handlers::deny::check_not_denied;
use ipfs_kit_handlers::private::{locate, stays_private};
use ipfs_kit_handlers::remote_claims::no_remote;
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

async fn stored_tokens(ctx: &Context) -> Result<Vec<String>, Failure> {
    ctx.remote_clients.stored_tokens().await.map_err(|it| failure(Code::Store, it.reason))
}

fn explain(error: &RemoteError, service: &str) -> Failure {
    match error.fault {
        RemoteFault::Credentials => error
            .failure(service)
            .hint("correct this node's token in remotes.tokens/, or else its credentials"),
        _ => error.failure(service),
    }
}

async fn client_of(
    ctx: &Context,
    name: &str,
    caller: Caller,
) -> Result<Arc<dyn RemoteClient>, Failure> {
    let remote = services(ctx)
        .await?
        .into_iter()
        .find(|it| it.name == name)
        .ok_or_else(|| no_remote(name))?;
    // The operator's credentials were given for the cluster's copies, and the account may have other pins.
    if !stored_tokens(ctx).await?.contains(&remote.prefix) {
        caller.check_scope(
            Scope::Admin,
            "use a service that was not added through this node's Kubo API",
        )?;
    }
    remote_client(ctx, &remote).await.map_err(|it| it.failure(name))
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
            // It was added elsewhere, or an earlier attempt was interrupted.
            Some(old)
                if old.url == url && !stored_tokens(&self.ctx).await?.contains(&old.prefix) =>
            {
                old
            }
            Some(_) => {
                return Err(failure(
                    Code::Conflict,
                    format!("there is already a remote named {name}"),
                )
                .hint("choose another name"));
            }
            None => {
                let (kind, options) = (Some(RemoteKind::Pinning), RemoteOptions::default());
                let request = RemoteAddRequest {
                    name,
                    url,
                    kind,
                    service_did: None,
                    encrypt: false,
                    options,
                };
                self.ctx.ask_for::<ops::RemoteAdd>(request, caller).await?
            }
        };
        clients.store_token(remote.prefix.clone(), Some(token)).await.map_err(|it| {
            failure(Code::Store, it.reason)
                .hint("the remote was added without it; check the disk, and repeat the request")
        })?;
        Ok(remote)
    }
}

impl Handles<ops::ServiceRm, Caller> for Remotes {
    async fn handle(&self, request: RemoteRequest, caller: Caller) -> Result<Remote, Failure> {
        let (ctx, name) = (&*self.ctx, request.name.clone());
        let _exclusive = self.adding_service.lock().await;
        let usage = ctx.ask::<ops::RemoteStatus>(Nothing {}).await?.items;
        let removed = match usage
            .iter()
            .find(|it| it.remote.name == name && it.remote.kind == RemoteKind::Pinning)
        {
            // Kubo only forgets the endpoint, so its users remove a service to change its token.
            Some(it)
                if it.stored_pins + it.pending_pins + it.damaged_pins > 0
                    || it.remote.policy.is_default =>
            {
                return Err(failure(
                    Code::Conflict,
                    format!("the cluster keeps copies of its pins at {name}"),
                )
                .hint("`remote.rm` takes the remote from all claims"));
            }
            Some(_) => Ok(ctx.ask_for::<ops::RemoteRm>(request, caller).await?),
            None => Err(no_remote(&name)),
        };
        for prefix in stored_tokens(ctx).await? {
            if name_in_prefix(prefix.trim_end_matches(".tmp")) == Some(&name) {
                ctx.remote_clients
                    .store_token(prefix, None)
                    .await
                    .map_err(|it| failure(Code::Store, it.reason))?;
            }
        }
        removed
    }
}

impl Handles<ops::ServicePinAdd, Caller> for Remotes {
    async fn handle(
        &self,
        request: ServicePinAddRequest,
        caller: Caller,
    ) -> Result<ServicePin, Failure> {
        let (ServicePinAddRequest { service, cid, name }, ctx) = (request, &*self.ctx);
        let cid = cid.public();
        check_not_denied(ctx, &cid)?;
        if locate(ctx, &cid, caller).await?.is_private() {
            return Err(stays_private(&cid));
        }
        let client = client_of(ctx, &service, caller).await?;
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
            .map_err(|it| explain(&it, &service))?;
        if added.status != ServicePinStatus::Pinned {
            origins.offer(self, vec![(cid, added.delegates.clone())], |_| true).await;
        }
        Ok(added)
    }
}

impl Handles<ops::ServicePinLs, Caller> for Remotes {
    async fn handle(
        &self,
        request: ServicePinLsRequest,
        caller: Caller,
    ) -> Result<ServicePinPage, Failure> {
        let service = request.service.clone();
        client_of(&self.ctx, &service, caller)
            .await?
            .list_pins(request)
            .await
            .map_err(|it| explain(&it, &service))
    }
}

impl Handles<ops::ServicePinShow, Caller> for Remotes {
    async fn handle(
        &self,
        request: ServicePinRequest,
        caller: Caller,
    ) -> Result<ServicePin, Failure> {
        let ServicePinRequest { service, id } = request;
        client_of(&self.ctx, &service, caller)
            .await?
            .show_pin(id)
            .await
            .map_err(|it| explain(&it, &service))
    }
}

impl Handles<ops::ServicePinRm, Caller> for Remotes {
    async fn handle(&self, request: ServicePinRequest, caller: Caller) -> Result<Nothing, Failure> {
        let ServicePinRequest { service, id } = request;
        client_of(&self.ctx, &service, caller)
            .await?
            .remove_pin(id.clone())
            .await
            .map_err(|it| explain(&it, &service))?;
        tracing::info!(
            service,
            id,
            token = self.ctx.names_of(caller).1,
            "removed a pin at a service"
        );
        Ok(Nothing {})
    }
}
