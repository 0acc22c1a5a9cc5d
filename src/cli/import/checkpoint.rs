//! How far an interrupted import got within one large pin.
//!
//! Finished pins need no record, because the node lists them. The file is only a hint: the node checks that a DAG is
//! complete before it pins it, so a stale or lost checkpoint costs time but no data.

use std::io::{self, Write};
use std::path::Path;

use ipfs_kit_core::id::Cid;

use super::leveldb::read_limited;

/// The file's name in the node's data directory.
pub const FILE: &str = "import-kubo.checkpoint";
const FILE_BYTES_MAX: u64 = 1024;

/// A position in the depth-first order of a DAG.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Checkpoint {
    /// The root of the DAG.
    pub root: Cid,
    /// The node has stored every block up to and including this one.
    pub last: Cid,
}

impl Checkpoint {
    /// `None` if there is no usable file.
    pub fn load(path: &Path) -> Option<Self> {
        let text = String::from_utf8(read_limited(path, FILE_BYTES_MAX).ok()?).ok()?;
        let (root, last) = text.trim_end().split_once(' ')?;
        Some(Self { root: root.parse().ok()?, last: last.parse().ok()? })
    }

    /// Replaces the file in one step.
    pub fn save(&self, path: &Path) -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(path.parent().unwrap_or(path))?;
        writeln!(file, "{} {}", self.root, self.last)?;
        file.persist(path).map(drop).map_err(|failed| failed.error)
    }
}
