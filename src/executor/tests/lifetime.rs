//! How jobs start and end.

use std::cell::RefCell;
use std::fs;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use ipfs_kit_executor::{Pool, Program, lease_clock_ms};
use ipfs_kit_model::task::job::FailureClass::{NodeLost, Transient, User};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::process::{Pid, PidfdFlags, pidfd_open};

use crate::case::{CHILD, Case, is_alive, pool};

#[test]
fn a_program_reads_inputs_and_writes_output_and_log() {
    let script = "echo out; echo err >&2; cat - inputs/a >$TMPDIR/a; mv scratch/a output/b";
    let case = Case::shell(script).input("a", "1").succeeds();
    assert_eq!([&case.text("b"), &case.log], ["1", "out\nerr\n"]);
}

#[test]
fn the_way_a_program_ends_gives_the_class() {
    Case::shell("exit 3").fails(User, "code 3");
    Case::shell("exit 75").fails(Transient, "requested a retry");
    Case::shell("kill -SEGV $$").fails(User, "signal 11");
    Case::shell("kill -KILL $PPID; sleep 100").fails(Transient, "signal 9");
    let missing = Program::Exec { path: "/no/program".into(), readable: Vec::new() };
    Case::new(missing, &[]).fails(Transient, "can't start /no/program");
}

#[test]
fn a_child_that_does_not_serve_is_no_success() {
    for program in ["/bin/true", "/no/program"] {
        let pool = Pool::new(program.into(), Vec::new(), 1);
        assert_eq!(Case::shell("true").run(&pool).unwrap_err().class, Transient);
    }
}

#[test]
fn nothing_outlives_a_job_that_succeeds() {
    assert!(!is_alive(&Case::shell("(sleep 100 & echo $!)").succeeds().log));
}

#[test]
fn a_program_can_create_and_signal_process_groups() {
    assert_eq!(Case::shell("timeout 0.1 sleep 50; echo $?").succeeds().log, "124\n");
    let script = "bash -c 'set -m; sleep 50 & kill -KILL -- -$!; wait $!; echo $?' 2>/dev/null";
    assert_eq!(Case::shell(script).succeeds().log, "137\n");
}

#[test]
fn no_process_group_outlives_its_job() {
    let script = "bash -c 'set -m; sleep 100 & echo $!'";
    assert!(!is_alive(&Case::shell(script).succeeds().log));
    let script = format!("{script}; kill -KILL $PPID; sleep 100");
    assert!(!is_alive(&Case::shell(&script).fails(Transient, "signal 9").log));
}

/// Cancels a script as soon as it has logged something, and returns its log.
fn cancel(script: &str) -> String {
    let log = RefCell::new(Vec::new());
    let is_cancelled = || !log.borrow().is_empty();
    let mut append = |piece: &[u8]| log.borrow_mut().extend_from_slice(piece);
    let outcome = pool(0).run(&Case::shell(script).job, &is_cancelled, &mut append);
    assert_eq!(outcome.unwrap_err().class, NodeLost);
    String::from_utf8(log.into_inner()).unwrap()
}

#[test]
fn a_cancelled_job_may_clean_up() {
    assert_eq!(cancel("trap 'echo bye; exit' TERM; echo hi; while :; do :; done"), "hi\nbye\n");
}

#[test]
fn a_cancelled_job_that_stays_is_killed() {
    let log = cancel("trap '' TERM; echo $$; sleep 30; echo survived");
    assert!(!log.contains("survived") && !is_alive(&log));
}

#[test]
fn grandchildren_die_with_a_node_that_is_killed() {
    let case = Case::shell("");
    // `timeout` moves into a process group of its own.
    let script = "timeout 100 sh -c 'sleep 100 & echo $!; wait'; true";
    let args = ["node", case.job.folder.to_str().unwrap(), script];
    let mut node = Command::new(CHILD).args(args).stdout(Stdio::piped()).spawn().unwrap();
    let line = BufReader::new(node.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
    let pid = Pid::from_raw(line.parse().unwrap()).unwrap();
    let grandchild = pidfd_open(pid, PidfdFlags::empty()).unwrap();
    node.kill().unwrap();
    node.wait().unwrap();
    let patience = Timespec { tv_sec: 60, tv_nsec: 0 };
    assert_eq!(poll(&mut [PollFd::new(&grandchild, PollFlags::IN)], Some(&patience)), Ok(1));
}

#[test]
fn a_pool_starts_spares_with_its_first_job_and_uses_each_once() {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("child");
    let pool = Pool::new(program.clone(), Vec::new(), 2);
    let succeeds = || Case::shell("true").run(&pool).is_ok();
    std::os::unix::fs::symlink(CHILD, &program).unwrap();
    assert!(succeeds());
    fs::remove_file(program).unwrap();
    assert_eq!([succeeds(), succeeds(), succeeds()], [true, true, false]);
}

#[test]
fn threads_share_a_pool_whose_spares_outlive_them() {
    let pool = &pool(2);
    for _ in 0..5 {
        std::thread::scope(|scope| {
            for number in 0..4 {
                scope.spawn(move || {
                    let mut case = Case::shell(&format!("echo {number}"));
                    case.run(pool).unwrap();
                    assert_eq!(case.log, format!("{number}\n"));
                });
            }
        });
    }
}

#[test]
fn a_job_ends_with_its_lease_although_its_node_stands_still() {
    let mut stand_still = |pid: &[u8]| {
        let pid = Pid::from_raw(str::from_utf8(pid).unwrap().trim().parse().unwrap()).unwrap();
        // On a very slow machine it is gone already.
        let Ok(process) = pidfd_open(pid, PidfdFlags::empty()) else { return };
        let patience = Timespec { tv_sec: 50, tv_nsec: 0 };
        assert_eq!(poll(&mut [PollFd::new(&process, PollFlags::IN)], Some(&patience)), Ok(1));
    };
    let case = Case::shell("echo $$; exec sleep 100");
    let until_ms = lease_clock_ms() + 1_000;
    let outcome = pool(0).run_leased(&case.job, &|| until_ms, &mut stand_still);
    assert_eq!(outcome.unwrap_err().class, NodeLost);
}
