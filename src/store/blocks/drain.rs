//! Emptying a directory. Its segments are compacted into the others, so every block is verified on its way, and has a
//! durable copy at every moment.

use super::{BlockStore, GcError, PutError, SweepControl, SweepReport, lock, read, write};

impl BlockStore {
    /// Moves one segment out of a draining directory, and returns whether there was one. It may run during a garbage
    /// collection.
    ///
    /// # Errors
    /// The other directories are full, or a disk failed. No block is lost, and the call can be repeated.
    pub fn drain_step(&self) -> Result<bool, GcError> {
        let left = self.inner.dirs.segments_in(|dir| dir.spec.is_draining() && !dir.has_failed());
        let moved = left.first().map(|segment| self.move_segment(*segment)).transpose();
        *lock(&self.inner.drain_failure) = moved.as_ref().err().map(ToString::to_string);
        Ok(moved?.is_some())
    }

    /// Why the last [`BlockStore::drain_step`] failed.
    #[must_use]
    pub fn drain_failure(&self) -> Option<String> {
        lock(&self.inner.drain_failure).clone()
    }

    fn move_segment(&self, segment: u32) -> Result<(), GcError> {
        let inner = &self.inner;
        let _exclusive = lock(&inner.compacting);
        inner.check_usable()?;
        // It may have been swept meanwhile.
        if inner.dirs.find(segment).is_none() {
            return Ok(());
        }
        let spare = |free: super::space::Free| {
            free.usable_bytes(inner.options.reserve_bytes).saturating_sub(inner.wanted_bytes(0))
        };
        let spare_bytes = inner.claim_room().map(|free| free.map(spare)).sum::<Result<u64, _>>()?;
        let wanted = read(&inner.catalog).segment(segment).live_record_bytes;
        if spare_bytes < wanted {
            return Err(PutError::DirsFull { wanted }.into());
        }
        let moved = inner
            .move_living(segment, &mut SweepReport::default(), &mut |_| SweepControl::Continue);
        write(&inner.catalog).copied_bytes = 0;
        moved
    }
}
