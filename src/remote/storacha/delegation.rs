//! The delegation that lets our key act on a space.
//!
//! Only its own fields are checked here, to name common mistakes. The service validates the chain of proofs.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use data_encoding::BASE64_NOPAD;
use ipfs_kit_content::cid::{Block, Cid};
use ipfs_kit_content::ipld::Ipld;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use super::archive::Archive;
use super::key::Did;
use super::value::{bytes_at, integer_at, link_at, list_at, text_at};

/// Bytes of a delegation with its proofs, as text or as a CAR. Every invocation carries them.
const BYTES_MAX: usize = 256 << 10;
/// Version 1, the codec CAR and the identity hash. The length and the CAR follow.
const INLINE_CAR_PREFIX: &[u8] = &[0x01, 0x82, 0x04, 0x00];
const BASE64_PREFIX: u8 = b'm';

/// What we invoke on a space.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Ability {
    BlobAdd,
    BlobRemove,
    IndexAdd,
    UploadAdd,
    UploadRemove,
}

impl Ability {
    pub(super) const ALL: [Self; 5] =
        [Self::BlobAdd, Self::BlobRemove, Self::IndexAdd, Self::UploadAdd, Self::UploadRemove];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::BlobAdd => "space/blob/add",
            Self::BlobRemove => "space/blob/remove",
            Self::IndexAdd => "space/index/add",
            Self::UploadAdd => "upload/add",
            Self::UploadRemove => "upload/remove",
        }
    }

    fn is_covered_by(self, granted: &str) -> bool {
        match granted.strip_suffix('*') {
            Some(prefix) if prefix.is_empty() || prefix.ends_with('/') => {
                self.name().starts_with(prefix)
            }
            _ => granted == self.name(),
        }
    }
}

/// A delegation for one space.
#[derive(Debug)]
pub(super) struct Delegation {
    pub(super) cid: Cid,
    /// Its own block and those of its proofs.
    pub(super) blocks: Vec<Block>,
    /// The DID of the space.
    pub(super) space: String,
    abilities: Vec<String>,
    audience: Vec<u8>,
    not_before_s: Option<i128>,
    expires_s: Option<i128>,
}

fn invalid(reason: &str) -> RemoteError {
    RemoteError::new(RemoteFault::Credentials, format!("the delegation {reason}"))
}

fn malformed() -> RemoteError {
    invalid("is not in a format that `storacha delegation create` writes")
}

fn read_limited(path: &Path) -> io::Result<Vec<u8>> {
    // Opening a pipe would block.
    if !path.is_absolute() || !path.metadata()?.is_file() {
        return Err(io::Error::other("it is not the absolute path of a regular file"));
    }
    let mut bytes = Vec::new();
    File::open(path)?.take(BYTES_MAX as u64 + 1).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// The CAR in a CID that is written in base64.
fn inline_car(base64: &[u8]) -> Option<Vec<u8>> {
    let cid = BASE64_NOPAD.decode(base64.trim_ascii_end()).ok()?;
    let (len, car) = unsigned_varint::decode::u64(cid.strip_prefix(INLINE_CAR_PREFIX)?).ok()?;
    (len == car.len() as u64).then(|| car.to_vec())
}

/// The only space that a UCAN has capabilities for, and their abilities.
fn grants(ucan: &Ipld) -> Result<(String, Vec<String>), RemoteError> {
    let (mut space, mut abilities) = (None, Vec::new());
    for capability in list_at(ucan, &["att"]).ok_or_else(malformed)? {
        let resource = text_at(capability, &["with"]).ok_or_else(malformed)?;
        if !resource.starts_with("did:key:") {
            continue;
        }
        if *space.get_or_insert(resource) != resource {
            return Err(invalid("is for more than one space"));
        }
        abilities.push(text_at(capability, &["can"]).ok_or_else(malformed)?.to_owned());
    }
    Ok((space.ok_or_else(|| invalid("names no space"))?.to_owned(), abilities))
}

impl Delegation {
    /// Reads the output of `storacha delegation create --base64`.
    pub(super) fn parse(text: &str) -> Result<Self, RemoteError> {
        Self::decode(text.trim_start().as_bytes())
    }

    /// Reads a file that `storacha delegation create` wrote, with or without `--base64`.
    pub(super) fn read(path: &str) -> Result<Self, RemoteError> {
        // The path is not repeated: it might be a misplaced secret.
        let bytes = read_limited(Path::new(path))
            .map_err(|error| invalid(&format!("file cannot be read: {error}")))?;
        Self::decode(&bytes)
    }

    pub(super) fn decode(bytes: &[u8]) -> Result<Self, RemoteError> {
        if bytes.len() > BYTES_MAX {
            return Err(invalid(&format!("has more than {BYTES_MAX} bytes")));
        }
        // A CAR with one root never begins with this byte.
        let archive = match bytes.strip_prefix(&[BASE64_PREFIX]) {
            Some(base64) => Archive::read(&inline_car(base64).ok_or_else(malformed)?),
            None => Archive::read(bytes),
        };
        let mut archive = archive.map_err(|_| malformed())?;
        let root = archive.root.ok_or_else(malformed)?;
        let cid = archive.value(&root).and_then(|it| link_at(&it, &["ucan@0.9.1"]));
        let cid = cid.ok_or_else(malformed)?;
        let ucan = archive.value(&cid).ok_or_else(malformed)?;
        let (space, abilities) = grants(&ucan)?;
        archive.blocks.retain(|block| block.cid != root);
        Ok(Self {
            cid,
            blocks: archive.blocks,
            space,
            abilities,
            audience: bytes_at(&ucan, &["aud"]).ok_or_else(malformed)?.to_vec(),
            not_before_s: integer_at(&ucan, &["nbf"]),
            expires_s: integer_at(&ucan, &["exp"]),
        })
    }

    /// Checks that it gives these abilities to `agent` at a Unix time.
    pub(super) fn check(
        &self,
        agent: &Did,
        needed: &[Ability],
        now_s: u64,
    ) -> Result<(), RemoteError> {
        if self.audience != agent.bytes {
            return Err(invalid(&format!("is for another key than {}", agent.text)));
        }
        let now_s = i128::from(now_s);
        if self.expires_s.is_some_and(|expires_s| expires_s <= now_s) {
            return Err(invalid("has expired"));
        }
        if self.not_before_s.is_some_and(|not_before_s| now_s <= not_before_s) {
            return Err(invalid("is not valid yet"));
        }
        let missing: Vec<&str> = needed
            .iter()
            .filter(|ability| !self.abilities.iter().any(|granted| ability.is_covered_by(granted)))
            .map(|ability| ability.name())
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let reason = format!("the delegation does not allow {}", missing.join(", "));
        Err(RemoteError::new(RemoteFault::Permission, reason))
    }
}
