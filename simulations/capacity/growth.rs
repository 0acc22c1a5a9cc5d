//! Adding members. The product's search for rebalancing finds the moves.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_actors::pins::free_space;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::rebalance::driver::SETTLE_MS;
use ipfs_kit_core::rebalance::rows::MOVES_MAX;
use ipfs_kit_core::rebalance::search::{Found, Search};

use super::answers::Growth;
use super::cluster::{Pin, number_of};
use super::machines::Machine;
use super::model::Model;
use super::placement::place;
use super::transfer::{Pacing, Transfer, duration_ms};
use crate::input::Mistake;

/// What one run of rebalancing does after these members have joined.
pub(super) fn add(model: &Model<'_>, machines: Vec<Machine>) -> Result<Growth, Mistake> {
    let layout = place(&model.cluster, &model.batches, model.description.sample())?;
    let new: BTreeSet<NodeId> = machines.iter().map(|machine| machine.node).collect();
    let members = machines.iter().map(|machine| machine.spec.name.clone()).collect();
    let mut cluster = model.cluster.clone();
    cluster.join(machines)?;
    let cluster = cluster.with_pins(&layout.pins.iter().collect::<Vec<&Pin>>())?;

    let free = cluster.machines().iter().map(|machine| {
        let usable_bytes = free_space::usable(machine.capacity_bytes);
        (machine.node, usable_bytes.saturating_sub(layout.bytes_on(machine.node)))
    });
    let mut search = Search::dry_run(cluster.state(), &free.collect::<BTreeMap<_, _>>());
    let (mut pins, mut transfers, mut quota) = (layout.pins, Vec::new(), usize::MAX);
    loop {
        let planned = match search.step(cluster.state(), &mut quota, &BTreeSet::new()) {
            Found::Move { planned, .. } => planned,
            Found::More => continue,
            Found::Done => break,
        };
        let pin = &mut pins[number_of(&planned.cid)];
        // A sample is less even than the whole, so its moves between old members would not all happen.
        if !model.is_sampled || new.contains(&planned.to) {
            let (sources, targets) = (
                if pin.needed > 1 { vec![planned.from] } else { pin.holders.clone() },
                vec![planned.to],
            );
            let (count, size_bytes) = (pin.count, pin.size_bytes);
            transfers.push(Transfer { count, size_bytes, sources, targets, reads: 1 });
        }
        pin.holders.retain(|node| *node != planned.from);
        pin.holders.push(planned.to);
    }

    let bytes_s = model.description.settings.rebalance_bytes_s();
    let pacing = Pacing { slots: MOVES_MAX, slot_ms: None, bytes_s };
    let is_paused = bytes_s == Some(0);
    Ok(Growth {
        members,
        moved_replicas: transfers.iter().map(Transfer::replicas).sum(),
        moved_bytes: transfers.iter().map(Transfer::bytes).sum(),
        time_ms: (!is_paused && !transfers.is_empty())
            .then(|| duration_ms(&cluster, &transfers, pacing).saturating_add(SETTLE_MS)),
        paused: is_paused,
    })
}
