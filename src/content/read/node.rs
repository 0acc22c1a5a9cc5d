//! A block as UnixFS sees it.

use super::{Flaw, ReadError};
use crate::cid::{Cid, Codec};
use crate::dag_pb::{self, FoundLink};
use crate::import::EntryKind;
use crate::unixfs::{Data, DataType};

/// A decoded block.
pub(crate) enum Node<'a> {
    Raw(&'a [u8]),
    DagPb(DagPbNode<'a>),
}

pub(crate) struct DagPbNode<'a> {
    pub(crate) links: Vec<FoundLink<'a>>,
    pub(crate) data: Data<'a>,
}

impl<'a> Node<'a> {
    pub(crate) fn decode(cid: Cid, block: &'a [u8]) -> Result<Self, ReadError> {
        match Codec::of(&cid) {
            Some(Codec::Raw) => Ok(Self::Raw(block)),
            Some(Codec::DagPb) => {
                let (links, data) = dag_pb::decode_any(block)
                    .map_err(|source| ReadError::DagPb { cid, source: Box::new(source) })?;
                let message = data.ok_or(ReadError::Malformed { cid, flaw: Flaw::NoData })?;
                let data = Data::decode(message)
                    .map_err(|source| ReadError::Unixfs { cid, source: Box::new(source) })?;
                Ok(Self::DagPb(DagPbNode { links, data }))
            }
            _ => Err(ReadError::Codec { cid, codec: cid.codec() }),
        }
    }

    /// What the block is the root of.
    pub(crate) fn kind(&self, cid: Cid) -> Result<EntryKind, ReadError> {
        match self {
            Self::Raw(_) => Ok(EntryKind::File),
            Self::DagPb(node) => match node.data.data_type {
                DataType::File | DataType::Raw => Ok(EntryKind::File),
                DataType::Directory | DataType::HamtShard => Ok(EntryKind::Directory),
                DataType::Symlink => Ok(EntryKind::Symlink),
                DataType::Metadata => Err(ReadError::Malformed { cid, flaw: Flaw::WrongType }),
            },
        }
    }
}

impl DagPbNode<'_> {
    /// Bytes of file content from here down, by this node's own account.
    pub(crate) fn content_len_bytes(&self, cid: Cid) -> Result<u64, ReadError> {
        let own = self.data.data.map_or(0, <[u8]>::len) as u64;
        let sum = self.data.blocksizes.iter().try_fold(own, |sum, size| sum.checked_add(*size));
        let actual_bytes = sum.ok_or(ReadError::Malformed { cid, flaw: Flaw::Overflow })?;
        match self.data.filesize {
            Some(declared_bytes) if declared_bytes != actual_bytes => {
                Err(ReadError::SizeMismatch { cid, declared_bytes, actual_bytes })
            }
            _ => Ok(actual_bytes),
        }
    }
}
