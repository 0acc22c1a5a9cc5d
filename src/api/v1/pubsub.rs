//! Subscriptions to pubsub topics.

use axum::http::Uri;
use axum::response::Response;
use futures_util::StreamExt;
use ipfs_kit_http::answers::failure_response;
use ipfs_kit_http::leaving::Leaving;
use ipfs_kit_http::{asked, ndjson};
use ipfs_kit_interface::{self as api, Failure};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{PubsubSub, TopicLine, TopicRequest};
use tokio::sync::mpsc;

use super::shared::V1;

/// `GET /pubsub/sub?topic=TOPIC`: each message as a line, until the client leaves or the node stops.
pub async fn subscribe(api: V1, leaving: Leaving, uri: Uri) -> Response {
    let opening = async {
        let TopicRequest { topic } = asked::query(&uri, "the query is")?;
        api::open::<PubsubSub>(api.node.as_ref(), topic).await
    };
    let mut messages = match opening.await {
        Ok(messages) => messages,
        Err(failure) => return failure_response(&failure),
    };
    let (lines, answer) = mpsc::channel(1);
    tokio::spawn(async move {
        let error = loop {
            let message = tokio::select! {
                biased;
                () = lines.closed() => return,
                () = leaving.begun() => None,
                message = messages.next() => message,
            };
            match message {
                Some(Ok(message)) => {
                    drop(lines.send(ndjson::line(&TopicLine::Message(message))).await)
                }
                Some(Err(error)) => break error,
                None => break Failure::new(Code::NotReady, "the node is stopping"),
            }
        };
        drop(lines.send(ndjson::line(&TopicLine::Failed { error })).await);
    });
    ndjson::response(answer)
}
