//! Which items of a new fan-out earlier ones have already computed.

use std::collections::BTreeMap;

use roaring::RoaringBitmap;

use super::TaskId;
use super::batch::ReusedRange;
use super::row::Item;
use super::spec::TaskSpec;
use crate::id::Cid;
use crate::state::ClusterState;

/// Earlier tasks whose manifests are read for one submission.
const CANDIDATES_MAX: usize = 4;
/// Ranges of one submission, so that it fits a log entry.
const RANGES_MAX: usize = 32_768;

/// An earlier fan-out that does the same work on each item.
pub struct Candidate {
    /// Its manifest.
    pub manifest: Cid,
    task: TaskId,
    /// The items that have succeeded, and whose results are still pinned.
    usable: RoaringBitmap,
}

/// Whether the items of `spec` may take the results that `earlier` has for the same inputs.
pub(crate) fn may_reuse(spec: &TaskSpec, earlier: &TaskSpec) -> bool {
    spec.results.reuse
        && spec.run.kind.version().is_some()
        && (&spec.run, &spec.inputs, spec.limits) == (&earlier.run, &earlier.inputs, earlier.limits)
        && spec.results.chunker == earlier.results.chunker
        && spec.schedule.namespace == earlier.schedule.namespace
}

/// The newest candidates, newest first.
pub fn candidates(state: &ClusterState, spec: &TaskSpec) -> Vec<Candidate> {
    let is_usable = |(_, item): &(u32, &Item)| {
        item.is_reusable() && item.result_pin().is_none_or(|pin| state.pins().contains_key(pin))
    };
    let newest = state.tasks().after(TaskId::default()).rev().filter_map(|(id, entry)| {
        let task = &entry.task;
        let batching = task.batching.as_ref().filter(|_| may_reuse(spec, &task.spec))?;
        let items = (0..task.spec.map_count()).zip(&task.items);
        let usable: RoaringBitmap = items.filter(is_usable).map(|(number, _)| number).collect();
        let manifest = batching.manifest.clone();
        (!usable.is_empty()).then_some(Candidate { manifest, task: id, usable })
    });
    newest.take(CANDIDATES_MAX).collect()
}

/// Compares a manifest with those of candidates.
pub struct Matcher {
    /// The lines without a match so far, with their item numbers.
    open: BTreeMap<String, u32>,
    /// The matches so far.
    pub ranges: Vec<ReusedRange>,
}

impl Matcher {
    /// One for the lines of the new task's manifest.
    pub fn new(manifest: Vec<String>) -> Self {
        Self { open: manifest.into_iter().zip(0..).collect(), ranges: Vec::new() }
    }

    /// Whether further candidates can add nothing.
    pub fn is_complete(&self) -> bool {
        self.open.is_empty() || self.ranges.len() == RANGES_MAX
    }

    /// Adds the matches among the lines of a candidate's manifest.
    pub fn compare(&mut self, candidate: &Candidate, manifest: &[String]) {
        let task = candidate.task;
        for earlier_start in &candidate.usable {
            let line = manifest.get(earlier_start as usize);
            let Some(start) = line.and_then(|line| self.open.remove(line)) else { continue };
            let continues = |last: &&mut ReusedRange| {
                let ends = (last.task, last.start + last.count, last.earlier_start + last.count);
                ends == (task, start, earlier_start)
            };
            if let Some(last) = self.ranges.last_mut().filter(continues) {
                last.count += 1;
            } else if self.ranges.len() < RANGES_MAX {
                self.ranges.push(ReusedRange { start, count: 1, task, earlier_start });
            }
        }
    }
}
