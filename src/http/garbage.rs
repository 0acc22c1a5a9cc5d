//! A garbage collection that names the removed blocks, as Kubo and ipfs-cluster report it.

use std::collections::BTreeSet;

use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, BlockPageRequest, Nothing};

/// The largest store whose removed blocks are named. Every CID is kept in memory to find them.
const LISTED_BLOCKS_MAX: u64 = 500_000;

async fn each_block(node: &dyn Node, mut visit: impl FnMut(Cid) + Send) -> Result<(), Failure> {
    let mut after = None;
    loop {
        let page = api::run::<ops::StoreLs>(node, BlockPageRequest { after }).await?;
        for block in page.items {
            visit(block.cid);
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Collects garbage. With `lists`, returns the blocks that were stored before and are not afterwards, if the caller
/// may list blocks. `None` means that nothing was deleted, because a corrupt block hides the links of a pin.
pub async fn collect(node: &dyn Node, lists: bool) -> Result<Option<BTreeSet<Cid>>, Failure> {
    let mut is_listed =
        lists && api::run::<ops::StoreStat>(node, Nothing {}).await?.blocks <= LISTED_BLOCKS_MAX;
    let mut removed: BTreeSet<Cid> = BTreeSet::new();
    if is_listed {
        let listed = each_block(node, |cid| {
            removed.insert(cid);
        });
        match listed.await {
            Err(failure) if failure.code == Code::NotPermitted => is_listed = false,
            listed => listed?,
        }
    }
    if api::run::<ops::StoreGc>(node, Nothing {}).await?.held_up {
        return Ok(None);
    }
    if is_listed {
        each_block(node, |cid| {
            removed.remove(&cid);
        })
        .await?;
    }
    Ok(Some(removed))
}
