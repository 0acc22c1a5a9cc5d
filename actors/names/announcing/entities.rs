//! The blocks of a DAG that somebody may ask the DHT for: the root, and each file and directory. Whoever has found one
//! of those gets its chunks and shards from the same peer.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::unixfs::{Data, DataType};
use ipfs_kit_content::{dag_pb, links};
use ipfs_kit_core::id;

/// Those blocks, each once and the root first. `get` returns `None` for a block that is missing.
pub(crate) fn entities<E>(
    root: Cid,
    mut get: impl FnMut(Cid) -> Result<Option<Bytes>, E>,
) -> Result<Vec<id::Cid>, E> {
    // The compact form takes a quarter of the memory.
    let (mut found, mut seen) = (Vec::new(), BTreeSet::new());
    let mut open = vec![(id::Cid::from(root), true)];
    while let Some((id, is_entity)) = open.pop() {
        let cid = id.to_cid();
        found.extend(is_entity.then_some(id));
        if Codec::of(&cid) != Some(Codec::Raw)
            && let Some(block) = get(cid)?
        {
            let links = below(&cid, &block)
                .into_iter()
                .map(|(cid, is_entity)| (id::Cid::from(cid), is_entity));
            open.extend(links.filter(|(id, _)| seen.insert(id.clone())));
        }
    }
    Ok(found)
}

/// The links to follow, and whether each leads to an entity. In a DAG that is not UnixFS, every block is one.
fn below(cid: &Cid, block: &[u8]) -> Vec<(Cid, bool)> {
    if Codec::of(cid) == Some(Codec::DagPb)
        && let Ok(node) = dag_pb::decode(block)
        && let Some(Ok(data)) = node.data.map(Data::decode)
    {
        // A link to another shard is named by its index alone.
        let index_len = match data.data_type {
            DataType::Directory => 0,
            DataType::HamtShard => {
                format!("{:X}", data.fanout.unwrap_or(1).saturating_sub(1)).len()
            }
            _ => return Vec::new(),
        };
        let is_entry = |name: Option<&[u8]>| name.is_some_and(|name| name.len() > index_len);
        return node.links.iter().map(|link| (link.cid, is_entry(link.name))).collect();
    }
    links::links(cid, block).unwrap_or_default().into_iter().map(|cid| (cid, true)).collect()
}
