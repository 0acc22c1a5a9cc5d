//! The file that lists a store's directories, and how a start compares it with `storage.dirs`.
//!
//! A listed directory without its marker has failed; one that the file does not have yet is initialised. The file also
//! has an upper limit of the segment numbers, so that none of an absent disk is used again.

use std::sync::Arc;

use super::dirs::{Dir, DirSpec, Dirs, MARKER};
use super::missing::MISSING_SUFFIX;
use super::segments::{DATA_SUFFIX, EXPECTED_SUFFIX, number_of};
use super::{OpenError, lock};
use crate::codec::Fields;
use crate::disk::{Disk, DiskError, DiskErrorKind, Io, join};
use crate::files::{FileError, read_record, write_atomic, write_record};

const MAGIC: [u8; 4] = *b"IKBR";
const VERSION: u16 = 1;
const BYTES_MAX: u64 = 1 << 20;
const LOCK: &str = "ipfs-kit.lock";
/// Segment numbers that one write of the file reserves.
const RESERVED: u32 = 256;

/// Why a store does not open with these directories. No block was changed.
#[derive(Debug, thiserror::Error)]
pub enum DirProblem {
    /// A new one cannot be read or written.
    #[error("it cannot be initialised: {}", .0.source)]
    Unusable(#[from] DiskError),
    /// A new one has other files.
    #[error("it is neither empty nor this node's")]
    NotEmpty,
    /// One was removed from the list too early.
    #[error("it still has blocks, but is no longer listed")]
    NotDrained,
    /// Its lock is held.
    #[error("it is listed under two paths, or another process uses it")]
    InUse,
    /// Another one has a segment with the same number.
    #[error("it has the same segment files as {0}")]
    Copy(String),
}

impl DirProblem {
    /// The operator's next step.
    #[must_use]
    pub fn remedy(&self) -> &'static str {
        match self {
            Self::Unusable(_) => {
                "mount the disk, create the directory, and let the node's user write to it"
            }
            Self::NotEmpty => {
                "list an empty directory; the one in the data directory is listed as `blocks`"
            }
            Self::NotDrained => {
                "list it again, as PATH=drain to move its blocks; to give up a failed disk, unmount it"
            }
            Self::InUse => "give each node its own directories, and list each once",
            Self::Copy(_) => {
                "list only the complete one of the two, and unmount or rename the other"
            }
        }
    }

    pub(super) fn of(self, dir: &Dir) -> OpenError {
        OpenError::Dir { path: dir.spec.path.clone(), problem: self }
    }
}

#[derive(Debug)]
pub(super) struct Registry {
    disk: Arc<dyn Disk>,
    /// Outside the store's own directory, which may be a mount point too.
    file: String,
    paths: Vec<String>,
    /// No segment has this number or a higher one.
    pub(super) unused_from: u32,
}

impl Registry {
    /// `specs` is `None` for the directories of the last start.
    pub(super) fn open(
        disk: &Arc<dyn Disk>,
        own: &str,
        specs: Option<&[DirSpec]>,
        identity: [u8; 16],
    ) -> Result<(Option<Self>, Dirs), OpenError> {
        let dir_of = |spec: &DirSpec| {
            let place = if spec.path == own {
                (Arc::clone(disk), own.to_owned())
            } else {
                disk.locate(&spec.path)
            };
            Dir::new(spec.clone(), place)
        };
        let (mut this, only_own) = (Self::read(disk, format!("{own}.dirs"))?, [DirSpec::new(own)]);
        if this.paths.is_empty() && specs.is_none_or(|specs| specs == only_own) {
            return Ok((None, Dirs::new(vec![dir_of(&only_own[0])], None)));
        }
        let known = Vec::from_iter(this.paths.iter().map(|path| DirSpec::new(path)));
        let specs = specs.unwrap_or(&known);
        let paths = Vec::from_iter(specs.iter().map(|spec| spec.path.clone()));
        let marker = format!("blocks of node {:032x}\n", u128::from_be_bytes(identity));
        let dirs = Dirs::new(specs.iter().map(dir_of).collect(), Some(marker.clone()));
        for dir in &dirs.all {
            this.attach(&dirs, dir, dir.spec.path == own, &marker)
                .map_err(|problem| problem.of(dir))?;
        }
        for dir in known.iter().chain(&only_own).filter(|it| !paths.contains(&it.path)).map(dir_of)
        {
            this.release(&dir, &marker).map_err(|problem| problem.of(&dir))?;
        }
        if std::mem::replace(&mut this.paths, paths) != this.paths {
            this.save(this.unused_from)?;
        }
        Ok((Some(this), dirs))
    }

    fn attach(&self, dirs: &Dirs, dir: &Dir, is_own: bool, marker: &str) -> Result<(), DirProblem> {
        let is_new = !self.paths.contains(&dir.spec.path);
        let mark = || write_atomic(&*dir.disk, &join(&dir.root, MARKER), marker.as_bytes());
        match dir.read_marker(Io::Buffered) {
            // The operator says that this is the right disk.
            Ok(found) if found.is_empty() => mark()?,
            Ok(found) if is_new && found != marker.as_bytes() => return Err(DirProblem::NotEmpty),
            Err(error) if is_new && error.is_not_found() => {
                let is_ignored = |name: &str| name == "lost+found" || name.starts_with(MARKER);
                if !is_own && !dir.disk.list(&dir.root)?.iter().all(|it| is_ignored(&it.name)) {
                    return Err(DirProblem::NotEmpty);
                }
                mark()?;
            }
            Err(error) if is_new || error.is_lack_of_resources() => return Err(error.into()),
            // An interrupted start has marked it.
            Ok(_) if is_new => dir.disk.sync_dir(&dir.root)?,
            _ => {}
        }
        if !dirs.probe(dir, Io::Buffered) {
            match dir.disk.lock(&join(&dir.root, LOCK)) {
                Ok(held) => *lock(&dir.lock) = Some(held),
                Err(error) if error.kind == DiskErrorKind::Locked => return Err(DirProblem::InUse),
                // A full disk is used without its lock.
                Err(error) => drop(dirs.fail_for(dir, &error)),
            }
        }
        Ok(())
    }

    /// Checks a directory that is no longer listed.
    fn release(&self, dir: &Dir, marker: &str) -> Result<(), DirProblem> {
        let is_known = self.paths.contains(&dir.spec.path);
        if is_known && !dir.read_marker(Io::Buffered).is_ok_and(|found| found == marker.as_bytes())
        {
            tracing::warn!(
                dir = dir.spec.path,
                "a missing directory was removed from storage.dirs"
            );
            return Ok(());
        }
        let is_empty = dir.disk.list(&dir.root).is_ok_and(|all| {
            all.iter().all(|it| {
                [DATA_SUFFIX, EXPECTED_SUFFIX, MISSING_SUFFIX]
                    .iter()
                    .all(|suffix| number_of(&it.name, suffix).is_none())
            })
        });
        // Then it is listed under another path.
        let is_locked = || {
            dir.disk.lock(&join(&dir.root, LOCK)).is_err_and(|it| it.kind == DiskErrorKind::Locked)
        };
        if is_empty || is_locked() { Ok(()) } else { Err(DirProblem::NotDrained) }
    }

    /// Records that a segment number is in use; durable on return.
    pub(super) fn reserve(&mut self, segment: u32) -> Result<(), DiskError> {
        if segment >= self.unused_from {
            self.save(segment + RESERVED)?;
            self.unused_from = segment + RESERVED;
        }
        Ok(())
    }

    /// `unused_from` 4, then a path on each line.
    fn save(&self, unused_from: u32) -> Result<(), DiskError> {
        let payload = [&unused_from.to_le_bytes(), self.paths.join("\n").as_bytes()].concat();
        write_record(&*self.disk, &self.file, MAGIC, VERSION, &payload)
    }

    /// Without paths if there is no file.
    fn read(disk: &Arc<dyn Disk>, file: String) -> Result<Self, FileError> {
        let (mut unused_from, mut paths) = (1, Vec::new());
        if let Some(record) = read_record(&**disk, &file, MAGIC, BYTES_MAX)? {
            let mut fields = Fields::new(&record.payload);
            let unknown =
                || FileError::Corrupt { path: file.clone(), what: "its version is unknown" };
            unused_from = fields.u32().filter(|_| record.version == VERSION).ok_or_else(unknown)?;
            paths.extend(String::from_utf8_lossy(fields.rest()).lines().map(str::to_owned));
        }
        Ok(Self { disk: Arc::clone(disk), file, paths, unused_from })
    }
}
