//! What a holder counts.

use ipfs_kit_content::cid::{Version, sha2_256_cid};

use super::*;
use crate::content::fixture::{node, put, store};

#[test]
fn a_count_goes_on_across_jobs_and_takes_each_block_once() {
    let blocks = store();
    let mut leaves = Vec::from_iter((0..20).map(|n| node(&blocks, &[], &[n; 100])));
    leaves.push(put(&blocks, Codec::Raw, b"raw"));
    let inner = node(&blocks, &leaves.repeat(2), b"");
    let root = node(&blocks, &[inner, leaves[0], inner], b"");
    let all_bytes = blocks.stat().unwrap().block_bytes;
    let broken = node(&blocks, &[sha2_256_cid(Version::V1, Codec::Raw, b"absent")], b"");
    let roots = [(broken, false), (root, false), (root, true)]
        .map(|(cid, is_direct)| PinnedRoot { cid: cid.into(), is_direct });
    let (begun, mut sizes) = (Shared::default(), Vec::new());
    let jobs = (1..100).find(|_| {
        sizes.extend(measure_some(&blocks, &begun, &roots[sizes.len()..], READ_COST));
        sizes.len() == roots.len()
    });
    let sizes = Vec::from_iter(sizes.iter().map(|size| size.map(|it| it.block_bytes)));
    assert_eq!(sizes, [None, Some(all_bytes), blocks.size(root)]);
    assert_eq!(jobs, Some(24), "one for each node that is read, and the rest");
}
