//! The keys of encrypted remotes: which masters have them, what needs them, and rotation.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::{ListedObject, RemoteClient};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{
    self, Handles, RemoteKey, RemoteKeyIds, RemoteKeyList, RemoteKeyRequest, RemoteReencrypted,
    RemoteRequest,
};
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_core::remote::catalog::Catalog;
use ipfs_kit_core::remote::encryption::{
    Encryption, needed_keys, outdated_packs, packs_by_key, reencryption_row,
};
use ipfs_kit_core::remote::objects::{BACKUPS, MARKERS, RemoteObject};
use ipfs_kit_core::remote::{KeyId, Remote, RemoteError, RemoteFault};
use ipfs_kit_handlers::records::{read_records, write_records};
use ipfs_kit_handlers::waiting::check_level;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Remotes;
use crate::backup::store_backup;
use crate::catalogs::{
    Stopped, check_may_manage_remotes, encryption_of, list_all, masters, read_back, read_catalog,
    remote_client, remote_named,
};
use crate::files::read_marker;
use crate::upkeep::reencrypt_next;

const ANSWER_WITHIN: Duration = Duration::from_secs(5);

const REQUESTS_AT_ONCE: usize = 16;

const ADD_KEY: &str = "set the same encryption_key in the remote's section of remotes.credentials_file on every master";

pub(crate) async fn own_keys(ctx: &Context, name: &str) -> RemoteKeyIds {
    match ctx.remote_clients.key_ids(name.to_owned()).await {
        Ok(ids) => RemoteKeyIds { ids, error: None },
        Err(error) => RemoteKeyIds { ids: Vec::new(), error: Some(error) },
    }
}

impl Handles<ops::RemoteKeyHeld, Caller> for Remotes {
    async fn handle(&self, request: RemoteRequest, _: Caller) -> Result<RemoteKeyIds, Failure> {
        Ok(own_keys(&self.ctx, &request.name).await)
    }
}

/// By name, the keys of this node and of every other master, or why that one cannot be asked.
async fn keys_of_masters(ctx: &Context, name: &str) -> Vec<(String, Result<RemoteKeyIds, String>)> {
    let (cluster, request) = (&ctx.cluster, &RemoteRequest { name: name.to_owned() });
    let others = masters(ctx).into_iter().filter(|(node, _)| *node != cluster.node);
    let asked = others.map(|(node, name)| async move {
        let held =
            cluster.rpc.run::<ops::RemoteKeyHeld>(&cluster.view, node, request, ANSWER_WITHIN);
        (name, held.await)
    });
    let mut all = vec![(ctx.spec.read(|spec| spec.name.clone()), Ok(own_keys(ctx, name).await))];
    all.extend(join_all(asked).await);
    all
}

fn check_held(
    node: &str,
    held: &RemoteKeyIds,
    needed: &BTreeSet<KeyId>,
) -> Result<(), RemoteError> {
    let reason = match (&held.error, needed.iter().find(|key| !held.ids.contains(key))) {
        (Some(error), _) => format!("the node {node} cannot read its encryption keys: {error}"),
        (None, Some(key)) => format!("the node {node} lacks the encryption key {key}"),
        (None, None) => return Ok(()),
    };
    Err(RemoteError::new(RemoteFault::Credentials, reason))
}

/// Fails unless every master has a key, since any may have to read what it encrypts.
async fn check_everywhere(ctx: &Context, name: &str, key: KeyId) -> Result<(), Failure> {
    for (node, held) in keys_of_masters(ctx, name).await {
        let held = held.map_err(|reason| {
            failure(Code::Unavailable, format!("the keys of {node} cannot be checked: {reason}"))
                .hint("nothing was changed; start that master, or remove it with `node.rm`")
        })?;
        check_held(&node, &held, &[key].into())
            .map_err(|error| failure(Code::Config, error.reason).hint(ADD_KEY))?;
    }
    Ok(())
}

/// The keys that this node needs for a remote; `None` if it is plain.
fn keys_needed(ctx: &Context, remote: &Remote) -> Result<Option<BTreeSet<KeyId>>, RemoteError> {
    Ok(encryption_of(ctx, remote)?.map(|it| {
        read_catalog(ctx, remote, |catalog| needed_keys(catalog, it.key()))
            .unwrap_or_else(|| [it.key()].into())
    }))
}

/// Fails if this node lacks a key that a remote needs, or has one for a remote that stores plain objects.
pub(crate) async fn check_own_keys(ctx: &Context, remote: &Remote) -> Result<(), RemoteError> {
    let held = own_keys(ctx, &remote.name).await;
    match keys_needed(ctx, remote)? {
        Some(needed) => check_held(&ctx.spec.read(|spec| spec.name.clone()), &held, &needed),
        None if held.ids.is_empty() => Ok(()),
        None => Err(RemoteError::new(
            RemoteFault::Credentials,
            "the credentials have an encryption_key, but the remote is not encrypted",
        )),
    }
}

/// One round, which reports a master with a wrong key before it leads. Masters that are down have their own alerts.
pub(crate) async fn watch_keys(ctx: &Context, remote: &Remote) -> Result<(), Stopped> {
    let Some(needed) = keys_needed(ctx, remote)? else { return Ok(()) };
    for (node, held) in keys_of_masters(ctx, &remote.name).await {
        held.map_or(Ok(()), |held| check_held(&node, &held, &needed))?;
    }
    Ok(())
}

/// The encryption of a new remote, with the first key in this node's credentials; `None` if it is plain.
pub(crate) async fn new_encryption(
    ctx: &Context,
    remote: &Remote,
) -> Result<Option<Encryption>, Failure> {
    let RemoteKeyIds { ids, error } = own_keys(ctx, &remote.name).await;
    let key = match (remote.is_encrypted(), ids.first()) {
        (false, None) => return Ok(None),
        (false, Some(_)) => {
            let message =
                "the credentials have an encryption_key, but the remote would not be encrypted";
            return Err(failure(Code::Config, message.into())
                .hint("ask for encryption when you add the remote, or remove the key"));
        }
        (true, None) => {
            let node = ctx.spec.read(|spec| spec.name.clone());
            let cause = error.map(|it| format!(": {it}")).unwrap_or_default();
            let message =
                format!("the node {node} has no encryption key for {}{cause}", remote.name);
            return Err(failure(Code::Config, message).hint(ADD_KEY));
        }
        (true, Some(key)) => *key,
    };
    check_level(ctx, Feature::EncryptedRemotes, "encrypted remotes").await?;
    check_everywhere(ctx, &remote.name, key).await?;
    let mut name_salt = [0; 32];
    ctx.entropy.fill(&mut name_salt);
    Ok(Some(Encryption { key_id: key.0, name_salt }))
}

/// An encrypted remote, with its row and that row's revision.
async fn encrypted_remote(ctx: &Context, name: &str) -> Result<(Remote, Encryption, u64), Failure> {
    let remote = remote_named(ctx, name).await?;
    let row = read_records(ctx, |records| Encryption::find(records, &remote.prefix)).await?;
    let (encryption, revision) = row.ok_or_else(|| {
        failure(Code::Usage, format!("the remote {name} is not encrypted"))
            .hint("add an encrypted remote, and copy the pins there with `pin.set`")
    })?;
    Ok((remote, encryption, revision))
}

fn check_reconciled(ctx: &Context, remote: &Remote) -> Result<(), Failure> {
    if read_catalog(ctx, remote, |catalog| catalog.needs_reconcile()) != Some(true) {
        return Ok(());
    }
    let message = "the cluster was restored, so the bucket may have packs with other keys";
    Err(failure(Code::Conflict, message.into())
        .hint("decide about them with `remote.reconcile` first"))
}

/// The objects in a directory with their keys, except those that no key could decrypt.
async fn keys_in(
    client: &dyn RemoteClient,
    directory: &str,
) -> Result<Vec<(ListedObject, KeyId)>, RemoteError> {
    let with_key = |object: ListedObject| async move {
        match client.key_of(&RemoteObject::named(object.name.clone())).await {
            Err(error) if error.is_damage() => Ok(None),
            key => key.map(|key| Some((object, key))),
        }
    };
    let read = stream::iter(list_all(client, directory).await?).map(with_key);
    let all: Vec<_> = read.buffered(REQUESTS_AT_ONCE).try_collect().await?;
    Ok(all.into_iter().flatten().collect())
}

async fn list_keys(
    ctx: &Context,
    remote: &Remote,
    current: KeyId,
) -> Result<RemoteKeyList, Stopped> {
    let client = remote_client(ctx, remote).await?;
    let (backups, markers) = (keys_in(&*client, BACKUPS).await?, keys_in(&*client, MARKERS).await?);
    let packs: BTreeMap<KeyId, u64> = read_catalog(ctx, remote, packs_by_key).unwrap_or_default();
    let mut ids = BTreeSet::from_iter(own_keys(ctx, &remote.name).await.ids);
    ids.extend(packs.keys().chain(backups.iter().chain(&markers).map(|(_, key)| key)));
    let item = |id: KeyId| {
        let count =
            |all: &[(ListedObject, KeyId)]| all.iter().filter(|it| it.1 == id).count() as u64;
        let (packs, backups, markers) =
            (packs.get(&id).copied().unwrap_or_default(), count(&backups), count(&markers));
        let is_needed = id == current || packs + backups + markers > 0;
        RemoteKey { id, is_current: id == current, is_needed, packs, backups, markers }
    };
    Ok(RemoteKeyList { items: ids.into_iter().map(item).collect() })
}

impl Handles<ops::RemoteKeyLs, Caller> for Remotes {
    async fn handle(
        &self,
        request: RemoteRequest,
        caller: Caller,
    ) -> Result<RemoteKeyList, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let (remote, encryption, _) = encrypted_remote(&self.ctx, &request.name).await?;
        check_reconciled(&self.ctx, &remote)?;
        list_keys(&self.ctx, &remote, encryption.key()).await.map_err(|it| it.failure(&remote))
    }
}

impl Handles<ops::RemoteKeyRotate, Caller> for Remotes {
    async fn handle(
        &self,
        request: RemoteKeyRequest,
        caller: Caller,
    ) -> Result<RemoteKeyRequest, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let (remote, encryption, revision) = encrypted_remote(&self.ctx, &request.name).await?;
        check_everywhere(&self.ctx, &remote.name, request.key).await?;
        let rotated = Encryption { key_id: request.key.0, ..encryption };
        let write = Encryption::write(Some(&rotated), &remote.prefix, Some(revision));
        write_records(&self.ctx, TableId::REMOTE_ENCRYPTION, vec![write], caller).await?;
        // Restoring the latest backup must not make the former key current again.
        let backs_up =
            |it: &Catalog| remote.policy.backup_every_ms.is_some() && !it.needs_reconcile();
        if read_catalog(&self.ctx, &remote, backs_up) == Some(true) {
            store_backup(self, &remote).await.map_err(|stopped| {
                stopped
                    .failure(&remote)
                    .hint("the key is rotated, but no backup says so yet; run `remote.backup`")
            })?;
        }
        Ok(request)
    }
}

async fn reencrypt(
    service: &Remotes,
    remote: &Remote,
    current: KeyId,
) -> Result<RemoteReencrypted, Stopped> {
    let ctx = &*service.ctx;
    let client = &*remote_client(ctx, remote).await?;
    let packs = read_catalog(ctx, remote, |it| outdated_packs(it, current)).unwrap_or_default();
    reencrypt_next(service, remote).await?;
    let rewrite = |(listed, _): (ListedObject, KeyId)| async move {
        let body = match read_marker(client, &listed).await {
            // A newer marker has replaced it, or will with the next change.
            Err(error) if error.is_damage() => return Ok(()),
            body => body?,
        };
        let object = RemoteObject::named(listed.name);
        client.put(&object, body.clone()).await?;
        read_back(client, &object, &body).await
    };
    let mut outdated = keys_in(client, MARKERS).await?;
    outdated.retain(|(_, key)| *key != current);
    let markers = outdated.len() as u64;
    stream::iter(outdated).map(rewrite).buffered(REQUESTS_AT_ONCE).try_collect::<()>().await?;
    Ok(RemoteReencrypted { packs: packs.len() as u64, markers })
}

impl Handles<ops::RemoteKeyReencrypt, Caller> for Remotes {
    async fn handle(
        &self,
        request: RemoteRequest,
        caller: Caller,
    ) -> Result<RemoteReencrypted, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let (remote, encryption, _) = encrypted_remote(&self.ctx, &request.name).await?;
        check_reconciled(&self.ctx, &remote)?;
        let value = Some(encryption.key_id.to_vec().into());
        let write = Write { key: reencryption_row(&remote.prefix), value, expected: None };
        write_records(&self.ctx, TableId::REMOTE_ENCRYPTION, vec![write], caller).await?;
        reencrypt(self, &remote, encryption.key()).await.map_err(|it| it.failure(&remote))
    }
}
