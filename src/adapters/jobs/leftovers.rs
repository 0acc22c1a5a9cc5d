//! Removes the job directories of earlier runs. They can have millions of entries, so the node starts meanwhile.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::mpsc::{RecvTimeoutError, sync_channel};
use std::time::Duration;

use super::{JOBS, folder};

const PREFIX: &str = "jobs.removed-";
/// The node may need the space to start, and large files go quickly.
const WAIT: Duration = Duration::from_secs(5);

/// Runs before there are actors, on a thread that nobody joins. The next start finishes an interrupted removal.
pub fn remove(data: &Path) {
    remove_with(data, |job| {
        if let Err(reason) = std::thread::Builder::new().name("leftovers".into()).spawn(job) {
            tracing::warn!(%reason, "the files of earlier jobs remain until the next start");
        }
    });
}

pub(super) fn remove_with(data: &Path, spawn: impl FnOnce(Box<dyn FnOnce() + Send>)) {
    // Renamed first, because a new job may get the name of an old one.
    let jobs = data.join(JOBS);
    let renamed = jobs.symlink_metadata().map(|it| data.join(format!("{PREFIX}{}", it.ino())));
    if renamed.and_then(|renamed| fs::rename(&jobs, renamed)).is_err() {
        folder::remove(&jobs);
    }
    let entries = fs::read_dir(data).into_iter().flatten().flatten();
    let left: Vec<_> = entries
        .filter(|entry| entry.file_name().to_string_lossy().starts_with(PREFIX))
        .map(|entry| entry.path())
        .collect();
    if left.is_empty() {
        return;
    }
    let (finished, waiting) = sync_channel(1);
    spawn(Box::new(move || {
        left.iter().for_each(|path| folder::remove(path));
        let _ = finished.send(());
    }));
    if waiting.recv_timeout(WAIT) == Err(RecvTimeoutError::Timeout) {
        tracing::info!("removing the files of earlier jobs in the background");
    }
}
