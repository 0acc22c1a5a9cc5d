//! Symbolic links that a job leaves in its output.

use crate::harness::Place;
use crate::tasks::{cluster, output, run};

const JOIN: &str = "transform concat name=all";

#[tokio::test]
async fn links_to_a_jobs_own_files_reach_the_reduce_step_as_files() {
    let place = Place::new();
    let (master, _worker, root) = cluster(&place).await;
    let note = format!("{root}/note.txt");
    let script = "echo 1 >output/a; echo 2 >scratch/b; ln -s ../scratch/b $PWD/inputs/* output; \
                  mkdir output/z; ln -s $PWD/output/a ../../output/b output/z";
    let args = ["--each", &note, "--reduce", JOIN, "exec", "sh", "--", "-c", script];
    assert_eq!(output(&master, &run(&master, &args).await, "all").await, "1\n2\nno table\n1\n2\n");

    // The node must not copy a file that is not the job's.
    let private = place.file("private", "private");
    let script = format!("cd output; echo >a; ln -s a b; ln -s {} c", private.display());
    let task = run(&master, &["exec", "sh", "--", "-c", &script]).await;
    for name in ["b", "c"] {
        let path = format!("{}/{name}", task["result"].as_str().unwrap());
        let request = serde_json::json!({ "path": path }).to_string();
        assert_eq!(master.json(&["call", "stat", &request]).await["kind"], "symlink");
    }
}

#[tokio::test]
async fn a_link_whose_data_would_be_missing_fails_the_task() {
    let place = Place::new();
    let (master, _worker, root) = cluster(&place).await;
    let note = format!("{root}/note.txt");
    for (script, reason) in [
        ("ln -s ../inputs output/b", "not a regular file"),
        ("ln -s inputs/note.txt output/b", "does not exist"),
        ("ln -s /bin/sh output/b", "not among the inputs"),
        ("yes | head -c 600000 >scratch/b; ln -s ../scratch/b output", "disk"),
    ] {
        let script = format!("echo >output/a; {script}");
        let task = ["task", "run", "--watch", "--disk", "1MiB", "--each", &note, "--reduce", JOIN];
        let ended = master.run(&[&task[..], &["exec", "sh", "--", "-c", &script]].concat()).await;
        assert!(!ended.status.success() && ended.stderr.contains(reason), "{ended:?}");
    }
}
