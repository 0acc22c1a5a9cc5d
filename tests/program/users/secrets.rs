//! After its creation, a token appears in no log and in no listing.

use ipfs_kit_core::access::Secret;
use ipfs_kit_core::ops;

use super::client::{Api, Case, Client};
use super::setup::{self, REQUIRE_TOKENS};
use crate::harness::Place;

/// A named token as text, as its bytes, and as `Debug` and JSON print those.
fn forms(token: &str) -> [String; 4] {
    let Secret(bytes) = Secret::parse(token.as_bytes()).unwrap();
    let (raw, list) = (String::from_utf8_lossy(&bytes).into_owned(), format!("{bytes:?}"));
    [token[Secret::PREFIX.len()..].to_owned(), raw, list.replace(' ', ""), list]
}

#[tokio::test]
async fn no_token_is_in_a_log_or_a_listing() {
    let place = Place::new();
    let settings = [&REQUIRE_TOKENS[..], &[("IPFS_KIT_LOG_LEVEL", "trace,hyper=trace")]].concat();
    let (master, worker) = setup::cluster(&place, &settings).await;
    let valid = setup::token(&master, "valid", &["--scope", "pin"]).await;
    let [_, expired, revoked] = setup::invalid_tokens(&place, &master, &worker).await;
    let (of_master, of_worker) = (Client::of(&master), Client::of(&worker));

    // Each API forwards the token, and refuses the others.
    setup::seed(&of_worker, &master, &valid).await;
    let mut shown = Vec::new();
    for case in [
        Case::call("user.ls", "{}"),
        Case::call("whoami", "{}"),
        Case::new(Api::Native, "GET /metrics", ""),
        Case::new(Api::Kubo, "POST /api/v0/config/show", ""),
        Case::new(Api::Cluster, "GET /pins", ""),
        Case::new(Api::Pinning, "GET /pins", ""),
        Case::new(Api::Dashboard, "POST /api/login", ""),
    ] {
        for token in [&valid, &expired, &revoked, &of_worker.operator()] {
            shown.push((case.path.clone(), of_worker.send(&case, token).await.body));
            shown.push((case.path.clone(), of_worker.send_basic(&case, token).await.body));
        }
    }

    let is_listing =
        |name: &str| [".ls", ".history", ".log"].iter().any(|end| name.ends_with(*end));
    let listings = ops::ALL.iter().filter(|info| is_listing(info.name));
    let mut listings: Vec<Case> =
        listings.map(|info| Case::call(info.name, info.example)).collect();
    for path in ["cluster/backup", "tables/events?format=jsonl"] {
        listings.push(Case::new(Api::Native, &format!("GET /api/v1/{path}"), ""));
    }
    for case in listings {
        let response = of_master.send(&case, &of_master.operator()).await;
        response.assert_admitted();
        shown.push((case.path, response.body));
    }
    for (name, part) in [("/api.token.ls", "valid"), ("/audit.ls", "api.token.revoke")] {
        assert!(
            shown.iter().any(|(path, text)| path.ends_with(name) && text.contains(part)),
            "{name}"
        );
    }
    shown.push(("the master's log".to_owned(), master.log()));
    shown.push(("the worker's log".to_owned(), worker.log()));

    let mut secrets = [forms(&valid), forms(&expired), forms(&revoked)].concat();
    secrets.extend([of_master.operator(), of_worker.operator()]);
    for (source, text) in &shown {
        for (at, secret) in secrets.iter().enumerate() {
            // Neither is printed, because the test's output is a log too.
            assert!(!text.contains(secret.as_str()), "{source} has secret {at}");
        }
    }
}
