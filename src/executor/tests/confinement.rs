//! What a job can reach. Each test holds the reported confinement against what happened, on any kernel.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use ipfs_kit_executor::{GpuAccess, Program};
use ipfs_kit_model::task::job::FailureClass::{Resource, Transient, User};

use crate::case::{Case, MIB, pool};

#[test]
fn landlock_is_reported_exactly_when_it_keeps_a_job_in() {
    for attempt in [
        "cat ../key",
        "cat inputs/link",
        "ls ..",
        "echo >>inputs/a",
        "rm inputs/a",
        "echo >../new",
        "ln ../key output/key",
    ] {
        let case = Case::shell(&format!("({attempt}) || echo refused"));
        let mut case = case.input("a", "1").link("link", "../../key");
        fs::write(case.node.path().join("key"), "secret").unwrap();
        let confinement = case.run(&pool(0)).unwrap();
        assert_eq!(case.log.contains("refused"), confinement.landlock, "{attempt}");
    }
}

#[test]
fn seccomp_is_reported_exactly_when_it_keeps_a_job_in() {
    let node = std::process::id();
    let group = nix::unistd::getpgrp().as_raw().max(1);
    let signals = format!("for p in {node} -{group}; do kill -s 0 -- $p 2>&- && echo $p; done");
    let mut case = Case::shell(&format!(r#""$0" probe; {signals}; true"#));
    let confinement = case.run(&pool(0)).unwrap();
    assert_eq!(case.log == "streams\n", confinement.seccomp, "{}", case.log);
}

#[test]
fn the_operator_can_share_paths_but_not_the_nodes() {
    let mut case = Case::shell("cat ../model");
    let model = case.node.path().join("model");
    fs::write(&model, "weights").unwrap();
    case.job.program = Program::Exec { path: "/bin/sh".into(), readable: vec![model] };
    assert_eq!(case.succeeds().log, "weights");

    let mut case = Case::shell("true");
    let readable = vec![case.node.path().into()];
    case.job.program = Program::Exec { path: "/bin/sh".into(), readable };
    case.fails(Transient, "contains the node's files");
}

#[test]
fn the_environment_is_clean() {
    let program = Program::Exec { path: "/usr/bin/env".into(), readable: Vec::new() };
    let case = Case::new(program, &[]).succeeds();
    let log = case.log.replace(case.job.folder.to_str().unwrap(), "JOB");
    assert_eq!(
        log,
        "HOME=JOB/scratch\nJOB_REPEAT_FILE=JOB/scratch/.ipfs-kit-repeat\nPATH=/usr/local/bin:/usr/bin:/bin\nTMPDIR=JOB/scratch\n"
    );
}

#[test]
fn the_output_is_fit_to_be_read() {
    Case::shell("mkfifo output/pipe").fails(User, "output/pipe is not a file");
    let script = "cd output; ln -s / link; mkdir d; echo >d/a; chmod 0 d/a; chmod 500 d";
    let case = Case::shell(script).succeeds();
    let mode = |name| case.output(name).metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!([mode("d"), mode("d/a")], [0o700, 0o400]);

    let mut case = Case::shell("rmdir output && ln -s .. output");
    assert_eq!(case.run(&pool(0)).unwrap_err().class, User);
}

#[test]
fn the_probe_predicts_the_confinement_of_a_job() {
    let pool = pool(0);
    assert_eq!(pool.probe().unwrap(), Case::shell("true").run(&pool).unwrap());
}

fn has_namespaces() -> bool {
    let bind = ["-Urm", "mount", "--bind", "/dev/shm", "/dev/shm"];
    let has = Command::new("unshare").args(bind).output().is_ok_and(|ended| ended.status.success());
    if !has {
        crate::skip::report("needs a mount namespace");
    }
    has
}

#[test]
fn shared_memory_is_private_and_counts_as_disk_space() {
    if !has_namespaces() {
        return;
    }
    let _of_another_program = tempfile::NamedTempFile::new_in("/dev/shm").unwrap();
    let case = Case::shell("echo 1 >/dev/shm/own && ls -A /dev/shm && id -u").succeeds();
    assert_eq!(case.log, format!("own\n{}\n", rustix::process::geteuid().as_raw()));
    Case::shell("head -c 600000 /dev/zero | tee /dev/shm/a >/dev/shm/b")
        .limit(|limits| limits.disk_bytes = MIB)
        .fails(Resource, "disk_bytes");
}

#[test]
fn shared_memory_hides_nothing_that_the_operator_shares() {
    let model = tempfile::NamedTempFile::new_in("/dev/shm").unwrap();
    fs::write(&model, "weights").unwrap();
    let program = Program::Exec { path: "/bin/cat".into(), readable: vec![model.path().into()] };
    assert_eq!(Case::new(program, &[model.path().to_str().unwrap()]).succeeds().log, "weights");
}

#[test]
fn a_program_has_no_capabilities() {
    let program = Program::Exec { path: "/bin/grep".into(), readable: vec!["/proc".into()] };
    let case = Case::new(program, &["CapPrm", "/proc/self/status"]).succeeds();
    assert_eq!(case.log, "CapPrm:\t0000000000000000\n");
}

#[test]
fn a_program_may_use_huge_pages_although_the_node_does_not() {
    let state = || {
        let readable = vec!["/proc".into()];
        let program = Program::Exec { path: "/bin/grep".into(), readable };
        Case::new(program, &["THP_enabled", "/proc/self/status"]).succeeds().log
    };
    let before = state();
    rustix::thread::disable_transparent_huge_pages(true).unwrap();
    assert_eq!(state(), before);
}

#[test]
fn only_a_job_with_gpus_gets_what_cuda_needs() {
    let script = r#"exec 2>/dev/null; echo "[$CUDA_VISIBLE_DEVICES]"; "$0" probe | grep memfd
        sh -c 'echo name >/proc/self/task/$$/comm && echo comm'
        (: >>../nvidia0) && echo device; (: >>/proc/$PPID/mem) && echo memory; true"#;
    for (has_gpus, log) in [(true, "[0,2]\nmemfd\ncomm\ndevice\n"), (false, "[]\n")] {
        let mut case = Case::shell(script);
        let device = case.node.path().join("nvidia0");
        fs::write(&device, "").unwrap();
        case.job.gpus = has_gpus.then(|| GpuAccess { visible: vec![0, 2], devices: vec![device] });
        let applied = case.run(&pool(0)).unwrap();
        assert_eq!(
            case.log == log,
            has_gpus || (applied.landlock && applied.seccomp),
            "{}",
            case.log
        );
    }
}

#[test]
fn a_job_with_gpus_cannot_change_the_kernels_settings() {
    let mut case = Case::shell("! test -w /proc/sys/kernel/core_pattern");
    case.job.gpus = Some(GpuAccess { visible: vec![0], devices: Vec::new() });
    case.succeeds();
}
