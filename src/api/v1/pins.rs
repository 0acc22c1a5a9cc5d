//! Pins as a stream: lines with requests in, a line with the answer to each out, in order.
//!
//! The client need not wait for answers, so that many requests share a commit. What came together is run
//! together; what is under way is bounded, and beyond it the body is not read.

use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::HeaderMap;
use axum::response::Response;
use futures_util::stream::FuturesOrdered;
use futures_util::{FutureExt, StreamExt};
use ipfs_kit_http::answers::Answer;
use ipfs_kit_http::body;
use ipfs_kit_http::leaving::Leaving;
use ipfs_kit_http::ndjson::{self, LINES_MAX};
use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::ops::{
    Each, Line, Operation, PinsAdd, PinsAddRequest, PinsStatus, PinsStatusRequest,
};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::mpsc;

use super::shared::V1;

mod lines;

use lines::{Asked, Lines};

/// Batches under way on one stream. Those of all streams together stay below the window of requests that
/// are remembered for deduplication.
const BATCHES_MAX: usize = 16;
/// How long the rest of a body is taken in after the last answer.
const REST_WITHIN: Duration = Duration::from_secs(1);

/// `POST /pins/add`: each line is a request of `pin.add`; its answer is the root and the log index at
/// which it is committed.
pub async fn add(api: V1, leaving: Leaving, headers: HeaderMap, body: Body) -> Answer {
    let body = body::invited(&headers, body, api.body_idle).await?;
    let ask = move |pins| ask::<PinsAdd>(&api.node, PinsAddRequest { pins });
    Ok(respond(body, leaving, ask))
}

/// `POST /pins/status`: each line is a request of `pin.status`, and so is its answer.
pub async fn status(api: V1, leaving: Leaving, headers: HeaderMap, body: Body) -> Answer {
    let body = body::invited(&headers, body, api.body_idle).await?;
    let ask = move |pins| ask::<PinsStatus>(&api.node, PinsStatusRequest { pins });
    Ok(respond(body, leaving, ask))
}

fn ask<O: Operation>(
    node: &Arc<dyn Node>,
    request: O::Request,
) -> impl Future<Output = Result<O::Response, Failure>> + Send + use<O> {
    let node = Arc::clone(node);
    async move { api::run::<O>(&*node, request).await }
}

fn respond<Q, A, R>(
    body: Body,
    leaving: Leaving,
    ask: impl Fn(Vec<Q>) -> R + Send + Sync + 'static,
) -> Response
where
    Q: DeserializeOwned + Send + 'static,
    A: Serialize + Send + 'static,
    R: Future<Output = Result<Each<A>, Failure>> + Send + 'static,
{
    let (answers, lines) = mpsc::channel(LINES_MAX);
    tokio::spawn(async move {
        let ask = &ask;
        let run = |batch| async move { answer(batch, ask).await };
        serve(body, &leaving, run, answers).await;
    });
    ndjson::response(lines)
}

/// Runs the requests of `body` until it ends, the client is gone, or the node stops. Then what has come is still
/// answered.
async fn serve<Q: DeserializeOwned, R: Future<Output = io::Result<Bytes>>>(
    body: Body,
    leaving: &Leaving,
    run: impl Fn(Vec<Asked<Q>>) -> R,
    answers: mpsc::Sender<io::Result<Bytes>>,
) {
    let mut pieces = body.into_data_stream();
    let mut lines = Lines::default();
    let mut under_way = FuturesOrdered::new();
    loop {
        let batch = (under_way.len() < BATCHES_MAX).then(|| lines.next_batch()).flatten();
        let has_begun = batch.is_some();
        under_way.extend(batch.map(&run));
        if lines.is_over() && under_way.is_empty() {
            break;
        }
        tokio::select! {
            biased;
            () = answers.closed() => return,
            () = leaving.begun(), if !lines.is_over() => lines.end(),
            Some(answer) = under_way.next(), if !under_way.is_empty() => {
                if answers.send(answer).await.is_err() {
                    return;
                }
            }
            // One batch at a time: the network and all other requests run on the same threads.
            () = tokio::task::yield_now(), if has_begun => {}
            piece = pieces.next(), if !has_begun && !lines.is_over() && under_way.len() < BATCHES_MAX => {
                lines.take(piece);
                // What is here already runs together.
                while lines.wants_more()
                    && let Some(piece) = pieces.next().now_or_never()
                {
                    lines.take(piece);
                }
            }
        }
    }
    drop(answers);
    // The client may be sending still, and is to read the answers before it finds nobody there.
    body::drain(pieces, REST_WITHIN).await;
}

/// Runs what can be run of a batch; the answers come in its order.
async fn answer<Q, A, R>(
    batch: Vec<Asked<Q>>,
    ask: &(impl Fn(Vec<Q>) -> R + Sync),
) -> io::Result<Bytes>
where
    A: Serialize,
    R: Future<Output = Result<Each<A>, Failure>>,
{
    let mut requests = Vec::with_capacity(batch.len());
    let mut refused = Vec::with_capacity(batch.len());
    for asked in batch {
        refused.push(asked.map(|request| requests.push(request)).err());
    }
    let answered = if requests.is_empty() {
        Ok(Vec::new())
    } else {
        ask(requests).await.map(|each| each.items)
    };
    let (mut items, failed) = match answered {
        Ok(items) => (items.into_iter(), None),
        Err(failure) => (Vec::new().into_iter(), Some(failure)),
    };
    let lines = refused.into_iter().map(|refusal| match refusal.or_else(|| failed.clone()) {
        Some(error) => Ok(Line::Failed { error }),
        None => items.next().ok_or_else(|| io::Error::other("a request was not answered")),
    });
    ndjson::lines(lines.collect::<io::Result<Vec<_>>>()?)
}

#[cfg(test)]
mod tests;
