//! When a reader with audiences asks outside the cluster.

use futures_util::FutureExt;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::content::fetch::Asked;

use super::*;
use crate::content::outside::Missed;
use crate::content::outside::remotes::PartsMiss;
use crate::content::tiers::Purpose;
use crate::shared::Shared;

/// A read of a block that only a source outside has. `parts` is what the master says of its private form.
fn find(silent: u32, parts: Option<PartsMiss>) -> Found {
    let find = FindBlocks {
        cids: vec![cid_v1_raw(b"block")],
        sources: Shared::default(),
        path: None,
        denylist: None,
        purpose: Purpose::Warm,
        farthest: Tier::Remote,
        bytes_max: usize::MAX,
    };
    let ask = async |FindBlocks { cids, farthest, .. }| {
        if farthest == Tier::Remote {
            return Ok(vec![(cids[0], Bytes::from_static(b"block"))]);
        }
        let parts = Audience::of(&cids[0]).and(parts);
        let (members, outside) =
            (Asked { without: 1, silent }, Missed { parts, ..Missed::default() });
        Err(FindError::NotFound { cid: cids[0], members, outside }.into())
    };
    let access = Access::among(vec![Audience::of_user(1)], &Remotes::default());
    access.find(find, ask).now_or_never().unwrap()
}

#[test]
fn nothing_is_asked_outside_while_the_block_may_be_private() {
    assert_eq!(find(0, None).unwrap().len(), 1);
    assert!(find(1, None).is_err(), "a silent member may have it in private");
    let error = find(0, Some(PartsMiss::UnreadLists)).unwrap_err();
    assert!(error.to_string().contains("part lists"), "{error}");
}
