//! The loss of members. The product's planner chooses the new holders, which report at once: complete if they have the
//! space, and failed otherwise.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::command::Op;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::pin::{ReplicaReport, ReplicaState};
use ipfs_kit_core::replicas::replication::{Config, Effect, Input, MassLossPolicy, Planner};

use super::answers::{Loss, Target};
use super::cluster::{Cluster, Pin, number_of};
use super::model::Model;
use super::placement::resample;
use super::transfer::{Pacing, Transfer, duration_ms};
use crate::input::Mistake;

/// What happens if the `lost` members fail at the same time and never return.
pub(super) fn lose(
    model: &Model<'_>,
    target: Target,
    name: String,
    lost: &BTreeSet<NodeId>,
) -> Result<Loss, Mistake> {
    let Model { description, cluster, layout, .. } = model;
    let is_lost =
        |pin: &&Pin| pin.holders.iter().filter(|node| !lost.contains(node)).count() < pin.needed;
    let resampled =
        model.is_sampled.then(|| resample(cluster, &layout.pins, lost, description.sample()));
    let pins = resampled.as_deref().unwrap_or(&layout.pins);
    let surviving: Vec<&Pin> = pins.iter().filter(|pin| !is_lost(pin)).collect();
    let mut repair = Repair {
        cluster: cluster.clone().with_pins(&surviving)?,
        pins,
        lost,
        used_bytes: layout.used_bytes.clone(),
        refused: BTreeSet::new(),
        copied: BTreeMap::new(),
        transfers: Vec::new(),
    };
    let pauses = repair.run()?;

    let (mut without_space, mut without_members) = (0, 0);
    for pin in surviving {
        let missing = pin.holders.iter().filter(|node| lost.contains(*node)).count();
        if repair.copied.get(&pin.number).copied().unwrap_or(0) >= missing {
            continue;
        }
        if repair.refused.contains(&pin.number) {
            without_space += pin.count;
        } else {
            without_members += pin.count;
        }
    }
    let masters = || cluster.machines().iter().filter(|it| it.spec.role == Role::Master);
    let lost_masters = masters().filter(|it| lost.contains(&it.node)).count();
    let Config { repair_concurrency: slots, repair_turn_ms, .. } = Config::default();
    let pacing = Pacing { slots, slot_ms: Some(repair_turn_ms), bytes_s: None };
    let (transfers, detection_ms) = (repair.transfers, description.settings.detection_ms());
    Ok(Loss {
        target,
        name,
        held_bytes: lost.iter().map(|node| layout.bytes_on(*node)).sum(),
        moved_replicas: transfers.iter().map(Transfer::replicas).sum(),
        moved_bytes: transfers.iter().map(Transfer::bytes).sum(),
        detection_ms,
        time_ms: (!transfers.is_empty())
            .then(|| duration_ms(cluster, &transfers, pacing).saturating_add(detection_ms)),
        lost_pins: layout.pins.iter().filter(is_lost).map(|pin| pin.count).sum(),
        lost_bytes: layout
            .pins
            .iter()
            .filter(is_lost)
            .map(|pin| pin.bytes() * pin.needed as u64)
            .sum(),
        pins_without_space: without_space,
        pins_without_members: without_members,
        loses_quorum: lost_masters * 2 >= masters().count(),
        pauses_repair: pauses,
    })
}

struct Repair<'a> {
    cluster: Cluster,
    /// By number.
    pins: &'a [Pin],
    lost: &'a BTreeSet<NodeId>,
    used_bytes: BTreeMap<NodeId, u64>,
    /// The numbers of pins that were assigned to a full member.
    refused: BTreeSet<usize>,
    /// New replicas by the pins' numbers.
    copied: BTreeMap<usize, usize>,
    transfers: Vec<Transfer>,
}

impl Repair<'_> {
    /// Steps the planner until it only waits for later retries. Returns whether it would have paused for a mass loss.
    fn run(&mut self) -> Result<bool, Mistake> {
        for node in self.lost {
            self.cluster.apply(Op::SetLiveness { node: *node, liveness: Liveness::Lost })?;
        }
        let (mut planner, mut effects) = (Planner::new(Config::default()), Vec::new());
        planner.step(0, self.cluster.state(), Input::BecameLeader, &mut effects);
        let pauses = planner.status().paused.is_some();
        if pauses {
            let config = Config { mass_loss: MassLossPolicy::Repair, ..Config::default() };
            planner.step(0, self.cluster.state(), Input::Configure(config), &mut effects);
        }
        // If its queue has overflowed, the planner scans again only in the step after the queue became empty.
        let mut idle_steps = 0;
        while idle_steps < 2 {
            idle_steps += 1;
            let mut changes = Vec::new();
            for effect in effects.drain(..) {
                match effect {
                    Effect::Propose(Op::Reassign { cid, revision, add, remove }) => {
                        let op =
                            Op::Reassign { cid: cid.clone(), revision, add: add.clone(), remove };
                        changes.extend(self.cluster.apply(op)?);
                        self.fetch(&cid, &add)?;
                        idle_steps = 0;
                    }
                    Effect::WakeAt(0) => idle_steps = 0,
                    Effect::Propose(_) | Effect::WakeAt(_) | Effect::Note(_) => {}
                }
            }
            planner.step(0, self.cluster.state(), Input::Changed(&changes), &mut effects);
        }
        Ok(pauses)
    }

    /// Reports for the members that the last entry has assigned a pin to.
    fn fetch(&mut self, cid: &Cid, assigned: &[NodeId]) -> Result<(), Mistake> {
        let (pin, granted) = (&self.pins[number_of(cid)], self.cluster.state().index());
        let (mut targets, mut beside) =
            (Vec::new(), self.cluster.state().pins()[cid].read().pinned_on().collect::<Vec<_>>());
        beside.retain(|node| !self.lost.contains(node));
        for &node in assigned {
            let state = self.cluster.state();
            let is_taken = pin.needed > 1
                && beside.iter().any(|it| state.domain_of(*it) == state.domain_of(node));
            let used_bytes = self.used_bytes.entry(node).or_default();
            let state = if is_taken {
                ReplicaState::failed("its failure domain has another shard")
            } else if *used_bytes + pin.bytes() <= self.cluster.machine(node).capacity_bytes {
                *used_bytes += pin.bytes();
                targets.push(node);
                beside.push(node);
                ReplicaState::Pinned
            } else {
                self.refused.insert(pin.number);
                ReplicaState::failed("the store is full")
            };
            let items = vec![ReplicaReport { cid: cid.clone(), granted, state }];
            self.cluster.apply(Op::Report { node, items })?;
        }
        if !targets.is_empty() {
            *self.copied.entry(pin.number).or_default() += targets.len();
            let sources =
                pin.holders.iter().copied().filter(|node| !self.lost.contains(node)).collect();
            let (count, size_bytes) = (pin.count, pin.size_bytes);
            self.transfers.push(Transfer {
                count,
                size_bytes,
                sources,
                targets,
                reads: pin.needed as u64,
            });
        }
        Ok(())
    }
}
