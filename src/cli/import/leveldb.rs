//! Reads selected keys of a LevelDB database without writing to it.
//!
//! LevelDB libraries recover a database when they open it, which rewrites its manifest and log. This reader follows
//! `CURRENT` to the manifest, scans the live tables and logs, and keeps the newest version of each key. It checks
//! every checksum of what it uses.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::Path;

use ipfs_kit_core::error_code::Code;

use crate::error::CliError;
use cursor::{Cursor, Parsed};

mod cursor;
mod log;
mod snappy;
mod table;
#[cfg(test)]
pub mod tests;

/// Largest manifest, log or table. Kubo's tables have about 2 MiB, and its logs about 4 MiB.
const FILE_BYTES_MAX: u64 = 256 << 20;
/// Most bytes of keys and values that are kept: about 8 million pins.
const KEPT_BYTES_MAX: usize = 1 << 30;
const COMPARATOR: &[u8] = b"leveldb.BytewiseComparator";

/// The files that make up the current version of the database.
#[derive(Default)]
struct Manifest {
    /// Logs with a lower number are already in tables, except `previous_log`.
    log: u64,
    previous_log: u64,
    /// The first and last key of each table, by level and file number.
    tables: BTreeMap<(u64, u64), (Vec<u8>, Vec<u8>)>,
}

impl Manifest {
    fn parse(file: &[u8]) -> Parsed<Self> {
        let (mut manifest, mut has_log) = (Self::default(), false);
        log::records(file, &mut |record| {
            let mut edit = Cursor(record);
            while !edit.0.is_empty() {
                let tag = edit.varint()?;
                has_log |= tag == 2;
                manifest.apply(tag, &mut edit)?;
            }
            Ok(())
        })?;
        if has_log { Ok(manifest) } else { Err("it names no log") }
    }

    fn apply(&mut self, tag: u64, edit: &mut Cursor<'_>) -> Parsed<()> {
        match tag {
            1 if edit.prefixed()? == COMPARATOR => {}
            1 => return Err("its key order is unknown"),
            2 => self.log = edit.varint()?,
            // The next file number and the last sequence number matter only to writers.
            3 | 4 => {
                edit.varint()?;
            }
            // So does the key at which a level's next compaction starts.
            5 => {
                edit.varint()?;
                edit.prefixed()?;
            }
            6 => {
                self.tables.remove(&(edit.varint()?, edit.varint()?));
            }
            7 => {
                let (level, number, _size) = (edit.varint()?, edit.varint()?, edit.varint()?);
                let (first, last) = (split_key(edit.prefixed()?)?, split_key(edit.prefixed()?)?);
                self.tables.insert((level, number), (first.0.to_vec(), last.0.to_vec()));
            }
            9 => self.previous_log = edit.varint()?,
            _ => return Err("it has a field of an unknown type"),
        }
        Ok(())
    }
}

/// Splits a stored key into the user's key, the sequence number, and whether it has a value or is a deletion.
fn split_key(stored: &[u8]) -> Parsed<(&[u8], u64, bool)> {
    let (key, trailer) = stored.split_last_chunk::<8>().ok_or("a key is too short")?;
    let trailer = u64::from_le_bytes(*trailer);
    match trailer & 0xff {
        kind @ (0 | 1) => Ok((key, trailer >> 8, kind == 1)),
        _ => Err("a key has an unknown type"),
    }
}

/// The newest version of each selected key.
struct Newest<'a> {
    prefixes: &'a [&'a [u8]],
    /// The sequence number and the value; `None` marks a deletion.
    versions: BTreeMap<Vec<u8>, (u64, Option<Vec<u8>>)>,
    kept_bytes: usize,
}

impl Newest<'_> {
    fn overlaps(&self, first: &[u8], last: &[u8]) -> bool {
        let overlaps =
            |prefix: &[u8]| last >= prefix && (first <= prefix || first.starts_with(prefix));
        self.prefixes.iter().any(|prefix| overlaps(prefix))
    }

    fn offer(&mut self, key: &[u8], sequence: u64, value: Option<&[u8]>) -> Parsed<()> {
        let is_selected = self.prefixes.iter().any(|prefix| key.starts_with(prefix));
        if !is_selected || self.versions.get(key).is_some_and(|known| known.0 > sequence) {
            return Ok(());
        }
        self.kept_bytes += key.len() + value.map_or(0, <[u8]>::len);
        if self.kept_bytes > KEPT_BYTES_MAX {
            return Err("the pins and records exceed the limit of 1 GiB");
        }
        self.versions.insert(key.to_vec(), (sequence, value.map(<[u8]>::to_vec)));
        Ok(())
    }

    fn table(&mut self, file: &[u8]) -> Parsed<()> {
        table::entries(file, &mut |stored, value| {
            let (key, sequence, has_value) = split_key(stored)?;
            self.offer(key, sequence, has_value.then_some(value))
        })
    }

    fn log(&mut self, file: &[u8]) -> Parsed<()> {
        log::records(file, &mut |record| {
            let mut batch = Cursor(record);
            let (first, count) = (batch.fixed(8)?, batch.fixed(4)?);
            for at in 0..count {
                let (kind, key) = (batch.fixed(1)?, batch.prefixed()?);
                let value = match kind {
                    0 => None,
                    1 => Some(batch.prefixed()?),
                    _ => return Err("a write has an unknown type"),
                };
                self.offer(key, first.saturating_add(at), value)?;
            }
            if batch.0.is_empty() { Ok(()) } else { Err("a batch is longer than its writes") }
        })
    }
}

/// Reads a whole file of at most `max_bytes`.
pub fn read_limited(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    let len_bytes = file.metadata()?.len();
    if len_bytes > max_bytes {
        return Err(io::Error::other(format!("it exceeds the limit of {max_bytes} bytes")));
    }
    let mut bytes = Vec::with_capacity(len_bytes as usize);
    file.take(len_bytes).read_to_end(&mut bytes)?;
    Ok(bytes)
}

fn failure(code: Code, path: &Path, cause: &io::Error) -> CliError {
    CliError::new(code, format!("cannot read {}", path.display()))
        .because(cause)
        .hint("check the file; if Kubo still starts, run its daemon and import with --api")
}

fn parse<T>(path: &Path, parser: impl FnOnce(&[u8]) -> Parsed<T>) -> Result<T, CliError> {
    let bytes =
        read_limited(path, FILE_BYTES_MAX).map_err(|error| failure(Code::Io, path, &error))?;
    parser(&bytes).map_err(|reason| failure(Code::Content, path, &io::Error::other(reason)))
}

fn manifest_name(current: &[u8]) -> Parsed<String> {
    let number = str::from_utf8(current).ok().and_then(|text| text.strip_prefix("MANIFEST-"));
    let number = number.and_then(|rest| rest.strip_suffix('\n'));
    let number = number.filter(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
    Ok(format!("MANIFEST-{}", number.ok_or("it names no manifest")?))
}

/// Returns the entries whose keys start with one of `prefixes`. The database must not be in use.
pub fn scan(directory: &Path, prefixes: &[&[u8]]) -> Result<BTreeMap<Vec<u8>, Vec<u8>>, CliError> {
    let name = parse(&directory.join("CURRENT"), manifest_name)?;
    let manifest = parse(&directory.join(name), Manifest::parse)?;
    let mut newest = Newest { prefixes, versions: BTreeMap::new(), kept_bytes: 0 };
    for ((_, number), (first, last)) in &manifest.tables {
        if newest.overlaps(first, last) {
            let old_name = directory.join(format!("{number:06}.sst"));
            let path = if old_name.exists() { old_name } else { old_name.with_extension("ldb") };
            parse(&path, |file| newest.table(file))?;
        }
    }
    let unlisted = |error: io::Error| failure(Code::Io, directory, &error);
    for entry in fs::read_dir(directory).map_err(unlisted)? {
        let entry = entry.map_err(unlisted)?;
        let name = entry.file_name();
        let number = name.to_str().and_then(|name| name.strip_suffix(".log")?.parse::<u64>().ok());
        if number.is_some_and(|number| number >= manifest.log || number == manifest.previous_log) {
            parse(&entry.path(), |file| newest.log(file))?;
        }
    }
    Ok(newest.versions.into_iter().filter_map(|(key, (_, value))| Some((key, value?))).collect())
}
