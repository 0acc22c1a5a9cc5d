//! What reports on this node's blocks: `refs/local`, `repo/gc`, and `with-local` of `files/stat`.

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::links::links;
use ipfs_kit_content::walk::Frontier;
use ipfs_kit_http::garbage;
use ipfs_kit_model::ops::{self, BlockPageRequest};
use serde_json::json;

use crate::call::Call;
use crate::error::{Error, failed};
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

/// Whether this node stores all blocks of a DAG, and the bytes of those that it stores. Nothing is fetched.
///
/// As in a cumulative size, a block counts once for each link to it.
pub(super) async fn stored_part(call: &Call, root: Cid) -> Result<(bool, u64), Error> {
    let reader = call.node().reader()?;
    let (mut is_complete, mut total_bytes) = (true, 0u64);
    // The totals of finished subtrees, so that each is walked once.
    let mut subtrees = reader.new_visited();
    // A block comes again after its children, with the total before it.
    let (mut pending, mut first) =
        (Frontier::<Vec<(Cid, Option<u64>)>>::default(), Some(((root, None), None)));
    while let Some(((cid, before), rest)) = first.take().or_else(|| pending.pop()) {
        if let (Some(before), None) = (before, rest) {
            subtrees.set(&cid, total_bytes - before)?;
            continue;
        }
        let len_bytes = reader.stored_len(&cid);
        let leaf_bytes = len_bytes.filter(|_| Codec::of(&cid) == Some(Codec::Raw));
        if let Some(known) = subtrees.get(&cid)?.or(leaf_bytes.map(|len| len as u64)) {
            total_bytes = total_bytes.saturating_add(known);
            continue;
        }
        let block = match len_bytes {
            Some(len_bytes) => reader.stored_range(cid, 0..len_bytes).await?,
            // An inlined block is in its CID.
            None => reader.at_hand(&cid),
        };
        let Some(block) = block else {
            is_complete = false;
            continue;
        };
        let parent = (cid, before.or(Some(total_bytes)));
        if rest.is_none() {
            total_bytes = total_bytes.saturating_add(block.len() as u64);
        }
        let children =
            links(&cid, &block).map_err(|error| failed(format!("cannot decode {cid}: {error}")))?;
        let children = children.into_iter().map(|child| (child, None));
        pending.push(parent, children.chain([parent]).collect(), rest);
        // Reads from the page cache never wait, and would occupy the thread.
        tokio::task::yield_now().await;
    }
    Ok((is_complete, total_bytes))
}
