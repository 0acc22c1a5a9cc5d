//! Garbage collection beside uploads, and over large DAGs.

use std::process::Stdio;

use ipfs_kit_content::car;
use ipfs_kit_content::cid::{Cid, Codec, Version, sha2_256_cid};
use ipfs_kit_content::dag_pb::{PbLink, encode};
use tokio::io::AsyncWriteExt;

use super::harness::{Ended, Node, Place, add, collect_garbage, eventually, spawn_kit, text};

/// Larger than the buffers on an upload's way to the store. No two chunks are the same.
fn content(name: &str) -> String {
    (0..384).map(|n| format!("{:64}", format!("{name} {n}")).repeat(1024)).collect()
}

/// Runs an upload, which waits for its last byte until another pin has been added, removed and collected.
async fn beside_a_collection(place: &Place, node: &Node, args: &[&str], input: &[u8]) -> String {
    collect_garbage(node).await;
    let before = node.json(&["store", "stat"]).await["blocks"].as_u64().unwrap();
    let mut command = spawn_kit(&node.folder, &[&["-q"], args].concat());
    let mut upload = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let (mut pipe, (most, last)) = (upload.stdin.take().unwrap(), input.split_at(input.len() - 1));
    pipe.write_all(most).await.unwrap();
    node.until(&["store", "stat"], |stat| stat["blocks"].as_u64() > Some(before + 2)).await;

    let other = add(node, &place.file("other", args.concat()), &[]).await;
    node.says(&["pin", "rm", &other]).await;
    let is_collected = async || {
        collect_garbage(node).await;
        !node.run(&["block", "stat", &other]).await.status.success()
    };
    assert!(eventually(is_collected).await, "{args:?}");

    pipe.write_all(last).await.unwrap();
    drop(pipe);
    let ended = Ended::of(upload.wait_with_output().await.unwrap());
    assert!(ended.status.success(), "{args:?}: {ended:?}");
    ended.stdout.trim().to_owned()
}

#[tokio::test]
async fn an_open_upload_protects_only_its_own_blocks() {
    let place = Place::new();
    let source = place.node("source", &[]).await;
    let archived = add(&source, &place.file("archived", content("car")), &[]).await;
    let car =
        spawn_kit(&source.folder, &["dag", "export", &archived]).output().await.unwrap().stdout;
    for node in [place.node("n", &[]).await, place.master("m").await] {
        node.works("ready").await;
        for args in [&["add", "-"][..], &["add", "--pin=false", "-"]] {
            let content = content(args[1]);
            let root = beside_a_collection(&place, &node, args, content.as_bytes()).await;
            assert!(node.says(&["cat", &root]).await == content, "{args:?}");
        }
        let write = ["files", "write", "--create", "/file"];
        beside_a_collection(&place, &node, &write, content("file").as_bytes()).await;
        assert!(node.says(&["files", "read", "/file"]).await == content("file"));
        beside_a_collection(&place, &node, &["dag", "import", "-"], &car).await;
        assert!(node.says(&["cat", &archived]).await == content("car"));
    }
}

fn node(links: Vec<Cid>, data: &str) -> (Cid, Vec<u8>) {
    let links =
        Vec::from_iter(links.into_iter().map(|cid| PbLink { cid, name: None, tsize: None }));
    let block = encode(&links, Some(data.as_bytes()));
    (sha2_256_cid(Version::V1, Codec::DagPb, &block), block)
}

fn car_of(blocks: &[(Cid, Vec<u8>)]) -> Vec<u8> {
    let sections =
        blocks.iter().flat_map(|(cid, block)| [car::section_head(cid, block.len()), block.clone()]);
    [car::header(&[blocks[0].0]).unwrap(), Vec::from_iter(sections).concat()].concat()
}

/// 365 nodes of 3,000 links each, and their root, in depth-first order.
fn wide_dag() -> Vec<(Cid, Vec<u8>)> {
    let below = Vec::from_iter((0..365).flat_map(|n| {
        let leaf = node(Vec::new(), &n.to_string());
        [node(vec![leaf.0; 3000], ""), leaf]
    }));
    [vec![node(below.iter().step_by(2).map(|it| it.0).collect(), "")], below].concat()
}

#[tokio::test]
async fn a_dag_of_a_million_links_is_imported_replicated_and_kept() {
    let (place, blocks) = (Place::new(), wide_dag());
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let bytes = car_of(&blocks);
    master.says(&["dag", "import", "--replicas", "2", text(&place.file("car", bytes))]).await;
    collect_garbage(&worker).await;
    master.kill().await;
    let stat = worker.json(&["dag", "stat", &blocks[0].0.to_string()]).await;
    assert_eq!(stat["blocks"], blocks.len());
    assert_eq!(stat["size_bytes"], blocks.iter().map(|it| it.1.len()).sum::<usize>());
}

#[tokio::test]
async fn the_first_collection_after_a_start_reads_no_leaf() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let options = ["--profile", "unixfs-v0-2015", "--replicas", "2"];
    add(&master, &place.file("file", content("file")), &options).await;
    for folder in [worker.stopped().await, master.stopped().await] {
        let node = Node::up(&folder, &[]).await;
        let read_bytes = || {
            let io = std::fs::read_to_string(format!("/proc/{}/io", node.pid())).unwrap();
            io.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap()
        };
        let before = read_bytes();
        collect_garbage(&node).await;
        assert!(read_bytes() - before < 12 << 20, "the leaves have 24 MiB");
    }
}

#[tokio::test]
async fn the_refs_of_a_deep_and_wide_dag_are_listed_in_order() {
    let shared = node(Vec::new(), "shared");
    let mut blocks = vec![shared.clone()];
    for level in 0..36 {
        let last = node(Vec::new(), &level.to_string());
        blocks.insert(
            0,
            node([vec![blocks[0].0], vec![shared.0; 30_000], vec![last.0]].concat(), ""),
        );
        blocks.push(last);
    }
    let place = Place::new();
    let node = place.node("n", &[]).await;
    node.says(&["dag", "import", text(&place.file("car", car_of(&blocks)))]).await;
    let cids = Vec::from_iter(blocks.iter().map(|it| it.0.to_string()));
    let listed = node.says(&["refs", "--recursive", "--unique", &cids[0]]).await;
    assert_eq!(
        Vec::from_iter(listed.split_whitespace().filter(|it| it.starts_with("baf"))),
        cids[1..]
    );
}
