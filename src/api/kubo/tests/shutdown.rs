//! Who can stop the node, and what happens to later requests.

use axum::http::Request;
use ipfs_kit_http::proxy::Remote;

use super::Api;
use crate::access::Access;

#[tokio::test]
async fn only_an_admitted_shutdown_stops_the_node_and_nothing_runs_after_it() {
    let api = Api::start_as("unix:/run/kubo.sock").await;
    let from_page = api.send("POST", "shutdown", "Origin: https://other.example\r\n", "").await;
    assert_eq!(from_page.status, 403);
    assert!(!api.shutdown.is_cancelled());

    let response = api.post("shutdown").await;
    assert_eq!((response.status, response.body.as_str()), (200, ""));
    assert!(api.shutdown.is_cancelled());
    assert_eq!(api.post("version").await.error(), "the node is shutting down");
}

#[test]
fn shutdown_is_refused_to_other_machines() {
    let allows = |address: &str, command: &str| {
        let remote = Remote { address: address.parse().ok(), is_tls: false };
        let (head, ()) = Request::builder().extension(remote).body(()).unwrap().into_parts();
        Access::check_command(&head, command).is_ok()
    };
    for local in ["127.0.0.1", "::1", "::ffff:127.0.0.1", "a unix socket"] {
        assert!(allows(local, "shutdown"), "{local}");
    }
    assert!(!allows("192.0.2.1", "shutdown"));
    assert!(allows("192.0.2.1", "version"));
}
