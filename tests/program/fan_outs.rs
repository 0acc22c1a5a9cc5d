//! Fan-outs in batches, and GPUs, with real child processes.

use std::collections::BTreeMap;

use serde_json::Value;

use super::harness::{Node, Place, add, collect_garbage};
use super::tasks::{SETTINGS, cluster, output, run, submit};

mod links;
mod oversized;

const FILES: usize = 60;

/// Adds the files `00` to `59`, each with its name, unless they exist.
async fn numbers(place: &Place, node: &Node) -> String {
    if std::fs::create_dir(place.path("numbers")).is_ok() {
        for number in 0..FILES {
            place.file(&format!("numbers/{number:02}"), format!("{number:02}"));
        }
    }
    node.says(&["-q", "add", place.path("numbers").to_str().unwrap()]).await.trim().to_owned()
}

async fn items(node: &Node, task: &str) -> Vec<Value> {
    node.json(&["task", "items", task]).await.as_array().unwrap().clone()
}

async fn task_pins(node: &Node) -> usize {
    let all = node.json(&["pin", "ls"]).await;
    all.as_array().unwrap().iter().filter(|pin| pin["system"] == true).count()
}

#[tokio::test]
async fn the_result_directory_equals_an_import_of_the_outputs_and_keeps_them() {
    let place = Place::new();
    let (master, worker, _) = cluster(&place).await;
    let root = numbers(&place, &master).await;
    // Anything that an earlier item of the batch has left would be listed.
    let script = "seen=$(echo */*); echo $seen | tee output/seen scratch/old; echo done";
    let task = run(&master, &["--each", &root, "exec", "sh", "--", "-c", script]).await;
    assert_eq!(task_pins(&master).await, 4, "list, manifest, results and logs");
    collect_garbage(&worker).await;
    let (result, copy) = (task["result"].as_str().unwrap(), place.path("copy"));
    master.says(&["get", result, "-o", copy.to_str().unwrap()]).await;
    for number in 0..FILES {
        let seen = std::fs::read_to_string(copy.join(format!("{number:02}/seen"))).unwrap();
        assert_eq!(seen, format!("inputs/{number:02}\n"));
    }
    assert_eq!(
        master.says(&["-q", "add", "--only-hash", copy.to_str().unwrap()]).await.trim(),
        result
    );
    assert_eq!(master.says(&["task", "logs", "1", "--item", "41"]).await, "inputs/41\ndone\n");
    let listed = master.json(&["task", "result", "1"]).await;
    assert_eq!(output(&master, &listed[41], "seen").await, "inputs/41\n");
    assert_eq!(listed.as_array().unwrap().len(), FILES);
}

#[tokio::test]
async fn a_batch_writes_its_shared_inputs_once_unless_an_item_changes_them() {
    let place = Place::new();
    let (master, _worker, tables) = cluster(&place).await;
    numbers(&place, &master).await;
    std::fs::create_dir(place.path("top")).unwrap();
    std::fs::rename(place.path("numbers"), place.path("top/in")).unwrap();
    let each = format!("{}/in/*", add(&master, &place.path("top"), &[]).await);
    let script = "cd inputs; { echo $PWD; stat -c '%i %y' in/b.csv; echo */*; \
                  stat -c %A in/b.csv | cut -c 2-4; } >../output/seen; \
                  case $(cat in/??) in ?5) chmod 700 in/b.csv;; esac";
    // In the same directory as each item's own input.
    let model = format!("in={tables}/more");
    let args = ["--input", &model, "--each", &each, "exec", "sh", "--", "-c", script];
    let task = run(&master, &args).await;
    let mut versions = BTreeMap::new();
    for number in 0..FILES {
        let seen = output(&master, &task, &format!("in/{number:02}/seen")).await;
        let seen = Vec::from_iter(seen.lines().map(str::to_owned));
        let inputs = format!("in/{number:02} in/b.csv");
        assert_eq!(seen[2..], [inputs, "rw-".to_owned()]);
        assert_eq!(versions.entry(seen[0].clone()).or_insert(seen[1].clone()), &seen[1]);
    }
    assert!(versions.len() < FILES, "no directory served two items");
}

#[tokio::test]
async fn results_that_are_too_large_for_one_pin_still_have_a_directory() {
    let place = Place::new();
    let (master, worker, root) = cluster(&place).await;
    let script = "yes $(find inputs -type f) | head -c 30000 >output/text";
    let task =
        run(&master, &["--disk", "40KiB", "--each", &root, "exec", "sh", "--", "-c", script]).await;
    let pin = master.run(&["pin", "status", task["result"].as_str().unwrap()]).await;
    assert!(pin.stderr.contains("E_NOT_FOUND"), "{}", pin.stderr);
    collect_garbage(&worker).await;
    assert!(output(&master, &task, "more/b.csv/text").await.starts_with("inputs/more/b.csv\n"));
}

#[tokio::test]
async fn slow_and_failing_items_hold_up_no_other_item_of_their_batch() {
    let place = Place::new();
    let (master, _worker, _) = cluster(&place).await;
    let root = numbers(&place, &master).await;
    let script = format!(
        r#"cp inputs/* output/a; test -e {0} || case $(cat inputs/*) in
           20) until test -e {0}; do sleep 0.1; done;; 30) exit 3;; 40) touch "output/$(printf '\377')";; esac"#,
        place.path("go").display()
    );
    let id = submit(&master, &["--each", &root, "exec", "sh", "--", "-c", &script]).await;
    master
        .until(&["task", "show", &id], |it| it["succeeded"] == FILES - 3 && it["failed"] == 2)
        .await;
    assert_eq!(output(&master, &items(&master, &id).await[19], "a").await, "19");
    place.file("go", "");
    master.until(&["task", "show", &id], |task| task["state"] == "failed").await;
    assert_eq!(task_pins(&master).await, 3);
    master.says(&["task", "retry", &id]).await;
    let task = master.json(&["task", "show", &id, "--watch"]).await;
    assert_eq!(
        output(&master, &task, "30/a").await + &output(&master, &task, "31/a").await,
        "3031"
    );
    for (number, item) in items(&master, &id).await.iter().enumerate() {
        assert_eq!(item["attempts"], 1 + u32::from([30, 40].contains(&number)), "{item}");
    }
}

#[tokio::test]
async fn only_items_whose_input_or_name_has_changed_run_again() {
    let place = Place::new();
    let (master, _worker, _) = cluster(&place).await;
    run(&master, &["analyze", "--each", &numbers(&place, &master).await]).await;
    place.file("numbers/07", "changed");
    std::fs::rename(place.path("numbers/08"), place.path("numbers/99")).unwrap();
    let root = numbers(&place, &master).await;
    let second = run(&master, &["analyze", "--each", &root]).await;
    let fresh = run(&master, &["analyze", "--no-reuse", "--each", &root]).await;
    assert!(second["result"].is_string() && second["result"] == fresh["result"]);
    for (task, count) in [("2", 2), ("3", FILES)] {
        assert_eq!(
            items(&master, task).await.iter().filter(|it| it["attempts"] != 0).count(),
            count
        );
    }
}

#[tokio::test]
async fn listing_the_inputs_does_not_download_them() {
    let place = Place::new();
    let master = place.master("m").await;
    let root = numbers(&place, &master).await;
    master.says(&["cluster", "config", "set", "leechers.tasks_max", "100"]).await;
    let leecher = place.member("l", &master, "leecher").await;
    leecher.says(&["task", "run", "analyze", "--each", &root, "--dry-run"]).await;
    let cached = leecher.json(&["call", "cache.ls", "{}"]).await;
    assert!(cached["total"].as_u64().unwrap() <= 2, "only the root, in two tiers: {cached}");
}

#[tokio::test]
async fn a_full_worker_does_not_use_up_retries_while_the_others_are_busy() {
    let place = Place::new();
    let (master, _worker, root) = cluster(&place).await;
    let wait = format!("until test -e {}; do sleep 0.1; done", place.path("go").display());
    let busy = submit(&master, &["--cpus", "2", "exec", "sh", "--", "-c", &wait]).await;
    master.until(&["task", "show", &busy], |task| task["state"] == "running").await;
    let settings = [SETTINGS, &[("IPFS_KIT_STORAGE_RESERVE", "1000TiB")]].concat();
    let _full = Node::up(&place.worker("f", &master).await.stopped().await, &settings).await;

    let id =
        submit(&master, &["--each", &root, "exec", "sh", "--", "-c", "echo 1 >output/a"]).await;
    let is_excluded = |it: &Value| it.to_string().contains("too little disk space for it");
    master.until(&["task", "explain", &id], is_excluded).await;
    place.file("go", "");
    let task = master.json(&["task", "show", &id, "--watch"]).await;
    assert_eq!(output(&master, &task, "a.csv/a").await, "1\n");
}

#[tokio::test]
async fn gpus_are_reserved_for_one_job_at_a_time() {
    let place = Place::new();
    let devices = place.path("dev");
    std::fs::create_dir(&devices).unwrap();
    for name in ["nvidia0", "nvidia3", "nvidiactl", "nvidia-uvm"] {
        place.file(&format!("dev/{name}"), "");
    }
    let settings =
        [SETTINGS, &[("IPFS_KIT_TASKS_GPU_DIRECTORIES", devices.to_str().unwrap())]].concat();
    let master = place.master("m").await;
    let worker = Node::up(&place.worker("w", &master).await.stopped().await, &settings).await;
    let script = format!(
        "set -e; : >{}/nvidiactl; echo $CUDA_VISIBLE_DEVICES; until test -e {}; do sleep 0.1; done",
        devices.display(),
        place.path("go").display()
    );
    for (gpus, log) in [("1", Some("0\n")), ("1", Some("1\n")), ("2", None), ("3", None)] {
        let id =
            submit(&worker, &["--gpus", gpus, "--cpus", "0.1", "exec", "sh", "--", "-c", &script])
                .await;
        if let Some(log) = log {
            master
                .until(&["call", "task.logs", &format!(r#"{{"id":{id}}}"#)], |it| it["text"] == log)
                .await;
        }
    }
    assert!(master.says(&["task", "explain", "3"]).await.contains("GPU capacity free now"));
    assert!(master.says(&["task", "explain", "4"]).await.contains("no worker can run it"));
    place.file("go", "");
    master.says(&["task", "result", "3"]).await;
    assert_eq!(master.says(&["task", "logs", "3"]).await, "0,1\n");
    master.run(&["task", "run", "noop", "--gpus", "1"]).await.refused(2, "E_USAGE", &["only exec"]);
}
