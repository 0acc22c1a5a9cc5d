//! Who may call the API. Without these checks, any web page could control a node on its visitor's machine.

use std::sync::Arc;

use axum::http::header::{ALLOW, AUTHORIZATION};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode};
use axum::response::{IntoResponse, Response};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_http::cors::Cors;
use ipfs_kit_http::origins::Origins;
use ipfs_kit_http::{Authenticator, proxy};
use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::access::Scope;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{Nothing, Whoami};

use crate::error::{Error, failed, plain};

const REQUEST_HEADERS: &str = "Accept, Authorization, Content-Type, Origin, X-Requested-With";
const EXPOSED_HEADERS: &str = "X-Stream-Output, X-Chunked-Output, X-Content-Length";
const HOW_TO_AUTHENTICATE: &str =
    "send an API token as `Authorization: Bearer TOKEN`, or pass --api-auth";
const FOREIGN_ORIGIN: &str =
    "403 - Forbidden: a web page may call this API only if its origin is listed in kubo.origins";

pub(crate) fn lacks_admin(what: &str) -> Error {
    let message = format!("the caller lacks the admin scope, which is required for {what}");
    Failure::new(Code::NotPermitted, message).hint(HOW_TO_AUTHENTICATE).into()
}

pub(crate) struct Access {
    origins: Origins,
    authenticator: Authenticator,
    /// Only the node's user can connect to a unix socket.
    is_private: bool,
    pub(crate) cors: Cors,
}

impl Access {
    pub(crate) fn new(
        address: &ApiAddress,
        origins: Vec<String>,
        authenticator: Authenticator,
    ) -> Self {
        let origins = Origins::new(address, &origins);
        let cors = Cors::new(origins.all(), "POST", REQUEST_HEADERS, EXPOSED_HEADERS);
        Self { origins, authenticator, is_private: matches!(address, ApiAddress::Unix(_)), cors }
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
        (!self.origins.admits(&head.headers)).then(|| plain(StatusCode::FORBIDDEN, FOREIGN_ORIGIN))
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

    /// Refuses `shutdown`, which is not an operation, to a caller without the `admin` scope.
    pub(crate) async fn check_token(
        &self,
        head: &Parts,
        path: &str,
        node: &dyn Node,
    ) -> Result<(), Error> {
        if path != "shutdown" || self.is_private && !head.headers.contains_key(AUTHORIZATION) {
            return Ok(());
        }
        match api::run::<Whoami>(node, Nothing {}).await?.scopes.contains(&Scope::Admin) {
            true => Ok(()),
            false => Err(lacks_admin("shutdown")),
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
}
