//! Why a DAG cannot be split, or its parts cannot be used.

use ipfs_kit_content::cid::{Cid, VerifyError};
use ipfs_kit_content::ipld::IpldError;
use ipfs_kit_content::links::LinksError;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Links(#[from] LinksError),
    #[error(transparent)]
    Block(#[from] VerifyError),
    #[error("{0} is not private in the same way as the rest of its DAG")]
    Audience(Box<Cid>),
    #[error("a part's list is not valid dag-cbor")]
    Encoding(#[from] IpldError),
    #[error("{0} is not the list of a part, or is in a newer format")]
    NotAList(Box<Cid>),
    #[error("the lists are not those of one group, in the order of its shards")]
    NotAGroup,
    #[error("{0} is not in this group")]
    NotInGroup(Box<Cid>),
    #[error("{cid} cannot be rebuilt: {available} shards are available, and {needed} are needed")]
    TooFewShards { cid: Box<Cid>, available: usize, needed: usize },
    #[error("{0} is needed to rebuild another block, and is missing or has the wrong size")]
    Input(Box<Cid>),
    #[error("a rebuilt block is wrong, so the parity does not match the data")]
    Rebuilt(#[source] VerifyError),
    #[error("Reed-Solomon coding failed")]
    Coding(#[from] reed_solomon_simd::Error),
}
