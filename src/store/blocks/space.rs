//! Free space: what the directories have left, and which of them takes the next segment.

use std::collections::BTreeMap;
use std::sync::atomic::Ordering;

use super::dirs::DirSpec;
use super::{BlockStore, Inner, Stat, lock, read};
use crate::disk::{DiskError, Space};

/// The state of one directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DirStat {
    /// As it is configured.
    pub spec: DirSpec,
    /// What its segments take.
    pub used_bytes: u64,
    /// What its limit and its file system allow beyond that.
    pub free_bytes: u64,
    /// Whether it has no segment.
    pub is_empty: bool,
    /// Why it is out of use.
    pub failure: Option<String>,
    /// Which of its segments are missing.
    pub missing: Option<String>,
}

/// What a directory that takes new segments has left.
#[derive(Debug, Clone, Copy)]
pub(super) struct Free {
    /// Its position in the list.
    pub(super) at: usize,
    pub(super) space: Space,
    /// The unwritten rest of the open segment, if that is here.
    pub(super) preallocated_bytes: u64,
    /// Up to its limit.
    pub(super) allowed_bytes: u64,
}

impl Free {
    /// On its file system, once the open segment is sealed.
    pub(super) fn disk_bytes(&self) -> u64 {
        self.space.free_bytes.saturating_add(self.preallocated_bytes)
    }

    pub(super) fn usable_bytes(&self, reserve_bytes: u64) -> u64 {
        self.disk_bytes().saturating_sub(reserve_bytes).min(self.allowed_bytes)
    }
}

impl BlockStore {
    /// Statistics of the store.
    ///
    /// # Errors
    /// The disk's, when its free space can't be measured.
    pub fn stat(&self) -> Result<Stat, DiskError> {
        let (inner, stat) = (&self.inner, self.stat_unmeasured());
        let lent = inner.neighbour.get().map_or(0, |neighbour| neighbour.held_bytes());
        // Directories on one file system share its space.
        let (mut devices, mut most) = (BTreeMap::<u64, (u64, u64, u64)>::new(), 0);
        for free in inner.free() {
            let Free { at, space, preallocated_bytes, allowed_bytes } = free?;
            let lent = if inner.dirs.all[at].spec.path == inner.dir { lent } else { 0 };
            let here =
                space.free_bytes.saturating_add(lent).saturating_sub(inner.options.reserve_bytes);
            let here = here.saturating_add(preallocated_bytes);
            let (_, unreserved, allowed) =
                devices.entry(space.device).or_insert((space.free_bytes, 0, 0));
            (*unreserved, *allowed) =
                (here.max(*unreserved), allowed.saturating_add(allowed_bytes));
            most = most.max(here.min(allowed_bytes));
        }
        let free_bytes: u64 =
            devices.values().map(|(_, unreserved, allowed)| unreserved.min(allowed)).sum();
        Ok(Stat {
            free_bytes: free_bytes.min(inner.max_bytes().saturating_sub(stat.used_bytes)),
            is_full: !inner.has_room(stat.used_bytes, 1)
                || most < inner.wanted_bytes(inner.options.frame_bytes as u64),
            disk_free_bytes: devices.values().map(|(free, ..)| free).sum(),
            ..stat
        })
    }

    /// [`BlockStore::stat`] without asking a disk, and so without any free space.
    #[must_use]
    pub fn stat_unmeasured(&self) -> Stat {
        let catalog = read(&self.inner.catalog);
        Stat {
            blocks: catalog.blocks,
            block_bytes: catalog.block_bytes,
            used_bytes: catalog.used_bytes,
            free_bytes: 0,
            is_full: true,
            disk_free_bytes: 0,
            max_bytes: self.inner.options.max_bytes,
            segments: catalog.segments.len(),
            damaged: catalog.damaged.len(),
        }
    }

    /// The directories, in the order in which they are configured.
    ///
    /// # Errors
    /// As [`BlockStore::stat`].
    pub fn dirs(&self) -> Result<Vec<DirStat>, DiskError> {
        let (inner, free) = (&self.inner, self.inner.free().collect::<Result<Vec<_>, _>>()?);
        let dirs = inner.dirs.all.iter().enumerate().map(|(at, dir)| DirStat {
            spec: dir.spec.clone(),
            used_bytes: dir.used_bytes.load(Ordering::Relaxed),
            free_bytes: free
                .iter()
                .find(|it| it.at == at)
                .map_or(0, |it| it.usable_bytes(inner.options.reserve_bytes)),
            is_empty: inner.dirs.segments_in(|it| std::ptr::eq(it, dir)).is_empty(),
            failure: dir.failure.get().cloned(),
            missing: inner.missing_segments(dir),
        });
        Ok(dirs.collect())
    }
}

impl Inner {
    fn free(&self) -> impl Iterator<Item = Result<Free, DiskError>> {
        let (segment, allocated) = *lock(&self.allocated);
        let open = read(&self.catalog).segments.get(&segment).copied().filter(|it| !it.sealed);
        let open = open.zip(self.dirs.find(segment));
        let writable = self.dirs.all.iter().enumerate().filter(|(_, dir)| dir.is_writable());
        writable.filter_map(move |(at, dir)| {
            let space = match dir.disk.space() {
                Ok(space) => space,
                Err(error) => {
                    let has_failed = self.dirs.probe(dir, crate::disk::Io::Buffered)
                        || self.dirs.fail_for(dir, &error);
                    return (!has_failed).then_some(Err(error));
                }
            };
            let open = open.filter(|(_, its)| std::ptr::eq(*its, dir));
            let preallocated_bytes = open.map_or(0, |(it, _)| allocated.saturating_sub(it.bytes));
            let allowed_bytes = dir
                .spec
                .max_bytes
                .unwrap_or(u64::MAX)
                .saturating_sub(dir.used_bytes.load(Ordering::Relaxed));
            Some(Ok(Free { at, space, preallocated_bytes, allowed_bytes }))
        })
    }

    /// What each directory has left once the neighbour has given way.
    pub(super) fn claim_room(&self) -> impl Iterator<Item = Result<Free, DiskError>> {
        if let Some(neighbour) = self.neighbour.get() {
            neighbour.give_way();
        }
        self.free()
    }

    /// The directory for the next segment; `None` if all are draining or have failed. When all are full, a compaction
    /// goes where the disk has the most.
    pub(super) fn emptiest_dir(&self) -> Result<Option<Free>, DiskError> {
        let all = self.claim_room().collect::<Result<Vec<_>, _>>()?;
        let frames = |it: &Free| {
            it.usable_bytes(self.options.reserve_bytes) / self.options.frame_bytes as u64
        };
        let unused = |it: &Free| !self.dirs.all[it.at].used_bytes.load(Ordering::Relaxed);
        Ok(all.into_iter().max_by_key(|it| (frames(it), it.disk_bytes(), unused(it))))
    }
}
