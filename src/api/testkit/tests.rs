//! The native API responds at once: before the node is ready, while it is, and when it stops.

use std::time::Duration;

use futures_util::FutureExt;
use ipfs_kit_api_v1::handover::Handovers;
use ipfs_kit_model::health::{NodeHealth, Reason, ReasonCode};
use reqwest::{Method, Response as Answered};
use serde_json::{Value, json};

use crate::{Item, MetricsAccess, PATIENCE, Served, a_master};

impl Served {
    async fn without_node() -> Self {
        Self::listen(|_| "127.0.0.1:0".to_owned(), MetricsAccess::Token).await
    }

    async fn not_ready() -> Self {
        let served = Self::without_node().await;
        served.attach(PATIENCE, Handovers::none());
        served
    }

    async fn ask(&self, method: Method, path: &str) -> Answered {
        let asked = self.request(method, path).send();
        tokio::time::timeout(Duration::from_secs(60), asked).await.expect("nobody waits").unwrap()
    }

    async fn status(&self) -> (u16, Value) {
        read(self.ask(Method::POST, "/api/v1/call/status").await).await
    }
}

async fn read(answered: Answered) -> (u16, Value) {
    let status = answered.status().as_u16();
    (status, serde_json::from_slice(&answered.bytes().await.unwrap()).unwrap())
}

fn still_down() -> NodeHealth {
    let reason = Reason {
        code: ReasonCode::PartDown,
        message: "/node/network/swarm is not running: backoff".into(),
        hint: "wait".into(),
    };
    NodeHealth { live: true, ready: false, reasons: vec![reason] }
}

#[tokio::test]
async fn who_comes_before_there_is_a_node_hears_so_at_once() {
    let served = Served::without_node().await;
    let (status, answer) = served.status().await;
    assert_eq!((status, &answer["code"]), (503, &json!("E_NOT_READY")));
    assert_eq!(answer["retryable"], true);
    let (status, answer) = read(served.ask(Method::GET, "/healthz").await).await;
    assert_eq!((status, &answer["live"]), (200, &json!(true)));
    let (status, answer) = read(served.ask(Method::GET, "/readyz").await).await;
    assert_eq!((status, &answer["reasons"][0]["code"]), (503, &json!("starting")));
}

#[tokio::test]
async fn a_node_that_is_not_ready_says_how_it_is_and_nothing_else() {
    let served = Served::not_ready().await;
    for _ in 0..2 {
        served.node.answer("health", Ok(json!(still_down())));
    }
    served.node.answer("actors", Ok(json!({"nodes": []})));
    let (status, answer) = served.status().await;
    assert_eq!((status, &answer["code"]), (503, &json!("E_NOT_READY")));
    let message = answer["message"].as_str().unwrap();
    assert!(message.contains("swarm is not running: backoff"), "{message}");
    let (status, answer) = read(served.ask(Method::POST, "/api/v1/call/health").await).await;
    assert_eq!((status, &answer["ready"]), (200, &json!(false)));
    assert_eq!(served.ask(Method::POST, "/api/v1/call/actors").await.status(), 200);
    let asked: Vec<String> =
        served.node.calls.lock().unwrap().iter().map(|(name, _)| name.clone()).collect();
    assert_eq!(asked, ["health", "health", "actors"], "nothing else has reached the node");
}

#[tokio::test]
async fn closing_waits_for_the_answers_under_way_and_lets_nobody_in() {
    let served = Served::not_ready().await;
    served.node.answer("status", Ok(json!({"name": "a"})));
    // More than the sockets' buffers take: the answer is over when the client has read it.
    served.node.put("large", Item::File(vec![7; 32 << 20]));
    let open = served.gate.open();
    assert_eq!(served.status().await, (200, json!({"name": "a"})));
    let download = served.ask(Method::GET, "/api/v1/cat/large").await;
    let mut closing = Box::pin(open.close());
    assert!(closing.as_mut().now_or_never().is_none(), "an answer is under way");
    served.node.answer("health", Ok(json!(still_down())));
    assert_eq!(served.status().await.0, 503);
    assert!(closing.as_mut().now_or_never().is_none());
    assert_eq!(download.bytes().await.unwrap().len(), 32 << 20);
    tokio::time::timeout(Duration::from_secs(60), closing).await.expect("nobody is inside");
}

#[tokio::test]
async fn an_api_that_breaks_off_leaves_the_gate_closed() {
    let served = Served::not_ready().await;
    drop(served.gate.open());
    served.node.answer("health", Ok(json!(still_down())));
    assert_eq!(served.status().await.0, 503);
}

#[tokio::test]
async fn requests_are_authenticated_and_counted_before_the_node_is_ready() {
    let served = Served::not_ready().await;
    served.node.answer("metrics", Ok(json!(a_master())));
    let refused = served.bare(Method::POST, "/api/v1/call/actors").send().await.unwrap();
    assert_eq!(refused.headers()["www-authenticate"], "Bearer");
    let text = served.get("/metrics").await.text().await.unwrap();
    let line = r#"ipfs_kit_http_requests_total{route="/api/v1/call/actors",status="401"} 1"#;
    assert!(text.contains(line), "{text}");
}
