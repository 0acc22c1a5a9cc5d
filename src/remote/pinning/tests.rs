//! The client against a mock service on loopback.

use axum::http::StatusCode;
use ipfs_kit_actors::ports::remote::{Registered, Registration, RemoteClient};
use ipfs_kit_content::cid::{Cid, Codec, Version, cid_v1_raw, sha2_256_cid};
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault, RemoteKind, RemotePolicy};
use serde_json::{Value, json};

use super::service::BODY_BYTES_MAX;
use super::{ORIGINS_MAX, PAGES_MAX, Pinning, probe_cid};
use crate::credentials::Credentials;

mod mock;

use mock::{Mock, TOKEN};

const NAME: &str = "offsite-0123456789abcdef";
const DONE: Result<Registered, RemoteError> = Ok(Registered::Done { handle: String::new() });
const PENDING: Result<Registered, RemoteError> = Ok(Registered::Pending { delegates: Vec::new() });

fn remote(url: &str) -> Remote {
    Remote {
        name: "offsite".to_owned(),
        kind: RemoteKind::Pinning,
        url: url.to_owned(),
        endpoint: None,
        region: None,
        service_did: None,
        prefix: NAME.to_owned(),
        policy: RemotePolicy::of(RemoteKind::Pinning),
    }
}

async fn start_with(token: &str) -> (Mock, Pinning) {
    let mock = Mock::default();
    let remote = remote(&mock.serve().await);
    (mock, Pinning::new(&remote, &Credentials::of(&[("token", token)])).unwrap().unwrap())
}

async fn start() -> (Mock, Pinning) {
    start_with(TOKEN).await
}

fn root() -> Cid {
    sha2_256_cid(Version::V0, Codec::DagPb, b"root")
}

fn root_v1() -> Cid {
    root().into_v1().unwrap()
}

fn pin(cid: Cid, name: &str) -> Value {
    json!({ "cid": cid.to_string(), "name": name })
}

/// A listing with one request of ours.
fn page(count: usize, id: &str) -> String {
    let request =
        json!({ "requestid": id, "status": "pinned", "created": "1", "pin": pin(root(), NAME) });
    json!({ "count": count, "results": [request] }).to_string()
}

async fn register(client: &Pinning, root: Cid) -> Result<Registered, RemoteError> {
    client.register(Registration { root, origins: Vec::new(), shards: Vec::new() }).await
}

#[tokio::test]
async fn a_root_is_requested_once_followed_and_removed() {
    let (mock, client) = start().await;
    let origins: Vec<_> = (0..30).map(|port| format!("/ip4/127.0.0.1/tcp/{port}/p2p/a")).collect();
    let repeated = [&origins[..2], &origins[..]].concat();
    let registration = Registration { root: root(), origins: repeated, shards: Vec::new() };
    assert_eq!(client.register(registration).await, PENDING);
    let sent = mock.account().requests[0]["pin"].clone();
    assert_eq!(sent["cid"], root().to_string());
    assert_eq!(sent["name"], NAME);
    assert_eq!(sent["origins"], json!(origins[..ORIGINS_MAX]));

    for (status, expected) in [("queued", PENDING), ("pinning", PENDING), ("pinned", DONE)] {
        mock.account().requests[0]["status"] = json!(status);
        assert_eq!(register(&client, root()).await, expected);
    }
    assert_eq!(mock.account().added, 1);
    let query = mock.account().queries[0].clone();
    assert_eq!(query["cid"], format!("{},{}", root(), root_v1()));
    assert_eq!(query["name"], NAME);
    assert_eq!(query["status"], "queued,pinning,pinned,failed");

    for _ in 0..2 {
        assert_eq!(client.unregister(root(), "").await, Ok(()));
        assert!(mock.account().requests.is_empty());
    }
}

#[tokio::test]
async fn requests_are_found_and_removed_on_every_page() {
    let (mock, client) = start().await;
    for status in ["pinned", "queued", "pinning"] {
        mock.account().add(pin(root(), NAME), status);
        for number in 0..3 {
            mock.account().add(pin(cid_v1_raw(&[number]), NAME), "pinned");
        }
    }
    assert_eq!(register(&client, root()).await, DONE);
    assert_eq!(mock.account().queries.len(), 4);
    assert_eq!(client.unregister(root(), "").await, Ok(()));
    let left = mock.account().requests.clone();
    assert_eq!(left.len(), 9);
    assert!(left.iter().all(|request| request["pin"]["cid"] != root().to_string()));
}

#[tokio::test]
async fn a_listing_without_an_end_is_an_error() {
    let (mock, client) = start().await;
    for _ in 0..=3 * PAGES_MAX {
        mock.account().add(pin(root(), "other"), "pinned");
    }
    let error = register(&client, root()).await.unwrap_err();
    assert!(error.reason.contains("more than 100 pages"), "{error}");

    for body in [page(2, "same"), r#"{"count":1,"results":[]}"#.to_owned()] {
        mock.account().fixed = Some(("GET", StatusCode::OK, body));
        let error = client.unregister(root(), "").await.unwrap_err();
        assert!(error.reason.contains("counts more pins"), "{error}");
    }
}

#[tokio::test]
async fn foreign_pins_are_neither_counted_nor_removed() {
    let (mock, client) = start().await;
    let raw = Cid::new_v1(Codec::Raw.code(), *root().hash());
    for (pin, status) in [
        (pin(root(), "other"), "pinned"),
        (pin(root(), &format!("{NAME}-2")), "failed"),
        (pin(raw, NAME), "pinned"),
        (json!({ "cid": root().to_string(), "name": null, "meta": null }), "pinned"),
        (json!({ "cid": "no CID", "name": NAME }), "searching"),
    ] {
        mock.account().add(pin, status);
    }
    let foreign = mock.account().requests.clone();
    assert_eq!(register(&client, root()).await, PENDING);
    assert_eq!(mock.account().requests.len(), foreign.len() + 1);
    let handle = foreign[0]["requestid"].as_str().unwrap();
    assert_eq!(client.unregister(root(), handle).await, Ok(()));
    assert_eq!(mock.account().requests, foreign);
}

#[tokio::test]
async fn the_only_pin_of_a_cid_is_not_overwritten() {
    let (mock, client) = start().await;
    mock.account().one_pin_per_cid = true;
    let foreign = mock.account().add(pin(root(), "other"), "pinned");
    assert_eq!(register(&client, root()).await.unwrap_err().fault, RemoteFault::Refused);
    assert_eq!(client.unregister(root(), "").await, Ok(()));
    assert_eq!(mock.account().requests, [foreign]);
    assert_eq!(register(&client, root_v1()).await, PENDING);
}

#[tokio::test]
async fn a_cid_is_recognised_in_another_version_and_base() {
    let (mock, client) = start().await;
    let base16: String = root_v1()
        .to_bytes()
        .iter()
        .fold("f".to_owned(), |text, byte| text + &format!("{byte:02x}"));
    mock.account().add(json!({ "cid": base16, "name": NAME }), "pinned");
    assert_eq!(register(&client, root()).await, DONE);
    assert_eq!(client.unregister(root(), "").await, Ok(()));
    assert!(mock.account().requests.is_empty());
}

#[tokio::test]
async fn each_version_of_a_cid_has_its_own_request() {
    let (mock, client) = start().await;
    assert_eq!(register(&client, root()).await, PENDING);
    mock.account().requests[0]["pin"]["cid"] = json!(root_v1().to_string());
    assert_eq!(register(&client, root_v1()).await, PENDING);
    let second = mock.account().requests[1].clone();
    assert_eq!(client.unregister(root(), "").await, Ok(()));
    assert_eq!(mock.account().requests, [second]);
}

#[tokio::test]
async fn a_failed_request_is_removed_and_made_again() {
    let (mock, client) = start().await;
    mock.account().add(pin(root(), NAME), "failed");
    mock.account().requests[0]["info"] = json!({ "status_details": "no provider" });
    let error = register(&client, root()).await.unwrap_err();
    assert_eq!(error.fault, RemoteFault::Refused);
    assert!(error.reason.contains("no provider"), "{error}");
    assert!(mock.account().requests.is_empty());

    assert_eq!(register(&client, root()).await, PENDING);
    mock.account().add(pin(root(), NAME), "failed");
    assert_eq!(register(&client, root()).await, PENDING);
    assert_eq!(mock.account().requests.len(), 1);

    mock.account().requests[0]["status"] = json!("searching");
    assert_eq!(register(&client, root()).await.unwrap_err().fault, RemoteFault::Endpoint);
}

#[tokio::test]
async fn a_check_leaves_no_probe() {
    let (mock, client) = start().await;
    mock.account().add(pin(probe_cid(), NAME), "pinned");
    let kept = mock.account().add(pin(root(), NAME), "pinned");
    assert_eq!(client.check().await, Ok(()));
    assert_eq!(mock.account().added, 3);
    assert_eq!(mock.account().requests, [kept]);
}

#[tokio::test]
async fn a_wrong_token_is_named_but_not_repeated() {
    let (_, client) = start_with("wrong-4c1d").await;
    let error = client.check().await.unwrap_err();
    assert_eq!(error.fault, RemoteFault::Credentials);
    assert!(error.reason.contains("UNAUTHORIZED: Bearer [token] is unknown"), "{error}");
}

#[test]
fn a_token_must_fit_into_a_header() {
    let remote = remote("http://127.0.0.1:1");
    assert!(Pinning::new(&remote, &Credentials::of(&[])).unwrap().is_none());
    let error = Pinning::new(&remote, &Credentials::of(&[("token", "a\nb")])).err().unwrap();
    assert_eq!(error.fault, RemoteFault::Credentials);
}

#[tokio::test]
async fn statuses_have_their_faults() {
    let (mock, client) = start().await;
    for (method, status, fault) in [
        ("GET", StatusCode::TOO_MANY_REQUESTS, Some(RemoteFault::Throttled)),
        ("GET", StatusCode::NOT_FOUND, Some(RemoteFault::Endpoint)),
        ("POST", StatusCode::TOO_MANY_REQUESTS, Some(RemoteFault::Throttled)),
        ("POST", StatusCode::FORBIDDEN, Some(RemoteFault::Permission)),
        ("POST", StatusCode::CONFLICT, Some(RemoteFault::Refused)),
        ("POST", StatusCode::ACCEPTED, Some(RemoteFault::Endpoint)),
        ("DELETE", StatusCode::INTERNAL_SERVER_ERROR, Some(RemoteFault::Endpoint)),
        ("DELETE", StatusCode::NOT_FOUND, None),
    ] {
        mock.account().fixed = Some((method, status, "<html>".to_owned()));
        assert_eq!(client.check().await.err().map(|error| error.fault), fault, "{method} {status}");
    }
}

#[tokio::test]
async fn a_body_over_the_limit_is_refused() {
    let (mock, client) = start().await;
    let mut body = page(1, "id");
    body += &" ".repeat(BODY_BYTES_MAX - body.len());
    mock.account().fixed = Some(("GET", StatusCode::OK, body.clone()));
    assert_eq!(register(&client, root()).await, DONE);
    mock.account().fixed = Some(("GET", StatusCode::OK, body + " "));
    assert_eq!(register(&client, root()).await.unwrap_err().fault, RemoteFault::Endpoint);
}

#[tokio::test]
async fn an_invalid_listing_is_not_taken_for_an_empty_one() {
    let (mock, client) = start().await;
    for body in [String::new(), "{}".to_owned(), page(1, ""), page(1, "..")] {
        mock.account().fixed = Some(("GET", StatusCode::OK, body));
        assert_eq!(client.unregister(root(), "").await.unwrap_err().fault, RemoteFault::Endpoint);
    }
    mock.account().fixed =
        Some(("GET", StatusCode::OK, r#"{"count":0,"results":null}"#.to_owned()));
    assert_eq!(client.unregister(root(), "").await, Ok(()));
}
