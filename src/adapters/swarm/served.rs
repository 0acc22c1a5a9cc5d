//! The blocks that IPFS peers can fetch: those in this node's store or in the cluster's parts, unless they are on the
//! denylist.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::Reader;
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_ipfs::bitswap::BlockSource;

/// It serves no block without a reader, or while the node does not know the denylist.
#[derive(Default)]
pub struct ServedBlocks(Shared<Option<Arc<dyn Reader>>>);

impl ServedBlocks {
    /// Serves what `reader` has.
    pub fn attach(&self, reader: Arc<dyn Reader>) {
        self.0.write(|attached| *attached = Some(reader));
    }

    fn reader(&self) -> Option<Arc<dyn Reader>> {
        self.0.read(Clone::clone)
    }
}

impl BlockSource for ServedBlocks {
    /// Ignores the denylist: after a change, getting it means parsing every rule, or waiting for a thread that does.
    fn size(&self, cid: &Cid) -> Option<u64> {
        self.reader()?.stored_len(cid).map(|len| len as u64)
    }

    fn allows(&self, cid: &Cid) -> bool {
        self.reader().is_some_and(|reader| reader.denylist().is_ok_and(|list| !list.denies(cid)))
    }

    fn read(&self, cid: &Cid) -> Option<Bytes> {
        self.reader().filter(|_| self.allows(cid))?.stored_for_peer(cid)
    }

    fn can_fetch(&self) -> bool {
        self.reader().is_some_and(|reader| reader.has_parts())
    }

    fn locate(&self, cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, u64)>> {
        Box::pin(async move {
            let Some(reader) = self.reader() else { return Vec::new() };
            reader.part_sizes(cids).await
        })
    }

    fn fetch(&self, cids: Vec<Cid>) -> BoxFuture<'_, Vec<(Cid, Bytes)>> {
        Box::pin(async move {
            let Some(reader) = self.reader() else { return Vec::new() };
            reader.part_blocks(cids).await
        })
    }
}
