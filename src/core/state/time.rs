//! Committed time: stamps, jumps of the masters' clocks, and their confirmation. See [`crate::cluster::time`].

use super::ClusterState;
use super::apply::Executed;
use super::judge::out_of_bounds;
use crate::claim::Claim;
use crate::cluster::delta::Change;
use crate::cluster::time::{Jump, Shift, Time};
use crate::command::Refusal;
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::limits;
use crate::pin::SharedPin;
use crate::setting::{self, Setting};

/// How close to the former time a stamp is if it was made before a step back was applied.
const IN_FLIGHT_MS: u64 = 60_000;

impl ClusterState {
    /// Jumps of the masters' clocks.
    pub fn time(&self) -> &Time {
        setting::time(&self.settings)
    }

    /// Claims that would have expired by then, not counting those that a confirmation moves.
    pub fn expiring_by(&self, at_ms: u64) -> u64 {
        let since_ms = self.time().jump.map_or(u64::MAX, |jump| jump.since_ms);
        let single = self.expiries.iter().take_while(|(end_ms, _)| *end_ms <= at_ms);
        let several = self.claims.ends.iter().take_while(|(end_ms, ..)| *end_ms <= at_ms);
        let roots = single.map(|(_, cid)| cid).chain(several.map(|(_, cid, _)| cid));
        let roots: std::collections::BTreeSet<&Cid> = roots.collect();
        let expires = |claim: &Claim| {
            claim.created_ms < since_ms && claim.expires_ms.is_some_and(|end_ms| end_ms <= at_ms)
        };
        roots.into_iter().flat_map(|cid| self.claims(cid)).filter(expires).count() as u64
    }

    pub(super) fn take_stamp(&mut self, stamped_ms: u64) {
        let is_in_flight = self.time().shift.as_ref().is_some_and(|shift| {
            self.clock_ms == shift.landed_ms() && stamped_ms.abs_diff(shift.until_ms) < IN_FLIGHT_MS
        });
        if self.is_standalone {
            self.clock_ms = stamped_ms;
        } else if !is_in_flight {
            self.clock_ms = self.clock_ms.max(stamped_ms);
        }
    }

    /// A command about a jump applies only to the jump that its author saw.
    pub(super) fn judge_jump(&self, seen_ms: i64) -> Result<(), Refusal> {
        if !self.level().has(Feature::GuardedTime) {
            return Err(out_of_bounds("a clock jump", "not every member supports them yet"));
        }
        if self.time().ahead_ms() == seen_ms { Ok(()) } else { Err(Refusal::StaleJump) }
    }

    pub(super) fn judge_confirmation(&self, ahead_ms: i64) -> Result<(), Refusal> {
        self.judge_jump(ahead_ms)?;
        if ahead_ms == 0 || self.time().shift.is_some() { Err(Refusal::StaleJump) } else { Ok(()) }
    }

    pub(super) fn note_jump(&mut self, ahead_ms: i64, out: &mut Vec<Change>) -> Executed {
        let time = self.time().clone();
        // What was recorded before a jump must be older than its beginning.
        self.clock_ms += u64::from(time.jump.is_none());
        let since_ms = time.jump.map_or(self.clock_ms, |jump| jump.since_ms);
        let jump = (ahead_ms != 0).then_some(Jump { since_ms, ahead_ms });
        // The skipped time may really have passed, so it counts against tokens, unlike against pins.
        // A clock that is less far ahead than before was corrected, and all that remains may be an outage.
        let counted_ms = if time.ahead_ms() < ahead_ms { time.ahead_ms() } else { 0 };
        let skipped_ms = u64::try_from(ahead_ms.saturating_sub(counted_ms)).unwrap_or(0);
        if jump.is_some() {
            for token in self.tokens.values_mut() {
                token.expires_ms = token.expires_ms.saturating_sub(skipped_ms);
            }
        }
        self.set(Setting::Time(Time { jump, ..time }), out)
    }

    pub(super) fn confirm_jump(&mut self, out: &mut Vec<Change>) -> Executed {
        let Time { jump, confirmations, .. } = *self.time();
        let jump = jump.ok_or(Refusal::StaleJump)?;
        let shift = Shift { jump, until_ms: self.clock_ms, after: None, pages: 0 };
        let clock_ms = shift.landed_ms();
        self.clock_ms = clock_ms;
        for token in self.tokens.values_mut() {
            token.expires_ms = shift.moved(token.expires_ms);
        }
        let right = |at_ms| if shift.covers(at_ms, clock_ms) { shift.moved(at_ms) } else { at_ms };
        self.tasks.move_times(self.moment(), right);
        let members: Vec<NodeId> = self.members.keys().copied().collect();
        for node in members {
            self.edit_member(node, out, |member| member.since_ms = right(member.since_ms))?;
        }
        if let Some(decisions) = self.decisions() {
            self.set(Setting::Decisions(decisions.with_times(right)), out)?;
        }
        if let Some(mut restored) = self.restored().cloned() {
            restored.until_ms = shift.moved(restored.until_ms);
            self.set(Setting::Restored(restored), out)?;
        }
        let confirmations = confirmations.wrapping_add(1);
        self.set(Setting::Time(Time { jump: None, shift: Some(shift), confirmations }), out)
    }

    /// Applies a confirmed jump to the next page of roots.
    pub(super) fn shift_page(&mut self, shift: Shift, out: &mut Vec<Change>) -> Executed {
        let clock_ms = self.clock_ms;
        // Until a new stamp has come, `take_stamp` needs the shift to recognize the old ones.
        if clock_ms <= shift.landed_ms() {
            return self.done();
        }
        let page = self.pins_after(shift.after.as_ref()).take(limits::PAGE_MAX);
        let roots: Vec<Cid> = page.map(SharedPin::cid).collect();
        let is_covered = |claim: &Claim| shift.covers(claim.created_ms, clock_ms);
        for cid in &roots {
            if self.claims(cid).iter().any(is_covered) {
                self.edit_claims(cid, out, |claim| {
                    if is_covered(claim) {
                        claim.created_ms = shift.moved(claim.created_ms);
                        claim.expires_ms = claim.expires_ms.map(|at_ms| shift.moved(at_ms));
                    }
                });
            }
        }
        let after = roots.get(limits::PAGE_MAX - 1).cloned();
        let shift = after.is_some().then(|| Shift { after, pages: shift.pages + 1, ..shift });
        self.set(Setting::Time(Time { shift, ..self.time().clone() }), out)
    }

    /// The expiry of a claim that is renewed. A confirmation moves only claims that were created during the jump, so an
    /// older one gets the later of the two possible times now.
    pub(super) fn renewed_expiry(&self, old: &Claim, expires_ms: Option<u64>) -> Option<u64> {
        let jump = self.time().jump.filter(|jump| old.created_ms < jump.since_ms);
        let ahead_ms = jump.map_or(0, |jump| u64::try_from(jump.ahead_ms).unwrap_or(0));
        expires_ms.map(|at_ms| at_ms.saturating_add(ahead_ms))
    }
}
