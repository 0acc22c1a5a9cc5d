//! Pins as they were counted, which takes a while.

use ipfs_kit_core::metrics::CopyTally;
use ipfs_kit_core::ops::PinSummary;

/// Pins as they were counted.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Tallies {
    pub pins: Option<PinSummary>,
    pub copies: CopyTally,
}
