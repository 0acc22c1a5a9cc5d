//! What watches over the node, whatever else it serves: `/healthz`, `/readyz`, `/metrics`.

use std::sync::Arc;

use axum::Router;
use axum::routing::get;
use ipfs_kit_interface::Node;

use super::access::Purpose;
use super::answers::wrong_method;
use super::meter::Meter;
use super::{Access, Api, metrics, probes};

/// Who may read `/metrics`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MetricsAccess {
    /// Whoever has the token for them, or may do everything.
    Token,
    /// Whoever reaches the API: the operator has said so.
    Anybody,
}

/// The node, and the figures of the server itself.
pub struct Watch {
    node: Arc<dyn Node>,
    meter: Meter,
    metrics: MetricsAccess,
}

impl Watch {
    pub fn new(node: Arc<dyn Node>, meter: Meter, metrics: MetricsAccess) -> Self {
        Self { node, meter, metrics }
    }
}

impl Api for Watch {
    fn owns(&self, path: &str) -> bool {
        path == metrics::PATH || probes::is_probe(path)
    }

    fn routes(&self) -> Router {
        let figures = Router::new()
            .route(metrics::PATH, get(metrics::metrics))
            .method_not_allowed_fallback(wrong_method)
            .with_state((Arc::clone(&self.node), self.meter.clone()));
        Router::new()
            .route(probes::HEALTHZ, get(probes::healthz))
            .route(probes::READYZ, get(probes::readyz))
            .with_state(Arc::clone(&self.node))
            .merge(figures)
    }

    fn access(&self, path: &str) -> Access {
        match self.metrics {
            MetricsAccess::Token if path == metrics::PATH => Access::Token(Purpose::Metrics),
            _ => Access::Open,
        }
    }

    /// Every token may read the metrics.
    fn accepts_named_tokens(&self) -> bool {
        true
    }

    fn is_early(&self, _: &str) -> bool {
        true
    }
}
