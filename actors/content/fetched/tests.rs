//! What a failed transfer says.

use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::private::Audience;

use super::TransferError;

/// The text becomes a replica's state, which the owner sees.
#[test]
fn a_missing_private_block_is_named_by_its_public_cid() {
    let cid = cid_v1_raw(b"block");
    let error = TransferError::NotFound { cid: Audience::of_user(1).key(&cid), last: "why".into() };
    assert_eq!(error.to_string(), format!("no source has {cid} (why)"));
}
