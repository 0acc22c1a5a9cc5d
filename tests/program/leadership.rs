//! Who leads, who is where in the log, what stands there; and a master whose disk is gone.

use serde_json::Value;

use super::harness::{Node, Place, eventually, spawn_kit, voters};

/// Three masters that all vote.
pub async fn masters(place: &Place) -> [Node; 3] {
    let first = place.master("m1").await;
    let second = place.member("m2", &first, "master").await;
    let third = place.member("m3", &first, "master").await;
    first.until(&["node", "ls"], |list| voters(list) == 3).await;
    [first, second, third]
}

#[tokio::test]
async fn the_leadership_goes_where_it_is_sent_and_the_log_can_be_read() {
    let place = Place::new();
    let [first, second, third] = masters(&place).await;
    let before = first.json(&["cluster", "leader", "show"]).await;
    let to = if before["name"] == "m2" { "m3" } else { "m2" };
    // Asked through another node, it is answered once the new one leads.
    let moved = third.json(&["cluster", "leader", "transfer", to]).await;
    assert_eq!(moved["name"], to, "{moved}");
    assert!(moved["term"].as_u64() > before["term"].as_u64(), "{before} {moved}");
    for node in [&first, &second, &third] {
        assert_eq!(node.json(&["cluster", "leader", "show"]).await["name"], to);
    }
    // Without a name the leader chooses, and another one leads.
    let chosen = second.json(&["cluster", "leader", "transfer"]).await;
    assert_ne!(chosen["name"], to, "{chosen}");
    let worker = place.worker("w", &first).await;
    first.run(&["cluster", "leader", "transfer", "w"]).await.refused(
        8,
        "E_CONFLICT",
        &["is not a voter"],
    );
    worker.run(&["cluster", "leader", "transfer", "m1"]).await.refused(
        6,
        "E_NOT_PERMITTED",
        &["worker"],
    );

    let file = place.file("note", "a note");
    let cid = first.says(&["-q", "add", "--replicas", "1", file.to_str().unwrap()]).await;
    let has_all = |peers: &Value| {
        let items = peers["items"].as_array().unwrap();
        items.len() == 3 && items.iter().all(|peer| peer["behind"] == 0 && peer["raft"] == "voter")
    };
    let peers = first.until(&["cluster", "raft", "peers"], has_all).await;
    let log = first.json(&["cluster", "raft", "log", "--limit", "50"]).await;
    let entries = log.as_array().unwrap();
    let claimed = format!("the cluster claims {}", cid.trim());
    let entry = entries.iter().find(|entry| entry["commands"].to_string().contains(&claimed));
    assert_eq!(entry.unwrap_or_else(|| panic!("{log}"))["committed"], true);
    let taken = first.json(&["cluster", "raft", "snapshot"]).await;
    assert!(taken["index"].as_u64() >= entry.unwrap()["index"].as_u64(), "{taken} {peers}");
    assert!(taken["size_bytes"].as_u64() > Some(0), "{taken}");
}

#[tokio::test]
async fn a_master_whose_disk_is_gone_is_taken_out_and_made_anew() {
    let place = Place::new();
    let [first, second, third] = masters(&place).await;
    let folder = third.folder.clone();
    third.kill().await;
    std::fs::remove_dir_all(&folder).unwrap();
    first.says(&["node", "rm", "m3", "--yes"]).await;
    let again = place.member("m3", &first, "master").await;
    let list = first.until(&["node", "ls"], |list| voters(list) == 3).await;
    assert_eq!(list.as_array().unwrap().len(), 3, "{list}");
    // It counts: another one may go.
    second.kill().await;
    again.works("written by two of three").await;
}

#[tokio::test]
async fn a_stuck_promotion_is_named_until_it_can_finish() {
    let place = Place::new();
    let master = place.master("m1").await;
    let _second = place.member("m2", &master, "master").await;
    let worker = place.worker("w", &master).await;
    master.until(&["node", "ls"], |list| voters(list) == 2).await;
    // The worker cannot store its new role, as on a full disk.
    let obstacle = worker.folder.join("role.tmp");
    assert!(eventually(async || std::fs::create_dir(&obstacle).is_ok()).await);
    let log = place.path("promote.log");
    let mut promote = spawn_kit(&master.folder, &["--yes", "node", "promote", "w"]);
    promote.stdout(std::process::Stdio::null()).stderr(std::fs::File::create(&log).unwrap());
    let mut promote = promote.spawn().unwrap();
    master.until(&["node", "show", "w"], |it| it["raft"] == "learner").await;

    let refused = master.run(&["--yes", "node", "demote", "m2"]).await;
    assert!(refused.stderr.contains("(w) is a master that does not vote yet"), "{refused:?}");
    let said = || std::fs::read_to_string(&log).unwrap();
    assert!(eventually(async || said().contains("its disk may be full")).await, "{}", said());
    std::fs::remove_dir(&obstacle).unwrap();
    master.until(&["node", "ls"], |list| voters(list) == 3).await;
    assert!(promote.wait().await.unwrap().success(), "{}", said());
}
