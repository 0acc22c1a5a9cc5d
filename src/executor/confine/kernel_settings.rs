//! Keeps a job that may write to `/proc` from the kernel's settings, which root can change without any capability.

use std::io;

use nix::mount::{MsFlags, mount};
use rustix::fs::{StatVfsMountFlags, statvfs};
use rustix::process::geteuid;

/// What container runtimes make read-only too.
const PATHS: [&str; 7] = [
    "/proc/acpi",
    "/proc/bus",
    "/proc/fs",
    "/proc/irq",
    "/proc/scsi",
    "/proc/sys",
    "/proc/sysrq-trigger",
];

/// Makes them read-only for root. It fails if one is writable and the process has no mount namespace of its own.
pub(crate) fn protect(has_namespace: bool) -> io::Result<()> {
    let is_writable = |path: &&str| {
        geteuid().is_root()
            && statvfs(*path).is_ok_and(|it| !it.f_flag.contains(StatVfsMountFlags::RDONLY))
    };
    for path in PATHS.into_iter().filter(is_writable) {
        if !has_namespace {
            return Err(io::Error::other(
                "run the worker as another user than root, or allow it namespaces",
            ));
        }
        let none = None::<&str>;
        mount(Some(path), path, none, MsFlags::MS_BIND | MsFlags::MS_REC, none)?;
        let flags =
            MsFlags::MS_RDONLY | MsFlags::MS_NOSUID | MsFlags::MS_NODEV | MsFlags::MS_NOEXEC;
        mount(none, path, none, MsFlags::MS_BIND | MsFlags::MS_REMOUNT | flags, none)?;
    }
    Ok(())
}
