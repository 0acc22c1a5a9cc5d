//! Nobody waits at the door: before the node is ready, while it is, and when it goes.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use ipfs_kit_api_v1::V1;
use ipfs_kit_api_v1::handover::Handovers;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_http::{Apis, Context, Door, Exposure, Listener, MetricsAccess, Tokens, serve};
use ipfs_kit_interface::Node;
use ipfs_kit_model::health::{NodeHealth, Reason, ReasonCode};
use reqwest::{Client, Method, Response as Answered};
use serde_json::{Value, json};

use crate::{FakeNode, Item, PATIENCE, Shared as Fake};

fn apis_of(node: Arc<dyn Node>, tokens: Arc<Tokens>) -> Arc<Apis> {
    let context = Context { node, tokens, body_idle: PATIENCE, listeners: Vec::new() };
    Apis::new(
        &context,
        MetricsAccess::Token,
        vec![Arc::new(V1::new(context.clone(), Handovers::none()))],
    )
}

struct Street {
    door: Door,
    address: ApiAddress,
    node: Arc<FakeNode>,
    handle: Arc<dyn Node>,
    token: ApiToken,
    tokens: Arc<Tokens>,
    client: Client,
}

impl Street {
    async fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let token = ApiToken::create(&folder.path().join(TOKEN_FILE)).unwrap();
        let any_port = "127.0.0.1:0".parse().unwrap();
        let listener = Listener::bind(&any_port, Exposure::Local, None).await.unwrap();
        let address = listener.address().clone();
        let tokens = Tokens::open(folder.path()).unwrap();
        let (door, fake) = (Door::new(Arc::clone(&tokens)), Fake::default());
        tokio::spawn(serve(listener, door.router(), Default::default()));
        let node = Arc::clone(&fake.0);
        let client = crate::http_client().build().unwrap();
        Self { door, address, node, handle: Arc::new(fake), token, tokens, client }
    }

    fn show(&self) {
        let apis = apis_of(Arc::clone(&self.handle), Arc::clone(&self.tokens));
        self.door.show(Arc::clone(&self.handle), apis);
    }

    async fn ask(&self, method: Method, path: &str) -> Answered {
        let url = format!("http://{}{path}", self.address);
        let asked = self.client.request(method, url);
        let asked = asked.header("authorization", self.token.authorization()).send();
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
    let street = Street::new().await;
    let (status, answer) = street.status().await;
    assert_eq!((status, &answer["code"]), (503, &json!("E_NOT_READY")));
    assert_eq!(answer["retryable"], true);
    let (status, answer) = read(street.ask(Method::GET, "/healthz").await).await;
    assert_eq!((status, &answer["live"]), (200, &json!(true)));
    let (status, answer) = read(street.ask(Method::GET, "/readyz").await).await;
    assert_eq!((status, &answer["reasons"][0]["code"]), (503, &json!("starting")));
}

#[tokio::test]
async fn a_node_that_is_not_ready_says_how_it_is_and_nothing_else() {
    let street = Street::new().await;
    street.show();
    for _ in 0..2 {
        street.node.answer("health", Ok(json!(still_down())));
    }
    street.node.answer("actors", Ok(json!({"nodes": []})));
    let (status, answer) = street.status().await;
    assert_eq!((status, &answer["code"]), (503, &json!("E_NOT_READY")));
    let message = answer["message"].as_str().unwrap();
    assert!(message.contains("swarm is not running: backoff"), "{message}");
    let (status, answer) = read(street.ask(Method::POST, "/api/v1/call/health").await).await;
    assert_eq!((status, &answer["ready"]), (200, &json!(false)));
    assert_eq!(street.ask(Method::POST, "/api/v1/call/actors").await.status(), 200);
    let asked: Vec<String> =
        street.node.calls.lock().unwrap().iter().map(|(name, _)| name.clone()).collect();
    assert_eq!(asked, ["health", "health", "actors"], "nothing else has reached the node");
}

#[tokio::test]
async fn closing_waits_for_the_answers_under_way_and_lets_nobody_in() {
    let street = Street::new().await;
    street.show();
    street.node.answer("status", Ok(json!({"name": "a"})));
    // More than the sockets' buffers take: the answer is over when the client has read it.
    street.node.put("large", Item::File(vec![7; 32 << 20]));
    let open = street.door.open();
    assert_eq!(street.status().await, (200, json!({"name": "a"})));
    let download = street.ask(Method::GET, "/api/v1/cat/large").await;
    let mut closing = Box::pin(open.close());
    assert!(closing.as_mut().now_or_never().is_none(), "an answer is under way");
    street.node.answer("health", Ok(json!(still_down())));
    assert_eq!(street.status().await.0, 503);
    assert!(closing.as_mut().now_or_never().is_none());
    assert_eq!(download.bytes().await.unwrap().len(), 32 << 20);
    tokio::time::timeout(Duration::from_secs(60), closing).await.expect("nobody is inside");
}

#[tokio::test]
async fn an_api_that_breaks_off_leaves_the_door_closed() {
    let street = Street::new().await;
    street.show();
    drop(street.door.open());
    street.node.answer("health", Ok(json!(still_down())));
    assert_eq!(street.status().await.0, 503);
}
