//! A file that only takes space, so that a node can start on a full disk by deleting it.
//!
//! A running node keeps it, because whatever fills the disk would take that space too.

use crate::disk::{Disk, DiskError, Io, Open};

const FILE: &str = "ballast";
const BYTES: u64 = 16 << 20;

/// Deletes the file if the disk is nearly full, and creates it if there is ample space. A node can run without either.
pub fn adjust(disk: &dyn Disk) {
    let adjusted = disk.space().and_then(|space| match space.free_bytes / BYTES {
        0 => release(disk),
        1..16 => Ok(()),
        _ => create(disk),
    });
    if let Err(error) = adjusted {
        tracing::warn!(%error, "the ballast file can't be changed; the node may not start on a full disk");
    }
}

/// Deletes the file, if there is one.
///
/// # Errors
/// The disk's.
pub fn release(disk: &dyn Disk) -> Result<(), DiskError> {
    match disk.remove(FILE) {
        Err(error) if error.is_not_found() => return Ok(()),
        removed => removed?,
    }
    tracing::warn!("the disk is full; the ballast file was deleted so that content can be removed");
    disk.sync_dir("")
}

fn create(disk: &dyn Disk) -> Result<(), DiskError> {
    let file = match disk.open(FILE, Open::Write, Io::Buffered) {
        Err(error) if error.is_not_found() => disk.open(FILE, Open::Create, Io::Buffered),
        opened => opened,
    };
    file?.preallocate(BYTES)
}
