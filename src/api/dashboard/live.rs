//! Live updates as server-sent events: `overview`, `events`, and `failure` in place of an overview.
//!
//! It samples at a fixed rate and does not follow the event stream, so an open page costs the same however busy the
//! cluster is.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::response::{IntoResponse, Response};
use futures_util::stream;
use ipfs_kit_client::sse;
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::error_code::Code;
use serde_json::{Value, json};

use crate::sessions::{SessionId, Sessions};

const INTERVAL: Duration = Duration::from_secs(2);
/// How long an operation may take before the page is told that the node is slow.
const WITHIN: Duration = Duration::from_secs(10);
const LATEST_EVENTS: &str = r#"{"limit":12}"#;

struct Feed {
    sessions: Arc<Sessions>,
    session: SessionId,
    /// The events that were sent last.
    events: Value,
    pause: Duration,
}

/// A stream that lasts as long as the session.
pub(crate) fn response(sessions: Arc<Sessions>, session: SessionId) -> Response {
    let feed = Feed { sessions, session, events: Value::Null, pause: Duration::ZERO };
    let blocks = stream::unfold(Some(feed), step);
    // The second header turns off the buffering of nginx.
    let headers = [("content-type", sse::MEDIA_TYPE), ("x-accel-buffering", "no")];
    (headers, Body::from_stream(blocks)).into_response()
}

async fn step(feed: Option<Feed>) -> Option<(Result<String, Infallible>, Option<Feed>)> {
    let mut feed = feed?;
    tokio::time::sleep(std::mem::replace(&mut feed.pause, INTERVAL)).await;
    let node = match feed.sessions.node_of(feed.session) {
        Ok(node) => node,
        Err(failure) => return Some((Ok(block("failure", &json!(failure))), None)),
    };
    let text = sample(&*node, &mut feed.events).await;
    Some((Ok(text), Some(feed)))
}

async fn sample(node: &dyn Node, sent: &mut Value) -> String {
    let overview = match call(node, "cluster.overview", "{}").await {
        Ok(overview) => overview,
        Err(failure) => return block("failure", &json!(failure)),
    };
    let mut text = block("overview", &overview);
    // A cluster lists no events without a leader.
    if overview["quorum"]["leader"].is_null() {
        return text;
    }
    let events = match call(node, "events.ls", LATEST_EVENTS).await {
        Ok(page) => json!({ "items": page["items"] }),
        Err(failure) => json!({ "error": failure }),
    };
    if events != *sent {
        text += &block("events", &events);
        *sent = events;
    }
    text
}

async fn call(node: &dyn Node, name: &str, request: &'static str) -> Result<Value, Failure> {
    let calling = node.call(name.to_owned(), Bytes::from_static(request.as_bytes()));
    let Ok(answer) = tokio::time::timeout(WITHIN, calling).await else {
        let message = format!("{name} took more than {} s", WITHIN.as_secs());
        return Err(Failure::new(Code::Timeout, message).hint("check the node's load and its log"));
    };
    serde_json::from_slice(&answer?).map_err(|error| {
        Failure::new(Code::Internal, format!("the response of {name} is not JSON: {error}"))
    })
}

/// Compact JSON has no line break, so no name can end a block or add a field to it.
fn block(name: &str, data: &Value) -> String {
    format!("event: {name}\ndata: {data}\n\n")
}
