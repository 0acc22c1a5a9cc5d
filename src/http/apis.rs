//! How a request finds its API, and who may ask there.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::http::HeaderValue;
use axum::http::header::WWW_AUTHENTICATE;
use axum::middleware::{self, Next};
use axum::response::Response;
use hyper::service::Service;
use hyper_util::service::TowerToHyperService;
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::access::{Credential, Secret};
use ipfs_kit_model::error_code::Code;

use super::access::{Caller, Tokens};
use super::answers::{failure_response, no_route};
use super::api::{Access, Api, Context};
use super::credentials::Acting;
use super::meter::{self, Meter};
use super::watch::{MetricsAccess, Watch};

/// The APIs of a node as they are served, with the probes and `/metrics`.
pub struct Apis(Vec<Served>);

struct Served {
    api: Arc<dyn Api>,
    router: Router,
}

impl Apis {
    /// Of those that own a path the first one answers.
    pub fn new(context: &Context, metrics: MetricsAccess, apis: Vec<Arc<dyn Api>>) -> Arc<Self> {
        let mut meter = Meter::default();
        meter.listeners.clone_from(&context.listeners);
        let watch = Watch::new(Arc::clone(&context.node), meter.clone(), metrics);
        let serve = |api: Arc<dyn Api>| {
            let gate = (Arc::clone(&context.tokens), Arc::clone(&api), Arc::clone(&context.node));
            let counted = (meter.clone(), Arc::clone(&api));
            let router = api
                .routes()
                .layer(middleware::from_fn_with_state(gate, authenticate))
                .layer(middleware::from_fn_with_state(counted, meter::count));
            Served { api, router }
        };
        let watch: Arc<dyn Api> = Arc::new(watch);
        Arc::new(Self([watch].into_iter().chain(apis).map(serve).collect()))
    }

    /// See [`Api::is_early`].
    pub fn is_early(&self, path: &str) -> bool {
        self.owner(path).is_some_and(|served| served.api.is_early(path))
    }

    /// The answer to a request that is refused before its API sees it.
    pub fn refusal(&self, path: &str, failure: &Failure) -> Response {
        match self.owner(path) {
            Some(served) => served.api.refusal(failure),
            None => failure_response(failure),
        }
    }

    /// Has the request answered by the API that owns its path.
    pub async fn answer(&self, request: Request) -> Response {
        let Some(served) = self.owner(request.uri().path()) else {
            return failure_response(&no_route(&request));
        };
        let answered = TowerToHyperService::new(served.router.clone()).call(request).await;
        answered.unwrap_or_else(|never| match never {})
    }

    fn owner(&self, path: &str) -> Option<&Served> {
        self.0.iter().find(|served| served.api.owns(path))
    }
}

type Gate = (Arc<Tokens>, Arc<dyn Api>, Arc<dyn Node>);

async fn authenticate(
    State((tokens, api, node)): State<Gate>,
    mut request: Request,
    next: Next,
) -> Response {
    let Access::Token(purpose) = api.access(request.uri().path()) else {
        return next.run(request).await;
    };
    let named = api.token(request.headers()).and_then(|given| Secret::parse(&given));
    // Also on the socket, so that a client which sends a named token never gets more than its rights.
    if let Some(secret) = named.filter(|_| api.accepts_named_tokens()) {
        match node.acting_as(Credential::Token(secret)) {
            Ok(node) => drop(request.extensions_mut().insert(Acting(node))),
            Err(failure) => return challenge(&*api, &failure),
        }
        return next.run(request).await;
    }
    let given = api.token(request.headers());
    let caller = request.extensions().get::<Arc<Caller>>();
    if caller.is_some_and(|caller| tokens.allow(caller, given.as_deref(), purpose)) {
        drop(given);
        return next.run(request).await;
    }
    let message = match given {
        Some(_) => "the token is not valid for this node or this request",
        None => "a token is required",
    };
    let hint = "api.sock in the data directory needs no token; on other addresses, send the content of \
        api.token from that directory, or a named token, as a bearer token";
    challenge(&*api, &Failure::new(Code::Unauthorised, message).hint(hint))
}

fn challenge(api: &dyn Api, failure: &Failure) -> Response {
    let mut response = api.refusal(failure);
    let scheme = response.headers_mut().entry(WWW_AUTHENTICATE);
    scheme.or_insert(HeaderValue::from_static("Bearer"));
    response
}
