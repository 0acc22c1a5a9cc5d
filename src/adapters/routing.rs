//! A client of [delegated routers](https://specs.ipfs.tech/routing/http-routing-v1/): providers and IPNS records over
//! HTTP. All routers are asked concurrently, and nothing that they send is trusted.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::ports::{Gateway, HttpProviders};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_config::GatewayUrl;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_ipfs::{PeerAddr, Router};
use reqwest::{Client, redirect};
use tokio::time::{Instant, timeout_at};

use crate::gateway::{self, CONNECT_MAX, QUIET_MAX};
use crate::http_client;

mod addresses;
mod endpoint;
mod records;
#[cfg(test)]
mod tests;

pub use records::{ProviderRecord, ResponseError, parse_providers};

use addresses::Scope;
use endpoint::{Endpoint, LOOKUP_TIMEOUT, Named, RouterError};

/// How long a lookup goes on after its first provider, so that a slow router does not hold back a fast one's results.
const GRACE: Duration = Duration::from_secs(2);
/// Lookups whose outcome is remembered.
const OUTCOMES_MAX: usize = 256;

/// The configured routers. Clones share connections and limits.
#[derive(Clone)]
pub struct Routers {
    all: Arc<[Endpoint]>,
    /// For providers in [`Scope::Public`].
    public: Client,
    /// For providers in [`Scope::Private`].
    private: Client,
    /// Whether any router answered the swarm's latest lookups, newest first. Its port can't report a failure.
    outcomes: Shared<VecDeque<(Cid, bool)>>,
    /// The providers that routers on private addresses have named, newest first.
    named_privately: Shared<VecDeque<PeerAddr>>,
}

impl Routers {
    /// The routers at these base URLs; `None` if there are none.
    ///
    /// # Errors
    /// An `https` router is listed, and the machine has no certificates.
    pub fn new(urls: &[GatewayUrl]) -> reqwest::Result<Option<Self>> {
        if urls.is_empty() {
            return Ok(None);
        }
        let http = http_client::of_internet(urls.iter().any(GatewayUrl::is_https), |client| {
            client.connect_timeout(CONNECT_MAX).redirect(redirect::Policy::none())
        })?;
        // A redirect or a proxy would bypass the check of the resolved addresses.
        let for_providers = |scope: Scope| {
            http_client::of_internet(false, |client| {
                let client = client.connect_timeout(CONNECT_MAX).read_timeout(QUIET_MAX);
                client.redirect(redirect::Policy::none()).no_proxy().dns_resolver(scope)
            })
        };
        Ok(Some(Self {
            all: urls.iter().map(|url| Endpoint::new(url, http.clone())).collect(),
            public: for_providers(Scope::Public)?,
            private: for_providers(Scope::Private)?,
            outcomes: Shared::default(),
            named_privately: Shared::default(),
        }))
    }

    /// Providers as they arrive, and one error for each router that fails.
    fn providers(&self, cid: Cid) -> BoxStream<'static, Result<Named, RouterError>> {
        stream::select_all(self.all.iter().map(|router| router.providers(cid))).boxed()
    }

    /// Whether a router answered the latest [`Router::find_providers`] for this CID, if only with an empty list.
    pub(crate) fn has_answered(&self, cid: &Cid) -> bool {
        self.outcomes.read(|all| all.iter().find(|it| it.0 == *cid).is_some_and(|it| it.1))
    }

    /// The valid records of a name, at most one from each router; `None` if every router failed.
    pub(crate) async fn get_name(&self, name: Name, within: Duration) -> Option<Vec<Vec<u8>>> {
        let asked: Vec<_> = self.all.iter().map(|it| it.clone().get_name(name, within)).collect();
        let answers: Vec<Option<Vec<u8>>> = join_all(asked).await.into_iter().flatten().collect();
        (!answers.is_empty()).then(|| answers.into_iter().flatten().collect())
    }

    /// Sends a record to every router, and returns how many took it.
    pub(crate) async fn put_name(&self, name: Name, record: Bytes) -> usize {
        let sent: Vec<_> =
            self.all.iter().map(|it| it.clone().put_name(name, record.clone())).collect();
        join_all(sent).await.into_iter().flatten().count()
    }
}

impl Router for Routers {
    fn is_private(&self, provider: &PeerAddr) -> bool {
        self.named_privately.read(|all| all.contains(provider))
    }

    fn find_providers(&self, cid: Cid) -> BoxFuture<'static, Vec<PeerAddr>> {
        let routers = self.clone();
        Box::pin(async move {
            let mut arriving = routers.providers(cid);
            let (mut found, mut working) = (Vec::new(), routers.all.len());
            // Later than the routers' own timeouts, so that those are logged.
            let mut deadline = Instant::now() + LOOKUP_TIMEOUT + GRACE;
            let has_answered = loop {
                match timeout_at(deadline, arriving.next()).await {
                    Ok(Some(Ok(named))) => {
                        deadline = deadline.min(Instant::now() + GRACE);
                        let peer = addresses::peer(&named.record, named.scope);
                        if named.scope == Scope::Private {
                            routers.named_privately.write(|all| {
                                all.retain(|it| *it != peer);
                                all.truncate(OUTCOMES_MAX - 1);
                                all.push_front(peer.clone());
                            });
                        }
                        found.push(peer);
                    }
                    Ok(Some(Err(_))) => working = working.saturating_sub(1),
                    Ok(None) => break working > 0 || !found.is_empty(),
                    Err(_) => break !found.is_empty(),
                }
            };
            routers.outcomes.write(|outcomes| {
                outcomes.truncate(OUTCOMES_MAX - 1);
                outcomes.push_front((cid, has_answered));
            });
            found
        })
    }
}

impl HttpProviders for Routers {
    fn gateways_for(&self, cid: Cid) -> BoxStream<'static, Arc<dyn Gateway>> {
        let (public, private) = (self.public.clone(), self.private.clone());
        let gateways = move |named: Result<Named, RouterError>| {
            let mut gateways = Vec::new();
            if let Ok(Named { record, scope }) = named {
                let http = if scope == Scope::Public { &public } else { &private };
                for url in addresses::gateway_urls(&record, scope) {
                    gateways.push(gateway::provider(url, http.clone()));
                }
            }
            stream::iter(gateways)
        };
        self.providers(cid).flat_map(gateways).boxed()
    }
}
