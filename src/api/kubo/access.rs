//! Who may call the API. Without these checks, any web page could control a node on its visitor's machine.

use std::sync::Arc;

use axum::http::header::{ALLOW, AUTHORIZATION, ORIGIN, REFERER, USER_AGENT};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use ipfs_kit_actors::api::{self, Node};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_core::access::Scope;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{Nothing, Whoami};
use ipfs_kit_http::cors::Cors;
use ipfs_kit_http::{Authenticator, proxy};

use crate::error::{Error, failed, plain};

const REQUEST_HEADERS: &str = "Accept, Authorization, Content-Type, Origin, X-Requested-With";
const EXPOSED_HEADERS: &str = "X-Stream-Output, X-Chunked-Output, X-Content-Length";
const HOW_TO_AUTHENTICATE: &str =
    "send an API token as `Authorization: Bearer TOKEN`, or pass --api-auth";

pub(crate) struct Access {
    origins: Vec<String>,
    authenticator: Authenticator,
    pub(crate) cors: Cors,
}

impl Access {
    pub(crate) fn new(
        address: &ApiAddress,
        origins: Vec<String>,
        authenticator: Authenticator,
    ) -> Self {
        let mut origins: Vec<String> =
            origins.iter().map(|it| it.trim_end_matches('/').to_ascii_lowercase()).collect();
        if let ApiAddress::Tcp(address) = address {
            for host in ["127.0.0.1", "[::1]", "localhost"] {
                let own = |scheme: &str| format!("{scheme}://{host}:{}", address.port);
                origins.extend([own("http"), own("https")]);
            }
        }
        let cors = Cors::new(&origins, "POST", REQUEST_HEADERS, EXPOSED_HEADERS);
        Self { origins, authenticator, cors }
    }

    /// The response to a preflight, or to a request that may not run a command.
    pub(crate) fn intercept(&self, head: &Parts) -> Option<Response> {
        if head.method != Method::POST {
            let mut response = match head.method == Method::OPTIONS {
                true => StatusCode::NO_CONTENT.into_response(),
                false => plain(StatusCode::METHOD_NOT_ALLOWED, "405 - Method Not Allowed"),
            };
            response.headers_mut().insert(ALLOW, HeaderValue::from_static("OPTIONS, POST"));
            return Some(response);
        }
        (!self.allows_origin(&head.headers))
            .then(|| plain(StatusCode::FORBIDDEN, "403 - Forbidden"))
    }

    /// The handle that acts as a request's caller, or the response that refuses its credentials.
    pub(crate) fn node_for(&self, head: &Parts) -> Result<Arc<dyn Node>, Box<Response>> {
        self.authenticator.node_for(&head.headers).map_err(|failure| {
            let (status, next) = match failure.code == Code::Unauthorised {
                true => (StatusCode::FORBIDDEN, HOW_TO_AUTHENTICATE),
                false => (StatusCode::SERVICE_UNAVAILABLE, "try again in a moment"),
            };
            let text = format!("Kubo RPC Access Denied: {}; {next}", failure.message);
            Box::new(plain(status, &text))
        })
    }

    /// Refuses `shutdown`, which is not an operation, to a token without the `admin` scope.
    pub(crate) async fn check_token(
        head: &Parts,
        path: &str,
        node: &dyn Node,
    ) -> Result<(), Error> {
        if path != "shutdown" || !head.headers.contains_key(AUTHORIZATION) {
            return Ok(());
        }
        match api::run::<Whoami>(node, Nothing {}).await?.scopes.contains(&Scope::Admin) {
            true => Ok(()),
            false => {
                Err(failed("this token lacks the admin scope, which is required for shutdown"))
            }
        }
    }

    /// Refuses `shutdown` to a caller on another machine, who could not start the node again.
    pub(crate) fn check_command(head: &Parts, path: &str) -> Result<(), Error> {
        let address = proxy::client_of(head, &[]).address;
        if path == "shutdown" && address.is_some_and(|it| !it.to_canonical().is_loopback()) {
            return Err(failed(
                "shutdown is accepted only over loopback or a unix socket; run it on the node's machine",
            ));
        }
        Ok(())
    }

    fn allows_origin(&self, headers: &HeaderMap) -> bool {
        let text = |name: HeaderName| {
            let value = headers.get(name).filter(|value| !value.is_empty());
            value.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned())
        };
        let (origin, referer) = (text(ORIGIN), text(REFERER));
        if origin.is_none() && referer.is_none() {
            // A browser that hides where a request comes from. Electron applications are local programs.
            let agent = text(USER_AGENT).unwrap_or_default();
            return !agent.starts_with("Mozilla") || agent.contains("Electron");
        }
        origin.is_none_or(|origin| self.allows(&origin))
            && referer.is_none_or(|referer| self.allows(origin_of(&referer)))
    }

    fn allows(&self, origin: &str) -> bool {
        self.origins.iter().any(|allowed| allowed == "*" || allowed == origin)
    }
}

/// A URL's scheme and authority.
fn origin_of(url: &str) -> &str {
    let start = url.find("://").map_or(0, |at| at + 3);
    url[start..].find(['/', '?', '#']).map_or(url, |end| &url[..start + end])
}
