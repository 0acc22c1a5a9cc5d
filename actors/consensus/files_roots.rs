//! A copy of the current root of each namespace of a standalone node's mutable files, outside `state/`.
//!
//! Garbage collection deletes earlier roots, so a backup names one that is soon gone. Without this copy, losing the
//! state would make every file unreachable, even those that have not changed since the backup. A root that a restore
//! replaces is set aside as `NAMESPACE@EPOCH` for as long as it is pinned, because that pin is in no earlier backup.

use std::collections::BTreeMap;

use ipfs_kit_core::files::SET_ASIDE;
use ipfs_kit_core::id::Cid;
use ipfs_kit_store::disk::{Disk, DiskError, Io, Open, create_dir_durable, join};
use ipfs_kit_store::files::{FileError, read_bounded};

const DIR: &str = "files.roots";
/// Of each file. It is overwritten within one sector, which takes one sync instead of the two of a rename.
const BYTES: usize = 256;

/// `None` for a namespace that was removed. The change is committed already, so a failure is only logged.
pub(super) fn save(disk: &dyn Disk, namespace: &str, root: Option<&Cid>) {
    if let Err(reason) = write(disk, namespace, root) {
        tracing::warn!(%reason, "a restore would not find the latest mutable files");
    }
}

fn write(disk: &dyn Disk, namespace: &str, root: Option<&Cid>) -> Result<(), DiskError> {
    let path = join(DIR, namespace);
    let file = match disk.open(&path, Open::Write, Io::Buffered) {
        Err(error) if error.is_not_found() => {
            create_dir_durable(disk, DIR)?;
            let file = disk.open(&path, Open::Create, Io::Buffered)?;
            disk.sync_dir(DIR)?;
            file
        }
        opened => opened?,
    };
    let text = root.map(Cid::to_string).unwrap_or_default();
    file.write_at(0, format!("{text:BYTES$}").as_bytes())?;
    file.sync()
}

/// Protects a copy from later commits, unless an earlier restore has done so; durable on return.
pub(crate) fn set_aside(disk: &dyn Disk, name: &str, epoch: u64) -> Result<(), DiskError> {
    if name.contains(SET_ASIDE) {
        return Ok(());
    }
    let taken = disk.list(DIR)?;
    let mut aside = format!("{name}{SET_ASIDE}{epoch}");
    // With a clock that is behind, two restores of one backup get the same epoch.
    while taken.iter().any(|it| it.name == aside) {
        aside.push(SET_ASIDE);
    }
    disk.rename(&join(DIR, name), &join(DIR, &aside))?;
    disk.sync_dir(DIR)
}

/// After a failure, the next start tries again.
pub(super) fn remove(disk: &dyn Disk, name: &str) {
    if let Err(reason) = disk.remove(&join(DIR, name)).and_then(|()| disk.sync_dir(DIR)) {
        tracing::warn!(%reason, "a restore would pin former mutable files again");
    }
}

/// By file name.
pub(crate) fn load(disk: &dyn Disk) -> Result<BTreeMap<String, Cid>, FileError> {
    let listed = match disk.list(DIR) {
        Err(error) if error.is_not_found() => Vec::new(),
        listed => listed?,
    };
    let mut roots = BTreeMap::new();
    for name in listed.into_iter().map(|it| it.name) {
        let bytes = read_bounded(disk, &join(DIR, &name), BYTES as u64)?.unwrap_or_default();
        let text = String::from_utf8_lossy(&bytes);
        match text.trim().parse() {
            Ok(root) => drop(roots.insert(name, root)),
            Err(_) if text.trim().is_empty() => {}
            Err(_) => tracing::warn!("{DIR}/{name} is corrupt; the root in it is not recovered"),
        }
    }
    Ok(roots)
}
