//! What holds for the whole cluster: its configuration, and masters that are replaced.

use ipfs_kit_core::setting::config::{NONE, master_floors};
use serde_json::Value;

use super::harness::Place;

/// A setting of the cluster as a node shows it.
async fn value(node: &super::harness::Node, key: &str) -> String {
    node.says(&["cluster", "config", "get", key, "-q"]).await.trim().to_owned()
}

#[tokio::test]
async fn settings_hold_for_everybody_and_an_earlier_revision_can_be_brought_back() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let is_begun = |info: &Value| info["revision"] == 1;
    master.until(&["cluster", "config", "get"], is_begun).await;

    let set = ["cluster", "config", "set", "pins.replicas_min", "1", "pins.replicas_max", "1"];
    master.says(&set).await;
    assert_eq!(value(&worker, "pins.replicas_max").await, "1");
    let file = place.file("note", "one copy is what the cluster's settings ask for");
    let cid = worker.says(&["-q", "add", file.to_str().unwrap()]).await;
    let pin = worker.json(&["pin", "status", cid.trim()]).await;
    assert_eq!(pin["replicas_max"], 1, "{pin}");

    let config = ["cluster", "config"];
    let too_many = [&config[..], &["set", "pins.replicas_min", "2"]].concat();
    master.run(&too_many).await.refused(2, "E_USAGE", &["2 is above pins.replicas_max, 1"]);
    let wrong = [&config[..], &["set", "masters.wanted", "4"]].concat();
    master.run(&wrong).await.refused(2, "E_USAGE", &["masters.wanted", "odd number"]);
    let unknown = [&config[..], &["set", "masters.many", "4"]].concat();
    master.run(&unknown).await.refused(2, "E_USAGE", &["unknown setting \"masters.many\""]);
    let stale = [&config[..], &["set", "pins.replicas_max", "5", "--base", "1"]].concat();
    master.run(&stale).await.refused(8, "E_CONFLICT", &["at revision 2"]);

    let history = worker.json(&["cluster", "config", "history"]).await;
    assert_eq!(history[0]["changes"][1], "pins.replicas_max: 3 -> 1", "{history}");
    master.says(&["cluster", "config", "rollback", "1"]).await;
    assert_eq!(value(&worker, "pins.replicas_max").await, "3");

    let folder = master.stopped().await;
    let master = super::harness::Node::up(&folder, &[("pins.replicas_max", "7")]).await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 3).await;
    assert_eq!(value(&master, "pins.replicas_max").await, "3", "a node's file changes nothing");
}

#[tokio::test]
async fn a_master_that_is_lost_for_good_is_replaced_by_a_worker() {
    let place = Place::new();
    let master = place.master("m1").await;
    let second = place.member("m2", &master, "master").await;
    let third = place.member("m3", &master, "master").await;
    let _workers = [place.worker("w1", &master).await, place.worker("w2", &master).await];
    let votes = |node: &Value| node["raft"] == "voter" && node["liveness"] == "alive";
    let three_vote =
        |nodes: &Value| nodes.as_array().unwrap().iter().filter(|n| votes(n)).count() == 3;
    second.until(&["node", "ls"], three_vote).await;
    second.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    second.says(&["cluster", "config", "set", "members.repair_grace", "0s"]).await;
    // However busy this machine is.
    for floor in master_floors() {
        second.says(&["cluster", "config", "set", floor, NONE]).await;
    }
    second.says(&["role", "policy", "set", "--replace-after", "1s"]).await;

    let lost = master.json(&["node", "show"]).await["node"].clone();
    master.kill().await;
    second.until(&["node", "ls"], |nodes| three_vote(nodes) && nodes[0]["role"] == "worker").await;
    let history = third.json(&["role", "history"]).await;
    assert_eq!(history[0]["why"]["replaces"]["lost"], lost, "{history}");
    assert_eq!(history[0]["role"], "master", "{history}");
    let plan = third.json(&["role", "plan"]).await;
    assert_eq!(plan["next"], Value::Null, "{plan}");
    second.works("decided by a master that was a worker").await;
}
