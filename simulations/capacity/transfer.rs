//! How long transfers take. Each member receives one pin at a time at its full rate, and likewise sends. That ends at
//! the same time as sharing the rate among several pins.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use ipfs_kit_core::id::NodeId;

use super::cluster::Cluster;

/// New replicas of `count` equal pins.
pub(super) struct Transfer {
    pub(super) count: u64,
    /// Of one pin.
    pub(super) size_bytes: u64,
    /// The holders, each of which sends an equal part.
    pub(super) sources: Vec<NodeId>,
    /// Each receives all of it.
    pub(super) targets: Vec<NodeId>,
    /// How many times its size a target reads, which is K to rebuild a shard.
    pub(super) reads: u64,
}

impl Transfer {
    pub(super) fn replicas(&self) -> u64 {
        self.count * self.targets.len() as u64
    }

    pub(super) fn bytes(&self) -> u64 {
        (self.replicas() * self.size_bytes).saturating_mul(self.reads)
    }
}

/// When the leader begins the next pin.
#[derive(Clone, Copy)]
pub(super) struct Pacing {
    /// Pins in progress.
    pub(super) slots: usize,
    /// After this long a pin gives up its slot, and goes on.
    pub(super) slot_ms: Option<u64>,
    /// A pin begins once those before it are paid for at this rate, which is above 0.
    pub(super) bytes_s: Option<u64>,
}

/// Until when a member is busy, in seconds.
#[derive(Clone, Copy, Default)]
struct Busy {
    receiving: f64,
    sending: f64,
}

/// The time from the beginning of the first transfer to the end of the last.
pub(super) fn duration_ms(cluster: &Cluster, transfers: &[Transfer], pacing: Pacing) -> u64 {
    // By the members' numbers, which begin at 1.
    let mut busy = vec![Busy::default(); cluster.machines().len() + 1];
    // When each slot becomes free. The bits of floats that are not negative sort as the floats do.
    let mut slots: BinaryHeap<Reverse<u64>> = vec![Reverse(0); pacing.slots].into();
    let slot_s = pacing.slot_ms.map_or(f64::INFINITY, |ms| ms as f64 / 1_000.0);
    let (mut paid_s, mut last_s) = (0.0, 0.0_f64);
    // The pins that one transfer stands for are spread over rounds, because the real ones would not follow each other.
    let rounds = transfers.iter().map(|transfer| transfer.count).max().unwrap_or(0);
    for round in 0..rounds {
        for (transfer, turn) in transfers.iter().zip(round..) {
            if turn % rounds >= transfer.count {
                continue;
            }
            let free_s = slots.pop().map_or(0.0, |Reverse(bits)| f64::from_bits(bits));
            let start_s = free_s.max(paid_s);
            let end_s = copy(cluster, &mut busy, transfer, start_s);
            slots.push(Reverse(end_s.min(start_s + slot_s).to_bits()));
            if let Some(bytes_s) = pacing.bytes_s {
                paid_s = start_s + transfer.size_bytes as f64 / bytes_s as f64;
            }
            last_s = last_s.max(end_s);
        }
    }
    (last_s * 1_000.0).round() as u64
}

/// Queues one pin at its sources and targets, and returns when it is complete.
fn copy(cluster: &Cluster, busy: &mut [Busy], transfer: &Transfer, start_s: f64) -> f64 {
    let bytes = transfer.size_bytes as f64 * transfer.reads as f64;
    let sent_bytes = bytes * transfer.targets.len() as f64 / transfer.sources.len() as f64;
    let mut end_s = start_s;
    for node in &transfer.sources {
        let until_s = &mut busy[node.0 as usize].sending;
        *until_s = start_s.max(*until_s) + sent_bytes / cluster.machine(*node).send_bytes_s as f64;
        end_s = end_s.max(*until_s);
    }
    for node in &transfer.targets {
        let until_s = &mut busy[node.0 as usize].receiving;
        *until_s = start_s.max(*until_s) + bytes / cluster.machine(*node).receive_bytes_s as f64;
        end_s = end_s.max(*until_s);
    }
    end_s
}
