//! HTTP for all kinds of remotes: the client, limited bodies and errors.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_adapters::http_client::{self, Download, RequestError};
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use reqwest::{Client, ClientBuilder, Response, StatusCode, redirect};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// A client for the server of a URL. It follows no redirect, which could carry credentials elsewhere.
pub(crate) fn client(url: &str) -> Result<Client, RemoteError> {
    client_with(url.starts_with("https:"), None, |client| client)
}

/// `ca_bundle` is a PEM file with more root certificates.
pub(crate) fn client_with(
    needs_https: bool,
    ca_bundle: Option<&str>,
    configure: impl Fn(ClientBuilder) -> ClientBuilder,
) -> Result<Client, RemoteError> {
    let roots = ca_bundle.map(read_roots).transpose()?.unwrap_or_default();
    let built = http_client::trusting(&roots, needs_https, |client| {
        configure(client).connect_timeout(CONNECT_TIMEOUT).redirect(redirect::Policy::none())
    });
    built.map_err(|error| {
        endpoint_error(format!("no HTTP client can be created: {}", with_causes(&error)))
    })
}

pub(crate) fn read_roots(file: &str) -> Result<Vec<CertificateDer<'static>>, RemoteError> {
    let invalid = |reason: &str| endpoint_error(format!("the CA bundle {file} {reason}"));
    let text = crate::ini::read(file.as_ref(), |_| Ok(())).map_err(|reason| invalid(&reason))?;
    let roots = CertificateDer::pem_slice_iter(text.as_bytes()).collect::<Result<Vec<_>, _>>();
    roots
        .ok()
        .filter(|it| !it.is_empty())
        .ok_or_else(|| invalid("is absent, or does not have PEM certificates"))
}

pub(crate) fn is_valid_url(url: &str) -> bool {
    reqwest::Url::parse(url).is_ok() && url.parse::<hyper::Uri>().is_ok()
}

/// An error with the fault [`RemoteFault::Endpoint`].
pub(crate) fn endpoint_error(reason: impl AsRef<str>) -> RemoteError {
    RemoteError::new(RemoteFault::Endpoint, reason)
}

/// A request's task did not finish.
pub(crate) fn aborted(error: tokio::task::JoinError) -> RemoteError {
    let cause = if error.is_panic() { "an internal error" } else { "the node's shutdown" };
    endpoint_error(format!("the request was aborted by {cause}"))
}

/// A request without a complete response. Only the URL's origin is named: the rest may hold a signature.
pub(crate) fn transport_error(error: impl Into<RequestError>) -> RemoteError {
    match error.into() {
        RequestError::Transport { reason, origin: Some(origin) } => {
            endpoint_error(format!("{origin}: {reason}"))
        }
        paused @ RequestError::Paused(_) => {
            RemoteError::new(RemoteFault::Throttled, paused.to_string())
        }
        other => endpoint_error(other.to_string()),
    }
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

/// A whole body. A longer one is an error, and is not read to its end.
pub(crate) async fn read_body(response: Response, bytes_max: usize) -> Result<Bytes, RemoteError> {
    Download::new(response).whole(bytes_max).await.map_err(transport_error)
}

#[cfg(test)]
mod tests;
