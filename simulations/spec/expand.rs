//! Turns repetitions, probabilities and random faults into single events, which is what is played and shrunk.

use super::event::{Event, FaultKind};
use super::{Scenario, random};
use crate::input::units::{Lined, Time};
use crate::rng::Rng;

impl Scenario {
    /// The scenario as a seed plays it. Expanding the result again changes nothing.
    #[must_use]
    pub fn expand(&self, seed: u64) -> Self {
        let (duration, layout) = (*self.duration, self.cluster.layout());
        let mut faults = Vec::new();
        for (nth, fault) in self.faults.iter().enumerate() {
            let mut rng = Rng::new(seed, &format!("fault {nth}"));
            let until_ms = fault.until.unwrap_or(duration).min(duration).0;
            for once in occurrences(fault, duration, &mut rng) {
                if once.kind == FaultKind::Random {
                    let drawn =
                        random::draw(rng.clone(), &layout, &once.kinds, once.at.0, until_ms);
                    faults.extend(drawn.into_iter().map(|value| Lined { line: once.line, value }));
                } else {
                    faults.push(once);
                }
            }
        }
        let actions = self.actions.iter().enumerate().flat_map(|(nth, action)| {
            occurrences(action, duration, &mut Rng::new(seed, &format!("action {nth}")))
        });
        let mut actions: Vec<_> = actions.collect();
        // Stable: within one millisecond, the file's order holds.
        faults.sort_by_key(|fault| fault.at);
        actions.sort_by_key(|action| action.at);
        Self { seed: Some(seed), faults, actions, ..self.clone() }
    }
}

fn occurrences<K: Clone>(
    event: &Lined<Event<K>>,
    duration: Time,
    rng: &mut Rng,
) -> Vec<Lined<Event<K>>> {
    let until = event.until.unwrap_or(duration).min(duration);
    let next = |at: &Time| event.every.map(|every| Time(at.0 + every.0)).filter(|at| *at < until);
    let once = |at| {
        let value =
            Event { at, every: None, until: None, probability: None, ..event.value.clone() };
        Lined { line: event.line, value }
    };
    let times = std::iter::successors(Some(event.at), next);
    times.filter(|_| event.probability.is_none_or(|it| rng.chance(it.0))).map(once).collect()
}
