//! A client of one space at a Storacha upload service.
//!
//! Objects are blobs of the space. A registered root is an upload that lists its packs as shards, with a sharded DAG
//! index, so other Storacha clients can read it. The signatures of receipts are not verified: TLS authenticates the
//! service, and the caller reads back what it has stored.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use ipfs_kit_actors::ports::remote::{Registered, Registration, RemoteClient, Reply};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_content::ipld::Ipld;
use ipfs_kit_core::remote::objects::{Blob, RemoteObject};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};

use self::agent::{Agent, random};
use self::archive::{car_cid, multihash};
use self::delegation::{Ability, Delegation};
use self::key::Key;
use self::transport::Transport;
use self::value::{link_of, list_at, map};
use self::workflow::{Workflow, location};
use crate::credentials::Credentials;

mod agent;
mod archive;
mod delegation;
mod index;
mod key;
mod receipt;
#[cfg(feature = "testkit")]
pub mod testkit;
#[cfg(test)]
mod tests;
mod transport;
mod ucan;
mod value;
mod workflow;

/// Packs of one upload. The signed form of an invocation that lists them must fit into a block.
const SHARDS_MAX: usize = 16_384;
/// How long a storage node may take to accept a blob that it has received.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_PAUSE_MIN: Duration = Duration::from_millis(50);
const POLL_PAUSE_MAX: Duration = Duration::from_secs(2);

/// A Storacha remote.
pub struct Storacha {
    agent: Agent,
    transport: Transport,
}

impl Storacha {
    /// A client, or `None` without any credentials. It reads `delegation_file`, but makes no request.
    ///
    /// # Errors
    /// The credentials are incomplete or malformed, or the remote has no valid service DID.
    pub fn new(remote: &Remote, credentials: &Credentials) -> Result<Option<Self>, RemoteError> {
        let invalid = |reason: &str| Err(RemoteError::new(RemoteFault::Credentials, reason));
        let given = ["key", "delegation", "delegation_file"].map(|name| credentials.get(name));
        let (key, delegation) = match given {
            [None, None, None] => return Ok(None),
            [Some(key), Some(text), None] => (key, Delegation::parse(text)?),
            [Some(key), None, Some(path)] => (key, Delegation::read(path)?),
            [None, _, _] => return invalid("the credentials have no key"),
            _ => return invalid("the credentials need either delegation or delegation_file"),
        };
        let service_did = remote.service_did.as_deref().unwrap_or_default();
        let agent = Agent::new(Key::parse(key)?, delegation, service_did)?;
        Ok(Some(Self { agent, transport: Transport::new(&remote.url) }))
    }

    /// Runs an invocation on the space, and returns its result.
    async fn run(&self, ability: Ability, arguments: Ipld) -> Result<Ipld, RemoteError> {
        let request = self.agent.invoke(ability, arguments)?;
        self.transport.send(&request).await?.receipt.into_result(ability.name())
    }

    /// Returns the blob's URL.
    async fn add_blob(&self, digest: &[u8; 32], bytes: Bytes) -> Result<String, RemoteError> {
        let size = Ipld::Integer(bytes.len() as i128);
        let blob = map([("digest", Ipld::Bytes(multihash(digest).to_bytes())), ("size", size)]);
        let request = self.agent.invoke(Ability::BlobAdd, map([("blob", blob)]))?;
        let workflow = Workflow::of(&self.transport.send(&request).await?)?;
        if let Some(address) = &workflow.address {
            self.transport.put(&address.url, &address.headers, bytes).await?;
        }
        if let Some(receipt) = &workflow.put_receipt {
            let request = self.agent.conclude(receipt)?;
            self.transport.send(&request).await?.receipt.into_result(ucan::CONCLUDE)?;
        }
        let url = match workflow.location {
            Some(url) => url,
            None => self.poll_location(workflow.accept_task).await?,
        };
        self.transport.check_storage_url(&url)?;
        Ok(url)
    }

    async fn poll_location(&self, accept_task: Cid) -> Result<String, RemoteError> {
        let deadline = tokio::time::Instant::now() + ACCEPT_TIMEOUT;
        let mut pause = POLL_PAUSE_MIN;
        while tokio::time::Instant::now() < deadline {
            if let Some(response) = self.transport.receipt(accept_task).await? {
                return location(&response.blocks, response.receipt);
            }
            tokio::time::sleep(pause).await;
            pause = POLL_PAUSE_MAX.min(2 * pause);
        }
        let reason = format!("the blob was not accepted within {} s", ACCEPT_TIMEOUT.as_secs());
        Err(RemoteError::new(RemoteFault::Endpoint, reason))
    }

    async fn remove_blob(&self, digest: &[u8; 32]) -> Result<(), RemoteError> {
        let arguments = map([("digest", Ipld::Bytes(multihash(digest).to_bytes()))]);
        self.run(Ability::BlobRemove, arguments).await.map(drop)
    }

    async fn add_upload(&self, root: Cid, shards: &BTreeSet<Cid>) -> Result<(), RemoteError> {
        let links = shards.iter().copied().map(Ipld::Link).collect();
        let arguments = map([("root", Ipld::Link(root)), ("shards", Ipld::List(links))]);
        let listed = self.run(Ability::UploadAdd, arguments.clone()).await?;
        // The service adds to the shards that the upload already has, which may be packs that were rewritten since.
        if has_other_shards(&listed, shards) {
            self.remove_upload(root).await?;
            self.run(Ability::UploadAdd, arguments).await?;
        }
        Ok(())
    }

    async fn remove_upload(&self, root: Cid) -> Result<(), RemoteError> {
        let ability = Ability::UploadRemove;
        let request = self.agent.invoke(ability, map([("root", Ipld::Link(root))]))?;
        let receipt = self.transport.send(&request).await?.receipt;
        if receipt.error_name() == Some("UploadNotFound") {
            return Ok(());
        }
        receipt.into_result(ability.name()).map(drop)
    }

    async fn probe(&self) -> Result<(), RemoteError> {
        self.agent.check()?;
        let bytes = Bytes::copy_from_slice(&random()?);
        let digest = sha2_256(&bytes);
        let url = self.add_blob(&digest, bytes.clone()).await?;
        let read = self.transport.get(&url, 0..bytes.len() as u64).await;
        let removed = self.remove_blob(&digest).await;
        if read? != bytes {
            let reason = "the storage node returned other bytes than were stored";
            return Err(RemoteError::new(RemoteFault::Corrupt, reason));
        }
        removed
    }

    async fn register_upload(&self, registration: Registration) -> Result<Registered, RemoteError> {
        // A missing ability must not leave an index behind.
        self.agent.check()?;
        let (root, shards) = (registration.root, index_shards(registration)?);
        let links: BTreeSet<Cid> = shards.keys().map(car_cid).collect();
        let built = tokio::task::spawn_blocking(move || {
            index::write(root, shards).map(|bytes| (sha2_256(&bytes), bytes))
        });
        let (digest, bytes) = built.await.map_err(|error| {
            RemoteError::new(RemoteFault::Refused, format!("the index was not built: {error}"))
        })??;
        self.add_blob(&digest, bytes).await?;
        let listed = async {
            self.run(Ability::IndexAdd, map([("index", Ipld::Link(car_cid(&digest)))])).await?;
            self.add_upload(root, &links).await
        };
        if let Err(error) = listed.await {
            // The caller gets no handle to remove the index with. The first error is the one to report.
            self.remove_blob(&digest).await.ok();
            return Err(error);
        }
        Ok(Registered::Done { handle: hex::encode(digest) })
    }

    async fn unregister_upload(&self, root: Cid, handle: &str) -> Result<(), RemoteError> {
        self.remove_upload(root).await?;
        if handle.is_empty() {
            return Ok(());
        }
        let mut digest = [0; 32];
        hex::decode_to_slice(handle, &mut digest).map_err(|_| {
            RemoteError::new(RemoteFault::Refused, "the handle is not the digest of an index")
        })?;
        self.remove_blob(&digest).await
    }
}

fn blob_of(object: &RemoteObject) -> Result<&Blob, RemoteError> {
    object.blob.as_ref().ok_or_else(|| {
        RemoteError::new(RemoteFault::Refused, format!("{} has no digest", object.name))
    })
}

fn index_shards(registration: Registration) -> Result<index::Shards, RemoteError> {
    if registration.shards.len() > SHARDS_MAX {
        let reason = format!("an upload has at most {SHARDS_MAX} packs; raise the pack size");
        return Err(RemoteError::new(RemoteFault::Refused, reason));
    }
    let mut shards = index::Shards::new();
    for (object, mut entries) in registration.shards {
        shards.entry(blob_of(&object)?.digest).or_default().append(&mut entries);
    }
    Ok(shards)
}

fn has_other_shards(upload: &Ipld, shards: &BTreeSet<Cid>) -> bool {
    let listed = list_at(upload, &["shards"]).unwrap_or_default();
    listed.iter().filter_map(link_of).any(|shard| !shards.contains(&shard))
}

impl RemoteClient for Storacha {
    fn check(&self) -> Reply<'_, ()> {
        self.probe().boxed()
    }

    fn put<'a>(&'a self, object: &'a RemoteObject, bytes: Bytes) -> Reply<'a, Option<String>> {
        async move { self.add_blob(&blob_of(object)?.digest, bytes).await.map(Some) }.boxed()
    }

    fn get<'a>(&'a self, object: &'a RemoteObject, range: Range<u64>) -> Reply<'a, Bytes> {
        async move {
            let url = &blob_of(object)?.url;
            if url.is_empty() {
                let reason = format!("{} was never stored", object.name);
                return Err(RemoteError::new(RemoteFault::Missing, reason));
            }
            self.transport.get(url, range).await
        }
        .boxed()
    }

    fn delete<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, ()> {
        async move { self.remove_blob(&blob_of(object)?.digest).await }.boxed()
    }

    fn register(&self, registration: Registration) -> Reply<'_, Registered> {
        self.register_upload(registration).boxed()
    }

    fn unregister<'a>(&'a self, root: Cid, handle: &'a str) -> Reply<'a, ()> {
        self.unregister_upload(root, handle).boxed()
    }
}
