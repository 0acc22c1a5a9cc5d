//! The replicas on members that are down, counted for each pin. It works on whole bitmaps, because it runs under the
//! state's lock.

use roaring::RoaringBitmap;

use super::{Holder, Shape};

/// A number for each pin: the bitmap at `n` has the slots whose number is above `n`.
#[derive(Default)]
struct Counts(Vec<RoaringBitmap>);

impl Counts {
    fn increment(&mut self, mut slots: RoaringBitmap) {
        for above in &mut self.0 {
            let carried = &slots & &*above;
            *above |= std::mem::replace(&mut slots, carried);
        }
        self.0.extend((!slots.is_empty()).then_some(slots));
    }

    /// Groups pins by their number. The group of `max` has the higher ones too.
    fn group(&self, mut rest: RoaringBitmap, max: usize) -> Vec<RoaringBitmap> {
        let mut groups = Vec::new();
        for above in self.0.iter().take(max) {
            groups.push(&rest - above);
            rest &= above;
        }
        groups.push(rest);
        groups
    }
}

/// What the members that are down hold.
#[derive(Default)]
pub(super) struct DownReplicas {
    complete: Counts,
    assigned: Counts,
}

impl DownReplicas {
    /// From the holdings and the counters of each member that is down.
    pub(super) fn of(members: &[(&RoaringBitmap, &Holder)]) -> Self {
        let mut down = Self::default();
        for &(held, holder) in members {
            down.complete.increment(held - &holder.assigned - &holder.failed);
            down.assigned.increment(held & &holder.assigned);
        }
        down
    }

    /// The shapes that pins of one shape have without these replicas, each with its number of pins.
    pub(super) fn split(&self, shape: Shape, pins: &RoaringBitmap) -> Vec<(Shape, u64)> {
        let mut shapes = Vec::new();
        for (complete, pins) in
            self.complete.group(pins.clone(), shape.live).into_iter().enumerate()
        {
            for (assigned, pins) in self.assigned.group(pins, shape.coming).iter().enumerate() {
                let (live, coming) = (shape.live - complete, shape.coming - assigned);
                shapes.push((
                    Shape { live, coming, has_down: complete + assigned > 0, ..shape },
                    pins.len(),
                ));
            }
        }
        shapes
    }
}
