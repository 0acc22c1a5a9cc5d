//! Places the described pins, or a sample of them, with the product's placement.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::layout::Code;
use ipfs_kit_core::quantity::display_size;
use ipfs_kit_core::replicas::groups::part_bytes_max;
use ipfs_kit_core::replicas::placement::{self, Fleet, Wish};
use ipfs_kit_parts::group_count;

use super::cluster::{Cluster, Pin, cid_of};
use super::description::{PINS_MAX, PinGroup, SAMPLE_MAX};
use crate::input::Mistake;
use crate::input::units::Lined;
use crate::rng::Rng;

/// Placement hashes every pin once for each member. So many hashes are spent on the whole pin set.
const HASHES_MAX: u64 = 8_000_000;
/// The rest of the work for one pin, in hashes.
const HASHES_PER_PIN: u64 = 4;
/// The part of a sample that is divided by bytes. The rest is divided by the number of pins, so that small pins count too.
const PART_BY_BYTES: f64 = 0.8;
/// Pins that are placed with one `Fleet`, whose caps on weights follow the loads only when it is built.
const PINS_PER_FLEET: usize = 256;

/// Equal pins that have no holders yet. A group of parts counts as a pin, and each of its shards as a replica.
#[derive(Clone, Copy, Debug)]
pub(super) struct Batch {
    pub(super) line: u64,
    pub(super) count: u64,
    pub(super) size_bytes: u64,
    pub(super) replicas: usize,
    /// The replicas without which it is lost.
    pub(super) needed: usize,
}

impl Batch {
    pub(super) fn all(groups: &[Lined<PinGroup>], cluster: &Cluster) -> Result<Vec<Self>, Mistake> {
        let (fleet, mut pins) = (Fleet::of(cluster.state()), 0_u64);
        let holders = || cluster.machines().iter().filter(|it| fleet.is_first_choice(it.node));
        let batch = |group: &Lined<PinGroup>| {
            let code = group.erasure.or(group.spread.then_some(Code::NONE));
            let part_bytes = |code| part_bytes_max(code, holders().map(|it| it.capacity_bytes));
            let parts = code.map_or(1, |code| group_count(code, group.size.0, part_bytes(code)));
            let (count, code) = (group.count.saturating_mul(parts), code.unwrap_or(Code::NONE));
            pins = pins.saturating_add(count);
            if pins > PINS_MAX {
                return Err(Mistake::at(
                    group.line,
                    format!("there are more than {PINS_MAX} pins and groups of parts"),
                ));
            }
            let (needed, replicas) =
                (code.data(), group.replicas.map_or(code.shards(), usize::from));
            let size_bytes = group.size.0.div_ceil(parts * needed as u64);
            Ok(Self { line: group.line, count, size_bytes, replicas, needed })
        };
        groups.iter().map(batch).collect()
    }

    fn stored_bytes(&self) -> f64 {
        self.count as f64 * self.size_bytes as f64 * self.replicas as f64
    }
}

/// A pin's size, and its numbers of lost, surviving and needed holders. Which of the lost members held it makes no difference.
type Class = (u64, usize, usize, usize);

/// Shards never share a failure domain.
fn choose(fleet: &Fleet<'_>, wish: &Wish<'_>, needed: usize) -> Vec<NodeId> {
    if needed > 1 { fleet.choose_apart(wish) } else { fleet.choose(wish) }.holders
}

/// Where the replicas are.
#[derive(Default)]
pub(super) struct Layout {
    /// In the order of their numbers.
    pub(super) pins: Vec<Pin>,
    pub(super) used_bytes: BTreeMap<NodeId, u64>,
    /// Described pins that found fewer holders than they want.
    pub(super) under_replicated_pins: u64,
}

impl Layout {
    pub(super) fn bytes_on(&self, node: NodeId) -> u64 {
        self.used_bytes.get(&node).copied().unwrap_or(0)
    }

    fn free_bytes(&self, cluster: &Cluster, node: NodeId) -> u64 {
        cluster.machine(node).capacity_bytes.saturating_sub(self.bytes_on(node))
    }
}

/// How many pins can be placed among so many members in a few seconds.
pub(super) fn affordable_pins(members: usize) -> u64 {
    (HASHES_MAX / (members as u64 + HASHES_PER_PIN)).min(SAMPLE_MAX)
}

/// About `limit` pins that stand for all pins of the batches, in a fixed random order. Each is the index of its batch and
/// the number of pins that it stands for, which is 1 if all pins fit the limit.
fn sample(batches: &[Batch], limit: u64) -> Vec<(usize, u64)> {
    let all_pins: u64 = batches.iter().map(|batch| batch.count).sum();
    let all_bytes = batches.iter().map(Batch::stored_bytes).sum::<f64>().max(1.0);
    let mut drawn = Vec::new();
    for (at, batch) in batches.iter().enumerate() {
        let part = PART_BY_BYTES * batch.stored_bytes() / all_bytes
            + (1.0 - PART_BY_BYTES) * batch.count as f64 / all_pins as f64;
        let share = ((part * limit as f64).round() as u64).clamp(1, batch.count);
        let taken = if all_pins <= limit { batch.count } else { share };
        let (each, left) = (batch.count / taken, batch.count % taken);
        drawn.extend((0..taken).map(|nth| (at, each + u64::from(nth < left))));
    }
    Rng::new(0, "capacity").shuffle(&mut drawn);
    drawn
}

/// Places all pins, or a sample of about `limit`, as if each had been added to the complete cluster.
pub(super) fn place(cluster: &Cluster, batches: &[Batch], limit: u64) -> Result<Layout, Mistake> {
    let mut layout = Layout::default();
    let mut loads: BTreeMap<NodeId, u64> = BTreeMap::new();
    let nobody = BTreeSet::new();
    for chunk in sample(batches, limit).chunks(PINS_PER_FLEET) {
        let load = |node: NodeId| loads.get(&node).copied().unwrap_or(0);
        let mut fleet = Fleet::with_loads(cluster.state(), load);
        for &(at, count) in chunk {
            let Batch { line, size_bytes, replicas: copies, needed, .. } = batches[at];
            let (number, bytes) = (layout.pins.len(), count * size_bytes);
            let (cid, constraint) = (&cid_of(number), Constraint::ANYWHERE);
            let wish =
                Wish { cid, size_bytes: None, copies, beside: &nobody, avoid: &nobody, constraint };
            let is_full = |node: &NodeId| layout.free_bytes(cluster, *node) < bytes;
            let mut holders = choose(&fleet, &wish, needed);
            if needed > 1 && holders.len() < copies {
                let message = format!(
                    "this erasure code needs {copies} failure domains, but there are only {}",
                    holders.len()
                );
                return Err(Mistake::at(line, message));
            }
            if holders.iter().any(is_full) {
                let full = cluster.machines().iter().map(|it| it.node).filter(is_full).collect();
                holders = choose(&fleet, &Wish { avoid: &full, ..wish }, needed);
            }
            if holders.len() < needed {
                let message = format!(
                    "no member that may hold replicas has space for some of these pins of {}; add \
                     members or capacity",
                    display_size(size_bytes)
                );
                return Err(Mistake::at(line, message));
            }
            for node in &holders {
                fleet.count(*node, Some(bytes));
                *loads.entry(*node).or_default() += placement::load(bytes);
                *layout.used_bytes.entry(*node).or_default() += bytes;
            }
            if holders.len() < copies {
                layout.under_replicated_pins += count;
            }
            layout.pins.push(Pin { number, count, size_bytes, holders, needed });
        }
    }
    Ok(layout)
}

/// A new sample of about `limit` pins for those of `pins` that have holders both among the `lost` members and elsewhere.
///
/// A sample of all pins has too few on one member to show how evenly their repair spreads, and too many in one zone to
/// repair them quickly. The new pins have as many holders of each kind, and the surviving ones are chosen again.
pub(super) fn resample(
    cluster: &Cluster,
    pins: &[Pin],
    lost: &BTreeSet<NodeId>,
    limit: u64,
) -> Vec<Pin> {
    let mut classes: BTreeMap<Class, (Batch, BTreeSet<NodeId>)> = BTreeMap::new();
    for pin in pins {
        let gone = || pin.holders.iter().copied().filter(|node| lost.contains(node));
        let (Pin { size_bytes, needed, .. }, lost_count) = (pin.clone(), gone().count());
        let surviving = pin.holders.len() - lost_count;
        if lost_count > 0 && surviving >= needed {
            let empty = Batch { line: 0, count: 0, size_bytes, replicas: lost_count, needed };
            let class = classes.entry((size_bytes, lost_count, surviving, needed));
            class.or_insert_with(|| (empty, gone().collect())).0.count += pin.count;
        }
    }
    let batches: Vec<Batch> = classes.values().map(|(batch, _)| *batch).collect();
    let classes: Vec<_> = classes.into_iter().collect();
    let fleet = Fleet::of(cluster.state());
    let drawn = sample(&batches, limit).into_iter().enumerate();
    let pins = drawn.map(|(number, (at, count))| {
        let ((size_bytes, _, copies, needed), (_, beside)) = &classes[at];
        let (cid, constraint) = (&cid_of(number), Constraint::ANYWHERE);
        let wish = Wish { cid, size_bytes: None, copies: *copies, beside, avoid: lost, constraint };
        let mut holders = choose(&fleet, &wish, *needed);
        holders.extend(beside);
        Pin { number, count, size_bytes: *size_bytes, holders, needed: *needed }
    });
    pins.collect()
}
