//! What a simulated machine is made of: drawn once, and changed by whoever wants to see what others make of it.

use std::sync::{Arc, Mutex, PoisonError};

use ipfs_kit_actors::ports::Machine;
use ipfs_kit_core::role::probe::Probe;

use super::HostId;
use crate::rng::Rng;

const GIB: u64 = 1 << 30;

/// One machine; clones are handles to the same one.
#[derive(Clone, Debug)]
pub struct SimMachine {
    seen: Arc<Mutex<Probe>>,
}

impl SimMachine {
    /// Draws a machine that suits every role: some are better than others.
    #[must_use]
    pub fn draw(seed: u64, host: HostId) -> Self {
        let mut rng = Rng::new(seed, &format!("machine of {host}"));
        let processors = rng.within(1..=16) as u32;
        let (memory, disk) = (GIB * rng.within(2..=64), GIB * rng.within(20..=4_000));
        let seen = Probe {
            processors: Some(processors),
            load_percent: Some(rng.within(0..=u64::from(processors) * 100) as u32),
            memory_total_bytes: Some(memory),
            memory_free_bytes: Some(memory / rng.within(2..=10)),
            disk_total_bytes: Some(disk),
            disk_free_bytes: Some(disk / rng.within(2..=10)),
            sync_us: Some(rng.within(50..=20_000) as u32),
            ..Probe::default()
        };
        Self { seen: Arc::new(Mutex::new(seen)) }
    }

    /// Changes what a look at it shows.
    pub fn change(&self, change: impl FnOnce(&mut Probe)) {
        change(&mut self.seen.lock().unwrap_or_else(PoisonError::into_inner));
    }
}

impl Machine for SimMachine {
    fn look(&self) -> Probe {
        self.seen.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn is_volatile(&self) -> bool {
        self.look().volatile
    }
}
