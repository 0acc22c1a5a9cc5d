//! Most masters are gone: every node says so at once, and shows what was known last as such.

use serde_json::Value;

use super::harness::{Ended, Node, Place};

/// What a listing prints although nothing can be decided.
fn last_known(ended: &Ended) -> Value {
    assert_eq!(ended.status.code(), Some(7), "{ended:?}");
    for part in ["E_NO_QUORUM", "1 of 3 masters reachable", "Last known state", "restart n2, n3"] {
        assert!(ended.stderr.contains(part), "{part:?} is not in {ended:?}");
    }
    serde_json::from_str(&ended.stdout).unwrap_or_else(|error| panic!("{error}: {ended:?}"))
}

async fn listed(node: &Node, args: &[&str]) -> Value {
    last_known(&node.run(&[&["--output", "json"], args].concat()).await)
}

#[tokio::test]
async fn without_a_quorum_every_node_says_so_and_shows_what_it_knew() {
    let place = Place::new();
    let master = place.master("m1").await;
    let others =
        [place.member("m2", &master, "master").await, place.member("m3", &master, "master").await];
    let worker = place.worker("w", &master).await;
    master
        .until(&["node", "ls"], |nodes| {
            let votes = |node: &&Value| node["raft"] == "voter";
            nodes.as_array().is_some_and(|nodes| nodes.iter().filter(votes).count() == 3)
        })
        .await;
    let file = place.file("kept", "kept");
    let add = ["-q", "add", "--replicas", "1", file.to_str().unwrap()];
    let cid = worker.says(&add).await.trim().to_owned();
    for other in others {
        other.kill().await;
    }

    for node in [&master, &worker] {
        // That nobody leads is known at once; whether somebody will, a moment later.
        let is_undecided = |status: &Value| {
            status["warnings"].to_string().contains("the cluster can't accept changes")
        };
        node.until(&["status"], is_undecided).await;
        // The parts of that one may be from before and after the moment.
        let status = node.json(&["status"]).await;
        assert!(status["view"]["leader"].is_null(), "{status}");
        assert_eq!(status["view"]["away"], 2, "{status}");

        let nodes = listed(node, &["node", "ls"]).await;
        let away: Vec<&Value> =
            nodes.as_array().unwrap().iter().map(|node| &node["away"]).collect();
        assert_eq!(away, [false, true, true, false], "{nodes}");
        assert_eq!(listed(node, &["pin", "ls"]).await[0]["cid"], cid.as_str());
        assert_eq!(listed(node, &["pin", "status", &cid]).await["cid"], cid.as_str());
        node.run(&["pin", "rm", &cid]).await.refused(7, "E_NO_QUORUM", &["2 are needed"]);
        node.run(&add).await.refused(7, "E_NO_QUORUM", &["2 are needed"]);
        assert_eq!(node.says(&["cat", &cid]).await, "kept");
    }
}

#[tokio::test]
async fn the_copies_of_a_silent_holder_do_not_count_as_live() {
    let place = Place::new();
    let master = place.master("m").await;
    let holder = place.worker("w", &master).await;
    let file = place.file("kept", "kept");
    let add = ["-q", "add", "--replicas", "1", file.to_str().unwrap()];
    let cid = holder.says(&add).await.trim().to_owned();
    holder.kill().await;
    let pin = master.until(&["pin", "status", &cid], |pin| pin["replicas_live"] == 0).await;
    // Nobody has given it up for lost: that takes a minute more.
    assert_eq!(pin["replicas"][0]["liveness"], "alive", "{pin}");
    assert_eq!(pin["replicas"][0]["away"], true, "{pin}");
}
