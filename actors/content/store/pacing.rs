//! What the next garbage collection could free, estimated without a walk.

use ipfs_kit_core::content::gc_pace::{GcPace, Prospect};
use ipfs_kit_core::id::Cid;
use tokio::time::Instant;

use super::Deps;

/// Marking notes a root each time it has kept this fraction of the store.
const SAMPLES: u64 = 1024;

/// Pins, each with the bytes that it stands for. Many small ones are represented as well as a few large ones.
#[derive(Default)]
pub(super) struct Samples {
    pins: Vec<(Cid, u64)>,
    sampled_bytes: u64,
}

fn is_pinned(deps: &Deps, root: &Cid) -> bool {
    deps.view.read(|view| view.pins().contains_key(root))
        || deps.holdings.local.read(|state| state.pins().contains_key(root))
}

impl Samples {
    /// A root has been marked, which brings the total to `marked_bytes`.
    pub(super) fn note(&mut self, deps: &Deps, root: &Cid, marked_bytes: u64, stored_bytes: u64) {
        let bytes = marked_bytes - self.sampled_bytes;
        if bytes > stored_bytes / SAMPLES {
            self.sampled_bytes = marked_bytes;
            self.pins.extend(is_pinned(deps, root).then(|| (root.clone(), bytes)));
        }
    }
}

pub(super) struct Pacing {
    pace: GcPace,
    samples: Samples,
    since: Instant,
}

impl Pacing {
    pub(super) fn new() -> Self {
        Self { pace: GcPace::default(), samples: Samples::default(), since: Instant::now() }
    }

    fn now_ms(&self) -> u64 {
        self.since.elapsed().as_millis() as u64
    }

    /// Everything may be garbage, except what was below the pins that are left.
    pub(super) fn begins(&mut self, deps: &Deps, is_wanted: bool) -> bool {
        let left = self.samples.pins.iter().filter(|(root, _)| is_pinned(deps, root));
        let used_bytes = deps.blocks.stat_unmeasured().block_bytes;
        let freeable_bytes = used_bytes.saturating_sub(left.map(|(_, bytes)| bytes).sum());
        let needs_space = is_wanted || deps.usage.read(|it| it.used_bytes > it.max_bytes / 10 * 9);
        self.pace.begins(self.now_ms(), Prospect { used_bytes, freeable_bytes, needs_space })
    }

    pub(super) fn swept(&mut self, samples: Samples, lookups: u64, removed_bytes: u64) {
        self.samples = samples;
        self.pace.ended(self.now_ms(), Some(lookups), removed_bytes);
    }

    pub(super) fn held_up(&mut self, lookups: u64) {
        self.pace.ended(self.now_ms(), Some(lookups), 0);
    }

    pub(super) fn found_nothing_new(&mut self) {
        self.pace.ended(self.now_ms(), None, 0);
    }
}
