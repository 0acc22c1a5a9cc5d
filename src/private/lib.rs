//! The internal CIDs of private blocks, which name their [`Audience`] in the multihash code.
//!
//! To every store, cache, pin and pack, a private block is therefore another block than the public one with the same
//! bytes. Code that knows only the public CID cannot find it. The layout is part of the stored format:
//!
//! | Bits of the code | |
//! |---|---|
//! | 0 to 15 | The hash function |
//! | 16 to 61 | The audience |
//! | 62 | Set |

use std::fmt;

use cid::Version;

#[cfg(test)]
mod tests;

type Cid = cid::CidGeneric<128>;
type Multihash = multihash::Multihash<128>;

const FUNCTION_BITS: u32 = 16;
const FUNCTION_MASK: u64 = (1 << FUNCTION_BITS) - 1;
const AUDIENCE_MASK: u64 = (1 << 46) - 1;
const PRIVATE: u64 = 1 << 62;

const DAG_PB: u64 = 0x70;
/// Stands for dag-pb in a CID that was of version 0. It is in the multicodec table's range for private use.
const DAG_PB_V0: u64 = 0x30_0070;

/// Who may read a private block, apart from administrators.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Audience(u64);

impl Audience {
    /// Operators, and tokens without a user.
    pub const CLUSTER: Self = Self(0);

    /// That of a named user, from uniformly distributed bits.
    pub fn of_user(bits: u64) -> Self {
        Self((bits & AUDIENCE_MASK).max(1))
    }

    /// Reads what `Display` writes.
    pub fn parse(text: &str) -> Option<Self> {
        u64::from_str_radix(text, 16).ok().filter(|it| *it <= AUDIENCE_MASK).map(Self)
    }

    /// `None` for a public CID.
    #[inline]
    pub fn of(cid: &Cid) -> Option<Self> {
        let code = cid.hash().code();
        is_private(code).then_some(Self(code >> FUNCTION_BITS & AUDIENCE_MASK))
    }

    /// The CID of the same bytes in this audience. One with an unsupported hash function stays as it is.
    pub fn key(self, cid: &Cid) -> Cid {
        let cid = public(cid);
        let (function, digest) = (cid.hash().code(), cid.hash().digest());
        let codec = if cid.version() == Version::V0 { DAG_PB_V0 } else { cid.codec() };
        match Multihash::wrap(PRIVATE | self.0 << FUNCTION_BITS | function, digest) {
            Ok(hash) if function <= FUNCTION_MASK => Cid::new_v1(codec, hash),
            _ => cid,
        }
    }
}

impl fmt::Display for Audience {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:012x}", self.0)
    }
}

#[inline]
fn is_private(code: u64) -> bool {
    code >> 62 == 1
}

/// The code of the hash function in a multihash code.
#[inline]
pub fn hash_function(code: u64) -> u64 {
    if is_private(code) { code & FUNCTION_MASK } else { code }
}

/// The code of the codec of a block.
#[inline]
pub fn codec(cid: &Cid) -> u64 {
    if cid.codec() == DAG_PB_V0 && Audience::of(cid).is_some() { DAG_PB } else { cid.codec() }
}

/// The CID that users know.
#[inline]
pub fn public(cid: &Cid) -> Cid {
    if Audience::of(cid).is_none() { *cid } else { without_audience(cid).unwrap_or(*cid) }
}

fn without_audience(cid: &Cid) -> Option<Cid> {
    let hash = Multihash::wrap(hash_function(cid.hash().code()), cid.hash().digest()).ok()?;
    let v0 = Cid::new_v0(hash).ok().filter(|_| cid.codec() == DAG_PB_V0);
    Some(v0.unwrap_or(Cid::new_v1(codec(cid), hash)))
}

/// [`Audience::key`], or [`public`] without an audience.
#[inline]
pub fn key(audience: Option<Audience>, cid: &Cid) -> Cid {
    audience.map_or_else(|| public(cid), |audience| audience.key(cid))
}

/// What a link of `parent` leads to: a block of the same audience, whichever one the link itself names.
#[inline]
pub fn below(parent: &Cid, link: &Cid) -> Cid {
    match Audience::of(parent) {
        // The version matters only in a root, which is shown to users.
        Some(audience) => audience.key(&Cid::new_v1(codec(link), *link.hash())),
        None => public(link),
    }
}
