//! What a node reports about its machine: limits, volatile storage and the job sandbox.

use std::path::Path;

use nix::libc;
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter, TargetArch};
use serde_json::Value;

use super::harness::{Node, Place, kit};

const VOLATILE: &str = "volatile storage";

async fn warnings(node: &Node) -> String {
    node.json(&["status"]).await["warnings"].to_string()
}

/// The first finding of `doctor` whose check or text contains `part`.
async fn finding(folder: &Path, part: &str) -> Value {
    let ended = kit(folder, &["--output", "json", "doctor"], &[]).await;
    let findings: Vec<Value> = serde_json::from_str(&ended.stdout).unwrap();
    let found = findings.into_iter().find(|row| row.to_string().contains(part));
    found.unwrap_or_else(|| panic!("{part} is not in {ended:?}"))
}

#[tokio::test]
async fn doctor_says_when_the_open_file_limit_of_the_node_is_unknown() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let is_unknown = async || {
        let files = finding(&node.folder, "open files").await;
        files["finding"].as_str().unwrap().starts_with("unknown")
    };
    assert!(!is_unknown().await);
    // As seen from outside a container: the PID is that of no process, or of another one.
    for pid in [i32::MAX.cast_unsigned(), std::process::id()] {
        std::fs::write(node.folder.join("lock"), pid.to_string()).unwrap();
        assert!(is_unknown().await, "{pid}");
    }
}

#[tokio::test]
async fn members_on_tmpfs_warn_and_are_promoted_only_by_an_operator() {
    let Some(place) = Place::in_memory() else {
        return crate::skip::report("needs a tmpfs with 2 GiB free at /dev/shm");
    };
    let strict = [("IPFS_KIT_STORAGE_ALLOW_VOLATILE", "false")];
    let master = place.master("m").await;
    assert!(!warnings(&master).await.contains(VOLATILE), "the harness allows it");
    let folder = master.stopped().await;
    assert_eq!(finding(&folder, VOLATILE).await["status"], "warn");
    let master = Node::up(&folder, &strict).await;
    assert!(warnings(&master).await.contains("would not survive a reboot"));
    assert_eq!(finding(&folder, VOLATILE).await["status"], "warn");
    master.has_written(VOLATILE).await;

    let worker = Node::up(&place.worker("w", &master).await.stopped().await, &strict).await;
    assert!(warnings(&worker).await.contains("replicas would not survive a reboot"));
    // The policy takes its candidates from the same judgement.
    let is_ruled_out = |seen: &Value| seen["suits"][0]["limit"] == "volatile_storage";
    master.until(&["role", "show", "w"], is_ruled_out).await;
    master.says(&["node", "promote", "w", "--yes"]).await;
    worker.until(&["status"], |status| status["warnings"].to_string().contains("Raft log")).await;
}

/// Runs a test in which the kernel seems to lack a system call, also to the processes that the test starts.
fn without_call(call: i64, test: impl AsyncFnOnce() + Send) {
    let hide = || {
        let Ok(arch) = TargetArch::try_from(std::env::consts::ARCH) else { return false };
        let rules = [(call, Vec::new())];
        let missing = SeccompAction::Errno(libc::ENOSYS.cast_unsigned());
        let filter = SeccompFilter::new(rules.into(), SeccompAction::Allow, missing, arch).unwrap();
        let program: BpfProgram = filter.try_into().unwrap();
        seccompiler::apply_filter(&program).is_ok()
    };
    // The filter can't be removed, and the test's own thread may go on to run other tests.
    std::thread::scope(|scope| {
        scope.spawn(|| {
            if !hide() {
                return crate::skip::report("needs seccomp");
            }
            let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
            runtime.unwrap().block_on(test());
        });
    });
}

#[test]
fn a_node_that_cannot_mount_warns_and_still_runs_programs() {
    without_call(libc::SYS_mount, async || {
        let settings = [
            ("IPFS_KIT_TASKS_PROGRAMS", "/bin/sh"),
            ("IPFS_KIT_TASKS_MEMORY", "4GiB"),
            ("IPFS_KIT_TASKS_DISK", "16GiB"),
        ];
        let place = Place::new();
        let master = place.master("m").await;
        assert!(!warnings(&master).await.contains("/dev/shm"), "it allows no program");
        let master = Node::up(&master.stopped().await, &settings).await;
        master.until(&["task", "kinds"], |kinds| kinds[7]["programs"][0] == "sh").await;
        master.says(&["task", "run", "--watch", "exec", "sh"]).await;
        let is_confined = &master.json(&["task", "items", "1"]).await[0]["confinement"]["landlock"];
        assert_eq!(*is_confined, warnings(&master).await.contains("jobs have no /dev/shm"));
    });
}

#[test]
fn a_worker_without_landlock_warns_and_can_leave_jobs_to_others() {
    without_call(libc::SYS_landlock_create_ruleset, without_landlock);
}

async fn without_landlock() {
    let settings = |policy: &'static str| {
        [
            ("IPFS_KIT_TASKS_SANDBOX", policy),
            ("IPFS_KIT_TASKS_MEMORY", "4GiB"),
            ("IPFS_KIT_TASKS_DISK", "16GiB"),
        ]
    };
    let place = Place::new();
    let master = place.master("m").await;
    let folder = place.worker("w1", &master).await.stopped().await;
    let worker = Node::up(&folder, &settings("preferred")).await;
    assert!(warnings(&worker).await.contains("run without Landlock"));
    assert_eq!(finding(&folder, "run without Landlock").await["status"], "warn");
    worker.has_written("run without Landlock").await;

    let worker = Node::up(&worker.stopped().await, &settings("required")).await;
    assert!(warnings(&worker).await.contains("refuses jobs"));
    let folder = place.worker("w2", &master).await.stopped().await;
    let other = Node::up(&folder, &settings("optional")).await;
    assert!(!warnings(&other).await.contains("Landlock"));
    let workers = |kinds: &Value, name: &str| {
        let kind = kinds.as_array()?.iter().find(|kind| kind["kind"] == name)?;
        kind["workers"].as_u64()
    };
    let is_offered =
        |kinds: &Value| (workers(kinds, "noop"), workers(kinds, "analyze")) == (Some(2), Some(1));
    master.until(&["task", "kinds"], is_offered).await;
    let cid = master.says(&["-q", "add", place.file("input", "text").to_str().unwrap()]).await;
    master.says(&["task", "run", "--watch", "analyze", "-i", cid.trim()]).await;
    assert!(master.says(&["task", "explain", "1"]).await.contains("was assigned to n3"));
}
