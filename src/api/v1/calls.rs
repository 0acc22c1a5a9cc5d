//! Routes that answer in one piece: calls of operations, and what a client asks about its own requests.

use std::convert::Infallible;

use axum::Extension;
use axum::body::{Body, Bytes};
use axum::extract::Path;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::stream;
use ipfs_kit_client::wire;
use ipfs_kit_http::answers::{Answer, in_json, json_response};
use ipfs_kit_http::asked::usage;
use ipfs_kit_http::leaving::Leaving;
use ipfs_kit_http::{Acting, Purpose, body};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{self, Operation};

use super::shared::V1;

/// `POST /tokens/{api|metrics}`: a new token in the place of the old one. It is in the folder, and in no answer.
pub async fn rotate(
    api: V1,
    acting: Option<Extension<Acting>>,
    Path(purpose): Path<String>,
) -> Answer {
    if acting.is_some() {
        let message = "a named token cannot rotate the node's own tokens";
        let hint = "use the node's socket, or api.token";
        return Err(Failure::new(Code::NotPermitted, message).hint(hint).into());
    }
    let purpose = match purpose.as_str() {
        "api" => Purpose::Api,
        "metrics" => Purpose::Metrics,
        _ => return Err(usage("the token purpose must be api or metrics".into()).into()),
    };
    let path = api.tokens.rotate(purpose).map_err(|error| {
        let message = format!("rotation failed, and the old token remains valid: {error}");
        Failure::new(Code::Io, message).hint("check the disk, then try again")
    })?;
    tracing::info!(?purpose, "token rotated");
    Ok(json_response(StatusCode::OK, &serde_json::json!({ "file": path })))
}

pub async fn operations() -> Response {
    json_response(StatusCode::OK, &*ops::ALL)
}

/// `POST /handover`: how large files come in without going through here.
pub async fn handover(api: V1) -> Answer {
    let offer = api.handovers.offer().ok_or_else(|| {
        let message = "this node cannot accept file descriptors right now";
        Failure::new(Code::NotFound, message).hint("upload the file's content instead")
    })?;
    Ok(json_response(StatusCode::OK, &offer))
}

/// `GET /hold`: an answer without an end of its own. The node is in use for as long as somebody listens to it.
pub async fn hold(leaving: Leaving) -> Response {
    let until_left = async move {
        leaving.begun().await;
        Ok::<_, Infallible>(Bytes::new())
    };
    Response::new(Body::from_stream(stream::once(until_left)))
}

pub async fn call(api: V1, leaving: Leaving, Path(name): Path<String>, body: Body) -> Answer {
    let request = body::whole(body, wire::REQUEST_BYTES_MAX, api.body_idle)
        .await
        .map_err(|unread| unread.failure("the request", wire::REQUEST_BYTES_MAX))?;
    let waits = name == ops::PinWait::NAME;
    let answer = tokio::select! {
        biased;
        answer = api.node.call(name, request) => answer,
        // It may wait for something that this node does not live to see.
        () = leaving.begun(), if waits => {
            Err(Failure::new(Code::Busy, "the node is stopping").hint("use another node, or retry after this one restarts"))
        }
    };
    Ok(in_json(StatusCode::OK, answer?))
}

/// Why a stream broke off, for the client that saw it end too early.
pub async fn failure_of(api: V1, Path(request): Path<String>) -> Answer {
    let forgotten = || {
        let end = api.archives.find(&request).filter(|end| !end.complete);
        end.map(|_| Failure::new(Code::LeftOut, "some entries; the node no longer has their names"))
    };
    let failure =
        api.failures.find(&request).or_else(forgotten).ok_or_else(|| {
            Failure::new(Code::NotFound, "no failure is recorded for this request")
        })?;
    Ok(json_response(StatusCode::OK, &failure))
}

/// Whether an archive had all its entries. Unlike an absent failure, this cannot be mistaken for a forgotten one.
pub async fn archive_end(api: V1, Path(request): Path<String>) -> Answer {
    let end = api
        .archives
        .find(&request)
        .ok_or_else(|| Failure::new(Code::NotFound, "no archive is recorded for this request"))?;
    Ok(json_response(StatusCode::OK, &end))
}

/// The blocks that a `cat` has touched, for the client that asked for them to be counted.
pub async fn figures_of(api: V1, Path(request): Path<String>) -> Answer {
    let figures = api
        .reads
        .find(&request)
        .ok_or_else(|| Failure::new(Code::NotFound, "no statistics are recorded for this read"))?;
    Ok(json_response(StatusCode::OK, &figures.read(|figures| *figures)))
}
