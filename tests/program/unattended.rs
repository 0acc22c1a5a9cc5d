//! `up --init`, configured by its environment alone, on volumes that get wiped and moved.

use std::fs;
use std::path::Path;

use serde_json::Value;

use crate::harness::{
    Node, Place, add, free_address, kit, line, mode_of, read, set_mode, text, voters,
};

/// Members whose names begin with `m` are masters, with `w` workers, and others leechers.
struct Fleet {
    place: Place,
    names: &'static [&'static str],
    addrs: Vec<String>,
}

impl Fleet {
    async fn new(names: &'static [&'static str]) -> Self {
        let place = Place::new();
        assert!(
            kit(&place.path("none"), &["cluster", "secret", "create", "workers", "masters"], &[])
                .await
                .status
                .success()
        );
        set_mode(&place.path("workers"), 0o440);
        Self { place, names, addrs: names.iter().map(|_| free_address()).collect() }
    }

    fn spawn(&self, at: usize, more: &[(&str, &str)]) -> Node {
        let (name, [workers, masters]) =
            (self.names[at], ["workers", "masters"].map(|it| self.place.path(it)));
        let count = self.names.iter().filter(|it| it.starts_with('m')).count();
        let (seeds, count) = (self.addrs[..count].join(","), count.to_string());
        let (role, masters) = match &name[..1] {
            "m" => ("master", text(&masters)),
            "w" => ("worker", ""),
            _ => ("leecher", ""),
        };
        let settings = [
            ("IPFS_KIT_NAME", name),
            ("IPFS_KIT_ROLE", role),
            ("IPFS_KIT_LISTEN", &self.addrs[at]),
            ("IPFS_KIT_CLUSTER_SEEDS", &seeds),
            ("IPFS_KIT_CLUSTER_MASTERS", &count),
            ("IPFS_KIT_CLUSTER_SECRET_FILE", text(&workers)),
            ("IPFS_KIT_CLUSTER_MASTER_SECRET_FILE", masters),
            ("IPFS_KIT_CLUSTER_HEARTBEAT", "500ms"),
            ("IPFS_KIT_CLUSTER_LEASE", "4s"),
            ("IPFS_KIT_PINS_MASTERS_HOLD", "never"),
        ];
        Node::spawn_with(&self.place.path(name), &["--init"], &[&settings, more].concat())
    }

    /// Starts all, the masters last.
    async fn start(&self) -> Vec<Node> {
        let mut nodes = Vec::from_iter((0..self.names.len()).rev().map(|at| self.spawn(at, &[])));
        nodes.reverse();
        for node in &nodes {
            self.is_whole(node).await;
        }
        nodes
    }

    /// Waits for exactly these members, at their addresses; returns their numbers.
    async fn is_whole(&self, node: &Node) -> Vec<u64> {
        let find = |list: &Value, at: usize| {
            let is_it = |it: &&Value| {
                it["name"] == self.names[at]
                    && it["addrs"][0] == self.addrs[at]
                    && it["away"] == false
            };
            list.as_array()?.iter().find(is_it)?["node"].as_u64()
        };
        let numbers = |list: &Value| {
            Option::<Vec<u64>>::from_iter((0..self.names.len()).map(|at| find(list, at)))
        };
        let masters = self.names.iter().filter(|it| it.starts_with('m')).count();
        let is_done = |it: &Value| {
            numbers(it).is_some() && it.get(self.names.len()).is_none() && voters(it) == masters
        };
        numbers(&node.until(&["node", "ls"], is_done).await).unwrap()
    }

    async fn wipe(&self, nodes: &mut Vec<Node>, at: usize) {
        fs::remove_dir_all(nodes.remove(at).folder_after_kill().await).unwrap();
        nodes.insert(at, self.spawn(at, &[]));
    }
}

#[tokio::test]
async fn one_cluster_outlives_new_addresses_and_wiped_volumes_until_most_masters_are_wiped() {
    let mut fleet = Fleet::new(&["m0", "m1", "m2", "w0", "w1"]).await;
    let nodes = fleet.start().await;
    let cluster = nodes[0].json(&["status"]).await["cluster"].clone();
    let root = add(
        &nodes[0],
        &fleet.place.file("a", "kept"),
        &["--replicas", "2", "--on", "w0", "--on", "w1"],
    )
    .await;

    drop(nodes);
    fleet.addrs.fill_with(free_address);
    let mut nodes = fleet.start().await;
    for (at, number) in [(0, 6), (3, 7), (4, 8)] {
        fleet.wipe(&mut nodes, at).await;
        assert_eq!(fleet.is_whole(&nodes[at]).await[at], number);
        assert_eq!(nodes[at].json(&["status"]).await["cluster"], cluster);
    }
    assert_eq!(nodes[0].says(&["cat", &root]).await, "kept");

    for at in [0, 1] {
        fleet.wipe(&mut nodes, at).await;
    }
    for node in nodes.drain(..2) {
        let (status, log) = node.ended().await;
        assert!(
            !status.success()
                && log.contains("E_NO_QUORUM")
                && log.contains("ipfs-kit cluster recover"),
            "{log}"
        );
    }
    let survivor = nodes.remove(0).stopped().await;
    let recovered = kit(&survivor, &["--yes", "cluster", "recover"], &[]).await;
    assert!(recovered.status.success() && recovered.stdout.contains("(m2)"), "{recovered:?}");
    let masters = [0, 1, 2].map(|at| fleet.spawn(at, &[]));
    fleet.is_whole(&masters[0]).await;
    assert_eq!(masters[0].says(&["cat", &root]).await, "kept");

    for wrong in [["m", "0"], ["m-", "1"]] {
        assert_eq!(
            masters[2].run(&[&["--yes", "node", "scale"], &wrong[..]].concat()).await.status.code(),
            Some(2)
        );
    }
    masters[2].says(&["--yes", "node", "scale", "m", "1"]).await;
    assert_eq!(voters(&masters[0].json(&["node", "ls"]).await), 1);
}

#[tokio::test]
async fn a_volume_that_failed_to_mount_or_was_scaled_away_comes_back() {
    let fleet = Fleet::new(&["m0", "w0", "w1"]).await;
    let mut nodes = fleet.start().await;
    let master = nodes.remove(0);
    let root =
        add(&nodes[1], &fleet.place.file("a", "only"), &["--replicas", "1", "--on", "w1"]).await;
    let refused = master.run(&["--yes", "node", "scale", "w", "1"]).await;
    assert!(
        !refused.status.success() && refused.stderr.contains("drain was cancelled"),
        "{refused:?}"
    );
    let cordon = async || master.json(&["node", "show", "w1"]).await["cordon"].clone();
    assert!(cordon().await.is_null());
    let before = master.json(&["node", "cordon", "w1"]).await["cordon"].clone();
    assert!(!master.run(&["--yes", "node", "scale", "w", "1"]).await.status.success());
    assert_eq!(cordon().await, before);
    master.says(&["node", "uncordon", "w1"]).await;
    master.says(&["pin", "set", &root, "--anywhere"]).await;

    let (volume, aside) = (nodes.remove(1).folder_after_kill().await, fleet.place.path("aside"));
    fs::rename(&volume, &aside).unwrap();
    let empty = fleet.spawn(2, &[]);
    empty.until(&["node", "ls"], |it| it.get(3).is_some()).await;
    fs::remove_dir_all(empty.folder_after_kill().await).unwrap();
    fs::rename(&aside, &volume).unwrap();
    let back = fleet.spawn(2, &[]);
    back.has_written("joined as n5").await;
    fleet.is_whole(&back).await;

    master.says(&["--yes", "node", "scale", "w", "1"]).await;
    back.stop().await;
    master.says(&["--yes", "node", "scale", "w", "1", "--remove"]).await;
    assert_eq!(master.json(&["node", "ls"]).await.as_array().unwrap().len(), 2);
    assert_eq!(master.says(&["cat", &root]).await, "only");
    let back = fleet.spawn(2, &[]);
    assert_eq!(fleet.is_whole(&back).await[2], 6);
    master.says(&["--yes", "node", "rm", "w1"]).await;
    assert!(back.ended().await.1.contains("E_IDENTITY"));
}

#[tokio::test]
async fn a_wiped_leecher_keeps_its_files_and_pins() {
    let fleet = Fleet::new(&["m0", "w0", "app"]).await;
    let mut nodes = fleet.start().await;
    let root = add(&nodes[2], &fleet.place.file("a", "own"), &[]).await;
    nodes[2].says(&["files", "cp", &format!("/ipfs/{root}"), "/a"]).await;
    fleet.wipe(&mut nodes, 2).await;
    assert_eq!(fleet.is_whole(&nodes[2]).await[2], 4);
    nodes[2].says(&["files", "mv", "/a", "/b"]).await;
    nodes[2].says(&["pin", "rm", &root]).await;
    assert_eq!(nodes[2].says(&["files", "read", "/b"]).await, "own");
}

#[tokio::test]
async fn the_files_of_a_leecher_that_returns_as_a_worker_can_be_adopted() {
    let fleet = Fleet::new(&["m0", "w0", "app"]).await;
    let mut nodes = fleet.start().await;
    let old = format!("n{}", fleet.is_whole(&nodes[0]).await[2]);
    nodes[2].says(&["files", "mkdir", "/a"]).await;
    fs::remove_dir_all(nodes.remove(2).folder_after_kill().await).unwrap();
    let worker = fleet.spawn(2, &[("IPFS_KIT_ROLE", "worker")]);
    fleet.is_whole(&worker).await;
    nodes[0].says(&["pin", "adopt", &old]).await;
    assert!(worker.says(&["pin", "ls"]).await.contains(&format!("files of {old}")));
}

#[tokio::test]
async fn a_follow_that_names_a_wiped_member_goes_on() {
    let fleet = Fleet::new(&["m0", "w0", "w1"]).await;
    let mut nodes = fleet.start().await;
    let old = add(&nodes[0], &fleet.place.file("a", "old"), &[]).await;
    let new = add(&nodes[0], &fleet.place.file("a", "new"), &[]).await;
    let path = format!("/ipns/{}", line(&nodes[0], &["key", "gen", "k"]).await);
    nodes[0].says(&["name", "publish", "--key=k", &old]).await;
    nodes[0].says(&["pin", "add", &path, "--follow", "--on=w1", "--replicas=1"]).await;
    fleet.wipe(&mut nodes, 2).await;
    fleet.is_whole(&nodes[2]).await;
    nodes[0].says(&["name", "publish", "--key=k", &new]).await;
    nodes[0].until(&["pin", "follows"], |it| it[0]["current"] == new).await;
}

#[tokio::test]
async fn a_lost_member_is_scaled_away_only_if_others_can_hold_its_pins() {
    let fleet = Fleet::new(&["m0", "w0", "w1"]).await;
    let mut nodes = fleet.start().await;
    let root = add(&nodes[0], &fleet.place.file("a", "a"), &["--replicas", "2"]).await;
    nodes[0].says(&["cluster", "config", "set", "members.repair_grace", "2s"]).await;
    nodes.remove(2).kill().await;
    nodes[0].until(&["node", "show", "w1"], |it| it["liveness"] == "lost").await;
    let scale = ["--yes", "node", "scale", "w", "1", "--remove"];
    for step in [&scale[..5], &scale] {
        let refused = nodes[0].run(step).await;
        assert!(!refused.status.success() && refused.stderr.contains(&root), "{refused:?}");
    }
    nodes[0].says(&["pin", "set", &root, "--replicas", "1"]).await;
    for step in [&scale[..5], &scale] {
        nodes[0].says(step).await;
    }
    assert_eq!(nodes[0].json(&["node", "ls"]).await.as_array().unwrap().len(), 2);
}

#[tokio::test]
async fn scaling_reports_paused_repair_unless_it_retires_the_lost_members() {
    let fleet = Fleet::new(&["m0", "w0", "w1", "w2", "w3", "w4"]).await;
    let mut nodes = fleet.start().await;
    let root = add(&nodes[0], &fleet.place.file("a", "a"), &["--replicas", "5"]).await;
    nodes[0].says(&["cluster", "config", "set", "members.repair_grace", "2s"]).await;
    for node in nodes.split_off(2) {
        node.kill().await;
    }
    nodes[0].until(&["status"], |it| it.to_string().contains("4 of 5")).await;
    nodes[0].says(&["pin", "set", &root, "--replicas", "1"]).await;
    let refused = nodes[0].run(&["--yes", "node", "scale", "w", "4"]).await;
    assert!(!refused.status.success() && refused.stderr.contains("is paused"), "{refused:?}");
    nodes[0].says(&["--yes", "node", "scale", "w", "1"]).await;
    assert_eq!(nodes[0].says(&["cat", &root]).await, "a");
}

#[tokio::test]
async fn scaling_names_the_upload_that_only_a_stopped_member_has() {
    let fleet = Fleet::new(&["m0", "w0", "w1"]).await;
    let mut nodes = fleet.start().await;
    nodes.remove(1).kill().await;
    let options = ["--replicas=1", "--on=w0", "--ack=local"];
    let root = add(&nodes[1], &fleet.place.file("a", "a"), &options).await;
    nodes.remove(1).kill().await;
    let scale = ["--yes", "node", "scale", "w", "1", "--remove"];
    let refused = nodes[0].run(&scale).await;
    assert!(!refused.status.success() && refused.stderr.contains(&root), "{refused:?}");
    nodes[0].says(&["pin", "rm", &root]).await;
    nodes[0].says(&scale).await;
}

#[tokio::test]
async fn a_member_that_was_lost_and_drained_before_it_was_retired_is_removed() {
    let fleet = Fleet::new(&["m0", "w0", "w1"]).await;
    let mut nodes = fleet.start().await;
    nodes[0].says(&["cluster", "config", "set", "members.repair_grace", "2s"]).await;
    nodes[0].says(&["--yes", "node", "scale", "w", "1"]).await;
    nodes.remove(2).kill().await;
    nodes[0].until(&["node", "show", "w1"], |it| it["liveness"] == "lost").await;
    nodes[0].says(&["--yes", "node", "retire", "w1"]).await;
    nodes[0].until(&["node", "ls"], |it| it.get(2).is_none()).await;
}

pub fn keep_only_identity(volume: &Path) {
    for path in fs::read_dir(volume).unwrap().map(|it| it.unwrap().path()) {
        if !["identity.key", "version", "api.token", "config.yaml"]
            .iter()
            .any(|it| path.ends_with(it))
        {
            fs::remove_dir_all(&path).or_else(|_| fs::remove_file(&path)).unwrap();
        }
    }
}

#[tokio::test]
async fn a_master_that_kept_only_its_key_does_not_vote_again() {
    let fleet = Fleet::new(&["m0", "m1", "m2"]).await;
    let mut nodes = fleet.start().await;
    nodes[0]
        .until(&["cluster", "describe"], |it| {
            (0..3).all(|at| it["members"][at]["host"].is_string())
        })
        .await;
    let volume = nodes.remove(2).folder_after_kill().await;
    keep_only_identity(&volume);
    fleet
        .spawn(2, &[("IPFS_KIT_API_LISTEN", "127.0.0.1:0")])
        .has_written("a member's key but not its state")
        .await;
    nodes[0].until(&["--yes", "node", "rm", "m2"], |_| true).await;
    for node in &nodes {
        node.until(&["node", "ls"], |it| it.get(1).is_some() && it.get(2).is_none()).await;
    }
    fleet
        .spawn(2, &[("IPFS_KIT_API_LISTEN", "127.0.0.1:0")])
        .has_written("refused this node: this identity was removed")
        .await;
    assert!(!volume.join("membership").exists());
}

#[tokio::test]
async fn a_secret_admits_its_role_only_and_is_rotated_without_a_restart() {
    let fleet = Fleet::new(&["m0", "w0", "w1"]).await;
    let (master, workers) = (fleet.spawn(0, &[]), fleet.place.path("workers"));
    let as_master = [
        ("IPFS_KIT_ROLE", "master"),
        ("IPFS_KIT_CLUSTER_SECRET_FILE", ""),
        ("IPFS_KIT_CLUSTER_MASTER_SECRET_FILE", text(&workers)),
    ];
    master.has_written("ready").await;
    fleet.spawn(1, &as_master).has_written("does not have this node's secret for masters").await;

    let new = fleet.place.file("new", "n".repeat(32));
    set_mode(&new, 0o600);
    let worker = fleet.spawn(1, &[("IPFS_KIT_CLUSTER_SECRET_FILE", text(&new))]);
    worker.has_written("does not have this node's secret for workers").await;
    assert_eq!(worker.run(&["status", "--ready"]).await.status.code(), Some(1));
    set_mode(&workers, 0o600);
    fs::write(&workers, fs::read_to_string(&workers).unwrap() + &"n".repeat(32)).unwrap();
    worker.has_written("joined as n2").await;
    fleet.spawn(2, &[("IPFS_KIT_NAME", "w0")]).has_written("n2 (w0) has this name").await;
    master.says(&["status", "--ready"]).await;
}

#[tokio::test]
async fn replicas_avoid_sharing_a_host() {
    let fleet = Fleet::new(&["m0", "w0", "w1", "w2"]).await;
    let nodes = [(0, ""), (1, ""), (2, ""), (3, "other")]
        .map(|(at, host)| fleet.spawn(at, &[("IPFS_KIT_HOST", host)]));
    nodes[0]
        .until(&["cluster", "raft", "log"], |it| it.to_string().matches("TableId(20)").count() == 4)
        .await;
    for number in 0..12 {
        add(&nodes[0], &fleet.place.file("a", number.to_string()), &["--replicas", "2"]).await;
    }
    assert!(nodes[0].json(&["node", "show", "w2"]).await["pins"].as_u64() >= Some(12));
}

#[tokio::test]
async fn an_orchestrators_volume_works_and_keeps_keys_private_and_no_variable() {
    for mode in [0o2775, 0o777] {
        let place = Place::new();
        let (volume, token) = (place.path("volume"), place.file("token", "t".repeat(32)));
        fs::create_dir_all(volume.join("lost+found")).unwrap();
        set_mode(&volume, mode);
        set_mode(&token, 0o440);
        let node = Node::spawn_with(
            &volume,
            &["--init"],
            &[("IPFS_KIT_NAME", "first"), ("IPFS_KIT_API_TOKEN_FILE", text(&token))],
        );
        let before = node.until(&["status"], |it| it["name"] == "first").await;
        assert_eq!(read(&node, "api.token"), "t".repeat(32));
        node.says(&["key", "gen", "site"]).await;
        node.kill().await;

        assert!(
            std::process::Command::new("chmod")
                .args(["-R", "g+rwX", text(&volume)])
                .status()
                .unwrap()
                .success()
        );
        let node = Node::spawn_with(&volume, &["--init"], &[]);
        assert_ne!(
            node.until(&["status"], |it| it["peer"] == before["peer"]).await["name"],
            "first"
        );
        for secret in ["identity.key", "api.token", "keys/site.key", "state"] {
            assert_eq!(mode_of(&volume.join(secret)) & 0o077, 0, "{secret}");
        }
    }
}
