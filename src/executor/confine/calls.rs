//! Seccomp: the system calls that a job may not make.
//!
//! The list says what is refused, not what is allowed, since operators run programs that we have never seen.

use std::collections::BTreeMap;
use std::io;

use nix::libc;
use nix::unistd::{Pid, getpgid};
use seccompiler::SeccompCmpOp::{Eq, MaskedEq, Ne};
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition,
    SeccompFilter, SeccompRule, TargetArch,
};

const REFUSED: &[i64] = &[
    // The network, and the ring that makes calls past this filter.
    libc::SYS_socket,
    libc::SYS_bind,
    libc::SYS_connect,
    libc::SYS_io_uring_setup,
    libc::SYS_io_uring_enter,
    libc::SYS_io_uring_register,
    // Other processes.
    libc::SYS_ptrace,
    libc::SYS_process_vm_readv,
    libc::SYS_process_vm_writev,
    libc::SYS_pidfd_getfd,
    // Leaving the session by which the job is measured and killed.
    libc::SYS_setsid,
    // Memory that no process is charged for, or that belongs to others.
    libc::SYS_shmget,
    libc::SYS_shmat,
    libc::SYS_shmctl,
    libc::SYS_msgget,
    libc::SYS_semget,
    libc::SYS_mq_open,
    // Older Landlock lets any file be truncated by name.
    libc::SYS_truncate,
    // Parts of the kernel that no job needs.
    libc::SYS_unshare,
    libc::SYS_setns,
    libc::SYS_mount,
    libc::SYS_bpf,
    libc::SYS_perf_event_open,
    libc::SYS_userfaultfd,
    libc::SYS_keyctl,
    libc::SYS_add_key,
    libc::SYS_request_key,
];

/// Calls whose first argument is a process to be signalled.
const SIGNALLING: &[i64] = &[
    libc::SYS_kill,
    libc::SYS_tkill,
    libc::SYS_tgkill,
    libc::SYS_rt_sigqueueinfo,
    libc::SYS_rt_tgsigqueueinfo,
    libc::SYS_pidfd_open,
];

/// On x86-64, each call may have a second number with this bit.
const X32: i64 = 0x4000_0000;
/// The second numbers of `ptrace`, of the two `sigqueueinfo` and of the two `process_vm` differ by more.
const X32_OWN: [i64; 5] = [521, 524, 536, 539, 540];
const SOCKET_TYPE: u64 = 0xf;

/// Says whether the kernel took the filters. CUDA does not start without `memfd_create`.
pub(crate) fn restrict(allows_memfd: bool) -> io::Result<bool> {
    let Ok(arch) = TargetArch::try_from(std::env::consts::ARCH) else { return Ok(false) };
    let mut filters = vec![refusals(arch).map_err(io::Error::other)?];
    if !allows_memfd {
        filters.push(no_memfd(arch).map_err(io::Error::other)?);
    }
    match filters.iter().try_for_each(|filter| seccompiler::apply_filter(filter)) {
        Ok(()) => Ok(true),
        Err(seccompiler::Error::Seccomp(error))
            if matches!(error.raw_os_error(), Some(libc::ENOSYS | libc::EINVAL | libc::EPERM)) =>
        {
            Ok(false)
        }
        Err(error) => Err(io::Error::other(error)),
    }
}

/// No process is charged for a file in memory. Programs, wasmtime among them, do without one if the kernel seems to lack
/// the call, but give up if it is refused.
fn no_memfd(arch: TargetArch) -> Result<BpfProgram, BackendError> {
    let rules = [0, X32].map(|bit| (libc::SYS_memfd_create | bit, Vec::new()));
    let missing = SeccompAction::Errno(libc::ENOSYS.cast_unsigned());
    SeccompFilter::new(rules.into(), SeccompAction::Allow, missing, arch)?.try_into()
}

fn refusals(arch: TargetArch) -> Result<BpfProgram, BackendError> {
    let mut rules: BTreeMap<i64, _> = REFUSED.iter().map(|call| (*call, Vec::new())).collect();
    let mut refuse = |call: i64, when: &[(u8, SeccompCmpOp, i32)]| {
        let conditions = when.iter().cloned().map(|(argument, comparison, value)| {
            let value = value.cast_unsigned().into();
            SeccompCondition::new(argument, SeccompCmpArgLen::Dword, comparison, value)
        });
        let rule = SeccompRule::new(conditions.collect::<Result<_, _>>()?);
        rule.map(|rule| rules.entry(call).or_default().push(rule))
    };
    // A filter can't tell whose a process is. Where Landlock can't either, the node is still spared.
    let node = std::os::unix::process::parent_id().cast_signed();
    for call in SIGNALLING {
        refuse(*call, &[(0, Eq, node)])?;
    }
    refuse(libc::SYS_kill, &[(0, Eq, -1)])?;
    if let Ok(group @ 2..) = getpgid(Some(Pid::from_raw(node))).map(Pid::as_raw) {
        refuse(libc::SYS_kill, &[(0, Eq, -group)])?;
    }
    refuse(libc::SYS_prlimit64, &[(0, Ne, 0)])?;
    // Runtimes use pairs of streams as pipes. Datagrams could be sent to any address.
    refuse(libc::SYS_socketpair, &[(0, Ne, libc::AF_UNIX)])?;
    for kind in [libc::SOCK_DGRAM, libc::SOCK_RAW] {
        refuse(libc::SYS_socketpair, &[(1, MaskedEq(SOCKET_TYPE), kind)])?;
    }
    // Other modes take room on the disk without making the file longer.
    refuse(libc::SYS_fallocate, &[(1, Ne, 0)])?;
    if arch == TargetArch::x86_64 {
        let calls: Vec<i64> = rules.keys().copied().chain(X32_OWN).collect();
        rules.extend(calls.into_iter().map(|call| (call | X32, Vec::new())));
    }
    let refusal = SeccompAction::Errno(libc::EPERM.cast_unsigned());
    SeccompFilter::new(rules, SeccompAction::Allow, refusal, arch)?.try_into()
}
