//! A stopped Kubo repository with the default datastores: blocks in flatfs, everything else in LevelDB.
//!
//! Every file is opened for reading only.

use std::fs::{self, File, TryLockError};
use std::io;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use data_encoding::{BASE32_NOPAD, BASE64};
use ipfs_kit_content::cid::{Cid as ParsedCid, Codec};
use ipfs_kit_content::ipld::{self, Ipld};
use ipfs_kit_content::ipns::Name;
use ipfs_kit_content::ipns::key::{MAX_KEY_LEN_BYTES, PrivateKey};
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use serde_json::Value;

use super::leveldb::{self, read_limited};
use super::report::{Kind, LeftOut};
use super::settings;
use super::source::{Attempt, Inventory, Key, Pin, Source};
use crate::error::CliError;

#[cfg(test)]
mod tests;

/// Earlier versions name blocks by CID instead of by multihash.
const VERSIONS: RangeInclusive<u32> = 12..=18;
/// Largest `config`, `datastore_spec` or `version`.
const CONFIG_BYTES_MAX: u64 = 16 << 20;
const USE_API: &str = "start Kubo's daemon, and run ipfs-kit import kubo --api ADDRESS";

const PINS: &[u8] = b"/pins/pin/";
const FILES_ROOT: &[u8] = b"/local/filesroot";
const RECORDS: &[u8] = b"/ipns/";

/// Which characters of a block's key name its directory.
#[derive(Clone, Copy)]
enum Sharding {
    Prefix(usize),
    /// So many characters, before the given number of last ones.
    Suffix(usize, usize),
}

impl Sharding {
    fn parse(function: &str) -> Option<Self> {
        let (name, len) = function.strip_prefix("/repo/flatfs/shard/v1/")?.split_once('/')?;
        let len = usize::from(len.parse::<u8>().ok()?);
        match name {
            "prefix" => Some(Self::Prefix(len)),
            "suffix" => Some(Self::Suffix(len, 0)),
            "next-to-last" => Some(Self::Suffix(len, 1)),
            _ => None,
        }
    }

    /// `key` is ASCII. A short one is padded with underscores.
    fn directory(self, key: &str) -> String {
        match self {
            Self::Prefix(len) => format!("{key:_<len$}")[..len].to_owned(),
            Self::Suffix(len, skipped) => {
                let width = len + skipped;
                let padded = format!("{key:_>width$}");
                padded[padded.len() - width..][..len].to_owned()
            }
        }
    }
}

/// The blocks of an open repository.
pub struct Repository {
    blocks: PathBuf,
    sharding: Sharding,
    /// A shared lock on LevelDB's lock file, which keeps Kubo from starting during the import.
    _lock: Option<File>,
}

impl Repository {
    fn path(&self, cid: &ParsedCid) -> PathBuf {
        let key = BASE32_NOPAD.encode(&cid.hash().to_bytes());
        self.blocks.join(self.sharding.directory(&key)).join(key + ".data")
    }
}

fn unavailable(error: io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "it is not in the repository".to_owned(),
        _ => format!("it can't be read: {error}"),
    }
}

impl Source for Repository {
    fn read(&mut self, cid: &ParsedCid) -> Attempt<Vec<u8>> {
        Ok(read_limited(&self.path(cid), MAX_BLOCK_LEN_BYTES as u64).map_err(unavailable))
    }

    fn size(&mut self, cid: &ParsedCid) -> Attempt<u64> {
        Ok(fs::metadata(self.path(cid)).map(|metadata| metadata.len()).map_err(unavailable))
    }

    fn count(&mut self) -> Result<u64, CliError> {
        count_blocks(&self.blocks).map_err(|error| unreadable(&self.blocks, &error))
    }
}

fn count_blocks(blocks: &Path) -> io::Result<u64> {
    let mut count = 0;
    for shard in fs::read_dir(blocks)? {
        let shard = shard?;
        // A file system that is mounted here has a `lost+found`, which only root may list.
        if shard.path().is_dir() && shard.file_name() != "lost+found" {
            for file in fs::read_dir(shard.path())? {
                count += u64::from(file?.file_name().as_encoded_bytes().ends_with(b".data"));
            }
        }
    }
    Ok(count)
}

fn unreadable(path: &Path, error: &io::Error) -> CliError {
    let code = if error.kind() == io::ErrorKind::NotFound { Code::Path } else { Code::Io };
    CliError::new(code, format!("cannot read {}", path.display()))
        .because(error)
        .hint("give the directory of a Kubo repository, such as ~/.ipfs, that this user may read")
}

fn malformed(path: &Path, reason: &str) -> CliError {
    CliError::new(Code::Config, format!("{} is malformed: {reason}", path.display()))
        .hint("repair the file, or restore it from a backup of the Kubo repository")
}

fn read_json(path: &Path) -> Result<Value, CliError> {
    let bytes = read_limited(path, CONFIG_BYTES_MAX).map_err(|error| unreadable(path, &error))?;
    serde_json::from_slice(&bytes).map_err(|error| malformed(path, &error.to_string()))
}

/// The directory of the blocks, their sharding, and the directory of LevelDB.
fn layout(spec: &Value) -> Option<(&str, Sharding, &str)> {
    let mounts = spec["mounts"].as_array().filter(|mounts| mounts.len() == 2)?;
    let find = |at: &str, kind: &str| {
        mounts.iter().find(|mount| mount["mountpoint"] == at && mount["type"] == kind)
    };
    let (blocks, rest) = (find("/blocks", "flatfs")?, find("/", "levelds")?);
    let sharding = Sharding::parse(blocks["shardFunc"].as_str()?)?;
    Some((blocks["path"].as_str()?, sharding, rest["path"].as_str()?))
}

/// Kubo holds an exclusive lock on this file while it has the repository open.
fn lock(repository: &Path, path: &Path) -> Result<Option<File>, CliError> {
    let file = match File::open(path) {
        // Backups often omit it.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(|error| unreadable(path, &error))?,
    };
    match file.try_lock_shared() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::Error(error)) => Err(unreadable(path, &error)),
        Err(TryLockError::WouldBlock) => {
            let address = read_limited(&repository.join("api"), 256).ok();
            let address = address.and_then(|bytes| String::from_utf8(bytes).ok());
            let address = address.as_deref().map_or("ADDRESS", str::trim);
            Err(CliError::new(Code::Conflict, format!("Kubo is using {}", repository.display()))
                .hint(format!("stop it, or run ipfs-kit import kubo --api {address}")))
        }
    }
}

/// Checks and locks the repository, and reads everything but its blocks.
pub fn open(path: &Path) -> Result<(Repository, Inventory), CliError> {
    let version = read_json(&path.join("version"))?;
    let number = version.as_u64().and_then(|number| u32::try_from(number).ok());
    if !number.is_some_and(|number| VERSIONS.contains(&number)) {
        let (first, last) = (VERSIONS.start(), VERSIONS.end());
        let what = format!("only Kubo repositories of versions {first} to {last} can be read");
        return Err(CliError::new(Code::Usage, what).hint(USE_API));
    }
    let spec = read_json(&path.join("datastore_spec"))?;
    let (blocks, sharding, database) = layout(&spec).ok_or_else(|| {
        CliError::new(Code::Usage, "the repository's datastore is not flatfs with LevelDB")
            .hint(USE_API)
    })?;
    let (blocks, database) = (path.join(blocks), path.join(database));
    let held = lock(path, &database.join("LOCK"))?;
    // Otherwise a disk that is not mounted would look like missing blocks.
    let marker = blocks.join("SHARDING");
    fs::metadata(&marker).map_err(|error| unreadable(&marker, &error))?;
    Ok((Repository { blocks, sharding, _lock: held }, inventory(path, &database)?))
}

fn inventory(path: &Path, database: &Path) -> Result<Inventory, CliError> {
    let config_path = path.join("config");
    let config = read_json(&config_path)?;
    let entries = leveldb::scan(database, &[PINS, FILES_ROOT, RECORDS])?;
    let mut left_out = settings::left_out(&config, Some(path));

    let mut pins = Vec::new();
    for (key, value) in entries.iter().filter(|(key, _)| key.starts_with(PINS)) {
        match pin_of(value) {
            Some(pin) => pins.push(pin),
            None => {
                let item = String::from_utf8_lossy(key);
                left_out.push(LeftOut::lost(Kind::Pin, item, "its record can't be decoded"));
            }
        }
    }
    let files_root = entries.get(FILES_ROOT).map(|bytes| Cid::from_bytes(bytes).ok());
    if files_root == Some(None) {
        left_out.push(LeftOut::lost(Kind::File, "/", "the root's CID can't be decoded"));
    }

    let key = |label: String, name: Name, secret: Result<PrivateKey, String>| {
        let encoded = BASE32_NOPAD.encode(&name.cid().hash().to_bytes());
        let record = entries.get(&[RECORDS, encoded.as_bytes()].concat()).cloned();
        Key { label, name, secret, record }
    };
    let mut keys = Vec::new();
    for label in key_labels(path)? {
        match read_key(path, &label) {
            Ok(secret) => keys.push(key(label, secret.name(), Ok(secret))),
            Err(reason) => left_out.push(LeftOut::lost(Kind::Key, label, reason)),
        }
    }
    let own_name =
        peer_id(path).ok_or_else(|| malformed(&config_path, "it has no valid peer ID"))?;
    let own_key = key("self".to_owned(), own_name, secret(path, "self", own_name));
    Ok(Inventory { pins, files_root: files_root.flatten(), keys, own_key, left_out })
}

/// The peer ID of the repository at this path; `None` if there is none that can be read.
pub fn peer_id(repository: &Path) -> Option<Name> {
    let config = read_json(&repository.join("config")).ok()?;
    Name::parse(config["Identity"]["PeerID"].as_str()?)
}

/// A pin is a CBOR map with its binary CID, its mode and an optional name.
fn pin_of(record: &[u8]) -> Option<Pin> {
    let Ipld::Map(fields) = ipld::decode(Codec::DagCbor, record).ok()? else { return None };
    let Ipld::Bytes(cid) = fields.get("cid")? else { return None };
    let direct = match fields.get("mode")? {
        Ipld::Integer(0) => false,
        Ipld::Integer(1) => true,
        _ => return None,
    };
    let name = match fields.get("name") {
        Some(Ipld::String(name)) => name.clone(),
        None => String::new(),
        Some(_) => return None,
    };
    Some(Pin { cid: Cid::from_bytes(cid).ok()?, name, direct })
}

/// Key files are named `key_` and the label in base32. Kubo ignores other files too.
fn key_labels(repository: &Path) -> Result<Vec<String>, CliError> {
    let keystore = repository.join("keystore");
    let files = match fs::read_dir(&keystore) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        listed => listed.map_err(|error| unreadable(&keystore, &error))?,
    };
    let label_of = |file: &str| {
        let encoded = file.strip_prefix("key_")?.to_uppercase();
        let label = BASE32_NOPAD.decode(encoded.as_bytes()).ok()?;
        Some(String::from_utf8_lossy(&label).into_owned())
    };
    let mut labels = Vec::new();
    for file in files {
        let file = file.map_err(|error| unreadable(&keystore, &error))?;
        labels.extend(file.file_name().to_str().and_then(label_of));
    }
    labels.sort();
    Ok(labels)
}

fn read_key(repository: &Path, label: &str) -> Result<PrivateKey, String> {
    let encoded = if label == "self" {
        let config = read_json(&repository.join("config")).map_err(|error| error.summary())?;
        let text = config["Identity"]["PrivKey"].as_str().unwrap_or_default();
        BASE64.decode(text.as_bytes()).map_err(|_| "Identity.PrivKey is not base64".to_owned())?
    } else {
        let file = format!("keystore/key_{}", BASE32_NOPAD.encode(label.as_bytes()).to_lowercase());
        read_limited(&repository.join(file), MAX_KEY_LEN_BYTES as u64).map_err(unavailable)?
    };
    PrivateKey::decode(&encoded).map_err(|reason| reason.to_string())
}

/// Reads the private key of `name`. Key files may be read while Kubo runs.
pub fn secret(repository: &Path, label: &str, name: Name) -> Result<PrivateKey, String> {
    let key = read_key(repository, label)?;
    if key.name() == name { Ok(key) } else { Err(format!("the stored key is not that of {name}")) }
}
