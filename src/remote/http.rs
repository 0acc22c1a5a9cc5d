//! HTTP for all kinds of remotes: the client, deadlines, limited bodies and errors.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_adapters::http_client;
use ipfs_kit_content::pack::PACK_BYTES_MAX;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use reqwest::{Client, Response, StatusCode, redirect};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// The deadline of a small request, and the longest pause within a response's body.
const BASE_TIMEOUT: Duration = Duration::from_secs(30);
/// The slowest transfer that meets its deadline.
const BYTES_PER_SECOND_MIN: u64 = 256 << 10;

/// A client for the server of a URL. It follows no redirect, which could carry credentials elsewhere.
pub(crate) fn client(url: &str) -> Result<Client, RemoteError> {
    let built = http_client::of_internet(url.starts_with("https:"), |client| {
        // Until the response begins, the read timeout also covers sending, so it must allow for the largest upload.
        let read_timeout = deadline(PACK_BYTES_MAX as u64);
        let client = client.connect_timeout(CONNECT_TIMEOUT).read_timeout(read_timeout);
        client.redirect(redirect::Policy::none())
    });
    built.map_err(|error| {
        endpoint_error(format!("no HTTP client can be created: {}", with_causes(&error)))
    })
}

/// How long a request that transfers so many bytes may take.
pub(crate) fn deadline(bytes: u64) -> Duration {
    BASE_TIMEOUT + Duration::from_secs(bytes / BYTES_PER_SECOND_MIN)
}

/// Cancels a request that takes too long.
pub(crate) async fn within<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, RemoteError>>,
) -> Result<T, RemoteError> {
    tokio::time::timeout(limit, request).await.unwrap_or_else(|_| {
        Err(endpoint_error(format!("the request timed out after {} s", limit.as_secs())))
    })
}

/// An error with the fault [`RemoteFault::Endpoint`].
pub(crate) fn endpoint_error(reason: impl AsRef<str>) -> RemoteError {
    RemoteError::new(RemoteFault::Endpoint, reason)
}

/// A request without a complete response. Only the URL's origin is named: the rest may hold a signature.
pub(crate) fn transport_error(error: reqwest::Error) -> RemoteError {
    let origin = error.url().map(|url| format!("{}: ", url.origin().ascii_serialization()));
    endpoint_error(origin.unwrap_or_default() + with_causes(&error.without_url()).as_str())
}

/// A response that is not a success. `detail` may be empty, and must not contain credentials.
pub(crate) fn status_error(status: StatusCode, detail: &str) -> RemoteError {
    let fault = match status.as_u16() {
        401 => RemoteFault::Credentials,
        403 => RemoteFault::Permission,
        429 | 503 => RemoteFault::Throttled,
        _ => RemoteFault::Endpoint,
    };
    let separator = if detail.is_empty() { "" } else { ": " };
    RemoteError::new(fault, format!("the server returned {status}{separator}{detail}"))
}

/// The next bytes of a body; `None` at its end.
pub(crate) async fn read_chunk(response: &mut Response) -> Result<Option<Bytes>, RemoteError> {
    within(BASE_TIMEOUT, async { response.chunk().await.map_err(transport_error) }).await
}

/// A whole body, within the deadline of its largest size. A longer one is an error, and is not read to its end.
pub(crate) async fn read_body(
    mut response: Response,
    bytes_max: usize,
) -> Result<Bytes, RemoteError> {
    let too_long = || endpoint_error(format!("the response has more than {bytes_max} bytes"));
    let declared = response.content_length().unwrap_or(0);
    if declared > bytes_max as u64 {
        return Err(too_long());
    }
    within(deadline(bytes_max as u64), async {
        let mut body = BytesMut::with_capacity(declared as usize);
        while let Some(chunk) = read_chunk(&mut response).await? {
            if chunk.len() > bytes_max - body.len() {
                return Err(too_long());
            }
            body.extend_from_slice(&chunk);
        }
        Ok(body.freeze())
    })
    .await
}

#[cfg(test)]
mod tests;
