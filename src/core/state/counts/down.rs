//! The replicas on members that are down, counted for each pin. The work is linear in their number, and does not grow
//! with the number of shapes.

use roaring::RoaringBitmap;

use super::{Holder, Shape};

/// The replicas of one pin that are on members that are down.
#[derive(Clone, Copy, Default)]
struct Down {
    complete: u16,
    assigned: u16,
}

/// What the members that are down hold.
pub(super) struct DownReplicas {
    /// The slots of their pins.
    affected: RoaringBitmap,
    /// Indexed by slot, up to the last one in `affected`.
    by_slot: Vec<Down>,
}

impl DownReplicas {
    /// From the holdings and the counters of each member that is down.
    pub(super) fn of(members: &[(&RoaringBitmap, &Holder)]) -> Self {
        let last = members.iter().filter_map(|&(held, _)| held.max()).max();
        let mut by_slot = vec![Down::default(); last.map_or(0, |slot| slot as usize + 1)];
        let mut affected = RoaringBitmap::new();
        for &(held, holder) in members {
            affected |= held;
            for slot in held - &holder.assigned - &holder.failed {
                let down = &mut by_slot[slot as usize];
                down.complete = down.complete.saturating_add(1);
            }
            for slot in held & &holder.assigned {
                let down = &mut by_slot[slot as usize];
                down.assigned = down.assigned.saturating_add(1);
            }
        }
        Self { affected, by_slot }
    }

    /// The shapes that pins of one shape have without these replicas, each with its number of pins.
    pub(super) fn split(&self, shape: Shape, pins: &RoaringBitmap) -> Vec<(Shape, u64)> {
        let affected = pins & &self.affected;
        if affected.is_empty() {
            return vec![(shape, pins.len())];
        }
        // A row for each number of complete replicas that are down, and a column for each number of assigned ones.
        let columns = shape.coming + 1;
        let mut table = vec![0u64; (shape.live + 1) * columns];
        table[0] = pins.len() - affected.len();
        for slot in affected {
            let Down { complete, assigned } = self.by_slot[slot as usize];
            let row = usize::from(complete).min(shape.live);
            table[row * columns + usize::from(assigned).min(shape.coming)] += 1;
        }
        let shape_at = |cell: usize| Shape {
            live: shape.live - cell / columns,
            coming: shape.coming - cell % columns,
            has_down: cell > 0,
            ..shape
        };
        table.into_iter().enumerate().map(|(cell, number)| (shape_at(cell), number)).collect()
    }
}
