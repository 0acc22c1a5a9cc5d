//! The decisions of [Bitswap](https://specs.ipfs.tech/bitswap-protocol/), as two independent state machines.
//!
//! [`client`] decides which peer is asked for which block, and [`server`] which want is answered next. Both are generic
//! over the peer ID. Both send only on `Tick`, so that a batch of inputs results in few messages. Times are milliseconds
//! on a monotonic clock.

use crate::id::ParsedCid;

pub mod client;
pub mod server;

/// What a wantlist entry asks of its receiver.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Action {
    /// Send the block.
    WantBlock,
    /// Say whether you have the block.
    WantHave,
    /// Forget an earlier want.
    Cancel,
}

/// One change to a wantlist.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The block that it concerns.
    pub cid: ParsedCid,
    /// Whether it adds a want or removes one.
    pub action: Action,
    /// Higher priorities are served first.
    pub priority: i32,
    /// Whether a receiver without the block should say so.
    pub send_dont_have: bool,
}

/// A HAVE or a DONT_HAVE.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Presence {
    /// The CID as it was asked for.
    pub cid: ParsedCid,
    /// Whether the sender has the block.
    pub has: bool,
}

/// The first bytes of the digest, as a compact index key. Different blocks can share one.
fn fingerprint(cid: &ParsedCid) -> u64 {
    cid.hash().digest().iter().take(8).fold(0, |sum, byte| (sum << 8) | u64::from(*byte))
}

/// A raw CID whose digest begins with `number`.
#[cfg(test)]
fn test_cid(number: u64) -> ParsedCid {
    let bytes = [&[1, 0x55, 0x12, 32][..], &number.to_be_bytes(), &[0; 24]].concat();
    ParsedCid::read_bytes(bytes.as_slice()).expect("a well-formed CID")
}
