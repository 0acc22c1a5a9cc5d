//! A trustless gateway over HTTP.
//!
//! The [specification](https://specs.ipfs.tech/http-gateways/trustless-gateway/) asks for the form both in
//! the query and in `Accept`; some servers look at one, some at the other.

use std::io::Read;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::ports::{Gateway, GatewayError};
use ipfs_kit_client::pipe::{PipeSender, pipe};
use ipfs_kit_config::GatewayUrl;
use ipfs_kit_content::cid::{Cid, verify};
use ipfs_kit_core::content::fetch::gateways::Fault;
use ipfs_kit_core::limits::BLOCK_BYTES_MAX;
use reqwest::header::{ACCEPT, CONTENT_TYPE};
use reqwest::{Client, Response, StatusCode, redirect};

use super::http_client::{self, Download, retry_after};

/// How long a connection may take.
pub(crate) const CONNECT_MAX: Duration = Duration::from_secs(5);
/// How long nothing may come: public gateways look for a block themselves first.
pub(crate) const QUIET_MAX: Duration = Duration::from_secs(20);
/// Gateways that give each CID an origin of its own redirect to it.
const REDIRECTS_MAX: usize = 4;
/// Bytes a second below which a block, or a CAR from a provider, is left to other sources.
const RATE_MIN: u32 = 8 << 10;

const RAW: (&str, &str) = ("format=raw", "application/vnd.ipld.raw");
/// Depth first, so that a block's parent is known when it comes, and each block once.
const CAR: (&str, &str) = (
    "format=car&dag-scope=all&car-version=1&car-order=dfs&car-dups=n",
    "application/vnd.ipld.car; version=1; order=dfs; dups=n",
);

/// A server that gives blocks to anybody.
#[derive(Debug)]
pub struct HttpGateway {
    name: String,
    url: GatewayUrl,
    http: Client,
    /// Bytes a second below which a CAR is given up.
    rate_min: Option<u32>,
}

/// A gateway that a router has named. The client decides which addresses it may have.
pub(crate) fn provider(url: GatewayUrl, http: Client) -> Arc<dyn Gateway> {
    Arc::new(HttpGateway { name: url.to_string(), url, http, rate_min: Some(RATE_MIN) })
}

/// The gateways at these URLs; they share connections.
pub fn gateways(urls: &[GatewayUrl]) -> Result<Vec<Arc<dyn Gateway>>, GatewayError> {
    if urls.is_empty() {
        return Ok(Vec::new());
    }
    let http = http_client::of_internet(urls.iter().any(GatewayUrl::is_https), |client| {
        let redirects = redirect::Policy::limited(REDIRECTS_MAX);
        client.connect_timeout(CONNECT_MAX).read_timeout(QUIET_MAX).redirect(redirects)
    });
    let http = http.map_err(trouble)?;
    let gateway = |url: &GatewayUrl| {
        let (name, url, http) = (url.to_string(), url.clone(), http.clone());
        Arc::new(HttpGateway { name, url, http, rate_min: None }) as Arc<dyn Gateway>
    };
    Ok(urls.iter().map(gateway).collect())
}

impl Gateway for HttpGateway {
    fn name(&self) -> &str {
        &self.name
    }

    fn block(&self, cid: Cid) -> BoxFuture<'static, Result<Option<Bytes>, GatewayError>> {
        let asked = self.ask(cid, RAW);
        Box::pin(async move {
            let Some(response) = asked.await? else { return Ok(None) };
            let typed = check_type(&response, RAW.1);
            let block =
                Download::new(response).at_least(Some(RATE_MIN)).whole(BLOCK_BYTES_MAX).await;
            let block = block.map_err(|error| GatewayError {
                fault: Fault::Request,
                reason: error.to_string(),
            })?;
            // A static server may give the right bytes any type.
            typed.or_else(|error| verify(&cid, &block).map_err(|_| error))?;
            Ok(Some(block))
        })
    }

    fn car(
        &self,
        root: Cid,
    ) -> BoxFuture<'static, Result<Option<Box<dyn Read + Send>>, GatewayError>> {
        let (asked, rate_min) = (self.ask(root, CAR), self.rate_min);
        Box::pin(async move {
            // A server that makes no CARs may still give single blocks.
            let response = asked.await?.filter(|response| check_type(response, CAR.1).is_ok());
            let Some(response) = response else { return Ok(None) };
            let (sender, receiver) = pipe();
            tokio::spawn(pump(Download::new(response).at_least(rate_min), sender));
            Ok(Some(Box::new(receiver.into_blocking()) as Box<dyn Read + Send>))
        })
    }
}

impl HttpGateway {
    /// The answer, or `None` if there is no such content.
    fn ask(
        &self,
        cid: Cid,
        (query, accept): (&str, &'static str),
    ) -> impl Future<Output = Result<Option<Response>, GatewayError>> + Send + use<> {
        let request = self.http.get(self.url.of(&cid.to_string(), query)).header(ACCEPT, accept);
        async move {
            let response = request.send().await.map_err(trouble)?;
            let status = response.status();
            let retry_after_ms = retry_after(response.headers())
                .map(|it| it.as_millis().try_into().unwrap_or(u64::MAX));
            let fault = match status {
                StatusCode::OK => return Ok(Some(response)),
                StatusCode::NOT_FOUND
                | StatusCode::GONE
                | StatusCode::UNAVAILABLE_FOR_LEGAL_REASONS => return Ok(None),
                StatusCode::TOO_MANY_REQUESTS => Fault::Busy { retry_after_ms },
                StatusCode::SERVICE_UNAVAILABLE if retry_after_ms.is_some() => {
                    Fault::Busy { retry_after_ms }
                }
                _ => Fault::Request,
            };
            Err(GatewayError { fault, reason: format!("the gateway returned {status}") })
        }
    }
}

/// A login or error page with status 200 is not a wrong block. Static servers name no type, or the generic one.
fn check_type(response: &Response, asked: &str) -> Result<(), GatewayError> {
    let essence = |text: &str| text.split(';').next().unwrap_or_default().trim().to_lowercase();
    let sent = response.headers().get(CONTENT_TYPE);
    match sent.map(|sent| essence(&String::from_utf8_lossy(sent.as_bytes()))) {
        Some(sent) if sent != essence(asked) && !sent.ends_with("/octet-stream") => {
            let reason = format!("the server sent {sent:.80} instead of {}", essence(asked));
            Err(GatewayError { fault: Fault::Down, reason })
        }
        _ => Ok(()),
    }
}

/// Hands an answer on until it ends or nobody reads it. An answer that breaks off leaves the pipe without
/// its end, and the reader notices.
async fn pump(mut download: Download, sender: PipeSender) {
    loop {
        match download.chunk().await {
            Ok(Some(chunk)) => {
                if sender.send(chunk).await.is_err() {
                    return;
                }
            }
            Ok(None) => {
                // Whoever reads no more has all it wanted.
                let _ = sender.end().await;
                return;
            }
            Err(error) => {
                tracing::debug!(
                    error = with_causes(&error),
                    "a gateway's response was interrupted"
                );
                return;
            }
        }
    }
}

fn trouble(error: reqwest::Error) -> GatewayError {
    let fault = if error.is_connect() { Fault::Down } else { Fault::Request };
    // The URL is in the gateway's name.
    GatewayError { fault, reason: with_causes(&error.without_url()) }
}
