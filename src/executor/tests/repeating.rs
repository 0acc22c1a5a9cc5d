//! One child for the jobs of a batch.

use ipfs_kit_executor::{IdleChild, Pool};
use ipfs_kit_model::task::job::{FailureClass, JobFailure};

use crate::case::{Case, is_alive, pool};

/// The log of one run, and the child if it waits.
fn run(
    pool: &Pool,
    case: &Case,
    previous: Option<IdleChild>,
) -> Result<(String, Option<IdleChild>), JobFailure> {
    let mut log = String::new();
    let print = &mut |bytes: &[u8]| log += &String::from_utf8_lossy(bytes);
    let (_, idle) = pool.run_after(previous, &case.job, &|| u64::MAX, print)?;
    Ok((log, idle))
}

#[test]
fn a_child_repeats_only_its_own_job_and_ends_when_it_is_dropped() {
    let (pool, case) = (pool(0), Case::shell("echo $PPID"));
    let (first, idle) = run(&pool, &case, None).unwrap();
    let (second, idle) = run(&pool, &case, idle).unwrap();
    assert_eq!(first == second, pool.probe().unwrap().landlock);
    let (other, _) = run(&pool, &Case::shell("echo $PPID"), idle).unwrap();
    assert!(other != second && !is_alive(&second) && !is_alive(&other));
}

#[test]
fn a_child_is_not_kept_if_its_run_could_affect_the_next() {
    for case in [
        Case::shell("sleep 600 &"),
        Case::shell("yes | head -c 50000").limit(|limits| limits.log_bytes = 10),
        Case::shell("true").limit(|limits| limits.cpu_ms = Some(60_000)),
    ] {
        assert!(run(&pool(0), &case, None).unwrap().1.is_none(), "{:?}", case.job.args);
    }
}

#[test]
fn a_repeated_run_has_its_own_outcome_and_limits() {
    for (script, class) in
        [("exit 3", FailureClass::User), ("yes >output/a", FailureClass::Resource)]
    {
        let case = Case::shell(". inputs/script").limit(|limits| limits.disk_bytes = 1_000);
        let (pool, case) = (pool(0), case.input("script", "true"));
        let (_, idle) = run(&pool, &case, None).unwrap();
        assert_eq!(run(&pool, &case.input("script", script), idle).unwrap_err().class, class);
    }
}

/// Runs `inputs/script` for each job, in one process.
fn waiting_program(first_script: &str) -> Case {
    Case::shell(
        "while . inputs/script; do echo $$; : >$JOB_REPEAT_FILE; kill -STOP $$; done; exit 3",
    )
    .input("script", first_script)
}

#[test]
fn a_program_that_waits_gets_the_next_job_and_ends_with_its_child() {
    let (pool, case) = (pool(0), waiting_program("true"));
    let (first, idle) = run(&pool, &case, None).unwrap();
    assert_eq!(idle.is_some(), pool.probe().unwrap().landlock);
    let (second, idle) = run(&pool, &case, idle).unwrap();
    assert_eq!(first == second, idle.is_some());
    drop(idle);
    assert!(!is_alive(&first) && !is_alive(&second));

    let (_, idle) = run(&pool, &case, None).unwrap();
    let failed = run(&pool, &case.input("script", "false"), idle).unwrap_err();
    assert_eq!(failed.class, FailureClass::User);
}

#[test]
fn a_program_does_not_wait_if_it_could_affect_the_next_job() {
    for case in [
        waiting_program("true").limit(|limits| limits.cpu_ms = Some(60_000)),
        waiting_program("true").limit(|limits| limits.log_bytes = 1),
    ] {
        assert!(run(&pool(0), &case, None).unwrap().1.is_none());
    }
}

#[test]
fn the_output_of_a_waiting_program_is_checked_again_once_it_is_killed() {
    let case = waiting_program("ln -s ../inputs/script output/link");
    let (program, idle) = run(&pool(0), &case, None).unwrap();
    assert!(idle.and_then(|it| it.finish_output().unwrap()).is_none() && !is_alive(&program));
    assert!(case.job.folder.join("output/link").symlink_metadata().unwrap().is_file());

    let case = waiting_program("true").limit(|limits| limits.disk_bytes = 1_000);
    if let (_, Some(idle)) = run(&pool(0), &case, None).unwrap() {
        std::fs::write(case.job.folder.join("output/late"), [0; 2_000]).unwrap();
        assert_eq!(idle.finish_output().unwrap_err().class, FailureClass::Resource);
    }
}

#[test]
fn a_stop_alone_does_not_end_a_job() {
    let case = Case::shell("kill -STOP $$").limit(|limits| limits.wall_ms = 300);
    assert_eq!(run(&pool(0), &case, None).unwrap_err().class, FailureClass::Resource);
}
