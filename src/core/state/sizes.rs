//! The measured sizes of pins. A size that a caller has stated stands only until a holder has verified it.

use roaring::RoaringBitmap;

use super::pins::Slot;
use crate::cow::CowVec;

/// Sizes by slot, at 8 bytes for each pin.
#[derive(Clone, Default, Debug)]
pub(super) struct Sizes {
    /// One more than the sum of the distinct blocks; 0 if that is unknown.
    bytes: CowVec<u64>,
    /// Pins whose size and kind are still as stated. A quota check may have measured their blocks already.
    pub(super) unverified: RoaringBitmap,
}

impl Sizes {
    pub(super) fn get(&self, slot: Slot) -> Option<u64> {
        self.bytes.get(slot.0)?.checked_sub(1)
    }

    pub(super) fn set(&mut self, slot: Slot, size_bytes: Option<u64>) {
        *self.bytes.get_mut(slot.0) = size_bytes.map_or(0, |size| size.saturating_add(1));
    }

    pub(super) fn verified(&self, slot: Slot) -> Option<u64> {
        self.get(slot).filter(|_| !self.unverified.contains(slot.0))
    }
}
