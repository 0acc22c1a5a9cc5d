//! A job's folder, as the node sees it: before, during and after the run.

use std::fs::{self, Metadata, Permissions};
use std::io::{self, ErrorKind};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;

use ipfs_kit_model::task::job::JobFailure;

use crate::failure::{Blame, Limit, resource, user};
use crate::job::{INPUTS, Job, OUTPUT, Program, SCRATCH};
use crate::links::file_to_copy;
use crate::walk::Walk;

/// Empty files take no bytes, but they take inodes, and memory of whoever adds the output.
const ENTRIES_MAX: usize = 100_000;
/// File systems refuse writes somewhat before their last block is used.
const FREE_BYTES_MIN: u64 = 1 << 20;

pub(crate) fn prepare(job: &Job) -> Result<(), JobFailure> {
    job.folder.join(INPUTS).metadata().or_worker("find the job's inputs")?;
    for name in [OUTPUT, SCRATCH] {
        fs::create_dir_all(job.folder.join(name)).or_worker(format_args!("create {name}/"))?;
    }
    Ok(())
}

fn written(job: &Job) -> impl Iterator<Item = io::Result<(PathBuf, Metadata)>> {
    [OUTPUT, SCRATCH].into_iter().flat_map(|name| Walk::new(job.folder.join(name)))
}

/// What a job has written.
#[derive(Default)]
pub(crate) struct Written {
    /// Lengths, not blocks: a sparse file is as large as any other once it is read.
    bytes: u64,
    entries: usize,
    has_output_directory: bool,
    /// Something in the output that can't be imported.
    special: Option<PathBuf>,
    /// The symbolic links in the output.
    links: Vec<PathBuf>,
}

impl Written {
    fn count(&mut self, metadata: &Metadata) {
        self.entries += 1;
        if !metadata.is_dir() {
            self.bytes = self.bytes.saturating_add(metadata.len());
        }
    }

    pub(crate) fn check_size(&self, job: &Job) -> Result<(), JobFailure> {
        if self.bytes > job.limits.disk_bytes {
            return Err(Limit::Disk.exceeded(&job.limits));
        }
        if self.entries > ENTRIES_MAX {
            return Err(resource(format!(
                "the job created more than {ENTRIES_MAX} files and directories; \
                 split it, or write an archive"
            )));
        }
        Ok(())
    }

    pub(crate) fn check_output(&self, job: &Job) -> Result<(), JobFailure> {
        if !self.has_output_directory {
            return Err(user("the job removed or replaced output/; write into it instead"));
        }
        let Some(path) = &self.special else { return Ok(()) };
        let path = path.strip_prefix(&job.folder).unwrap_or(path).display();
        Err(user(format!("{path} is not a file, directory or link; keep it in scratch/")))
    }

    /// Replaces links to the job's own files with copies, which count towards its disk limit.
    pub(crate) fn copy_linked_files(mut self, job: &Job) -> Result<(), JobFailure> {
        // Its links are those of its inputs.
        if matches!(job.program, Program::Transform) {
            return Ok(());
        }
        for link in std::mem::take(&mut self.links) {
            let name = link.strip_prefix(&job.folder).unwrap_or(&link);
            let Some(file) = file_to_copy(&job.folder, name)? else { continue };
            let action = format!("copy the target of {}", name.display());
            self.bytes = self.bytes.saturating_add(file.metadata().or_task(&action)?.len());
            self.check_size(job)?;
            fs::remove_file(&link).and_then(|()| fs::copy(file, &link)).or_task(action)?;
        }
        Ok(())
    }
}

/// For a job that is running.
pub(crate) fn check_size(job: &Job, deleted_bytes: u64) -> Result<(), JobFailure> {
    let mut total = Written { bytes: deleted_bytes, ..Written::default() };
    for entry in written(job) {
        if entry.as_ref().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied) {
            return Err(user(
                "the job created a directory that can't be measured; keep directories readable",
            ));
        }
        total.count(&entry.or_task("measure the job's files")?.1);
        total.check_size(job)?;
    }
    Ok(())
}

/// Whether the job's file system has run out of blocks or inodes. A total of 0 means that it does not count them.
pub(crate) fn is_disk_full(job: &Job) -> bool {
    rustix::fs::statvfs(&job.folder).is_ok_and(|disk| {
        (disk.f_blocks > 0 && disk.f_bavail.saturating_mul(disk.f_frsize) < FREE_BYTES_MIN)
            || (disk.f_files > 0 && disk.f_favail == 0)
    })
}

/// Lets the node read and remove all that the job has left. A program that waits could swap a file for a link meanwhile,
/// which gains it nothing: it may change the mode of any of this user's files itself.
pub(crate) fn reclaim(job: &Job) -> io::Result<Written> {
    let (mut total, output) = (Written::default(), job.folder.join(OUTPUT));
    for entry in written(job) {
        let (path, metadata) = entry?;
        let needed = if metadata.is_dir() { 0o700 } else { 0o400 };
        let mode = metadata.permissions().mode();
        if !metadata.is_symlink() && mode & needed != needed {
            fs::set_permissions(&path, Permissions::from_mode(mode | needed))?;
        }
        total.count(&metadata);
        if metadata.is_dir() {
            total.has_output_directory |= path == output;
        } else if metadata.is_symlink() && path.starts_with(&output) {
            total.links.push(path);
        } else if !metadata.is_file() && path.starts_with(&output) {
            total.special.get_or_insert(path);
        }
    }
    Ok(total)
}
