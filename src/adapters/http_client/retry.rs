//! The retry policy of requests to other servers: `Retry-After`, backoff, and timeouts on lack of progress.

use std::time::Duration;

use ipfs_kit_actors::ports::{Clock, Entropy};
use ipfs_kit_actors::service::backoff;
use ipfs_kit_actors::shared::Shared;
use reqwest::header::{DATE, HeaderMap, RETRY_AFTER};
use reqwest::{RequestBuilder, Response, StatusCode};
use tokio::time::Instant;

use super::{RequestError, progress};
use crate::clock::SystemClock;
use crate::entropy::SystemEntropy;

const BACKOFF_FIRST: Duration = Duration::from_millis(100);
const BACKOFF_MAX: Duration = Duration::from_secs(20);
/// So that one wrong header does not stop all requests for days.
const RETRY_AFTER_MAX: Duration = Duration::from_secs(300);

/// How long a request is retried.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Retries {
    /// For a node's jobs, which report the failure and repeat their work.
    #[default]
    Brief,
    /// For a command, which ends with the failure. A server that has never responded is retried only briefly, because
    /// its URL is probably wrong.
    Long,
}

impl Retries {
    /// The number of retries, and the time after which none begins. An S3 signature expires after 15 minutes.
    fn limits(self) -> (u32, Duration) {
        match self {
            Self::Brief => (3, Duration::from_secs(10)),
            Self::Long => (13, Duration::from_secs(600)),
        }
    }
}

/// The policy for one server. Clones share its `Retry-After`.
#[derive(Clone, Debug, Default)]
pub struct RetryPolicy {
    retries: Retries,
    has_responded: Shared<bool>,
    paused_until: Shared<Option<Instant>>,
}

impl RetryPolicy {
    /// For a server that has not been contacted.
    pub fn new(retries: Retries) -> Self {
        Self { retries, ..Self::default() }
    }

    fn pause(&self) -> Duration {
        self.paused_until.read(|until| until.map_or(Duration::ZERO, |it| it - Instant::now()))
    }

    /// Sends a request once, unless the server has asked for a pause. Any status is `Ok`.
    pub async fn send(&self, request: RequestBuilder) -> Result<Response, RequestError> {
        let pause = self.pause();
        if !pause.is_zero() {
            return Err(RequestError::Paused(pause));
        }
        let response = progress::send(request).await?;
        self.has_responded.write(|it| *it = true);
        if matches!(response.status().as_u16(), 429 | 503) {
            let until = retry_after(response.headers())
                .map(|pause| Instant::now() + pause.min(RETRY_AFTER_MAX));
            self.paused_until.write(|it| *it = until.max(*it));
        }
        Ok(response)
    }

    /// Repeats an attempt, which uses [`Self::send`], while its result `is_transient`. Returns the last result.
    pub async fn retry<T, F: Future<Output = T>>(
        &self,
        attempt: impl Fn() -> F,
        is_transient: impl Fn(&T) -> bool,
    ) -> T {
        let (begun, mut failures) = (Instant::now(), 0);
        loop {
            let result = attempt().await;
            if !is_transient(&result) {
                return result;
            }
            failures += 1;
            let retries =
                if self.has_responded.read(|it| *it) { self.retries } else { Retries::Brief };
            let (failures_max, within) = retries.limits();
            let pause = self.pause() + jittered(backoff(failures, BACKOFF_FIRST, BACKOFF_MAX));
            if failures > failures_max || begun.elapsed() + pause > within {
                return result;
            }
            drop(result);
            tokio::time::sleep(pause).await;
        }
    }

    /// Sends an idempotent request until it gets a status that is not transient.
    pub async fn fetch(
        &self,
        request: impl Fn() -> RequestBuilder,
    ) -> Result<Response, RequestError> {
        self.retry(
            || self.send(request()),
            |sent| sent.as_ref().map_or(true, |it| is_transient(it.status())),
        )
        .await
    }
}

/// Between half and all of a pause, so that concurrent requests do not return together.
fn jittered(pause: Duration) -> Duration {
    let mut random = [0];
    SystemEntropy.fill(&mut random);
    pause / 2 + pause * u32::from(random[0]) / 512
}

/// Whether the same request may succeed later.
pub fn is_transient(status: StatusCode) -> bool {
    matches!(status.as_u16(), 408 | 429 | 500 | 502..)
}

/// `Retry-After` is a number of seconds, which some servers send with a fraction, or a date on the server's clock.
pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let text = |name| headers.get(name)?.to_str().ok();
    let date = |name| httpdate::parse_http_date(text(name)?).ok();
    if let Ok(seconds) = text(RETRY_AFTER)?.trim().parse::<f64>() {
        return Duration::try_from_secs_f64(seconds).ok();
    }
    let now = date(DATE)
        .unwrap_or_else(|| std::time::UNIX_EPOCH + Duration::from_millis(SystemClock.wall_ms()));
    Some(date(RETRY_AFTER)?.duration_since(now).unwrap_or_default())
}
