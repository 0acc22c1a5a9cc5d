//! Counts the API's own requests.

use std::sync::Arc;
use std::time::Instant;

use axum::extract::{MatchedPath, Request, State};
use axum::middleware::Next;
use axum::response::Response;
use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

use super::api::Api;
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
    pub listeners: Vec<ListenerMeter>,
}

impl Default for Meter {
    fn default() -> Self {
        Self {
            requests: Family::default(),
            in_flight: Gauge::default(),
            seconds: Histogram::new(SECONDS),
            listeners: Vec::new(),
        }
    }
}

impl Meter {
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
pub async fn count(
    State((meter, api)): State<(Meter, Arc<dyn Api>)>,
    request: Request,
    next: Next,
) -> Response {
    let route = route_of(&*api, &request);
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

/// What its API says, or the route's pattern; one word for what has no route. Never the path itself, which names
/// content.
fn route_of(api: &dyn Api, request: &Request) -> String {
    let Some(pattern) = request.extensions().get::<MatchedPath>() else { return "none".into() };
    api.counted_as(request.uri().path()).unwrap_or_else(|| pattern.as_str().to_owned())
}
