//! What will be read next: the rest of a file, the next files of a folder, or what followed this file before.
//!
//! A pattern has to show before it is followed, and the guess reaches further the longer it holds.

use std::collections::BTreeMap;
use std::ops::Range;

use super::figures::Pattern;
use crate::id::Cid;

/// Entries at the beginning of a folder that are followed.
pub const ENTRIES_MAX: usize = 16_384;
/// Files whose last range is remembered.
const STREAMS_MAX: usize = 64;
/// Folders whose listing is remembered.
const FOLDERS_MAX: usize = 4;
/// Files whose successor is remembered.
const SUCCESSORS_MAX: usize = 4_096;
/// Entries of a folder that are fetched ahead.
const ENTRIES_AHEAD_MAX: usize = 64;
/// What is fetched of a file that is not open yet; its reader asks for the rest in time.
const HEAD_BYTES: u64 = 4 << 20;
/// Part of the budget that one reader may be ahead by, as a divisor.
const WINDOW_PART: u64 = 4;

/// A folder, as a reader named it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Folder {
    /// Where the path starts.
    pub root: Cid,
    /// The names below that.
    pub path: String,
}

/// Bytes of a file.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Part {
    /// The file.
    pub file: Cid,
    /// The bytes.
    pub range: Range<u64>,
}

/// A reader has opened a file.
#[derive(Clone, Debug)]
pub struct Read {
    /// What it reads.
    pub part: Part,
    /// The file's size.
    pub size_bytes: u64,
    /// Where it found the file, unless it named it by CID.
    pub folder: Option<Folder>,
}

/// What to do.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Fetch these, in this order.
    Fetch(Pattern, Vec<Part>),
    /// Tell [`Guesser::listed`] what is in a folder.
    List(Folder),
}

/// A file that is being read.
#[derive(Debug)]
struct Stream {
    /// What has been read without a gap.
    run: Range<u64>,
    guessed_to: u64,
}

/// A folder that is being read.
#[derive(Debug)]
enum Visit {
    /// Only this file was read, which is no reason to list it.
    Once(Cid),
    Listing,
    Listed(Listing),
}

#[derive(Debug)]
struct Listing {
    entries: Vec<(Cid, u64)>,
    /// Where each content stands first.
    places: BTreeMap<Cid, usize>,
    /// The entries that have been read in order.
    run: Range<usize>,
    guessed_to: usize,
}

/// See the module.
#[derive(Debug)]
pub struct Guesser {
    window_bytes: u64,
    streams: Recent<Cid, Stream>,
    folders: Recent<Folder, Visit>,
    /// What followed each file last, and whether it did the time before as well.
    successors: Recent<Cid, (Part, bool)>,
    last: Option<Cid>,
}

impl Guesser {
    /// For a prefetcher that can keep `budget_bytes`.
    pub fn new(budget_bytes: u64) -> Self {
        Self {
            window_bytes: budget_bytes / WINDOW_PART,
            streams: Recent::new(STREAMS_MAX),
            folders: Recent::new(FOLDERS_MAX),
            successors: Recent::new(SUCCESSORS_MAX),
            last: None,
        }
    }

    /// Learns from a read, and guesses no more bytes than each pattern is allowed.
    pub fn read(&mut self, read: &Read, allowance: impl Fn(Pattern) -> u64) -> Vec<Effect> {
        let rest = self.rest_of_file(read, allowance(Pattern::File));
        let neighbours = self.neighbours(read, allowance(Pattern::Folder));
        let successor = self.successor(&read.part, allowance(Pattern::Successor));
        [rest, neighbours, successor].into_iter().flatten().collect()
    }

    /// The entries of a folder in listing order, with their sizes; `None` if it could not be listed.
    pub fn listed(&mut self, folder: Folder, entries: Option<Vec<(Cid, u64)>>) {
        self.folders.take(&folder);
        let Some(mut entries) = entries else { return };
        entries.truncate(ENTRIES_MAX);
        let places = entries.iter().enumerate().rev().map(|(at, (cid, _))| (cid.clone(), at));
        let listing = Listing { places: places.collect(), entries, run: 0..0, guessed_to: 0 };
        self.folders.put(folder, Visit::Listed(listing));
    }

    fn rest_of_file(&mut self, read: &Read, allowed_bytes: u64) -> Option<Effect> {
        let Part { file, range } = &read.part;
        let before = self.streams.take(file).filter(|stream| stream.run.end == range.start);
        if range.end >= read.size_bytes {
            return None;
        }
        let Some(Stream { run, guessed_to }) = before else {
            self.streams.put(file.clone(), Stream { run: range.clone(), guessed_to: 0 });
            return None;
        };
        let window_bytes = (range.end - run.start).min(self.window_bytes);
        let from = guessed_to.max(range.end);
        let lead_bytes = from - range.end;
        // Topped up when half is used, so that requests are few and large.
        let more_bytes = if lead_bytes <= window_bytes / 2 { window_bytes - lead_bytes } else { 0 };
        let to = from.saturating_add(more_bytes.min(allowed_bytes)).min(read.size_bytes);
        self.streams.put(file.clone(), Stream { run: run.start..range.end, guessed_to: to });
        let part = Part { file: file.clone(), range: from..to };
        (from < to).then(|| Effect::Fetch(Pattern::File, vec![part]))
    }

    fn neighbours(&mut self, read: &Read, allowed_bytes: u64) -> Option<Effect> {
        let (folder, file) = (read.folder.as_ref()?, &read.part.file);
        let (visit, effect) = match self.folders.take(folder) {
            None => (Visit::Once(file.clone()), None),
            Some(Visit::Once(first)) if first != *file && allowed_bytes > 0 => {
                (Visit::Listing, Some(Effect::List(folder.clone())))
            }
            Some(Visit::Listed(mut listing)) => {
                let parts = match listing.advance(file) {
                    true => listing.guess(self.window_bytes, allowed_bytes),
                    false => Vec::new(),
                };
                let effect = (!parts.is_empty()).then_some(Effect::Fetch(Pattern::Folder, parts));
                (Visit::Listed(listing), effect)
            }
            Some(visit) => (visit, None),
        };
        self.folders.put(folder.clone(), visit);
        effect
    }

    fn successor(&mut self, part: &Part, allowed_bytes: u64) -> Option<Effect> {
        let last = self.last.replace(part.file.clone()).filter(|last| *last != part.file)?;
        let is_again = self.successors.take(&last).is_some_and(|(before, _)| before == *part);
        self.successors.put(last, (part.clone(), is_again));
        let (Part { file, range }, true) = self.successors.get(&part.file)? else { return None };
        let most_bytes = HEAD_BYTES.min(self.window_bytes).min(allowed_bytes);
        let range = range.start..range.end.min(range.start.saturating_add(most_bytes));
        let next = Part { file: file.clone(), range };
        (most_bytes > 0).then(|| Effect::Fetch(Pattern::Successor, vec![next]))
    }
}

impl Listing {
    /// Notes that a file is read; whether it is the one after the last.
    fn advance(&mut self, file: &Cid) -> bool {
        let is_at = |at: usize| self.entries.get(at).is_some_and(|(cid, _)| cid == file);
        if !self.run.is_empty() {
            if is_at(self.run.end) {
                self.run.end += 1;
                return true;
            }
            if is_at(self.run.end - 1) {
                return false;
            }
        }
        self.run = self.places.get(file).map_or(0..0, |at| *at..at + 1);
        self.guessed_to = 0;
        false
    }

    fn guess(&mut self, mut window_bytes: u64, mut allowed_bytes: u64) -> Vec<Part> {
        let count = self.run.len().min(ENTRIES_AHEAD_MAX);
        let mut parts = Vec::new();
        if self.guessed_to > self.run.end + count / 2 {
            return parts;
        }
        let head_bytes = HEAD_BYTES.min(window_bytes);
        for (at, (file, size)) in self.entries.iter().enumerate().skip(self.run.end).take(count) {
            let bytes = head_bytes.min(*size);
            if bytes > window_bytes || allowed_bytes == 0 {
                break;
            }
            window_bytes -= bytes;
            if at >= self.guessed_to {
                parts.push(Part { file: file.clone(), range: 0..bytes.min(allowed_bytes) });
                allowed_bytes = allowed_bytes.saturating_sub(bytes);
                self.guessed_to = at + 1;
            }
        }
        parts
    }
}

/// A table that forgets what was put longest ago.
#[derive(Debug)]
struct Recent<K, V> {
    len_max: usize,
    values: BTreeMap<K, (u64, V)>,
    order: BTreeMap<u64, K>,
}

impl<K: Ord + Clone, V> Recent<K, V> {
    fn new(len_max: usize) -> Self {
        Self { len_max, values: BTreeMap::new(), order: BTreeMap::new() }
    }

    fn get(&self, key: &K) -> Option<&V> {
        self.values.get(key).map(|(_, value)| value)
    }

    fn take(&mut self, key: &K) -> Option<V> {
        let (turn, value) = self.values.remove(key)?;
        self.order.remove(&turn);
        Some(value)
    }

    fn put(&mut self, key: K, value: V) {
        self.take(&key);
        let turn = self.order.last_key_value().map_or(0, |(last, _)| last + 1);
        self.order.insert(turn, key.clone());
        self.values.insert(key, (turn, value));
        if self.values.len() > self.len_max
            && let Some((_, oldest)) = self.order.pop_first()
        {
            self.values.remove(&oldest);
        }
    }
}

#[cfg(test)]
mod tests;
