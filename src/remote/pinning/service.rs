//! The HTTP requests to a pinning service, their limits and their errors.

use ipfs_kit_adapters::http_client::RetryPolicy;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use reqwest::{Client, Method, Response, StatusCode, Url};
use serde::de::DeserializeOwned;

use super::objects::{Failure, NewPin, PinResults, PinStatus, Status};
use crate::http;

/// The specification's largest page.
const RESULTS_MAX: usize = 1000;
/// A full page, with 8 KiB for each result.
pub(super) const BODY_BYTES_MAX: usize = 8 << 20;
const FAILURE_BYTES_MAX: usize = 16 << 10;
const ID_BYTES_MAX: usize = 512;
/// Without this filter, a service lists only what is pinned.
const ALL_STATUSES: &str = "queued,pinning,pinned,failed";
/// Responses to a new pin that concern its content or the account's quota, and not the endpoint.
const REFUSALS: [StatusCode; 6] = [
    StatusCode::BAD_REQUEST,
    StatusCode::PAYMENT_REQUIRED,
    StatusCode::CONFLICT,
    StatusCode::GONE,
    StatusCode::UNPROCESSABLE_ENTITY,
    StatusCode::UNAVAILABLE_FOR_LEGAL_REASONS,
];

/// An endpoint and its token. It has no `Debug`, which would print the token.
pub(crate) struct Service {
    client: Client,
    policy: RetryPolicy,
    /// The URL of `/pins`.
    pins: Url,
    token: String,
}

impl Service {
    pub(crate) fn new(url: &str, token: &str) -> Result<Self, RemoteError> {
        if token.is_empty() || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
            let reason =
                "the token is empty, or has a space or a character that is not printable ASCII";
            return Err(RemoteError::new(RemoteFault::Credentials, reason));
        }
        let pins = Url::parse(&format!("{}/pins", url.trim_end_matches('/'))).map_err(|error| {
            RemoteError::new(RemoteFault::Endpoint, format!("the URL is not valid: {error}"))
        })?;
        Ok(Self {
            client: http::client(url)?,
            policy: RetryPolicy::default(),
            pins,
            token: token.to_owned(),
        })
    }

    /// One page of requests. `cids` is separated by commas, and an empty filter matches all.
    pub(super) async fn list(
        &self,
        cids: &str,
        name: &str,
        statuses: &[Status],
        limit: Option<usize>,
        before: Option<&str>,
    ) -> Result<PinResults, RemoteError> {
        let mut url = self.pins.clone();
        let statuses =
            Vec::from_iter(statuses.iter().map(|it| format!("{it:?}").to_lowercase())).join(",");
        url.query_pairs_mut()
            .extend_pairs([("cid", cids), ("name", name)].into_iter().filter(|it| !it.1.is_empty()))
            .append_pair("status", if statuses.is_empty() { ALL_STATUSES } else { &statuses })
            .append_pair("limit", &limit.unwrap_or(RESULTS_MAX).clamp(1, RESULTS_MAX).to_string())
            .extend_pairs(before.map(|before| ("before", before)));
        let response = self.fetch(Method::GET, url).await?;
        let page: PinResults = self.parse(response).await?;
        let results = page.results.as_deref().unwrap_or_default();
        if results.len() > RESULTS_MAX {
            let reason = format!("the service returned a page of more than {RESULTS_MAX} pins");
            return Err(RemoteError::new(RemoteFault::Endpoint, reason));
        }
        results.iter().try_for_each(|it| check_id(&it.requestid))?;
        Ok(page)
    }

    pub(super) async fn add(&self, pin: &NewPin<'_>) -> Result<PinStatus, RemoteError> {
        let request = self.client.post(self.pins.clone()).bearer_auth(&self.token).json(pin);
        // Only once, because a repetition could make a second request.
        let response = self.policy.send(request).await.map_err(http::transport_error)?;
        if REFUSALS.contains(&response.status()) {
            let error = self.failure(response).await;
            if pin.meta.is_some() && error.reason.contains("DUPLICATE_OBJECT") {
                return Err(super::taken(&pin.cid, pin.name));
            }
            return Err(RemoteError { fault: RemoteFault::Refused, ..error });
        }
        let added: PinStatus = self.parse(response).await?;
        check_id(&added.requestid)?;
        Ok(added)
    }

    fn url_of(&self, id: &str) -> Result<Url, RemoteError> {
        check_id(id)?;
        let mut url = self.pins.clone();
        url.path_segments_mut()
            .map_err(|()| RemoteError::new(RemoteFault::Endpoint, "the URL is not for HTTP"))?
            .push(id);
        Ok(url)
    }

    pub(super) async fn get(&self, id: &str) -> Result<Option<PinStatus>, RemoteError> {
        let response = self.fetch(Method::GET, self.url_of(id)?).await?;
        if response.status() == StatusCode::NOT_FOUND {
            Ok(None)
        } else {
            self.parse(response).await.map(Some)
        }
    }

    /// It is no error if the request is already gone.
    pub(super) async fn remove(&self, id: &str) -> Result<(), RemoteError> {
        let response = self.fetch(Method::DELETE, self.url_of(id)?).await?;
        if response.status().is_success() || response.status() == StatusCode::NOT_FOUND {
            return Ok(());
        }
        Err(self.failure(response).await)
    }

    /// An error whose reason contains text from the service.
    pub(super) fn error(&self, fault: RemoteFault, reason: &str) -> RemoteError {
        RemoteError::new(fault, self.redact(reason))
    }

    /// A service may repeat the token that it rejects.
    fn redact(&self, text: &str) -> String {
        text.replace(self.token.as_str(), "[token]")
    }

    async fn fetch(&self, method: Method, url: Url) -> Result<Response, RemoteError> {
        let request = || self.client.request(method.clone(), url.clone()).bearer_auth(&self.token);
        self.policy.fetch(request).await.map_err(http::transport_error)
    }

    /// Accepts any status of success: ipfs-cluster answers a new pin with 200 instead of 202.
    pub(crate) async fn parse<T: DeserializeOwned>(
        &self,
        response: Response,
    ) -> Result<T, RemoteError> {
        if !response.status().is_success() {
            return Err(self.failure(response).await);
        }
        let body = http::read_body(response, BODY_BYTES_MAX).await?;
        serde_json::from_slice(&body).map_err(|error| {
            let reason = format!("the response is not that of a Pinning Service API: {error}");
            self.error(RemoteFault::Endpoint, &reason)
        })
    }

    /// The status decides the fault, even if the body cannot be read.
    async fn failure(&self, response: Response) -> RemoteError {
        let status = response.status();
        let body = http::read_body(response, FAILURE_BYTES_MAX).await.unwrap_or_default();
        let detail = match serde_json::from_slice::<Failure>(&body) {
            Ok(Failure { error }) => match error.details {
                Some(details) => format!("{}: {details}", error.reason),
                None => error.reason,
            },
            Err(_) => "the response is not that of a Pinning Service API".to_owned(),
        };
        http::status_error(status, &self.redact(&detail))
    }
}

/// An ID becomes a segment of a path. An empty one or a dot would make a `DELETE` name `/pins` itself.
pub(crate) fn check_id(id: &str) -> Result<(), RemoteError> {
    if matches!(id, "" | "." | "..") || id.len() > ID_BYTES_MAX || id.contains(char::is_control) {
        let reason = "the service returned a request ID that is not valid";
        return Err(RemoteError::new(RemoteFault::Endpoint, reason));
    }
    Ok(())
}
