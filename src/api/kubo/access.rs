//! Who may call the API. Without these checks, any web page could control a node on its visitor's machine.

use std::sync::Arc;

use axum::http::header::{ALLOW, AUTHORIZATION, ORIGIN, REFERER, USER_AGENT};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_http::Tokens;
use ipfs_kit_http::cors::Cors;
use ipfs_kit_http::proxy;

use crate::error::{Error, failed, plain};

const REQUEST_HEADERS: &str = "Accept, Authorization, Content-Type, Origin, X-Requested-With";
const EXPOSED_HEADERS: &str = "X-Stream-Output, X-Chunked-Output, X-Content-Length";
const NO_TOKEN: &str = "Kubo RPC Access Denied: this address requires the node's API token; \
                        send it as `Authorization: Bearer TOKEN`, or pass --api-auth";

pub(crate) struct Access {
    origins: Vec<String>,
    /// `None` if only this machine can connect.
    tokens: Option<Arc<Tokens>>,
    pub(crate) cors: Cors,
}

impl Access {
    pub(crate) fn new(address: &ApiAddress, origins: Vec<String>, tokens: Arc<Tokens>) -> Self {
        let mut origins: Vec<String> =
            origins.iter().map(|it| it.trim_end_matches('/').to_ascii_lowercase()).collect();
        let mut is_local = true;
        if let ApiAddress::Tcp(address) = address {
            is_local = address.is_loopback();
            for host in ["127.0.0.1", "[::1]", "localhost"] {
                let own = |scheme: &str| format!("{scheme}://{host}:{}", address.port);
                origins.extend([own("http"), own("https")]);
            }
        }
        let cors = Cors::new(&origins, "POST", REQUEST_HEADERS, EXPOSED_HEADERS);
        Self { origins, tokens: (!is_local).then_some(tokens), cors }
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
        if !self.allows_origin(&head.headers) {
            return Some(plain(StatusCode::FORBIDDEN, "403 - Forbidden"));
        }
        let tokens = self.tokens.as_ref()?;
        let header = head.headers.get(AUTHORIZATION).map_or(&[][..], HeaderValue::as_bytes);
        let is_valid = header.split_at_checked("Bearer ".len()).is_some_and(|(scheme, token)| {
            scheme.eq_ignore_ascii_case(b"Bearer ") && tokens.is_api_token(token)
        });
        (!is_valid).then(|| plain(StatusCode::FORBIDDEN, NO_TOKEN))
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
