//! An S3 bucket in memory, which all machines share and which can fail.
//!
//! A write is queued when it is sent, so it takes effect even if its caller crashes or gets no response.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{FutureExt, ready};
use ipfs_kit_actors::ports::remote::{
    LISTED_MAX, ListedObject, RemoteClient, RemoteClients, Reply,
};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::remote::objects::RemoteObject;
use ipfs_kit_core::remote::{KeyId, Remote, RemoteError, RemoteFault, RemoteKind};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::HostId;
use crate::rng::Rng;
use crate::trace::Trace;

/// How long a request normally takes, in milliseconds.
const LATENCY_MIN_MS: u64 = 5;
const LATENCY_MAX_MS: u64 = 50;
/// The longest time until a client gives up on a connection, in milliseconds.
const TIMEOUT_MAX_MS: u64 = 2_000;
/// The longest time from sending a write to its effect, in milliseconds. The product relies on this being less than
/// the grace period.
const WRITE_DELAY_MAX_MS: u64 = 3_000;

/// The keys in the credentials, if the remote is encrypted. Objects stay plain, and only name their key.
pub const KEYS: [KeyId; 2] = [KeyId([1; 8]), KeyId([2; 8])];

/// How requests to the remote fail.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FailureMode {
    /// They don't arrive.
    #[default]
    Unreachable,
    /// They are rejected, as with HTTP status 503.
    Throttled,
    /// They take up to `latency` longer.
    Slow,
    /// Reads return wrong bytes; what is stored stays intact.
    Corrupt,
    /// The caller gets an error, but a write takes effect, possibly after the error.
    LostResponse,
}

/// A failure that is in force.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RemoteFailure {
    /// What happens to an affected request.
    pub mode: FailureMode,
    /// The share of requests that is affected.
    pub per_mille: u32,
    /// The longest additional delay of a slow request.
    pub latency_ms: u64,
}

/// A kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Method {
    /// Stores an object.
    Put,
    /// Reads a range of an object.
    Get,
    /// Reads one page of a listing.
    List,
    /// Deletes an object.
    Delete,
    /// The probe of `remote.check`, counted as one request.
    Check,
}

/// The bucket; clones are handles to the same one.
#[derive(Clone, Debug)]
pub struct SimRemote {
    trace: Trace,
    bucket: Shared<Bucket>,
}

#[derive(Debug)]
struct Bucket {
    rng: Rng,
    objects: BTreeMap<String, Bytes>,
    /// By the time of their effect and the order of sending: the key, and the bytes unless it is deleted.
    writes: BTreeMap<(u64, u64), (String, Option<Bytes>)>,
    failures: Vec<RemoteFailure>,
    /// The keys of the objects that the service has lost.
    lost: BTreeSet<String>,
    /// The machines that have credentials.
    authorized: BTreeSet<HostId>,
    requests: BTreeMap<Method, u64>,
    has_keys: bool,
    /// The encryption key with which each object was last sent.
    encrypted: BTreeMap<String, KeyId>,
}

/// What becomes of one request.
struct Outcome {
    response_ms: u64,
    /// When a write takes effect, counted from sending like `response_ms`; `None` if it doesn't.
    effect_ms: Option<u64>,
    error: Option<RemoteError>,
    /// Selects the byte of a read that is changed.
    corruption: Option<u64>,
}

/// The key of an object in the bucket.
#[must_use]
pub fn key(remote: &Remote, name: &str) -> String {
    format!("{}/{name}", remote.prefix)
}

impl SimRemote {
    /// An empty bucket that works, and for which no machine has credentials.
    #[must_use]
    pub fn new(seed: u64, trace: Trace) -> Self {
        let bucket = Bucket {
            rng: Rng::new(seed, "remote"),
            objects: BTreeMap::new(),
            writes: BTreeMap::new(),
            failures: Vec::new(),
            lost: BTreeSet::new(),
            authorized: BTreeSet::new(),
            requests: BTreeMap::new(),
            has_keys: false,
            encrypted: BTreeMap::new(),
        };
        Self { trace, bucket: Shared::new(bucket) }
    }

    /// The port of a machine's node.
    #[must_use]
    pub fn clients(&self, host: HostId) -> Arc<dyn RemoteClients> {
        Arc::new(Clients { sim: self.clone(), host })
    }

    /// Installs or removes a machine's credentials for its role. Masters and every other worker get them, and leechers
    /// have none. A demoted master keeps them.
    pub fn provision(&self, host: HostId, role: Role) {
        self.bucket.write(|bucket| {
            if role == Role::Leecher {
                bucket.authorized.remove(&host);
            } else if role == Role::Master || host.0.is_multiple_of(2) {
                bucket.authorized.insert(host);
            }
        });
    }

    /// Adds [`KEYS`] to all credentials.
    pub fn provision_keys(&self) {
        self.bucket.write(|bucket| bucket.has_keys = true);
    }

    /// Replaces the failures of the requests that are sent from now on.
    pub fn set_failures(&self, failures: Vec<RemoteFailure>) {
        self.bucket.write(|bucket| bucket.failures = failures);
    }

    /// Deletes an object without a request, as a lifecycle rule does.
    pub fn lose(&self, key: &str) {
        self.trace.event(format_args!("remote loses {key}"));
        self.bucket.write(|bucket| {
            bucket.objects.remove(key);
            bucket.lost.insert(key.to_owned());
        });
    }

    /// The keys that were given to [`SimRemote::lose`].
    #[must_use]
    pub fn lost(&self) -> BTreeSet<String> {
        self.bucket.read(|bucket| bucket.lost.clone())
    }

    /// The number of requests so far, with those that failed.
    #[must_use]
    pub fn requests(&self) -> BTreeMap<Method, u64> {
        self.bucket.read(|bucket| bucket.requests.clone())
    }

    /// Looks at the objects by [`key`], without a request.
    pub fn objects<R>(&self, look: impl FnOnce(&BTreeMap<String, Bytes>) -> R) -> R {
        let now_ms = self.trace.now_ms();
        self.bucket.write(|bucket| {
            bucket.apply_writes(now_ms);
            look(&bucket.objects)
        })
    }

    /// Sends a request and waits for the response. Returns [`Outcome::corruption`].
    async fn request(
        &self,
        host: HostId,
        method: Method,
        key: &str,
        body: Option<Bytes>,
    ) -> Result<Option<u64>, RemoteError> {
        let now_ms = self.trace.now_ms();
        let Outcome { response_ms, effect_ms, error, corruption } =
            self.bucket.write(|bucket| bucket.receive(now_ms, method, key, body));
        let result = match (&error, corruption) {
            (Some(error), _) => error.reason.as_str(),
            (None, Some(_)) => "wrong bytes",
            (None, None) => "ok",
        };
        let effect = effect_ms.map(|ms| format!(", takes effect in {ms} ms")).unwrap_or_default();
        self.trace.event(format_args!(
            "{host}>remote {method:?} {key}: {result} in {response_ms} ms{effect}"
        ));
        tokio::time::sleep(Duration::from_millis(response_ms)).await;
        error.map_or(Ok(corruption), Err)
    }
}

impl Bucket {
    fn receive(&mut self, now_ms: u64, method: Method, key: &str, body: Option<Bytes>) -> Outcome {
        *self.requests.entry(method).or_default() += 1;
        let outcome = self.draw(method);
        if let Some(effect_ms) = outcome.effect_ms {
            let sequence: u64 = self.requests.values().sum();
            self.writes.insert((now_ms + effect_ms, sequence), (key.to_owned(), body));
        }
        outcome
    }

    fn draw(&mut self, method: Method) -> Outcome {
        let Self { rng, failures, .. } = self;
        let hits: Vec<_> = failures.iter().filter(|it| rng.chance(it.per_mille)).collect();
        let has = |mode: FailureMode| hits.iter().any(|it| it.mode == mode);
        let slow = hits.iter().filter(|it| it.mode == FailureMode::Slow);
        let extra_ms = slow.map(|it| it.latency_ms).max().unwrap_or_default();
        let response_ms = rng.within(LATENCY_MIN_MS..=LATENCY_MAX_MS + extra_ms);
        let is_write = matches!(method, Method::Put | Method::Delete);
        let failed = |fault: RemoteFault, reason: &str| Outcome {
            response_ms,
            effect_ms: None,
            error: Some(RemoteError::new(fault, reason)),
            corruption: None,
        };
        if has(FailureMode::Unreachable) {
            let response_ms = rng.within(LATENCY_MIN_MS..=TIMEOUT_MAX_MS);
            Outcome { response_ms, ..failed(RemoteFault::Endpoint, "the connection failed") }
        } else if has(FailureMode::Throttled) {
            failed(RemoteFault::Throttled, "too many requests")
        } else if has(FailureMode::LostResponse) {
            let effect_ms = is_write.then(|| rng.within(0..=WRITE_DELAY_MAX_MS));
            Outcome { effect_ms, ..failed(RemoteFault::Endpoint, "the connection was reset") }
        } else {
            let effect_ms = is_write.then(|| rng.within(0..=response_ms.min(WRITE_DELAY_MAX_MS)));
            let is_corrupt = method == Method::Get && has(FailureMode::Corrupt);
            let corruption = is_corrupt.then(|| rng.number());
            Outcome { response_ms, effect_ms, error: None, corruption }
        }
    }

    fn apply_writes(&mut self, now_ms: u64) {
        while let Some(write) = self.writes.first_entry().filter(|it| it.key().0 <= now_ms) {
            match write.remove() {
                (key, Some(bytes)) => self.objects.insert(key, bytes),
                (key, None) => self.objects.remove(&key),
            };
        }
    }
}

struct Clients {
    sim: SimRemote,
    host: HostId,
}

impl RemoteClients for Clients {
    fn open<'a>(
        &'a self,
        remote: &'a Remote,
        current: Option<KeyId>,
    ) -> Reply<'a, Option<Arc<dyn RemoteClient>>> {
        let is_authorized = self.sim.bucket.read(|bucket| bucket.authorized.contains(&self.host));
        let client = (is_authorized && remote.kind == RemoteKind::S3).then(|| {
            let client =
                Client { sim: self.sim.clone(), host: self.host, remote: remote.clone(), current };
            Arc::new(client) as Arc<dyn RemoteClient>
        });
        ready(Ok(client)).boxed()
    }

    fn key_ids(&self, _: String) -> Reply<'_, Vec<KeyId>> {
        let has_keys = self.sim.bucket.read(|it| it.has_keys && it.authorized.contains(&self.host));
        ready(Ok(if has_keys { KEYS.into() } else { Vec::new() })).boxed()
    }
}

struct Client {
    sim: SimRemote,
    host: HostId,
    remote: Remote,
    current: Option<KeyId>,
}

impl Client {
    /// A request whose response has no content.
    fn send(&self, method: Method, name: &str, body: Option<Bytes>) -> Reply<'_, ()> {
        let key = key(&self.remote, name);
        async move { self.sim.request(self.host, method, &key, body).await.map(drop) }.boxed()
    }
}

impl RemoteClient for Client {
    fn check(&self) -> Reply<'_, ()> {
        self.send(Method::Check, "", None)
    }

    fn put<'a>(&'a self, object: &'a RemoteObject, bytes: Bytes) -> Reply<'a, Option<String>> {
        let used = object.key().or(self.current).map(|it| (key(&self.remote, &object.name), it));
        self.sim.bucket.write(|bucket| bucket.encrypted.extend(used));
        self.send(Method::Put, &object.name, Some(bytes)).map(|sent| sent.map(|()| None)).boxed()
    }

    fn get<'a>(&'a self, object: &'a RemoteObject, range: Range<u64>) -> Reply<'a, Bytes> {
        Box::pin(async move {
            let key = key(&self.remote, &object.name);
            let corruption = self.sim.request(self.host, Method::Get, &key, None).await?;
            let failed = |fault: RemoteFault, what: &str| {
                RemoteError::new(fault, format!("{} {what}", object.name))
            };
            let stored = self.sim.objects(|objects| objects.get(&key).cloned());
            let stored = stored.ok_or_else(|| failed(RemoteFault::Missing, "does not exist"))?;
            assert!(!range.is_empty(), "the port allows no empty range");
            let bytes = stored.get(range.start as usize..range.end as usize);
            let mut bytes =
                bytes.ok_or_else(|| failed(RemoteFault::Corrupt, "is too short"))?.to_vec();
            if let Some(number) = corruption {
                bytes[(number % (range.end - range.start)) as usize] ^= 0xff;
            }
            Ok(Bytes::from(bytes))
        })
    }

    fn key_of<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, KeyId> {
        Box::pin(async move {
            self.get(object, 0..1).await?;
            let key = key(&self.remote, &object.name);
            let found = self.sim.bucket.read(|bucket| bucket.encrypted.get(&key).copied());
            found.ok_or_else(|| RemoteError::new(RemoteFault::Corrupt, "it is not encrypted"))
        })
    }

    fn list<'a>(&'a self, directory: &'a str, after: &'a str) -> Reply<'a, Vec<ListedObject>> {
        Box::pin(async move {
            self.send(Method::List, directory, None).await?;
            let (prefix, directory) = (key(&self.remote, ""), format!("{directory}/"));
            let listed = |(key, bytes): (&String, &Bytes)| {
                let name = key.strip_prefix(&prefix)?;
                (name.starts_with(&directory) && name > after)
                    .then(|| ListedObject { name: name.to_owned(), bytes: bytes.len() as u64 })
            };
            let page: Vec<ListedObject> =
                self.sim.objects(|all| all.iter().filter_map(listed).take(LISTED_MAX).collect());
            Ok(page)
        })
    }

    fn delete<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, ()> {
        self.send(Method::Delete, &object.name, None)
    }
}
