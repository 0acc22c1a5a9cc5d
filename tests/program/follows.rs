//! Pins that follow a name, on a standalone node and in a cluster.

use serde_json::{Value, json};

use super::alerts::{until_cleared, until_reported, watched_pair};
use super::harness::{Node, Place, line};

/// The raw block `missing`, which no node has.
const MISSING: &str = "bafkreih7uy2yhx5gobvypuuexbvq22j2cypeqqfk2lc46225e7b3syq7pu";

/// A directory that the user has pinned: its CID, and that of its only file `a`, which has no pin of its own.
async fn version(place: &Place, node: &Node, content: &str) -> (String, String) {
    std::fs::create_dir_all(place.path(content)).unwrap();
    place.file(&format!("{content}/a"), content);
    let root = line(node, &["add", place.path(content).to_str().unwrap()]).await;
    let file = node.json(&["ls", &root]).await[0]["cid"].as_str().unwrap().to_owned();
    (root, file)
}

async fn publish(node: &Node, key: &str, path: &str) {
    node.says(&["name", "publish", "--key", key, path]).await;
}

/// Generates a key that points to `target`; returns the name's path.
async fn name(node: &Node, key: &str, target: &str) -> String {
    let name = line(node, &["key", "gen", key]).await;
    publish(node, key, target).await;
    format!("/ipns/{name}")
}

async fn until_follow(node: &Node, path: &str, wanted: impl Fn(&Value) -> bool) {
    let is_wanted = |it: &Value| it["path"] == path && wanted(it);
    node.until(&["pin", "follows"], |all| {
        all.as_array().is_some_and(|all| all.iter().any(&is_wanted))
    })
    .await;
}

async fn until_current(node: &Node, path: &str, cid: &str) {
    until_follow(node, path, |it| it["current"] == cid && it["pending"].is_null()).await;
}

async fn until_unpinned(node: &Node, cid: &str) {
    let is_gone =
        |pins: &Value| pins.as_array().is_some_and(|pins| pins.iter().all(|pin| pin["cid"] != cid));
    node.until(&["pin", "ls"], is_gone).await;
}

async fn pin_name(node: &Node, cid: &str) -> String {
    node.json(&["pin", "status", cid]).await["name"].as_str().unwrap().to_owned()
}

#[tokio::test]
async fn a_standalone_node_releases_only_its_own_pin_and_only_for_a_complete_version() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let (_, old) = version(&place, &node, "old").await;
    let (users, _) = version(&place, &node, "new").await;
    let users_name = pin_name(&node, &users).await;

    let site = name(&node, "site", MISSING).await;
    node.run(&["pin", "add", &site, "--follow"]).await.refused(3, "E_NOT_FOUND", &[]);
    node.run(&["pin", "add", &old, "--follow"]).await.refused(2, "E_USAGE", &[]);
    node.run(&["pin", "unfollow", &site]).await.refused(3, "E_NOT_FOUND", &["not followed"]);

    publish(&node, "site", &old).await;
    let mirror = name(&node, "mirror", &old).await;
    let pin = node.json(&["pin", "add", &site, "--follow", "--name=site", "--meta=k=v"]).await;
    assert_eq!((&pin["cid"], &pin["metadata"]), (&json!(old), &json!({"k": "v"})));
    node.says(&["pin", "add", &mirror, "--follow", "--name=mirror"]).await;

    publish(&node, "site", MISSING).await;
    until_follow(&node, &site, |it| it["pending"] == MISSING && it["error"].is_string()).await;
    assert!(pin_name(&node, &old).await.starts_with("site (follow "));

    let node = Node::up(&node.folder_after_kill().await, &[]).await;
    publish(&node, "site", &users).await;
    until_current(&node, &site, &users).await;
    let claims = node.json(&["call", "pin.claims", &json!({"cid": users}).to_string()]).await;
    let mut claims = claims["items"].as_array().unwrap().iter().map(|it| &it["claim"]);
    let id = &claims.find(|it| it["name"] != users_name).unwrap()["id"];
    node.says(&["call", "pin.rm", &json!({"cid": users, "id": id}).to_string()]).await;
    assert_eq!(pin_name(&node, &users).await, users_name);
    node.says(&["pin", "unfollow", &site]).await;
    assert_eq!(pin_name(&node, &users).await, users_name);
    assert!(pin_name(&node, &old).await.starts_with("mirror (follow "));

    node.says(&["pin", "unfollow", &mirror]).await;
    node.run(&["pin", "status", &old]).await.refused(3, "E_NOT_FOUND", &[]);
    assert_eq!(node.json(&["pin", "follows"]).await, json!([]));
}

#[tokio::test]
async fn a_cluster_follows_a_path_below_a_name_with_a_claim_of_its_own() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let (first, old) = version(&place, &worker, "old").await;
    let (second, new) = version(&place, &worker, "new").await;
    let path = name(&worker, "site", &first).await + "/a";

    let too_many = worker.run(&["pin", "add", &path, "--follow", "--replicas=3"]).await;
    assert!(too_many.stderr.contains("E_TOO_FEW_HOLDERS"), "{too_many:?}");
    assert_eq!(master.json(&["pin", "follows"]).await, json!([]));
    let pin = worker.json(&["pin", "add", &path, "--follow", "--replicas=2", "--wait"]).await;
    assert_eq!(pin["cid"], old.as_str());

    master.says(&["pin", "add", &new, "--name=mine", "--replicas=1"]).await;
    publish(&worker, "site", &second).await;
    until_unpinned(&master, &old).await;
    let follows = master.json(&["pin", "follows"]).await;
    assert_eq!(follows[0]["current"], new.as_str());
    let pin = master.json(&["pin", "status", &new]).await;
    assert_eq!(pin["claims"][1]["name"], follows[0]["claim"]);
    assert_eq!(pin["claims"][1]["copies"], 2);

    assert_eq!(worker.json(&["pin", "unfollow", &path, "--keep"]).await["kept"], new.as_str());
    assert_eq!(master.json(&["pin", "follows"]).await, json!([]));
    let pin = master.json(&["pin", "status", &new]).await;
    assert_eq!((&pin["claim_count"], &pin["claims"][0]["name"]), (&json!(2), &json!("mine")));
    assert!(pin["claims"][1]["name"].as_str().unwrap().contains("(kept "), "{pin}");
}

#[tokio::test]
async fn a_follow_that_cannot_pin_its_new_version_is_reported() {
    let place = Place::new();
    let (master, worker) = watched_pair(&place).await;
    let (first, _) = version(&place, &worker, "old").await;
    let (second, _) = version(&place, &master, "new").await;
    let site = name(&master, "site", &first).await;
    master.says(&["pin", "add", &site, "--follow", "--replicas=2", "--wait"]).await;
    master.says(&["--yes", "node", "rm", "w"]).await;
    publish(&master, "site", &second).await;
    until_reported(&master, "follow-failing", &site).await;
    master.says(&["pin", "unfollow", &site]).await;
    until_cleared(&master, "follow-failing").await;
}
