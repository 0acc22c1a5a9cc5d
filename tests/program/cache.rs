//! The cache as users see it, in the smallest cluster that has a use for it and on a node alone.

use serde_json::{Value, json};

use super::harness::{Node, Place, add, http_get};

const MIB: usize = 1 << 20;
const STATS: &[&str] = &["cache", "stats"];

/// So many blocks of text, all different.
fn text(blocks: usize) -> String {
    (0..blocks).map(|n| format!("{n:07}\n").repeat(MIB / 8)).collect()
}

/// A master that holds a file, a leecher, and the file's CID.
async fn pair(place: &Place, content: &str) -> (Node, Node, String) {
    let master = place.master("m").await;
    let leecher = place.member("l", &master, "leecher").await;
    let cid = add(&master, &place.file("file", content), &["--replicas", "1"]).await;
    (master, leecher, cid)
}

/// The blocks that a `cat` takes from store, memory, disk, members and remote.
pub async fn touched(node: &Node, args: &[&str], content: &str) -> [u64; 5] {
    let ended = node.run(&[&["--output", "json", "cat", "--stats"], args].concat()).await;
    assert!(ended.status.success() && ended.stdout == content, "{}", ended.stderr);
    let figures: Value = serde_json::from_str(&ended.stderr).unwrap();
    ["store", "memory", "disk", "members", "remote"]
        .map(|from| figures[from]["blocks"].as_u64().unwrap())
}

/// Blocks in memory and on disk, once none waits.
async fn held(node: &Node) -> [u64; 2] {
    let stats = node.until(STATS, |stats| stats["unwritten_blocks"] == 0).await;
    [0, 1].map(|tier| stats["tiers"][tier]["held"]["blocks"].as_u64().unwrap())
}

#[tokio::test]
async fn a_read_takes_what_it_needs_from_the_nearest_tier_even_after_a_kill() {
    let (place, content) = (Place::new(), text(4));
    let (master, leecher, cid) = pair(&place, &content).await;
    let range = [&cid, "--offset", "2MiB", "--length", "16B"];
    assert_eq!(touched(&leecher, &range, &content[2 * MIB..][..16]).await, [0, 0, 0, 2, 0]);
    assert_eq!(touched(&leecher, &[&cid], &content).await, [0, 2, 0, 3, 0]);
    assert_eq!(touched(&leecher, &[&cid], &content).await, [0, 5, 0, 0, 0]);
    assert_eq!(held(&leecher).await, [5, 5]);
    let token = std::fs::read_to_string(leecher.folder.join("api.token")).unwrap();
    let (_, metrics) = http_get(&leecher, "/metrics", Some(token.trim())).await;
    for line in ["hits_total{tier=\"memory\"} 7\n", "misses_total{tier=\"disk\"} 5\n"] {
        assert!(metrics.contains(line), "{line} is not in {metrics}");
    }
    master.kill().await;
    let leecher = Node::up(&leecher.folder_after_kill().await, &[]).await;
    assert_eq!(touched(&leecher, &[&cid], &content).await, [0, 0, 5, 0, 0]);
}

#[tokio::test]
async fn content_is_warmed_moved_and_evicted() {
    let (place, content) = (Place::new(), text(3));
    let (master, leecher, cid) = pair(&place, &content).await;
    let leecher = Node::up(&leecher.stopped().await, &[("IPFS_KIT_CACHE_MAX", "4MiB")]).await;
    leecher.until(&["cache", "warm", &cid], |_| true).await;
    for (args, blocks, after) in [
        (&["warm", &cid][..], 4, [0, 4]),
        (&["move", &cid, "--to", "memory"], 4, [4, 0]),
        (&["move", &cid, "--to", "disk"], 4, [0, 4]),
        (&["warm", &cid, "--to", "memory"], 4, [4, 4]),
        (&["evict", "--all", "--tier", "memory"], 4, [0, 4]),
        (&["evict", &cid], 4, [0, 0]),
        (&["evict", &cid], 0, [0, 0]),
    ] {
        assert_eq!(leecher.json(&[&["cache"], args].concat()).await["blocks"], blocks, "{args:?}");
        assert_eq!(held(&leecher).await, after, "{args:?}");
    }
    let large = add(&master, &place.file("large", text(5)), &["--replicas", "1"]).await;
    let to_memory = ["cache", "move", &large, "--to", "memory"];
    leecher.run(&to_memory).await.refused(3, "E_NOT_FOUND", &["ipfs-kit cache warm"]);
    leecher.says(&["cache", "warm", &large]).await;
    leecher.run(&to_memory).await.refused(1, "E_FULL", &["cache.max"]);
    let listed = leecher.json(&["cache", "ls", "--tier", "disk"]).await;
    assert_eq!(listed.as_array().unwrap().len(), 6, "the source stays: {listed}");
}

#[tokio::test]
async fn what_is_pinned_after_it_was_cached_does_not_depend_on_the_cache() {
    let (place, content) = (Place::new(), text(2));
    let master = place.master("m").await;
    let cid = add(&master, &place.file("file", &content), &["--replicas", "1"]).await;
    let worker = place.worker("w", &master).await;
    worker.until(&["cache", "warm", &cid], |_| true).await;
    master.says(&["pin", "add", &cid, "--replicas", "2", "--wait"]).await;
    master.kill().await;
    assert_eq!(worker.json(&["cache", "evict", &cid]).await["blocks"], 3);
    assert_eq!(touched(&worker, &[&cid], &content).await, [3, 0, 0, 0, 0]);
}

#[tokio::test]
async fn the_next_range_of_a_file_is_there_before_it_is_asked_for() {
    let (place, content) = (Place::new(), text(3));
    let (_master, leecher, cid) = pair(&place, &content).await;
    for offset in ["0B", "1MiB"] {
        leecher.says(&["cat", &cid, "--offset", offset, "--length", "1MiB"]).await;
    }
    leecher.until(STATS, |stats| stats["prefetch"][0]["prefetched_bytes"] == MIB).await;
    let last = touched(&leecher, &[&cid, "--offset", "2MiB"], &content[2 * MIB..]).await;
    assert_eq!(last, [0, 2, 0, 0, 0]);
    assert_eq!(leecher.json(STATS).await["prefetch"][0]["used_bytes"], MIB);
}

#[tokio::test]
async fn a_node_alone_caches_nothing_of_its_own() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let cid = add(&node, &place.file("file", "mine"), &["--replicas", "1"]).await;
    assert_eq!(node.json(&["cache", "warm", &cid]).await["blocks"], 0);
    assert_eq!(node.json(&["cache", "evict", "--all"]).await["blocks"], 0);
    assert_eq!(touched(&node, &[&cid], "mine").await, [1, 0, 0, 0, 0]);
    assert_eq!(node.json(&["cache", "ls"]).await, json!([]));
    assert!(node.says(STATS).await.contains("EVICTIONS"));
    node.run(&["call", "cache.evict", "{}"]).await.refused(2, "E_USAGE", &["cid or all"]);
}
