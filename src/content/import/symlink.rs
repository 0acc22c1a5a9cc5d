//! The block of a symbolic link, within a tree or by itself.

use super::emit::Emitter;
use super::{Child, ImportError};
use crate::limits::MAX_SYMLINK_TARGET_LEN_BYTES;
use crate::unixfs::{Attributes, Data, DataType};

pub(super) fn check_target(path: &[u8], target: &[u8]) -> Result<(), ImportError> {
    if !(1..=MAX_SYMLINK_TARGET_LEN_BYTES).contains(&target.len()) || target.contains(&0) {
        let path = String::from_utf8_lossy(path).into_owned();
        return Err(ImportError::SymlinkTarget { path });
    }
    Ok(())
}

/// Writes the block. A link has no mode.
pub(super) fn emit(
    target: &[u8],
    attributes: Attributes,
    out: &mut Emitter<'_>,
) -> Result<Child, ImportError> {
    let message = Data { data: Some(target), ..Data::new(DataType::Symlink) };
    let block = message.with_attributes(Attributes { mode: None, ..attributes }).encode_node();
    let tsize = block.len() as u64;
    Ok(Child { cid: out.node(block)?, tsize, content_len_bytes: target.len() as u64 })
}
