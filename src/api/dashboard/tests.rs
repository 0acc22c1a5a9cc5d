//! The dashboard over a node that checks scopes as the registry declares them.

use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use axum::body::{Body, Bytes, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use futures_util::future::{self, BoxFuture};
use futures_util::{FutureExt, StreamExt, stream};
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{Handler, ListenerMeter, Tokens};
use ipfs_kit_interface::{Failure, Items, Node};
use ipfs_kit_model::access::{Credential, Need, Secret};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::sessions::CSRF_HEADER;
use crate::{Options, handler};

mod access;
mod text;

const NOW_MS: u64 = 1_800_000_000_000;
const SESSION: Duration = Duration::from_secs(3600);
/// A named token with only the `read` scope.
const READER: Secret = Secret([7; 32]);
const HOSTILE: &str = "</script><img src=x onerror=alert(1)>\r\n\nevent: failure\ndata: {}\n\n";

#[derive(Clone, Default)]
struct Fake {
    is_reader: bool,
    is_revoked: Arc<AtomicBool>,
    /// The operations that were permitted.
    ran: Arc<Mutex<Vec<String>>>,
}

impl Node for Fake {
    fn call(&self, name: String, _: Bytes) -> BoxFuture<'static, Result<Bytes, Failure>> {
        if self.is_reader && ops::find(&name).unwrap().need != Need::Read {
            return future::err(Failure::new(Code::NotPermitted, "it lacks the scope")).boxed();
        }
        self.ran.lock().unwrap().push(name);
        let answer = json!({ "quorum": { "leader": 1 }, "items": [{ "name": HOSTILE }] });
        future::ok(Bytes::from(answer.to_string())).boxed()
    }

    fn ask(
        &self,
        name: &'static str,
        _: Box<dyn Any + Send>,
    ) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>> {
        panic!("unexpected operation {name}")
    }

    fn open(
        &self,
        name: &'static str,
        _: Box<dyn Any + Send>,
    ) -> BoxFuture<'static, Result<Box<dyn Any + Send>, Failure>> {
        if name != "index.export" {
            return future::err(Failure::new(Code::Full, "the store is full")).boxed();
        }
        let rows: Items<Bytes> = stream::iter([Ok(Bytes::from(HOSTILE))]).boxed();
        future::ok(Box::new(rows) as Box<dyn Any + Send>).boxed()
    }

    fn with_options(self: Arc<Self>, _: ipfs_kit_interface::CallOptions) -> Arc<dyn Node> {
        self
    }

    fn acting_as(self: Arc<Self>, credential: Credential) -> Result<Arc<dyn Node>, Failure> {
        if credential != Credential::Token(READER) || self.is_revoked.load(Ordering::SeqCst) {
            return Err(Failure::new(Code::Unauthorised, "the token is not valid"));
        }
        Ok(Arc::new(Self { is_reader: true, ..Self::clone(&self) }))
    }
}

struct Api {
    node: Fake,
    handler: Handler,
    tokens: Arc<Tokens>,
    /// The node's API token.
    operator: String,
    _directory: TempDir,
}

/// The two secrets of a session.
struct Login {
    cookie: String,
    csrf: String,
}

impl Login {
    fn headers(&self) -> Vec<(&str, &str)> {
        vec![("cookie", self.cookie.as_str()), (CSRF_HEADER, self.csrf.as_str())]
    }
}

async fn json_of(response: Response) -> Value {
    serde_json::from_slice(&to_bytes(response.into_body(), usize::MAX).await.unwrap()).unwrap()
}

impl Api {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let token = ApiToken::create(&directory.path().join(TOKEN_FILE)).unwrap();
        let tokens = Tokens::open(directory.path()).unwrap();
        let options = Options {
            tokens: Arc::clone(&tokens),
            body_idle: Duration::from_secs(120),
            session: SESSION,
            wall_ms: || NOW_MS,
        };
        let limiter = Limiter::new(Limits::concurrent(64), ListenerMeter::new("dashboard"));
        let node = Fake::default();
        let handler = handler(Arc::new(node.clone()), options, limiter);
        let operator = String::from_utf8(token.secret().to_vec()).unwrap();
        Self { node, handler, tokens, operator, _directory: directory }
    }

    /// `line` is a method and a target.
    async fn send(&self, line: &str, headers: &[(&str, &str)]) -> Response {
        let (method, target) = line.split_once(' ').unwrap();
        let mut request = Request::builder().method(method).uri(target).header("host", "node:4703");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        (self.handler)(request.body(Body::empty()).unwrap()).await
    }

    async fn try_login(&self, token: &str) -> Response {
        let bearer = format!("Bearer {token}");
        self.send("POST /api/login", &[("authorization", bearer.as_str())]).await
    }

    async fn login(&self, token: &str) -> Login {
        let response = self.try_login(token).await;
        assert_eq!(response.status(), 200);
        let cookie = response.headers()["set-cookie"].to_str().unwrap();
        let cookie = cookie.split(';').next().unwrap().to_owned();
        Login { cookie, csrf: json_of(response).await["csrf"].as_str().unwrap().to_owned() }
    }

    /// The status with which an operation is answered.
    async fn call(&self, name: &str, headers: &[(&str, &str)]) -> u16 {
        self.send(&format!("POST /api/call/{name}"), headers).await.status().as_u16()
    }

    fn ran(&self) -> Vec<String> {
        self.node.ran.lock().unwrap().clone()
    }
}
