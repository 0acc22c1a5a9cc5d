//! The node's own API, `/api/v1`: a rendering of the operation registry, and the streams that move content.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use axum::Router;
use axum::extract::Request;
use axum::routing::get;
use ipfs_kit_client::wire;
use ipfs_kit_http::answers::{Refused, wrong_method};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;

mod archive;
mod calls;
mod dag;
mod endpoint;
mod events;
mod files;
pub mod handover;
pub mod openapi;
mod pins;
mod pubsub;
mod routes;
mod shared;
mod streams;
mod tables;

use routes::endpoints;
pub use shared::V1;

/// The routes to attach to a [`ipfs_kit_http::Gate`], which authenticates their requests.
pub fn router(api: V1) -> Router {
    let routes =
        endpoints().into_iter().fold(Router::new(), |router, endpoint| endpoint.add_to(router));
    let routes = routes.route(openapi::PATH, get(openapi::serve));
    Router::new()
        .nest(wire::PREFIX, routes)
        .fallback(nothing_there)
        .method_not_allowed_fallback(wrong_method)
        .with_state(api)
}

async fn nothing_there(request: Request) -> Refused {
    let hint = format!("GET {}/operations lists the available operations", wire::PREFIX);
    let message = format!("no such route: {} {}", request.method(), request.uri().path());
    Failure::new(Code::UnknownOperation, message).hint(hint).into()
}

#[cfg(test)]
mod tests;
