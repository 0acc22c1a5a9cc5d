//! The blocks that IPFS peers can fetch: those in this node's store that are not on the denylist.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::Reader;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_ipfs::bitswap::BlockSource;

/// It has no block without a reader, or while the node does not know the denylist.
#[derive(Default)]
pub struct ServedBlocks(Shared<Option<Arc<dyn Reader>>>);

impl ServedBlocks {
    /// Serves what `reader` has.
    pub fn attach(&self, reader: Arc<dyn Reader>) {
        self.0.write(|attached| *attached = Some(reader));
    }

    fn served(&self, cid: &Cid) -> Option<(Arc<dyn Reader>, usize)> {
        let reader = self.0.read(Clone::clone)?;
        // First, because it costs less than hashed rules, and peers mostly ask for blocks that are not here.
        let len = reader.stored_len(cid)?;
        (!reader.denylist().ok()?.denies(cid)).then_some((reader, len))
    }
}

impl BlockSource for ServedBlocks {
    fn size(&self, cid: &Cid) -> Option<u64> {
        self.served(cid).map(|(_, len)| len as u64)
    }

    fn read(&self, cid: &Cid) -> Option<Bytes> {
        self.served(cid)?.0.stored_for_peer(cid)
    }
}
