//! IPNS keys and names without other programs. `tests/peers/swarm.sh` tests against Kubo.

use std::os::unix::fs::PermissionsExt;

use serde_json::Value;

use super::harness::{NETWORK, Node, Place, line, mode_of, up_ends};

const EMPTY: &str = "/ipfs/bafkqaaa";
const UNKNOWN: &str = "k51qzi5uqu5dlvj2baxnqndepeb86cbk3ng7n3i46uzyxzyqj2xjonzllnv0v8";

async fn publish(node: &Node, path: &str) -> Value {
    node.json(&["name", "publish", "--key", "site", path]).await
}

async fn add(place: &Place, node: &Node, content: &str) -> String {
    line(node, &["add", place.file(content, content).to_str().unwrap()]).await
}

async fn peer(place: &Place, name: &str) -> Node {
    Node::up(&place.node(name, &[]).await.stopped().await, &NETWORK).await
}

#[tokio::test]
async fn keys_are_private_and_survive_export_and_import_in_both_formats() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let name = line(&node, &["key", "gen", "site"]).await;
    for format in ["libp2p-protobuf-cleartext", "pem-pkcs8-cleartext"] {
        let file = place.path(format);
        let export = ["key", "export", "site", "--format", format, "-o", file.to_str().unwrap()];
        node.says(&export).await;
        assert_eq!(mode_of(&file), 0o600);
        node.run(&export).await.refused(8, "E_DESTINATION", &[]);
        node.says(&["key", "rm", "site", "--yes"]).await;
        assert_eq!(line(&node, &["key", "import", "site", file.to_str().unwrap()]).await, name);
    }
    let stored = node.folder.join("keys/site.key");
    assert_eq!(mode_of(&stored), 0o600);
    let folder = node.stopped().await;
    std::fs::set_permissions(&stored, std::fs::Permissions::from_mode(0o644)).unwrap();
    assert!(up_ends(&folder, &[]).await.stderr.contains("E_EXPOSED"));
}

#[tokio::test]
async fn bad_keys_and_names_are_rejected() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let name = line(&node, &["key", "gen", "site"]).await;
    let garbage = place.file("garbage", "a secret that is not a key");
    let ended = node.run(&["key", "import", "other", garbage.to_str().unwrap()]).await;
    ended.refused(2, "E_USAGE", &[]);
    assert!(!ended.stderr.contains("a secret"));
    for label in ["../identity", "a/b", ".", "self"] {
        node.run(&["key", "gen", label]).await.refused(2, "E_USAGE", &[]);
        node.run(&["key", "export", label, "-o", "-"]).await.refused(2, "E_USAGE", &[]);
    }
    node.run(&["key", "gen", "site"]).await.refused(8, "E_CONFLICT", &[]);
    node.run(&["name", "publish", EMPTY]).await.refused(3, "E_NOT_FOUND", &["ipfs.network"]);
    for option in ["--lifetime=1s", "--ttl=100h"] {
        let ended = node.run(&["name", "publish", "--key", "site", option, EMPTY]).await;
        ended.refused(2, "E_USAGE", &[]);
    }
    node.run(&["name", "resolve", "nonsense"]).await.refused(2, "E_USAGE", &[]);
    node.run(&["name", "resolve", UNKNOWN]).await.refused(3, "E_NOT_FOUND", &["ipfs.network"]);
    publish(&node, &format!("/ipns/{name}")).await;
    node.run(&["name", "resolve", &name]).await.refused(2, "E_TOO_LARGE", &["cycle"]);
}

#[tokio::test]
async fn a_name_works_as_a_path_and_its_sequence_survives_a_kill() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    std::fs::create_dir_all(place.path("all/docs")).unwrap();
    place.file("all/docs/a", "first");
    let root = line(&node, &["add", place.path("all").to_str().unwrap()]).await;
    let name = line(&node, &["key", "gen", "site"]).await;
    assert_eq!(publish(&node, EMPTY).await["sequence"], 0);
    node.says(&["name", "rm", &name]).await;

    let link = format!("docs.example=/ipns/{name}");
    let settings = [("IPFS_KIT_GATEWAY_DNSLINK", link.as_str())];
    let node = Node::up(&node.folder_after_kill().await, &settings).await;
    assert_eq!(publish(&node, &format!("{root}/docs")).await["sequence"], 1);
    let resolved = line(&node, &["name", "resolve", "docs.example/a"]).await;
    assert_eq!(resolved, format!("/ipfs/{root}/docs/a"));

    let (directory, file) = (format!("/ipns/{name}"), format!("/ipns/{name}/a"));
    assert_eq!(node.says(&["cat", &file]).await, "first");
    let listed = node.json(&["ls", &directory]).await;
    assert_eq!(node.json(&["pin", "add", &file]).await["cid"], listed[0]["cid"]);
    assert_eq!(node.json(&["dag", "stat", &directory]).await["blocks"], 2);
    node.says(&["dag", "get", &directory]).await;
    node.says(&["get", &directory, "-o", place.path("copy").to_str().unwrap()]).await;
    assert_eq!(std::fs::read_to_string(place.path("copy/a")).unwrap(), "first");
}

#[tokio::test]
async fn members_resolve_and_renew_a_workers_name_but_a_leecher_keeps_its_own() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let name = line(&worker, &["key", "gen", "site"]).await;
    let first =
        worker.json(&["name", "publish", "--key", "site", "--lifetime", "10s", EMPTY]).await;
    assert_eq!(first["stored"], true);
    master.until(&["name", "resolve", &name], |it| it["path"] == EMPTY).await;
    let is_renewed = |it: &Value| it["expires_ms"].as_u64() > first["expires_ms"].as_u64();
    assert_eq!(master.until(&["name", "show", &name], is_renewed).await["sequence"], 0);

    let leecher = place.member("l", &master, "leecher").await;
    let name = line(&leecher, &["key", "gen", "site"]).await;
    let ended = leecher.run(&["name", "publish", "--key", "site", EMPTY]).await;
    assert!(ended.status.code() == Some(4) && ended.stderr.contains("only this node"), "{ended:?}");
    assert_eq!(line(&leecher, &["name", "resolve", &name]).await, EMPTY);
}

#[tokio::test]
async fn a_leecher_updates_lists_and_removes_a_record_from_before_it_joined() {
    let (place, address) = (Place::new(), super::harness::free_address());
    let node = place.node("l", &["--listen", &address, "--advertise", &address]).await;
    let (old, new) = (add(&place, &node, "old").await, add(&place, &node, "new").await);
    node.says(&["key", "gen", "site"]).await;
    let name = publish(&node, &old).await["name"].as_str().unwrap().to_owned();
    node.says(&["pin", "add", "--follow", &format!("/ipns/{name}")]).await;
    let master = place.master("m").await;
    node.says(&["node", "join", &master.token(&["--role", "leecher"]).await]).await;
    node.has_written("a leecher can't follow a path").await;

    node.run(&["name", "publish", "--key", "site", &new]).await;
    assert_eq!(node.json(&["name", "show", &name]).await["value"], format!("/ipfs/{new}"));
    assert_eq!(node.json(&["name", "ls"]).await[0]["local"], true);
    node.says(&["name", "rm", "--local", &name]).await;
    node.run(&["name", "show", &name]).await.refused(3, "E_NOT_FOUND", &[]);
    node.run(&["name", "rm", "--local", &name]).await.refused(3, "E_NOT_FOUND", &["local"]);
}

#[tokio::test]
async fn a_name_reaches_a_peer_through_the_dht_and_is_cached_for_its_ttl() {
    let place = Place::new();
    let (publisher, resolver) = (peer(&place, "a").await, peer(&place, "b").await);
    let id = publisher.json(&["id"]).await;
    let name = id["id"].as_str().unwrap();
    let (old, new) = (add(&place, &publisher, "old").await, add(&place, &publisher, "new").await);
    let ended = publisher.run(&["name", "publish", "--ttl", "1h", &old]).await;
    assert!(ended.status.code() == Some(4) && ended.stderr.contains("no DHT peer"), "{ended:?}");
    resolver.run(&["name", "resolve", name]).await.refused(1, "E_UNAVAILABLE", &[]);

    resolver.says(&["swarm", "connect", id["addrs"][0].as_str().unwrap()]).await;
    for node in [&publisher, &resolver] {
        node.until(&["id"], |id| id["lan_dht_peers"] == 1).await;
    }
    let path = format!("/ipns/{name}");
    assert_eq!(resolver.says(&["cat", &path]).await, "old");
    assert_eq!(publisher.json(&["name", "publish", &new]).await["dht_peers"], 1);
    assert_eq!(resolver.says(&["cat", &path]).await, "old");
    resolver.says(&["name", "resolve", "--nocache", name]).await;
    assert_eq!(resolver.says(&["cat", &path]).await, "new");
    resolver.run(&["name", "resolve", UNKNOWN]).await.refused(3, "E_NOT_FOUND", &[]);
}

#[tokio::test]
async fn an_outage_is_not_taken_for_absence_and_only_dead_peers_are_evicted() {
    let place = Place::new();
    let (first, last) = (peer(&place, "a").await, peer(&place, "b").await);
    // Only this mode dials the entries of its table. It has no bootstrap peers.
    let settings = [("IPFS_KIT_IPFS_NETWORK", "public"), NETWORK[1], NETWORK[2]];
    let node = Node::up(&place.node("c", &[]).await.stopped().await, &settings).await;
    let ids = [first.json(&["id"]).await, last.json(&["id"]).await];
    for id in &ids {
        node.says(&["swarm", "connect", id["addrs"][0].as_str().unwrap()]).await;
    }
    node.until(&["id"], |id| id["lan_dht_peers"] == 2).await;
    let cid = line(&node, &["add", "--only-hash", place.file("f", "f").to_str().unwrap()]).await;
    assert_eq!(node.json(&["name", "publish", EMPTY]).await["sequence"], 0);

    first.kill().await;
    node.until(&["id"], |id| id["peers"] == 1).await;
    node.run(&["name", "resolve", UNKNOWN]).await.refused(3, "E_NOT_FOUND", &[]);
    last.kill().await;
    node.until(&["id"], |id| id["peers"] == 0).await;
    for lookup in [
        ["name", "resolve", UNKNOWN],
        ["routing", "findprovs", &cid],
        ["routing", "findpeer", ids[0]["id"].as_str().unwrap()],
    ] {
        node.run(&lookup).await.refused(1, "E_UNAVAILABLE", &["no DHT peer"]);
    }
    // The node's own store has a record of the first key, which proves nothing about the DHT.
    node.says(&["key", "gen", "site"]).await;
    for key in ["self", "site"] {
        let ended = node.run(&["--output", "json", "name", "publish", "--key", key, &cid]).await;
        let published: Value = serde_json::from_str(&ended.stdout).unwrap();
        assert!(published["sequence"].as_u64() > Some(1_000_000_000), "{published}");
    }
    assert_eq!(node.json(&["id"]).await["lan_dht_peers"], 1);
}

#[tokio::test]
async fn a_node_that_starts_in_an_outage_does_not_trust_its_lan_alone() {
    let place = Place::new();
    let (gone, neighbour) = (peer(&place, "a").await, peer(&place, "b").await);
    let ids = [gone.json(&["id"]).await, neighbour.json(&["id"]).await];
    gone.kill().await;
    let bootstrap = ("IPFS_KIT_IPFS_BOOTSTRAP", ids[0]["addrs"][0].as_str().unwrap());
    let settings = [("IPFS_KIT_IPFS_NETWORK", "public"), NETWORK[1], NETWORK[2], bootstrap];
    let node = Node::up(&place.node("c", &[]).await.stopped().await, &settings).await;
    node.says(&["swarm", "connect", ids[1]["addrs"][0].as_str().unwrap()]).await;
    node.until(&["id"], |id| id["lan_dht_peers"] == 1).await;
    node.run(&["name", "resolve", UNKNOWN]).await.refused(1, "E_UNAVAILABLE", &["no DHT peer"]);
}
