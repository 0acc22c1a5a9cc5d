//! The size limit of a response.

use ipfs_kit_content::cid::{Codec, Version, sha2_256_cid};

use super::*;

#[test]
fn a_response_beyond_its_limit_keeps_the_earliest_blocks() {
    let cids = [0, 1, 2, 3].map(|n| sha2_256_cid(Version::V1, Codec::Raw, &[n]));
    for (bytes_max, count) in [(1, 1), (10, 1), (11, 2), (39, 4)] {
        let mut found = Vec::from([3, 1, 0, 2].map(|at| (cids[at], Bytes::from(vec![0; 10]))));
        truncate(&mut found, &cids, bytes_max);
        assert_eq!(Vec::from_iter(found.iter().map(|it| it.0)), cids[..count]);
    }
}
