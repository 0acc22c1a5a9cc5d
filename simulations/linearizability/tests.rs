//! Known histories, and random ones compared with an exhaustive search.

use super::{Conflict, History, Key, PendingRead, PendingWrite};
use crate::rng::Rng;
use crate::world::HostId;

const HOST: HostId = HostId(0);

fn write(history: &mut History, key: Key) -> String {
    let pending = history.invoke_write(key, HOST, 0);
    let value = pending.value();
    history.acknowledge_write(pending, 0);
    value
}

fn read(history: &mut History, key: Key, value: Option<&str>) -> Result<(), Conflict> {
    let pending = history.invoke_read(key, HOST, 0);
    history.finish_read(pending, value.map(str::to_owned), 0)
}

#[test]
fn a_stale_read_is_explained_with_times_and_machines() {
    let mut history = History::default();
    let old = history.invoke_write(0, HostId(1), 1_000);
    let value = old.value();
    history.acknowledge_write(old, 1_005);
    let new = history.invoke_write(0, HostId(2), 2_000);
    history.acknowledge_write(new, 2_040);
    let stale = history.invoke_read(0, HostId(3), 2_040);
    assert_eq!(
        history.finish_read(stale, Some(value), 12_500).unwrap_err().to_string(),
        "the write of \"1\" through h1 (1.000 to 1.005 s) returned before \
         the write of \"3\" through h2 (2.000 to 2.040 s) began, but \
         the write of \"3\" through h2 (2.000 to 2.040 s) returned before \
         the read of \"1\" through h3 (2.040 to 12.500 s) began"
    );
}

#[test]
fn a_slow_read_may_return_any_value_that_was_current_meanwhile() {
    let mut history = History::default();
    let slow = [(); 3].map(|()| history.invoke_read(0, HOST, 0));
    let values = [None, Some(write(&mut history, 0)), Some(write(&mut history, 0))];
    for (pending, value) in slow.into_iter().zip(values).rev() {
        assert_eq!(history.finish_read(pending, value, 0), Ok(()));
    }
    assert_eq!(history.checked_reads(), 3);
}

#[test]
fn a_write_of_unknown_outcome_may_take_effect_late_but_only_once() {
    let mut history = History::default();
    let unknown = history.invoke_write(0, HOST, 0).value();
    let acknowledged = write(&mut history, 0);
    assert_eq!(read(&mut history, 0, Some(&acknowledged)), Ok(()));
    assert_eq!(read(&mut history, 0, Some(&unknown)), Ok(()));
    assert!(matches!(read(&mut history, 0, Some(&acknowledged)), Err(Conflict::Cycle(_))));
    write(&mut history, 0);
    assert!(matches!(read(&mut history, 0, Some(&unknown)), Err(Conflict::Cycle(_))));
}

#[test]
fn a_failed_write_is_never_read() {
    let mut history = History::default();
    let [early, late] = [(); 2].map(|()| history.invoke_write(0, HOST, 0));
    let (early_value, late_value) = (early.value(), late.value());
    assert_eq!(history.fail_write(early, 0), Ok(()));
    assert!(matches!(read(&mut history, 0, Some(&early_value)), Err(Conflict::FailedWrite(..))));
    assert_eq!(read(&mut history, 0, Some(&late_value)), Ok(()));
    assert!(matches!(history.fail_write(late, 0), Err(Conflict::FailedWrite(..))));
}

#[test]
fn keys_are_independent() {
    let mut history = History::default();
    let value = write(&mut history, 0);
    assert!(matches!(read(&mut history, 0, None), Err(Conflict::Missing(..))));
    assert_eq!(read(&mut history, 1, None), Ok(()));
    assert!(matches!(read(&mut history, 1, Some(&value)), Err(Conflict::NeverWritten(_))));
}

/// An operation that a linearization may contain. It must if it has returned.
#[derive(Clone, Debug)]
struct Call {
    is_write: bool,
    value: Option<String>,
    invoked: u64,
    returned: Option<u64>,
}

/// Tries every order that respects real time.
fn has_linearization(calls: &[Call], current: Option<&str>) -> bool {
    if calls.iter().all(|call| call.returned.is_none()) {
        return true;
    }
    calls.iter().enumerate().any(|(at, call)| {
        let is_next = calls.iter().all(|other| other.returned.is_none_or(|end| end > call.invoked));
        let is_legal = call.is_write || call.value.as_deref() == current;
        let rest = || [&calls[..at], &calls[at + 1..]].concat();
        is_next && is_legal && has_linearization(&rest(), call.value.as_deref())
    })
}

/// One register's history, recorded for both the checker and the search.
#[derive(Default)]
struct RandomHistory {
    history: History,
    calls: Vec<Call>,
    values: Vec<String>,
    reads: Vec<(PendingRead, u64)>,
    writes: Vec<(PendingWrite, u64)>,
}

impl RandomHistory {
    /// Adds at most one event, and returns the checker's result.
    fn step(&mut self, rng: &mut Rng, now: u64) -> Result<(), Conflict> {
        match rng.within(0..=9) {
            0..=1 if self.values.len() < 4 => {
                let pending = self.history.invoke_write(0, HOST, now);
                let value = Some(pending.value());
                self.calls.push(Call { is_write: true, value, invoked: now, returned: None });
                self.values.push(pending.value());
                self.writes.push((pending, now));
            }
            2..=3 => return self.finish_write(rng, now),
            4..=6 => self.reads.push((self.history.invoke_read(0, HOST, now), now)),
            _ => return self.finish_read(rng, now),
        }
        Ok(())
    }

    fn finish_write(&mut self, rng: &mut Rng, now: u64) -> Result<(), Conflict> {
        rng.shuffle(&mut self.writes);
        let Some((pending, invoked)) = self.writes.pop() else { return Ok(()) };
        let at = self.calls.iter().position(|call| call.invoked == invoked).unwrap();
        if rng.chance(150) {
            self.calls.remove(at);
            return self.history.fail_write(pending, now);
        }
        self.calls[at].returned = Some(now);
        self.history.acknowledge_write(pending, now);
        Ok(())
    }

    fn finish_read(&mut self, rng: &mut Rng, now: u64) -> Result<(), Conflict> {
        rng.shuffle(&mut self.reads);
        let Some((pending, invoked)) = self.reads.pop() else { return Ok(()) };
        let value = match rng.within(0..=9) {
            0 => None,
            1..=5 => rng.pick(&self.values).cloned(),
            _ => self.values.last().cloned(),
        };
        let returned = Some(now);
        self.calls.push(Call { is_write: false, value: value.clone(), invoked, returned });
        self.history.finish_read(pending, value, now)
    }
}

#[test]
fn the_checker_agrees_with_an_exhaustive_search_after_every_event() {
    let (mut linearizable, mut cycles) = (0, 0);
    'seeds: for seed in 0..2_000 {
        let (mut rng, mut random) = (Rng::new(seed, "history"), RandomHistory::default());
        for now in 0..24 {
            let result = random.step(&mut rng, now);
            let expected = has_linearization(&random.calls, None);
            assert_eq!(result.is_ok(), expected, "seed {seed}: {result:?} for {:?}", random.calls);
            if let Err(conflict) = result {
                cycles += u32::from(matches!(conflict, Conflict::Cycle(_)));
                continue 'seeds;
            }
        }
        linearizable += 1;
    }
    assert!(linearizable > 100 && cycles > 100, "{linearizable} linearizable, {cycles} cycles");
}
