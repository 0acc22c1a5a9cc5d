//! Taking inputs in: what changes, and which entries have to be looked at.

use std::collections::BTreeSet;
use std::sync::Arc;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::Rng;

use super::{Came, Config, Desire, Entry, FailureClass, Held, Input, Local, PinTracker, Want};
use crate::id::{Cid, NodeId};
use crate::pin::ReplicaState;

impl PinTracker {
    pub(super) fn take(&mut self, now_ms: u64, input: Input) {
        match input {
            Input::Restored { complete } => self.restore(complete),
            Input::RestoredDirect(cid) => self.advance(&cid, |entry| entry.is_direct = true),
            Input::View { index, desires } => self.take_view(now_ms, index, desires),
            Input::Desired(desire) => self.desire(now_ms, desire),
            Input::NotDesired { index, cid } => self.release(index, &cid),
            Input::Unneeded { index, cid, relies_on_others } => {
                self.release_unneeded(index, &cid, relies_on_others)
            }
            Input::Awaited { cid, by } => self.prefer(now_ms, &cid, by),
            Input::Stalled { cid, attempt, is_stalled } => {
                if let Some(entry) = self.entries.get(&cid)
                    && let Local::Fetching { attempt: current, queue, .. } = entry.local
                    && current == attempt
                {
                    self.queues.set_stalled(&cid, queue, is_stalled, now_ms);
                }
            }
            Input::FetchDone { cid, attempt } => self.finish_fetch(&cid, attempt),
            Input::Pushed { cid, after } => {
                let new = Entry::new(Want::Unknown, Local::Recording { again_ms: 0 });
                let new = Entry { recorded: Held::receipt(after), is_awaited: true, ..new };
                self.entries.of(&cid, || new).touch(&cid, &mut self.dirty);
            }
            Input::Came(came) => self.take_blocks(now_ms, &came),
            Input::FetchFailed { cid, attempt, reason, class } => {
                self.fail(now_ms, &cid, attempt, reason, class);
            }
            Input::Recorded(Held { cid, granted }) => self.advance(&cid, |entry| {
                if matches!(entry.local, Local::Recording { .. }) {
                    entry.local = Local::Complete;
                }
                if entry.local == Local::Complete && Held::pushed_after(granted).is_none() {
                    entry.recorded =
                        Held::pushed_after(entry.recorded).unwrap_or(entry.recorded).max(granted);
                    entry.record_ms = 0;
                }
            }),
            Input::RecordFailed(cid) => self.advance(&cid, |entry| entry.has_record_failed = true),
            Input::Forgotten { cid } => self.advance(&cid, |entry| {
                if matches!(entry.local, Local::Forgetting { .. }) {
                    let is_wanted = matches!(entry.want, Want::Held(_));
                    entry.local = if is_wanted { Local::Undone } else { Local::Absent };
                    entry.recorded = 0;
                }
            }),
            Input::Damaged { cid } => self.advance(&cid, |entry| {
                if entry.local == Local::Complete {
                    entry.local = Local::Forgetting { again_ms: 0 };
                    entry.report_ms = 0;
                }
            }),
            Input::Tick => {}
        }
    }

    fn restore(&mut self, complete: Vec<Held>) {
        self.restored = true;
        for Held { cid, granted } in complete {
            let entry = self.entries.of(&cid, || Entry::new(Want::Unknown, Local::Absent));
            entry.local = Local::Complete;
            entry.recorded = granted;
            // The view that follows says it again.
            if Held::pushed_after(granted).is_some() {
                entry.want = Want::Unknown;
            }
        }
        for (cid, entry) in self.entries.sorted() {
            entry.touch(cid, &mut self.dirty);
        }
    }

    fn take_view(&mut self, now_ms: u64, index: u64, desires: Vec<Desire>) {
        self.has_view = true;
        let named: BTreeSet<&Cid> = desires.iter().map(|desire| &desire.cid).collect();
        let entries = self.entries.sorted().into_iter();
        let unnamed = entries.map(|(cid, _)| cid).filter(|cid| !named.contains(cid));
        let unnamed: Vec<Cid> = unnamed.cloned().collect();
        unnamed.iter().for_each(|cid| self.release(index, cid));
        desires.into_iter().for_each(|desire| self.desire(now_ms, desire));
    }

    fn desire(&mut self, now_ms: u64, desire: Desire) {
        let cid = desire.cid.clone();
        let entry = self.entries.of(&cid, || Entry::new(Want::Released, Local::Absent));
        match Held::pushed_after(entry.recorded) {
            // That assignment had ended before the push.
            Some(after) if desire.granted <= after => return,
            // The receipt was committed, and its record stands for the assignment.
            Some(_) if desire.committed == ReplicaState::Pinned => entry.recorded = desire.granted,
            Some(after) => entry.recorded = after,
            None => {}
        }
        let (anew, grew) = match &entry.want {
            Want::Held(old) if desire.granted < old.granted => return,
            Want::Held(old) if desire.granted == old.granted => {
                (false, desire.sources.iter().any(|node| !old.sources.contains(node)))
            }
            _ => (true, true),
        };
        if anew {
            (entry.alone, entry.failures) = (false, 0);
            entry.report_ms = 0;
            entry.record_ms = 0;
            if matches!(entry.local, Local::GivenUp { .. }) {
                entry.local = Local::Absent;
            }
        }
        match &mut entry.local {
            Local::Queued(place) if grew && place.is_search() => {
                self.queues.dequeue(&cid, place);
                entry.local = Local::Undone;
            }
            // Whoever has a new source need not wait for its next attempt.
            Local::Queued(place) if grew => self.queues.hurry(&cid, place, now_ms),
            Local::Fetching { sources_grew, .. } | Local::Together { sources_grew, .. } => {
                *sources_grew |= grew;
            }
            _ => {}
        }
        entry.want = Want::Held(desire);
        entry.touch(&cid, &mut self.dirty);
    }

    /// Whether the copy of a root that is here, or is being fetched, leaves out what the root links to.
    pub fn is_direct(&self, cid: &Cid) -> bool {
        self.entries.get(cid).is_some_and(|entry| entry.is_direct)
    }

    /// Whether a root is asked for or held here: whatever happens to another is none of its business.
    pub fn is_tracking(&self, cid: &Cid) -> bool {
        self.entries.contains(cid)
    }

    /// Whether the blocks of a root that is being forgotten may be deleted without asking a master.
    pub fn is_unneeded(&self, cid: &Cid) -> bool {
        self.entries.get(cid).is_some_and(|entry| entry.want == Want::Unneeded)
    }

    /// The log index that a root was pushed after, while it is kept only for its receipt.
    pub fn pushed_after(&self, cid: &Cid) -> Option<u64> {
        Held::pushed_after(self.entries.get(cid)?.recorded)
    }

    /// Whether the records have been read, and a root is neither held nor desired.
    pub fn is_unknown(&self, cid: &Cid) -> bool {
        self.restored && !self.is_tracking(cid)
    }

    fn release(&mut self, index: u64, cid: &Cid) {
        self.advance(cid, |entry| {
            let is_old = index < entry.recorded;
            entry.want = if is_old { Want::Unknown } else { Want::Released };
        });
    }

    /// The leader audits the other replicas only before it removes one that it takes for complete.
    fn release_unneeded(&mut self, index: u64, cid: &Cid, relies_on_others: bool) {
        self.advance(cid, |entry| {
            entry.want = match &entry.want {
                _ if index < entry.recorded => Want::Unknown,
                Want::Held(desire) if desire.committed == ReplicaState::Pinned => Want::Unneeded,
                Want::Held(_) | Want::Unknown | Want::Released if relies_on_others => {
                    Want::Released
                }
                _ => Want::Unneeded,
            };
        });
    }

    /// No backoff is shortened: what could not be had is not there any sooner for being asked for.
    fn prefer(&mut self, now_ms: u64, cid: &Cid, by: NodeId) {
        let may_hurry = |entry: &&mut Entry| match &entry.local {
            Local::Queued(place) if place.is_search() => place.ready_ms <= now_ms,
            _ => entry.failures == 0,
        };
        let Some(entry) = self.entries.get_mut(cid).filter(may_hurry) else { return };
        if !std::mem::replace(&mut entry.is_awaited, true) && entry.is_dirty {
            self.dirty.push_front(cid.clone());
        }
        let is_due =
            matches!(&entry.want, Want::Held(desire) if desire.committed == ReplicaState::Assigned);
        match &mut entry.local {
            // It has come with a bulk, and was not looked at yet.
            Local::Absent | Local::Undone if is_due && self.restored => {
                entry.local = Local::Queued(self.queues.enqueue_awaited(cid, by));
            }
            Local::Queued(place) => self.queues.prefer(cid, place, by),
            // Some of those that it is fetched with may take long.
            Local::Together { .. } => {
                entry.local = Local::Queued(self.queues.enqueue_awaited(cid, by));
            }
            _ => {}
        }
    }

    fn advance(&mut self, cid: &Cid, change: impl FnOnce(&mut Entry)) {
        if let Some(entry) = self.entries.get_mut(cid) {
            change(entry);
            entry.touch(cid, &mut self.dirty);
        }
    }

    /// The fetch of a root has ended; whether a source came meanwhile. `None` if it was cancelled or replaced.
    fn end_fetch(&mut self, cid: &Cid, attempt: u64) -> Option<bool> {
        match self.entries.get(cid)?.local {
            Local::Fetching { attempt: current, queue, sources_grew } if current == attempt => {
                self.queues.leave(cid, queue);
                Some(sources_grew)
            }
            Local::Together { attempt: current, sources_grew } if current == attempt => {
                Some(sources_grew)
            }
            _ => None,
        }
    }

    fn finish_fetch(&mut self, cid: &Cid, attempt: u64) {
        if self.end_fetch(cid, attempt).is_some() {
            self.advance(cid, |entry| {
                entry.local = Local::Recording { again_ms: 0 };
                entry.has_record_failed = false;
            });
        }
    }

    /// What there was no time for waits for the next turn. Of the rest that did not come, and is not known to be nowhere,
    /// each is fetched by itself.
    fn take_blocks(&mut self, now_ms: u64, came: &Came) {
        let attempt = came.attempt;
        for cid in self.queues.together.end(attempt) {
            if came.blocks.contains(&cid) {
                self.finish_fetch(&cid, attempt);
            } else if came.nowhere.contains(&cid) {
                self.fail(now_ms, &cid, attempt, Arc::clone(&came.reason), FailureClass::NotFound);
            } else if self.end_fetch(&cid, attempt).is_some() {
                self.advance(&cid, |entry| {
                    entry.alone = !came.left.contains(&cid);
                    entry.local = Local::Undone;
                });
            }
        }
    }

    fn fail(
        &mut self,
        now_ms: u64,
        cid: &Cid,
        attempt: u64,
        reason: Arc<str>,
        class: FailureClass,
    ) {
        let Some(sources_grew) = self.end_fetch(cid, attempt) else { return };
        let Self { entries, queues, random, config, dirty, .. } = self;
        let Some(entry) = entries.get_mut(cid) else { return };
        entry.failures = entry.failures.saturating_add(1);
        let lasting = matches!(class, FailureClass::Full | FailureClass::Permanent);
        entry.local = if lasting || entry.failures >= config.attempts {
            Local::GivenUp { reason }
        } else {
            let wait_ms =
                if sources_grew { 0 } else { back_off_ms(config, random, entry.failures) };
            Local::Queued(queues.enqueue(cid, entry.line(config), now_ms.saturating_add(wait_ms)))
        };
        entry.touch(cid, dirty);
    }
}

/// Doubling wait with jitter: between half of it and all of it.
fn back_off_ms(config: &Config, random: &mut ChaCha8Rng, failures: u32) -> u64 {
    let doublings = failures.saturating_sub(1).min(20);
    let wait_ms = config.retry_ms.saturating_mul(1 << doublings).min(config.retry_ms_max);
    let half_ms = wait_ms / 2;
    wait_ms - half_ms + random.next_u64() % (half_ms + 1)
}
