//! Access, and how failures reach the client.

use ipfs_kit_api_testkit::{cid, failure};
use ipfs_kit_model::error_code::Code;
use serde_json::json;

use super::{Api, claim, pin};

#[tokio::test]
async fn only_the_health_check_works_without_a_required_token() {
    let api = Api::start_with(true, 8).await;
    assert_eq!(api.send("GET /health").await.status, 204);
    for request in ["GET /version", "GET /pins", "POST /token", "GET /nothing"] {
        let response = api.send(request).await;
        assert_eq!(response.status, 401, "{request}");
        assert!(response.head.contains("www-authenticate: basic"));
    }
    assert_eq!(api.send_with("GET /id", "Authorization: Bearer wrong\r\n", "").await.status, 401);
    assert!(api.node.calls.lock().unwrap().is_empty());

    let header = format!("Authorization: {}\r\n", api.authorization);
    let id = api.send_with("GET /id", &header, "").await.json();
    assert_eq!(id["cluster_peers"], json!(["p1", "p2", "p3"]));
    assert_eq!(id["cluster_peers_addresses"][0], "/ip4/127.0.0.1/tcp/4701/p2p/p2");
    assert_eq!(api.send_with("GET /nothing", &header, "").await.status, 404);
    assert_eq!(api.send_with("DELETE /id", &header, "").await.status, 405);
}

#[tokio::test]
async fn an_issued_token_hides_the_original_and_works_only_on_its_node() {
    let (api, other) = (Api::start_with(true, 8).await, Api::start().await);
    let header = format!("Authorization: {}\r\n", api.authorization);
    let issued = api.send_with("POST /token", &header, "").await;
    assert!(!issued.body.contains(api.authorization.trim_start_matches("Bearer ")));
    let token = issued.json()["token"].as_str().unwrap().to_owned();
    let bearer = |token: &str| format!("Authorization: Bearer {token}\r\n");
    assert_eq!(api.send_with("GET /id", &bearer(&token), "").await.status, 200);
    assert_eq!(other.send_with("GET /id", &bearer(&token), "").await.status, 401);
    for cut in [&token[..token.len() - 4], "cluster-api."] {
        assert_eq!(api.send_with("GET /id", &bearer(cut), "").await.status, 401, "{cut}");
    }
}

#[tokio::test]
async fn a_web_page_is_refused_on_loopback() {
    let api = Api::start().await;
    let request = format!("POST /pins/{}", cid("a"));
    assert_eq!(api.send_with(&request, "Origin: https://page.example\r\n", "").await.status, 403);
    assert_eq!(api.send_with("GET /pins", "User-Agent: Mozilla/5.0\r\n", "").await.status, 403);
    assert!(api.node.calls.lock().unwrap().is_empty());
}

#[tokio::test]
async fn a_server_error_says_whether_to_retry() {
    let api = Api::start().await;
    api.node.answer("pin.ls", Err(failure(Code::NoQuorum)));
    api.node.answer("pin.ls", Err(failure(Code::Store)));
    for (status, is_retryable) in [(503, true), (500, false)] {
        let response = api.send("GET /pins").await;
        let error = response.json();
        assert_eq!((response.status, &error["code"]), (status, &json!(status)));
        assert_eq!(error["retryable"], is_retryable);
        assert_eq!(response.head.contains("retry-after"), is_retryable);
    }
    let error = Api::start_with(false, 0).await.send("GET /pins").await.json();
    assert_eq!((&error["code"], &error["retryable"]), (&json!(429), &json!(true)));
}

#[tokio::test]
async fn a_listing_that_fails_midway_does_not_look_complete() {
    let failing = || async {
        let api = Api::start().await;
        let page = json!({ "items": [pin("a", &[claim(0, "ipfs-cluster")])], "next": cid("a") });
        api.node.answer("pin.ls", Ok(page));
        api.node.answer("pin.ls", Err(failure(Code::NoQuorum)));
        api
    };
    for headers in ["User-Agent: Go-http-client/1.1\r\n", "TE: trailers\r\n"] {
        let api = failing().await;
        let response = api.send_with("GET /allocations", headers, "").await;
        assert_eq!((response.status, response.lines().len()), (200, 1));
        assert!(response.trailers.unwrap().ends_with("(E_NO_QUORUM, retryable)"));
        assert_eq!(api.calls("pin.ls")[1]["after"], json!(cid("a")));
    }
    // A client that ignores trailers does not get the last chunk.
    let text = failing().await.exchange("GET /allocations", "", "").await;
    assert!(text.contains("E_NO_QUORUM") && text.ends_with("\r\n{\r\n"), "{text}");
    assert!(!text.contains("\r\n0\r\n"), "{text}");
}
