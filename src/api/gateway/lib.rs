//! The IPFS HTTP gateway: read-only, without authentication, on a listener of its own.
//!
//! A request is routed by its host (`host`), its name is resolved (`names`), its path is followed block by block
//! (`source`), and `answer` picks the module that writes the response.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::pin::pin;
use std::sync::Arc;

use axum::extract::Request;
use axum::http::Method;
use axum::http::header::ORIGIN;
use axum::response::{IntoResponse, Response};
use ipfs_kit_http::cors::Cors;
use ipfs_kit_http::limits::Limiter;
use ipfs_kit_http::{Handler, proxy};
use ipfs_kit_interface::{Failure, Node};

mod answer;
mod archive;
mod asked;
mod block;
mod buffers;
mod car;
mod directory;
mod escape;
mod file;
mod format;
mod host;
mod media_type;
mod names;
mod options;
mod page;
mod ranges;
mod redirects;
mod refusal;
mod reply;
mod routing;
mod source;
mod spans;

pub use options::{Options, OptionsError, TxtLookup, TxtRecords, parse_dnslinks, parse_domains};

use answer::Gateway;
use buffers::Buffers;
use refusal::Refusal;
use routing::Routing;

const METHODS: &str = "GET, HEAD, OPTIONS";
const REQUEST_HEADERS: &str = "Content-Type, Range, User-Agent, X-Requested-With";
const EXPOSED_HEADERS: &str =
    "Content-Length, Content-Range, X-Chunked-Output, X-Ipfs-Path, X-Ipfs-Roots, X-Stream-Output";

struct Served {
    gateway: Gateway,
    routing: Routing,
    cors: Cors,
    limiter: Limiter,
}

/// What answers the gateway's requests.
///
/// # Errors
/// The node can't read blocks for it.
pub fn handler(
    node: Arc<dyn Node>,
    options: Options,
    limiter: Limiter,
) -> Result<Handler, Failure> {
    let cors = Cors::new(&options.origins, METHODS, REQUEST_HEADERS, EXPOSED_HEADERS);
    let gateway = Gateway {
        reader: node.reader()?,
        node,
        options,
        buffers: Buffers::default(),
        sniffed: Arc::default(),
        shards: Arc::default(),
    };
    let served = Arc::new(Served { gateway, routing: Routing::default(), cors, limiter });
    Ok(Arc::new(move |request| Box::pin(Arc::clone(&served).respond(request))))
}

impl Served {
    async fn respond(self: Arc<Self>, request: Request) -> Response {
        let (head, _) = request.into_parts();
        let client = proxy::client_of(&head, &self.gateway.options.proxies);
        let answer = async {
            if self.gateway.options.routing && head.uri.path().starts_with(routing::PREFIX) {
                let routed = Box::pin(self.routing.answer(&self.gateway, &head, &client)).await;
                if let Some(routed) = routed.transpose() {
                    return routed.unwrap_or_else(Refusal::into_response);
                }
            }
            let answered = match head.method {
                Method::GET | Method::HEAD => self.gateway.answer(&head, &client).await,
                Method::OPTIONS => Ok(().into_response()),
                _ => Err(Refusal::wrong_method(METHODS)),
            };
            answered.unwrap_or_else(Refusal::into_response)
        };
        let mut response = self.limiter.run(&head, &client, pin!(answer)).await;
        self.cors.allow(head.headers.get(ORIGIN), response.headers_mut());
        response
    }
}
