//! The `RemoteClients` port: one cached client for each remote, whose requests run on a runtime's worker threads.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use bytes::Bytes;
use ipfs_kit_actors::ports::remote::{
    ListedObject, Registered, Registration, RemoteClient, RemoteClients, Reply,
};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::ops::{ServicePin, ServicePinLsRequest, ServicePinPage};
use ipfs_kit_core::remote::objects::RemoteObject;
use ipfs_kit_core::remote::{KeyId, Remote, RemoteError, RemoteFault, RemoteKind};
use ipfs_kit_store::disk::{Disk, DiskError, create_dir_durable, join};
use ipfs_kit_store::files::{read_bounded, write_atomic};
use tokio::runtime::Handle;
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

use crate::credentials::Credentials;
use crate::encryption::Keyring;
use crate::http::aborted;
use crate::pinning::Pinning;
use crate::s3::{self, S3};
use crate::storacha::Storacha;

/// In the data directory. Files are named by prefix, so a later remote with the same name is never sent an old token.
pub const TOKENS_DIR: &str = "remotes.tokens";
/// How long credentials are used before they are read again.
const RELOAD_AFTER: Duration = Duration::from_secs(2);
/// How long an unused client is kept; its remote may have been removed.
const EVICT_AFTER: Duration = Duration::from_secs(600);

/// `None` if this node has no credentials for the remote.
type Opened = Option<Arc<dyn RemoteClient>>;

/// The clients of a node.
pub struct Clients(Arc<Cache>);

struct Cache {
    credentials_file: PathBuf,
    disk: Arc<dyn Disk>,
    runtime: Handle,
    /// By the remote's name.
    entries: Mutex<BTreeMap<String, Entry>>,
    /// Held while loading, so that concurrent callers share one client and its connections.
    loading: Mutex<()>,
}

struct Entry {
    inputs: Inputs,
    loaded_at: Instant,
    client: Opened,
}

/// What a client was made from. It is kept while these stay the same.
#[derive(PartialEq)]
struct Inputs {
    remote: Remote,
    key: Option<KeyId>,
    credentials: Credentials,
    /// They follow the keys of an AWS profile too.
    s3: Option<s3::Options>,
    delegation_modified: Option<SystemTime>,
}

impl Clients {
    /// Nothing is read before the first use. `runtime` needs its I/O and time drivers.
    pub fn new(credentials_file: PathBuf, disk: Arc<dyn Disk>, runtime: Handle) -> Self {
        let (entries, loading) = (Mutex::default(), Mutex::default());
        Self(Arc::new(Cache { credentials_file, disk, runtime, entries, loading }))
    }
}

impl RemoteClients for Clients {
    fn open<'a>(&'a self, remote: &'a Remote, key: Option<KeyId>) -> Reply<'a, Opened> {
        Box::pin(async move {
            if let Some(client) = self.0.fresh(remote, key) {
                return Ok(client);
            }
            let (cache, remote) = (Arc::clone(&self.0), remote.clone());
            self.0.runtime.spawn_blocking(move || cache.load(remote, key)).await.map_err(aborted)?
        })
    }

    fn key_ids(&self, name: String) -> Reply<'_, Vec<KeyId>> {
        let file = self.0.credentials_file.clone();
        let load = move || Ok(Keyring::of(&Credentials::load(&file, &name)?)?.ids());
        Box::pin(async move { self.0.runtime.spawn_blocking(load).await.map_err(aborted)? })
    }

    fn store_token(&self, prefix: String, token: Option<String>) -> Reply<'_, ()> {
        let cache = Arc::clone(&self.0);
        let store =
            move || cache.store_token(&prefix, token).map_err(|it| token_error("written", &it));
        Box::pin(async move { self.0.runtime.spawn_blocking(store).await.map_err(aborted)? })
    }

    fn stored_tokens(&self) -> Reply<'_, Vec<String>> {
        let disk = Arc::clone(&self.0.disk);
        let list = move || match disk.list(TOKENS_DIR) {
            Ok(files) => Ok(files.into_iter().map(|it| it.name).collect()),
            Err(error) if error.is_not_found() => Ok(Vec::new()),
            Err(error) => Err(token_error("read", &error)),
        };
        Box::pin(async move { self.0.runtime.spawn_blocking(list).await.map_err(aborted)? })
    }
}

fn token_error(verb: &str, error: &dyn std::fmt::Display) -> RemoteError {
    RemoteError::new(RemoteFault::Credentials, format!("the token cannot be {verb}: {error}"))
}

impl Cache {
    fn store_token(&self, prefix: &str, token: Option<String>) -> Result<(), DiskError> {
        let (_loading, path) = (lock(&self.loading), join(TOKENS_DIR, prefix));
        lock(&self.entries).retain(|_, it| it.inputs.remote.prefix != prefix);
        if let Some(token) = token {
            create_dir_durable(&*self.disk, TOKENS_DIR)?;
            return write_atomic(&*self.disk, &path, token.as_bytes());
        }
        match self.disk.remove(&path) {
            Err(error) if error.is_not_found() => Ok(()),
            removed => removed.and_then(|()| self.disk.sync_dir(TOKENS_DIR)),
        }
    }

    fn fresh(&self, remote: &Remote, key: Option<KeyId>) -> Option<Opened> {
        let entries = lock(&self.entries);
        let entry = entries.get(&remote.name)?;
        let is_fresh = entry.inputs.remote == *remote
            && entry.inputs.key == key
            && entry.loaded_at.elapsed() < RELOAD_AFTER;
        is_fresh.then(|| entry.client.clone())
    }

    /// It blocks, on the credentials and on the machine's certificates.
    fn load(&self, remote: Remote, key: Option<KeyId>) -> Result<Opened, RemoteError> {
        let _loading = lock(&self.loading);
        if let Some(client) = self.fresh(&remote, key) {
            return Ok(client);
        }
        let name = remote.name.clone();
        let mut credentials = Credentials::load(&self.credentials_file, &name)?;
        let stored = read_bounded(
            &*self.disk,
            &join(TOKENS_DIR, &remote.prefix),
            crate::ini::FILE_BYTES_MAX,
        );
        if let Some(token) = stored.map_err(|it| token_error("read", &it))? {
            credentials.set("token", String::from_utf8_lossy(&token).trim());
        }
        let delegation_modified = credentials
            .get("delegation_file")
            .and_then(|path| std::fs::metadata(path).ok()?.modified().ok());
        let s3 = if remote.kind == RemoteKind::S3 { s3::options(&credentials)? } else { None };
        let inputs = Inputs { remote, key, credentials, s3, delegation_modified };
        let unchanged = lock(&self.entries)
            .get(&name)
            .filter(|entry| entry.inputs == inputs)
            .map(|entry| entry.client.clone());
        let client = match unchanged {
            Some(client) => client,
            None => self.create(&inputs)?,
        };
        let mut entries = lock(&self.entries);
        entries.retain(|_, entry| entry.loaded_at.elapsed() < EVICT_AFTER);
        entries.insert(name, Entry { inputs, loaded_at: Instant::now(), client: client.clone() });
        Ok(client)
    }

    fn create(&self, inputs: &Inputs) -> Result<Opened, RemoteError> {
        let Inputs { remote, key, credentials, s3, .. } = inputs;
        Ok(match remote.kind {
            RemoteKind::S3 => {
                let keys =
                    key.map(|key| Keyring::of(credentials).map(|keys| (keys, key))).transpose()?;
                s3.as_ref()
                    .map(|it| S3::new(remote, it, keys))
                    .transpose()?
                    .map(|it| self.spawned(it))
            }
            RemoteKind::Pinning => Pinning::new(remote, credentials)?.map(|it| self.spawned(it)),
            RemoteKind::Storacha => Storacha::new(remote, credentials)?.map(|it| self.spawned(it)),
        })
    }

    fn spawned(&self, client: impl RemoteClient + 'static) -> Arc<dyn RemoteClient> {
        Arc::new(Spawned { client: Arc::new(client), runtime: self.runtime.clone() })
    }
}

/// A panic cannot leave the cache inconsistent.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs each request of a client as a task, which is aborted when its reply is dropped.
struct Spawned {
    client: Arc<dyn RemoteClient>,
    runtime: Handle,
}

impl Spawned {
    fn run<T: Send + 'static>(
        &self,
        request: impl Future<Output = Result<T, RemoteError>> + Send + 'static,
    ) -> Reply<'_, T> {
        Box::pin(async move {
            AbortOnDropHandle::new(self.runtime.spawn(request)).await.map_err(aborted)?
        })
    }
}

impl RemoteClient for Spawned {
    fn check(&self) -> Reply<'_, ()> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.check().await })
    }

    fn check_uploads(&self) -> Reply<'_, ()> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.check_uploads().await })
    }

    fn put<'a>(&'a self, object: &'a RemoteObject, bytes: Bytes) -> Reply<'a, Option<String>> {
        let (client, object) = (Arc::clone(&self.client), object.clone());
        self.run(async move { client.put(&object, bytes).await })
    }

    fn get<'a>(&'a self, object: &'a RemoteObject, range: Range<u64>) -> Reply<'a, Bytes> {
        let (client, object) = (Arc::clone(&self.client), object.clone());
        self.run(async move { client.get(&object, range).await })
    }

    fn key_of<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, KeyId> {
        let (client, object) = (Arc::clone(&self.client), object.clone());
        self.run(async move { client.key_of(&object).await })
    }

    fn list<'a>(&'a self, directory: &'a str, after: &'a str) -> Reply<'a, Vec<ListedObject>> {
        let client = Arc::clone(&self.client);
        let (directory, after) = (directory.to_owned(), after.to_owned());
        self.run(async move { client.list(&directory, &after).await })
    }

    fn delete<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, ()> {
        let (client, object) = (Arc::clone(&self.client), object.clone());
        self.run(async move { client.delete(&object).await })
    }

    fn register(&self, registration: Registration) -> Reply<'_, Registered> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.register(registration).await })
    }

    fn register_all(
        &self,
        registrations: Vec<Registration>,
    ) -> Reply<'_, Vec<Result<Registered, RemoteError>>> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.register_all(registrations).await })
    }

    fn add_pin(&self, root: Cid, name: String, origins: Vec<String>) -> Reply<'_, ServicePin> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.add_pin(root, name, origins).await })
    }

    fn list_pins(&self, request: ServicePinLsRequest) -> Reply<'_, ServicePinPage> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.list_pins(request).await })
    }

    fn show_pin(&self, id: String) -> Reply<'_, ServicePin> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.show_pin(id).await })
    }

    fn remove_pin(&self, id: String) -> Reply<'_, ()> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.remove_pin(id).await })
    }

    fn are_pinned(&self, roots: Vec<Cid>) -> Reply<'_, Vec<bool>> {
        let client = Arc::clone(&self.client);
        self.run(async move { client.are_pinned(roots).await })
    }

    fn unregister<'a>(&'a self, root: Cid, handle: &'a str) -> Reply<'a, ()> {
        let (client, handle) = (Arc::clone(&self.client), handle.to_owned());
        self.run(async move { client.unregister(root, &handle).await })
    }
}

#[cfg(test)]
mod tests;
