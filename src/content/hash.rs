//! Hash functions: which digests this node can check, and how. Whatever takes a CID asks here, so that a
//! block that could never be verified is refused where it is first named.
//!
//! The set is what other implementations take from each other
//! ([boxo's `verifcid`](https://github.com/ipfs/boxo/tree/main/verifcid)), as far as it has a use.

use blake2::digest::Output;
use blake2::digest::block_api::{Buffer, VariableOutputCore};
use sha1::Sha1;
use sha2::{Digest, Sha512};
use sha3::{Keccak224, Keccak256, Keccak384, Keccak512, Sha3_224, Sha3_256, Sha3_384, Sha3_512};

use crate::limits::{MAX_DIGEST_LEN_BYTES, MIN_DIGEST_LEN_BYTES};
use crate::private;

/// The multihash in a [`crate::cid::Cid`].
pub type Multihash = multihash::Multihash<MAX_DIGEST_LEN_BYTES>;

#[cfg(feature = "digest-cache")]
pub mod cache;
#[cfg(test)]
mod tests;

/// Multihash code of a digest that is the data itself.
pub const IDENTITY: u64 = 0x00;
/// Multihash code of SHA2-256.
pub const SHA2_256: u64 = 0x12;
/// What stands before the codes of BLAKE2b, which has one for every length in bytes.
const BLAKE2B: u64 = 0xb200;
/// The same of BLAKE2s.
const BLAKE2S: u64 = 0xb240;
/// Longest digests of the two.
const BLAKE2B_LEN_BYTES_MAX: u64 = 64;
const BLAKE2S_LEN_BYTES_MAX: u64 = 32;

/// What users can name where a hash function is asked for.
pub const KNOWN: &str = "supported are sha2-256, sha2-512, dbl-sha2-256, sha1, sha3-224 to -512, keccak-224 \
     to -512, blake3, blake2b-160 to -512 and blake2s-160 to -256";

/// A hash function that blocks can be checked with, and made with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Hash {
    /// SHA2-256, which everybody has.
    Sha2_256,
    /// SHA2-512.
    Sha2_512,
    /// SHA2-256 of a SHA2-256.
    DoubleSha2_256,
    /// SHA-1, as Git has it. It can be forged with effort.
    Sha1,
    /// SHA3-224.
    Sha3_224,
    /// SHA3-256.
    Sha3_256,
    /// SHA3-384.
    Sha3_384,
    /// SHA3-512.
    Sha3_512,
    /// Keccak-224.
    Keccak224,
    /// Keccak-256.
    Keccak256,
    /// Keccak-384.
    Keccak384,
    /// Keccak-512.
    Keccak512,
    /// BLAKE3, with 32 bytes unless more are asked for.
    Blake3,
    /// BLAKE2b with so many bytes.
    Blake2b(u8),
    /// BLAKE2s with so many bytes.
    Blake2s(u8),
}

/// Functions with one code: which, its code and name, and the bytes of its digest.
const FIXED: [(Hash, u64, &str, usize); 13] = [
    (Hash::Sha2_256, SHA2_256, "sha2-256", 32),
    (Hash::Sha2_512, 0x13, "sha2-512", 64),
    (Hash::DoubleSha2_256, 0x56, "dbl-sha2-256", 32),
    (Hash::Sha1, 0x11, "sha1", 20),
    (Hash::Sha3_224, 0x17, "sha3-224", 28),
    (Hash::Sha3_256, 0x16, "sha3-256", 32),
    (Hash::Sha3_384, 0x15, "sha3-384", 48),
    (Hash::Sha3_512, 0x14, "sha3-512", 64),
    (Hash::Keccak224, 0x1a, "keccak-224", 28),
    (Hash::Keccak256, 0x1b, "keccak-256", 32),
    (Hash::Keccak384, 0x1c, "keccak-384", 48),
    (Hash::Keccak512, 0x1d, "keccak-512", 64),
    (Hash::Blake3, 0x1e, "blake3", 32),
];

/// Why no bytes can be checked against a digest. It never changes; the data can only be hashed anew.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Unverifiable {
    /// The function is not known, or not safe.
    #[error("hash function 0x{code:x} is not supported")]
    Function {
        /// Its multihash code.
        code: u64,
    },
    /// The digest is so short that other bytes with the same one can be found.
    #[error("a digest of {len_bytes} bytes can be forged; the minimum is {MIN_DIGEST_LEN_BYTES}")]
    Short {
        /// Its length.
        len_bytes: usize,
    },
    /// The function gives fewer bytes than the digest has.
    #[error("a digest of {len_bytes} bytes is longer than the output of hash function 0x{code:x}")]
    Long {
        /// Its multihash code.
        code: u64,
        /// Its length.
        len_bytes: usize,
    },
}

impl Hash {
    /// The function with this multihash code, if blocks can be checked with it.
    pub fn from_code(code: u64) -> Option<Self> {
        if let Some((hash, ..)) = FIXED.iter().find(|(_, known, ..)| *known == code) {
            return Some(*hash);
        }
        let least = MIN_DIGEST_LEN_BYTES as u64;
        let len_in = |first: u64, max: u64| {
            let len = code.checked_sub(first).filter(|len| (least..=max).contains(len))?;
            u8::try_from(len).ok()
        };
        let blake2b = len_in(BLAKE2B, BLAKE2B_LEN_BYTES_MAX).map(Self::Blake2b);
        blake2b.or_else(|| len_in(BLAKE2S, BLAKE2S_LEN_BYTES_MAX).map(Self::Blake2s))
    }

    /// The function with this multihash name, if blocks can be checked with it.
    pub fn from_name(name: &str) -> Option<Self> {
        if let Some((hash, ..)) = FIXED.iter().find(|(_, _, known, _)| *known == name) {
            return Some(*hash);
        }
        let (first, bits) = match name.split_once('-')? {
            ("blake2b", bits) => (BLAKE2B, bits),
            ("blake2s", bits) => (BLAKE2S, bits),
            _ => return None,
        };
        let bits: u64 = bits.parse().ok().filter(|bits| bits % 8 == 0)?;
        // What is too long for one would be a code of the other.
        Self::from_code(first.checked_add(bits / 8)?).filter(|hash| hash.name() == name)
    }

    /// The multihash code.
    pub fn code(self) -> u64 {
        match self {
            Self::Blake2b(len_bytes) => BLAKE2B + u64::from(len_bytes),
            Self::Blake2s(len_bytes) => BLAKE2S + u64::from(len_bytes),
            _ => self.fixed().1,
        }
    }

    /// The multihash name.
    pub fn name(self) -> String {
        match self {
            Self::Blake2b(len_bytes) => format!("blake2b-{}", u32::from(len_bytes) * 8),
            Self::Blake2s(len_bytes) => format!("blake2s-{}", u32::from(len_bytes) * 8),
            _ => self.fixed().2.to_owned(),
        }
    }

    /// Bytes of a digest that is not truncated.
    pub fn len_bytes(self) -> usize {
        match self {
            Self::Blake2b(len_bytes) | Self::Blake2s(len_bytes) => usize::from(len_bytes),
            _ => self.fixed().3,
        }
    }

    fn fixed(self) -> &'static (Self, u64, &'static str, usize) {
        let found = FIXED.iter().find(|(hash, ..)| *hash == self);
        found.expect("every function but those of BLAKE2 stands in the table")
    }

    /// The multihash of `data`.
    pub fn digest(self, data: &[u8]) -> Multihash {
        self.truncated(data, self.len_bytes())
    }

    /// The multihash of `data` with the first `len_bytes` bytes of its digest, of which there are as many.
    fn truncated(self, data: &[u8], len_bytes: usize) -> Multihash {
        let mut out = [0; MAX_DIGEST_LEN_BYTES];
        let out = &mut out[..len_bytes];
        let first = |out: &mut [u8], digest: &[u8]| out.copy_from_slice(&digest[..len_bytes]);
        match self {
            Self::Sha2_256 => first(out, &sha2_256(data)),
            Self::Sha2_512 => first(out, &Sha512::digest(data)),
            Self::DoubleSha2_256 => first(out, &sha2_256(&sha2_256(data))),
            Self::Sha1 => first(out, &Sha1::digest(data)),
            Self::Sha3_224 => first(out, &Sha3_224::digest(data)),
            Self::Sha3_256 => first(out, &Sha3_256::digest(data)),
            Self::Sha3_384 => first(out, &Sha3_384::digest(data)),
            Self::Sha3_512 => first(out, &Sha3_512::digest(data)),
            Self::Keccak224 => first(out, &Keccak224::digest(data)),
            Self::Keccak256 => first(out, &Keccak256::digest(data)),
            Self::Keccak384 => first(out, &Keccak384::digest(data)),
            Self::Keccak512 => first(out, &Keccak512::digest(data)),
            Self::Blake3 => blake3::Hasher::new().update(data).finalize_xof().fill(out),
            Self::Blake2b(own) => first(out, &variable::<blake2::Blake2bVarCore>(own, data)),
            Self::Blake2s(own) => first(out, &variable::<blake2::Blake2sVarCore>(own, data)),
        }
        Multihash::wrap(self.code(), out).expect("a digest is as long as multihashes may be")
    }
}

/// The SHA2-256 digest of `data`.
///
/// Every block that is added or read goes through here. On processors without the SHA extensions, ring's vector code is
/// about twice as fast as the portable code of the `sha2` crate.
pub fn sha2_256(data: &[u8]) -> [u8; 32] {
    let hash = |data: &[u8]| {
        let digest = ring::digest::digest(&ring::digest::SHA256, data);
        digest.as_ref().try_into().expect("a SHA2-256 digest has 32 bytes")
    };
    #[cfg(feature = "digest-cache")]
    let hash = |data| cache::digest(data, hash);
    hash(data)
}

/// The length is a parameter of these functions: a shorter digest is another one, not the first bytes.
/// Only the first `len_bytes` of the result belong to the digest.
fn variable<H: VariableOutputCore>(len_bytes: u8, data: &[u8]) -> Output<H> {
    let mut hasher = H::new(len_bytes.into()).expect("a code stands for a length that there is");
    let (mut buffer, mut digest) = (Buffer::<H>::default(), Output::<H>::default());
    buffer.digest_blocks(data, |blocks| hasher.update_blocks(blocks));
    hasher.finalize_variable_core(&mut buffer, &mut digest);
    digest
}

/// The function that checks this multihash; `None` if the digest is the data itself.
///
/// # Errors
/// See [`Unverifiable`].
pub fn function_of(hash: &Multihash) -> Result<Option<Hash>, Unverifiable> {
    let (code, len_bytes) = (private::hash_function(hash.code()), hash.digest().len());
    if code == IDENTITY {
        return Ok(None);
    }
    let function = Hash::from_code(code).ok_or(Unverifiable::Function { code })?;
    let max = match function {
        // It goes on for as long as one likes.
        Hash::Blake3 => MAX_DIGEST_LEN_BYTES,
        _ => function.len_bytes(),
    };
    if len_bytes < MIN_DIGEST_LEN_BYTES {
        Err(Unverifiable::Short { len_bytes })
    } else if len_bytes > max {
        Err(Unverifiable::Long { code, len_bytes })
    } else {
        Ok(Some(function))
    }
}

/// What the multihash of `data` is, in the function and length of `expected`.
///
/// # Errors
/// See [`Unverifiable`].
pub fn like(expected: &Multihash, data: &[u8]) -> Result<Multihash, Unverifiable> {
    let computed = match function_of(expected)? {
        Some(function) => function.truncated(data, expected.digest().len()),
        // Data that is too long for such a digest is named by its SHA2-256 instead.
        None => Multihash::wrap(IDENTITY, data).unwrap_or_else(|_| Hash::Sha2_256.digest(data)),
    };
    let code = expected.code();
    let is_private = code != computed.code() && private::hash_function(code) == computed.code();
    Ok(if is_private {
        Multihash::wrap(code, computed.digest()).unwrap_or(computed)
    } else {
        computed
    })
}

/// Whether `data` has this multihash. What can't be checked has not.
pub fn matches(hash: &Multihash, data: &[u8]) -> bool {
    like(hash, data).is_ok_and(|computed| computed == *hash)
}
