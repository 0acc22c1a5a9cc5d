//! Committing a write together with its holders' receipts.
//!
//! A holder keeps a pushed root until it sees an assignment that is newer than the push, and from then on for as long
//! as that lasts. So a receipt is void once such an assignment has ended. One number decides that for all roots: it
//! also voids the receipts of other roots, but only if a replica comes and goes during their push.

use super::ClusterState;
use super::apply::{Executed, Standing};
use crate::accounts::Accounts;
use crate::claim::Owner;
use crate::cluster::delta::Change;
use crate::command::{Op, Outcome, Placed, Pushed, PushedWrite};
use crate::id::NodeId;
use crate::layout::Code;
use crate::level::Feature;
use crate::member::Liveness;
use crate::pin::{Pin, Replica, ReplicaState, SharedPin, direct};
use crate::remote::marks;

#[cfg(test)]
mod tests;

impl ClusterState {
    /// Whether a write would take effect now, given enough receipts.
    pub fn admits_push(&self, write: &PushedWrite) -> bool {
        let spec = &write.placed().spec;
        let is_allowed = match write {
            PushedWrite::Pin(owner, upsert) => {
                upsert.replaces.is_none() && self.judge_upsert(*owner, upsert).is_ok()
            }
            PushedWrite::Files(claim, swap) => {
                !Accounts(self.records()).measures_files(swap.owner)
                    && self.namespace(swap.owner).is_ok_and(|it| it.revision() == swap.from)
                    && self.judge_stage(swap.owner, claim).is_ok()
            }
        };
        is_allowed
            && self.level().has(Feature::Pushes)
            && !self.pins.contains_key(&spec.cid)
            && !marks::is_archived(&spec.metadata)
            && !direct::is_direct(&spec.metadata)
            && Code::of(&spec.metadata).is_none_or(|_| !self.level().has(Feature::Layouts))
    }

    pub(super) fn apply_pushed(&mut self, pushed: &Pushed, out: &mut Vec<Change>) -> Executed {
        let Pushed { after, receipts, author, write } = pushed;
        let Placed { spec, holders } = write.placed();
        let counts = |node: &NodeId| {
            let member = self.members.get(node).filter(|_| receipts.contains(node));
            member.is_some_and(|it| it.liveness == Liveness::Alive && it.may_hold())
        };
        let complete: Vec<NodeId> = holders.iter().copied().filter(counts).collect();
        if *after < self.receipts_from
            || complete.len() < spec.replicas_min.into()
            || !self.admits_push(write)
        {
            return self.done();
        }
        let attributed = |op: Op| author.iter().cloned().fold(op, Op::attributed_to);
        let start = out.len();
        match write {
            PushedWrite::Pin(owner, upsert) => {
                self.execute(
                    &attributed(Op::Upsert(*owner, vec![upsert.clone()])),
                    Standing::Normal,
                    out,
                )?;
            }
            PushedWrite::Files(claim, _) => self.claim(Owner::Files, claim, out),
        }
        if let Some(mut pin) = self.pins.get(&spec.cid).map(SharedPin::read) {
            for node in complete {
                pin.replicas
                    .insert(node, Replica { granted: self.index, state: ReplicaState::Pinned });
                self.emit_replica(&pin, node);
            }
            self.put_pin(&spec.cid, Some(pin), out);
        }
        if let PushedWrite::Files(_, swap) = write
            && self
                .execute(&attributed(Op::SwapFiles(Box::new(swap.clone()))), Standing::Normal, out)
                .is_err()
        {
            // The staged claim expires.
            return self.done();
        }
        merge_edits(out, start);
        Ok(Outcome::Each { index: self.index, refused: Vec::new() })
    }

    pub(super) fn void_receipts(&mut self, through: u64) -> Executed {
        self.receipts_from = self.receipts_from.max(through.saturating_add(1).min(self.index));
        self.done()
    }

    /// Voids the receipts that are older than an assignment which ends.
    pub(super) fn note_released(&mut self, before: &Pin, now: Option<&Pin>) {
        let ended = before
            .replicas
            .iter()
            .filter(|(node, _)| now.is_none_or(|it| !it.replicas.contains_key(node)));
        if let Some(granted) = ended.map(|(_, replica)| replica.granted).max()
            && self.level().has(Feature::Pushes)
        {
            self.receipts_from = self.receipts_from.max(granted);
        }
    }
}

/// Leaves one edit of each pin among the changes from `start` on, so that no view sees the steps in between.
fn merge_edits(changes: &mut Vec<Change>, start: usize) {
    for change in changes.split_off(start) {
        let earlier = changes[start..].iter_mut().find_map(|earlier| match (earlier, &change) {
            (Change::Pin(earlier), Change::Pin(edit)) if earlier.key == edit.key => {
                Some((earlier, edit))
            }
            _ => None,
        });
        match earlier {
            Some((earlier, edit)) => earlier.new.clone_from(&edit.new),
            None => changes.push(change),
        }
    }
}
