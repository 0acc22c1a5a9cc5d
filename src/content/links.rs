//! The links of a block, whatever its codec.

#[cfg(test)]
mod tests;

use crate::cid::{Cid, Codec, VerifyError, verifiable};
use crate::dag_pb::{DagPbError, scan_strictly};
use crate::ipld::IpldError;
use crate::private::{self, Audience};

/// Why a DAG can't be followed at a block. Retrying does not help.
#[derive(Debug, thiserror::Error)]
pub enum LinksError {
    /// The codec is one whose links this node does not read, so nobody knows what belongs to the DAG.
    #[error("links of {cid} cannot be read: codec 0x{codec:x} is not supported")]
    UnsupportedCodec {
        /// The block.
        cid: Box<Cid>,
        /// Its multicodec number.
        codec: u64,
    },
    /// The block could never be verified.
    #[error(transparent)]
    Unverifiable(VerifyError),
    /// The bytes are no dag-pb node.
    #[error("block {cid} is not a dag-pb node")]
    DagPb {
        /// The block.
        cid: Box<Cid>,
        /// What is wrong with it.
        #[source]
        source: DagPbError,
    },
    /// The bytes are not of the CID's codec.
    #[error("block {cid} is not valid for its codec")]
    Ipld {
        /// The block.
        cid: Box<Cid>,
        /// What is wrong with it.
        #[source]
        source: IpldError,
    },
}

/// Checks, before its block is there, that a DAG with `cid` in it can be kept whole: that the block can be
/// verified, and that its links can be read or there are none.
///
/// # Errors
/// [`LinksError::Unverifiable`], [`LinksError::UnsupportedCodec`].
pub fn check_followable(cid: &Cid) -> Result<(), LinksError> {
    verifiable(cid).map_err(LinksError::Unverifiable)?;
    if Codec::of(cid).is_some() {
        return Ok(());
    }
    Err(LinksError::UnsupportedCodec { cid: Box::new(*cid), codec: cid.codec() })
}

/// The CIDs that a block links to, in its order, with repetitions. A raw block has none. Those of a private block are
/// private in the same way, and no others are.
///
/// # Errors
/// See [`LinksError`].
pub fn links(cid: &Cid, block: &[u8]) -> Result<Vec<Cid>, LinksError> {
    let mut links = written_links(cid, block)?;
    for link in links.iter_mut().filter(|it| Audience::of(cid).or(Audience::of(it)).is_some()) {
        *link = private::below(cid, link);
    }
    Ok(links)
}

fn written_links(cid: &Cid, block: &[u8]) -> Result<Vec<Cid>, LinksError> {
    match Codec::of(cid) {
        Some(Codec::Raw) => Ok(Vec::new()),
        Some(Codec::DagPb) => {
            let mut cids = Vec::new();
            scan_strictly(block, |link| cids.push(link.cid))
                .map_err(|source| LinksError::DagPb { cid: Box::new(*cid), source })?;
            Ok(cids)
        }
        Some(codec @ (Codec::DagCbor | Codec::DagJson | Codec::DagJose)) => {
            crate::ipld::links(codec, block)
                .map_err(|source| LinksError::Ipld { cid: Box::new(*cid), source })
        }
        Some(Codec::Cbor | Codec::Json) | None => check_followable(cid).map(|()| Vec::new()),
    }
}
