//! The API over a node that keeps its claims in memory.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::http::HeaderMap;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{Handler, ListenerMeter, Tokens};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::{Options, handler};

mod access;
mod filters;
mod node;
mod requests;

use node::Fake;

const A: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
const B: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";
const PATIENCE: Duration = Duration::from_secs(120);

struct Api {
    node: Arc<Fake>,
    handler: Handler,
    authorization: String,
    _directory: TempDir,
}

struct Response {
    status: u16,
    headers: HeaderMap,
    /// `null` if the body is empty.
    json: Value,
}

impl Api {
    fn new() -> Self {
        Self::with(8, Vec::new())
    }

    fn with(requests: usize, delegates: Vec<String>) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let token = ApiToken::create(&directory.path().join(TOKEN_FILE)).unwrap();
        let options = Options {
            origins: vec!["https://app.example".to_owned()],
            tokens: Tokens::open(directory.path()).unwrap(),
            body_idle: PATIENCE,
            delegates,
        };
        let limiter = Limiter::new(Limits::concurrent(requests), ListenerMeter::new("pinning"));
        let node = Arc::new(Fake::default());
        let handler = handler(Arc::<Fake>::clone(&node), options, limiter);
        Self { node, handler, authorization: token.authorization(), _directory: directory }
    }

    async fn send_with(
        &self,
        method: &str,
        target: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> Response {
        let mut request = Request::builder().method(method).uri(target);
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        let request = request.body(Body::from(body.to_owned())).unwrap();
        let (head, body) = (self.handler)(request).await.into_parts();
        let body = to_bytes(body, usize::MAX).await.unwrap();
        let json: Value =
            if body.is_empty() { Value::Null } else { serde_json::from_slice(&body).unwrap() };
        Response { status: head.status.as_u16(), headers: head.headers, json }
    }

    async fn send(&self, method: &str, target: &str, body: &str) -> Response {
        let headers = [("authorization", self.authorization.as_str())];
        self.send_with(method, target, &headers, body).await
    }

    async fn get(&self, target: &str) -> Response {
        self.send("GET", target, "").await
    }

    async fn post(&self, target: &str, pin: Value) -> Response {
        self.send("POST", target, &pin.to_string()).await
    }

    /// Returns the path of the new request.
    async fn add(&self, cid: &str) -> String {
        self.post("/pins", json!({ "cid": cid })).await.path()
    }
}

impl Response {
    /// The path of the request that was accepted.
    fn path(&self) -> String {
        assert_eq!(self.status, 202, "{}", self.json);
        format!("/pins/{}", self.json["requestid"].as_str().unwrap())
    }

    fn failure(&self) -> (u16, &str) {
        (self.status, self.json["error"]["reason"].as_str().unwrap_or_default())
    }
}
