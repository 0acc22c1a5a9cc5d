//! A pinning service on loopback that ignores every filter except `before`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::extract::{Path, Query, Request, State};
use axum::http::StatusCode;
use axum::http::header::AUTHORIZATION;
use axum::middleware::{Next, from_fn_with_state};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get};
use axum::{Json, Router};
use serde_json::{Value, json};
use tokio::net::TcpListener;

pub(super) const TOKEN: &str = "secret-7f3a";
const PAGE: usize = 3;

#[derive(Default)]
pub(super) struct Account {
    /// `PinStatus` objects, oldest first.
    pub(super) requests: Vec<Value>,
    /// The query of each listing.
    pub(super) queries: Vec<BTreeMap<String, String>>,
    /// Requests with this method get this status and body instead.
    pub(super) fixed: Option<(&'static str, StatusCode, String)>,
    /// Whether the CID is the request ID, as at ipfs-cluster.
    pub(super) one_pin_per_cid: bool,
    /// Requests that were ever added.
    pub(super) added: usize,
}

impl Account {
    /// Adds a request. Its ID and its time have characters that must be escaped in a URL.
    pub(super) fn add(&mut self, pin: Value, status: &str) -> Value {
        self.added += 1;
        let id = if self.one_pin_per_cid {
            pin["cid"].clone()
        } else {
            json!(format!("a/b?{}", self.added))
        };
        let request = json!({
            "requestid": id,
            "status": status,
            "created": format!("2026-01-01T00:00:00.{:06}+01:00", self.added),
            "pin": pin,
            "delegates": [],
        });
        self.requests.retain(|old| old["requestid"] != id);
        self.requests.push(request.clone());
        request
    }
}

#[derive(Clone, Default)]
pub(super) struct Mock(Arc<Mutex<Account>>);

impl Mock {
    pub(super) fn account(&self) -> MutexGuard<'_, Account> {
        self.0.lock().unwrap()
    }

    /// Serves until the test's runtime ends, and returns the base URL.
    pub(super) async fn serve(&self) -> String {
        let router = Router::new()
            .route("/psa/pins", get(list).post(add))
            .route("/psa/pins/{id}", delete(remove))
            .layer(from_fn_with_state(self.clone(), intercept))
            .with_state(self.clone());
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/psa/", listener.local_addr().unwrap());
        tokio::spawn(async move { axum::serve(listener, router).await });
        url
    }
}

async fn intercept(State(mock): State<Mock>, request: Request, next: Next) -> Response {
    let given = request.headers()[AUTHORIZATION].to_str().unwrap().to_owned();
    if given.strip_prefix("Bearer ") != Some(TOKEN) {
        let error = json!({ "reason": "UNAUTHORIZED", "details": format!("{given} is unknown") });
        return (StatusCode::UNAUTHORIZED, Json(json!({ "error": error }))).into_response();
    }
    let fixed = mock.account().fixed.clone();
    let requested = request.method().to_string();
    match fixed {
        Some((method, status, body)) if method == requested => (status, body).into_response(),
        _ => next.run(request).await,
    }
}

async fn list(
    State(mock): State<Mock>,
    Query(query): Query<BTreeMap<String, String>>,
) -> Json<Value> {
    let mut account = mock.account();
    let is_older = |request: &&Value| {
        let created = request["created"].as_str().unwrap();
        query.get("before").is_none_or(|before| created < before.as_str())
    };
    let matches: Vec<Value> = account.requests.iter().rev().filter(is_older).cloned().collect();
    account.queries.push(query);
    let page = &matches[..matches.len().min(PAGE)];
    Json(json!({ "count": matches.len(), "results": page }))
}

async fn add(State(mock): State<Mock>, Json(pin): Json<Value>) -> (StatusCode, Json<Value>) {
    let request = mock.account().add(pin, "queued");
    (StatusCode::ACCEPTED, Json(request))
}

async fn remove(State(mock): State<Mock>, Path(id): Path<String>) -> StatusCode {
    let mut account = mock.account();
    let count = account.requests.len();
    account.requests.retain(|request| request["requestid"] != id.as_str());
    if account.requests.len() < count { StatusCode::ACCEPTED } else { StatusCode::NOT_FOUND }
}
