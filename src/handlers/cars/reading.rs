//! A CAR that a client sends, and what can be wrong with it.

use std::io::Read;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_content::car::{CarError, CarReader};
use ipfs_kit_content::cid::VerifyError;
use ipfs_kit_content::hash::KNOWN;
use ipfs_kit_core::error_code::Code;

use crate::failure;

pub(super) type Car = CarReader<Box<dyn Read + Send>>;

pub(super) fn car_failure(error: &CarError) -> Failure {
    let message = format!("can't import the CAR: {}", with_causes(error));
    match error {
        CarError::Read { .. } => failure(Code::Read, message)
            .hint("nothing was pinned; send it again, blocks already stored are not rewritten"),
        CarError::NotACar { .. } | CarError::Version { .. } => failure(Code::Car, message)
            .hint("nothing was pinned; create a CAR with `dag.export` or Kubo"),
        CarError::Block { source: VerifyError::Unverifiable { .. }, .. } => {
            failure(Code::Hash, message).hint(format!("nothing was pinned; {KNOWN}"))
        }
        _ => {
            failure(Code::Car, message).hint("nothing was pinned; get an undamaged copy of the CAR")
        }
    }
}
