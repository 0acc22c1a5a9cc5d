//! The event stream, as server-sent events.

use std::io;

use axum::body::Bytes;
use axum::http::header::{CACHE_CONTROL, CONTENT_TYPE};
use axum::http::{HeaderMap, HeaderValue, Uri};
use axum::response::Response;
use futures_util::StreamExt;
use ipfs_kit_client::sse;
use ipfs_kit_http::answers::failure_response;
use ipfs_kit_http::leaving::Leaving;
use ipfs_kit_http::{asked, ndjson};
use ipfs_kit_interface::{self as api, Failure};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::event::EventId;
use ipfs_kit_model::ops::{EventsFollow, EventsFollowRequest};
use tokio::sync::mpsc;

use super::shared::V1;

fn request_of(uri: &Uri, headers: &HeaderMap) -> Result<EventsFollowRequest, Failure> {
    let mut request: EventsFollowRequest = asked::query(uri, "the query is")?;
    // A browser that reconnects repeats the URL, and adds where it has got to.
    if let Some(last) = headers.get("last-event-id") {
        let parsed = last.to_str().unwrap_or_default().parse::<EventId>();
        request.after = Some(parsed.map_err(|error| asked::usage(error.to_string()))?);
    }
    Ok(request)
}

fn chunk(text: serde_json::Result<String>) -> io::Result<Bytes> {
    Ok(text?.into())
}

/// `GET /events`: events as they happen, until the client leaves or the node stops.
pub async fn follow(api: V1, leaving: Leaving, uri: Uri, headers: HeaderMap) -> Response {
    let opening = async {
        let request = request_of(&uri, &headers)?;
        api::open::<EventsFollow>(api.node.as_ref(), request).await
    };
    let mut pages = match opening.await {
        Ok(pages) => pages,
        Err(failure) => return failure_response(&failure),
    };
    let (chunks, body) = mpsc::channel(1);
    tokio::spawn(async move {
        let error = loop {
            let page = tokio::select! {
                biased;
                () = chunks.closed() => return,
                () = leaving.begun() => None,
                page = pages.next() => page,
            };
            match page {
                Some(Ok(page)) => drop(chunks.send(chunk(sse::encode(&page))).await),
                Some(Err(error)) => break error,
                None => break Failure::new(Code::NotReady, "the node is stopping"),
            }
        };
        drop(chunks.send(chunk(sse::encode_failure(&error))).await);
    });
    let mut response = ndjson::response(body);
    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(sse::MEDIA_TYPE));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("no-store"));
    response
}
