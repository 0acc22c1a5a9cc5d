//! Content that is lost is not taken for content that never existed, and the cluster says that it is lost.

use ipfs_kit_api_testkit::http_client;
use serde_json::{Value, json};

use super::alerts::{until_reported, watched_pair};
use super::harness::{Node, Place, http_get};

async fn error_of(node: &Node, args: &[&str]) -> Value {
    let ended = node.run(&[&["--output", "json"], args].concat()).await;
    let error = &serde_json::from_str::<Value>(&ended.stderr).unwrap()["error"];
    json!([ended.status.code(), error["code"], error["reason"]])
}

#[tokio::test]
async fn a_missing_block_and_a_missing_name_have_one_code_and_two_reasons() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    std::fs::create_dir(place.path("tree")).unwrap();
    place.file("tree/a", "stored");
    place.file("elsewhere", "stored nowhere");
    let root = worker.says(&["-q", "add", "tree", "--replicas", "1"]).await;
    let absent = worker.says(&["-q", "add", "--only-hash", "elsewhere"]).await;
    let token = std::fs::read_to_string(place.path("w/api.token")).unwrap();
    let paths =
        [(format!("{}/b", root.trim()), "no_such_path"), (absent.trim().into(), "missing_block")];
    for (path, reason) in paths {
        // The last one is forwarded to the leader.
        for verb in [&["cat"][..], &["ls"], &["dag", "get"], &["task", "run", "noop", "--each"]] {
            let error = error_of(&worker, &[verb, &[&path]].concat()).await;
            assert_eq!(error, json!([3, "E_NOT_FOUND", reason]), "{verb:?}");
        }
        let (status, body) =
            http_get(&worker, &format!("/api/v1/cat?path={path}"), Some(token.trim())).await;
        assert!(status == 404 && body.contains(&format!("\"reason\":\"{reason}\"")), "{body}");
    }
}

#[tokio::test]
async fn status_and_doctor_show_unavailable_and_under_replicated_pins_first() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let leecher = place.member("l", &master, "leecher").await;
    place.file("one", "one replica");
    place.file("two", "two replicas");
    worker.says(&["add", "one", "--replicas", "1", "--on", "w"]).await;
    worker.says(&["add", "two", "--replicas", "2"]).await;
    let healthy =
        leecher.until(&["status"], |status| status["pins"]["by_status"]["pinned"] == 2).await;
    assert_eq!(healthy["warnings"], json!([]));

    worker.kill().await;
    for is_removed in [false, true] {
        if is_removed {
            master.says(&["--yes", "node", "rm", "w"]).await;
        }
        for node in [&master, &leecher] {
            let is_told =
                |it: &Value| it["pins"]["unavailable"] == 1 && it["pins"]["under_replicated"] == 1;
            let status = node.until(&["status"], is_told).await;
            assert!(status["warnings"][0].as_str().unwrap().starts_with("unavailable pins: 1"));
        }
    }
    let doctor = master.run(&["--output", "json", "doctor"]).await;
    let first = &serde_json::from_str::<Value>(&doctor.stdout).unwrap()[0];
    assert_eq!(
        json!([doctor.status.code(), first["check"], first["status"]]),
        json!([1, "pins", "fail"])
    );
}

#[tokio::test]
async fn mutable_files_whose_holders_were_removed_are_critical() {
    let place = Place::new();
    let (master, worker) = watched_pair(&place).await;
    worker.says(&["files", "mkdir", "/precious"]).await;
    worker.kill().await;
    master.says(&["--yes", "node", "rm", "w"]).await;
    let alert = until_reported(&master, "files-unavailable", "mutable files of the cluster").await;
    assert_eq!(alert["severity"], "critical");
    master.until(&["call", "cluster.overview"], |it| it["health"]["level"] == "critical").await;
    assert_eq!(master.run(&["doctor"]).await.status.code(), Some(1));
    let token = std::fs::read_to_string(place.path("m/metrics.token")).unwrap();
    let (_, metrics) = http_get(&master, "/metrics", Some(token.trim())).await;
    assert!(metrics.contains("ipfs_kit_unavailable{kind=\"files\"} 1"), "{metrics}");
}

#[tokio::test]
async fn a_pin_without_a_complete_replica_is_not_listed_as_pinned() {
    let place = Place::new();
    let folder = place.master("m").await.stopped().await;
    let master = Node::up(&folder, &[("IPFS_KIT_KUBO_LISTEN", "127.0.0.1:0")]).await;
    let worker = place.worker("w", &master).await;
    let add = async |node: &Node, name: &str, option: &str| {
        place.file(name, name);
        node.says(&["-q", "add", name, option]).await.trim().to_owned()
    };
    let kept = add(&master, "kept", "--replicas=2").await;
    let lost = add(&worker, "lost", "--replicas=1").await;
    let absent = add(&master, "absent", "--only-hash").await;
    master.says(&["pin", "add", &absent]).await;
    worker.kill().await;
    master.says(&["--yes", "node", "rm", "w"]).await;

    let address = std::fs::read_to_string(folder.join("kubo.addr")).unwrap();
    let list = async |query: &str| {
        let url = format!("http://{}/api/v0/pin/ls?type=recursive{query}", address.trim());
        http_client().build().unwrap().post(url).send().await.unwrap().text().await.unwrap()
    };
    for (cid, is_pinned) in [(&kept, true), (&lost, false), (&absent, false)] {
        assert_eq!(list("").await.contains(cid), is_pinned, "{cid}");
        assert_eq!(list(&format!("&arg={cid}")).await.contains("is not pinned"), !is_pinned);
    }
    assert!(master.says(&["pin", "ls", "--name=lost"]).await.contains("unavailable"));
    assert_eq!(master.json(&["pin", "status", &lost]).await["unavailable"], true);
}
