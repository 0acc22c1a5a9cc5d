//! The cache's memory tier: how fast it is, and how well it chooses beside `moka`.

use std::hint::black_box;
use std::time::Instant;

use anyhow::Result;
use bytes::Bytes;
use ipfs_kit_actors::content::tiers::memory::{MemoryTier, OVERHEAD_BYTES};
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_core::cache::heat::Heat;
use ipfs_kit_core::cache::memory::Reason;
use ipfs_kit_core::id::Cid;

use crate::Scale;
use crate::figure::{Figure, Goal};
use crate::program::Program;

mod traces;

static BLOCK: [u8; 4096] = [7; 4096];
const COST_BYTES: u64 = 4096 + OVERHEAD_BYTES;
/// As many as a tier of the default size holds.
const BLOCKS: u64 = (256 << 20) / COST_BYTES;
const GETS: u64 = 400_000;
/// The best of so many rounds counts.
const ROUNDS: u64 = 7;

/// Rates, then hit ratios.
pub fn cache(_: &Program, scale: &Scale) -> Result<Vec<Figure>> {
    let mut figures = rates(scale)?;
    for (name, trace) in traces::all() {
        let percent = |hits: u64| 100.0 * hits as f64 / trace.len() as f64;
        figures.push(
            Figure::new(format!("cache_hits_{name}"), percent(hits(&trace)?), "%")
                .limit(percent(hits_of_moka(&trace)))
                .goal(Goal::Ratio(0.98)),
        );
    }
    Ok(figures)
}

fn cid(n: u64) -> Result<Cid> {
    const RAW_SHA2_256: [u8; 4] = [1, 0x55, 0x12, 32];
    Ok(Cid::from_bytes(&[&RAW_SHA2_256[..], &sha2_256(&n.to_le_bytes())].concat())?)
}

fn rates(scale: &Scale) -> Result<Vec<Figure>> {
    let tier = MemoryTier::new(BLOCKS * COST_BYTES);
    let (mut cids, mut puts) = (Vec::new(), 0.0_f64);
    for round in 0..=ROUNDS {
        cids = (0..BLOCKS).map(|n| cid(round * BLOCKS + n)).collect::<Result<_>>()?;
        let blocks: Vec<Bytes> = cids.iter().map(|_| Bytes::copy_from_slice(&BLOCK)).collect();
        let begun = Instant::now();
        for (cid, bytes) in cids.iter().zip(blocks) {
            tier.put(0, cid.clone(), bytes, Heat::first(0), Reason::Read);
        }
        // From the third round on, each put evicts a block and forgets a ghost.
        if round >= 2 {
            puts = puts.max(BLOCKS as f64 / begun.elapsed().as_secs_f64());
        }
    }
    let gets = |threads| gets(&tier, &cids, threads, scale.of(GETS));
    let (one, two) =
        (0..ROUNDS).fold((0.0, 0.0), |(one, two), _| (gets(1).max(one), gets(2).max(two)));
    Ok(vec![
        Figure::new("cache_put", puts, "blocks/s").goal(Goal::AtLeast(300_000.0)),
        Figure::new("cache_get", one, "blocks/s").goal(Goal::AtLeast(1_000_000.0)),
        Figure::new("cache_get_two_threads", two, "blocks/s").limit(one).goal(Goal::Ratio(1.7)),
    ])
}

/// Look-ups a second by threads that all read all blocks, each in an order of its own.
fn gets(tier: &MemoryTier, cids: &[Cid], threads: u64, each: u64) -> f64 {
    let begun = Instant::now();
    std::thread::scope(|scope| {
        for mut state in 1..=threads {
            scope.spawn(move || {
                for now_ms in 0..each {
                    state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                    let cid = &cids[(state >> 33) as usize % cids.len()];
                    assert!(black_box(tier.get(now_ms, cid)).is_some(), "all of them fit");
                }
            });
        }
    });
    (threads * each) as f64 / begun.elapsed().as_secs_f64()
}

fn hits(trace: &[u64]) -> Result<u64> {
    let (tier, mut hits) = (MemoryTier::new(traces::CAPACITY * COST_BYTES), 0);
    for n in trace {
        let cid = cid(*n)?;
        match tier.get(0, &cid) {
            Some(_) => hits += 1,
            None => _ = tier.put(0, cid, Bytes::from_static(&BLOCK), Heat::first(0), Reason::Read),
        }
    }
    Ok(hits)
}

fn hits_of_moka(trace: &[u64]) -> u64 {
    let (cache, mut hits) = (moka::sync::Cache::new(traces::CAPACITY), 0);
    for n in trace {
        match cache.get(n) {
            Some(()) => hits += 1,
            None => {
                cache.insert(*n, ());
                // It evicts later otherwise, and holds more than it may until then.
                cache.run_pending_tasks();
            }
        }
    }
    hits
}
