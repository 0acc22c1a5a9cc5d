//! Parts that members bring back to a cluster that was restored from a backup.

use std::collections::BTreeSet;

use crate::claim::{Claim, Owner};
use crate::cluster::delta::Change;
use crate::command::Refusal;
use crate::id::{Cid, NodeId};
use crate::layout::{LayoutId, part_index};
use crate::ops::OfferedPart;
use crate::pin::{Pin, SharedPin};
use crate::state::ClusterState;

impl ClusterState {
    /// Whether former workers may still return.
    pub fn awaits_workers(&self) -> bool {
        self.restored().is_some_and(|it| it.due_ms().is_some())
    }

    /// For a member that last knew a claim from log index `known`. An earlier claim is that of another version of the
    /// content, which may be removed first.
    pub fn offered_part(&self, list: &Cid, known: u64) -> OfferedPart {
        let since = self.restored().map_or(known, |it| known.min(it.index));
        let lasts = |claim: Claim| {
            let is_recent =
                claim.owner == Owner::Parts && part_index(&claim.metadata) >= Some(since);
            let layout =
                self.layouts.get(LayoutId::of_claim(&claim.name).filter(|_| is_recent)?)?;
            let mut pins = layout.pinned_roots().filter_map(|root| self.pins.get(root)).peekable();
            pins.peek()?;
            // Only the holders of a root know whether it was extended after the backup.
            let lasts =
                pins.any(|it| it.read().spec.expires_ms.is_none()) || !self.awaits_workers();
            Some(layout.is_complete() && lasts)
        };
        match self.claims(list).into_iter().filter_map(lasts).max() {
            None => OfferedPart::Unclaimed,
            Some(true) if !self.lacks_replicas(list, 1) => OfferedPart::Kept,
            Some(_) => OfferedPart::Pending,
        }
    }

    /// The assignments that end if `node` gets a part: one of its own that is not complete, and those of other shards in
    /// that failure domain. `None` if the part does not need it, or may not go there.
    pub fn displaced_by(&self, node: NodeId, list: &Cid) -> Option<Vec<(Cid, NodeId)>> {
        let read = |list: &Cid| self.pins.get(list).map(SharedPin::read);
        let (pin, member) = (read(list)?, self.members.get(&node)?);
        let is_complete = |pin: &Pin, node: NodeId| pin.pinned_on().any(|it| it == node);
        let is_admitted = self.placements(&pin).iter().all(|it| it.constraint.admits(member));
        let wanted = usize::from(pin.spec.replicas_max);
        if !self.is_part(list)
            || !is_admitted
            || pin.replicas.contains_key(&node)
            || pin.pinned_on().count() >= wanted
        {
            return None;
        }
        let is_near = |other: &NodeId| self.domain_of(*other) == self.domain_of(node);
        let mut displaced = BTreeSet::new();
        for other in self.layouts.coded_group(list).unwrap_or_default().iter().filter_map(read) {
            for holder in other.replicas.keys().copied().filter(is_near) {
                if is_complete(&other, holder) {
                    return None;
                }
                displaced.insert((other.spec.cid.clone(), holder));
            }
        }
        // A former holder that has yet to return has the part, unlike one that was chosen since.
        let restored_at = self.restored().map_or(0, |it| it.index);
        let mut chosen = pin.replicas.iter().filter(|(holder, it)| {
            !is_complete(&pin, **holder) && (wanted == 1 || it.granted > restored_at)
        });
        if pin.replicas.len() >= wanted && displaced.iter().all(|it| it.0 != *list) {
            displaced.insert((list.clone(), *chosen.next()?.0));
        }
        Some(Vec::from_iter(displaced))
    }

    pub(super) fn hold_parts(
        &mut self,
        node: NodeId,
        lists: &[Cid],
        out: &mut Vec<Change>,
    ) -> Result<(), Refusal> {
        for list in lists {
            let Some(displaced) = self.displaced_by(node, list) else { continue };
            for (part, holder) in displaced {
                self.reassign(&part, &[], &[holder], out)?;
            }
            self.reassign(list, &[node], &[], out)?;
        }
        Ok(())
    }
}
