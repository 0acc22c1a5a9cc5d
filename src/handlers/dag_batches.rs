//! All blocks of a DAG, from wherever they are, for those who copy it.

use futures_util::{Stream, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::ipfs::read::{Blocks, DagReader};
use ipfs_kit_content::cid::{Block, Cid};
use ipfs_kit_content::private;
use ipfs_kit_content::read::{Extent, Lookahead, Resolved};
use ipfs_kit_content::walk::{DagWalk, LeafMemory};

use crate::content::read_failure;
use crate::refusals::walk_failure;

const BATCH_BYTES: usize = 1 << 20;
const BATCH_BLOCKS: usize = 1024;
/// A later leaf comes as often as it is linked.
pub const LEAVES: LeafMemory = LeafMemory::First(65_536);

/// Depth first, in the order of the links.
pub fn dag_batches(
    blocks: Blocks,
    root: Cid,
) -> Result<impl Stream<Item = Result<Vec<Block>, Failure>> + Send, Failure> {
    let walk = DagWalk::new([root], LEAVES).map_err(|error| walk_failure(&error))?;
    let dag = DagReader::new(blocks, Lookahead::new(root, Extent::ALL).distinct(true));
    Ok(stream::try_unfold((walk, dag), |(mut walk, mut dag)| async move {
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while bytes < BATCH_BYTES
            && batch.len() < BATCH_BLOCKS
            && let Some(cid) = walk.next(1).pop()
        {
            let data = dag.block(cid).await.map_err(|error| read_failure(&error))?;
            let is_repeat = walk.is_repeat(&cid);
            walk.visited(&cid, Some(&data)).map_err(|error| walk_failure(&error))?;
            bytes += data.len();
            batch.extend((!is_repeat).then_some(Block { cid, data }));
        }
        Ok((!batch.is_empty() || !walk.is_done()).then_some((batch, (walk, dag))))
    }))
}

/// The size of a DAG according to its root block, if that is UnixFS.
pub async fn stated_bytes(blocks: &Blocks, root: Cid) -> Option<u64> {
    let found = blocks.find(vec![root]).await.ok()?;
    Some(Resolved::of_block(private::public(&root), &found.first()?.1).ok()?.dag_size_bytes)
}
