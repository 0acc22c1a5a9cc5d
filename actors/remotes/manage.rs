//! Adding, changing, listing and removing remotes.

use std::collections::BTreeSet;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::following::row::naming_remote;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{
    self, Handles, Nothing, RemoteAddRequest, RemoteBackedUp, RemoteList, RemoteRequest,
    RemoteSetRequest, RemoteUsageList,
};
use ipfs_kit_core::remote::catalog::{Catalog, STEP_ITEMS_MAX};
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::{self, Remote, RemoteKind, RemotePolicy};
use ipfs_kit_handlers::records::read_records;
use ipfs_kit_handlers::waiting::check_level;
use ipfs_kit_handlers::{Caller, failure};
use tokio::time::Instant;

use crate::Remotes;
use crate::backup::back_up;
use crate::catalogs::{
    PAGE_TIME, check_may_manage_remotes, commit_remote, current_catalogs, random_bytes,
    read_catalog, read_catalogs, remote_named,
};
use crate::files::{cover_files, flush_files};
use crate::keys::new_encryption;
use crate::reconcile::check_no_unknown_packs;
use crate::release::{check_no_only_copy, detach_command};

const FAILING_PINS_SHOWN: usize = 20;

fn check_form(remote: &Remote) -> Result<(), Failure> {
    remote.check().map_err(|rule| failure(Code::Usage, rule.to_owned()))
}

async fn define_remote(
    service: &Remotes,
    op: RemoteOp,
    remote: &Remote,
    caller: Caller,
) -> Result<(), Failure> {
    check_form(remote)?;
    check_level(&service.ctx, Feature::Remotes, "remotes").await?;
    commit_remote(&service.ctx, op, caller).await?;
    service.added.notify_one();
    Ok(())
}

impl Handles<ops::RemoteAdd, Caller> for Remotes {
    async fn handle(&self, request: RemoteAddRequest, caller: Caller) -> Result<Remote, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let RemoteAddRequest { name, url, kind, service_did, encrypt, options } = request;
        let is_chosen = options.is_default == Some(true);
        let kind = kind.unwrap_or(RemoteKind::S3);
        let policy = RemotePolicy::of(kind);
        let suffix = if encrypt { remote::ENCRYPTED_SUFFIX } else { "" };
        let prefix = remote::prefix(&name, random_bytes(&self.ctx)) + suffix;
        let (endpoint, region) = (None, None);
        let remote = options.applied_to(Remote {
            name,
            kind,
            url,
            endpoint,
            region,
            service_did,
            prefix,
            policy,
        });
        let remote = match current_catalogs(&self.ctx, |all| {
            all.get(&remote.name).map(|it| it.remote().clone())
        })
        .await?
        {
            // The same request again, as after a change of the leader.
            Some(old)
                if old.is_encrypted() == encrypt
                    && Remote { prefix: old.prefix.clone(), ..remote.clone() } == old =>
            {
                Ok(old)
            }
            Some(old) => Err(failure(
                Code::Conflict,
                format!("there is already a remote named {}", old.name),
            )
            .hint("choose another name, or change that one with `remote.set`")),
            None => {
                // Before its name is looked up in the credentials.
                check_form(&remote)?;
                let op = match new_encryption(&self.ctx, &remote).await? {
                    Some(encryption) => RemoteOp::AddEncrypted(remote.clone(), encryption),
                    None => RemoteOp::Add(remote.clone()),
                };
                define_remote(self, op, &remote, caller.anew()).await?;
                Ok(remote)
            }
        }?;
        if is_chosen {
            cover_files(&self.ctx, &remote, caller.anew()).await?;
        }
        Ok(remote)
    }
}

impl Handles<ops::RemoteSet, Caller> for Remotes {
    async fn handle(&self, request: RemoteSetRequest, caller: Caller) -> Result<Remote, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let is_chosen = request.options.is_default == Some(true);
        let remote = request.options.applied_to(remote_named(&self.ctx, &request.name).await?);
        define_remote(self, RemoteOp::Set(remote.clone()), &remote, caller).await?;
        if is_chosen {
            cover_files(&self.ctx, &remote, caller.anew()).await?;
        }
        Ok(remote)
    }
}

impl Handles<ops::RemoteRm, Caller> for Remotes {
    async fn handle(&self, request: RemoteRequest, caller: Caller) -> Result<Remote, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let remote = remote_named(&self.ctx, &request.name).await?;
        check_no_only_copy(&self.ctx, &remote)?;
        check_no_unknown_packs(self, &remote).await?;
        Handles::<ops::RemoteForget, _>::handle(self, request, caller).await
    }
}

impl Handles<ops::RemoteForget, Caller> for Remotes {
    async fn handle(&self, request: RemoteRequest, caller: Caller) -> Result<Remote, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let mut remote = remote_named(&self.ctx, &request.name).await?;
        check_no_only_copy(&self.ctx, &remote)?;
        if let Some(path) = read_records(&self.ctx, |it| naming_remote(it, &remote.name)).await? {
            let message = format!("the follow of {path} names the remote {}", remote.name);
            return Err(failure(Code::Conflict, message)
                .hint("follow it again without this remote, or run `pin.unfollow`"));
        }
        let page = |catalog: &Catalog| -> BTreeSet<Cid> {
            catalog.roots().take(STEP_ITEMS_MAX).cloned().collect()
        };
        let until = Instant::now() + PAGE_TIME;
        while let Some(roots) =
            read_catalog(&self.ctx, &remote, page).filter(|roots| !roots.is_empty())
        {
            let detach = detach_command(self, &remote, Vec::from_iter(roots), until).await?;
            commit_remote(&self.ctx, detach, caller.anew()).await?;
            if std::mem::take(&mut remote.policy.is_default) {
                // Or new pins would keep naming it. It stays the default if the first page is refused.
                commit_remote(&self.ctx, RemoteOp::Set(remote.clone()), caller.anew()).await?;
            }
        }
        commit_remote(&self.ctx, RemoteOp::Remove(remote.prefix.clone()), caller.anew()).await?;
        let left = read_catalogs(&self.ctx, |all| {
            all.all().map(|it| it.remote().clone()).collect::<Vec<_>>()
        });
        self.keep(&left);
        if remote.kind == RemoteKind::Pinning
            && let Err(error) =
                self.ctx.remote_clients.store_token(remote.prefix.clone(), None).await
        {
            tracing::warn!(remote = remote.name, %error, "the token of a removed remote was not deleted");
        }
        Ok(remote)
    }
}

impl Handles<ops::RemoteLs, Caller> for Remotes {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RemoteList, Failure> {
        let items: Vec<Remote> =
            current_catalogs(&self.ctx, |all| all.all().map(|it| it.remote().clone()).collect())
                .await?;
        let covering = read_records(&self.ctx, |records| {
            items
                .iter()
                .filter(|it| remote::files::covers(records, it))
                .map(|it| it.name.clone())
                .collect()
        });
        let files = covering.await?;
        Ok(RemoteList { items, files })
    }
}

impl Handles<ops::RemoteStatus, Caller> for Remotes {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RemoteUsageList, Failure> {
        let mut items: Vec<_> =
            current_catalogs(&self.ctx, |all| all.all().map(Catalog::usage).collect()).await?;
        for item in &mut items {
            let memory = self.of(&item.remote);
            (item.error, item.failing_pins) =
                (memory.error(), memory.failing_pins(FAILING_PINS_SHOWN));
            item.error_is_warning = memory.only_keys_fail();
        }
        Ok(RemoteUsageList { items })
    }
}

impl Handles<ops::RemoteBackup, Caller> for Remotes {
    async fn handle(&self, request: RemoteRequest, _: Caller) -> Result<RemoteBackedUp, Failure> {
        let remote = remote_named(&self.ctx, &request.name).await?;
        if remote.kind != RemoteKind::S3 {
            return Err(failure(Code::Usage, "only an S3 remote can store backups".into())
                .hint("`cluster.backup` writes one to a file"));
        }
        if read_catalog(&self.ctx, &remote, |catalog| catalog.needs_reconcile()) == Some(true) {
            let message =
                "the cluster was restored, and its backups could hide those of the original";
            return Err(failure(Code::Conflict, message.into()).hint(
                "once the original is gone, decide about its packs with `remote.reconcile`",
            ));
        }
        flush_files(self, &remote).await;
        back_up(self, &remote).await.map_err(|stopped| stopped.failure(&remote))
    }
}
