//! Tasks on the smallest clusters, with real child processes.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use serde_json::Value;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::harness::{Node, PATIENCE, Place, spawn_kit};

/// A worker that allows a shell, whatever the size of this machine.
pub(super) const SETTINGS: &[(&str, &str)] = &[
    ("IPFS_KIT_TASKS_PROGRAMS", "/bin/sh"),
    ("IPFS_KIT_TASKS_CPUS", "2"),
    ("IPFS_KIT_TASKS_MEMORY", "4GiB"),
    ("IPFS_KIT_TASKS_DISK", "16GiB"),
];
const NOWHERE: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";

/// A master, a worker, and the root of some files.
pub(super) async fn cluster(place: &Place) -> (Node, Node, String) {
    let master = place.master("m").await;
    let worker = Node::up(&place.worker("w", &master).await.stopped().await, SETTINGS).await;
    master.until(&["task", "kinds"], |kinds| kinds[7]["programs"][0] == "sh").await;
    std::fs::create_dir_all(place.path("data/more")).unwrap();
    place.file("data/a.csv", "name,age\nada,36\nbob,9\n");
    place.file("data/more/b.csv", "name,age\neve,51\n");
    place.file("data/note.txt", "no table\n");
    let root = master.says(&["-q", "add", place.path("data").to_str().unwrap()]).await;
    (master, worker, root.trim().to_owned())
}

pub(super) async fn submit(node: &Node, args: &[&str]) -> String {
    node.says(&[&["-q", "task", "run"], args].concat()).await.trim().to_owned()
}

/// Runs a task that has to succeed.
pub(super) async fn run(node: &Node, args: &[&str]) -> Value {
    node.json(&[&["task", "run", "--watch"], args].concat()).await
}

pub(super) async fn output(node: &Node, task: &Value, name: &str) -> String {
    node.says(&["cat", &format!("{}/{name}", task["result"].as_str().unwrap())]).await
}

#[tokio::test]
async fn a_fan_out_feeds_a_later_task_and_an_equal_one_is_not_run() {
    let place = Place::new();
    let (master, worker, root) = cluster(&place).await;
    let tables = format!("{root}/**/*.csv");
    let rows = [
        "transform",
        "convert",
        "to=jsonl",
        "--each",
        &tables,
        "--reduce",
        "transform concat name=all.jsonl",
    ];
    let dry = master.json(&[&["task", "run", "--dry-run"], &rows[..]].concat()).await;
    assert_eq!(dry["items"], 3, "{dry}");
    assert_eq!(submit(&worker, &rows).await, "1");
    let adults = "name: adults\nrun: {kind: transform, args: [filter, field=age, min=18]}\ninputs: ['rows=task:1']\n";
    let adults = run(&master, &["--file", place.file("task.yaml", adults).to_str().unwrap()]).await;
    let kept = output(&master, &adults, "rows/all.jsonl").await;
    let names: Vec<Value> = kept
        .lines()
        .map(|row| serde_json::from_str::<Value>(row).unwrap()["name"].take())
        .collect();
    assert_eq!(names, ["ada", "eve"]);
    assert_eq!(master.json(&["index", "find", "adults"]).await[0]["cid"], adults["result"]);
    assert_eq!(run(&master, &rows).await["reused"], 1);
    assert_eq!(
        master.json(&["task", "items", "1"]).await[1]["input"],
        format!("{root}/more/b.csv")
    );
    assert!(
        master
            .says(&["task", "explain", "1"])
            .await
            .contains("were assigned to n2, which holds the inputs")
    );
    let changed = master.json(&["call", "task.events", "{}"]).await;
    assert_eq!(changed["items"].as_array().unwrap().len(), 3);
}

#[tokio::test]
async fn a_master_without_workers_runs_every_built_in_kind() {
    let place = Place::new();
    let master = Node::up(&place.master("m").await.stopped().await, SETTINGS).await;
    master.until(&["task", "kinds"], |kinds| kinds[0]["workers"] == 1).await;
    let words: String = (0..300_000).map(|number| format!("{number}\n")).collect();
    let cid = master.says(&["-q", "add", place.file("words", &words).to_str().unwrap()]).await;
    let cid = cid.trim();
    for (kind, claims) in [("pin", 2), ("retrieve", 2), ("unpin", 1)] {
        run(&master, &[kind, "--name", "beside", "-i", cid]).await;
        assert_eq!(master.json(&["pin", "status", cid]).await["claim_count"], claims);
    }
    let analyzed = run(&master, &["analyze", "-i", cid]).await;
    assert!(output(&master, &analyzed, "analysis.jsonl").await.contains("\"words\":300000"));
    let cut = run(&master, &["transform", "copy", "--chunker", "size-500000", "-i", cid]).await;
    assert_eq!(output(&master, &cut, "00").await, words);
    let shape = run(&master, &["analyze", "dag", "-i", &format!("task:{}", cut["id"])]).await;
    assert!(output(&master, &shape, "dag.jsonl").await.contains("\"blocks\":6"));
    let long = format!("echo {} | wc -c > output/count", "x".repeat(9_999));
    let counted = run(&master, &["exec", "sh", "--", "-c", &long]).await;
    assert_eq!(output(&master, &counted, "count").await, "10000\n");
}

#[tokio::test]
async fn bad_tasks_fail_by_their_class_and_the_worker_goes_on() {
    let place = Place::new();
    let (master, worker, root) = cluster(&place).await;
    let script = |limit, value, script| vec![limit, value, "exec", "sh", "--", "-c", script];
    let bad = [
        (vec!["analyze", "--retries", "0", "-i", NOWHERE], "(transient)"),
        (vec!["transform", "sideways", "-i", &root], "(user)"),
        (vec!["transform", "decompress", "-i", &root], "(user)"),
        (vec!["unpin", "--name", "nobody's", "-i", &root], "(user)"),
        (vec!["analyze", "--disk", "1KiB", "-i", &root], "(resource)"),
        (script("--time", "200ms", "while :; do :; done"), "(resource)"),
        (script("--memory", "32MiB", "head -c 200M /dev/zero | tail | sleep 600"), "(resource)"),
        (script("--disk", "1MiB", "yes > output/flood"), "(resource)"),
        (script("--name", "forks", "for i in $(seq 200); do sleep 600 & done; wait"), "(resource)"),
    ];
    for (args, class) in &bad {
        master.run(&[&["-q", "task", "run", "--watch"], &args[..]].concat()).await.refused(
            1,
            "E_TASK",
            &[class],
        );
    }
    assert_eq!(
        master.json(&["task", "ls", "--state", "failed"]).await.as_array().unwrap().len(),
        bad.len()
    );
    master.run(&["task", "run", "analyze", "-i", "photos"]).await.refused(
        2,
        "E_USAGE",
        &["input 1"],
    );
    worker.works("hello world").await;
    master.says(&["task", "retry", "1"]).await;
    master.says(&["task", "result", "1"]).await;
}

#[tokio::test]
async fn a_log_is_followed_until_its_task_is_cancelled() {
    let place = Place::new();
    let (master, worker, _) = cluster(&place).await;
    let id = submit(&worker, &["exec", "sh", "--", "-c", "echo $$; exec sleep 600"]).await;
    let mut follow = spawn_kit(&worker.folder, &["task", "logs", "-f", &id]);
    let mut follow = follow.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines();
    let mut line =
        async || tokio::time::timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap();
    let process = format!("/proc/{}/cwd", line().await.unwrap());
    assert!(std::fs::read_link(&process).is_ok());
    master.says(&["task", "cancel", &id]).await;
    assert_eq!(line().await, None);
    assert!(follow.wait().await.unwrap().success());
    assert!(std::fs::read_link(&process).is_err(), "the job runs on");
}

#[tokio::test]
async fn a_worker_that_stops_waits_for_its_programs_and_removes_their_files() {
    let place = Place::new();
    let (_master, worker, _) = cluster(&place).await;
    let script = "trap 'sleep 1; exit' TERM; echo $$; sleep 600 & wait";
    let id = submit(&worker, &["exec", "sh", "--", "-c", script]).await;
    let mut follow = spawn_kit(&worker.folder, &["task", "logs", "-f", &id]);
    let mut follow = follow.stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(follow.stdout.take().unwrap()).lines();
    let pid = tokio::time::timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap().unwrap();
    let files = std::fs::read_link(format!("/proc/{pid}/cwd")).unwrap();
    assert!(files.exists());
    worker.stop().await;
    assert!(!files.exists(), "{files:?} remains");
}

#[tokio::test]
async fn a_killed_workers_jobs_run_again_unless_they_may_run_only_once() {
    let place = Place::new();
    let (master, worker, _) = cluster(&place).await;
    let sleeps = ["--at-most-once", "exec", "sh", "--", "-c", "exec sleep 600"];
    let (once, again) = (submit(&master, &sleeps).await, submit(&master, &sleeps[1..]).await);
    master.until(&["task", "ls", "--state", "running"], |tasks| tasks[1].is_object()).await;
    let worker = Node::up(&worker.folder_after_kill().await, SETTINGS).await;
    master.until(&["task", "items", &again], |items| items[0]["attempts"] == 2).await;
    master.run(&["-q", "task", "result", &once]).await.refused(1, "E_TASK", &["(node lost)"]);
    worker.stop().await;
}

#[tokio::test]
async fn an_input_keeps_its_execute_permission_and_may_print_too_much() {
    let place = Place::new();
    let (master, _worker, _) = cluster(&place).await;
    let script = "#!/bin/sh\nyes | head -c 2M\ntest -x inputs/00/a.csv || echo ran >output/a\n";
    std::fs::set_permissions(place.file("data/run", script), Permissions::from_mode(0o755))
        .unwrap();
    let root =
        master.says(&["-q", "add", "--preserve-mode", place.path("data").to_str().unwrap()]).await;
    let task = run(&master, &["-i", root.trim(), "exec", "sh", "--", "-c", "inputs/00/run"]).await;
    assert_eq!(output(&master, &task, "a").await, "ran\n");
    assert!(
        master.says(&["task", "logs", "1"]).await[1 << 20..].starts_with("\n[the log is truncated")
    );
}

#[tokio::test]
async fn a_dry_run_refuses_invalid_arguments() {
    let place = Place::new();
    let (master, _worker, root) = cluster(&place).await;
    let dry = ["task", "run", "--dry-run", "--each", &root];
    for (args, reason) in [
        (&["transform", "fliter", "field=age"][..], "unknown verb"),
        (&["transform", "compress", "level=12"], "0 to 9"),
        (&["analyze", "colour=red"], "unknown argument"),
        (&["analyze", "--reduce", "transform convert"], "needs a format"),
    ] {
        master.run(&[&dry[..], args].concat()).await.refused(2, "E_USAGE", &[reason]);
    }
    master.says(&[&dry[..], &["analyze", "dag"]].concat()).await;
}

#[tokio::test]
async fn a_task_that_no_worker_can_run_is_queued_with_a_warning() {
    let place = Place::new();
    let (master, _worker, _) = cluster(&place).await;
    let queued = master.run(&["task", "run", "exec", "ls"]).await;
    assert!(queued.status.success());
    assert!(queued.stderr.contains("does not allow the program ls"), "{}", queued.stderr);
    assert_eq!(master.run(&["task", "run", "exec", "sh"]).await.stderr, "");
}

#[tokio::test]
async fn the_table_of_pins_omits_those_that_only_tasks_keep() {
    let place = Place::new();
    let (master, _worker, root) = cluster(&place).await;
    run(&master, &["analyze", "--each", &root]).await;
    let kept = master.json(&["task", "items", "1"]).await[0]["result"].take();
    master
        .says(&["pin", "add", kept.as_str().unwrap(), "--name", "task force", "--expire", "1h"])
        .await;
    let table = master.run(&["pin", "ls"]).await;
    assert_eq!(table.stdout.lines().count(), 1 + 2, "{}", table.stdout);
    assert!(table.stderr.contains("not shown: 3"), "{}", table.stderr);
    for (flags, rows) in
        [(&["--all"][..], 5), (&["--limit", "2"], 2), (&["--name", "task list"], 2)]
    {
        let table = master.says(&[&["pin", "ls"], flags].concat()).await;
        assert_eq!(table.lines().count(), 1 + rows, "{flags:?}: {table}");
    }
    let all = master.json(&["pin", "ls"]).await;
    assert_eq!(all.as_array().unwrap().iter().filter(|pin| pin["system"] == true).count(), 3);
}

#[tokio::test]
async fn a_drain_waits_for_jobs_until_its_deadline() {
    let place = Place::new();
    let (master, worker, _) = cluster(&place).await;
    // It takes the replicas, but allows no shell.
    let _spare = place.worker("spare", &master).await;
    let go = place.path("go");
    let script = format!("until test -e {}; do sleep 0.1; done; sleep 2", go.display());
    let id = submit(&master, &["--at-most-once", "exec", "sh", "--", "-c", &script]).await;
    master.until(&["task", "show", &id], |task| task["state"] == "running").await;
    let late = master.run(&["-q", "node", "drain", "n2", "--deadline", "1s"]).await;
    place.file("go", "");
    master.says(&["node", "drain", "n2"]).await;
    worker.stop().await;
    assert_eq!(master.json(&["task", "show", &id]).await["state"], "succeeded");
    late.refused(62, "E_TIMEOUT", &["1 job of task 1"]);
}

#[tokio::test]
async fn stopping_a_worker_uses_up_no_retry() {
    let place = Place::new();
    let (master, worker, _) = cluster(&place).await;
    let id = submit(&master, &["--retries", "0", "exec", "sh", "--", "-c", "exec sleep 600"]).await;
    master.until(&["task", "show", &id], |task| task["state"] == "running").await;
    let worker = Node::up(&worker.stopped().await, SETTINGS).await;
    master.until(&["task", "items", &id], |items| items[0]["attempts"] == 2).await;
    worker.stop().await;
}

#[tokio::test]
async fn task_result_says_when_the_result_is_no_longer_kept() {
    let place = Place::new();
    let (master, _worker, root) = cluster(&place).await;
    for inputs in ["--input", "--each"] {
        let task = run(&master, &[inputs, &root, "transform", "compress"]).await;
        let id = task["id"].to_string();
        let warns = async || master.run(&["task", "result", &id]).await.stderr.contains("expired");
        let item =
            async || master.json(&["task", "items", &id]).await[0]["is_result_expired"].clone();
        assert!(!warns().await && item().await == false);
        master.says(&["--yes", "pin", "rm", "--all", task["result"].as_str().unwrap()]).await;
        assert!(warns().await && item().await == true);
        assert_eq!(master.json(&["task", "show", &id]).await["is_result_expired"], true);
        assert!(master.says(&["task", "show", &id]).await.contains("(expired)"));
    }
}
