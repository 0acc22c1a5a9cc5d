//! Tokens, routes, limits and the form of failures.

use ipfs_kit_interface::Failure;
use ipfs_kit_model::access::Secret;
use ipfs_kit_model::error_code::{Code, Reason};
use serde_json::json;

use super::{A, Api, B};

fn bearer(byte: u8) -> String {
    format!("Bearer {}", Secret([byte; 32]).reveal())
}

#[tokio::test]
async fn every_route_requires_a_valid_token() {
    let api = Api::new();
    let (path, pin) = (api.add(A).await, json!({ "cid": B }).to_string());
    let (path, unknown) = (path.as_str(), bearer(2));
    let routes =
        [("GET", "/pins"), ("POST", "/pins"), ("GET", path), ("POST", path), ("DELETE", path)];
    for (method, target) in routes {
        for value in [None, Some("Bearer "), Some("Bearer wrong"), Some(unknown.as_str())] {
            let header = value.map(|value| ("authorization", value));
            let response = api.send_with(method, target, header.as_slice(), &pin).await;
            assert_eq!(response.failure(), (401, "E_UNAUTHORISED"), "{method} {target}");
            assert_eq!(response.headers["www-authenticate"], "Bearer");
            assert_eq!(response.headers["connection"], "close");
        }
    }
    assert_eq!(api.node.roots(), [A]);
}

#[tokio::test]
async fn operations_run_as_the_caller() {
    let api = Api::new();
    let (path, other) = (api.add(A).await, bearer(1));
    let (headers, pin) = ([("authorization", other.as_str())], json!({ "cid": B }).to_string());
    for method in ["GET", "POST", "DELETE"] {
        let response = api.send_with(method, &path, &headers, &pin).await;
        assert_eq!(response.failure(), (404, "E_NOT_FOUND"), "{method}");
    }
    let listed = api.send_with("GET", "/pins", &headers, "").await;
    assert_eq!(listed.json, json!({ "count": 0, "results": [] }));
    assert_eq!(api.send_with("POST", "/pins", &headers, &pin).await.status, 202);
    assert_eq!(api.node.roots(), [A]);
}

#[tokio::test]
async fn a_standalone_node_accepts_requests_only_from_named_users() {
    let api = Api::new();
    api.node.fail("node.known", 0, Code::NotRunning);
    assert_eq!(api.post("/pins", json!({ "cid": A })).await.failure(), (403, "E_NOT_PERMITTED"));
    assert!(api.node.roots().is_empty());

    api.node.fail("node.known", 0, Code::NotRunning);
    api.node.state().user = Some("alice".to_owned());
    assert_eq!(api.post("/pins", json!({ "cid": A })).await.status, 202);
}

#[test]
fn missing_content_is_not_reported_as_a_missing_request() {
    let failure = Failure::new(Code::NotFound, "no such block").reason(Reason::MissingBlock);
    assert_eq!(crate::error::response(&failure).status().as_u16(), 422);
}

#[tokio::test]
async fn a_preflight_needs_no_token() {
    let api = Api::new();
    let own = api.send_with("OPTIONS", "/pins", &[("origin", "https://app.example")], "").await;
    assert_eq!(own.status, 204);
    assert_eq!(own.headers["access-control-allow-origin"], "https://app.example");
    let other = api.send_with("OPTIONS", "/pins", &[("origin", "https://b.example")], "").await;
    assert!(!other.headers.contains_key("access-control-allow-origin"));
}

#[tokio::test]
async fn unknown_routes_and_methods_get_failure_objects() {
    let api = Api::new();
    for target in ["/", "/pinsx", "/api/pins"] {
        assert_eq!(api.get(target).await.failure(), (404, "E_UNKNOWN_OPERATION"), "{target}");
    }
    for id in ["null", A, "1-x", "a/b"] {
        assert_eq!(api.get(&format!("/pins/{id}")).await.failure(), (404, "E_NOT_FOUND"), "{id}");
    }
    let response = api.send("DELETE", "/pins", "").await;
    assert_eq!(response.failure(), (405, "E_WRONG_METHOD"));
    assert_eq!(response.headers["allow"], "GET, OPTIONS, POST");
    assert_eq!(api.get("/pins/").await.status, 200);
}

#[tokio::test]
async fn a_failure_says_whether_to_retry() {
    let api = Api::new();
    let cases = [(Code::NoQuorum, 503, true), (Code::Store, 500, false), (Code::Quota, 409, false)];
    for (code, status, is_retryable) in cases {
        api.node.fail("pin.add", 0, code);
        let response = api.post("/pins", json!({ "cid": A })).await;
        assert_eq!(response.failure(), (status, code.name()));
        assert_eq!(response.headers.contains_key("retry-after"), is_retryable);
        let details = response.json["error"]["details"].as_str().unwrap();
        assert_eq!(details.ends_with("(retryable)"), is_retryable);
        assert_eq!(details.ends_with("(not retryable)"), status == 500);
    }
    api.node.fail("claim.ls", 0, Code::NoQuorum);
    assert_eq!(api.get("/pins").await.failure(), (503, "E_NO_QUORUM"));

    let response = Api::with(0, Vec::new()).get("/pins").await;
    assert_eq!(response.failure(), (429, "E_BUSY"));
    assert_eq!(response.headers["retry-after"], "1");
}
