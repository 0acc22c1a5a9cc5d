//! Commands that list this node's blocks: `refs/local` and `repo/gc`.

use ipfs_kit_core::ops::{self, BlockPageRequest};
use ipfs_kit_http::garbage;
use serde_json::json;

use crate::call::Call;
use crate::error::failed;
use crate::formats::link;
use crate::reply::{Outcome, Reply};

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

/// Reports the blocks that were stored before the garbage collection, and are not after it.
pub(crate) async fn repo_gc(call: Call) -> Outcome {
    let removed = garbage::collect(call.node(), !call.flag("silent")).await?;
    let removed = removed.ok_or_else(|| {
        failed(
            "nothing was deleted, because a corrupt block hides the links of a pin; run `ipfs repo verify`",
        )
    })?;
    Ok(Reply::values(removed.iter().map(|cid| json!({ "Key": link(cid) }))))
}
