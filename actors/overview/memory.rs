//! The history of the overview, the leader's last readings, and the last answers.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{LeaderReadings, Overview};
use ipfs_kit_core::overview::{Facts, Recorder};
use ipfs_kit_core::proto::Usage;
use tokio::time::Instant;

/// How long a sample or an answer is reused, so that more viewers do not cause more work.
pub(crate) const REUSED_FOR: Duration = Duration::from_secs(1);

/// Most visibilities whose last answer is remembered.
const ANSWERS_MAX: usize = 16;

/// What a node keeps between overviews.
#[derive(Default)]
pub(crate) struct Memory {
    pub(crate) recorder: Recorder,
    /// The last sample, which counts all pins.
    pub(crate) sample: Option<(Instant, Facts)>,
    pub(crate) readings: LeaderReadings,
    pub(crate) read_at: Option<Instant>,
    /// The last answer for each visibility, oldest first.
    answers: VecDeque<(Visibility, Instant, Overview)>,
}

impl Memory {
    /// The last answer, with its age.
    pub(crate) fn answer(&self, visibility: Visibility) -> Option<(Duration, &Overview)> {
        let found = self.answers.iter().find(|answer| answer.0 == visibility);
        found.map(|(_, at, overview)| (at.elapsed(), overview))
    }

    pub(crate) fn fresh_answer(&self, visibility: Visibility) -> Option<Overview> {
        self.answer(visibility).filter(|(age, _)| *age < REUSED_FOR).map(|(_, it)| it.clone())
    }

    pub(crate) fn keep_answer(&mut self, visibility: Visibility, overview: &Overview) {
        self.answers.retain(|answer| answer.0 != visibility);
        if self.answers.len() == ANSWERS_MAX {
            self.answers.pop_front();
        }
        self.answers.push_back((visibility, Instant::now(), overview.clone()));
    }

    /// A new leader does not know the usage of members that have not reported to it, so the last one is kept.
    pub(crate) fn keep_readings(
        &mut self,
        new: LeaderReadings,
        is_member: impl Fn(&NodeId) -> bool,
    ) {
        let all = self.readings.usage.iter().chain(&new.usage).copied();
        let usage: BTreeMap<NodeId, Usage> = all.filter(|(node, _)| is_member(node)).collect();
        self.readings = LeaderReadings { usage: usage.into_iter().collect(), ..new };
        self.read_at = Some(Instant::now());
    }
}
