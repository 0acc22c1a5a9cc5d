//! Privacy changes only on request, and neither claims nor content get lost when it does, or when a node moves.

use ipfs_kit_core::id::Cid;
use serde_json::{Value, json};

use super::private::{CONTENT, GATEWAY, LEECHER, file, gateway, is_public, leecher, root};
use super::{User, setup};
use crate::harness::{Node, Place, eventually, free_address, kit, read, text};

/// Whether each pin of a CID is private, public ones first.
async fn privacies(node: &Node, cid: &str) -> Vec<bool> {
    let pins = node.json(&["pin", "ls"]).await;
    let pins = pins.as_array().unwrap().iter().filter(|pin| pin["cid"] == cid);
    let mut all = Vec::from_iter(pins.map(|pin| pin["private"] == true));
    all.sort_unstable();
    all
}

#[tokio::test]
async fn content_that_is_made_private_leaves_the_caches() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let leecher = leecher(&place, &master).await;
    for (name, is_replaced) in [("replaced", true), ("unpinned", false)] {
        file(&place, &format!("{name}/a"));
        let cid =
            root(&master.json(&["add", "-r", "--meta", "k=v", text(&place.path(name))]).await);
        let path = format!("{cid}/a");
        assert!(is_public(&leecher, &path).await);
        let inner = master.json(&["ls", &cid]).await[0]["cid"].as_str().unwrap().to_owned();

        let claim = if is_replaced { name } else { "other" };
        let pin = master.json(&["pin", "add", &cid, "--private", "--name", claim]).await;
        assert_eq!(pin["dropped"].to_string().contains('k'), is_replaced, "{pin}");
        let has_replica =
            |pin: &Value| pin["private"] == true && pin["cid"] == *cid && pin["replicas_live"] != 0;
        master.until(&["pin", "ls"], |pins| pins.as_array().unwrap().iter().any(has_replica)).await;
        if !is_replaced {
            master.says(&["pin", "rm", &cid, "--name", name]).await;
        }
        let is_absent = async || {
            for node in [&master, &worker] {
                node.says(&["store", "gc"]).await;
            }
            !is_public(&leecher, &path).await && !is_public(&leecher, &inner).await
        };
        assert!(eventually(is_absent).await, "{name}");
        assert!(master.says(&["cat", &path]).await.contains(CONTENT));
    }
}

#[tokio::test]
async fn either_cid_version_leaves_the_caches_however_the_public_claim_ends() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let leecher = leecher(&place, &master).await;
    let alice = User::add(&place, &master, &worker, "alice", &[]).await;
    for name in ["v0", "v1"] {
        let path = file(&place, name);
        let cid = root(&alice.json(&["add", "--cid-version", "0", &path]).await);
        alice.says(&["add", "--cid-version", "0", "--private", "--name", "kept", &path]).await;
        let v1 = cid.parse::<Cid>().unwrap().to_cid().into_v1().unwrap().to_string();
        let read = if name == "v0" { &cid } else { &v1 };
        assert!(is_public(&leecher, read).await);
        // The lease of an import would outlast a pin that ends at once.
        worker.until(&["store", "stat"], |store| store["leases"] == 0).await;
        if name == "v0" {
            alice.says(&["pin", "set", &cid, "--name", name, "--expire", "2s"]).await;
        } else {
            alice.says(&["pin", "rm", &cid, "--name", name]).await;
        }
        let is_absent = async || {
            for node in [&master, &worker] {
                node.says(&["store", "gc"]).await;
            }
            !is_public(&leecher, read).await
        };
        assert!(eventually(is_absent).await, "{name}");
    }
}

#[tokio::test]
async fn a_member_that_was_down_serves_only_cached_blocks_that_are_still_public() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let leecher = leecher(&place, &master).await;
    let outside = place.node_with("outside", &[], &GATEWAY).await;
    let external = root(&outside.json(&["add", &file(&place, "external")]).await);
    let url = format!("http://{}", read(&outside, "gateway.addr"));
    let settings = [LEECHER[0], LEECHER[1], ("IPFS_KIT_GATEWAYS", url.as_str())];
    let leecher = Node::up(&leecher.stopped().await, &settings).await;
    let (secret, _) = (file(&place, "tree/secret"), file(&place, "tree/shared"));
    let tree = root(&master.json(&["add", "-r", text(&place.path("tree"))]).await);
    let shared = root(&master.json(&["add", text(&place.path("tree/shared"))]).await);
    let inner = master.json(&["ls", &tree]).await[0]["cid"].as_str().unwrap().to_owned();
    for cid in [&inner, &shared, &external] {
        leecher.says(&["cache", "warm", cid]).await;
    }
    let folder = leecher.folder_after_kill().await;
    outside.stopped().await;

    // No pin relates the private file to the public tree.
    for node in [&master, &worker] {
        node.until(&["store", "stat"], |store| store["leases"] == 0).await;
    }
    master.says(&["pin", "rm", &tree]).await;
    assert_eq!(root(&master.json(&["add", "--private", &secret]).await), inner);
    let leecher = Node::up(&folder, &LEECHER).await;
    // It serves nothing before it has heard from a master.
    assert!(eventually(async || gateway(&leecher, &format!("/ipfs/{inner}")).await.0 != 503).await);
    let is_absent = async || {
        for node in [&master, &worker] {
            node.says(&["store", "gc"]).await;
        }
        !is_public(&leecher, &inner).await
    };
    assert!(eventually(is_absent).await);
    assert!(is_public(&leecher, &shared).await && is_public(&leecher, &external).await);
    let stats = leecher.json(&["cache", "stats"]).await;
    let tiers = stats["tiers"].as_array().unwrap();
    let members = tiers.iter().find(|it| it["tier"] == "members").unwrap();
    assert_eq!(members["hits"], 0, "revalidation sends no block: {stats}");
}

/// A search for the block finds the public one here, so only the leader's state tells that the pin is private.
#[tokio::test]
async fn pinning_the_other_cid_version_of_a_private_pin_keeps_it_private() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &[]).await;
    let alice = User::add(&place, &master, &worker, "alice", &[]).await;
    let secret = file(&place, "secret");
    let cid = root(&master.json(&["add", "--cid-version", "0", &secret]).await);
    let v1 = cid.parse::<Cid>().unwrap().to_cid().into_v1().unwrap().to_string();
    alice.says(&["add", "--cid-version", "0", "--private", &secret]).await;

    assert_eq!(alice.json(&["pin", "add", &v1, "--wait"]).await["private"], true);
}

/// The outside has the same content, so a read succeeds exactly if its CID is sent there.
#[tokio::test]
async fn the_root_of_a_private_pin_without_holders_is_not_requested_outside() {
    let place = Place::new();
    let outside = place.node_with("outside", &[], &GATEWAY).await;
    let url = format!("http://{}", read(&outside, "gateway.addr"));
    let settings = [("IPFS_KIT_GATEWAYS", url.as_str())];
    let (secret, other) = (file(&place, "secret"), file(&place, "other"));
    let cid = root(&outside.json(&["add", "--cid-version", "0", &secret]).await);
    let other = root(&outside.json(&["add", &other]).await);
    let v1 = cid.parse::<Cid>().unwrap().to_cid().into_v1().unwrap().to_string();

    let (master, worker) = setup::cluster(&place, &settings).await;
    let leecher = Node::up(&leecher(&place, &master).await.stopped().await, &settings).await;
    let alice = User::add(&place, &master, &worker, "alice", &[]).await;
    let token_file = alice.token_file.clone();
    alice.says(&["add", "--cid-version", "0", "--private", "--on", "w", &secret]).await;
    // A pin of a part of other content has no size.
    let (_, tree) = (file(&place, "tree/part"), place.path("tree"));
    let tree = root(&alice.json(&["add", "-r", "--private", "--on", "w", text(&tree)]).await);
    let part = alice.json(&["ls", &tree]).await[0]["cid"].as_str().unwrap().to_owned();
    alice.says(&["pin", "add", &part, "--on", "w", "--wait"]).await;
    let operators =
        root(&master.json(&["add", "--private", "--on", "m", &file(&place, "operators")]).await);
    worker.kill().await;
    master.says(&["--yes", "node", "rm", "w"]).await;
    for node in [&master, &leecher] {
        node.until(&["node", "ls"], |all| all.as_array().unwrap().len() == 2).await;
        let alice = User { node, token_file: token_file.clone() };
        let copy = ["files", "cp", &format!("/ipfs/{cid}"), "/copy"];
        for args in [&["cat", &cid][..], &["cat", &v1], &["cat", &part], &copy] {
            alice.run(args).await.refused(1, "E_UNAVAILABLE", &["root of a private pin"]);
        }
    }
    master.run(&["cat", &cid]).await.refused(1, "E_UNAVAILABLE", &["root of a private pin"]);
    leecher.run(&["cat", &operators]).await.refused(3, "E_NOT_FOUND", &[]);
    let alice = User { node: &leecher, token_file };
    assert_eq!(alice.json(&["pin", "add", &v1]).await["private"], true);

    // A pin that has never had its content does not hide it, nor does the pin of another user.
    alice.says(&["pin", "add", &other, "--private", "--spread"]).await;
    assert!(alice.says(&["cat", &other]).await.contains(CONTENT));
    let bob = User::add(&place, &master, &master, "bob", &[]).await;
    bob.says(&["add", "--private", &file(&place, "own")]).await;
    assert!(bob.says(&["cat", &cid]).await.contains(CONTENT));

    let standalone = place.node_with("standalone", &[], &settings).await;
    standalone.says(&["add", "--private", &file(&place, "own")]).await;
    assert!(standalone.says(&["cat", &other]).await.contains(CONTENT));
}

#[tokio::test]
async fn only_a_public_add_prints_a_gateway_link() {
    let place = Place::new();
    let node = place.node_with("n", &[], &GATEWAY).await;
    let public = node.run(&["add", &file(&place, "public")]).await;
    assert!(public.stderr.contains("/ipfs/"), "{public:?}");
    let private = node.run(&["add", "--private", &file(&place, "private")]).await;
    assert!(private.status.success() && !private.stderr.contains("/ipfs/"), "{private:?}");
}

#[tokio::test]
async fn no_private_pin_is_removed_if_the_public_one_cannot_be() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    file(&place, "site/index.html");
    let site = place.path("site");
    node.says(&["publish", text(&site), "--name", "site"]).await;
    let cid = root(&node.json(&["add", "-r", "--private", text(&site)]).await);
    let removal = node.run(&["-y", "pin", "rm", &cid, "--all"]).await;
    assert!(!removal.status.success() && removal.stderr.contains("site"), "{removal:?}");
    assert_eq!(privacies(&node, &cid).await, [false, true]);
}

#[tokio::test]
async fn unpinned_public_blocks_stay_until_a_private_pin_has_copied_them() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    // It has no blocks, so it leaves the copying to the holder.
    let leecher = leecher(&place, &master).await;
    let alice = User::add(&place, &master, &leecher, "alice", &[]).await;
    file(&place, "tree/a");
    let cid = root(&master.json(&["add", "-r", "--on", "m", text(&place.path("tree"))]).await);
    alice.says(&["pin", "add", &cid, "--on", "m", "--name", "public"]).await;
    let other = root(&master.json(&["add", "--on", "m", &file(&place, "other")]).await);
    let folder = worker.folder_after_kill().await;
    alice.says(&["pin", "add", &cid, "--private", "--on", "w", "--name", "private"]).await;
    alice.says(&["pin", "rm", &cid, "--name", "public"]).await;
    master.says(&["pin", "rm", &cid, "--name", "tree"]).await;
    master.says(&["pin", "rm", &other]).await;
    let is_collected = async |cid: &str| {
        master.says(&["store", "gc"]).await;
        gateway(&master, &format!("/ipfs/{cid}")).await.0 != 200
    };
    assert!(eventually(async || is_collected(&other).await).await);
    assert!(!is_collected(&format!("{cid}/a")).await);

    let _worker = Node::up(&folder, &GATEWAY).await;
    assert!(eventually(async || is_collected(&cid).await).await);
    assert!(alice.says(&["cat", &format!("{cid}/a")]).await.contains(CONTENT));
}

#[tokio::test]
async fn claims_are_listed_and_counted_on_both_pins_of_a_cid() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let alice = User::add(&place, &master, &worker, "alice", &[]).await;
    let path = file(&place, "a");
    let cid = root(&alice.json(&["add", "--name", "public", &path]).await);
    alice.says(&["add", "--name", "private", "--private", &path]).await;
    let listed = alice.json(&["call", "pin.claims", &json!({ "cid": cid }).to_string()]).await;
    let summary = |own: &Value| json!([own["claim"]["name"], own["private"], own["cid"]]);
    let claims = Vec::from_iter(listed["items"].as_array().unwrap().iter().map(summary));
    assert_eq!(claims, [json!(["public", null, cid]), json!(["private", true, cid])]);
    let again = alice.run(&["pin", "add", &cid, "--private", "--name", "private"]).await;
    assert!(again.stderr.contains("is still public"), "{again:?}");
    let filter = format!("cid = {cid}");
    let rows =
        alice.says(&["index", "export", "pins", "--columns", "private", "--where", &filter]).await;
    assert!(rows.contains("true") && rows.contains("false"), "{rows}");
    alice.says(&["pin", "add", &cid, "--private", "--name", "third"]).await;
    assert_eq!(alice.json(&["pin", "rm", &cid, "--name", "third"]).await["claims_left"], 2);
    assert_eq!(alice.json(&["pin", "rm", &cid]).await["claims_left"], 1);
    assert_eq!(privacies(&master, &cid).await, [true]);

    let make_private = ["pin", "add", &cid, "--private", "--name", "private"];
    assert!(!alice.run(&make_private).await.stderr.contains("is still public"));
    master.says(&["add", &path]).await;
    assert!(alice.run(&make_private).await.stderr.contains("a claim that is not yours"));

    let (old, new) = (file(&place, "old"), file(&place, "new"));
    let old = root(&alice.json(&["add", &old]).await);
    let new = root(&alice.json(&["add", "--private", "--pin=false", &new]).await);
    alice.says(&["pin", "update", &old, &new]).await;
    assert_eq!(privacies(&master, &new).await, [true]);
}

#[tokio::test]
async fn a_joining_node_ends_no_claim_of_the_cluster() {
    let place = Place::new();
    let master = place.master("m").await;
    let node = place.node("n", &["--listen", &free_address()]).await;
    let mut cids = Vec::new();
    for (name, public, private) in [("a", &master, &node), ("b", &node, &master)] {
        public.says(&["add", &file(&place, name)]).await;
        cids.push(root(&private.json(&["add", "--private", &file(&place, name)]).await));
    }
    let as_leecher = node.run(&["node", "join", &master.token(&["--role", "leecher"]).await]).await;
    assert!(as_leecher.stderr.contains("would not move into the cluster"), "{as_leecher:?}");
    node.says(&["node", "join", &master.token(&["--role", "worker"]).await]).await;
    let has_all = |pins: &Value| {
        let pins = pins.as_array().unwrap();
        pins.len() == 4 && pins.iter().all(|it| it["replicas_live"].as_u64() > Some(0))
    };
    let pins = master.until(&["pin", "ls"], has_all).await;
    for pin in pins.as_array().unwrap() {
        assert!(pin["expires_ms"].is_null(), "{pin}");
    }
    for cid in &cids {
        assert_eq!(privacies(&master, cid).await, [false, true]);
    }
}

#[tokio::test]
async fn private_pins_and_files_stay_private_in_a_new_cluster() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let alice = User::add(&place, &node, &node, "alice", &[]).await;
    let cid = root(&alice.json(&["add", "--private", &file(&place, "a")]).await);
    let (token_file, written) = (alice.token_file, file(&place, "b"));
    let callers = [&[][..], &["--token-file", &token_file]];
    for caller in callers {
        node.says(&[caller, &["files", "private", "true"]].concat()).await;
        node.says(&[caller, &["files", "write", "--create", "/b", &written]].concat()).await;
    }
    let (folder, listen) = (node.stopped().await, free_address());
    let init = ["init", "--role", "master", "--listen", &listen, "--advertise", &listen];
    assert!(kit(&folder, &init, &[]).await.status.success());
    let master = Node::up(&folder, &GATEWAY).await;
    for caller in callers {
        let write = [caller, &["files", "write", "--create", "/c", &written]].concat();
        assert!(eventually(async || master.run(&write).await.status.success()).await);
        assert!(master.says(&[caller, &["files", "read", "/b"]].concat()).await.contains(CONTENT));
        let stat = master.json(&[caller, &["files", "stat", "/c"]].concat()).await;
        assert!(!is_public(&master, stat["cid"].as_str().unwrap()).await);
    }
    master.says(&["store", "gc"]).await;
    assert!(master.says(&["--token-file", &token_file, "cat", &cid]).await.contains(CONTENT));
    assert!(!is_public(&master, &cid).await);
}

#[tokio::test]
async fn a_restore_does_not_bring_back_a_revoked_share() {
    let place = Place::new();
    let node = place.node_with("n", &[], &GATEWAY).await;
    let cid = root(&node.json(&["add", "--private", &file(&place, "a")]).await);
    let share = node.json(&["share", "create", &cid]).await;
    let url = share["url"].as_str().unwrap();
    let link = &url[url.find("/share/").unwrap()..];
    assert_eq!(gateway(&node, link).await.0, 200);
    node.says(&["cluster", "backup", text(&place.path("backup"))]).await;
    node.says(&["share", "rm", share["id"].as_str().unwrap()]).await;
    let folder = node.stopped().await;
    std::fs::remove_dir_all(folder.join("state")).unwrap();
    let restored = kit(&folder, &["cluster", "restore", text(&place.path("backup"))], &[]).await;
    assert!(restored.status.success(), "{restored:?}");
    let node = Node::up(&folder, &GATEWAY).await;
    assert!(node.says(&["cat", &cid]).await.contains(CONTENT));
    assert_eq!(gateway(&node, link).await.0, 404);
}
