//! Better than first-in-first-out on the traces that matter.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use super::*;

/// A number, and its reads.
struct Block(u64, Rc<Cell<u32>>);

impl Resident for Block {
    fn fingerprint(&self) -> u64 {
        self.0
    }

    fn cost_bytes(&self) -> u64 {
        1
    }

    fn take_reads(&self) -> u32 {
        self.1.take()
    }
}

/// Reads through the cache; returns how many reads were hits.
fn hits(trace: &[u64], entries: u64) -> u64 {
    let (mut queues, mut hits) = (Queues::new(entries), 0);
    let mut there = BTreeMap::<u64, Rc<Cell<u32>>>::new();
    for n in trace {
        if let Some(reads) = there.get(n) {
            reads.set(reads.get() + 1);
            hits += 1;
            continue;
        }
        let (block, mut evicted) = (Block(*n, there.entry(*n).or_default().clone()), Vec::new());
        assert!(queues.insert(block, Reason::Read, &mut evicted));
        assert!(evicted.iter().all(|gone| there.remove(&gone.0).is_some()));
        assert!(there.len() as u64 <= entries && queues.ghosts.counts.len() as u64 <= entries);
    }
    hits
}

fn fifo_hits(trace: &[u64], entries: u64) -> u64 {
    let mut queue = VecDeque::new();
    let mut there = BTreeSet::new();
    let mut hits = 0;
    for n in trace {
        if there.contains(n) {
            hits += 1;
            continue;
        }
        if there.len() as u64 == entries {
            there.remove(&queue.pop_front().unwrap());
        }
        queue.push_back(*n);
        there.insert(*n);
    }
    hits
}

/// Popularity falls with the rank: the n-th is asked for in proportion to 1/n.
fn zipf(seed: u64, universe: u64, len: usize) -> Vec<u64> {
    let mut sums = Vec::new();
    let mut sum = 0.0;
    for rank in 1..=universe {
        sum += 1.0 / rank as f64;
        sums.push(sum);
    }
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let draw = |_| {
        let at = random.next_u64() as f64 / u64::MAX as f64 * sum;
        sums.partition_point(|sum| *sum < at) as u64
    };
    (0..len).map(draw).collect()
}

#[test]
fn it_beats_fifo_on_popular_blocks() {
    for seed in 0..5 {
        let trace = zipf(seed, 2_000, 20_000);
        let (ours, fifo) = (hits(&trace, 100), fifo_hits(&trace, 100));
        assert!(ours * 100 > fifo * 110, "{ours} hits, fifo has {fifo}");
    }
}

#[test]
fn a_scan_does_not_empty_it() {
    let mut trace = Vec::new();
    for round in 0..50u64 {
        for popular in 0..30 {
            trace.extend([popular, popular]);
        }
        trace.extend((0..200).map(|n| 10_000 + round * 200 + n));
    }
    let (ours, fifo) = (hits(&trace, 100), fifo_hits(&trace, 100));
    // Half of the popular reads are immediate repetitions, which both serve.
    assert!(ours > fifo + 1_000, "{ours} hits, fifo has {fifo}");
}

#[test]
fn of_a_loop_that_does_not_fit_a_part_stays() {
    let trace: Vec<u64> = (0..15_000).map(|at| at % 150).collect();
    let hits = hits(&trace, 100);
    assert!(hits > 9_300, "{hits} of 9,900 that are possible");
}

#[test]
fn what_is_too_large_is_refused() {
    assert!(!Queues::new(0).insert(Block(1, Rc::default()), Reason::Wanted, &mut Vec::new()));
}
