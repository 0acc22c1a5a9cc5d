//! `cluster describe` on a running cluster.

use serde_json::{Value, json};

use super::harness::Place;

#[tokio::test]
async fn a_worker_describes_the_members_settings_and_pins() {
    let place = Place::new();
    let master = place.master("m").await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    master.says(&["cluster", "config", "set", "members.repair_grace", "7s"]).await;
    let options = ["--zone", "01", "--storage-max", "3GiB"];
    let worker = place.member_with("007", &master, "worker", &options).await;
    let has_reported =
        |file: &Value| ["capacity", "host"].iter().all(|it| file["members"][1][it].is_string());
    master.until(&["cluster", "describe"], has_reported).await;
    // The first two are between the same powers of two.
    for len in [600, 1_000, 5_000] {
        let path = place.file("file", vec![b'x'; len]);
        master.says(&["add", "--replicas", "1", path.to_str().unwrap()]).await;
    }

    let file = worker.json(&["cluster", "describe", "--bandwidth", "1GiB"]).await;
    let expected = json!({
        "name": "007",
        "role": "worker",
        "zone": "01",
        "host": file["members"][0]["host"],
        "weight": 3,
        "capacity": "3GiB",
        "bandwidth": "1GiB",
        "transfer.max": "0B",
        "transfer.repair_max": "0B",
    });
    assert_eq!(file["members"][1], expected);
    assert_eq!(file["members"][0]["role"], "master");
    assert_eq!(file["settings"]["members.repair_grace"], "7s");
    assert_eq!(file["settings"]["cluster.lease"], "10s");
    // The index may have pins of its own, which have more replicas.
    let mut groups = file["pins"].as_array().unwrap().clone();
    groups.retain(|group| group["replicas"] == 1);
    let small = json!({"count": 2, "size": "800B", "replicas": 1});
    assert_eq!(groups, [small, json!({"count": 1, "size": "5000B", "replicas": 1})]);

    let yaml = worker.says(&["cluster", "describe"]).await;
    assert!(yaml.contains(r#"  - {name: "007", role: "worker", zone: "01", "#), "{yaml}");
    assert!(yaml.contains(r#"bandwidth: "125000000B""#), "{yaml}");
}
