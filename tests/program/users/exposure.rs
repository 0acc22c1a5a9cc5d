//! No API is open to other machines without authentication. These tests bind nothing.

use std::sync::Arc;

use axum::body::Body;
use axum::http::Request;
use ipfs_kit_api_cluster::{Options, ROUTES, handler};
use ipfs_kit_api_testkit::Shared;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_client::folder::{ApiToken, TOKEN_FILE};
use ipfs_kit_config::keys::KEYS;
use ipfs_kit_http::limits::{Limiter, Limits};
use ipfs_kit_http::{Anonymous, ListenerMeter, Tokens};

use crate::harness::{Ended, PATIENCE, Place, kit, spawn_kit};

const BEYOND_LOOPBACK: [&str; 4] =
    ["0.0.0.0:9094", "[::]:9094", "192.0.2.1:9094", "node.example:9094"];

#[test]
fn every_listener_is_known_to_these_tests() {
    let paths = KEYS.iter().filter_map(|key| key.path.strip_suffix(".listen"));
    let mut sections: Vec<&str> = paths.collect();
    sections.sort_unstable();
    // The gateway and the IPFS swarm are public. Any other needs rows in `cases`.
    assert_eq!(sections, ["api", "cluster_api", "dashboard", "gateway", "ipfs", "kubo", "pinning"]);
}

/// The native API, the Pinning Service API and the dashboard need a token on every address; the other two follow this rule.
#[test]
fn only_loopback_and_unix_sockets_allow_anonymous_callers() {
    let rule = |address: &str| Anonymous::if_local(&address.parse::<ApiAddress>().unwrap());
    for address in BEYOND_LOOPBACK {
        assert_eq!(rule(address), Anonymous::Refused, "{address}");
    }
    for address in ["127.0.0.1:9094", "[::1]:9094", "localhost:9094", "unix:/api.sock"] {
        assert_eq!(rule(address), Anonymous::Allowed, "{address}");
    }
}

/// The Kubo API's crate has the same test.
#[tokio::test]
async fn the_cluster_api_needs_a_token_beyond_loopback_whatever_its_settings_say() {
    let directory = tempfile::tempdir().unwrap();
    ApiToken::create(&directory.path().join(TOKEN_FILE)).unwrap();
    let options = Options {
        origins: Vec::new(),
        tokens: Tokens::open(directory.path()).unwrap(),
        requires_token: false,
        body_idle: PATIENCE,
        wall_ms: || 0,
    };
    let limits =
        Limits { requests: 8, client_requests: 0, client_rate: 0, bandwidth: 0, is_logged: false };
    for text in BEYOND_LOOPBACK {
        let address: ApiAddress = text.parse().unwrap();
        let limiter = Limiter::new(limits, ListenerMeter::new("cluster_api"));
        let respond = handler(Arc::new(Shared::default()), &address, options.clone(), limiter);
        for &(method, path) in ROUTES {
            let request = Request::builder().method(method).uri(path.replace(['{', '}'], ""));
            let status = respond(request.body(Body::empty()).unwrap()).await.status().as_u16();
            assert_eq!(
                status,
                if path == "/health" { 204 } else { 401 },
                "{text}: {method} {path}"
            );
        }
    }
}

#[tokio::test]
async fn the_native_api_leaves_loopback_only_if_it_is_exposed() {
    let place = Place::new();
    let folder = place.path("n");
    let made = kit(&folder, &["init", "--name", "n"], &[]).await;
    assert!(made.status.success(), "{made:?}");
    let check = async |expose: &str| {
        let mut command = spawn_kit(&folder, &["config", "show"]);
        command.env("IPFS_KIT_API_LISTEN", "0.0.0.0:4702").env("IPFS_KIT_API_EXPOSE", expose);
        Ended::of(command.output().await.unwrap())
    };
    check("false").await.refused(2, "E_CONFIG", &["api.expose"]);
    let exposed = check("true").await;
    assert!(exposed.status.success(), "{exposed:?}");
}
