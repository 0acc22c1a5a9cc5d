//! The schedule covers every slice in time, and surveys find the closest peers with few lookups.

use std::collections::BTreeSet;

use proptest::prelude::*;
use rand_chacha::ChaCha8Rng;

use super::keyspace::{REPLICATION, Survey, closest};
use super::*;

const START_MS: u64 = 1_800_000_000_000;
const SLICE_MS: u64 = 300_000;
const INTERVAL_MS: u64 = SLICE_MS * SLICES;

/// A caller whose sweeps take no time.
struct Node {
    schedule: Providing<u32>,
    now_ms: u64,
    wake_ms: u64,
    is_online: bool,
    saved: Cursor,
    swept: Vec<(u64, u8)>,
    announced: Vec<u32>,
}

impl Node {
    fn start(now_ms: u64, saved: Cursor) -> Self {
        let schedule = Providing::new(INTERVAL_MS, saved);
        let (swept, announced) = (Vec::new(), Vec::new());
        let mut node =
            Self { schedule, now_ms, wake_ms: now_ms, is_online: true, saved, swept, announced };
        node.send(Input::Wake);
        node
    }

    fn send(&mut self, input: Input<u32>) {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            let mut effects = Vec::new();
            self.schedule.step(self.now_ms, input, &mut effects);
            for effect in effects {
                match effect {
                    Effect::Sweep(_) if !self.is_online => inputs.push(Input::SweepFailed),
                    Effect::Announce(_) if !self.is_online => inputs.push(Input::AnnounceFailed),
                    Effect::Sweep(slices) => {
                        self.swept.extend(
                            slices
                                .iter()
                                .map(|it| (self.now_ms, it.range().start().to_be_bytes()[0])),
                        );
                        inputs.push(Input::Swept { keys: 1 });
                    }
                    Effect::Announce(keys) => {
                        self.announced.extend(keys);
                        inputs.push(Input::Announced);
                    }
                    Effect::Save(cursor) => self.saved = cursor,
                    Effect::WakeAt(at_ms) => self.wake_ms = at_ms,
                }
            }
        }
        assert!(self.wake_ms > self.now_ms);
    }

    fn run(&mut self, duration_ms: u64) {
        let until_ms = self.now_ms + duration_ms;
        while self.wake_ms <= until_ms {
            self.now_ms = self.wake_ms;
            self.send(Input::Wake);
        }
        self.now_ms = until_ms;
    }
}

#[test]
fn the_first_sweep_is_immediate_and_later_ones_are_spread_out() {
    let mut node = Node::start(START_MS, Cursor::default());
    assert_eq!(node.swept, (0..=u8::MAX).map(|slice| (START_MS, slice)).collect::<Vec<_>>());
    node.swept.clear();
    node.run(INTERVAL_MS);
    let paced = (0..=u8::MAX).map(|slice| (START_MS + (u64::from(slice) + 1) * SLICE_MS, slice));
    assert_eq!(node.swept, paced.collect::<Vec<_>>());
}

#[test]
fn too_many_new_keys_start_a_full_sweep() {
    let mut node = Node::start(START_MS, Cursor::default());
    node.swept.clear();
    node.send(Input::Added(vec![0; MAX_QUEUED_KEYS + 1]));
    assert_eq!((node.swept.len() as u64, node.announced.len()), (SLICES, 0));
}

#[test]
fn overdue_slices_are_swept_together_within_a_limit_on_keys() {
    for (keys_per_slice, expected) in [(200, 2), (6_000, 27), (400_000, 256)] {
        let mut schedule = Providing::<u32>::new(INTERVAL_MS, Cursor::default());
        let (mut effects, mut batches) = (Vec::new(), 0);
        schedule.step(START_MS, Input::Wake, &mut effects);
        while let Some(Effect::Sweep(slices)) = effects.pop() {
            batches += 1;
            schedule.step(
                START_MS,
                Input::Swept { keys: keys_per_slice * slices.len() },
                &mut effects,
            );
        }
        assert_eq!(batches, expected);
    }
}

#[test]
fn a_clock_that_was_set_back_delays_the_sweep_by_one_slice() {
    let node = Node::start(START_MS, Cursor { slice: 7, due_ms: 2 * START_MS });
    assert_eq!(node.wake_ms, START_MS + SLICE_MS);
}

proptest! {
    #[test]
    fn a_restart_resumes_at_the_cursor(up_ms in 0..2 * INTERVAL_MS, down_ms in 0..3 * INTERVAL_MS) {
        let mut before = Node::start(START_MS, Cursor::default());
        before.run(up_ms);
        let mut after = Node::start(before.now_ms + down_ms, before.saved);
        prop_assert!(after.swept.len() as u64 <= SLICES.min(down_ms / SLICE_MS + 1));
        after.run(INTERVAL_MS);
        let mut last_ms = [START_MS; SLICES as usize];
        for (index, (at_ms, slice)) in before.swept.iter().chain(&after.swept).enumerate() {
            prop_assert_eq!(*slice, index as u8);
            let previous_ms = std::mem::replace(&mut last_ms[usize::from(*slice)], *at_ms);
            prop_assert!(at_ms - previous_ms <= INTERVAL_MS + down_ms);
        }
    }

    #[test]
    fn new_keys_are_announced_once_despite_outages(
        steps in prop::collection::vec((any::<bool>(), 0..600_000_u64), 1..40),
    ) {
        let mut node = Node::start(START_MS, Cursor::default());
        let mut was_offline = false;
        for (key, (is_online, wait_ms)) in (0_u32..).zip(&steps) {
            node.is_online = *is_online;
            was_offline |= !*is_online;
            node.send(Input::Added(vec![key]));
            prop_assert!(was_offline || node.announced.last() == Some(&key));
            node.run(*wait_ms);
        }
        node.is_online = true;
        node.run(MAX_RETRY_MS);
        node.announced.sort_unstable();
        prop_assert_eq!(node.announced, (0..steps.len() as u32).collect::<Vec<_>>());
        prop_assert_eq!(node.schedule.pending(), 0);
    }

    #[test]
    fn a_survey_finds_the_closest_peers_of_every_key_in_its_region(
        network in prop::collection::btree_set(any::<u64>(), 0..400),
        target in any::<u64>(),
        suffix in any::<u64>(),
    ) {
        let network: Vec<u64> = network.into_iter().collect();
        let (region, known, _) = survey(target, &network);
        prop_assert!(region.contains(target));
        let (start, end) = region.range().into_inner();
        let key = start | (suffix & (end - start));
        prop_assert_eq!(lookup(key, &known), lookup(key, &network));
    }
}

fn lookup(target: u64, network: &[u64]) -> Vec<u64> {
    let mut found: Vec<u64> = closest(target, network).iter().map(|at| network[*at]).collect();
    found.sort_unstable();
    found
}

/// The region around `target`, the peers that were seen, and the number of lookups.
fn survey(target: u64, network: &[u64]) -> (Region, Vec<u64>, usize) {
    let found = lookup(target, network);
    let mut survey = Survey::new(target, &found);
    let mut known: BTreeSet<u64> = found.into_iter().collect();
    let mut lookups = 1;
    while let Some(gap) = survey.next_gap() {
        let target = *gap.range().start();
        let found = lookup(target, network);
        survey.record(gap, target, &found);
        known.extend(found);
        lookups += 1;
    }
    (survey.region(), known.into_iter().collect(), lookups)
}

#[test]
fn closest_agrees_with_sorting_by_distance() {
    let network: Vec<u64> = (0..100).collect();
    let mut expected = network.clone();
    expected.sort_by_key(|peer| peer ^ 77);
    expected.truncate(REPLICATION);
    expected.sort_unstable();
    assert_eq!(lookup(77, &network), expected);
}

/// The worst case, in which every region has keys, however many there are.
#[test]
fn a_full_sweep_of_10000_peers_takes_under_2000_lookups() {
    let mut random = <ChaCha8Rng as rand_chacha::rand_core::SeedableRng>::seed_from_u64(1);
    let position = |_| rand_chacha::rand_core::Rng::next_u64(&mut random);
    let network: Vec<u64> = (0..10_000).map(position).collect();
    let mut total = 0;
    for slice in 0..SLICES {
        let slice = Region::around(slice << 56, u8::BITS);
        let mut next = Some(*slice.range().start());
        while let Some(key) = next.filter(|key| slice.contains(*key)) {
            let (region, _, lookups) = survey(key, &network);
            total += lookups;
            next = region.range().end().checked_add(1);
        }
    }
    assert!(total < 2000, "{total} lookups");
}
