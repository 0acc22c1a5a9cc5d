//! Content identifiers: the codecs and hashes this node speaks, and the check of a block's bytes.

use bytes::Bytes;

pub use ::cid::Version;

use crate::hash::{self, IDENTITY, SHA2_256};
use crate::limits::{MAX_BLOCK_LEN_BYTES, MAX_DIGEST_LEN_BYTES};
use crate::private;

pub use crate::hash::{Hash, Multihash, Unverifiable};

#[cfg(test)]
mod tests;

/// A content identifier with a digest of up to [`MAX_DIGEST_LEN_BYTES`]; longer ones can't be read.
pub type Cid = ::cid::CidGeneric<MAX_DIGEST_LEN_BYTES>;

/// How the bytes of a block are to be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Codec {
    /// Bytes without structure: a file, or a leaf of one.
    Raw,
    /// A protobuf node with links: UnixFS files, directories and symlinks.
    DagPb,
    /// Strict CBOR with links.
    DagCbor,
    /// JSON with links and bytes.
    DagJson,
    /// A signed or encrypted JOSE object, stored as dag-cbor.
    DagJose,
    /// CBOR without links.
    Cbor,
    /// JSON without links or bytes.
    Json,
}

impl Codec {
    /// All of them.
    pub const ALL: [Self; 7] = [
        Self::Raw,
        Self::DagPb,
        Self::DagCbor,
        Self::DagJson,
        Self::DagJose,
        Self::Cbor,
        Self::Json,
    ];

    /// The multicodec number.
    pub const fn code(self) -> u64 {
        match self {
            Self::Raw => 0x55,
            Self::DagPb => 0x70,
            Self::DagCbor => 0x71,
            Self::DagJson => 0x0129,
            Self::DagJose => 0x85,
            Self::Cbor => 0x51,
            Self::Json => 0x0200,
        }
    }

    /// The multicodec name.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Raw => "raw",
            Self::DagPb => "dag-pb",
            Self::DagCbor => "dag-cbor",
            Self::DagJson => "dag-json",
            Self::DagJose => "dag-jose",
            Self::Cbor => "cbor",
            Self::Json => "json",
        }
    }

    /// The codec with this multicodec number, if it is one that this package names.
    pub const fn from_code(code: u64) -> Option<Self> {
        match code {
            0x55 => Some(Self::Raw),
            0x70 => Some(Self::DagPb),
            0x71 => Some(Self::DagCbor),
            0x0129 => Some(Self::DagJson),
            0x85 => Some(Self::DagJose),
            0x51 => Some(Self::Cbor),
            0x0200 => Some(Self::Json),
            _ => None,
        }
    }

    /// The codec with this multicodec name, if it is one that this package names.
    pub fn from_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|codec| codec.name() == name)
    }

    /// The codec of `cid`, if it is one that this package names.
    pub fn of(cid: &Cid) -> Option<Self> {
        Self::from_code(private::codec(cid))
    }
}

/// The CIDv1 of a block.
pub fn hashed_cid(codec: Codec, hash: Hash, data: &[u8]) -> Cid {
    Cid::new_v1(codec.code(), hash.digest(data))
}

/// The version and hash function of new CIDs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CidFormat {
    /// Version 0 applies only to dag-pb with SHA2-256; everything else gets version 1.
    pub version: Version,
    /// The function whose full digest the CID holds.
    pub hash: Hash,
}

impl CidFormat {
    /// CIDv0, which implies SHA2-256.
    pub const V0: Self = Self { version: Version::V0, hash: Hash::Sha2_256 };

    /// The format that `--cid-version` and `--hash` select in Kubo's `files` commands, where naming any hash function
    /// implies version 1. `None` if neither is given.
    pub fn from_options(version: Option<Version>, hash: Option<Hash>) -> Option<Self> {
        match hash {
            Some(hash) => Some(Self { version: Version::V1, hash }),
            None => version.map(|version| Self { version, hash: Hash::Sha2_256 }),
        }
    }

    /// The CID of a block.
    pub fn cid(self, codec: Codec, data: &[u8]) -> Cid {
        match self.hash {
            Hash::Sha2_256 => sha2_256_cid(self.version, codec, data),
            other => hashed_cid(codec, other, data),
        }
    }
}

/// Computes the CIDs of new blocks: identity CIDs up to a size, hashed ones above it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct CidBuilder {
    pub(crate) format: CidFormat,
    pub(crate) inline_limit_bytes: Option<usize>,
}

impl CidBuilder {
    /// A builder that inlines nothing.
    pub(crate) const fn new(format: CidFormat) -> Self {
        Self { format, inline_limit_bytes: None }
    }

    /// The builder for new versions of a block. An inlined block stays inlined while it fits, and then uses SHA2-256.
    pub(crate) fn like(cid: &Cid) -> Self {
        let code = cid.hash().code();
        let hash = Hash::from_code(code).unwrap_or(Hash::Sha2_256);
        Self {
            format: CidFormat { version: cid.version(), hash },
            inline_limit_bytes: (code == IDENTITY).then_some(MAX_DIGEST_LEN_BYTES),
        }
    }

    pub(crate) fn cid(self, codec: Codec, data: &[u8]) -> Cid {
        if self.inline_limit_bytes.is_some_and(|limit| data.len() <= limit)
            && let Ok(hash) = Multihash::wrap(IDENTITY, data)
        {
            return Cid::new_v1(codec.code(), hash);
        }
        self.format.cid(codec, data)
    }
}

/// A block and its identifier. Who builds one outside this package vouches for the match, or
/// calls [`Block::verified`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    /// The identifier.
    pub cid: Cid,
    /// The bytes.
    pub data: Bytes,
}

impl Block {
    /// A raw block under its CIDv1.
    pub fn raw(data: Bytes) -> Self {
        Self { cid: cid_v1_raw(&data), data }
    }

    /// A block whose bytes are checked against `cid`.
    ///
    /// # Errors
    /// As [`verify`].
    pub fn verified(cid: Cid, data: Bytes) -> Result<Self, VerifyError> {
        verify(&cid, &data)?;
        Ok(Self { cid, data })
    }
}

/// Why bytes are not the block that a CID names. Nothing was changed; other bytes may match.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum VerifyError {
    /// The bytes exceed [`MAX_BLOCK_LEN_BYTES`]. Retrying does not help.
    #[error("block {cid} has {len_bytes} bytes, more than the limit of {MAX_BLOCK_LEN_BYTES}")]
    TooLarge {
        /// The expected block.
        cid: Box<Cid>,
        /// The length of the bytes.
        len_bytes: usize,
    },
    /// No bytes can be checked against this CID. Retrying does not help.
    #[error("{cid} can't be verified")]
    Unverifiable {
        /// The refused identifier.
        cid: Box<Cid>,
        /// Why not.
        #[source]
        source: Unverifiable,
    },
    /// The bytes hash to something else. Fetching them from another source may help.
    #[error("bytes of block {cid} hash to {computed}")]
    Mismatch {
        /// The expected block.
        cid: Box<Cid>,
        /// What the bytes really are, in the same version and codec.
        computed: Box<Cid>,
    },
}

/// Checks that `data` is the block that `cid` names.
///
/// # Errors
/// See [`VerifyError`]; a mismatch names the expected CID and the computed one.
pub fn verify(cid: &Cid, data: &[u8]) -> Result<(), VerifyError> {
    if data.len() > MAX_BLOCK_LEN_BYTES {
        return Err(VerifyError::TooLarge { cid: Box::new(*cid), len_bytes: data.len() });
    }
    let computed = hash::like(cid.hash(), data).map_err(|source| unverifiable(cid, source))?;
    if computed == *cid.hash() { Ok(()) } else { Err(mismatch(cid, computed)) }
}

/// Checks that there can be a block of which this node knows that it is the one that `cid` names.
/// Whoever is about to ask others for a block, or to promise it, looks first.
///
/// # Errors
/// [`VerifyError::Unverifiable`].
pub fn verifiable(cid: &Cid) -> Result<(), VerifyError> {
    hash::function_of(cid.hash()).map(drop).map_err(|source| unverifiable(cid, source))
}

fn unverifiable(cid: &Cid, source: Unverifiable) -> VerifyError {
    VerifyError::Unverifiable { cid: Box::new(*cid), source }
}

fn mismatch(cid: &Cid, computed: Multihash) -> VerifyError {
    // A CIDv0 can hold nothing but SHA2-256, and that is what it was compared with.
    let computed = match cid.version() {
        Version::V0 => Cid::new_v0(computed).unwrap_or(Cid::new_v1(cid.codec(), computed)),
        Version::V1 => Cid::new_v1(cid.codec(), computed),
    };
    VerifyError::Mismatch { cid: Box::new(*cid), computed: Box::new(computed) }
}

/// The CIDv1 of `data` as a raw block, hashed with SHA2-256.
pub fn cid_v1_raw(data: &[u8]) -> Cid {
    sha2_256_cid(Version::V1, Codec::Raw, data)
}

/// The CID of `data` hashed with SHA2-256.
///
/// Version 0 exists for dag-pb only; any other codec gets version 1, as all writers do.
pub fn sha2_256_cid(version: Version, codec: Codec, data: &[u8]) -> Cid {
    cid_of_digest(version, codec, &crate::hash::sha2_256(data))
}

/// The CID of the block with this SHA2-256 digest.
pub(crate) fn cid_of_digest(version: Version, codec: Codec, digest: &[u8; 32]) -> Cid {
    let hash = Multihash::wrap(SHA2_256, digest).expect("32 bytes are no long digest");
    match (version, codec) {
        (Version::V0, Codec::DagPb) => {
            Cid::new_v0(hash).expect("a SHA2-256 multihash of 32 bytes is what version 0 holds")
        }
        _ => Cid::new_v1(codec.code(), hash),
    }
}

/// The CIDv0 of a block, if it can have one, and its CIDv1.
pub fn versions(cid: &Cid) -> impl Iterator<Item = Cid> + use<> {
    let v0 = Cid::new_v0(*cid.hash()).ok().filter(|v0| v0.codec() == cid.codec());
    v0.into_iter().chain([Cid::new_v1(cid.codec(), *cid.hash())])
}

/// Whether `cid` contains its block, which therefore is never stored.
pub(crate) fn is_inlined(cid: &Cid) -> bool {
    private::hash_function(cid.hash().code()) == IDENTITY
}

/// The bytes that an identity CID carries itself; `None` for every other CID.
pub fn identity_data(cid: &Cid) -> Option<Bytes> {
    is_inlined(cid).then(|| Bytes::copy_from_slice(cid.hash().digest()))
}

/// The block of an empty UnixFS directory.
pub const EMPTY_DIRECTORY: &[u8] = b"\x0a\x02\x08\x01";

/// That block, if `cid` names it. Clients expect every node to have it, as Kubo does.
pub fn empty_directory(cid: &Cid) -> Option<Bytes> {
    let is_candidate = cid.hash().digest().starts_with(b"\x59\x94\x84\x39");
    (is_candidate && verify(cid, EMPTY_DIRECTORY).is_ok())
        .then_some(Bytes::from_static(EMPTY_DIRECTORY))
}

/// Bytes that should be a CID and are none that this node knows. They never become one; whatever stands
/// beside them may be fine.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{shown} is not a valid or supported CID: {fault}")]
pub struct UnreadableCid {
    /// The bytes as the text that a CID of them would have, cut to a readable length.
    pub shown: String,
    /// What is wrong with them.
    pub fault: CidFault,
}

/// What can be wrong with a binary CID.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum CidFault {
    /// The digest exceeds [`MAX_DIGEST_LEN_BYTES`].
    #[error("its digest has {len_bytes} bytes, more than the limit of {MAX_DIGEST_LEN_BYTES}")]
    LongDigest {
        /// The length of the digest.
        len_bytes: u64,
    },
    /// They are not built as CIDs are, or as those of a version to come.
    #[error("it is malformed")]
    Malformed,
}

/// Bytes of a CID that can't be read which are shown.
const SHOWN_LEN_BYTES_MAX: usize = 40;

impl UnreadableCid {
    fn new(bytes: &[u8]) -> Self {
        // Version, codec and function stand before the length.
        let mut rest = Some(bytes);
        let mut number = || {
            let (number, tail) = unsigned_varint::decode::u64(rest?).ok()?;
            rest = Some(tail);
            Some(number)
        };
        let fault = match [number(), number(), number(), number()] {
            [Some(1), Some(_), Some(_), Some(len_bytes)]
                if len_bytes > MAX_DIGEST_LEN_BYTES as u64 =>
            {
                CidFault::LongDigest { len_bytes }
            }
            _ => CidFault::Malformed,
        };
        let (shown, more) = match bytes.split_at_checked(SHOWN_LEN_BYTES_MAX) {
            Some((first, [_, ..])) => (first, "…"),
            _ => (bytes, ""),
        };
        Self {
            shown: format!("b{}{more}", data_encoding::BASE32_NOPAD.encode(shown).to_lowercase()),
            fault,
        }
    }
}

/// Reads a binary CID that must fill `bytes` exactly.
pub(crate) fn cid_from_exact(bytes: &[u8]) -> Result<Cid, UnreadableCid> {
    // Nearly all links have codes of one byte each. The general reader copies a CID several times.
    if let [1, codec @ 0..0x80, hash @ 0..0x80, 32, digest @ ..] = bytes
        && digest.len() == 32
        && let Ok(hash) = Multihash::wrap((*hash).into(), digest)
    {
        return Ok(Cid::new_v1((*codec).into(), hash));
    }
    match cid_before(bytes) {
        Ok((cid, [])) => Ok(cid),
        // What follows the digest is not part of the CID, so the field lies about its length.
        _ => Err(UnreadableCid::new(bytes)),
    }
}

/// Reads the binary CID that `bytes` begin with; gives what follows it, too.
pub(crate) fn cid_before(bytes: &[u8]) -> Result<(Cid, &[u8]), UnreadableCid> {
    let mut rest = bytes;
    let cid = Cid::read_bytes(&mut rest).map_err(|_| UnreadableCid::new(bytes))?;
    Ok((cid, rest))
}
