//! Shrinks a failing scenario to the fewest faults, users and members that still fail in the same way.
//!
//! Removing anything shifts the timing of all that follows, so a candidate may pass by chance although what was removed
//! does not matter. When no candidate fails with the current seed, they are therefore tried with others.

mod candidates;
#[cfg(test)]
mod tests;

use std::ops::ControlFlow;

use self::candidates::Step;
use crate::input::units::Time;
use crate::outcome::Outcome;
use crate::parallel;
use crate::rng;
use crate::spec::Scenario;

/// Seeds that each candidate is tried with, in successive rounds.
const ATTEMPTS: [u64; 4] = [1, 2, 4, 8];
/// How much later than before a candidate may fail, in milliseconds.
const SLACK_MS: u64 = 10_000;

/// A scenario that fails with its seed.
#[derive(Clone, Debug)]
pub struct Failure {
    /// [Expanded](Scenario::expand).
    pub scenario: Scenario,
    /// What became of it.
    pub outcome: Outcome,
}

/// What two failures must share to count as the same; `None` if the run passed.
#[must_use]
pub fn signature(outcome: &Outcome) -> Option<String> {
    let violation = outcome.violations.first().map(|violation| match &*violation.id {
        // It stands for every wait that did not end, and its detail begins with which.
        "LIVE-1" => format!("LIVE-1 {}", violation.detail.split(':').next().unwrap_or_default()),
        id => id.to_owned(),
    });
    let verdict = || outcome.expectations.iter().find(|verdict| !verdict.held);
    violation.or_else(|| verdict().map(|verdict| format!("{} {}", verdict.name, verdict.expected)))
}

/// See the module.
pub struct Shrinker<'a> {
    /// Plays a scenario with its seed.
    pub play: &'a (dyn Fn(&Scenario) -> Outcome + Sync),
    /// How many are played at once. The result does not depend on it.
    pub jobs: usize,
    /// How many may still be played.
    pub runs_left: usize,
    /// Is told each smaller failure, and the runs that are left.
    pub found: &'a mut dyn FnMut(&Failure, usize),
}

impl Shrinker<'_> {
    /// The smallest failure that is found within the runs.
    pub fn shrink(&mut self, mut best: Failure) -> Failure {
        for attempts in ATTEMPTS {
            while self.round(&mut best, attempts) {}
        }
        // Needs no luck, and is not left out for lack of runs.
        self.runs_left += 1;
        let cut = candidates::cut(&best, 0);
        self.try_each(&mut best, cut.into_iter().collect(), 1);
        best
    }

    /// Takes each step as far as it goes; whether anything became smaller.
    fn round(&mut self, best: &mut Failure, attempts: u64) -> bool {
        let mut has_shrunk = false;
        for step in Step::ALL {
            // Smaller candidates come first; those before the last success have just been refuted.
            let mut skipped = 0;
            loop {
                let cut = candidates::cut(best, SLACK_MS);
                self.try_each(best, cut.into_iter().collect(), 1);
                let smaller = step.candidates(&best.scenario).into_iter().skip(skipped).collect();
                let Some(nth) = self.try_each(best, smaller, attempts) else { break };
                (has_shrunk, skipped) = (true, (skipped + nth).saturating_sub(step.overlap()));
            }
        }
        has_shrunk
    }

    /// Replaces `best` by the first candidate that fails like it, and returns that one's position.
    fn try_each(
        &mut self,
        best: &mut Failure,
        smaller: Vec<Scenario>,
        attempts: u64,
    ) -> Option<usize> {
        let (wanted, seed) = (signature(&best.outcome), best.outcome.seed);
        let valid = smaller.into_iter().enumerate().filter(|(_, it)| it.validate().is_ok());
        let runs = valid.flat_map(|(nth, scenario)| {
            (0..attempts).map(move |attempt| {
                // Short enough to be typed.
                let other = rng::derive(seed, &format!("{attempt} of {attempts}")) % 1_000_000;
                let seed = Some(if attempts == 1 { seed } else { other });
                (nth, Scenario { seed, ..scenario.clone() })
            })
        });
        let (play, runs) = (self.play, runs.take(self.runs_left));
        let work = |(nth, scenario)| (nth, Failure { outcome: play(&scenario), scenario });
        let (nth, failure) = parallel::in_order(self.jobs, runs, work, |(nth, failure)| {
            self.runs_left -= 1;
            match signature(&failure.outcome) == wanted {
                true => ControlFlow::Break((nth, failure)),
                false => ControlFlow::Continue(()),
            }
        })?;
        *best = failure;
        (self.found)(best, self.runs_left);
        Some(nth)
    }
}

impl Failure {
    /// How far into the scenario's duration the violation came: 0 if before it, `None` if after it or there is none.
    fn violated_at(&self) -> Option<Time> {
        let at = Time(self.outcome.began_ms.map_or(0, |began_ms| self.outcome.ended_ms - began_ms));
        (!self.outcome.violations.is_empty() && at <= *self.scenario.duration).then_some(at)
    }
}
