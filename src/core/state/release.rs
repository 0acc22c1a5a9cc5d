//! The rule that no reassignment releases a replica that its pin needs.
//!
//! A pin's revision changes neither with its holders' reports nor with their liveness or cordons. So a reassignment that
//! was safe when the leader planned it may not be when it is applied.

use super::ClusterState;
use crate::id::NodeId;
use crate::level::Feature;
use crate::member::{Liveness, Member};
use crate::pin::Pin;

fn stays(member: &Member) -> bool {
    member.liveness == Liveness::Alive && member.may_hold()
}

impl ClusterState {
    /// The holders in `remove` whose replicas the pin can spare now. That is all of them for a plan that was made from
    /// this state.
    pub(super) fn releasable(&self, pin: &Pin, remove: &[NodeId]) -> Vec<NodeId> {
        if remove.is_empty() || !self.level().has(Feature::GuardedReleases) {
            return remove.to_vec();
        }
        let complete = pin.pinned_on().filter_map(|node| self.members.get(&node));
        let (released, mut kept): (Vec<&Member>, Vec<&Member>) =
            complete.filter(|it| it.is_present()).partition(|it| remove.contains(&it.id));
        kept.retain(|member| stays(member));
        let places = self.placements(pin);
        let is_needed = |holder: &Member| {
            // A holder that leaves may go at the minimum; any other only has a surplus above the maximum.
            let wanted = |min: u16, max: u16| usize::from(if stays(holder) { max } else { min });
            if places.is_empty() {
                return kept.len() < wanted(pin.spec.replicas_min, pin.spec.replicas_max);
            }
            kept.is_empty()
                || places.iter().filter(|place| place.constraint.admits(holder)).any(|place| {
                    let count = kept.iter().filter(|it| place.constraint.admits(it)).count();
                    count < wanted(place.replicas_min, place.replicas_max)
                })
        };
        let mut releasable = remove.to_vec();
        for holder in released {
            if is_needed(holder) {
                releasable.retain(|node| *node != holder.id);
            }
        }
        releasable
    }
}
