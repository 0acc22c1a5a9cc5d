//! [Delegated routing](https://specs.ipfs.tech/routing/http-routing-v1/): providers, peers and IPNS records.
//!
//! Only a gateway that fetches content looks anything up on the network. Nothing can be written.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH, VARY};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use data_encoding::{BASE64, HEXLOWER};
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_content::path::{Root, parse_cid};
use ipfs_kit_http::proxy::Client;
use ipfs_kit_interface::{self as api, Failure, Reach};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{
    self, NameInfo, NameRequest, Nothing, PeerAddrs, PeerRequest, ProviderList, ProvidersRequest,
    SwarmInfo,
};

use crate::answer::Gateway;
use crate::asked::Asked;
use crate::host::{self, Route};
use crate::names;
use crate::refusal::Refusal;

mod lookups;
mod peers;
#[cfg(test)]
mod tests;

use lookups::Lookups;
use peers::Peer;

pub const PREFIX: &str = "/routing/v1/";

const IPNS_RECORD: &str = "application/vnd.ipfs.ipns-record";
/// How long other providers are waited for when this node is one.
const OTHERS_WITHIN: Duration = Duration::from_secs(2);
/// How long a record without a TTL may be cached, in seconds.
const DEFAULT_TTL_S: u64 = 60;

/// The lookups in progress.
#[derive(Default)]
pub struct Routing {
    providers: Lookups<ProviderList>,
    peers: Lookups<PeerAddrs>,
    names: Lookups<NameInfo>,
}

fn invalid(what: &str) -> Refusal {
    Refusal::new(StatusCode::UNPROCESSABLE_ENTITY, format!("the path does not end in {what}"))
}

/// The node's own message is not for the public.
fn lookup_failed(failure: Failure) -> Refusal {
    match failure.code.known() {
        Some(Code::NotRunning) => {
            Refusal::new(StatusCode::NOT_IMPLEMENTED, "this node is not on the IPFS network")
        }
        Some(Code::Unavailable | Code::Timeout) => Refusal::new(
            StatusCode::GATEWAY_TIMEOUT,
            format!("the IPFS network did not answer the lookup ({})", failure.code),
        ),
        _ => failure.into(),
    }
}

async fn identity(gateway: &Gateway) -> Result<SwarmInfo, Refusal> {
    api::run::<ops::Id>(&*gateway.node, Nothing {}).await.map_err(lookup_failed)
}

impl Routing {
    /// Answers a request whose path begins with [`PREFIX`]; `None` if its host is a site, which owns all of its paths.
    pub async fn answer(
        &self,
        gateway: &Gateway,
        head: &Parts,
        client: &Client<'_>,
    ) -> Result<Option<Response>, Refusal> {
        let (asked, options) = (Asked::new(head), &gateway.options);
        let is_site = match host::route(&options.domains, client, &asked)? {
            Route::Path => false,
            Route::Unknown(domain) => names::dnslink(options, &domain).await?.is_some(),
            Route::Moved(_) | Route::Below(..) => true,
        };
        if is_site || head.method == Method::OPTIONS {
            return Ok(None);
        }
        // Anyone can make keys, so accepting records would let anyone fill the replicated names table.
        if head.method != Method::GET && head.method != Method::HEAD {
            return Err(Refusal::new(StatusCode::NOT_IMPLEMENTED, "this router is read-only"));
        }
        let response = match head.uri.path().strip_prefix(PREFIX).and_then(|it| it.split_once('/'))
        {
            Some(("providers", cid)) => {
                peers::respond(&asked, "Providers", self.providers(gateway, cid).await?)
            }
            Some(("peers", id)) => peers::respond(&asked, "Peers", self.peer(gateway, id).await?),
            Some(("ipns", name)) => self.record(gateway, &asked, name).await?,
            _ => {
                return Err(Refusal::bad_request(format!(
                    "request providers/CID, peers/PEER_ID or ipns/NAME below {PREFIX}"
                )));
            }
        };
        Ok(Some(response))
    }

    async fn providers(&self, gateway: &Gateway, cid: &str) -> Result<Vec<Peer>, Refusal> {
        let cid = parse_cid(cid).ok_or_else(|| invalid("a CID"))?;
        if gateway.reader.denylist()?.denies(&cid) {
            return Err(Refusal::denied(&cid));
        }
        let own = identity(gateway).await?;
        let is_provider = own.serves && gateway.reader.stored_len(&cid).is_some();
        let mut found: Vec<Peer> = is_provider.then(|| Peer::own(&own)).into_iter().collect();
        if gateway.options.reach != Reach::Anywhere {
            return Ok(found);
        }
        let (node, request) =
            (Arc::clone(&gateway.node), ProvidersRequest { cid: cid.into(), limit: None });
        let lookup = async move { api::run::<ops::RoutingFindProviders>(&*node, request).await };
        let within = if is_provider { OTHERS_WITHIN } else { gateway.options.timeout };
        match self.providers.run(cid.hash().to_bytes(), within, Box::pin(lookup)).await {
            // The DHT may still list this node for a block that it has deleted.
            Ok(others) => {
                found.extend(
                    others.items.into_iter().filter(|it| it.peer != own.id).map(Peer::from),
                );
            }
            Err(_) if is_provider => {}
            Err(failure) => return Err(lookup_failed(failure)),
        }
        Ok(found)
    }

    async fn peer(&self, gateway: &Gateway, id: &str) -> Result<Vec<Peer>, Refusal> {
        let id = Name::parse(id).ok_or_else(|| invalid("a peer ID"))?.peer_id();
        let own = identity(gateway).await?;
        if id == own.id {
            return Ok(vec![Peer::own(&own)]);
        }
        if gateway.options.reach != Reach::Anywhere {
            return Ok(Vec::new());
        }
        let (node, request) = (Arc::clone(&gateway.node), PeerRequest { peer: id.clone() });
        let lookup = async move { api::run::<ops::RoutingFindPeer>(&*node, request).await };
        match self.peers.run(id.into_bytes(), gateway.options.timeout, Box::pin(lookup)).await {
            Ok(found) => Ok(vec![found.into()]),
            Err(failure) if failure.code == Code::NotFound => Ok(Vec::new()),
            Err(failure) if failure.code == Code::Usage => Err(invalid("a peer ID")),
            Err(failure) => Err(lookup_failed(failure)),
        }
    }

    async fn record(
        &self,
        gateway: &Gateway,
        asked: &Asked<'_>,
        name: &str,
    ) -> Result<Response, Refusal> {
        let name = Name::parse(name)
            .ok_or_else(|| Refusal::bad_request("the path does not end in an IPNS name"))?;
        if !asked.items(ACCEPT).any(|it| it.starts_with(IPNS_RECORD) || it.starts_with("*/*")) {
            let message = format!("retry with Accept: {IPNS_RECORD}");
            return Err(Refusal::new(StatusCode::NOT_ACCEPTABLE, message));
        }
        if gateway.reader.denylist()?.allows(&Root::Key(name), &[]) == Some(false) {
            return Err(Refusal::denied(&name));
        }
        let (node, request) = (Arc::clone(&gateway.node), NameRequest { name: name.to_string() });
        let found = if gateway.options.reach == Reach::Anywhere {
            let lookup = async move { api::run::<ops::NameLookup>(&*node, request).await };
            self.names.run(name.cid().to_bytes(), gateway.options.timeout, Box::pin(lookup)).await
        } else {
            api::run::<ops::NameShow>(&*node, request).await
        };
        let info = match found {
            Ok(info) if info.valid_ms > 0 => info,
            Err(failure) if failure.code != Code::NotFound => return Err(lookup_failed(failure)),
            _ => {
                let message = format!("this router has no valid IPNS record for {name}");
                return Err(Refusal::new(StatusCode::NOT_FOUND, message));
            }
        };
        let record = BASE64.decode(info.record.as_bytes());
        let record = record.map_err(|error| Refusal::unusable(error.to_string()))?;
        let etag = format!("\"{}\"", HEXLOWER.encode(&sha2_256(&record)[..16]));
        let is_cached = asked.items(IF_NONE_MATCH).any(|it| it.trim_start_matches("W/") == etag);
        let ttl_s = if info.ttl_ms == 0 { DEFAULT_TTL_S } else { info.ttl_ms / 1000 };
        let headers = [
            (CACHE_CONTROL, format!("public, max-age={}", ttl_s.min(info.valid_ms / 1000))),
            (ETAG, etag),
            (VARY, "Accept".to_owned()),
        ];
        Ok(match is_cached {
            true => (StatusCode::NOT_MODIFIED, headers).into_response(),
            false => (headers, [(CONTENT_TYPE, IPNS_RECORD)], record).into_response(),
        })
    }
}
