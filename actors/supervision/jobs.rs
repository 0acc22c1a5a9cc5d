//! The status of a child's recurring work, as the tree shows it.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use serde::{Deserialize, Serialize};

/// All jobs of one name. It has no error texts, because every user may read the tree.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct JobView {
    /// 0 while there is nothing to work on, or another member leads.
    pub active: u32,
    /// The active ones whose last run failed.
    pub failing: u32,
    /// Finished runs since its supervisor started.
    pub runs: u64,
}

/// The jobs of one child. Clones share them.
#[derive(Clone, Default)]
pub struct Jobs(Arc<Mutex<BTreeMap<&'static str, JobView>>>);

impl Jobs {
    /// The job counts as active until the result is dropped.
    pub fn register(&self, name: &'static str) -> JobStatus {
        self.update(name, |view| view.active += 1);
        JobStatus { jobs: self.clone(), name, failures: 0 }
    }

    pub fn view(&self) -> BTreeMap<String, JobView> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().map(|(name, view)| ((*name).to_owned(), *view)).collect()
    }

    fn update(&self, name: &'static str, change: impl FnOnce(&mut JobView)) {
        change(self.0.lock().unwrap_or_else(PoisonError::into_inner).entry(name).or_default());
    }
}

/// Where one job reports its runs.
pub struct JobStatus {
    jobs: Jobs,
    name: &'static str,
    failures: u32,
}

impl JobStatus {
    /// Counts a finished run, and returns the number of consecutive failures.
    pub fn record(&mut self, is_ok: bool) -> u32 {
        self.jobs.update(self.name, |view| {
            view.runs += 1;
            view.failing = view.failing + u32::from(!is_ok) - u32::from(self.failures > 0);
        });
        self.failures = if is_ok { 0 } else { self.failures.saturating_add(1) };
        self.failures
    }
}

impl Drop for JobStatus {
    fn drop(&mut self) {
        self.jobs.update(self.name, |view| {
            view.active -= 1;
            view.failing -= u32::from(self.failures > 0);
        });
    }
}
