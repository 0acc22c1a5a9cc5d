//! `/healthz` and `/readyz`: for load balancers, service managers and people. They need no token: what
//! they say names parts of the node and nothing of the cluster or its content.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::Response;
use ipfs_kit_interface::{self as api, Node};
use ipfs_kit_model::health::{NodeHealth, Reason, ReasonCode};
use ipfs_kit_model::ops::{self, Nothing};

use super::answers::json_response;

/// Whether the process does its work.
pub const HEALTHZ: &str = "/healthz";
/// Whether work may be sent here.
pub const READYZ: &str = "/readyz";

/// Whether a path is one of them. They are answered whatever else is being done.
pub fn is_probe(path: &str) -> bool {
    path == HEALTHZ || path == READYZ
}

/// How long the node may take to say how it is.
const WITHIN: Duration = Duration::from_secs(3);

/// 200 while the process does its work or is about to; 503 if it should be restarted.
pub async fn healthz(State(node): State<Arc<dyn Node>>) -> Response {
    let health = ask(&*node).await;
    answer(health.live, &health)
}

/// 200 while work may be sent here; 503 with every reason otherwise.
pub async fn readyz(State(node): State<Arc<dyn Node>>) -> Response {
    let health = ask(&*node).await;
    answer(health.ready, &health)
}

fn answer(good: bool, health: &NodeHealth) -> Response {
    json_response(if good { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE }, health)
}

/// What the node says; one that can't say how it is is not well.
async fn ask(node: &dyn Node) -> NodeHealth {
    let asked = api::run::<ops::Health>(node, Nothing {});
    let message = match tokio::time::timeout(WITHIN, asked).await {
        Ok(Ok(health)) => return health,
        Ok(Err(failure)) => failure.message,
        Err(_) => format!("the node did not report its health within {} s", WITHIN.as_secs()),
    };
    let reason = Reason {
        code: ReasonCode::Stalled,
        message,
        hint: "see the node's log for details".into(),
    };
    NodeHealth { live: false, ready: false, reasons: vec![reason] }
}

#[cfg(test)]
mod tests;
