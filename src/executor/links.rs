//! Symbolic links in a job's output whose targets are deleted with the job's directory.

use std::path::{Component, Path, PathBuf};

use ipfs_kit_model::task::job::JobFailure;

use crate::failure::{Blame, user};
use crate::job::{INPUTS, OUTPUT, SCRATCH};

/// The file whose content must replace the link `name`, or `None` if the link means the same once it is stored. It is
/// always one of the job's own files, because the node reads it with more rights than the job has.
pub(crate) fn file_to_copy(directory: &Path, name: &Path) -> Result<Option<PathBuf>, JobFailure> {
    let directory = directory.canonicalize().or_worker("find the job's directory")?;
    let is_own = |path: &Path| {
        [INPUTS, OUTPUT, SCRATCH].iter().any(|name| path.starts_with(directory.join(name)))
    };
    let link = directory.join(name);
    let target = link.read_link().or_task(format_args!("read {}", name.display()))?;
    let problem = match link.canonicalize() {
        Ok(_) if stays_in_output(name, &target) => return Ok(None),
        Ok(real) if is_own(&real) && real.is_file() => return Ok(Some(real)),
        Ok(real) if real.starts_with(&directory) => "is not a regular file",
        // As after `ln -s inputs/a output/a`, whose target is relative to the wrong directory.
        Err(_) if is_own(&directory.join(&target)) => "does not exist from there",
        _ => return Ok(None),
    };
    let (name, target) = (name.display(), target.display());
    Err(user(format!("{name} is a symbolic link to {target}, which {problem}; copy it instead")))
}

fn stays_in_output(name: &Path, target: &Path) -> bool {
    // Neither `output` nor the link's own name can be climbed.
    let depth = name.components().count().saturating_sub(2);
    let step = |depth: usize, component: Component<'_>| match component {
        Component::Normal(_) => Some(depth + 1),
        Component::CurDir => Some(depth),
        Component::ParentDir => depth.checked_sub(1),
        Component::RootDir | Component::Prefix(_) => None,
    };
    target.components().try_fold(depth, step).is_some()
}
