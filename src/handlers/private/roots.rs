//! Recognizes the root of a private pin whose blocks no member has.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::outside::remotes::PrivateRoot;
use ipfs_kit_content::cid::versions;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Audience, Cid, ParsedCid};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits::BLOCKS_PER_REQUEST_MAX;
use ipfs_kit_core::ops::{self, Handles, RemoteCids};

use crate::private::{granted_caller, may_read};
use crate::{Caller, Context, failure};

const ANSWER_WITHIN: Duration = Duration::from_secs(3);

/// `None` if a master says that none of these audiences has a pin of this root that has had its content.
pub async fn private_root(
    ctx: &Context,
    root: &ParsedCid,
    audiences: &[Audience],
) -> Option<PrivateRoot> {
    if !ctx.level().has(Feature::PrivateRoots) {
        return None;
    }
    let in_audiences = |root: ParsedCid| audiences.iter().map(move |it| Cid::from(it.key(&root)));
    let roots = Vec::from_iter(versions(root).flat_map(in_audiences));
    let caller = granted_caller(ctx, audiences.first().copied());
    for some in roots.chunks(BLOCKS_PER_REQUEST_MAX) {
        let asked = ctx.ask_for::<ops::PinStored>(RemoteCids { cids: some.to_vec() }, caller);
        match tokio::time::timeout(ANSWER_WITHIN, asked).await {
            Ok(Ok(stored)) if stored.cids.is_empty() => {}
            Ok(Ok(_)) => return Some(PrivateRoot::Pinned),
            Ok(Err(_)) | Err(_) => return Some(PrivateRoot::Unanswered),
        }
    }
    None
}

impl Handles<ops::PinStored, Caller> for Context {
    async fn handle(&self, request: RemoteCids, caller: Caller) -> Result<RemoteCids, Failure> {
        let mut cids = request.cids;
        if cids.len() > BLOCKS_PER_REQUEST_MAX {
            let message = format!("a request has at most {BLOCKS_PER_REQUEST_MAX} CIDs");
            return Err(failure(Code::TooLarge, message));
        }
        // "No" lets the reader ask outside, so it must not come from a master that is behind.
        self.linearizable(|state| cids.retain(|root| state.was_stored(root))).await?;
        cids.retain(|root| root.audience().is_some_and(|it| may_read(self, caller, it)));
        Ok(RemoteCids { cids })
    }
}
