//! A walk over a tree of files, in the order of their paths, that follows no symbolic link.

use std::fs::{self, Metadata};
use std::io::{self, ErrorKind};
use std::path::PathBuf;

/// Yields the root and all below it. What vanishes meanwhile is left out: a running job changes its files.
pub(crate) struct Walk {
    /// The next one is the last.
    waiting: Vec<PathBuf>,
    /// Read only in the next step, so that the caller can make it readable first.
    folder: Option<PathBuf>,
}

impl Walk {
    pub(crate) fn new(root: PathBuf) -> Self {
        Self { waiting: vec![root], folder: None }
    }

    fn step(&mut self) -> io::Result<Option<(PathBuf, Metadata)>> {
        if let Some(folder) = self.folder.take() {
            let paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
            let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
            paths.sort_unstable_by(|a, b| b.as_os_str().cmp(a.as_os_str()));
            self.waiting.append(&mut paths);
        }
        let Some(path) = self.waiting.pop() else { return Ok(None) };
        let metadata = path.symlink_metadata()?;
        self.folder = metadata.is_dir().then(|| path.clone());
        Ok(Some((path, metadata)))
    }
}

impl Iterator for Walk {
    type Item = io::Result<(PathBuf, Metadata)>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            match self.step() {
                Err(error) if has_vanished(&error) => {}
                step => return step.transpose(),
            }
        }
    }
}

fn has_vanished(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory)
}
