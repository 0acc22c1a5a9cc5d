//! Counts the requests of a listener other than the local API's.

use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::Histogram;
use prometheus_client::registry::Registry;

/// Upper bounds of the buckets of answer times, in seconds.
pub const SECONDS: [f64; 9] = [0.001, 0.005, 0.02, 0.1, 0.5, 2.0, 10.0, 60.0, 600.0];

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Status {
    status: u16,
}

/// The metrics of a listener other than the local API's; clones count together.
#[derive(Clone, Debug)]
pub struct ListenerMeter {
    name: &'static str,
    requests: Family<Status, Counter>,
    seconds: Histogram,
    pub(crate) in_flight: Gauge,
    pub(crate) sent_bytes: Counter,
    pub(crate) aborted: Counter,
}

impl ListenerMeter {
    /// `name` is the prefix of its metrics.
    pub fn new(name: &'static str) -> Self {
        let (requests, in_flight, sent_bytes, aborted) = Default::default();
        Self { name, requests, seconds: Histogram::new(SECONDS), in_flight, sent_bytes, aborted }
    }

    pub(crate) fn responded(&self, status: u16, after: Duration) {
        self.requests.get_or_create(&Status { status }).inc();
        self.seconds.observe(after.as_secs_f64());
    }

    pub(crate) fn register(&self, registry: &mut Registry) {
        let own = registry.sub_registry_with_prefix(self.name);
        own.register("requests", "Requests answered", self.requests.clone());
        own.register("request_seconds", "Time until the response started", self.seconds.clone());
        own.register(
            "requests_in_flight",
            "Requests whose response has not ended",
            self.in_flight.clone(),
        );
        own.register("sent_bytes", "Bytes of response bodies", self.sent_bytes.clone());
        own.register(
            "aborted_responses",
            "Responses that failed after they had started",
            self.aborted.clone(),
        );
    }
}
