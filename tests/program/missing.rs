//! Content that is lost is not taken for content that never existed, and the cluster says that it is lost.

use serde_json::{Value, json};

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
