//! Counts the API's own requests.

use std::time::Instant;

use axum::extract::{MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use ipfs_kit_client::wire;
use ipfs_kit_model::ops;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::listener_meter::{ListenerMeter, SECONDS};

/// What is told apart. Both are bounded: routes by the router and the registry, statuses by HTTP.
#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Labels {
    route: String,
    status: u16,
}

/// Requests in figures; clones count together.
#[derive(Clone, Debug)]
pub struct Meter {
    requests: Family<Labels, Counter>,
    in_flight: Gauge,
    seconds: Histogram,
    /// Those of the node's other listeners.
    listeners: Vec<ListenerMeter>,
}

impl Meter {
    pub fn new(listeners: &[ListenerMeter]) -> Self {
        Self {
            requests: Family::default(),
            in_flight: Gauge::default(),
            seconds: Histogram::new(SECONDS),
            listeners: listeners.to_vec(),
        }
    }

    /// Adds its figures to what is shown.
    pub fn register(&self, registry: &mut Registry) {
        registry.register(
            "http_requests",
            "Requests answered by the local API",
            self.requests.clone(),
        );
        registry.register(
            "http_requests_in_flight",
            "Requests whose response has not started",
            self.in_flight.clone(),
        );
        registry.register(
            "http_request_seconds",
            "Time until the response started",
            self.seconds.clone(),
        );
        self.listeners.iter().for_each(|listener| listener.register(registry));
    }
}

/// Takes the request off the gauge however it ends.
struct InFlight(Gauge);

impl Drop for InFlight {
    fn drop(&mut self) {
        self.0.dec();
    }
}

/// Counts one request.
#[expect(clippy::disallowed_methods, reason = "measures this process, which is never simulated")]
pub async fn count(State(meter): State<Meter>, request: Request, next: Next) -> Response {
    let route = route_of(&request);
    meter.in_flight.inc();
    let in_flight = InFlight(meter.in_flight.clone());
    let begun = Instant::now();
    let response = next.run(request).await;
    drop(in_flight);
    meter.seconds.observe(begun.elapsed().as_secs_f64());
    let labels = Labels { route, status: response.status().as_u16() };
    meter.requests.get_or_create(&labels).inc();
    response
}

/// The route's pattern, or the path of a known operation. Never any other path, which could name content.
fn route_of(request: &Request) -> String {
    let Some(pattern) = request.extensions().get::<MatchedPath>() else { return "none".into() };
    let path = request.uri().path();
    let name = path.strip_prefix(wire::PREFIX).and_then(|rest| rest.strip_prefix("/call/"));
    match name.and_then(ops::find) {
        Some(operation) => format!("{}/call/{}", wire::PREFIX, operation.name),
        None => pattern.as_str().to_owned(),
    }
}
