//! The sizes of pins, and pins that do not fit.

use serde_json::{Value, json};

use super::harness::{Node, Place, add, collect_garbage, http_post, text};

/// No two chunks are the same.
fn content(name: &str, kib: usize) -> String {
    (0..kib).map(|n| format!("{:1024}", format!("{name} {n}"))).collect()
}

async fn pin_by_cid(place: &Place, node: &Node, name: &str, kib: usize, stated: Value) -> String {
    let cid = add(node, &place.file(name, content(name, kib)), &["--pin=false"]).await;
    let request = json!({ "cid": cid, "replicas_max": 1, "size_bytes": stated });
    http_post(node, "/api/v1/call/pin.add", &request.to_string()).await;
    cid
}

async fn small_worker(place: &Place, name: &str, master: &Node, max: &str) -> Node {
    let folder = place.worker(name, master).await.stopped().await;
    Node::up(&folder, &[("IPFS_KIT_STORAGE_MAX", max)]).await
}

#[tokio::test]
async fn rebalancing_and_listings_go_by_measured_sizes() {
    let place = Place::new();
    let master = place.master("m").await;
    let _first = place.worker("a", &master).await;
    pin_by_cid(&place, &master, "unstated", 3000, Value::Null).await;
    pin_by_cid(&place, &master, "overstated", 3000, json!(1_u64 << 50)).await;
    pin_by_cid(&place, &master, "understated", 3000, json!(1)).await;
    pin_by_cid(&place, &master, "right", 3000, json!(3000 << 10)).await;
    let is_measured = |pin: &Value| pin["size_bytes"] == 3000 << 10;
    let measured =
        |pins: &Value| pins.as_array().unwrap().iter().filter(|it| is_measured(it)).count();
    master.until(&["pin", "ls"], |pins| measured(pins) == 3).await;
    let _second = place.worker("b", &master).await;
    let moves_half = |plan: &Value| plan["total"]["bytes"].as_u64().unwrap() / 100_000 == 61;
    master
        .until(&["cluster", "rebalance", "plan"], |plan| {
            plan["unsized_pins"] == 0 && moves_half(plan)
        })
        .await;
}

#[tokio::test]
async fn a_pin_that_does_not_fit_leaves_no_partial_replica() {
    let place = Place::new();
    let master = place.master("m").await;
    master.says(&["node", "cordon", "m"]).await;
    let worker = small_worker(&place, "w", &master, "40MiB").await;
    let large = pin_by_cid(&place, &master, "large", 60 << 10, Value::Null).await;
    master.until(&["pin", "status", &large], |pin| pin["status"] == "failed").await;
    worker.until(&["store", "stat"], |stat| stat["used_bytes"].as_u64() < Some(1 << 20)).await;
    add(&master, &place.file("next", content("next", 20 << 10)), &[]).await;

    master.says(&["pin", "recover", &large]).await;
    master.until(&["pin", "status", &large], |pin| pin.to_string().contains("retry needs")).await;
    let _worker = Node::up(&worker.folder_after_kill().await, &[]).await;
    master.says(&["pin", "recover", &large]).await;
    master.until(&["pin", "status", &large], |pin| pin["status"] == "pinned").await;
}

/// Its blocks may exist nowhere else.
#[tokio::test]
async fn a_replica_that_was_complete_is_kept_when_its_repair_does_not_fit() {
    let place = Place::new();
    let master = place.master("m").await;
    master.says(&["node", "cordon", "m"]).await;
    let worker = place.worker("w", &master).await;
    let root = pin_by_cid(&place, &master, "file", 8 << 10, Value::Null).await;
    master.until(&["pin", "status", &root], |pin| pin["status"] == "pinned").await;
    let folder = worker.stopped().await;
    for file in std::fs::read_dir(folder.join("blocks")).unwrap().map(|it| it.unwrap().path()) {
        if text(&file).ends_with(".seg") {
            let mut bytes = std::fs::read(&file).unwrap();
            bytes[2_500_000] ^= 1;
            std::fs::write(file, bytes).unwrap();
        }
    }
    let worker = Node::up(&folder, &[("IPFS_KIT_STORAGE_MAX", "4MiB")]).await;
    worker.says(&["cat", &root]).await;
    master.until(&["pin", "status", &root], |pin| pin.to_string().contains("storage.max")).await;
    collect_garbage(&worker).await;
    assert!(worker.json(&["store", "stat"]).await["blocks"].as_u64() >= Some(8));
}
