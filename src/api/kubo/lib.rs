//! Kubo's RPC API (`/api/v0`), on a listener of its own.
//!
//! A request passes the origin and token checks (`access`), is matched with its row of `table` and parsed by it (`call`),
//! and runs a handler in `commands`, which translates it to the node's operations. `reply` writes Kubo's response forms.
//! The listener must be served with `Transport::sends_trailers`, because a stream reports its error in a trailer.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::extract::Request;
use axum::http::HeaderValue;
use axum::http::header::{CONNECTION, ORIGIN};
use axum::http::request::Parts;
use axum::response::{IntoResponse, Response};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_http::limits::Limiter;
use ipfs_kit_http::parts::Upload;
use ipfs_kit_http::slots::Bearer;
use ipfs_kit_http::{Anonymous, Authenticator, Handler, Tokens, chunked, proxy};
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::error_code::Code;
use tokio_util::sync::CancellationToken;

mod access;
mod call;
mod commands;
mod config;
mod declare;
mod error;
mod formats;
mod import;
mod paths;
mod reply;
mod slots;
mod table;
#[cfg(test)]
mod tests;

pub use call::NodeConfig;
pub use config::{Config, SettingValues, SettingsFile};

use access::Access;
use call::{Call, Shared};
use error::{Error, failed};
use slots::Slots;

/// The settings of the API.
#[derive(Clone)]
pub struct Options {
    /// Origins that may call it, besides its own; `*` means all.
    pub origins: Vec<String>,
    /// Has `api.token`. Callers need it or a named token, unless the listener is on loopback or a unix socket.
    pub tokens: Arc<Tokens>,
    /// Whether they need one there too.
    pub requires_token: bool,
    /// How long an upload may stall.
    pub body_idle: Duration,
    /// Requests that may work at once. The listener's own limit should also cover `waiting`.
    pub requests: usize,
    /// Requests that may wait for content besides them.
    pub waiting: usize,
    /// What `config` reads and changes.
    pub settings: Arc<Config>,
    /// What stays the same while the node runs.
    pub config: NodeConfig,
    /// Cancelled by `shutdown`. Its owner must then stop the node, and let responses in progress finish.
    pub shutdown: CancellationToken,
}

struct Served {
    shared: Arc<Shared>,
    access: Access,
    body_idle: Duration,
    limiter: Limiter,
    slots: Slots,
}

/// What answers the requests of a listener that is bound to `address`.
pub fn handler(
    node: Arc<dyn Node>,
    address: &ApiAddress,
    options: Options,
    limiter: Limiter,
) -> Handler {
    let Options {
        origins,
        tokens,
        requires_token,
        body_idle,
        config,
        shutdown,
        requests,
        waiting,
        settings,
    } = options;
    let shared = Shared {
        address: address.clone(),
        config,
        settings,
        generating: Arc::default(),
        shutdown,
        commands: table::COMMANDS,
    };
    let anonymous = if requires_token { Anonymous::Refused } else { Anonymous::if_local(address) };
    let access = Access::new(address, origins, Authenticator::new(node, tokens, anonymous));
    let served = Arc::new(Served {
        shared: Arc::new(shared),
        access,
        body_idle,
        limiter,
        slots: Slots::new(requests, waiting),
    });
    Arc::new(move |request| Box::pin(Arc::clone(&served).respond(request)))
}

impl Served {
    async fn respond(self: Arc<Self>, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let upload = Upload::new(&head.headers, body, self.body_idle);
        let is_read = upload.is_read();
        let answer = async {
            if let Some(response) = self.access.intercept(&head) {
                return response;
            }
            match self.access.node_for(&head) {
                Ok(node) => {
                    self.run(node, &head, upload).await.unwrap_or_else(Error::into_response)
                }
                Err(response) => *response,
            }
        };
        let client = proxy::client_of(&head, &[]);
        let mut response = self.limiter.run(&head, &client, answer).await;
        if matches!(response.status().as_u16(), 429 | 503) {
            // Clients take a status that Kubo never sends for success.
            let text =
                axum::body::to_bytes(response.into_body(), usize::MAX).await.unwrap_or_default();
            response = Error::Node(Failure::new(Code::Busy, String::from_utf8_lossy(&text).trim()))
                .into_response();
        }
        if !is_read.load(Ordering::Relaxed) {
            // The rest of the body must not be taken for the next request.
            response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
        }
        self.access.cors.allow(head.headers.get(ORIGIN), response.headers_mut());
        response
    }

    async fn run(
        &self,
        node: Arc<dyn Node>,
        head: &Parts,
        upload: Upload,
    ) -> Result<Response, Error> {
        if self.shared.shutdown.is_cancelled() {
            return Err(failed("the node is shutting down"));
        }
        let (command, argument) = table::find(head.uri.path())?;
        Access::check_command(head, command.paths[0])?;
        self.access.check_token(head, command.paths[0], &*node).await?;
        let bearer = Bearer::of(&head.headers);
        let slot = self.slots.take(bearer).await?;
        let query = head.uri.query().unwrap_or_default();
        let call =
            Call::parse(Arc::clone(&self.shared), node, command, argument, query, upload).await?;
        let deadline = call.deadline()?;
        let has_trailers = chunked::reads_trailers(&head.headers);
        // Many clients read nothing until their upload ends, and take an error's text only from an error status.
        let is_upload = command.arguments.iter().any(|argument| argument.is_file);
        let is_buffered = is_upload && !has_trailers && !call.flag("progress");
        let may_wait = !is_upload && paths::ContentPath::parse(call.argument(0)).is_ok();
        let answer = async {
            let reply = reply::until(deadline, (command.run)(call)).await?;
            let reply = if is_buffered { reply.buffered() } else { reply };
            reply.into_response(has_trailers, deadline).await
        };
        self.slots.hold((slot, bearer), command.paths[0], may_wait, answer).await
    }
}
