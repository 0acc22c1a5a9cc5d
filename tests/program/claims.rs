//! Several want the same bytes kept: nobody's change or end takes anything away from another.

use ipfs_kit_launcher::member_options;
use serde_json::Value;

use super::harness::{Node, Place, free_address, http_post, kit};

/// A master and a worker, which hold copies, and a leecher.
async fn cluster(place: &Place) -> [Node; 3] {
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let leecher = place.member("l", &master, "leecher").await;
    master.until(&["node", "ls"], |nodes| nodes.as_array().is_some_and(|n| n.len() == 3)).await;
    [master, worker, leecher]
}

/// Adds a file through a node; its CID, and what was said beside it.
async fn add(node: &Node, path: &str, options: &[&str]) -> (String, String) {
    let ended = node.run(&[&["--output", "json", "add"], options, &[path]].concat()).await;
    assert!(ended.status.success(), "{ended:?}");
    let added: Value = serde_json::from_str(&ended.stdout).unwrap();
    (added["root"].as_str().unwrap().to_owned(), ended.stderr)
}

/// Until a root has that many claims, and what it is kept as then.
async fn claimed(node: &Node, cid: &str, count: u64) -> Value {
    node.until(&["pin", "status", cid], |pin| pin["claim_count"] == count).await
}

#[tokio::test]
async fn a_promise_stands_whatever_others_ask_of_the_same_bytes() {
    let place = Place::new();
    let [master, worker, leecher] = cluster(&place).await;
    let file = place.file("photo", "the same bytes");
    let file = file.to_str().unwrap();
    let (cid, said) = add(&master, file, &["--replicas", "2", "--meta", "of=summer"]).await;
    assert!(!said.contains("other claims"), "{said}");

    let brief = ["--replicas", "1", "--expire", "1s"];
    let (again, said) = add(&leecher, file, &brief).await;
    assert_eq!(again, cid);
    assert!(said.contains("also has other claims"), "{said}");
    let pin = claimed(&worker, &cid, 1).await;
    let kept = (&pin["replicas_min"], &pin["expires_ms"], &pin["metadata"]["of"]);
    assert_eq!(kept, (&2.into(), &Value::Null, &"summer".into()), "{pin}");

    // What a leecher's users did not ask for they can't end, and what they did is theirs alone.
    leecher.run(&["pin", "rm", &cid]).await.refused(
        6,
        "E_NOT_PERMITTED",
        &["claimed by the cluster"],
    );
    add(&leecher, file, &[]).await;
    worker.says(&["pin", "rm", &cid]).await;
    let pin = claimed(&master, &cid, 1).await;
    assert_eq!(pin["claims"][0]["owner"]["node"], 3, "{pin}");
    leecher.says(&["pin", "rm", &cid]).await;
    master.run(&["pin", "status", &cid]).await.refused(3, "E_NOT_FOUND", &[&cid]);
}

#[tokio::test]
async fn whatever_pins_claims_and_who_has_several_says_which_one_ends() {
    let place = Place::new();
    let [master, worker, leecher] = cluster(&place).await;
    let file = place.file("one", "one and the same");
    let (cid, _) = add(&master, file.to_str().unwrap(), &["--replicas", "2"]).await;

    let car = place.path("dag.car");
    worker.says(&["dag", "export", &cid, "-o", car.to_str().unwrap()]).await;
    leecher.says(&["dag", "import", car.to_str().unwrap()]).await;
    claimed(&master, &cid, 2).await;
    let line =
        format!(r#"{{"cid":"{cid}","name":"streamed","replicas_max":1,"expires_in_ms":500}}"#);
    http_post(&worker, "/api/v1/pins/add", &line).await;
    worker.says(&["pin", "add", &cid, "--name", "other", "--replicas", "1"]).await;
    let pin = claimed(&master, &cid, 3).await;
    assert_eq!((&pin["replicas_min"], &pin["expires_ms"]), (&2.into(), &Value::Null), "{pin}");

    worker.run(&["pin", "rm", &cid]).await.refused(2, "E_USAGE", &["\"one\"", "\"other\""]);
    worker.says(&["pin", "rm", &cid, "--name", "one"]).await;
    let pin = claimed(&master, &cid, 2).await;
    assert_eq!(pin["replicas_max"], 3, "as the import asked: {pin}");
    worker.run(&["pin", "rm", &cid, "--all"]).await.refused(
        6,
        "E_NOT_PERMITTED",
        &["a master may"],
    );
    master.says(&["pin", "rm", &cid, "--all"]).await;
    master.run(&["pin", "status", &cid]).await.refused(3, "E_NOT_FOUND", &[&cid]);
}

#[tokio::test]
async fn two_folders_share_a_file_and_one_of_them_ends() {
    let place = Place::new();
    let [master, worker, leecher] = cluster(&place).await;
    for (folder, own) in [("a", "only in a"), ("b", "only in b")] {
        std::fs::create_dir(place.path(folder)).unwrap();
        place.file(&format!("{folder}/shared"), "in both");
        place.file(&format!("{folder}/own"), own);
    }
    let (first, _) = add(&master, place.path("a").to_str().unwrap(), &["--replicas", "2"]).await;
    let (second, _) = add(&leecher, place.path("b").to_str().unwrap(), &["--replicas", "1"]).await;
    leecher.says(&["pin", "rm", &second]).await;
    for node in [&master, &worker, &leecher] {
        node.says(&["store", "gc"]).await;
    }
    assert_eq!(worker.says(&["cat", &format!("{first}/shared")]).await, "in both");
}

#[tokio::test]
async fn a_leecher_keeps_within_its_limits_and_what_it_leaves_can_be_adopted() {
    let place = Place::new();
    let [master, worker, leecher] = cluster(&place).await;
    let limits = ["cluster", "limits", "set", "--replicas", "1", "--bytes", "10"];
    worker.run(&limits).await.refused(6, "E_NOT_PERMITTED", &["it is for masters"]);
    master.says(&limits).await;
    let (small, large) = (place.file("small", "12345678"), place.file("large", "123"));
    let (small, large) = (small.to_str().unwrap(), large.to_str().unwrap());
    let refused = leecher.run(&["add", "--replicas", "2", small]).await;
    refused.refused(6, "E_NOT_PERMITTED", &["2 copies", "may have 1"]);
    let (cid, _) = add(&leecher, small, &["--replicas", "1"]).await;
    let refused = leecher.run(&["add", "--replicas", "1", large]).await;
    refused.refused(6, "E_NOT_PERMITTED", &["3 bytes beside 8", "10 in all"]);

    master.says(&["--yes", "node", "rm", "l"]).await;
    master.says(&["pin", "adopt", "n3"]).await;
    let pin = claimed(&master, &cid, 1).await;
    assert_eq!(pin["claims"][0]["owner"], "cluster", "{pin}");
    master.run(&["pin", "adopt", "n3"]).await.refused(3, "E_NOT_FOUND", &["n3"]);
    worker.says(&["pin", "rm", &cid]).await;
}

/// Who holds a root, by name.
fn holders(pin: &Value) -> Vec<&str> {
    let replicas = pin["replicas"].as_array().unwrap();
    replicas.iter().map(|replica| replica["name"].as_str().unwrap()).collect()
}

#[tokio::test]
async fn a_claim_has_its_copies_where_it_wants_them() {
    let place = Place::new();
    let master = place.master("m").await;
    let east = place.member_with("e", &master, "worker", &["--zone", "east"]).await;
    let _west = place.member_with("w", &master, "worker", &["--zone", "west"]).await;
    master.until(&["node", "ls"], |nodes| nodes.as_array().is_some_and(|n| n.len() == 3)).await;
    let file = place.file("one", "near its readers");
    let file = file.to_str().unwrap();

    let (cid, _) = add(&master, file, &["--replicas", "1", "--zone", "east"]).await;
    let pin = claimed(&master, &cid, 1).await;
    assert_eq!((holders(&pin), &pin["status"]), (vec!["e"], &"pinned".into()), "{pin}");
    let far = ["pin", "add", &cid, "--name", "far", "--replicas", "1", "--wait"];
    let refused = east.run(&[&far[..], &["--zone", "nowhere"]].concat()).await;
    refused.refused(1, "E_TOO_FEW_HOLDERS", &["does not match the placement constraint"]);
    east.says(&[&far[..], &["--on", "n3"]].concat()).await;
    let pin = claimed(&master, &cid, 2).await;
    assert_eq!((holders(&pin), &pin["status"]), (vec!["e", "w"], &"pinned".into()), "{pin}");
    assert!(east.says(&["pin", "status", &cid]).await.contains("far (cluster, 1 in n3)"));
}

#[tokio::test]
async fn one_token_lets_several_nodes_in() {
    let place = Place::new();
    let master = place.master("m").await;
    let token = master.token(&["--role", "leecher", "--uses", "2"]).await;
    let token = format!("@{}", place.file("token", token).display());
    for name in ["l1", "l2"] {
        let addr = free_address();
        drop(place.node(name, &member_options("leecher", &addr, Some(&token))).await);
    }
    let (third, addr) = (place.path("l3"), free_address());
    let made = kit(&third, &["init"], &member_options("leecher", &addr, Some(&token))).await;
    assert!(made.status.success());
    kit(&third, &["up"], &[]).await.refused(5, "E_TOKEN", &["used up"]);
    let tokens = master.json(&["cluster", "token", "ls"]).await;
    assert_eq!((&tokens[0]["used"], &tokens[0]["uses"]), (&2.into(), &2.into()), "{tokens}");
}

#[tokio::test]
async fn pin_set_changes_what_it_names_and_adding_again_says_what_went() {
    let place = Place::new();
    let [master, worker, _leecher] = cluster(&place).await;
    let file = place.file("photo", "bytes");
    let file = file.to_str().unwrap();
    let (cid, _) =
        add(&worker, file, &["--replicas=1", "--meta=a=b", "--expire=1h", "--on=w"]).await;
    let before = master.json(&["pin", "status", &cid]).await;
    let after = worker.json(&["pin", "set", "photo", "--replicas=1-2"]).await;
    assert!(["metadata", "expires_ms", "constraint"].iter().all(|it| before[it] == after[it]));
    let after = worker.json(&["pin", "set", &cid, "--no-expire", "--anywhere"]).await;
    assert!(after["expires_ms"].is_null() && after["constraint"].is_null(), "{after}");
    let (_, said) = add(&worker, file, &["--replicas=1"]).await;
    assert!(said.contains(r#"dropped the metadata "a", the target of 2 replicas"#), "{said}");
    let draft = place.file("draft", "other bytes");
    let (old, _) = add(&worker, draft.to_str().unwrap(), &["--name=photo", "--expire=1h"]).await;
    assert_eq!(worker.json(&["pin", "update", &old, &cid]).await["dropped"][0], "its permanence");
}
