//! The node's own API, `/api/v1`: a rendering of the operation registry, and the streams that move content.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::convert::Infallible;

use axum::Router;
use axum::body::{Body, Bytes};
use axum::extract::{Path, Request, State};
use axum::http::StatusCode;
use axum::response::Response;
use axum::routing::{get, post, put};
use futures_util::stream;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_client::wire;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Operation};
use ipfs_kit_http::answers::{Answer, Refused, in_json, json_response, no_route, wrong_method};
use ipfs_kit_http::asked::usage;
use ipfs_kit_http::leaving::Leaving;
use ipfs_kit_http::{Api, Purpose, body};

mod archive;
mod dag;
pub mod handover;
mod pins;
mod shared;
mod streams;
mod tables;

pub use shared::V1;

/// What it says of a node that is not ready: how it is, and what it does.
const EARLY: [&str; 2] = ["/api/v1/call/health", "/api/v1/call/actors"];

impl Api for V1 {
    /// All paths: whoever asks for what there isn't hears what there is.
    fn owns(&self, _: &str) -> bool {
        true
    }

    fn routes(&self) -> Router {
        let routes = Router::new()
            .route("/operations", get(operations))
            .route("/call/{operation}", post(call))
            .route("/failures/{request}", get(failure_of))
            .route("/reads/{request}", get(figures_of))
            .route("/handover", post(handover))
            .route("/hold", get(hold))
            .route("/tokens/{purpose}", post(rotate))
            .route("/add", put(streams::add))
            .route("/cat", get(streams::cat))
            .route("/cat/{*path}", get(streams::cat))
            .route("/get", get(archive::get))
            .route("/get/{*path}", get(archive::get))
            .route("/ls", get(streams::ls))
            .route("/ls/{*path}", get(streams::ls))
            .route("/pins/add", post(pins::add))
            .route("/pins/status", post(pins::status))
            .route("/cluster/backup", get(streams::backup))
            .route("/tables/{table}", get(tables::table))
            .route("/dag/export/{cid}", get(dag::export))
            .route("/dag/import", put(dag::import))
            .route("/dag/value", get(dag::value))
            .route("/dag/value/{*path}", get(dag::value))
            .route("/block/{cid}", get(dag::block))
            .route("/block", put(dag::put_block))
            .route("/store/verify", get(dag::verify));
        Router::new()
            .nest(wire::PREFIX, routes)
            .fallback(nothing_there)
            .method_not_allowed_fallback(wrong_method)
            .with_state(self.clone())
    }

    fn is_early(&self, path: &str) -> bool {
        EARLY.contains(&path)
    }

    /// A call of a known operation by its name.
    fn counted_as(&self, path: &str) -> Option<String> {
        let name = path.strip_prefix(wire::PREFIX)?.strip_prefix("/call/")?;
        ops::find(name).map(|info| format!("{}/call/{}", wire::PREFIX, info.name))
    }
}

/// `POST /tokens/{api|metrics}`: a new token in the place of the old one. It is in the folder, and in no answer.
async fn rotate(State(api): State<V1>, Path(purpose): Path<String>) -> Answer {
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

async fn operations() -> Response {
    json_response(StatusCode::OK, &*ops::ALL)
}

/// `POST /handover`: how large files come in without going through here.
async fn handover(State(api): State<V1>) -> Answer {
    let offer = api.handovers.offer().ok_or_else(|| {
        let message = "this node cannot accept file descriptors right now";
        Failure::new(Code::NotFound, message).hint("upload the file's content instead")
    })?;
    Ok(json_response(StatusCode::OK, &offer))
}

/// `GET /hold`: an answer without an end of its own. The node is in use for as long as somebody listens to it.
async fn hold(leaving: Leaving) -> Response {
    let until_left = async move {
        leaving.begun().await;
        Ok::<_, Infallible>(Bytes::new())
    };
    Response::new(Body::from_stream(stream::once(until_left)))
}

async fn call(
    State(api): State<V1>,
    leaving: Leaving,
    Path(name): Path<String>,
    body: Body,
) -> Answer {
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
async fn failure_of(State(api): State<V1>, Path(request): Path<String>) -> Answer {
    let failure = api
        .failures
        .find(&request)
        .ok_or_else(|| Failure::new(Code::NotFound, "no failure is recorded for this request"))?;
    Ok(json_response(StatusCode::OK, &failure))
}

/// The blocks that a `cat` has touched, for the client that asked for them to be counted.
async fn figures_of(State(api): State<V1>, Path(request): Path<String>) -> Answer {
    let figures = api
        .reads
        .find(&request)
        .ok_or_else(|| Failure::new(Code::NotFound, "no statistics are recorded for this read"))?;
    Ok(json_response(StatusCode::OK, &figures.read(|figures| *figures)))
}

async fn nothing_there(request: Request) -> Refused {
    let hint = format!("GET {}/operations lists the available operations", wire::PREFIX);
    no_route(&request).hint(hint).into()
}

#[cfg(test)]
mod tests;
