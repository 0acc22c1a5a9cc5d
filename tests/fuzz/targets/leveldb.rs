//! The LevelDB database of a Kubo repository, as `import kubo` reads it.
//!
//! The first byte of the input selects a file to replace in a database that Kubo wrote. The rest is either the whole
//! file, or content that gets valid checksums here, so that mutations reach the parsers behind them.

use std::collections::BTreeMap;

use ipfs_kit_cli::error::CliError;
use ipfs_kit_cli::scan_leveldb;

macro_rules! fixture {
    ($name:literal) => {
        ($name, include_bytes!(concat!("../../../src/cli/import/leveldb/kubo/", $name)).as_slice())
    };
}

/// A name and the content that Kubo wrote.
type File = (&'static str, &'static [u8]);
type Entries = BTreeMap<Vec<u8>, Vec<u8>>;

const CURRENT: File = fixture!("CURRENT");
const MANIFEST: File = fixture!("MANIFEST-000044");
const LOG: File = fixture!("000043.log");
const TABLE: File = fixture!("000018.ldb");
const FILES: [File; 6] =
    [CURRENT, MANIFEST, LOG, TABLE, fixture!("000021.ldb"), fixture!("000024.ldb")];

const PINS: &[u8] = b"/pins/pin/";
/// The key of the entry in the seeds that are built here.
const KEY: &[u8] = b"/pins/pin/seed";
/// The most that one fragment of a log holds.
const RECORD_LEN_BYTES_MAX: usize = 32 * 1024 - 7;

fn checksum(bytes: &[u8]) -> [u8; 4] {
    crc32c::crc32c(bytes).rotate_right(15).wrapping_add(0xa282_ead8).to_le_bytes()
}

fn varint(mut number: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

fn prefixed(bytes: &[u8]) -> Vec<u8> {
    [varint(bytes.len()), bytes.to_vec()].concat()
}

/// A log or manifest with one record.
fn log(record: &[u8]) -> Vec<u8> {
    let record = &record[..record.len().min(RECORD_LEN_BYTES_MAX)];
    let checked = [&[1][..], record].concat();
    [&checksum(&checked)[..], &(record.len() as u16).to_le_bytes()[..], &checked[..]].concat()
}

/// An uncompressed block with one entry and no restart points.
fn block(key: &[u8], value: &[u8]) -> Vec<u8> {
    let lengths = [varint(0), varint(key.len()), varint(value.len())].concat();
    [&lengths[..], key, value, &[0; 4][..]].concat()
}

/// A table with one data block, whose last byte names its compression.
fn table(data: &[u8]) -> Vec<u8> {
    let mut file = [data, &checksum(data)[..]].concat();
    let mut index = block(b"", &[varint(0), varint(data.len().saturating_sub(1))].concat());
    let mut footer = [vec![0, 0], varint(file.len()), varint(index.len())].concat();
    footer.resize(40, 0);
    index.push(0);
    file.extend_from_slice(&index);
    file.extend(checksum(&index));
    file.extend(footer);
    file.extend(0xdb47_7524_8b80_fb57_u64.to_le_bytes());
    file
}

/// The name and content of the file that the input replaces.
fn replacement(bytes: &[u8]) -> Option<(&'static str, Vec<u8>)> {
    let (kind, rest) = bytes.split_first()?;
    Some(match kind % 7 {
        0 => (CURRENT.0, rest.to_vec()),
        1 => (MANIFEST.0, rest.to_vec()),
        2 => (LOG.0, rest.to_vec()),
        3 => (TABLE.0, rest.to_vec()),
        4 => (MANIFEST.0, log(rest)),
        5 => (LOG.0, log(rest)),
        _ => (TABLE.0, table(rest)),
    })
}

/// All entries, and those that a scan for pins finds.
fn scan(replaced: &str, content: &[u8]) -> [Result<Entries, CliError>; 2] {
    let directory = tempfile::tempdir().expect("a temporary directory");
    for (name, original) in FILES {
        let content = if name == replaced { content } else { original };
        std::fs::write(directory.path().join(name), content).expect("a writable directory");
    }
    [&b""[..], PINS].map(|prefix| scan_leveldb(directory.path(), &[prefix]))
}

/// If the database can be read, a scan for a prefix finds exactly the entries that have it.
pub fn database(bytes: &[u8]) {
    let Some((name, content)) = replacement(bytes) else { return };
    let [Ok(mut all), pins] = scan(name, &content) else { return };
    let pins = pins.expect("a part of a readable database is readable");
    // A manifest with wrong key ranges makes a scan skip tables.
    if name != MANIFEST.0 {
        all.retain(|key, _| key.starts_with(PINS));
        assert_eq!(pins, all);
    }
}

pub fn database_seeds() -> Vec<Vec<u8>> {
    // The key is followed by its type, a value, and the sequence number 9.
    let stored = [KEY, &[1, 9, 0, 0, 0, 0, 0, 0][..]].concat();
    // The log's number, then table 18 on level 0 with its size and its first and last key.
    let edit = [vec![2, 43, 7, 0, 18, 0], prefixed(&stored), prefixed(&stored)].concat();
    // The sequence number 9 and two writes: a value and a deletion.
    let header = vec![9, 0, 0, 0, 0, 0, 0, 0, 2, 0, 0, 0];
    let batch =
        [header, vec![1], prefixed(KEY), prefixed(b"value"), vec![0], prefixed(b"/other")].concat();
    let data = block(&stored, b"value");
    // Snappy: a literal up to the first of the four final zeros, then 3 bytes from 1 back.
    let literal = &data[..data.len() - 3];
    let tags = vec![data.len() as u8, (literal.len() as u8 - 1) << 2];
    let compressed = [tags, literal.to_vec(), vec![0b1010, 1, 0]].concat();
    let seeds = vec![
        [&[0][..], CURRENT.1].concat(),
        [&[1][..], MANIFEST.1].concat(),
        [&[2][..], LOG.1].concat(),
        [&[3][..], TABLE.1].concat(),
        [vec![4], edit].concat(),
        [vec![5], batch].concat(),
        [vec![6], data, vec![0]].concat(),
        [vec![6], compressed, vec![1]].concat(),
    ];
    // With a mistake in the framing, every mutation would stop at a checksum.
    for seed in &seeds {
        let (name, content) = replacement(seed).expect("a seed is not empty");
        let [all, _] = scan(name, &content);
        let all = all.expect("a seed is a readable database");
        assert_eq!(all.contains_key(KEY), seed[0] >= 5);
    }
    seeds
}
