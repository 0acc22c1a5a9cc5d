//! Jobs that take too much. Each bomb has a bound of its own, in case the limit fails.

use std::process::Command;

use ipfs_kit_model::task::job::FailureClass::Resource;
use ipfs_kit_model::task::job::JobLimits;

use crate::case::{CHILD, Case, MIB, is_alive};

#[test]
fn an_endless_loop_or_a_stall_ends_by_the_clock() {
    for script in ["while :; do :; done", "exec sleep 100 >&- 2>&-", "kill -STOP 0"] {
        Case::shell(script).limit(|limits| limits.wall_ms = 100).fails(Resource, "wall_ms");
    }
}

#[test]
fn processor_time_of_short_processes_adds_up() {
    Case::shell("while :; do (i=0; while [ $i -lt 9000 ]; do i=$((i+1)); done); done")
        .limit(|limits| limits.cpu_ms = Some(200))
        .fails(Resource, "cpu_ms");
}

#[test]
fn memory_of_all_processes_adds_up() {
    Case::shell(r#"for i in 1 2 3; do "$0" hold 30 & done; wait"#)
        .limit(|limits| limits.memory_bytes = 64 * MIB)
        .fails(Resource, "memory_bytes");
}

#[test]
fn a_disk_flood_is_ended() {
    for script in [
        "head -c 9000000 /dev/zero >output/a; true",
        "head -c 600000 /dev/zero | tee output/a >scratch/a",
        "head -c 600000 /dev/zero | tee output/a >scratch/a; sleep 100",
        "cd scratch; exec 3>a 4>b; rm a b; for f in 3 4; do head -c 600000 /dev/zero >&$f; done; sleep 100",
    ] {
        Case::shell(script).limit(|limits| limits.disk_bytes = MIB).fails(Resource, "disk_bytes");
    }
}

#[test]
fn a_gzip_bomb_is_cut_off_at_the_limit() {
    let bomb = Case::transform("compress").input("a", vec![0; 1 << 20]).succeeds().bytes("a.gz");
    let case = Case::transform("decompress").input("a.gz", bomb);
    let case = case.limit(|limits| limits.disk_bytes = 1000).fails(Resource, "disk_bytes");
    assert_eq!(case.bytes("a").len(), 1001);
}

#[test]
fn a_flood_of_empty_files_is_ended() {
    Case::shell("cd output; seq 100001 | xargs touch")
        .limit(|limits| limits.wall_ms = 600_000)
        .fails(Resource, "files and directories");
}

#[test]
fn a_long_log_is_cut_and_the_job_continues() {
    let case = Case::shell("yes | head -c 3000000; echo done >output/a");
    let case = case.limit(|limits| limits.log_bytes = 100_000).succeeds();
    assert_eq!(case.log.split_at(100_000).0, "y\n".repeat(50_000));
    assert_eq!(&case.log[100_000..], "\n[the log is truncated; raise the limit log_bytes]\n");
    assert_eq!(case.text("a"), "done\n");
    Case::shell("yes").limit(|limits| limits.wall_ms = 300).fails(Resource, "wall_ms");
}

#[test]
fn processes_in_other_groups_count() {
    Case::shell(r#"timeout 50 "$0" hold 90; true"#)
        .limit(|limits| limits.memory_bytes = 64 * MIB)
        .fails(Resource, "memory_bytes");
}

#[test]
fn a_full_disk_is_the_workers_fault_even_if_the_program_ignores_it() {
    let on_small_disk = |script: &str| {
        let disk = tempfile::tempdir().unwrap();
        let node =
            r#"mount -t tmpfs -o size=4m none "$1" && mkdir "$1/inputs" && exec "$0" node "$@""#;
        let mut unshare = Command::new("unshare");
        unshare.args(["-Urm", "sh", "-c", node, CHILD]).arg(disk.path()).arg(script).output()
    };
    if !on_small_disk("true").is_ok_and(|ended| ended.status.success()) {
        return crate::skip::report("needs a mount namespace");
    }
    for (script, class) in [
        ("head -c 9000000 /dev/zero >scratch/a", "Transient"),
        ("head -c 9000000 /dev/zero >output/a; true", "Transient"),
        ("head -c 9000 /dev/zero >output/a; false", "User"),
    ] {
        let error = String::from_utf8(on_small_disk(script).unwrap().stderr).unwrap();
        assert!(error.contains(class), "{script}: {error}");
    }
}

#[test]
fn a_fork_bomb_is_ended_with_all_its_processes() {
    let script =
        "f() { [ $1 = 0 ] || for i in 1 2; do f $(($1-1)) & echo $!; done; exec sleep 100; }; f 6";
    let case = Case::shell(script).limit(|limits| limits.processes = 16);
    assert!(!case.fails(Resource, "limit processes").log.lines().any(is_alive));
}

#[test]
fn open_files_are_limited_even_for_root() {
    let case = Case::shell("ulimit -n 64 2>/dev/null; ulimit -n");
    assert_eq!(case.limit(|limits| limits.open_files = 32).succeeds().log, "32\n");
    let case = Case::transform("copy").input("a", "1");
    case.limit(|limits| limits.open_files = 3).fails(Resource, "open_files");
}

#[test]
fn a_job_may_use_all_of_its_limits() {
    Case::shell("echo abc; echo abc >output/a; exec sleep 0.1")
        .limit(|limits| (limits.log_bytes, limits.disk_bytes, limits.processes) = (4, 4, 1))
        .succeeds();
}

#[test]
fn the_largest_limits_overflow_nothing() {
    let largest = JobLimits {
        memory_bytes: u64::MAX,
        wall_ms: u64::MAX,
        cpu_ms: Some(u64::MAX),
        disk_bytes: u64::MAX - 9,
        log_bytes: u64::MAX,
        open_files: u32::MAX,
        processes: u32::MAX,
        fuel: None,
    };
    Case::shell("echo a >output/a && sleep 0.1").limit(|limits| *limits = largest).succeeds();
}
