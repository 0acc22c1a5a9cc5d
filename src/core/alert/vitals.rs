//! What only a member knows about its own health. It tells the leader while something is wrong, and is quiet otherwise.

use std::collections::{BTreeMap, VecDeque};

pub use crate::ops::Vitals;

/// Between two reports, in milliseconds.
pub const REPORT_EVERY_MS: u64 = 5_000;
/// How long the leader relies on a report, in milliseconds.
pub const REPORT_TTL_MS: u64 = 3 * REPORT_EVERY_MS;
/// Bytes of a component's path.
pub const COMPONENT_BYTES_MAX: usize = 128;
/// Bytes of the reason why garbage collection fails.
pub const GC_ERROR_BYTES_MAX: usize = 300;
/// Restarts of one component that are remembered; no threshold is higher.
const RESTARTS_MAX: usize = 64;

/// When the components of a node have restarted, derived from their counters.
#[derive(Clone, Debug, Default)]
pub struct Restarts {
    /// By path: the counter as it was last seen, and the times at which it rose.
    components: BTreeMap<String, (u64, VecDeque<u64>)>,
}

impl Restarts {
    /// Takes the current counters, in the order of the supervision tree. Returns the component with the most restarts
    /// within the window. Of several it is the first, since its failure restarts the later ones.
    pub fn observe(
        &mut self,
        now_ms: u64,
        window_ms: u64,
        counters: impl IntoIterator<Item = (String, u64)>,
    ) -> Option<(String, u64)> {
        let mut worst: Option<(String, u64)> = None;
        for (path, counter) in counters {
            let (seen, times) = self.components.entry(path.clone()).or_default();
            let new = counter.saturating_sub(std::mem::replace(seen, counter));
            times.extend(std::iter::repeat_n(now_ms, new.min(RESTARTS_MAX as u64) as usize));
            times.retain(|at_ms| now_ms.saturating_sub(*at_ms) < window_ms);
            times.drain(..times.len().saturating_sub(RESTARTS_MAX));
            let count = times.len() as u64;
            if count > worst.as_ref().map_or(0, |(_, most)| *most) {
                worst = Some((path, count));
            }
        }
        worst
    }
}
