//! The IPFS network without other programs: what is off, and bad input. `tests/peers/swarm.sh` tests against Kubo.

use super::harness::{Node, Place, ipfs_address, up_ends};

const ABSENT: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
const PEER: &str = "12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA";
const LOCAL: [(&str, &str); 2] =
    [("IPFS_KIT_IPFS_NETWORK", "local"), ("IPFS_KIT_IPFS_LISTEN", "/ip4/127.0.0.1/tcp/0")];

async fn peer(place: &Place, name: &str, settings: &[(&str, &str)]) -> Node {
    let folder = place.node(name, &[]).await.stopped().await;
    Node::up(&folder, &[&LOCAL[..], settings].concat()).await
}

#[tokio::test]
async fn the_network_is_off_until_it_is_configured_and_errors_say_how() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    assert!(
        node.json(&["status"]).await["ipfs"].is_null() && !node.folder.join("ipfs.key").exists()
    );
    for command in [&["id"][..], &["pubsub", "sub", "t"], &["cat", ABSENT], &["pin", "add", ABSENT]]
    {
        let ended = node.run(command).await;
        assert!(ended.stderr.contains("set ipfs.network"), "{ended:?}");
    }
}

#[tokio::test]
async fn a_lookup_that_reaches_nobody_is_an_error_and_not_an_empty_result() {
    let place = Place::new();
    let node = peer(&place, "n", &[("IPFS_KIT_IPFS_NETWORK", "public")]).await;
    let stored = node.says(&["-q", "add", place.file("f", "x").to_str().unwrap()]).await;
    let cases = [
        (["routing", "findprovs", ABSENT], "E_UNAVAILABLE"),
        (["routing", "findpeer", PEER], "E_UNAVAILABLE"),
        (["routing", "provide", stored.trim()], "E_UNAVAILABLE"),
        (["routing", "provide", ABSENT], "E_NOT_FOUND"),
        (["swarm", "connect", "/ip4/127.0.0.1/tcp/1"], "E_USAGE"),
        (["swarm", "disconnect", PEER], "E_NOT_FOUND"),
    ];
    for (command, code) in cases {
        let ended = node.run(&command).await;
        assert!(ended.stderr.contains(code), "{command:?}: {ended:?}");
    }
    assert!(node.json(&["status"]).await["warnings"].to_string().contains("ipfs.bootstrap"));
}

#[tokio::test]
async fn a_pin_from_a_peer_and_the_identity_outlast_a_kill() {
    let place = Place::new();
    let source = peer(&place, "a", &[]).await;
    let content: String = (0..300_000).map(|number| format!("{number:07}\n")).collect();
    let cid = source.says(&["-q", "add", place.file("f", &content).to_str().unwrap()]).await;
    let node = peer(&place, "b", &[("IPFS_KIT_IPFS_PEERING", &ipfs_address(&source).await)]).await;
    node.says(&["pin", "add", cid.trim()]).await;
    let id = node.says(&["-q", "id"]).await;
    source.stop().await;
    let node = Node::up(&node.folder_after_kill().await, &LOCAL).await;
    assert!(node.says(&["cat", cid.trim()]).await == content);
    assert_eq!(node.says(&["-q", "id"]).await, id);
}

#[tokio::test]
async fn a_swarm_key_is_the_same_however_an_editor_has_saved_it() {
    let place = Place::new();
    let key = format!("/key/swarm/psk/1.0.0/\n/base16/\n{}\n", "ab".repeat(32));
    let edited = place.file("edited.key", format!("\u{feff}{}", key.replace('\n', " \r\n")));
    let plain = place.file("plain.key", key);
    let first = peer(&place, "a", &[("IPFS_KIT_IPFS_SWARM_KEY", plain.to_str().unwrap())]).await;
    let second = peer(&place, "b", &[("IPFS_KIT_IPFS_SWARM_KEY", edited.to_str().unwrap())]).await;
    second.says(&["swarm", "connect", &ipfs_address(&first).await]).await;
    assert_eq!(second.json(&["id"]).await["peers"], 1);
}

#[tokio::test]
async fn a_node_does_not_start_with_a_swarm_that_cannot_work() {
    let place = Place::new();
    let running = peer(&place, "a", &[]).await;
    let taken = ipfs_address(&running).await;
    let key = place.file("swarm.key", "/key/swarm/psk/1.0.0/\n/base16/\nsecret\n");
    let folder = place.node("b", &[]).await.stopped().await;
    let cases = [
        ("IPFS_KIT_IPFS_LISTEN", taken.split("/p2p/").next().unwrap(), "ipfs.listen"),
        ("IPFS_KIT_IPFS_LISTEN", "127.0.0.1:4001", "ipfs.listen"),
        ("IPFS_KIT_IPFS_PEERING", "/ip4/127.0.0.1/tcp/1", "ipfs.peering"),
        ("IPFS_KIT_IPFS_SWARM_KEY", key.to_str().unwrap(), "ipfs.swarm_key"),
    ];
    for (name, value, key) in cases {
        let ended = up_ends(&folder, &[&LOCAL[..], &[(name, value)]].concat()).await;
        let text = &ended.stderr;
        assert!(
            text.contains("E_CONFIG") && text.contains(key) && !text.contains("secret"),
            "{ended:?}"
        );
    }
}
