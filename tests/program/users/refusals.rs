//! Every route refuses a token that is missing, not valid or without its scope, and accepts one that has just that scope.

use ipfs_kit_core::access::Scope;

use super::cases::{self, PROBES, ROTATE, SHUTDOWN};
use super::client::{Api, Case, Client};
use super::setup::{self, REQUIRE_TOKENS, SWARM, Targets, token};
use crate::harness::{Node, Place};

/// For one scope, a token that has only it, and one that has every scope that does not include it.
struct Pair {
    scope: Scope,
    sufficient: String,
    lacking: Option<String>,
}

async fn pairs(master: &Node) -> Vec<Pair> {
    let mut pairs = Vec::new();
    for scope in Scope::ALL {
        let sufficient = token(master, scope.name(), &["--scope", scope.name()]).await;
        let others = Scope::ALL.into_iter().filter(|it| ![scope, Scope::Admin].contains(it));
        let others = others.map(Scope::name).collect::<Vec<_>>().join(",");
        let lacking = match scope {
            Scope::Read => None,
            _ => Some(token(master, &format!("not-{scope}"), &["--scope", &others]).await),
        };
        pairs.push(Pair { scope, sufficient, lacking });
    }
    pairs
}

async fn assert_invalid_are_refused(client: &Client<'_>, cases: &[Case], invalid: &[String]) {
    for case in cases {
        client.send(case, "").await.assert_unauthorised();
        for token in invalid {
            client.send(case, token).await.assert_unauthorised();
        }
        if matches!(case.api, Api::Kubo | Api::Cluster) {
            client.send_basic(case, setup::FORGED).await.assert_unauthorised();
        }
    }
    for (api, line) in PROBES {
        let response = client.send(&Case::new(api, line, ""), "").await;
        assert!([200, 204, 503].contains(&response.status), "{response:?}");
    }
}

async fn assert_scopes(client: &Client<'_>, cases: &[Case], pairs: &[Pair]) {
    let pair = |case: &Case| pairs.iter().find(|it| it.scope == case.need.scope()).unwrap();
    // First, because the requests that are admitted remove the claims that these need.
    for case in cases {
        let Pair { scope, sufficient, lacking } = pair(case);
        if case.is(Api::Native, ROTATE) {
            client.send(case, sufficient).await.assert_error(403, "E_NOT_PERMITTED");
        } else if let Some(lacking) = lacking {
            client.send(case, lacking).await.assert_lacks(*scope);
        }
    }
    // The caller sends `shutdown` when it no longer needs the node.
    for case in cases.iter().filter(|case| !case.is(Api::Kubo, SHUTDOWN)) {
        if case.is(Api::Native, ROTATE) {
            client.send(case, &client.operator()).await.json();
        } else {
            client.send(case, &pair(case).sufficient).await.assert_admitted();
        }
    }
}

#[tokio::test]
async fn every_route_of_a_master_and_of_a_worker_needs_a_valid_token_with_its_scope() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &[REQUIRE_TOKENS, SWARM].concat()).await;
    let pairs = pairs(&master).await;
    let invalid = setup::invalid_tokens(&place, &master, &worker).await;
    for node in [&worker, &master] {
        let client = Client::of(node);
        let cases = cases::all(&setup::seed(&client, &master, &client.operator()).await);
        assert_invalid_are_refused(&client, &cases, &invalid).await;
        assert_scopes(&client, &cases, &pairs).await;
    }
    let admin = pairs.iter().find(|pair| pair.scope == Scope::Admin).unwrap();
    let shutdown = Case::new(Api::Kubo, &format!("POST {SHUTDOWN}"), "");
    assert_eq!(Client::of(&worker).send(&shutdown, &admin.sufficient).await.status, 200);
}

#[tokio::test]
async fn every_route_has_a_case_and_needs_a_valid_token_on_a_standalone_node() {
    let place = Place::new();
    let node = setup::start(&place, "n", &[], &REQUIRE_TOKENS).await;
    let client = Client::of(&node);
    cases::assert_complete(&client).await;
    let invalid = setup::invalid_tokens(&place, &node, &node).await;
    assert_invalid_are_refused(&client, &cases::all(&Targets::default()), &invalid).await;
}
