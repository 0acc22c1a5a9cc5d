//! Limits the requests in progress. Those that only wait for content are counted apart, so that they block no others.

use std::pin::pin;
use std::time::Duration;

use axum::body::Body;
use axum::response::Response;
use http_body_util::BodyExt;
use ipfs_kit_http::slots::{self, Bearer, Slot};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use tokio::time::timeout;

use crate::error::Error;

/// A request for content that has no response after this time is waiting for it.
const WAITING_AFTER: Duration = Duration::from_millis(200);
/// How long a new request waits for a slot.
const QUEUE_TIME: Duration = Duration::from_secs(2);

/// Commands that are not safe to repeat, and so are never refused once they have begun.
const CHANGES: [&str; 6] =
    ["block/rm", "files/cp", "name/publish", "pin/remote/add", "pin/rm", "pin/update"];

pub(crate) struct Slots {
    working: slots::Slots,
    waiting: slots::Slots,
}

fn busy(what: &str) -> Error {
    Failure::new(Code::Busy, format!("the server has too many requests {what}"))
        .hint("try again, or raise kubo.requests")
        .into()
}

impl Slots {
    pub(crate) fn new(working: usize, waiting: usize) -> Self {
        Self { working: slots::Slots::new(working), waiting: slots::Slots::new(waiting) }
    }

    pub(crate) async fn take(&self, bearer: Option<Bearer>) -> Result<Slot, Error> {
        let slot = timeout(QUEUE_TIME, self.working.take(bearer)).await;
        slot.ok().flatten().ok_or_else(|| busy("in progress"))
    }

    /// Holds a slot until the response's body ends.
    pub(crate) async fn hold(
        &self,
        (mut slot, bearer): (Slot, Option<Bearer>),
        command: &str,
        may_wait: bool,
        answer: impl Future<Output = Result<Response, Error>>,
    ) -> Result<Response, Error> {
        let mut answer = pin!(answer);
        let response = match timeout(WAITING_AFTER, &mut answer).await {
            Ok(response) => response?,
            Err(_) if !may_wait => answer.await?,
            Err(_) => {
                match self.waiting.try_take(bearer) {
                    Some(waiting) => slot = waiting,
                    None if CHANGES.contains(&command) => {
                        return answer.await.map(|it| holding(it, slot));
                    }
                    None => return Err(busy("that wait for content")),
                }
                let response = answer.await?;
                // Downloads read ahead, and so need much more memory.
                if response.headers().contains_key("x-stream-output") {
                    slot = self.take(bearer).await?;
                }
                response
            }
        };
        Ok(holding(response, slot))
    }
}

fn holding(response: Response, slot: Slot) -> Response {
    let keep = move |error| {
        let _slot = &slot;
        error
    };
    response.map(|body| Body::new(body.map_err(keep)))
}
