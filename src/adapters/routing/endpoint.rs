//! The requests to one router. Each failure is logged here.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt, TryFutureExt, TryStreamExt};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::ports::Clock;
use ipfs_kit_config::GatewayUrl;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::ipns::{MAX_RECORD_LEN_BYTES, Name, Record, RecordError};
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{Client, RequestBuilder, Response, StatusCode};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout};

use super::addresses::{Scope, ip_of};
use super::records::{
    BITSWAP, GATEWAY, ProviderRecord, RECORDS_MAX, RESPONSE_BYTES_MAX, ResponseError,
    parse_providers,
};
use crate::clock::SystemClock;
use crate::http_client::{RequestError, RetryPolicy};

/// For a provider lookup, including its body. The swarm gives up after 30 s.
pub(super) const LOOKUP_TIMEOUT: Duration = Duration::from_secs(25);
/// For publishing a record, which the router may pass on to the DHT before it answers.
const PUT_TIMEOUT: Duration = Duration::from_secs(25);
/// Concurrent requests to one router.
const REQUESTS_MAX: usize = 32;

const NDJSON: &str = "application/x-ndjson";
const IPNS_RECORD: &str = "application/vnd.ipfs.ipns-record";

/// Why a router gave no answer.
#[derive(Debug, thiserror::Error)]
pub(super) enum RouterError {
    #[error(transparent)]
    Http(#[from] reqwest::Error),
    #[error(transparent)]
    Request(#[from] RequestError),
    #[error("it returned {0}")]
    Status(StatusCode),
    #[error("{REQUESTS_MAX} earlier requests are still in progress")]
    Busy,
    #[error(transparent)]
    Response(#[from] ResponseError),
    #[error("the IPNS record is invalid")]
    Record(#[from] RecordError),
}

/// A provider, with the scope of the router that named it.
pub(super) struct Named {
    pub(super) record: ProviderRecord,
    pub(super) scope: Scope,
}

#[derive(Clone)]
pub(super) struct Endpoint {
    /// Ends in `/routing/v1`.
    base: String,
    http: Client,
    /// Its callers repeat their lookups, so only `Retry-After` applies.
    policy: RetryPolicy,
    slots: Arc<Semaphore>,
}

fn has_type(response: &Response, wanted: &str) -> bool {
    let sent = response.headers().get(CONTENT_TYPE).and_then(|sent| sent.to_str().ok());
    sent.is_some_and(|sent| sent.to_ascii_lowercase().starts_with(wanted))
}

/// Whether a status says that the router has nothing to give.
fn is_absent(status: StatusCode) -> bool {
    matches!(status.as_u16(), 404 | 410 | 451)
}

/// Both the connection and the name must be private: the first may be to a proxy, and the second may change.
async fn scope_of(url: reqwest::Url, remote: Option<std::net::SocketAddr>) -> Scope {
    let is_private = |ip: std::net::IpAddr| Scope::of(ip) == Some(Scope::Private);
    if !remote.is_some_and(|remote| is_private(remote.ip())) {
        return Scope::Public;
    }
    let ips: Vec<std::net::IpAddr> = match ip_of(&url) {
        Some(ip) => vec![ip],
        None => {
            let host = url.host_str().unwrap_or_default().to_owned();
            let found = tokio::net::lookup_host((host, 0)).await;
            found.into_iter().flatten().map(|address| address.ip()).collect()
        }
    };
    if !ips.is_empty() && ips.into_iter().all(is_private) { Scope::Private } else { Scope::Public }
}

impl Endpoint {
    pub(super) fn new(url: &GatewayUrl, http: Client) -> Self {
        // Other programs' settings include the prefix.
        let base = format!("{}/routing/v1", url.to_string().trim_end_matches("/routing/v1"));
        Self {
            base,
            http,
            policy: RetryPolicy::default(),
            slots: Arc::new(Semaphore::new(REQUESTS_MAX)),
        }
    }

    fn log(&self, error: &RouterError) {
        if matches!(error, RouterError::Request(RequestError::Paused(_))) {
            return;
        }
        let (router, error) = (self.base.as_str(), with_causes(error));
        tracing::warn!(router, error, "a request to a router failed");
    }

    /// `within` covers the wait for a slot and the response's body.
    async fn send(
        &self,
        request: RequestBuilder,
        within: Duration,
    ) -> Result<(Response, OwnedSemaphorePermit), RouterError> {
        let begun = Instant::now();
        let slot = timeout(within, Arc::clone(&self.slots).acquire_owned()).await;
        let slot = slot.ok().and_then(Result::ok).ok_or(RouterError::Busy)?;
        Ok((self.policy.send(request.timeout(within.saturating_sub(begun.elapsed()))).await?, slot))
    }

    /// Providers as they arrive. An error is the last item.
    pub(super) fn providers(&self, cid: Cid) -> BoxStream<'static, Result<Named, RouterError>> {
        let router = self.clone();
        let opened = self.clone().open(cid).map_ok(|body| stream::try_unfold(body, next_provider));
        opened.try_flatten_stream().inspect_err(move |error| router.log(error)).boxed()
    }

    async fn open(self, cid: Cid) -> Result<Option<Body>, RouterError> {
        let cid = Cid::new_v1(cid.codec(), *cid.hash());
        let url =
            format!("{}/providers/{cid}?filter-protocols=unknown,{BITSWAP},{GATEWAY}", self.base);
        let request = self.http.get(url).header(ACCEPT, format!("{NDJSON}, application/json"));
        let (response, slot) = self.send(request, LOOKUP_TIMEOUT).await?;
        match response.status() {
            StatusCode::OK => {}
            status if is_absent(status) => return Ok(None),
            status => return Err(RouterError::Status(status)),
        }
        let (url, remote) = (response.url().clone(), response.remote_addr());
        let scope = scope_of(url, remote).await;
        Ok(Some(Body {
            scope,
            is_ndjson: has_type(&response, NDJSON),
            response: Some(response),
            bytes: Vec::new(),
            parsed_bytes: 0,
            ready: VecDeque::new(),
            taken: 0,
            _slot: slot,
        }))
    }

    /// The router's record of a name, if it has one that has not expired.
    pub(super) async fn get_name(
        self,
        name: Name,
        within: Duration,
    ) -> Result<Option<Vec<u8>>, RouterError> {
        self.fetch_record(name, within).await.inspect_err(|error| self.log(error))
    }

    async fn fetch_record(
        &self,
        name: Name,
        within: Duration,
    ) -> Result<Option<Vec<u8>>, RouterError> {
        let request = self.http.get(format!("{}/ipns/{name}", self.base));
        let (mut response, _slot) = self.send(request.header(ACCEPT, IPNS_RECORD), within).await?;
        match response.status() {
            // The specification gives every other type this meaning.
            StatusCode::OK if !has_type(&response, IPNS_RECORD) => return Ok(None),
            StatusCode::OK => {}
            status if is_absent(status) => return Ok(None),
            status => return Err(RouterError::Status(status)),
        }
        let mut encoded = Vec::new();
        while let Some(chunk) = response.chunk().await? {
            append(&mut encoded, &chunk, MAX_RECORD_LEN_BYTES)?;
        }
        let record = Record::verified(&name, &encoded)?;
        Ok((record.expires_ms > SystemClock.wall_ms()).then_some(encoded))
    }

    pub(super) async fn put_name(self, name: Name, record: Bytes) -> Result<(), RouterError> {
        self.send_record(name, record).await.inspect_err(|error| self.log(error))
    }

    async fn send_record(&self, name: Name, record: Bytes) -> Result<(), RouterError> {
        Record::verified(&name, &record)?;
        let request = self.http.put(format!("{}/ipns/{name}", self.base));
        let request = request.header(CONTENT_TYPE, IPNS_RECORD).body(record);
        let status = self.send(request, PUT_TIMEOUT).await?.0.status();
        if status.is_success() { Ok(()) } else { Err(RouterError::Status(status)) }
    }
}

fn append(bytes: &mut Vec<u8>, chunk: &[u8], limit_bytes: usize) -> Result<(), ResponseError> {
    if bytes.len() + chunk.len() > limit_bytes {
        return Err(ResponseError::TooLarge(limit_bytes));
    }
    bytes.extend_from_slice(chunk);
    Ok(())
}

/// A list of providers that is being received.
struct Body {
    /// `None` once it has ended.
    response: Option<Response>,
    scope: Scope,
    is_ndjson: bool,
    bytes: Vec<u8>,
    parsed_bytes: usize,
    ready: VecDeque<ProviderRecord>,
    taken: usize,
    _slot: OwnedSemaphorePermit,
}

async fn next_provider(body: Option<Body>) -> Result<Option<(Named, Option<Body>)>, RouterError> {
    let Some(mut body) = body else { return Ok(None) };
    while body.taken < RECORDS_MAX {
        if let Some(record) = body.ready.pop_front() {
            body.taken += 1;
            return Ok(Some((Named { record, scope: body.scope }, Some(body))));
        }
        let Some(response) = body.response.as_mut() else { break };
        let chunk = response.chunk().await?;
        let before = body.bytes.len();
        let end = match chunk {
            Some(chunk) => {
                append(&mut body.bytes, &chunk, RESPONSE_BYTES_MAX)?;
                match chunk.iter().rposition(|byte| *byte == b'\n') {
                    Some(at) if body.is_ndjson => before + at,
                    _ => continue,
                }
            }
            None => {
                body.response = None;
                before
            }
        };
        body.ready = parse_providers(&body.bytes[body.parsed_bytes..end], body.is_ndjson)?.into();
        body.parsed_bytes = end;
    }
    Ok(None)
}
