//! HTTP requests to the upload service and to its storage nodes.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use bytes::Bytes;
use ipfs_kit_adapters::http_client::{Download, RetryPolicy};
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::remote::{RemoteError, RemoteFault, TEXT_BYTES_MAX};
use reqwest::header::{ACCEPT, CONTENT_RANGE, CONTENT_TYPE, RANGE, TRANSFER_ENCODING};
use reqwest::{Client, RequestBuilder, StatusCode, Url, Version};

use super::receipt::Response;
use super::ucan::Request;
use crate::http::{self, endpoint_error};

#[cfg(test)]
mod tests;

const CAR_TYPE: &str = "application/vnd.ipld.car";
/// Bytes of an agent message. A response repeats the invocation and its proofs.
const MESSAGE_BYTES_MAX: usize = 4 << 20;
const ERROR_BYTES_MAX: usize = 4 << 10;
/// Origins to which connections are kept.
const CLIENTS_MAX: usize = 32;

/// The connections of one remote. Every request is idempotent, so all are retried.
pub(super) struct Transport {
    /// Without a slash at the end.
    service_url: String,
    /// By origin.
    clients: Mutex<BTreeMap<String, (Client, RetryPolicy)>>,
}

impl Transport {
    pub(super) fn new(service_url: &str) -> Self {
        let service_url = service_url.trim_end_matches('/').to_owned();
        Self { service_url, clients: Mutex::default() }
    }

    fn client(&self, url: &str) -> Result<(Client, RetryPolicy), RemoteError> {
        let url = Url::parse(url).map_err(|_| endpoint_error("the URL is not valid"))?;
        let origin = url.origin().ascii_serialization();
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = clients.get(&origin) {
            return Ok(client.clone());
        }
        if clients.len() == CLIENTS_MAX {
            clients.clear();
        }
        let client = (http::client(&origin)?, RetryPolicy::default());
        clients.insert(origin, client.clone());
        Ok(client)
    }

    /// Checks a URL from which a blob is to be read. It is stored in the cluster state.
    pub(super) fn check_storage_url(&self, url: &str) -> Result<(), RemoteError> {
        if url.len() > TEXT_BYTES_MAX {
            return Err(endpoint_error("the URL of a blob is too long"));
        }
        self.check_scheme(url)
    }

    fn check_scheme(&self, url: &str) -> Result<(), RemoteError> {
        let is_plain = |url: &str| url.starts_with("http://");
        if url.starts_with("https://") || (is_plain(url) && is_plain(&self.service_url)) {
            return Ok(());
        }
        Err(endpoint_error(
            "the service names a storage node whose URL does not begin with https://",
        ))
    }

    /// Sends a request to the server of a URL, and reads its response.
    async fn exchange<T, F: Future<Output = Result<T, RemoteError>>>(
        &self,
        url: &str,
        request: impl Fn(&Client) -> RequestBuilder,
        read: impl Fn(reqwest::Response) -> F,
    ) -> Result<T, RemoteError> {
        let (client, policy) = self.client(url)?;
        let attempt = || async {
            read(policy.send(request(&client)).await.map_err(http::transport_error)?).await
        };
        let is_transient = |error: &RemoteError| {
            matches!(error.fault, RemoteFault::Endpoint | RemoteFault::Throttled)
        };
        policy.retry(attempt, |result| result.as_ref().is_err_and(is_transient)).await
    }

    pub(super) async fn send(&self, request: &Request) -> Result<Response, RemoteError> {
        let post = |client: &Client| {
            let post = client.post(&self.service_url).body(request.body.clone());
            post.header(CONTENT_TYPE, CAR_TYPE).header(ACCEPT, CAR_TYPE)
        };
        Response::read(&self.exchange(&self.service_url, post, read_message).await?, request.task)
    }

    /// `None` while the task has no receipt.
    pub(super) async fn receipt(&self, task: Cid) -> Result<Option<Response>, RemoteError> {
        let url = format!("{}/receipt/{task}", self.service_url);
        let read = |response: reqwest::Response| async move {
            if response.status() == StatusCode::NOT_FOUND {
                return Ok(None);
            }
            read_message(response).await.map(Some)
        };
        let body = self.exchange(&url, |client| client.get(&url), read);
        body.await?.map(|body| Response::read(&body, task)).transpose()
    }

    pub(super) async fn put(
        &self,
        url: &str,
        headers: &[(String, String)],
        bytes: Bytes,
    ) -> Result<(), RemoteError> {
        self.check_scheme(url)?;
        let put = |client: &Client| {
            headers.iter().fold(client.put(url).body(bytes.clone()), |put, (name, value)| {
                put.header(name, value)
            })
        };
        let check = |response: reqwest::Response| async move {
            match response.status() {
                status if status.is_success() => Ok(()),
                status => Err(http::status_error(status, "a storage node refused a blob")),
            }
        };
        self.exchange(url, put, check).await
    }

    pub(super) async fn get(&self, url: &str, range: Range<u64>) -> Result<Bytes, RemoteError> {
        let header = format!("bytes={}-{}", range.start, range.end.saturating_sub(1));
        let get = |client: &Client| client.get(url).header(RANGE, &header);
        self.exchange(url, get, |response| read_range(response, range.clone())).await
    }
}

async fn read_message(response: reqwest::Response) -> Result<Bytes, RemoteError> {
    let status = response.status();
    if status.is_success() {
        return http::read_body(response, MESSAGE_BYTES_MAX).await;
    }
    let detail = http::read_body(response, ERROR_BYTES_MAX).await.unwrap_or_default();
    Err(http::status_error(status, &String::from_utf8_lossy(&detail)))
}

fn too_short() -> RemoteError {
    RemoteError::new(RemoteFault::Corrupt, "the blob is shorter than it was stored")
}

/// The offset of the first byte in a partial response, and the size of the blob if it is stated.
fn content_range(response: &reqwest::Response) -> Option<(u64, Option<u64>)> {
    let header = response.headers().get(CONTENT_RANGE)?.to_str().ok()?;
    let (range, size) = header.strip_prefix("bytes ")?.split_once('/')?;
    Some((range.split_once('-')?.0.parse().ok()?, size.parse().ok()))
}

/// How many bytes of the body come before `range`.
fn bytes_before(response: &reqwest::Response, range: &Range<u64>) -> Result<u64, RemoteError> {
    match response.status() {
        StatusCode::OK => Ok(range.start),
        StatusCode::PARTIAL_CONTENT => match content_range(response) {
            Some((_, Some(size))) if size < range.end => Err(too_short()),
            Some((first, _)) if first <= range.start => Ok(range.start - first),
            _ => Err(endpoint_error("a storage node sent another range than was requested")),
        },
        StatusCode::RANGE_NOT_SATISFIABLE => Err(too_short()),
        StatusCode::NOT_FOUND | StatusCode::GONE => {
            Err(RemoteError::new(RemoteFault::Missing, "the storage node does not have the blob"))
        }
        status => Err(http::status_error(status, "a storage node refused to send a blob")),
    }
}

/// Keeps only the bytes of `range`, and stops reading after them.
pub(super) async fn read_range(
    response: reqwest::Response,
    range: Range<u64>,
) -> Result<Bytes, RemoteError> {
    let mut skip = bytes_before(&response, &range)?;
    // Without framing, the end of the body cannot be told from a lost connection.
    let is_framed = response.content_length().is_some()
        || response.headers().contains_key(TRANSFER_ENCODING)
        || response.version() == Version::HTTP_2;
    let is_whole_blob = is_framed && response.status() == StatusCode::OK;
    let len = range.end.saturating_sub(range.start) as usize;
    let (mut bytes, mut download) = (Vec::with_capacity(len), Download::new(response));
    while bytes.len() < len {
        let Some(chunk) = download.chunk().await.map_err(http::transport_error)? else {
            return Err(if is_whole_blob {
                too_short()
            } else {
                endpoint_error("a response ended early")
            });
        };
        let skipped = skip.min(chunk.len() as u64);
        skip -= skipped;
        let rest = &chunk[skipped as usize..];
        bytes.extend_from_slice(&rest[..rest.len().min(len - bytes.len())]);
    }
    Ok(bytes.into())
}
