//! Commands that list this node's blocks: `refs/local` and `repo/gc`.

use std::collections::BTreeSet;

use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, BlockPageRequest, Nothing};
use serde_json::json;

use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats::link;
use crate::reply::{Outcome, Reply};

/// The largest store for which `repo/gc` names the removed blocks. It keeps every CID in memory to find them.
const LISTED_BLOCKS_MAX: u64 = 500_000;

pub(crate) async fn refs_local(call: Call) -> Outcome {
    Ok(Reply::lines(|out| async move {
        let mut after = None;
        loop {
            let page = call.run::<ops::StoreLs>(BlockPageRequest { after }).await?;
            for block in &page.items {
                out.send(json!({ "Ref": call.cid_text(&block.cid), "Err": "" })).await;
            }
            after = page.next;
            if after.is_none() {
                return Ok(());
            }
        }
    }))
}

async fn each_block(call: &Call, mut visit: impl FnMut(Cid) + Send) -> Result<(), Error> {
    let mut after = None;
    loop {
        let page = call.run::<ops::StoreLs>(BlockPageRequest { after }).await?;
        for block in page.items {
            visit(block.cid);
        }
        after = page.next;
        if after.is_none() {
            return Ok(());
        }
    }
}

/// Reports the blocks that were stored before the garbage collection, and are not after it.
pub(crate) async fn repo_gc(call: Call) -> Outcome {
    let is_listed = !call.flag("silent")
        && call.run::<ops::StoreStat>(Nothing {}).await?.blocks <= LISTED_BLOCKS_MAX;
    let mut removed: BTreeSet<Cid> = BTreeSet::new();
    if is_listed {
        each_block(&call, |cid| {
            removed.insert(cid);
        })
        .await?;
    }
    if call.run::<ops::StoreGc>(Nothing {}).await?.held_up {
        return Err(failed(
            "nothing was deleted, because a corrupt block hides the links of a pin; run `ipfs repo verify`",
        ));
    }
    if is_listed {
        each_block(&call, |cid| {
            removed.remove(&cid);
        })
        .await?;
    }
    Ok(Reply::values(removed.iter().map(|cid| json!({ "Key": link(cid) }))))
}
