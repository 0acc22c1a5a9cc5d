//! A client of the IPFS Pinning Service API 1.0.
//!
//! It keeps no state. Our requests have the remote's prefix as their name, and each call looks them up by CID, so an
//! interrupted call or a new leader creates no duplicate. `service` makes the HTTP requests, and `objects` has their
//! JSON.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{FutureExt, TryFutureExt};
use ipfs_kit_actors::ports::remote::{Registered, Registration, RemoteClient, Reply};
use ipfs_kit_content::cid::{self, Cid, Codec, Multihash};
use ipfs_kit_core::ops::{ServicePin, ServicePinLsRequest, ServicePinPage};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};

use crate::credentials::Credentials;

pub(crate) mod objects;
pub(crate) mod service;
#[cfg(test)]
mod tests;

use objects::{Meta, NewPin, PinResults, PinStatus, Status};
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
    delegates: Vec<String>,
}

impl Found {
    fn insert(&mut self, request: &PinStatus) {
        if request.status == Status::Failed {
            self.failure = request.info.as_ref().and_then(|info| info.status_details.clone());
        }
        self.delegates = request.delegates();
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
            let page = self.service.list(&cids, &self.name, &[], None, before.as_deref()).await?;
            before = next_cursor(&page, before.as_deref())?;
            let results = page.results.unwrap_or_default();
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
            if before.is_none() {
                return Ok(found);
            }
        }
        let reason = format!("the service's listing has more than {PAGES_MAX} pages");
        Err(RemoteError::new(RemoteFault::Endpoint, reason))
    }

    fn owns(&self, request: &PinStatus, root: Cid) -> bool {
        let pin = &request.pin;
        let requested = pin.meta.as_ref().and_then(|meta| meta.root.as_deref());
        pin.name.as_deref() == Some(self.name.as_str())
            && is_same(&pin.cid, root)
            && requested.is_none_or(|requested| requested == root.to_string())
    }

    /// With the name of a user's pin, or else as the cluster's copy.
    async fn add(
        &self,
        root: Cid,
        name: Option<&str>,
        mut origins: Vec<String>,
    ) -> Result<PinStatus, RemoteError> {
        let mut seen = BTreeSet::new();
        origins.retain(|origin| seen.insert(origin.clone()));
        origins.truncate(ORIGINS_MAX);
        let meta = name.is_none().then(|| Meta { root: Some(root.to_string()) });
        self.service
            .add(&NewPin { cid: root.to_string(), name: name.unwrap_or(&self.name), origins, meta })
            .await
    }

    /// Refuses a copy that this cluster or another relies on.
    fn of_user(&self, request: PinStatus) -> Result<ServicePin, RemoteError> {
        let (delegates, PinStatus { requestid: id, status, pin, .. }) =
            (request.delegates(), request);
        let name = pin.name.unwrap_or_default();
        if name == self.name || pin.meta.is_some_and(|it| it.root.is_some()) {
            return Err(maintained());
        }
        Ok(ServicePin { id, cid: pin.cid, name, status, delegates })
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
            found.insert(&self.add(root, None, origins).await?);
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
            Ok(Registered::Pending { delegates: found.delegates })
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
        found.insert(&self.add(root, None, Vec::new()).await?);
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

    fn add_pin(&self, root: Cid, name: String, origins: Vec<String>) -> Reply<'_, ServicePin> {
        Box::pin(async move {
            // Where the CID is the ID, a new request would replace a cluster's.
            let listed = self.service.list(&root.to_string(), "", &[], None, None).await?.results;
            let replaced = listed.into_iter().flatten().find(|it| is_same(&it.requestid, root));
            if name == self.name || replaced.is_some_and(|it| self.of_user(it).is_err()) {
                return Err(maintained());
            }
            self.of_user(self.add(root, Some(&name), origins).await?)
        })
    }

    fn list_pins(&self, request: ServicePinLsRequest) -> Reply<'_, ServicePinPage> {
        Box::pin(async move {
            let ServicePinLsRequest { cids, name, statuses, limit, after, .. } = request;
            let (listed, name) = (
                Vec::from_iter(cids.iter().map(ToString::to_string)).join(","),
                name.unwrap_or_default(),
            );
            let page =
                self.service.list(&listed, &name, &statuses, limit, after.as_deref()).await?;
            let next = next_cursor(&page, after.as_deref())?;
            // Services ignore filters, and the caller may remove what is listed.
            let matches = |pin: &ServicePin| {
                (name.is_empty() || pin.name == name)
                    && (statuses.is_empty() || statuses.contains(&pin.status))
                    && (cids.is_empty() || cids.iter().any(|cid| is_same(&pin.cid, cid.to_cid())))
            };
            let items =
                page.results.into_iter().flatten().flat_map(|it| self.of_user(it)).filter(matches);
            Ok(ServicePinPage { items: items.collect(), count: page.count, next })
        })
    }

    fn show_pin(&self, id: String) -> Reply<'_, ServicePin> {
        let gone =
            || RemoteError::new(RemoteFault::Refused, "the service no longer has the request");
        async move { self.of_user(self.service.get(&id).await?.ok_or_else(gone)?) }.boxed()
    }

    fn remove_pin(&self, id: String) -> Reply<'_, ()> {
        Box::pin(async move {
            self.service.get(&id).await?.map(|it| self.of_user(it)).transpose()?;
            self.service.remove(&id).await
        })
    }

    fn are_pinned(&self, roots: Vec<Cid>) -> Reply<'_, Vec<bool>> {
        async move { Ok(self.find_all(&roots).await?.iter().map(|it| it.has(Status::Pinned)).collect()) }.boxed()
    }

    fn unregister<'a>(&'a self, root: Cid, _handle: &'a str) -> Reply<'a, ()> {
        async move { self.remove_all(self.find(root).await?).await }.boxed()
    }
}

/// `None` after the last page.
fn next_cursor(page: &PinResults, before: Option<&str>) -> Result<Option<String>, RemoteError> {
    let results = page.results.as_deref().unwrap_or_default();
    let oldest = results.last().map(|request| request.created.as_str());
    // Some services count the matches of earlier pages too, and end with an empty one.
    if results.len() as u64 >= page.count || (oldest.is_none() && before.is_some()) {
        return Ok(None);
    }
    if oldest == before {
        let reason = "the service counts more pins than its pages list";
        return Err(RemoteError::new(RemoteFault::Endpoint, reason));
    }
    Ok(oldest.map(str::to_owned))
}

/// Whether a text is this CID in either version.
fn is_same(text: &str, root: Cid) -> bool {
    parse_cid(text).is_some_and(|cid| cid.codec() == root.codec() && cid.hash() == root.hash())
}

fn maintained() -> RemoteError {
    RemoteError::new(
        RemoteFault::Refused,
        "a cluster maintains this pin as a remote copy; change its claim instead",
    )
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
    Vec::from_iter(cid::versions(&root).map(|it| it.to_string())).join(",")
}
