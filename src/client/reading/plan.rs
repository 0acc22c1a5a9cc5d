//! Decides which ranges of open files to fetch and to keep.
//!
//! Each extent records how much was read in order before it, so any number of readers of one file get their own
//! read-ahead.

use std::collections::BTreeMap;
use std::ops::Range;

#[cfg(test)]
mod tests;

/// Extents begin and end at multiples of this, the unit in which a node checks a part of a block.
const UNIT: u64 = 16 << 10;
/// Bytes ahead of a sequential reader.
const WINDOW_MAX: u64 = 32 << 20;
const WINDOW_MIN: u64 = 1 << 20;
/// Random reads touch neighbouring units by chance, but rarely this many bytes in a row.
const RUN_MIN: u64 = 4 * UNIT;
/// Requests that fill a window, so that the node works while the reader copies.
const REQUESTS: u64 = 4;
pub(super) const EXTENT_MAX: u64 = WINDOW_MAX / REQUESTS;
/// How far a sequential reader may step back, as the kernel's concurrent requests do.
const KEPT_BEHIND: u64 = 1 << 20;
/// A file is fetched whole after one miss for this many of its bytes. A node without the content has by then
/// fetched about half of its blocks.
const BYTES_PER_MISS: u64 = 2 << 20;
const PREFETCHED: u64 = 256 << 10;

/// `T` stands for the bytes of an extent.
pub(super) struct Plan<T> {
    budget_bytes: u64,
    used_bytes: u64,
    files: BTreeMap<u64, File<T>>,
    /// The file and start of each extent, by the time of its last use.
    by_use: BTreeMap<u64, (u64, u64)>,
    now: u64,
}

struct File<T> {
    /// By start. They do not overlap.
    extents: BTreeMap<u64, Extent<T>>,
    misses: u64,
    /// Halves when an extent is evicted, so that many readers share the budget.
    window: u64,
}

struct Extent<T> {
    end: u64,
    /// Bytes that were read in order before its first read.
    run: u64,
    read_bytes: u64,
    used_at: u64,
    fetch: T,
}

/// The extent that has the first byte of a read.
pub(super) struct Found<T> {
    pub start: u64,
    pub fetch: T,
    /// Whether it was requested just now, and has only the units that the read touches.
    pub is_exact: bool,
}

impl<T: Clone> Plan<T> {
    pub(super) fn new(budget_bytes: u64) -> Self {
        Self {
            budget_bytes,
            used_bytes: 0,
            files: BTreeMap::new(),
            by_use: BTreeMap::new(),
            now: 0,
        }
    }

    /// Plans the rest of a read that began at `first`. It is not empty, and lies within the file. `fetch` is called for each
    /// range to request.
    pub(super) fn read(
        &mut self,
        id: u64,
        size: u64,
        first: u64,
        wanted: Range<u64>,
        mut fetch: impl FnMut(Range<u64>) -> T,
    ) -> Found<T> {
        let (offset, budget_bytes) = (wanted.start, self.budget_bytes);
        let needed = offset - offset % UNIT..round_up(wanted.end).min(size);
        let file = self.file(id);
        if file.at(offset).is_none() && file.is_kept(size, budget_bytes) {
            self.fetch_whole(id, size, offset, &mut fetch);
        }
        let file = self.file(id);
        let (start, is_exact, found) = match file.at(offset) {
            Some((start, extent)) => (start, false, extent.fetch.clone()),
            None => {
                file.misses += 1;
                let range = file.missed(&needed, size);
                let is_exact = needed.start <= range.start && range.end <= needed.end;
                let (start, found) = (range.start, fetch(range.clone()));
                self.insert(id, range, found.clone());
                (start, is_exact, found)
            }
        };
        let run = self.touch(id, start, &wanted);
        let file = self.file(id);
        let is_kept = file.is_kept(size, budget_bytes);
        // A long read needs no more than it asks for, unless it is longer than any window.
        let is_sequential =
            run >= RUN_MIN && (run > wanted.start - first || wanted.end - first > WINDOW_MAX);
        let ahead = if is_sequential { run.saturating_mul(4) } else { 0 };
        let end = offset.saturating_add(ahead.max(needed.end - offset).min(file.window)).min(size);
        while let Some(at) = self.file(id).first_missing(start..end) {
            let len = ahead.max(needed.end.saturating_sub(at)).min(size - at);
            let range = self.file(id).gap(at, len);
            self.insert(id, range.clone(), fetch(range));
        }
        if is_sequential && !is_kept {
            let behind = self.file(id).extents.range(start.saturating_sub(run)..start);
            let passed = behind.filter(|(_, it)| it.end <= offset.saturating_sub(KEPT_BEHIND));
            Vec::from_iter(passed.map(|it| *it.0)).into_iter().for_each(|it| self.remove(id, it));
        }
        self.evict();
        Found { start, fetch: found, is_exact }
    }

    /// Plans the start of a file that has no extents.
    pub(super) fn prefetch(&mut self, id: u64, size: u64, fetch: impl FnOnce(Range<u64>) -> T) {
        if size > 0 && !self.files.contains_key(&id) {
            let range = 0..size.min(PREFETCHED);
            self.insert(id, range.clone(), fetch(range));
            self.evict();
        }
    }

    /// Drops an extent that has failed or is late, with the read-ahead that follows it.
    pub(super) fn back_off(&mut self, id: u64, start: u64) {
        let Some(file) = self.files.get_mut(&id) else { return };
        file.window = WINDOW_MIN;
        let later =
            file.extents.range(start..).take_while(|it| *it.0 == start || it.1.read_bytes == 0);
        Vec::from_iter(later.map(|it| *it.0)).into_iter().for_each(|it| self.remove(id, it));
    }

    /// Whether an extent has this byte.
    pub(super) fn has(&self, id: u64, offset: u64) -> bool {
        self.files.get(&id).is_some_and(|file| file.at(offset).is_some())
    }

    pub(super) fn forget(&mut self, id: u64) {
        while let Some(start) = self.files.get(&id).and_then(|it| it.extents.keys().next()) {
            self.remove(id, *start);
        }
    }

    /// Replaces a file's extents with large ones, beginning with the one that has `offset`.
    fn fetch_whole(
        &mut self,
        id: u64,
        size: u64,
        offset: u64,
        mut fetch: impl FnMut(Range<u64>) -> T,
    ) {
        let (misses, count) = (self.file(id).misses, size.div_ceil(EXTENT_MAX));
        self.forget(id);
        self.file(id).misses = misses;
        for start in (0..count).map(|it| (it + offset / EXTENT_MAX) % count * EXTENT_MAX) {
            let range = start..size.min(start + EXTENT_MAX);
            self.insert(id, range.clone(), fetch(range));
        }
    }

    fn file(&mut self, id: u64) -> &mut File<T> {
        let new = || File { extents: BTreeMap::new(), misses: 0, window: WINDOW_MAX };
        self.files.entry(id).or_insert_with(new)
    }

    fn insert(&mut self, id: u64, range: Range<u64>, fetch: T) {
        self.now += 1;
        self.used_bytes += round_up(range.end - range.start);
        self.by_use.insert(self.now, (id, range.start));
        let extent = Extent { end: range.end, run: 0, read_bytes: 0, used_at: self.now, fetch };
        self.file(id).extents.insert(range.start, extent);
    }

    /// Notes a read of an extent, and returns its run.
    fn touch(&mut self, id: u64, start: u64, wanted: &Range<u64>) -> u64 {
        let Some(file) = self.files.get_mut(&id) else { return 0 };
        let (run, count) = (file.run_before(start), file.extents.len() as u64);
        let Some(extent) = file.extents.get_mut(&start) else { return 0 };
        if extent.read_bytes == 0 && run > 0 {
            extent.run = run;
            file.window = (file.window + (extent.end - start) / count).min(WINDOW_MAX);
        }
        extent.read_bytes += wanted.end.min(extent.end) - wanted.start;
        self.now += 1;
        self.by_use.remove(&std::mem::replace(&mut extent.used_at, self.now));
        self.by_use.insert(self.now, (id, start));
        extent.run
    }

    fn remove(&mut self, id: u64, start: u64) {
        let Some(file) = self.files.get_mut(&id) else { return };
        if let Some(extent) = file.extents.remove(&start) {
            self.used_bytes -= round_up(extent.end - start);
            self.by_use.remove(&extent.used_at);
        }
        if file.extents.is_empty() {
            self.files.remove(&id);
        }
    }

    fn evict(&mut self) {
        while self.used_bytes > self.budget_bytes
            && let Some((_, (id, start))) = self.by_use.pop_first()
        {
            let file = self.file(id);
            file.window = (file.window / 2).max(WINDOW_MIN);
            self.remove(id, start);
        }
    }
}

impl<T> File<T> {
    fn at(&self, offset: u64) -> Option<(u64, &Extent<T>)> {
        let (start, extent) = self.extents.range(..=offset).next_back()?;
        (offset < extent.end).then_some((*start, extent))
    }

    /// Whether it is read at random so often that all of it is worth keeping, and there is room for that.
    fn is_kept(&self, size: u64, budget_bytes: u64) -> bool {
        self.window == WINDOW_MAX
            && size <= budget_bytes / 2
            && self.misses > (size / BYTES_PER_MISS).max(2)
    }

    /// Bytes that were read in order up to the end of an extent at `offset`.
    fn run_before(&self, offset: u64) -> u64 {
        match self.extents.range(..offset).next_back() {
            Some((start, it)) if it.end == offset && it.read_bytes > (offset - start) / 2 => {
                it.run + (offset - start)
            }
            _ => 0,
        }
    }

    /// The range to fetch for a read that no extent serves.
    fn missed(&self, needed: &Range<u64>, size: u64) -> Range<u64> {
        let len = (needed.end - needed.start).max(self.run_before(needed.start).saturating_mul(3));
        self.gap(needed.start, len.min(size - needed.start))
    }

    /// The first byte of a range that no extent has.
    fn first_missing(&self, mut range: Range<u64>) -> Option<u64> {
        while !range.is_empty() {
            let Some((_, extent)) = self.at(range.start) else { return Some(range.start) };
            range.start = extent.end;
        }
        None
    }

    /// As much of a range as one request may have, up to the next extent.
    fn gap(&self, start: u64, len: u64) -> Range<u64> {
        let next = self.extents.range(start..).next().map_or(u64::MAX, |it| *it.0);
        start..next.min(start + len.min(round_up(self.window / REQUESTS)))
    }
}

fn round_up(bytes: u64) -> u64 {
    bytes.checked_next_multiple_of(UNIT).unwrap_or(u64::MAX)
}
