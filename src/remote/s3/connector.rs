//! The HTTP layer below `object_store`, which would otherwise buffer responses of any size and put error bodies, which
//! echo credentials, into its errors. Here a failure becomes a [`RemoteError`] in the chain of an error's sources.

use std::fmt;
use std::time::Duration;

use async_trait::async_trait;
use futures_util::stream;
use http_body_util::BodyExt;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_adapters::http_client::{Download, RequestError, Retries, RetryPolicy};
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use reqwest::header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderValue, RANGE};
use reqwest::{Body, Client, Method, Request, RequestBuilder, Response, StatusCode};
use tokio::time::Instant;

use super::keys::Keys;
use super::responses::{Rejection, check_listing, without_odd_keys};
use crate::http::{endpoint_error, read_body, transport_error};

/// The limit of a body that is not an object. It allows for a listing of 1,000 keys of 1,024 escaped bytes.
pub(super) const DOCUMENT_BYTES_MAX: usize = 8 << 20;
const ERROR_BYTES_MAX: usize = 64 << 10;
pub(super) const NO_LENGTH: &str = "the server sent an object without its length";
const REPORT_EVERY: Duration = Duration::from_secs(10);
const REGION_HEADER: &str = "x-amz-bucket-region";

/// What responses have shown that `object_store` cannot pass on.
#[derive(Default)]
pub(super) struct Observed {
    /// Requests that were rejected as [`Rejection::is_not_understood`].
    pub not_understood: u64,
    pub unlisted: LeftOut,
    pub on_retry: Option<fn(&RemoteError)>,
    /// Whether completing a multipart upload must not replace an object.
    pub creates_only: bool,
    reported_at: Option<Instant>,
}

/// Why an attempt failed.
struct Failed {
    error: RemoteError,
    is_transient: bool,
}

/// Sends the requests of one bucket.
#[derive(Clone)]
pub(super) struct Connector {
    client: Client,
    /// The region for which requests are signed.
    region: String,
    /// Only to keep them out of errors.
    keys: Keys,
    policy: RetryPolicy,
    /// Whether the server issues a role's keys, and is not the bucket's.
    is_issuer: bool,
    pub observed: Shared<Observed>,
}

impl fmt::Debug for Connector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Connector").finish_non_exhaustive()
    }
}

/// What a request is for, which decides what its response may be.
enum Purpose {
    Read { is_range: bool },
    List { token: Option<String> },
    Head,
    Delete,
    Write,
}

impl Purpose {
    fn of(request: &Request) -> Self {
        let parameter = |name: &str| {
            let mut pairs = request.url().query_pairs();
            pairs.find(|(key, _)| key == name).map(|(_, value)| value.into_owned())
        };
        match *request.method() {
            Method::GET if parameter("list-type").is_some() => {
                Self::List { token: parameter("continuation-token") }
            }
            Method::GET => Self::Read { is_range: request.headers().contains_key(RANGE) },
            Method::HEAD => Self::Head,
            Method::DELETE => Self::Delete,
            _ => Self::Write,
        }
    }
}

impl Connector {
    pub fn new(client: Client, region: &str, keys: Keys, retries: Retries) -> Self {
        let (region, policy) = (region.to_owned(), RetryPolicy::new(retries));
        Self { client, region, keys, policy, is_issuer: false, observed: Shared::default() }
    }

    pub fn of_role(client: Client) -> Self {
        Self { is_issuer: true, ..Self::new(client, "", Keys::default(), Retries::Brief) }
    }

    async fn send(&self, request: HttpRequest) -> Result<(Purpose, Response), Failed> {
        let mut request = Request::try_from(request.map(Body::wrap))
            .map_err(|error| permanent(transport_error(error)))?;
        if self.is_issuer && request.url().query().is_some() {
            // A token file that was written by hand ends with a newline.
            let pairs = Vec::from_iter(request.url().query_pairs().into_owned());
            request
                .url_mut()
                .query_pairs_mut()
                .clear()
                .extend_pairs(pairs.iter().map(|(key, value)| (key, value.trim())));
        }
        let purpose = if self.is_issuer { Purpose::Write } else { Purpose::of(&request) };
        let sent = self.policy.send(RequestBuilder::from_parts(self.client.clone(), request)).await;
        Ok((purpose, sent.map_err(interrupted)?))
    }

    /// `object_store` cannot make the completion of an upload conditional. Not all servers know the condition.
    async fn attempt(&self, request: HttpRequest) -> Result<HttpResponse, Failed> {
        let is_completion = request.method() == Method::POST
            && request.uri().query().is_some_and(|it| it.starts_with("uploadId="));
        let (creates_only, before) = self.observed.read(|it| (it.creates_only, it.not_understood));
        if is_completion && creates_only {
            let mut conditional = request.clone();
            conditional.headers_mut().insert("if-none-match", HeaderValue::from_static("*"));
            match self.exchange(conditional).await {
                Err(failed)
                    if !failed.is_transient
                        && self.observed.read(|it| it.not_understood) > before => {}
                response => return response,
            }
        }
        self.exchange(request).await
    }

    async fn exchange(&self, mut request: HttpRequest) -> Result<HttpResponse, Failed> {
        let (purpose, mut response) = self.send(request.clone()).await?;
        if matches!(purpose, Purpose::Read { .. }) && is_decompressed(&response) {
            // Not at first, because other servers would then compress what was stored uncompressed.
            request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("gzip"));
            response = self.send(request).await?.1;
        }
        let (status, headers) = (response.status(), response.headers().clone());
        let body = if !status.is_success() {
            self.reject(response, &purpose).await?;
            HttpResponseBody::from(String::new())
        } else if let Purpose::Read { is_range } = purpose {
            object(response, is_range)?
        } else {
            self.document(response, &purpose).await?
        };
        let mut response = HttpResponse::new(body);
        *response.status_mut() = status;
        *response.headers_mut() = headers;
        Ok(response)
    }

    fn is_retried(&self, failed: &Failed) -> bool {
        self.observed.write(|it| {
            if let Some(report) = it.on_retry.filter(|_| failed.is_transient)
                && it.reported_at.is_none_or(|at| at.elapsed() >= REPORT_EVERY)
            {
                it.reported_at = Some(Instant::now());
                report(&failed.error);
            }
        });
        failed.is_transient
    }

    /// The error for an unsuccessful response. It is `Ok` for those that `object_store` has an error of its own for.
    async fn reject(&self, response: Response, purpose: &Purpose) -> Result<(), Failed> {
        let status = response.status();
        let region = response.headers().get(REGION_HEADER).cloned();
        // Without its body, the status still describes the failure.
        let body = read_body(response, ERROR_BYTES_MAX).await.unwrap_or_default();
        let region = region.as_ref().and_then(|value| value.to_str().ok());
        let rejection = Rejection::new(status, &String::from_utf8_lossy(&body), region);
        match (status.as_u16(), purpose) {
            (304 | 412, _) | (404, Purpose::Head) => Ok(()),
            (404, Purpose::Read { .. } | Purpose::Delete) if rejection.is_absent_object() => Ok(()),
            (416, Purpose::Read { is_range: true }) => Err(permanent(RemoteError::new(
                RemoteFault::Corrupt,
                "the object ends before the range",
            ))),
            _ => {
                self.observed
                    .write(|it| it.not_understood += u64::from(rejection.is_not_understood()));
                Err(Failed {
                    error: rejection.error(&self.region, &self.keys),
                    is_transient: rejection.is_transient(),
                })
            }
        }
    }

    /// The body of a successful response that is not an object.
    async fn document(
        &self,
        response: Response,
        purpose: &Purpose,
    ) -> Result<HttpResponseBody, Failed> {
        let status = response.status();
        let body = Download::new(response).whole(DOCUMENT_BYTES_MAX).await.map_err(interrupted)?;
        let text = String::from_utf8_lossy(&body).into_owned();
        // A slow operation sends its status before it can fail.
        if text.contains("<Error>") {
            let rejection = Rejection::new(status, &text, None);
            return Err(Failed {
                error: rejection.error(&self.region, &self.keys),
                is_transient: rejection.is_transient(),
            });
        }
        if let Purpose::List { token } = purpose {
            check_listing(&text, token.as_deref()).map_err(permanent)?;
            return Ok(self.observed.write(|it| without_odd_keys(&text, &mut it.unlisted)).into());
        }
        Ok(body.into())
    }
}

/// GCS and R2 decompress an object that was stored with `Content-Encoding: gzip`, unless the client accepts that.
fn is_decompressed(response: &Response) -> bool {
    let stored = response.headers().get("x-goog-stored-content-encoding");
    response.status() == StatusCode::OK
        && !response.headers().contains_key(CONTENT_ENCODING)
        && (response.content_length().is_none() || stored.is_some_and(|it| it == "gzip"))
}

/// The body of an object, as a stream that ends at its declared length.
fn object(response: Response, is_range: bool) -> Result<HttpResponseBody, Failed> {
    if response.content_length().is_none() {
        return Err(permanent(endpoint_error(NO_LENGTH)));
    }
    if is_range && response.status() != StatusCode::PARTIAL_CONTENT {
        return Err(permanent(endpoint_error("the server ignores the Range header")));
    }
    let chunks = stream::try_unfold(Download::new(response), |mut response| async move {
        let chunk = response.chunk().await.map_err(transport_error)?;
        Ok::<_, RemoteError>(chunk.map(|chunk| (chunk, response)))
    });
    let interrupted = |error: reqwest::Error| HttpError::new(HttpErrorKind::Interrupted, error);
    Ok(HttpResponseBody::new(Body::wrap_stream(chunks).map_err(interrupted)))
}

fn interrupted(error: RequestError) -> Failed {
    Failed {
        is_transient: !matches!(error, RequestError::TooLarge(_)),
        error: transport_error(error),
    }
}

fn permanent(error: RemoteError) -> Failed {
    Failed { error, is_transient: false }
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let attempts = self.policy.retry(
            || self.attempt(request.clone()),
            |it| it.as_ref().is_err_and(|it| self.is_retried(it)),
        );
        attempts.await.map_err(|Failed { mut error, .. }| {
            if self.is_issuer {
                error = RemoteError::new(
                    RemoteFault::Credentials,
                    format!("cannot get the role's keys: {error}"),
                );
            }
            // `object_store` does not retry this kind.
            HttpError::new(HttpErrorKind::Unknown, error)
        })
    }
}

impl HttpConnector for Connector {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
