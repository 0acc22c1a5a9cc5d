//! A client of the IPFS Pinning Service API 1.0.
//!
//! It keeps no state. Our requests have the remote's prefix as their name, and each call looks them up by CID, so an
//! interrupted call or a new leader creates no duplicate. `service` makes the HTTP requests, and `objects` has their
//! JSON.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{FutureExt, TryFutureExt};
use ipfs_kit_actors::ports::remote::{Registered, Registration, RemoteClient, Reply};
use ipfs_kit_content::cid::{Cid, Codec, Multihash};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};

use crate::credentials::Credentials;

mod objects;
mod service;
#[cfg(test)]
mod tests;

use objects::{Meta, NewPin, PinStatus, Status};
use service::Service;

/// The specification's limit for one request.
const ORIGINS_MAX: usize = 20;
/// Pages of one listing. Only a service that ignores the filters needs more than a few.
const PAGES_MAX: usize = 100;
/// Decoding some bases takes quadratic time. The longest CID fits in base 16.
const CID_BYTES_MAX: usize = 512;
/// The multihash code of an inline CID.
const IDENTITY: u64 = 0;

/// One account at a pinning service.
pub struct Pinning {
    service: Service,
    /// The name of all our requests.
    name: String,
}

/// What a listing has for one root.
#[derive(Default)]
struct Found {
    /// Our requests, by ID.
    own: BTreeMap<String, Status>,
    /// The service's explanation of one that has failed.
    failure: Option<String>,
    /// Whether a new request would overwrite another user's pin.
    is_taken: bool,
}

impl Found {
    fn insert(&mut self, request: &PinStatus) {
        if request.status == Status::Failed {
            self.failure = request.info.as_ref().and_then(|info| info.status_details.clone());
        }
        self.own.insert(request.requestid.clone(), request.status);
    }

    fn has(&self, status: Status) -> bool {
        self.own.values().any(|own| *own == status)
    }
}

impl Pinning {
    /// A client with the credential `token`; `None` if there is none. It makes no request.
    ///
    /// # Errors
    /// The URL or the token cannot be used in an HTTP request.
    pub fn new(remote: &Remote, credentials: &Credentials) -> Result<Option<Self>, RemoteError> {
        let Some(token) = credentials.get("token") else { return Ok(None) };
        Ok(Some(Self { service: Service::new(&remote.url, token)?, name: remote.prefix.clone() }))
    }

    async fn find(&self, root: Cid) -> Result<Found, RemoteError> {
        Ok(self.find_all(&[root]).await?.pop().unwrap_or_default())
    }

    /// Reads the whole listing. Every result is checked, because services ignore filters: ipfs-cluster ignores all
    /// others when it is given a CID.
    async fn find_all(&self, roots: &[Cid]) -> Result<Vec<Found>, RemoteError> {
        let mut found = Vec::from_iter(roots.iter().map(|_| Found::default()));
        let cids =
            Vec::from_iter(BTreeSet::from_iter(roots.iter().copied().map(versions))).join(",");
        let mut before = None::<String>;
        for _ in 0..PAGES_MAX {
            let page = self.service.list(&cids, &self.name, before.as_deref()).await?;
            let results = page.results.unwrap_or_default();
            let is_last = results.len() as u64 >= page.count;
            let oldest = results.last().map(|request| request.created.clone());
            for (found, &root) in found.iter_mut().zip(roots) {
                for request in &results {
                    if self.owns(request, root) {
                        found.insert(request);
                    } else {
                        // ipfs-cluster keeps one pin for each CID, and uses the CID as its ID.
                        found.is_taken |= parse_cid(&request.requestid) == Some(root);
                    }
                }
            }
            // Some services count the matches of earlier pages too, and end with an empty one.
            if is_last || (oldest.is_none() && before.is_some()) {
                return Ok(found);
            }
            if oldest == before {
                let reason = "the service counts more pins than its pages list";
                return Err(RemoteError::new(RemoteFault::Endpoint, reason));
            }
            before = oldest;
        }
        let reason = format!("the service's listing has more than {PAGES_MAX} pages");
        Err(RemoteError::new(RemoteFault::Endpoint, reason))
    }

    fn owns(&self, request: &PinStatus, root: Cid) -> bool {
        let pin = &request.pin;
        let is_same = |cid: Cid| cid.codec() == root.codec() && cid.hash() == root.hash();
        let requested = pin.meta.as_ref().and_then(|meta| meta.root.as_deref());
        pin.name.as_deref() == Some(self.name.as_str())
            && parse_cid(&pin.cid).is_some_and(is_same)
            && requested.is_none_or(|requested| requested == root.to_string())
    }

    async fn add(&self, root: Cid, mut origins: Vec<String>) -> Result<PinStatus, RemoteError> {
        let mut seen = BTreeSet::new();
        origins.retain(|origin| seen.insert(origin.clone()));
        origins.truncate(ORIGINS_MAX);
        let meta = Meta { root: Some(root.to_string()) };
        self.service.add(&NewPin { cid: root.to_string(), name: &self.name, origins, meta }).await
    }

    async fn remove_all(&self, found: Found) -> Result<(), RemoteError> {
        for id in found.own.keys() {
            self.service.remove(id).await?;
        }
        Ok(())
    }

    async fn pin(
        &self,
        registration: Registration,
        mut found: Found,
    ) -> Result<Registered, RemoteError> {
        let Registration { root, origins, .. } = registration;
        if found.own.is_empty() {
            if found.is_taken {
                return Err(taken(&root.to_string(), &self.name));
            }
            found.insert(&self.add(root, origins).await?);
        }
        for (id, status) in &found.own {
            if *status == Status::Failed {
                self.service.remove(id).await?;
            }
        }
        if found.has(Status::Pinned) {
            // No handle: at ipfs-cluster, the same ID may later be another user's.
            Ok(Registered::Done { handle: String::new() })
        } else if found.has(Status::Queued) || found.has(Status::Pinning) {
            Ok(Registered::Pending)
        } else if found.has(Status::Failed) {
            let details = found.failure.as_deref().unwrap_or("it gives no reason");
            let reason = format!("the service could not pin {root}: {details}");
            Err(self.service.error(RemoteFault::Refused, &reason))
        } else {
            let reason = format!("the service reports an unknown status for {root}");
            Err(RemoteError::new(RemoteFault::Endpoint, reason))
        }
    }

    /// Pins and unpins an inline CID, which needs no transfer. The probe of an interrupted check is removed too.
    async fn probe(&self) -> Result<(), RemoteError> {
        let root = probe_cid();
        let mut found = self.find(root).await?;
        found.insert(&self.add(root, Vec::new()).await?);
        self.remove_all(found).await
    }
}

impl RemoteClient for Pinning {
    fn check(&self) -> Reply<'_, ()> {
        self.probe().boxed()
    }

    fn register(&self, registration: Registration) -> Reply<'_, Registered> {
        self.find(registration.root).and_then(|found| self.pin(registration, found)).boxed()
    }

    fn register_all(
        &self,
        registrations: Vec<Registration>,
    ) -> Reply<'_, Vec<Result<Registered, RemoteError>>> {
        Box::pin(async move {
            let roots = Vec::from_iter(registrations.iter().map(|it| it.root));
            let (mut replies, mut failure) = (Vec::new(), None::<RemoteError>);
            for (found, registration) in self.find_all(&roots).await?.into_iter().zip(registrations)
            {
                let reply = match &failure {
                    Some(error) if !found.has(Status::Pinned) => Err(error.clone()),
                    _ => self.pin(registration, found).await,
                };
                failure =
                    failure.or(reply.clone().err().filter(|it| it.fault != RemoteFault::Refused));
                replies.push(reply);
            }
            Ok(replies)
        })
    }

    fn is_pinned(&self, root: Cid) -> Reply<'_, bool> {
        async move { Ok(self.find(root).await?.has(Status::Pinned)) }.boxed()
    }

    fn unregister<'a>(&'a self, root: Cid, _handle: &'a str) -> Reply<'a, ()> {
        async move { self.remove_all(self.find(root).await?).await }.boxed()
    }
}

/// The other pin is not adopted, because we would later remove it.
fn taken(root: &str, name: &str) -> RemoteError {
    let reason = format!(
        "the service keeps one pin for each CID, and has {root} under another name; rename that pin to {name}, or remove it"
    );
    RemoteError::new(RemoteFault::Refused, reason)
}

fn parse_cid(text: &str) -> Option<Cid> {
    if text.len() > CID_BYTES_MAX { None } else { text.parse().ok() }
}

fn probe_cid() -> Cid {
    let hash = Multihash::wrap(IDENTITY, b"ipfs-kit-probe").expect("14 bytes fit into a multihash");
    Cid::new_v1(Codec::Raw.code(), hash)
}

/// The `cid` filter for a root. It names both versions, because a service may store the other one.
fn versions(root: Cid) -> String {
    let v1 = Cid::new_v1(root.codec(), *root.hash());
    match Cid::new_v0(*root.hash()) {
        Ok(v0) if root.codec() == v0.codec() => format!("{v0},{v1}"),
        _ => v1.to_string(),
    }
}
