//! The HTTP layer below `object_store`, which would otherwise buffer responses of any size and put error bodies, which
//! echo credentials, into its errors. Here a failure becomes a [`RemoteError`] in the chain of an error's sources.

use std::fmt;

use async_trait::async_trait;
use futures_util::stream;
use http_body_util::BodyExt;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use object_store::ClientOptions;
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse,
    HttpResponseBody, HttpService,
};
use reqwest::header::RANGE;
use reqwest::{Body, Client, Method, Request, Response, StatusCode};

use super::keys::Keys;
use super::responses::{Rejection, check_listing};
use crate::http::{deadline, endpoint_error, read_body, read_chunk, transport_error, within};

/// The limit of a body that is not an object. It allows for a listing of 1,000 keys of 1,024 escaped bytes.
pub(super) const DOCUMENT_BYTES_MAX: usize = 8 << 20;
const ERROR_BYTES_MAX: usize = 64 << 10;
const REGION_HEADER: &str = "x-amz-bucket-region";

/// Sends the requests of one bucket.
#[derive(Clone)]
pub(super) struct Connector {
    client: Client,
    /// The region for which requests are signed.
    region: String,
    /// Only to keep them out of errors.
    keys: Keys,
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
    pub fn new(client: Client, region: &str, keys: Keys) -> Self {
        Self { client, region: region.to_owned(), keys }
    }

    async fn send(&self, request: Request, bytes: usize) -> Result<Response, HttpError> {
        let sent = within(deadline(bytes as u64), async { Ok(self.client.execute(request).await) });
        sent.await.map_err(permanent)?.map_err(|error| {
            let retry = if error.is_timeout() { permanent } else { transient };
            retry(transport_error(error))
        })
    }

    /// The error for an unsuccessful response. It is `Ok` for those that `object_store` has an error of its own for.
    async fn reject(&self, response: Response, purpose: &Purpose) -> Result<(), HttpError> {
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
            (408 | 429 | 500.., _) => Err(transient(rejection.error(&self.region, &self.keys))),
            _ => Err(permanent(rejection.error(&self.region, &self.keys))),
        }
    }

    /// The body of a successful response that is not an object.
    async fn document(
        &self,
        response: Response,
        purpose: &Purpose,
    ) -> Result<HttpResponseBody, HttpError> {
        let status = response.status();
        let body = read_body(response, DOCUMENT_BYTES_MAX).await.map_err(permanent)?;
        let text = String::from_utf8_lossy(&body).into_owned();
        // A slow operation sends its status before it can fail.
        if text.contains("<Error>") {
            let rejection = Rejection::new(status, &text, None);
            return Err(transient(rejection.error(&self.region, &self.keys)));
        }
        if let Purpose::List { token } = purpose {
            check_listing(&text, token.as_deref()).map_err(permanent)?;
        }
        Ok(body.into())
    }
}

/// The body of an object, as a stream that ends at its declared length.
fn object(response: Response, is_range: bool) -> Result<HttpResponseBody, HttpError> {
    if is_range && response.status() != StatusCode::PARTIAL_CONTENT {
        return Err(permanent(endpoint_error("the server ignores the Range header")));
    }
    if response.content_length().is_none() {
        return Err(permanent(endpoint_error("the server sent an object without its length")));
    }
    let chunks = stream::try_unfold(response, |mut response| async move {
        let chunk = read_chunk(&mut response).await?;
        Ok::<_, RemoteError>(chunk.map(|chunk| (chunk, response)))
    });
    let interrupted = |error: reqwest::Error| HttpError::new(HttpErrorKind::Interrupted, error);
    Ok(HttpResponseBody::new(Body::wrap_stream(chunks).map_err(interrupted)))
}

/// An error that `object_store` retries.
fn transient(error: RemoteError) -> HttpError {
    HttpError::new(HttpErrorKind::Request, error)
}

/// An error that `object_store` does not retry.
fn permanent(error: RemoteError) -> HttpError {
    HttpError::new(HttpErrorKind::Unknown, error)
}

#[async_trait]
impl HttpService for Connector {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let bytes = request.body().content_length();
        let request = Request::try_from(request.map(Body::wrap))
            .map_err(|error| permanent(transport_error(error)))?;
        let purpose = Purpose::of(&request);
        let response = self.send(request, bytes).await?;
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
}

impl HttpConnector for Connector {
    fn connect(&self, _options: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(self.clone()))
    }
}
