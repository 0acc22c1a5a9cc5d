//! The blocks that a walk has visited, for results that must name or count each of them once.

use std::collections::BTreeMap;

use crate::cid::Cid;
use crate::import::{Scratch, SinkError};

const KEY_BYTES: usize = 24;
const ENTRY_BYTES: usize = KEY_BYTES + size_of::<u64>();
/// Entries that are written together; about 25 MB of memory.
const RUN_ENTRIES: usize = if cfg!(test) { 512 } else { 1 << 19 };
/// Entries that may stay in memory once the scratch space has failed, as on a full disk.
const HELD_ENTRIES_MAX: usize = 8 * RUN_ENTRIES;

type Key = [u8; KEY_BYTES];

/// The scratch space is full or has failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("a DAG of this size needs a temporary file, which failed: {0}")]
pub struct ScratchError(String);

impl From<SinkError> for ScratchError {
    fn from(error: SinkError) -> Self {
        Self(error.source.to_string())
    }
}

/// A map from CIDs to numbers. All but the newest entries are in scratch space, and take 4 bytes of memory each.
pub struct Visited {
    newest: BTreeMap<Key, u64>,
    /// The key prefixes of each sorted run, in the order in which the runs were written.
    runs: Vec<Vec<u32>>,
    scratch: Box<dyn Scratch + Send>,
    /// After a failed write the length of the scratch space is unknown, so nothing more is written.
    write_error: Option<ScratchError>,
}

impl std::fmt::Debug for Visited {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Visited").finish_non_exhaustive()
    }
}

impl Visited {
    /// An empty map. A small one never touches `scratch`.
    pub fn new(scratch: impl Scratch + Send + 'static) -> Self {
        Self {
            newest: BTreeMap::new(),
            runs: Vec::new(),
            scratch: Box::new(scratch),
            write_error: None,
        }
    }

    /// Adds a CID, and returns whether it is new.
    ///
    /// # Errors
    /// [`ScratchError`].
    pub fn insert(&mut self, cid: &Cid) -> Result<bool, ScratchError> {
        match self.get(cid)? {
            Some(_) => Ok(false),
            None => self.set(cid, 0).map(|()| true),
        }
    }

    /// The number that was last set for a CID.
    ///
    /// # Errors
    /// [`ScratchError`].
    pub fn get(&self, cid: &Cid) -> Result<Option<u64>, ScratchError> {
        let key = key_of(cid);
        if let Some(value) = self.newest.get(&key) {
            return Ok(Some(*value));
        }
        let (prefix, mut entry) = (prefix_of(&key), [0; ENTRY_BYTES]);
        for (number, run) in self.runs.iter().enumerate().rev() {
            let first = run.partition_point(|it| *it < prefix);
            for at in (first..run.len()).take_while(|at| run[*at] == prefix) {
                self.scratch
                    .read_at((number * RUN_ENTRIES + at) as u64 * ENTRY_BYTES as u64, &mut entry)?;
                if entry.starts_with(&key) {
                    return Ok(entry.last_chunk().copied().map(u64::from_le_bytes));
                }
            }
        }
        Ok(None)
    }

    /// Sets the number of a CID.
    ///
    /// # Errors
    /// [`ScratchError`].
    pub fn set(&mut self, cid: &Cid, value: u64) -> Result<(), ScratchError> {
        self.newest.insert(key_of(cid), value);
        match &self.write_error {
            None if self.newest.len() == RUN_ENTRIES => self.write_error = self.write_run().err(),
            Some(error) if self.newest.len() > HELD_ENTRIES_MAX => return Err(error.clone()),
            _ => {}
        }
        Ok(())
    }

    fn write_run(&mut self) -> Result<(), ScratchError> {
        let mut bytes = Vec::with_capacity(RUN_ENTRIES * ENTRY_BYTES);
        for (key, value) in &self.newest {
            bytes.extend_from_slice(key);
            bytes.extend_from_slice(&value.to_le_bytes());
        }
        self.scratch.append(&bytes)?;
        self.runs.push(std::mem::take(&mut self.newest).keys().map(prefix_of).collect());
        Ok(())
    }
}

fn key_of(cid: &Cid) -> Key {
    blake3::hash(&cid.to_bytes()).as_bytes().first_chunk().copied().unwrap_or_default()
}

fn prefix_of(&[a, b, c, d, ..]: &Key) -> u32 {
    u32::from_be_bytes([a, b, c, d])
}

#[cfg(test)]
mod tests;
