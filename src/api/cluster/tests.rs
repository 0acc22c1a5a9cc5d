//! The API over a real listener and a fake node. Requests are written by hand, because HTTP clients hide trailers.

use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_api_testkit::{FakeNode, PATIENCE, Response, Shared, cid};
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{Exposure, Listener, ListenerMeter, Tokens, Transport, serve};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;

use crate::{Options, handler};

mod pins;
mod requests;

/// A node that is `p1` in a cluster of `p1`, `p2` and `p3`, one second after 1970.
struct Api {
    node: Arc<FakeNode>,
    address: String,
    authorization: String,
    _directory: TempDir,
}

fn member(node: u64) -> Value {
    json!({
        "node": node, "name": format!("m{node}"), "peer": format!("p{node}"), "role": "master", "raft": "voter",
        "leader": node == 1, "liveness": "alive", "zone": "", "addrs": ["127.0.0.1:4701"],
    })
}

fn claim(id: u64, name: &str) -> Value {
    json!({
        "id": id, "owner": "cluster", "name": name, "replicas_min": 1, "replicas_max": 2, "copies": 1,
        "status": "partial", "constraint": { "zones": [], "nodes": [] }, "expires_ms": null, "created_ms": 1000,
    })
}

/// The response of `pin.claims` for claims on the root `a`.
fn own_claims(claims: &[Value]) -> Value {
    let own = |claim: &Value| json!({ "cid": cid("a"), "claim": claim, "metadata": { "own": "yes" }, "holders": [] });
    json!({ "items": claims.iter().map(own).collect::<Vec<_>>(), "count": claims.len() })
}

/// A pin that is complete on `p1`, and has failed on `p2`.
fn pin(root: &str, claims: &[Value]) -> Value {
    let replica = |node: u64, state: Value| json!({ "node": node, "name": "", "liveness": "alive", "state": state });
    let replicas =
        [replica(1, json!("pinned")), replica(2, json!({ "failed": { "reason": "disk full" } }))];
    json!({
        "cid": cid(root), "name": claims[0]["name"], "status": "partial", "replicas_min": 1, "replicas_max": 2,
        "replicas_live": 1, "kind": "file", "revision": 7, "created_ms": 1000, "metadata": { "team": "web" },
        "replicas": replicas, "claims": claims, "claim_count": claims.len(),
    })
}

impl Api {
    async fn start() -> Self {
        Self::start_with(false, 8).await
    }

    async fn start_with(requires_token: bool, requests: usize) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let authorization =
            ApiToken::create(&directory.path().join(TOKEN_FILE)).unwrap().authorization();
        let node = Shared::default();
        let status = json!({
            "version": "0", "name": "m1", "peer": "p1", "role": "master", "node": 1, "addrs": [], "uptime_ms": 1,
            "usage": { "blocks": 0, "used_bytes": 0, "max_bytes": 0 }, "warnings": [],
        });
        node.0.answer("status", Ok(status));
        node.0.answer("node.known", Ok(json!({ "items": [member(1), member(2), member(3)] })));
        let options = Options {
            origins: Vec::new(),
            tokens: Tokens::open(directory.path()).unwrap(),
            requires_token,
            body_idle: PATIENCE,
            wall_ms: || 1000,
        };
        let any_port: ApiAddress = "127.0.0.1:0".parse().unwrap();
        let listener = Listener::bind(&any_port, Exposure::Local, None).await.unwrap();
        let limiter = Limiter::new(Limits::concurrent(requests), ListenerMeter::new("cluster_api"));
        let handler = handler(Arc::new(node.clone()), listener.address(), options, limiter);
        let address = listener.address().to_string();
        let transport = Transport { sends_trailers: true, ..Transport::default() };
        tokio::spawn(serve(40, transport, listener, handler, CancellationToken::new()));
        Self { node: node.0, address, authorization, _directory: directory }
    }

    /// Returns everything that the server has written. `request` is a method and a path.
    async fn exchange(&self, request: &str, headers: &str, body: &str) -> String {
        let request = format!(
            "{request} HTTP/1.1\r\nHost: node\r\nConnection: close\r\nContent-Length: {}\r\n{headers}\r\n{body}",
            body.len()
        );
        let mut stream = TcpStream::connect(self.address.as_str()).await.unwrap();
        stream.write_all(request.as_bytes()).await.unwrap();
        let mut text = String::new();
        let reading =
            tokio::time::timeout(Duration::from_secs(120), stream.read_to_string(&mut text));
        reading.await.unwrap().unwrap();
        text
    }

    async fn send_with(&self, request: &str, headers: &str, body: &str) -> Response {
        Response::parse(&self.exchange(request, headers, body).await)
    }

    async fn send(&self, request: &str) -> Response {
        self.send_with(request, "", "").await
    }

    /// The requests that the node got for one operation.
    fn calls(&self, operation: &str) -> Vec<Value> {
        let calls = self.node.calls.lock().unwrap();
        calls.iter().filter(|call| call.0 == operation).map(|call| call.1.clone()).collect()
    }
}
