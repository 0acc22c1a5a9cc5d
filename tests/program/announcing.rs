//! Pins and the IPFS network: what is announced, origins, and which holder downloads.

use serde_json::Value;

use super::harness::{NETWORK, Node, Place, ipfs_address};

async fn on_network(node: Node, settings: &[(&str, &str)]) -> Node {
    Node::up(&node.stopped().await, &[&NETWORK[..], settings].concat()).await
}

async fn add(place: &Place, node: &Node, content: &str, options: &[&str]) -> String {
    let file = place.file("added", content);
    let command = [&["-q", "add", file.to_str().unwrap()], options].concat();
    node.says(&command).await.trim().to_owned()
}

async fn has_announced(node: &Node, roots: u64) -> Value {
    let is_done = |id: &Value| {
        let state = &id["announcing"];
        state["roots"] == roots && state["queued"] == 0 && state["is_sweeping"] == false
    };
    node.until(&["id"], is_done).await["announcing"].clone()
}

async fn providers(node: &Node, cid: &str) -> usize {
    node.json(&["routing", "findprovs", cid]).await.as_array().unwrap().len()
}

async fn is_found(node: &Node, cid: &str) {
    node.until(&["routing", "findprovs", cid], |found| found.to_string().contains("peer")).await;
}

#[tokio::test]
async fn a_standalone_node_announces_what_is_marked_and_catches_up_after_a_kill() {
    let place = Place::new();
    let node = on_network(place.node("n", &[]).await, &[]).await;
    let private = add(&place, &node, "private", &[]).await;
    std::fs::create_dir_all(place.path("site/inner")).unwrap();
    place.file("site/inner/page", "page");
    let site = node.says(&["-q", "add", "--public", place.path("site").to_str().unwrap()]).await;
    let page = add(&place, &node, "page", &["--only-hash"]).await;
    // It had nobody to tell.
    node.until(&["id"], |id| id["announcing"]["keys"] == 3).await;
    let folder = node.folder_after_kill().await;

    let other = on_network(place.node("other", &[]).await, &[]).await;
    let peering = ipfs_address(&other).await;
    let peered = [&NETWORK[..], &[("IPFS_KIT_IPFS_PEERING", &*peering)]].concat();
    let node = Node::up(&folder, &peered).await;
    has_announced(&node, 1).await;
    is_found(&other, site.trim()).await;
    is_found(&other, &page).await;
    assert_eq!(providers(&other, &private).await, 0);

    node.says(&["pin", "rm", site.trim()]).await;
    assert_eq!(has_announced(&node, 0).await["keys"], 0);
    let all = [&peered[..], &[("IPFS_KIT_IPFS_ANNOUNCE", "all")]].concat();
    let _node = Node::up(&node.stopped().await, &all).await;
    is_found(&other, &private).await;
}

#[tokio::test]
async fn a_holder_announces_a_root_once_any_claim_on_it_is_public() {
    let place = Place::new();
    let other = on_network(place.node("other", &[]).await, &[]).await;
    let master = place.master("m").await;
    let peering = [("IPFS_KIT_IPFS_PEERING", &*ipfs_address(&other).await)];
    let worker = on_network(place.worker("w", &master).await, &peering).await;
    let private = add(&place, &master, "private", &["--replicas", "2"]).await;
    let public = add(&place, &master, "public", &["--replicas", "2", "--public"]).await;
    has_announced(&worker, 1).await;
    is_found(&other, &public).await;
    assert_eq!(providers(&other, &private).await, 0);

    master.says(&["pin", "add", &private, "--name", "second", "--replicas", "1", "--public"]).await;
    is_found(&other, &private).await;
}

#[tokio::test]
async fn one_holder_downloads_from_the_origin_and_its_progress_is_shown() {
    let place = Place::new();
    // The download takes over 10 s, so that a busy machine sees it too.
    let slow = [("IPFS_KIT_IPFS_BANDWIDTH", "256KiB")];
    let source = on_network(place.node("source", &[]).await, &slow).await;
    let content: String = (0..400_000).map(|number| format!("{number:07}\n")).collect();
    let cid = add(&place, &source, &content, &["--chunker", "size-65536"]).await;
    let master = place.master("m").await;
    let mut workers = Vec::new();
    for name in ["a", "b"] {
        workers.push(on_network(place.worker(name, &master).await, &[]).await);
    }
    let invalid = ["pin", "add", &cid, "--meta", "ipfs-kit.origins=/ip4/127.0.0.1"];
    master.run(&invalid).await.refused(2, "E_USAGE", &["/p2p/PEER_ID"]);
    master
        .says(&["pin", "add", &cid, "--replicas", "3", "--origin", &ipfs_address(&source).await])
        .await;

    let is_under_way = |pin: &Value| {
        let replicas = pin["replicas"].as_array().unwrap();
        replicas.iter().any(|it| it["fetch"]["source"] == "outside" && it["fetch"]["bytes"] != 0)
    };
    master.until(&["pin", "status", &cid], is_under_way).await;
    master.until(&["pin", "status", &cid], |pin| pin["replicas_live"] == 3).await;
    let sent = source.json(&["bitswap", "stat"]).await["bytes_sent"].as_u64().unwrap() as usize;
    assert!((content.len()..content.len() * 3 / 2).contains(&sent), "{sent}");
}
