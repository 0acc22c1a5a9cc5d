//! Uploads in any order, large requests, and what becomes of unpinned blocks.

use ipfs_kit_client::tarball::{END, EntryKind, entry_header, padding};

use super::*;
use crate::harness::http_send;

async fn start(place: &Place, settings: &[(&str, &str)]) -> Node {
    Node::up(&place.node("a", &[]).await.stopped().await, settings).await
}

/// Adds an archive through the native API. Every file holds `x`.
async fn add_tar(node: &Node, paths: impl Iterator<Item = String>) -> String {
    let mut tar = Vec::new();
    for path in paths {
        let names: Vec<&str> = path.split('/').collect();
        tar.extend(entry_header(&names, &EntryKind::File { size_bytes: 1 }));
        tar.extend([b"x", padding(1)].concat());
    }
    tar.extend(END);
    http_send(node, Method::PUT, "/api/v1/add", &tar).await.1
}

fn peak_mib(node: &Node) -> u64 {
    ipfs_kit_launcher::peak_bytes(node.pid()).unwrap() >> 20
}

#[tokio::test]
async fn entries_come_in_any_order() {
    const ROOT: &str = "QmNRZnNQSuqWQ9ep4tdKx1YcgSTXoUT1R7TvQuEqgcqVwp";
    let place = Place::new();
    let node = start(&place, &[LISTEN, ("IPFS_KIT_IMPORT_PROFILE", "unixfs-v0-2015")]).await;
    let x = Some("x");
    let tree = [("d/a/1", x), ("d/b", None), ("d/b/2", x), ("d/a/3", x), ("d/b", None)];
    let added = lines(&node, "add?silent=true", &tree).await;
    let names: Vec<&Value> = added.iter().map(|line| &line["Name"]).collect();
    assert_eq!(names, ["d/a", "d/b", "d"]);
    assert_eq!(added[2]["Hash"], ROOT);
    let native = add_tar(&node, ["a/1", "b/2", "a/3"].map(str::to_owned).into_iter()).await;
    assert!(native.contains(ROOT), "{native}");

    // More than is sorted in memory.
    let paths = (0..10_000).map(|n| format!("{}/{n:01000}", n % 100));
    let native = add_tar(&node, paths).await;
    let added: Value = serde_json::from_str(native.lines().last().unwrap()).unwrap();
    let listed = lines(&node, &format!("ls?arg={}/7", added["root"].as_str().unwrap()), &[]).await;
    assert_eq!(listed[0]["Objects"][0]["Links"].as_array().unwrap().len(), 100);
    node.stop().await;
}

#[tokio::test]
async fn an_upload_that_fails_after_its_first_file_gets_an_error_status() {
    let place = Place::new();
    let node = start(&place, &[LISTEN]).await;
    let (status, body) = call(&node, "add", &[("d/a", Some("1")), ("d/a", Some("2"))]).await;
    assert!(status == 500 && body.contains("occurs twice"), "{status} {body}");
    let (status, body) = call(&node, "dag/put", &[("", Some("1")), ("", Some("{"))]).await;
    assert!(status == 500 && body.contains("E_CODEC"), "{status} {body}");
    node.stop().await;
}

#[tokio::test]
async fn blocks_are_stored_whatever_codec_they_are_sent_under() {
    let place = Place::new();
    let node = start(&place, &[LISTEN]).await;
    for (option, prefix) in [("cid-codec=dag-pb", "bafybei"), ("format=v0", "Qm")] {
        let blocks = [("", Some("")), ("", Some(option))];
        let put = lines(&node, &format!("block/put?{option}"), &blocks).await;
        let cid = put[1]["Key"].as_str().unwrap();
        assert!(cid.starts_with(prefix), "{cid}");
        assert_eq!(call(&node, &format!("block/get?arg={cid}"), &[]).await.1, option);
    }
    node.stop().await;
}

#[tokio::test]
async fn many_arguments_take_little_memory() {
    let place = Place::new();
    let node = start(&place, &[LISTEN]).await;
    let content = "x".repeat(1_000_000);
    let put = lines(&node, "block/put", &[("", Some(&content))]).await;
    let names: Vec<String> = (0..100).map(|n| format!("d/{n:01000}")).collect();
    let files: Vec<_> = names.iter().map(|name| (name.as_str(), Some(""))).collect();
    let added = lines(&node, "add?silent=true", &files).await;
    let many = |cid: &Value, count| format!("{}\n", cid.as_str().unwrap()).repeat(count);
    let before = peak_mib(&node);
    let (_, body) = call(&node, "cat", &[("", Some(&many(&put[0]["Key"], 150)))]).await;
    assert_eq!(body.len(), 150 * content.len());
    let listed = lines(&node, "ls", &[("", Some(&many(&added[0]["Hash"], 400)))]).await;
    assert_eq!(listed[0]["Objects"].as_array().unwrap().len(), 400);
    assert!(peak_mib(&node) < before + 75, "from {before} to {} MiB", peak_mib(&node));
    node.stop().await;
}

#[tokio::test]
async fn a_deep_path_is_refused_and_takes_little_memory() {
    let place = Place::new();
    let node = start(&place, &[LISTEN]).await;
    let (deep, before) = ("d/".repeat(16_000) + "f", peak_mib(&node));
    let (status, body) = call(&node, "add", &[(&deep, Some("x"))]).await;
    assert!(peak_mib(&node) < before + 75, "from {before} to {} MiB", peak_mib(&node));
    assert!(status == 500 && body.contains("more than 1024 names"), "{status} {body}");
    for command in ["files/mkdir?parents=true&arg=", &format!("cat?arg={HELLO}")] {
        let message = error(&node, &format!("{command}/{deep}")).await;
        assert!(message.as_str().unwrap().contains(" names"), "{message}");
    }
    assert!(add_tar(&node, [deep].into_iter()).await.contains("E_INVALID_TREE"));
    node.stop().await;
}

const OFTEN: (&str, &str) = ("IPFS_KIT_STORAGE_GC_INTERVAL", "1s");

async fn wait_for_blocks(node: &Node, count: u64) {
    node.until(&["store", "stat"], |stat| stat["blocks"] == count).await;
}

#[tokio::test]
async fn unpinned_blocks_outlast_a_restart_but_not_a_requested_collection() {
    let place = Place::new();
    let node = start(&place, &[LISTEN]).await;
    let cid = node.says(&["-q", "add", place.file("f", "in a CAR").to_str().unwrap()]).await;
    let car = place.path("f.car");
    let car = car.to_str().unwrap();
    node.says(&["dag", "export", cid.trim(), "-o", car]).await;
    node.says(&["--yes", "pin", "rm", cid.trim()]).await;
    node.says(&["dag", "import", "--pin-roots=false", car]).await;
    lines(&node, "dag/put", &[("", Some("1"))]).await;
    lines(&node, "block/put", &[("", Some("block"))]).await;
    let added = lines(&node, "add?pin=false", &[("", Some("file"))]).await;
    // A pin ends the lease of the add, after which only the grace period keeps the file.
    let file = added[0]["Hash"].as_str().unwrap();
    lines(&node, &format!("pin/add?arg={file}"), &[]).await;
    node.until(&["store", "stat"], |stat| stat["leases"] == 0).await;
    // Content that was uploaded with a pin has no grace period, so its deletion shows that a collection has run.
    lines(&node, "add", &[("", Some("hello world\n"))]).await;
    lines(&node, &format!("pin/rm?arg={file}&arg={HELLO}"), &[]).await;

    let node = Node::up(&node.folder_after_kill().await, &[OFTEN]).await;
    wait_for_blocks(&node, 4).await;
    assert_eq!(node.until(&["store", "gc"], |_| true).await["removed_blocks"], 4);
    node.stop().await;
}

#[tokio::test]
async fn the_blocks_of_a_car_that_no_root_links_to_have_a_grace_period() {
    let place = Place::new();
    let node = start(&place, &[]).await;
    let (mut cids, mut car) = (Vec::new(), Vec::new());
    for name in ["root", "extra"] {
        let cid = node.says(&["-q", "add", place.file(name, name).to_str().unwrap()]).await;
        let path = place.path(&format!("{name}.car"));
        node.says(&["dag", "export", cid.trim(), "-o", path.to_str().unwrap()]).await;
        let bytes = std::fs::read(path).unwrap();
        // Only the first header stays.
        car.extend(&bytes[if cids.is_empty() { 0 } else { 1 + usize::from(bytes[0]) }..]);
        cids.push(cid.trim().to_owned());
    }
    std::fs::write::<_, Vec<u8>>(place.path("both.car"), car).unwrap();
    node.says(&["dag", "import", place.path("both.car").to_str().unwrap()]).await;
    for cid in &cids {
        node.says(&["--yes", "pin", "rm", cid]).await;
    }
    let node = Node::up(&node.stopped().await, &[OFTEN]).await;
    node.until(&["store", "stat"], |stat| stat["blocks"] != 2).await;
    assert_eq!(node.says(&["cat", &cids[1]]).await, "extra");
    node.stop().await;
}

#[tokio::test]
async fn unpinned_blocks_go_when_their_time_or_the_space_runs_out() {
    let place = Place::new();
    let node = start(&place, &[LISTEN, OFTEN, ("IPFS_KIT_STORAGE_GC_GRACE", "2s")]).await;
    lines(&node, "block/put", &[("", Some("block"))]).await;
    wait_for_blocks(&node, 0).await;

    let settings = [LISTEN, (OFTEN.0, "1d"), ("IPFS_KIT_STORAGE_MAX", "3MiB")];
    let node = Node::up(&node.stopped().await, &settings).await;
    let put =
        async |byte: &str| call(&node, "block/put", &[("", Some(&byte.repeat(2_000_000)))]).await;
    assert_eq!(put("a").await.0, 200);
    assert!(put("b").await.1.contains("E_FULL"));
    node.until(&["store", "stat"], |stat| stat["used_bytes"].as_u64().unwrap() < 100_000).await;
    assert_eq!(put("b").await.0, 200);
    node.stop().await;
}

#[tokio::test]
async fn sync_reports_what_it_removes() {
    let place = Place::new();
    let node = start(&place, &[]).await;
    std::fs::create_dir_all(place.path("site/docs/.well-known")).unwrap();
    place.file("site/docs/.well-known/proof", "proof");
    let (site, old) = (place.path("site"), place.file("site/old", "old"));
    let sync = async |more: &[&str]| {
        let ended =
            node.run(&[&["files", "sync", site.to_str().unwrap(), "/s"], more].concat()).await;
        assert!(ended.status.success(), "{ended:?}");
        ended.stderr
    };
    assert!(!sync(&["--hidden"]).await.contains("removed"));
    std::fs::remove_file(old).unwrap();
    let said = sync(&[]).await;
    assert!(said.contains("removed 2 from the destination: /s/old, /s/docs/.well-known"), "{said}");
    assert!(!sync(&[]).await.contains("removed"));
    node.stop().await;
}
