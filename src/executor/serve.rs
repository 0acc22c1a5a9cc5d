//! The child's side: takes one job, confines itself, does the job and reports.

use std::cell::Cell;
use std::io::{self, Write};
use std::net::Shutdown;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{self, Command, ExitCode, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use ipfs_kit_model::task::job::{Confinement, JobFailure};
use rustix::io::{Errno, retry_on_intr};
use rustix::process::{
    DumpableBehavior, Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group,
    set_child_subreaper, set_dumpable_behavior, set_parent_process_death_signal, setsid, wait,
};

use crate::confine::{calls, files, kernel_settings, resources, shm};
use crate::failure::{Blame, check_status, in_one_line, transient};
use crate::job::{
    GpuAccess, Job, Outcome, PROBE, PROBE_SHM, PROGRAM_WAITS, Program, REPEAT_FILE,
    REPEAT_VARIABLE, SCRATCH, WAITING, WITH_SHM,
};
use crate::kinds::{analyze, transform};
use crate::{lease, session};

const PATH: &str = "/usr/local/bin:/usr/bin:/bin";

/// Set before the job's processes are killed at the end of the lease.
static IS_LEASE_OVER: AtomicBool = AtomicBool::new(false);

thread_local! {
    /// A program that has finished its job, and has stopped itself to wait for the next.
    static STOPPED: Cell<Option<Pid>> = const { Cell::new(None) };
}

/// The `main` of a pool's child. It must be called before any thread is started: only the calling thread, and those
/// that it starts, are confined.
pub fn serve() -> ExitCode {
    exit_code(answer(prepare, |job, ()| run(job)))
}

fn prepare(job: &Job) -> Result<(), JobFailure> {
    if !matches!(job.program, Program::Exec { .. }) {
        return Ok(());
    }
    // This process has to outlive the program's grace. Unlike an ignored signal, a handled one is not inherited.
    signal_hook::flag::register(Signal::TERM.as_raw(), Arc::default())
        .or_worker("handle signals")?;
    if job.gpus.is_some() {
        // The program may write to `/proc`, which must not include the memory of this process.
        set_dumpable_behavior(DumpableBehavior::NotDumpable).or_worker("protect the executor")?;
    }
    // Orphans are reaped here, so that their CPU time stays in the session.
    set_child_subreaper(Some(getpid())).or_worker("adopt the job's processes")
}

fn run(job: &Job) -> Result<(), JobFailure> {
    match &job.program {
        Program::Analyze => analyze::run(&job.args),
        Program::Transform => transform::run(&job.args),
        Program::Exec { path, .. } => exec(path, job),
        Program::Wasm { .. } => Err(transient("this executor runs no modules; check the worker")),
    }
}

/// The `main` of the executable that [`Program::Wasm`] names. `load` can still reach the module and its cache, and must
/// start no thread; `work` runs fully confined, in the job's folder.
pub fn serve_engine<T>(
    load: impl FnOnce(&Job) -> Result<T, JobFailure>,
    work: impl FnOnce(&Job, T) -> Result<(), JobFailure>,
) -> ExitCode {
    // No thread watches the socket during `load`. The signal comes when the thread that started this process ends,
    // which rules it out for spares, but an engine is started by the thread that waits for it.
    let tied = set_parent_process_death_signal(Some(Signal::KILL)).map_err(io::Error::from);
    exit_code(tied.and_then(|()| answer(load, work)))
}

fn exit_code(result: io::Result<()>) -> ExitCode {
    let Err(error) = result else { return ExitCode::SUCCESS };
    eprintln!("can't serve a job: {error}; this binary is only meant to be started by a node");
    ExitCode::FAILURE
}

fn answer<T>(
    load: impl FnOnce(&Job) -> Result<T, JobFailure>,
    work: impl FnOnce(&Job, T) -> Result<(), JobFailure>,
) -> io::Result<()> {
    let mut control = UnixStream::from(io::stdin().as_fd().try_clone_to_owned()?);
    setsid()?;
    // A sandbox may refuse the call, and the job runs without them too.
    let _ = resources::allow_huge_pages();
    let restrict = |memfd| resources::give_up_privileges().and_then(|()| calls::restrict(memfd));
    let mut line = String::new();
    if io::stdin().read_line(&mut line)? == 0 {
        return Ok(());
    }
    if line == PROBE {
        let seccomp = restrict(false).unwrap_or(false);
        let available = Confinement { landlock: files::probe(), seccomp };
        return control.write_all(&serde_json::to_vec(&available)?);
    }
    if line == PROBE_SHM {
        shm::bind(Path::new(shm::PATH)).and_then(|()| restrict(false))?;
        return control.write_all(line.as_bytes());
    }
    control.set_nonblocking(true)?;
    let with_shm = line.strip_prefix(WITH_SHM);
    let job: Job = serde_json::from_str(with_shm.unwrap_or(&line))?;
    let mounted = with_shm.map_or(Ok(()), |_| shm::bind(&job.folder.join(SCRATCH)));
    let mut outcome: Outcome = mounted.or_worker("mount the job's /dev/shm").and_then(|()| {
        if job.gpus.is_some() {
            kernel_settings::protect(with_shm.is_some()).or_worker("confine a job with GPUs")?;
        }
        let seccomp = restrict(job.gpus.is_some()).or_worker("confine the job")?;
        let loaded = load(&job)?;
        let landlock = enter(&job)?;
        work(&job, loaded)?;
        Ok(Confinement { landlock, seccomp })
    });
    while report(&mut control, &job, &outcome)? {
        outcome = run(&job).and(outcome);
    }
    Ok(())
}

/// Whether a run leaves nothing that could affect the next one, once the node has emptied the job's directories.
fn is_repeatable(job: &Job, confinement: Confinement) -> bool {
    // The limit on CPU time would apply to the sum of all runs.
    job.limits.cpu_ms.is_none()
        && match job.program {
            Program::Analyze | Program::Transform => true,
            // A program that waits would keep using its GPUs.
            Program::Exec { .. } => {
                confinement.landlock && (job.gpus.is_none() || STOPPED.get().is_none())
            }
            Program::Wasm { .. } => false,
        }
}

/// Sends an outcome, and says whether the node has then asked for another run.
fn report(control: &mut UnixStream, job: &Job, outcome: &Outcome) -> io::Result<bool> {
    // The outcome may be due to the killing: a failure, or even a success with part of the output.
    while IS_LEASE_OVER.load(Ordering::SeqCst) {
        thread::park();
    }
    let is_alone = matches!(wait(WaitOptions::NOHANG), Err(Errno::CHILD));
    let program_waits = STOPPED.get().is_some();
    let waits = (is_alone || program_waits)
        && outcome.as_ref().is_ok_and(|applied| is_repeatable(job, *applied));
    let mut message = serde_json::to_vec(&outcome.clone().map_err(in_one_line))?;
    message.extend((waits && program_waits).then_some(PROGRAM_WAITS));
    message.extend(waits.then_some(WAITING));
    let socket = waits.then(|| io::stdin().lock());
    let sent = control.write_all(&message);
    let is_asked =
        sent.is_ok() && socket.is_some_and(|socket| lease::await_request(socket).is_ok());
    // The node would kill what the program has left behind, but it may die first.
    if !is_asked && !is_alone {
        // Ends the lease. Only the thread that watches it can find the processes.
        control.shutdown(Shutdown::Read)?;
        loop {
            thread::park();
        }
    }
    sent.map(|()| is_asked)
}

/// Says whether Landlock applies.
fn enter(job: &Job) -> Result<bool, JobFailure> {
    std::env::set_current_dir(&job.folder).or_worker("enter the job's directory")?;
    resources::limit_forks(&job.limits).or_worker("limit the job's processes")?;
    let watch_lease = || thread::Builder::new().spawn(die_with_lease).or_worker("start a thread");
    // The thread needs `/proc` to find a program's processes. Other kinds run in this process, so all of it is confined.
    let landlock = if matches!(job.program, Program::Exec { .. }) {
        watch_lease().and_then(|_| files::restrict(job))?
    } else {
        files::restrict(job).and_then(|landlock| watch_lease().map(|_| landlock))?
    };
    resources::limit(&job.limits).or_worker("set the job's limits")?;
    Ok(landlock)
}

fn die_with_lease() {
    lease::outlast();
    IS_LEASE_OVER.store(true, Ordering::SeqCst);
    // It fails where `/proc` is hidden, and there the job has only this process.
    drop(session::kill(getpid()));
    if kill_process_group(getpid(), Signal::KILL).is_err() {
        process::abort();
    }
}

fn exec(path: &Path, job: &Job) -> Result<(), JobFailure> {
    let scratch = job.folder.join(SCRATCH);
    let repeat_file = scratch.join(REPEAT_FILE);
    let program = match STOPPED.take() {
        Some(program) => {
            kill_process(program, Signal::CONT).map(|()| program).or_worker("resume the program")?
        }
        None => Command::new(path)
            .args(&job.args)
            .env_clear()
            .envs([("PATH", Path::new(PATH)), ("HOME", &scratch), ("TMPDIR", &scratch)])
            .env(REPEAT_VARIABLE, &repeat_file)
            .envs(job.gpus.iter().flat_map(gpu_variables))
            .stdin(Stdio::null())
            .spawn()
            .map(|child| Pid::from_child(&child))
            .or_task(format_args!("start {}", path.display()))?,
    };
    loop {
        let changed =
            retry_on_intr(|| wait(WaitOptions::UNTRACED)).or_worker("wait for the program")?;
        let Some((_, status)) = changed.filter(|(pid, _)| *pid == program) else { continue };
        if !status.stopped() {
            return check_status(ExitStatus::from_raw(status.as_raw()), &job.limits);
        }
        if std::fs::remove_file(&repeat_file).is_ok() {
            STOPPED.set(Some(program));
            return Ok(());
        }
    }
}

fn gpu_variables(gpus: &GpuAccess) -> [(&'static str, String); 2] {
    let visible: Vec<String> = gpus.visible.iter().map(u32::to_string).collect();
    [("CUDA_VISIBLE_DEVICES", visible.join(",")), ("CUDA_DEVICE_ORDER", "PCI_BUS_ID".to_owned())]
}
