//! The way back: from a backup into new nodes, and on what is left when most masters are gone.

use std::path::Path;
use std::time::Duration;

use ipfs_kit_core::id::PeerKey;
use ipfs_kit_launcher::{INIT, member_options};
use ipfs_kit_store::folder::VOLUME_FILE;
use ipfs_kit_store::raft_log::{RaftLog, RaftLogOptions};
use ipfs_kit_store::wal::WalOptions;
use serde_json::Value;

use super::harness::{
    Node, Place, collect_garbage, command, free_address, kit, spawn_kit, to_its_end, up_ends,
};
use super::leadership::masters;
use super::unattended::keep_only_identity;

async fn add(node: &Node, place: &Place, name: &str, options: &[&str]) -> String {
    let file = place.file(name, format!("content of {name}"));
    let add = [&["-q", "add"], options, &[file.to_str().unwrap()]].concat();
    node.says(&add).await.trim().to_owned()
}

/// Makes a folder the first master of a new cluster.
pub async fn found(folder: &Path) {
    let addr = free_address();
    let init = [&["--name", "new"], &member_options("master", &addr, None)[..]].concat();
    let made = kit(folder, &INIT, &init).await;
    assert!(made.status.success(), "{made:?}");
}

/// Begins a command again and again and kills it a little later each time.
async fn kill_at_many_points(folder: &Path, args: &[&str]) {
    for at_ms in (0..60).step_by(3) {
        let mut child =
            spawn_kit(folder, args).stdout(std::process::Stdio::null()).spawn().unwrap();
        // It is the moment that is tried here, and any is right.
        tokio::time::sleep(Duration::from_millis(at_ms)).await;
        child.kill().await.unwrap();
    }
}

#[tokio::test]
async fn a_backup_brings_claims_and_settings_into_a_new_cluster() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let leecher = place.member("l", &master, "leecher").await;
    let kept = add(&worker, &place, "kept", &["--replicas", "2", "--meta", "of=summer"]).await;
    let lent = add(&leecher, &place, "lent", &["--replicas", "1", "--expire", "30d"]).await;
    master.says(&["cluster", "limits", "set", "--replicas", "2"]).await;
    let before = master.json(&["pin", "status", &lent]).await;

    let file = place.path("cluster.backup");
    let file = file.to_str().unwrap();
    let said = master.says(&["cluster", "backup", file]).await;
    for part in ["does not include content", "w ", "worker"] {
        assert!(said.contains(part), "{part:?} is not in {said}");
    }
    master.run(&["cluster", "backup", file]).await.refused(8, "E_DESTINATION", &["cluster.backup"]);
    worker.run(&["cluster", "backup", "other"]).await.refused(6, "E_NOT_PERMITTED", &["masters"]);
    let bytes = std::fs::read(file).unwrap();
    let token = master.token(&[]).await;
    assert!(!String::from_utf8_lossy(&bytes).contains(&token));
    // A cluster that is in use is not replaced.
    let folder = master.stopped().await;
    let restore = ["cluster", "restore", file];
    let other = place.master("other").await;
    add(&other, &place, "others", &["--replicas", "1"]).await;
    let other = other.stopped().await;
    kit(&other, &restore, &[]).await.refused(8, "E_CONFLICT", &["is in use", "init --role master"]);
    drop((folder, worker, leecher));

    let folder = place.path("new");
    kit(&folder, &restore, &[]).await.refused(3, "E_NOT_FOUND", &["not initialised"]);
    found(&folder).await;
    let mut wrong = bytes.clone();
    wrong[bytes.len() / 2] ^= 1;
    let damaged = place.file("damaged", wrong);
    let ended = kit(&folder, &["cluster", "restore", damaged.to_str().unwrap()], &[]).await;
    ended.refused(9, "E_CORRUPT", &["checksum"]);
    kill_at_many_points(&folder, &restore).await;
    let restored = kit(&folder, &restore, &[]).await;
    assert!(restored.status.success(), "{restored:?}");
    for part in ["2 pins", "w (worker)", "l (leecher)", "users of n3", "content"] {
        assert!(restored.stdout.contains(part), "{part:?} is not in {restored:?}");
    }

    let first = Node::up(&folder, &[]).await;
    let second = place.member("new2", &first, "master").await;
    let third = place.member("new3", &first, "master").await;
    let pin = third.until(&["pin", "status", &kept], |pin| pin["cid"].is_string()).await;
    assert_eq!((&pin["name"], &pin["metadata"]["of"]), (&"kept".into(), &"summer".into()), "{pin}");
    assert_eq!((&pin["replicas_max"], &pin["replicas_live"]), (&2.into(), &0.into()), "{pin}");
    let pin = second.json(&["pin", "status", &lent]).await;
    for field in ["expires_ms", "created_ms", "replicas_max"] {
        assert_eq!(pin[field], before[field], "{field}: {pin}");
    }
    assert_eq!(pin["claims"][0]["owner"], before["claims"][0]["owner"], "{pin}");
    assert_eq!(second.json(&["cluster", "limits"]).await["replicas_max"], 2);
    // Content that comes back finds its pin.
    assert_eq!(add(&second, &place, "kept", &["--replicas", "2"]).await, kept);
    third.until(&["pin", "status", &kept], |pin| pin["replicas_live"] == 2).await;
}

/// One of three masters is left.
#[tokio::test]
async fn one_master_goes_on_and_the_workers_follow_with_what_they_hold() {
    let place = Place::new();
    let [first, second, third] = masters(&place).await;
    let worker = place.worker("w", &first).await;
    // One that once was a master has a log of its own.
    let former = place.member("former", &first, "master").await;
    first.until(&["node", "show", "former"], |node| node["raft"] == "voter").await;
    first.says(&["node", "role", "former", "worker", "--yes"]).await;
    let on_both = ["--replicas", "2", "--on", "n4", "--on", "n5"];
    let cid = add(&third, &place, "kept", &on_both).await;
    third.until(&["pin", "status", &cid], |pin| pin["replicas_live"] == 2).await;

    third.run(&["cluster", "recover", "--yes"]).await.refused(8, "E_CONFLICT", &["in use"]);
    let left = third.stopped().await;
    let (first, second) = (first.folder_after_kill().await, second.folder_after_kill().await);
    let asked = kit(&left, &["cluster", "recover"], &[]).await;
    asked.refused(2, "E_USAGE", &["(m1)", "(m2)", "acknowledged later will be lost", "--yes"]);
    kit(&worker.folder, &["cluster", "rejoin", "--yes"], &[]).await.refused(
        8,
        "E_CONFLICT",
        &["in use"],
    );
    kill_at_many_points(&left, &["cluster", "recover", "--yes"]).await;
    let recovered = kit(&left, &["cluster", "recover", "--yes"], &[]).await;
    assert!(recovered.status.success(), "{recovered:?}");
    assert!(recovered.stdout.contains("is the only master"), "{recovered:?}");

    let master = Node::up(&left, &[]).await;
    let is_whole = |pin: &Value| pin["replicas_live"] == 2;
    master.until(&["pin", "status", &cid], is_whole).await;
    assert_eq!(master.says(&["cat", &cid]).await, "content of kept");
    for (node, name) in [(&worker, "w"), (&former, "former")] {
        master.until(&["node", "show", name], |node| node["heard_ms_ago"].is_number()).await;
        assert_eq!(node.says(&["cat", &cid]).await, "content of kept");
    }
    let new = add(&worker, &place, "new", &["--replicas", "2"]).await;
    master.until(&["pin", "status", &new], is_whole).await;

    // Two of the three come back, and would be a majority.
    let (one, other) = tokio::join!(up_ends(&first, &[]), up_ends(&second, &[]));
    for ended in [one, other] {
        ended.refused(8, "E_CONFLICT", &["newer epoch", "cluster rejoin"]);
    }
    let rejoined = kit(&second, &["cluster", "rejoin", "--yes"], &[]).await;
    assert!(rejoined.status.success(), "{rejoined:?}");
    let second = Node::up(&second, &[]).await;
    second.until(&["status"], |status| status["role"] == "worker").await;
    master.says(&["node", "rm", "m1", "--yes"]).await;
    // A member that is lost is not away either.
    let is_up = |node: &Value| node["heard_ms_ago"].is_number() && node["away"] == false;
    master.until(&["node", "show", "m2"], is_up).await;
    master.says(&["node", "role", "m2", "master"]).await;
    master.says(&["node", "role", "former", "master"]).await;
    let votes = |list: &Value| {
        let list = list.as_array().unwrap();
        list.iter().filter(|node| node["raft"] == "voter").count() == 3
    };
    master.until(&["node", "ls"], votes).await;
    master.kill().await;
    assert_eq!(second.says(&["cat", &new]).await, "content of new");
    second.works("after another master was lost").await;
}

#[tokio::test]
async fn content_that_the_last_master_never_heard_of_is_pinned_again() {
    let place = Place::new();
    let [first, second, third] = masters(&place).await;
    let worker = place.worker("w", &first).await;
    let known = add(&worker, &place, "known", &["--replicas", "1"]).await;
    third.until(&["pin", "status", &known], |pin| pin["replicas_live"] == 1).await;
    let left = third.stopped().await;
    let late = add(&worker, &place, "late", &["--replicas", "1", "--on", "n4"]).await;
    first.kill().await;
    second.kill().await;

    let recovered = kit(&left, &["cluster", "recover", "--yes"], &[]).await;
    assert!(recovered.status.success(), "{recovered:?}");
    let master = Node::up(&left, &[]).await;
    let is_kept = |pin: &Value| pin["name"] == "recovered" && pin["replicas_live"] != 0;
    master.until(&["pin", "status", &late], is_kept).await;
    assert_eq!(master.says(&["cat", &late]).await, "content of late");
    assert_eq!(master.json(&["pin", "status", &known]).await["name"], "known");
}

#[tokio::test]
async fn a_worker_that_saw_the_recovered_master_demoted_rejoins_with_a_token() {
    let place = Place::new();
    let [first, second, third] = masters(&place).await;
    let worker = place.worker("w", &first).await;
    let on_worker = ["--replicas", "1", "--on", "n4"];
    let known = add(&third, &place, "known", &on_worker).await;
    let left = third.stopped().await;
    first.says(&["--yes", "node", "role", "n3", "worker"]).await;
    let late = add(&worker, &place, "late", &on_worker).await;
    let folder = worker.stopped().await;
    drop((first, second));

    assert!(kit(&left, &["cluster", "recover", "--yes"], &[]).await.status.success());
    let master = Node::up(&left, &[]).await;
    let rejoined =
        kit(&folder, &["cluster", "rejoin", "--join", &master.token(&[]).await], &[]).await;
    assert!(rejoined.stdout.contains("w is n4"), "{rejoined:?}");
    let worker = Node::up(&folder, &[]).await;
    for (cid, name) in [(known, "known"), (late, "late")] {
        master.until(&["pin", "status", &cid], |pin| pin["replicas_live"] != 0).await;
        assert_eq!(master.says(&["cat", &cid]).await, format!("content of {name}"));
    }
    assert_key_alone_is_refused(&master, worker, &master.token(&[]).await).await;
}

/// Deletes the state of the newest member, and has it join again.
async fn assert_key_alone_is_refused(master: &Node, member: Node, token: &str) {
    let has_run =
        |it: &Value| it["members"].as_array().unwrap().last().unwrap()["host"].is_string();
    master.until(&["cluster", "describe"], has_run).await;
    let folder = member.stopped().await;
    keep_only_identity(&folder);
    assert!(kit(&folder, &["init", "--join", token], &[]).await.status.success());
    up_ends(&folder, &[]).await.refused(8, "E_IDENTITY", &["a member's key but not its state"]);
}

#[tokio::test]
async fn a_token_does_not_readmit_a_master_that_lost_its_log() {
    let place = Place::new();
    let [first, _second, third] = masters(&place).await;
    let token = std::fs::read_to_string(third.folder.with_extension("token")).unwrap();
    assert_key_alone_is_refused(&first, third, &token).await;
}

#[tokio::test]
async fn a_key_alone_is_refused_after_a_recovery() {
    let place = Place::new();
    let [first, second, third] = masters(&place).await;
    let worker = place.worker("w", &first).await;
    third.until(&["cluster", "describe"], |it| it["members"][3]["host"].is_string()).await;
    let (folder, left) = (worker.stopped().await, third.stopped().await);
    drop((first, second));
    assert!(kit(&left, &["cluster", "recover", "--yes"], &[]).await.status.success());
    let master = Node::up(&left, &[]).await;

    keep_only_identity(&folder);
    assert!(
        kit(&folder, &["init", "--join", &master.token(&[]).await], &[]).await.status.success()
    );
    up_ends(&folder, &[]).await.refused(8, "E_IDENTITY", &["a member's key but not its state"]);
}

#[tokio::test]
async fn a_volume_rejoins_although_its_key_was_used_without_it() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let cid = add(&worker, &place, "only", &["--replicas", "1", "--on", "w"]).await;
    let file = place.path("cluster.backup");
    master.says(&["cluster", "backup", file.to_str().unwrap()]).await;
    let (whole, stripped, new) = (worker.stopped().await, place.path("key"), place.path("new"));
    master.kill().await;
    assert!(
        std::process::Command::new("cp")
            .arg("-a")
            .args([&whole, &stripped])
            .status()
            .unwrap()
            .success()
    );
    keep_only_identity(&stripped);

    found(&new).await;
    assert!(kit(&new, &["cluster", "restore", file.to_str().unwrap()], &[]).await.status.success());
    let master = Node::up(&new, &[]).await;
    assert!(
        kit(&stripped, &["init", "--join", &master.token(&[]).await], &[]).await.status.success()
    );
    let empty = Node::up(&stripped, &[]).await;
    master.until(&["cluster", "describe"], |it| it["members"][1]["host"].is_string()).await;
    master.says(&["--yes", "node", "role", "w", "master"]).await;
    let mut early = command(&whole);
    early
        .args(["cluster", "rejoin", "--join", &master.token(&[]).await])
        .env("IPFS_KIT_LISTEN", free_address());
    let refused = to_its_end(early).await;
    assert!(
        !refused.status.success() && refused.stderr.contains("keep this volume"),
        "{refused:?}"
    );
    master.says(&["--yes", "node", "role", "w", "worker"]).await;
    let interim = add(&empty, &place, "interim", &["--replicas", "1", "--on", "w"]).await;
    empty.stopped().await;

    let rejoined =
        kit(&whole, &["cluster", "rejoin", "--join", &master.token(&[]).await], &[]).await;
    assert!(rejoined.status.success(), "{rejoined:?}");
    let key = master.json(&["node", "show", "w"]).await["peer"].as_str().unwrap().parse().unwrap();
    assert!(
        log_end(&whole, key) >= log_end(&stripped, key),
        "it could elect a log that lacks what its key acknowledged"
    );
    let _worker = Node::up(&whole, &[]).await;
    master.until(&["pin", "status", &cid], |pin| pin["replicas_live"] == 1).await;
    assert_eq!(master.says(&["cat", &cid]).await, "content of only");
    master.until(&["pin", "status", &interim], |pin| pin["replicas_live"] == 0).await;
    master.says(&["--yes", "node", "role", "w", "master"]).await;
}

#[tokio::test]
async fn a_volume_whose_name_is_taken_rejoins_under_a_configured_one() {
    let place = Place::new();
    let master = place.master("m").await;
    let cid = add(&master, &place, "only", &[]).await;
    let (file, new) = (place.path("cluster.backup"), place.path("new"));
    master.says(&["cluster", "backup", file.to_str().unwrap()]).await;
    let old = master.stopped().await;
    std::fs::write(old.join(VOLUME_FILE), "").unwrap();
    found(&new).await;
    assert!(kit(&new, &["config", "set", "name", "m"], &[]).await.status.success());
    assert!(kit(&new, &["cluster", "restore", file.to_str().unwrap()], &[]).await.status.success());
    let master = Node::up(&new, &[]).await;

    let rejoin = ["cluster", "rejoin", "--join", &master.token(&[]).await];
    assert!(kit(&old, &rejoin, &[]).await.stderr.contains("is taken by"));
    assert!(kit(&old, &["config", "set", "name", "old"], &[]).await.status.success());
    let rejoined = kit(&old, &rejoin, &[]).await;
    assert!(rejoined.status.success(), "{rejoined:?}");
    let _old = Node::up(&old, &[]).await;
    master.until(&["pin", "status", &cid], |pin| pin["replicas_live"] != 0).await;
}

#[tokio::test]
async fn a_replica_is_recovered_only_if_the_restored_claim_excludes_its_holder() {
    let place = Place::new();
    let master = place.master("m").await;
    let (lost, worker) = (place.worker("lost", &master).await, place.worker("w", &master).await);
    let cid = add(&lost, &place, "moved", &["--replicas", "1", "--on", "lost"]).await;
    master.says(&["node", "cordon", "w"]).await;
    let on_either = ["--replicas", "1", "--on", "lost", "--on", "w"];
    let allowed = add(&lost, &place, "allowed", &on_either).await;
    master.says(&["node", "uncordon", "w"]).await;
    let (file, new) = (place.path("cluster.backup"), place.path("new"));
    master.says(&["cluster", "backup", file.to_str().unwrap()]).await;
    for (cid, name) in [(&cid, "moved"), (&allowed, "allowed")] {
        master.says(&["pin", "rm", cid]).await;
        add(&worker, &place, name, &["--replicas", "1", "--on", "w"]).await;
    }
    let folder = worker.stopped().await;
    drop((lost, master));

    found(&new).await;
    assert!(kit(&new, &["cluster", "restore", file.to_str().unwrap()], &[]).await.status.success());
    let master = Node::up(&new, &[]).await;
    let rejoin = ["cluster", "rejoin", "--join", &master.token(&[]).await];
    assert!(kit(&folder, &rejoin, &[]).await.status.success());
    let worker = Node::up(&folder, &[]).await;
    let pin = master.until(&["pin", "status", &cid], |pin| pin["replicas_live"] != 0).await;
    assert_eq!(pin["claims"][1]["name"], "recovered");
    // Both roots were offered in one batch.
    let pin = master.json(&["pin", "status", &allowed]).await;
    assert_eq!(pin["claims"].as_array().unwrap().len(), 1, "{pin}");
    collect_garbage(&worker).await;
    assert_eq!(master.says(&["cat", &allowed]).await, "content of allowed");
}

/// The term and index at which a stopped node's log of a later epoch ends, or did before it was erased.
fn log_end(folder: &Path, key: PeerKey) -> Option<(u64, u64)> {
    let mut names =
        std::fs::read_dir(folder).unwrap().map(|it| it.unwrap().file_name().into_string().unwrap());
    let dir = names.find(|it| it.starts_with("raft-") && folder.join(it).is_dir())?;
    let wal = WalOptions {
        identity: key.0[..16].try_into().unwrap(),
        segment_bytes: 64 << 20,
        max_batch_bytes: 128 << 20,
    };
    let disk = ipfs_kit_engine::real_disk(folder).unwrap();
    let log =
        RaftLog::open(disk, &format!("{dir}/log"), RaftLogOptions { wal, cache_bytes: 0 }).unwrap();
    let last = log.term(log.last_index()).ok().map(|term| (term, log.last_index()));
    last.max(log.erased().map(|it| (it.term, it.index)))
}

#[tokio::test]
async fn a_backup_does_not_replace_what_was_claimed_since() {
    let place = Place::new();
    let master = place.master("m").await;
    let cid = add(&master, &place, "kept", &["--expire", "1h"]).await;
    let file = place.path("cluster.backup");
    master.says(&["cluster", "backup", file.to_str().unwrap()]).await;
    master.says(&["pin", "add", &cid, "--name", "for ever"]).await;
    let ended =
        kit(&master.stopped().await, &["cluster", "restore", file.to_str().unwrap()], &[]).await;
    ended.refused(8, "E_CONFLICT", &["is in use"]);
}

#[tokio::test]
async fn workers_rejoin_a_restored_cluster_and_nothing_is_copied() {
    let place = Place::new();
    let master = place.master("m").await;
    let mut workers = Vec::new();
    for name in ["w1", "w2", "w3"] {
        workers.push(place.worker(name, &master).await);
    }
    let mut pins = vec![add(&master, &place, "bound", &["--replicas", "1", "--on", "w3"]).await];
    for name in ["a", "b", "c", "d"] {
        pins.push(add(&master, &place, name, &["--replicas", "2"]).await);
    }
    let holders = |pin: &Value| -> Vec<Value> {
        let replicas = pin["replicas"].as_array().into_iter().flatten();
        replicas.filter(|it| it["state"] == "pinned").map(|it| it["node"].clone()).collect()
    };
    let mut before = Vec::new();
    for cid in &pins {
        let is_whole = |pin: &Value| pin["replicas_live"] == pin["replicas_max"];
        before.push(holders(&master.until(&["pin", "status", cid], is_whole).await));
    }
    assert_eq!(before[1].len(), 2);
    let file = place.path("cluster.backup");
    master.says(&["cluster", "backup", file.to_str().unwrap()]).await;
    let late = add(&master, &place, "late", &["--replicas", "1", "--on", "w1"]).await;
    let task = master.json(&["task", "run", "noop"]).await["id"].as_u64().unwrap();
    master.kill().await;

    let folder = place.path("new");
    found(&folder).await;
    let restored = kit(&folder, &["cluster", "restore", file.to_str().unwrap()], &[]).await;
    assert!(restored.stdout.contains("cluster rejoin --join"), "{restored:?}");
    let master = Node::up(&folder, &[]).await;
    let token_file = |name, token| format!("@{}", place.file(name, token).display());
    let token = token_file("token", master.token(&["--uses", "3"]).await);
    assert!(master.says(&["status"]).await.contains("have not rejoined"));
    let foreign = token_file("foreign.token", place.master("foreign").await.token(&[]).await);
    let mut rejoined = Vec::new();
    for worker in workers {
        let folder = worker.stopped().await;
        let refused = kit(&folder, &["cluster", "rejoin", "--join", &foreign], &[]).await;
        refused.refused(8, "E_CONFLICT", &["was not restored", "nothing was changed"]);
        kill_at_many_points(&folder, &["cluster", "rejoin", "--join", &token]).await;
        let ended = kit(&folder, &["cluster", "rejoin", "--join", &token], &[]).await;
        assert!(ended.status.success(), "{ended:?}");
        rejoined.push(Node::up(&folder, &[]).await);
    }
    for (cid, before) in pins.iter().zip(&before) {
        master.until(&["pin", "status", cid], |pin| holders(pin) == *before).await;
    }
    for node in rejoined.iter().chain([&master]) {
        let log = node.log();
        let of_pins = log.lines().filter(|line| pins.iter().any(|cid| line.contains(cid)));
        let mut held = of_pins.filter(|line| line.contains(" held "));
        assert!(held.all(|line| line.contains("blocks=0")), "{log}");
    }
    master.until(&["pin", "status", &late], |pin| pin["name"] == "recovered").await;
    assert_eq!(master.says(&["cat", &late]).await, "content of late");
    assert!(!master.says(&["status"]).await.contains("have not rejoined"));
    assert!(master.json(&["task", "run", "noop"]).await["id"].as_u64().unwrap() > task);
}

#[tokio::test]
async fn pins_that_were_extended_after_the_backup_outlast_their_former_expiry() {
    let place = Place::new();
    let master = place.master("m").await;
    let workers = [place.worker("w1", &master).await, place.worker("w2", &master).await];
    let changes = [
        ("--no-expire", true),
        ("--expire=2h", true),
        ("--no-expire --on=w2", true),
        ("--expire=30m", false),
        ("--meta=k=v", false),
        ("--on=w2", false),
    ];
    let mut pins = Vec::new();
    for (number, _) in changes.iter().enumerate() {
        pins.push(
            add(&master, &place, &number.to_string(), &["--expire=1h", "--replicas=1", "--on=w1"])
                .await,
        );
    }
    master.says(&["files", "mkdir", "/a"]).await;
    let file = place.path("cluster.backup");
    master.says(&["cluster", "backup", file.to_str().unwrap()]).await;
    for (cid, (change, _)) in pins.iter().zip(changes) {
        master.says(&[vec!["pin", "set", cid], change.split(' ').collect()].concat()).await;
        if change.contains("w2") {
            master.until(&["pin", "status", cid], |pin| pin["replicas"][0]["node"] == 3).await;
        }
    }
    let files = master.json(&["files", "stat", "/"]).await["cid"].as_str().unwrap().to_owned();
    master.says(&["pin", "add", &files, "--name=snapshot"]).await;
    // Its record follows the others.
    add(&master, &place, "last", &["--replicas=1", "--on=w1"]).await;
    master.kill().await;

    let folder = place.path("new");
    found(&folder).await;
    assert!(
        kit(&folder, &["cluster", "restore", file.to_str().unwrap()], &[]).await.status.success()
    );
    let (master, mut rejoined) = (Node::up(&folder, &[]).await, Vec::new());
    let reset = master.run(&["--yes", "files", "reset"]).await;
    assert!(reset.stderr.contains("have not rejoined may have the files"), "{reset:?}");
    for worker in workers {
        let (folder, token) = (worker.folder_after_kill().await, master.token(&[]).await);
        assert!(kit(&folder, &["cluster", "rejoin", "--join", &token], &[]).await.status.success());
        rejoined.push(Node::up(&folder, &[]).await);
    }
    for worker in &rejoined {
        worker.until(&["call", "node.unassigned"], |it| it["has_own_content"] == false).await;
    }
    for (cid, (change, is_recovered)) in pins.iter().zip(changes) {
        let pin = master.json(&["pin", "status", cid]).await;
        assert_eq!(pin["expires_ms"].is_null(), is_recovered, "{change}: {pin}");
    }
    let pin = master.json(&["pin", "set", &files, "--name=recovered", "--meta=k=v"]).await;
    assert_eq!((&pin["name"], &pin["metadata"]["k"]), (&"recovered".into(), &"v".into()));
}
