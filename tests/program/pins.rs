//! Pins as an operator asks for them.

use serde_json::Value;

use super::harness::{Place, add, http_post, text};

#[tokio::test]
async fn a_pin_without_a_number_promises_no_less_because_a_member_is_away() {
    let place = Place::new();
    let master = place.master("m").await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    master.says(&["cluster", "config", "set", "members.repair_grace", "1s"]).await;
    let worker = place.worker("w", &master).await;
    master.until(&["node", "ls"], |list| list.as_array().is_some_and(|l| l.len() == 2)).await;
    let block = place.file("block", "kept twice, or not at all");
    let cid = master.says(&["-q", "block", "put", block.to_str().unwrap()]).await;
    worker.kill().await;
    let lost = |list: &serde_json::Value| list[1]["liveness"] == "lost";
    master.until(&["node", "ls"], lost).await;
    let refused = master.run(&["pin", "add", cid.trim()]).await;
    refused.refused(1, "E_TOO_FEW_HOLDERS", &["at least 2 replicas are required", "is lost"]);
    // Whoever wants less says so.
    master.says(&["pin", "add", "--replicas", "1", "--wait", cid.trim()]).await;
}

#[tokio::test]
async fn nobody_waits_for_a_member_that_was_killed() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w1", &master).await;
    let killed = place.worker("w2", &master).await;
    master.until(&["node", "ls"], |list| list.as_array().is_some_and(|l| l.len() == 3)).await;
    let file = |n: u32| place.file("file", n.to_string()).to_str().unwrap().to_owned();
    // Some are on their way when it dies. It counts as lost only after a minute, which nobody here waits for.
    let folder = place.path("many");
    std::fs::create_dir(&folder).unwrap();
    let mut adding = Vec::new();
    for n in 0..8 {
        let path = place.file(&format!("many/{n}"), n.to_string());
        let path = path.to_str().unwrap().to_owned();
        let master = &master;
        adding.push(async move { master.says(&["add", "--replicas", "1", &path]).await });
    }
    let (_, added) = tokio::join!(killed.kill(), futures_util::future::join_all(adding));
    assert_eq!(added.len(), 8);
    for n in 100..108 {
        worker.says(&["add", "--replicas", "1", &file(n)]).await;
    }
    let members = master.json(&["node", "ls"]).await;
    assert_eq!(members[2]["liveness"], "alive", "it has not been given up: {members}");
}

#[tokio::test]
async fn several_pins_end_at_once_and_one_that_is_none_keeps_no_other() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let mut cids = Vec::new();
    for name in ["a", "b", "c"] {
        let file = place.file(name, name);
        cids.push(node.says(&["-q", "add", file.to_str().unwrap()]).await.trim().to_owned());
    }
    let count = async |args: &[&str]| node.json(args).await.as_array().unwrap().len();
    assert_eq!(count(&["pin", "ls", "--status", "pinned"]).await, 3);
    assert_eq!(count(&["pin", "ls", "--status", "failed"]).await, 0);
    node.says(&["pin", "rm", &cids[0]]).await;
    let several = ["pin", "rm", &cids[0], &cids[1], &cids[2]];
    // Without a terminal nobody is asked, as under xargs.
    let ended = node.run(&several).await;
    ended.refused(3, "E_NOT_FOUND", &[&cids[0], "is not pinned"]);
    assert!(cids[1..].iter().all(|cid| ended.stdout.contains(cid)), "{ended:?}");
    assert_eq!(count(&["pin", "ls"]).await, 0);
}

/// What a listing says that is asked for, and not what has become of it.
fn asked(pins: &Value) -> Vec<Value> {
    let fields = ["cid", "name", "replicas_min", "replicas_max", "expires_ms", "metadata", "kind"];
    let asked = |pin: &Value| fields.iter().map(|field| pin[*field].clone()).collect();
    pins.as_array().unwrap().iter().map(asked).collect()
}

#[tokio::test]
async fn a_saved_listing_restores_the_pins() {
    let place = Place::new();
    let cluster = place.master("m").await;
    cluster.token(&[]).await;
    let alone = place.node("alone", &[]).await;
    for (node, more) in [(&cluster, &["--expire", "30d"][..]), (&alone, &[])] {
        let mut roots = Vec::new();
        for name in ["one", "two", "three"] {
            let file = place.file(name, name);
            let add = ["-q", "add", "--replicas", "1", "--meta", "k=v", "--name", name];
            let add = [&add[..], more, &[file.to_str().unwrap()]].concat();
            roots.push(node.says(&add).await.trim().to_owned());
        }
        let before = asked(&node.json(&["pin", "ls"]).await);
        let saved = node.says(&["--output", "ndjson", "pin", "ls"]).await;
        let end = ["--yes", "pin", "rm", &roots[0], &roots[1], &roots[2]];
        node.says(&end).await;
        let answers = http_post(node, "/api/v1/pins/add", &saved).await;
        assert!(answers.lines().count() == 3 && !answers.contains("error"), "{answers}");
        assert_eq!(asked(&node.json(&["pin", "ls"]).await), before);
        // One by one as well.
        node.says(&end).await;
        for line in saved.lines() {
            node.says(&["call", "pin.add", line]).await;
        }
        assert_eq!(asked(&node.json(&["pin", "ls"]).await), before);
    }
    let late = format!(r#"{{"cid":"{NOBODYS}","replicas_min":1,"expires_ms":1}}"#);
    let refused = cluster.run(&["call", "pin.add", &late]).await;
    refused.refused(2, "E_USAGE", &["is in the past", "expires_in_ms"]);
}

const NOBODYS: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";

#[tokio::test]
async fn a_request_whose_pin_is_removed_meanwhile_says_that_it_was_committed() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let two = ["--replicas", "2"];
    let old = add(&master, &place.file("old", "old"), &two).await;
    let file = place.file("new", "new");
    let new = add(&master, &file, &["--only-hash"]).await;
    // Without it, nothing gets its second replica.
    worker.kill().await;
    for request in [&["add", two[0], two[1], text(&file)][..], &["pin", "update", &old, &new]] {
        let remove = async {
            master.until(&["pin", "ls"], |pins| pins[1]["cid"].is_string()).await;
            master.says(&["pin", "rm", &new]).await;
        };
        let (ended, ()) = tokio::join!(master.run(request), remove);
        ended.refused(1, "E_UNPINNED", &[&new, "was pinned, but"]);
    }
}
