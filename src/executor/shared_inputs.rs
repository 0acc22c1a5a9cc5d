//! The inputs that stay in place for all jobs of a batch. A job can still change their metadata, which Landlock does not
//! cover, and before Linux 6.2 truncate them.

use std::collections::BTreeMap;
use std::fs::Metadata;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use crate::job::INPUTS;
use crate::walk::Walk;

/// A hash of each entry's metadata, by a hash of its path.
#[derive(Debug)]
pub struct SharedInputs(BTreeMap<u64, u64>);

impl SharedInputs {
    /// All inputs that are in a job's directory now.
    pub fn of(directory: &Path) -> io::Result<Self> {
        let entries = Walk::new(directory.join(INPUTS)).skip(1);
        let hashed = entries.map(|it| it.map(|(path, metadata)| (hash(path), state(&metadata))));
        hashed.collect::<io::Result<_>>().map(Self)
    }

    /// The topmost inputs that are not among these. `None` if one of these has changed.
    pub fn others(&self, directory: &Path) -> io::Result<Option<Vec<PathBuf>>> {
        let (mut others, mut unchanged) = (Vec::new(), 0);
        for entry in Walk::new(directory.join(INPUTS)).skip(1) {
            let (path, metadata) = entry?;
            match self.0.get(&hash(&path)) {
                Some(before) => unchanged += usize::from(*before == state(&metadata)),
                None if others.last().is_some_and(|last| path.starts_with(last)) => {}
                None => others.push(path),
            }
        }
        Ok((unchanged == self.0.len()).then_some(others))
    }
}

/// A directory's size and times change with a job's own input. The clock of `ctime` is too coarse to rely on it alone.
fn state(it: &Metadata) -> u64 {
    let file = (it.len(), it.mtime(), it.mtime_nsec(), it.ctime(), it.ctime_nsec());
    hash((it.mode(), (!it.is_dir()).then_some(file)))
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}
