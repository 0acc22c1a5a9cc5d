//! One bound on all memories and tables of a guest.

use ipfs_kit_executor::Limit;
use ipfs_kit_model::task::job::JobLimits;
use wasmtime::{ResourceLimiter, Result};

pub(crate) struct Bounds {
    limits: JobLimits,
    used_bytes: u64,
}

impl Bounds {
    pub(crate) fn new(limits: JobLimits) -> Self {
        Self { limits, used_bytes: 0 }
    }

    /// Ends the guest rather than refuse it: it would abort, which looks like a fault of its own.
    fn take(&mut self, bytes: usize) -> Result<bool> {
        self.used_bytes = self.used_bytes.saturating_add(bytes as u64);
        if self.used_bytes > self.limits.memory_bytes {
            return Err(Limit::Memory.exceeded(&self.limits).into());
        }
        Ok(true)
    }
}

impl ResourceLimiter for Bounds {
    fn memory_growing(&mut self, from: usize, to: usize, most: Option<usize>) -> Result<bool> {
        Ok(most.is_none_or(|most| to <= most) && self.take(to - from)?)
    }

    fn table_growing(&mut self, from: usize, to: usize, most: Option<usize>) -> Result<bool> {
        let bytes = (to - from).saturating_mul(size_of::<usize>());
        Ok(most.is_none_or(|most| to <= most) && self.take(bytes)?)
    }
}
