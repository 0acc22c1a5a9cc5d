//! Bugs that the simulator plants in a node, to show that its checkers find them.
//!
//! Only the `chaos` feature can plant one. Without it, [`PlantedBugs::has`] is a constant `false`. None of them changes
//! how a log entry is applied.

#[cfg(feature = "chaos")]
use std::sync::Arc;
#[cfg(feature = "chaos")]
use std::sync::atomic::{AtomicU8, Ordering};

/// A deliberate defect of an actor or an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// A master answers linearizable reads from its own state, without a read index.
    ReadIndex,
    /// A follower applies the changes of a gossiped delta that its view covers already.
    StaleDelta,
    /// Garbage collection does not count leases among its roots.
    GcLeases,
    /// `pin.add` chooses holders regardless of their zones.
    Zones,
    /// Rebalancing releases the source of a move as soon as the move has begun.
    AddFirst,
}

/// The bugs of one run of one node. Clones share them.
#[derive(Clone, Debug, Default)]
pub struct PlantedBugs {
    /// One bit for each [`Bug`].
    #[cfg(feature = "chaos")]
    bits: Arc<AtomicU8>,
}

#[cfg(not(feature = "chaos"))]
impl PlantedBugs {
    /// Always `false` in this build.
    #[inline]
    pub fn has(&self, _: Bug) -> bool {
        false
    }
}

#[cfg(feature = "chaos")]
impl PlantedBugs {
    /// Whether the node must behave as the bug describes.
    pub fn has(&self, bug: Bug) -> bool {
        self.bits.load(Ordering::Relaxed) & Self::bit(bug) != 0
    }

    /// Takes effect at once, and lasts until the node stops.
    pub fn plant(&self, bug: Bug) {
        self.bits.fetch_or(Self::bit(bug), Ordering::Relaxed);
    }

    fn bit(bug: Bug) -> u8 {
        1 << (bug as u8)
    }
}
