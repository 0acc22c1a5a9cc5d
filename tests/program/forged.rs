//! Somebody who can write to a node's disk changes blocks and the checksums beside them: nothing but a block's hash
//! tells.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::path::Path;

use ipfs_kit_content::cid::Cid;

use crate::alerts::{until_reported, watched_pair};
use crate::harness::{Node, Place, add, text};

/// What a record begins with, and where its parts are.
const MAGIC: &[u8] = b"rBLK";
const HEADER_BYTES: usize = 20;
/// Records start at multiples of this.
const RECORD_UNIT_BYTES: usize = 8;
/// Lines of a file that takes several blocks, all different, and a root that links to them.
const LARGE_LINES: usize = 500_000;

/// Turns every bit of a stored block round, and makes the checksums fit. In place, as on a disk under a node that runs.
fn forge(folder: &Path, cid: &str) {
    let key = cid.trim().parse::<Cid>().unwrap().hash().to_bytes();
    let mut forged = 0;
    for entry in std::fs::read_dir(folder.join("blocks")).unwrap() {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "seg") {
            continue;
        }
        let file = File::options().read(true).write(true).open(&path).unwrap();
        let mut bytes = std::fs::read(&path).unwrap();
        for start in (0..bytes.len()).step_by(RECORD_UNIT_BYTES) {
            let record = &mut bytes[start..];
            if !record.starts_with(MAGIC) || !record[HEADER_BYTES..].starts_with(&key) {
                continue;
            }
            let len = u32::from_le_bytes(record[4..8].try_into().unwrap()) as usize;
            let (head, data) =
                record[..HEADER_BYTES + key.len() + len].split_at_mut(HEADER_BYTES + key.len());
            data.iter_mut().for_each(|byte| *byte = !*byte);
            head[8..12].copy_from_slice(&crc32c::crc32c(data).to_le_bytes());
            let crc = crc32c::crc32c_append(crc32c::crc32c(&head[..16]), &key);
            head[16..20].copy_from_slice(&crc.to_le_bytes());
            file.write_all_at(head, start as u64).unwrap();
            file.write_all_at(data, (start + head.len()) as u64).unwrap();
            forged += 1;
        }
        file.sync_all().unwrap();
    }
    assert!(forged > 0, "{cid} is in no segment");
}

fn large() -> String {
    (0..LARGE_LINES).map(|line| format!("{line}\n")).collect()
}

/// What leads to a forged block fails, and leaves nothing behind that looks like the content.
async fn gives_out_nothing(place: &Place, node: &Node, root: &str, block: &str) {
    let (out, car) = (place.path("out"), place.path("out.car"));
    for args in [
        &["cat", root][..],
        &["get", root, "--to", text(&out)],
        &["dag", "export", root, "--to", text(&car)],
        &["block", "get", block],
    ] {
        let ended = node.run(args).await;
        ended.refused(3, "E_NOT_FOUND", &[block]);
    }
    assert!(!out.exists() && !car.exists());
}

#[tokio::test]
async fn what_somebody_wrote_into_a_block_is_never_given_out_as_its_content() {
    let place = Place::new();
    let mut node = place.node("n", &[]).await;
    let small = place.file("small", "the bytes that this CID means");
    let large_file = place.file("large", large());
    for stopped in [false, true] {
        let (root, tree) = (add(&node, &small, &[]).await, add(&node, &large_file, &[]).await);
        let links = node.json(&["dag", "get", &tree]).await["Links"].clone();
        let leaf = links[1]["Hash"]["/"].as_str().unwrap().to_owned();
        // What was read lately, and was right then, is no more trusted than what was not.
        for _ in 0..2 {
            assert_eq!(node.says(&["cat", &root]).await, "the bytes that this CID means");
            assert_eq!(node.says(&["cat", &tree]).await, large());
        }
        if stopped {
            let folder = node.stopped().await;
            forge(&folder, &root);
            forge(&folder, &leaf);
            node = Node::up(&folder, &[]).await;
        } else {
            forge(&node.folder, &root);
            forge(&node.folder, &leaf);
        }
        gives_out_nothing(&place, &node, &root, &root).await;
        gives_out_nothing(&place, &node, &tree, &leaf).await;
        let warned = |status: &serde_json::Value| {
            status["warnings"].to_string().contains("corrupt blocks: 2")
        };
        node.until(&["status"], warned).await;
        assert_eq!(node.json(&["store", "stat"]).await["damaged"], 2);
    }
    // What is known to be damaged stays known, until the files are added again.
    node.until(&["store", "gc"], |_| true).await;
    node.until(&["store", "stat"], |stat| stat["damaged"] == 2).await;
    assert_eq!(add(&node, &small, &[]).await.len(), 59);
    add(&node, &large_file, &[]).await;
    assert_eq!(node.json(&["store", "stat"]).await["damaged"], 0);
    assert_eq!(node.json(&["store", "verify"]).await, serde_json::json!([]));
}

/// A root that is damaged names its parts no more. They are all that is left of the file.
#[tokio::test]
async fn what_only_a_damaged_block_links_to_is_not_collected() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let large = place.file("large", large());
    let root = add(&node, &large, &[]).await;
    let blocks = node.json(&["store", "stat"]).await["blocks"].as_u64().unwrap();
    forge(&node.folder, &root);
    for _ in 0..2 {
        let gc = node.run(&["--output", "json", "store", "gc"]).await;
        assert_eq!(gc.status.code(), Some(4), "{gc:?}");
        assert!(gc.stdout.contains(&root) && gc.stderr.contains("nothing was deleted"), "{gc:?}");
    }
    assert_eq!(node.json(&["store", "stat"]).await["blocks"], blocks - 1);
    let doctor = node.run(&["--output", "json", "doctor"]).await.stdout;
    assert!(doctor.contains("keeps failing") && doctor.contains("unavailable pins: 1"), "{doctor}");
    node.says(&["pin", "rm", &root]).await;
    node.says(&["store", "gc"]).await;
    assert_eq!(node.json(&["store", "stat"]).await["blocks"], 0);
    assert!(!node.json(&["status"]).await.to_string().contains("keeps failing"));
}

/// Damage starts a collection of the node's own at any moment.
#[tokio::test]
async fn collections_and_removals_wait_for_each_other() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let client = async |n: usize| {
        for round in 0..5 {
            let name = format!("{n}-{round}");
            let root = add(&node, &place.file(&name, &name), &[]).await;
            node.run(&["block", "rm", &root]).await.refused(8, "E_CONFLICT", &[]);
            node.says(&["pin", "rm", &root]).await;
            node.says(&["store", "gc"]).await;
        }
    };
    futures_util::future::join_all((0..8).map(client)).await;
}

#[tokio::test]
async fn a_standalone_node_counts_the_mutable_files_that_it_finds_incomplete() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let file = place.file("file", "the only copy");
    let block = add(&node, &file, &[]).await;
    node.says(&["files", "cp", &format!("/ipfs/{block}"), "/file"]).await;
    node.says(&["pin", "rm", &block]).await;
    forge(&node.folder, &block);
    assert!(!node.run(&["files", "read", "/file"]).await.status.success());
    node.until(&["status"], |it| it["pins"]["unavailable_files"]["count"] == 1).await;
    node.says(&["files", "mkdir", "/edited"]).await;
    assert_eq!(node.json(&["status"]).await["pins"]["unavailable_files"]["count"], 1);
    let node = Node::up(&node.folder_after_kill().await, &[]).await;
    node.says(&["files", "mkdir", "/restarted"]).await;
    assert_eq!(node.json(&["status"]).await["pins"]["unavailable_files"]["count"], 1);
    add(&node, &file, &[]).await;
    assert_eq!(node.json(&["status"]).await["pins"]["unavailable_files"]["count"], 0);
}

#[tokio::test]
async fn garbage_collection_that_keeps_failing_is_reported_on_other_members() {
    let place = Place::new();
    let (master, worker) = watched_pair(&place).await;
    let root = add(&worker, &place.file("large", large()), &["--on", "w"]).await;
    forge(&worker.folder, &root);
    for _ in 0..2 {
        worker.until(&["store", "gc"], |report| report["held_up"] == true).await;
    }
    assert_eq!(until_reported(&master, "gc-failing", "a corrupt block hides").await["node"], 2);
}

#[tokio::test]
async fn a_forged_copy_convinces_no_member_and_is_replaced_by_a_good_one() {
    let place = Place::new();
    let master = place.master("m1").await;
    let worker = place.worker("w1", &master).await;
    let content = "one copy here, and later one there";
    let file = place.file("file", content);
    let root = add(&worker, &file, &["--replicas", "1"]).await;
    // Only the worker has it, and sends what its disk says.
    forge(&worker.folder, &root);
    let refused = master.run(&["cat", &root]).await;
    assert!(!refused.status.success() && refused.stdout.is_empty(), "{refused:?}");
    master.has_written("a member sent a wrong block").await;

    // A second copy is asked for. The worker has to show its own before that counts, and can't; then it gets a good one.
    let added = master.run(&["-q", "add", text(&file), "--replicas", "2"]).await;
    assert!(
        added.status.success() || added.stderr.contains("n2: it reported a replica"),
        "{added:?}"
    );
    master.until(&["pin", "status", &root], |pin| pin["status"] == "pinned").await;
    assert_eq!(worker.says(&["cat", &root]).await, content);

    // Nobody asks for it this time: the worker reads all that it has, and finds what is wrong. The master is down
    // until then, because its audit could come first.
    let (folder, of_master) = (worker.stopped().await, master.stopped().await);
    forge(&folder, &root);
    let worker = Node::up(&folder, &[("IPFS_KIT_STORAGE_SCRUB", "1s")]).await;
    worker.has_written("a stored block is damaged and counts as absent").await;
    let master = Node::up(&of_master, &[]).await;
    worker.until(&["store", "stat"], |stat| stat["damaged"] == 0 && stat["blocks"] == 1).await;
    master.stop().await;
    assert_eq!(worker.says(&["cat", &root]).await, content);
}
