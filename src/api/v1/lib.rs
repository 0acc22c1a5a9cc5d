//! The node's own API, `/api/v1`: a rendering of the operation registry, and the streams that move content.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use axum::Router;
use axum::extract::Request;
use axum::routing::get;
use ipfs_kit_client::wire;
use ipfs_kit_http::Api;
use ipfs_kit_http::answers::{Refused, no_route, wrong_method};
use ipfs_kit_model::ops;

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

/// What it says of a node that is not ready: how it is, and what it does.
const EARLY: [&str; 2] = ["/api/v1/call/health", "/api/v1/call/actors"];

impl Api for V1 {
    /// All paths: whoever asks for what there isn't hears what there is.
    fn owns(&self, _: &str) -> bool {
        true
    }

    fn routes(&self) -> Router {
        let routes =
            endpoints().into_iter().fold(Router::new(), |router, endpoint| endpoint.add_to(router));
        let routes = routes.route(openapi::PATH, get(openapi::serve));
        Router::new()
            .nest(wire::PREFIX, routes)
            .fallback(nothing_there)
            .method_not_allowed_fallback(wrong_method)
            .with_state(self.clone())
    }

    fn accepts_named_tokens(&self) -> bool {
        true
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

async fn nothing_there(request: Request) -> Refused {
    let hint = format!("GET {}/operations lists the available operations", wire::PREFIX);
    no_route(&request).hint(hint).into()
}

#[cfg(test)]
mod tests;
