//! What a caller without a token gets where none is required: the Kubo and ipfs-cluster APIs on loopback, and open metrics.

use ipfs_kit_core::access::Need;
use ipfs_kit_core::ops;

use super::cases::{self, SHUTDOWN};
use super::client::{Api, Case, Client};
use super::setup::{self, FORGED, SWARM};
use crate::harness::Place;

#[test]
fn beyond_its_scopes_the_anonymous_caller_has_only_the_swarm_keys_names_services_and_block_list() {
    let swarm = ["swarm.", "bitswap.", "pubsub.", "routing."];
    for info in ops::ALL.iter().filter(|info| info.need == Need::Local) {
        let in_group = |group: &str| info.name.starts_with(group);
        let is_own = swarm.into_iter().chain(["key.", "name.", "service."]).any(in_group);
        assert!(is_own || ["store.ls", "store.verify"].contains(&info.name), "{}", info.name);
        assert_ne!(info.name, "key.export");
    }
}

#[tokio::test]
async fn only_the_kubo_and_cluster_apis_serve_a_caller_without_a_token_and_only_in_part() {
    let place = Place::new();
    let settings = [&SWARM[..], &[("IPFS_KIT_API_OPEN_METRICS", "true")]].concat();
    let (master, worker) = setup::cluster(&place, &settings).await;
    // The master verifies the anonymous caller again when the worker forwards it.
    let client = Client::of(&worker);
    let mut cases = cases::all(&setup::seed(&client, &master, &client.operator()).await);

    let write = Case::new(Api::Kubo, "POST /api/v0/config?arg=Datastore.StorageMax&arg=1GB", "");
    client.send(&write, "").await.assert_lacks(Need::Admin.scope());
    let export = Case::new(Api::Kubo, "POST /api/v0/key/export?arg=self", "");
    let response = client.send(&export, "").await;
    assert!(response.status == 500 && response.body.contains("does not support"), "{response:?}");

    cases.sort_by_key(|case| case.is(Api::Kubo, SHUTDOWN));
    for case in &cases {
        let is_open = matches!(case.api, Api::Kubo | Api::Cluster);
        if is_open {
            // A token that is not valid is not the same as none.
            client.send(case, FORGED).await.assert_unauthorised();
        }
        let response = client.send(case, "").await;
        match case.need {
            _ if case.is(Api::Native, "/metrics") => assert_eq!(response.status, 200),
            _ if !is_open || case.is(Api::Cluster, "/token") => response.assert_unauthorised(),
            Need::Read | Need::Pin | Need::Files | Need::Local => response.assert_admitted(),
            Need::Tasks | Need::Nodes | Need::Admin => response.assert_lacks(case.need.scope()),
        }
    }
}
