//! Adding, changing, listing and removing remotes.

use std::collections::BTreeSet;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::following::row::naming_remote;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{
    self, Handles, Nothing, RemoteAddRequest, RemoteList, RemoteRequest, RemoteSetRequest,
    RemoteUsageList,
};
use ipfs_kit_core::remote::catalog::{Catalog, STEP_ITEMS_MAX};
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::{self, Remote, RemoteKind, RemotePolicy};
use ipfs_kit_core::rights::Right;
use tokio::time::Instant;

use super::verify::PAGE_TIME;
use crate::refusals::needs_cluster;
use crate::{Caller, Operations, failure};

const FAILING_PINS_SHOWN: usize = 20;

impl Operations {
    /// In a cluster, only a master's clients may. The `admin` scope was checked with the operation.
    pub(super) fn check_may_manage_remotes(&self, caller: Caller) -> Result<(), Failure> {
        match self.parts.cluster {
            Some(_) => self.check_right(Right::ManageRemotes, caller),
            None => Ok(()),
        }
    }

    async fn define_remote(
        &self,
        op: RemoteOp,
        remote: &Remote,
        caller: Caller,
    ) -> Result<(), Failure> {
        remote.check().map_err(|rule| failure(Code::Usage, rule.to_owned()))?;
        let policy = remote.policy;
        if self.parts.cluster.is_some() {
            self.check_level(Feature::Remotes, "remotes").await?;
        } else if policy.archive_after_ms.or(policy.backup_every_ms).is_some() {
            let hint = "omit that option, or make this node the first master of a cluster";
            return Err(needs_cluster(
                "a standalone node neither archives pins nor has a state to back up",
            )
            .hint(hint));
        }
        self.commit_remote(op, caller).await?;
        self.own_pins_changed();
        self.remotes.added.notify_one();
        Ok(())
    }
}

impl Handles<ops::RemoteAdd, Caller> for Operations {
    async fn handle(&self, request: RemoteAddRequest, caller: Caller) -> Result<Remote, Failure> {
        self.check_may_manage_remotes(caller)?;
        let RemoteAddRequest { name, url, kind, service_did, options } = request;
        let is_chosen = options.is_default == Some(true);
        let kind = kind.unwrap_or(RemoteKind::S3);
        let mut policy = RemotePolicy::of(kind);
        policy.backup_every_ms = policy.backup_every_ms.filter(|_| self.parts.cluster.is_some());
        let prefix = remote::prefix(&name, self.random_bytes());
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
        let remote = match self
            .current_catalogs(|all| all.get(&remote.name).map(|it| it.remote().clone()))
            .await?
        {
            // The same request again, as after a change of the leader.
            Some(old) if Remote { prefix: old.prefix.clone(), ..remote.clone() } == old => Ok(old),
            Some(old) => Err(failure(
                Code::Conflict,
                format!("there is already a remote named {}", old.name),
            )
            .hint("choose another name, or change that one with `remote.set`")),
            None => {
                self.define_remote(RemoteOp::Add(remote.clone()), &remote, caller.anew()).await?;
                Ok(remote)
            }
        }?;
        if is_chosen {
            self.cover_files(&remote, caller.anew()).await?;
        }
        Ok(remote)
    }
}

impl Handles<ops::RemoteSet, Caller> for Operations {
    async fn handle(&self, request: RemoteSetRequest, caller: Caller) -> Result<Remote, Failure> {
        self.check_may_manage_remotes(caller)?;
        let is_chosen = request.options.is_default == Some(true);
        let remote = request.options.applied_to(self.remote_named(&request.name).await?);
        self.define_remote(RemoteOp::Set(remote.clone()), &remote, caller).await?;
        if is_chosen {
            self.cover_files(&remote, caller.anew()).await?;
        }
        Ok(remote)
    }
}

impl Handles<ops::RemoteRm, Caller> for Operations {
    async fn handle(&self, request: RemoteRequest, caller: Caller) -> Result<Remote, Failure> {
        self.check_may_manage_remotes(caller)?;
        let remote = self.remote_named(&request.name).await?;
        self.check_no_only_copy(&remote)?;
        self.check_no_unknown_packs(&remote).await?;
        Handles::<ops::RemoteForget, _>::handle(self, request, caller).await
    }
}

impl Handles<ops::RemoteForget, Caller> for Operations {
    async fn handle(&self, request: RemoteRequest, caller: Caller) -> Result<Remote, Failure> {
        self.check_may_manage_remotes(caller)?;
        let mut remote = self.remote_named(&request.name).await?;
        self.check_no_only_copy(&remote)?;
        if let Some(path) = self.read_records(|it| naming_remote(it, &remote.name)).await? {
            let message = format!("the follow of {path} names the remote {}", remote.name);
            return Err(failure(Code::Conflict, message)
                .hint("follow it again without this remote, or run `pin.unfollow`"));
        }
        // The pins of a standalone node keep the name, which then means nothing.
        let is_standalone = self.parts.cluster.is_none();
        let page = |catalog: &Catalog| -> BTreeSet<Cid> {
            match is_standalone {
                true => catalog.copies().keys().cloned().collect(),
                false => catalog.roots().take(STEP_ITEMS_MAX).cloned().collect(),
            }
        };
        let until = Instant::now() + PAGE_TIME;
        while let Some(roots) = self.read_catalog(&remote, page).filter(|roots| !roots.is_empty()) {
            let detach = self.detach_command(&remote, Vec::from_iter(roots), until).await?;
            self.commit_remote(detach, caller.anew()).await?;
            if std::mem::take(&mut remote.policy.is_default) {
                // Or new pins would keep naming it. It stays the default if the first page is refused.
                self.commit_remote(RemoteOp::Set(remote.clone()), caller.anew()).await?;
            }
        }
        self.commit_remote(RemoteOp::Remove(remote.prefix.clone()), caller.anew()).await?;
        let left =
            self.read_catalogs(|all| all.all().map(|it| it.remote().clone()).collect::<Vec<_>>());
        self.remotes.keep(&left);
        Ok(remote)
    }
}

impl Handles<ops::RemoteLs, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RemoteList, Failure> {
        let items: Vec<Remote> =
            self.current_catalogs(|all| all.all().map(|it| it.remote().clone()).collect()).await?;
        let covering = self.read_records(|records| {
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

impl Handles<ops::RemoteStatus, Caller> for Operations {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<RemoteUsageList, Failure> {
        self.note_own_pins().await;
        let mut items: Vec<_> =
            self.current_catalogs(|all| all.all().map(Catalog::usage).collect()).await?;
        for item in &mut items {
            let memory = self.remotes.of(&item.remote);
            (item.error, item.failing_pins) =
                (memory.error(), memory.failing_pins(FAILING_PINS_SHOWN));
        }
        Ok(RemoteUsageList { items })
    }
}
