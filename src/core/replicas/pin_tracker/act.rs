//! Acting on the difference between desired and actual.

use super::queues::{Line, Queue, Queues};
use super::together::Kind;
use super::{Config, Desire, Effect, Entry, Held, Local, PinTracker, SLICE, Want};
use crate::id::{Cid, NodeId};
use crate::pin::ReplicaState;

/// What a block is thought to have whose size is not known.
const SIZE_BYTES_GUESS: u64 = 64 * 1024;
/// Members that are asked for blocks before all others.
const SOURCES_MAX: usize = 16;
/// A first search goes before the retries that have waited less than this.
const FIRST_SEARCH_LEAD_MS: u64 = 3_600_000;

impl PinTracker {
    pub(super) fn reconcile(&mut self, now_ms: u64, cid: &Cid, out: &mut Vec<Effect>) {
        let Self { config, entries, queues, timeline, has_view, .. } = self;
        let Some(entry) = entries.get_mut(cid) else { return };
        entry.is_dirty = false;
        if let Some(due_ms) = entry.due_ms.take() {
            timeline.remove(&(due_ms, cid.clone()));
        }
        let mut due_ms = act(config, queues, now_ms, cid, entry, out)
            .or_else(|| has_view.then(|| void_if_unused(config, now_ms, cid, entry, out))?);
        match entry.news() {
            Some(report) => {
                if entry.report_ms <= now_ms {
                    let is_first = entry.report_ms == 0;
                    let again_ms = if is_first { config.repeat_first_ms } else { config.repeat_ms };
                    entry.report_ms = now_ms.saturating_add(again_ms).max(1);
                    out.push(match is_first {
                        true => Effect::Report(report),
                        false => Effect::Repeat(report),
                    });
                }
                due_ms = Some(due_ms.map_or(entry.report_ms, |at_ms| at_ms.min(entry.report_ms)));
            }
            None => entry.report_ms = 0,
        }
        if let Some(due_ms) = due_ms {
            timeline.insert((due_ms, cid.clone()));
        }
        entry.due_ms = due_ms;
        if !matches!(entry.want, Want::Held(_)) && entry.local == Local::Absent {
            entries.remove(cid);
        }
    }

    pub(super) fn take_due(&mut self, now_ms: u64) -> Vec<Cid> {
        let due = self.timeline.iter().take_while(|(at_ms, _)| *at_ms <= now_ms);
        due.take(SLICE).map(|(_, cid)| cid.clone()).collect()
    }

    /// Takes places from fetches that have had their turn while others wait. They go on later where they
    /// stopped, in the slow queue, and it does not count as a failure.
    pub(super) fn pass_turns(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        for (queue, turn_ms) in self.turns() {
            let free = self.places(queue).saturating_sub(self.queues.fetching(queue));
            let ready = self.queues.ready(queue, now_ms, self.places(queue));
            let waiting = ready.saturating_sub(free);
            for cid in self.queues.overdue(queue, now_ms, turn_ms, waiting) {
                self.requeue(&cid, queue, (Queue::Slow, now_ms), out);
            }
            while let Some((_, cid)) = self.next_eviction(queue).filter(|(at, _)| *at <= now_ms) {
                let rank = match self.entries.get(&cid).filter(|entry| entry.failures == 0) {
                    Some(entry) if entry.is_awaited => 0,
                    Some(_) => now_ms.saturating_sub(FIRST_SEARCH_LEAD_MS).max(1),
                    None => now_ms,
                };
                self.requeue(&cid, queue, (Queue::Search, rank), out);
            }
        }
    }

    fn requeue(
        &mut self,
        cid: &Cid,
        from: Queue,
        (to, at_ms): (Queue, u64),
        out: &mut Vec<Effect>,
    ) {
        self.queues.leave(cid, from);
        let Some(entry) = self.entries.get_mut(cid) else { return };
        let Local::Fetching { attempt, sources_grew, .. } = entry.local else { return };
        out.push(Effect::Cancel { cid: cid.clone(), attempt });
        let to = if to == Queue::Search && sources_grew { from } else { to };
        entry.local = Local::Queued(self.queues.enqueue(cid, Line::Place(to), at_ms));
    }

    /// When which stalled fetch has to leave a queue. Long searches are few, because they share DHT lookups with reads.
    fn next_eviction(&self, queue: Queue) -> Option<(u64, Cid)> {
        if queue == Queue::Search || self.queues.stalled(queue) <= self.places(queue) {
            return None;
        }
        let (since_ms, cid) = self.queues.longest_stalled(queue)?;
        Some((since_ms.saturating_add(self.config.stalled_turn_ms), cid.clone()))
    }

    pub(super) fn start_fetches(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        for queue in Queue::ALL {
            while self.queues.fetching(queue) < self.places(queue) {
                let Some(cid) = self.queues.pop_next(queue, now_ms) else { break };
                let Some(entry) = self.entries.get_mut(&cid) else { continue };
                let Want::Held(desire) = &entry.want else {
                    // Released a moment ago; reconciling it finds it out of the queue.
                    entry.local = Local::Absent;
                    entry.touch(&cid, &mut self.dirty);
                    continue;
                };
                self.last_attempt += 1;
                let attempt = self.last_attempt;
                entry.local = Local::Fetching { attempt, queue, sources_grew: false };
                entry.is_direct = desire.is_direct();
                let Desire { granted, has_copy: is_further, .. } = *desire;
                let sources = desire.sources.clone();
                self.queues.enter(&cid, queue, now_ms);
                out.push(Effect::Fetch { cid, attempt, granted, sources, is_further });
            }
        }
    }

    /// Fetches single blocks, many at a time.
    pub(super) fn fetch_blocks(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        for kind in Kind::ALL {
            let places = if kind == Kind::Retry { 1 } else { self.config.together.max(1) };
            while self.queues.together.under_way(kind) < places {
                let Self { entries, queues, dirty, .. } = self;
                let size_bytes = |cid: &Cid| match entries.get(cid).map(|entry| &entry.want) {
                    Some(Want::Held(desire)) => desire.size_bytes.unwrap_or(SIZE_BYTES_GUESS),
                    _ => 0,
                };
                let Some(mut blocks) = queues.together.next(now_ms, kind, size_bytes) else {
                    break;
                };
                self.last_attempt += 1;
                let (attempt, mut sources, mut is_further) = (self.last_attempt, Vec::new(), true);
                blocks.retain(|cid| {
                    let Some(entry) = entries.get_mut(cid) else { return false };
                    let Want::Held(desire) = &entry.want else {
                        // Released a moment ago.
                        entry.local = Local::Absent;
                        entry.touch(cid, dirty);
                        return false;
                    };
                    is_further &= desire.has_copy;
                    let more = desire.sources.iter().filter(|node| !sources.contains(*node));
                    let more: Vec<NodeId> = more.copied().collect();
                    sources.extend(more.into_iter().take(SOURCES_MAX - sources.len()));
                    // Also if the pin became recursive while it was queued.
                    entry.is_direct = !cid.is_raw();
                    entry.local = Local::Together { attempt, sources_grew: false };
                    true
                });
                if !blocks.is_empty() {
                    queues.together.begin(attempt, kind, blocks.clone());
                    out.push(Effect::FetchBlocks { attempt, blocks, sources, is_further });
                }
            }
        }
    }

    fn turns(&self) -> [(Queue, u64); 4] {
        Queue::ALL.map(|queue| match queue {
            Queue::Awaited | Queue::Fast | Queue::Search => (queue, self.config.fast_turn_ms),
            Queue::Slow => (queue, self.config.slow_turn_ms),
        })
    }

    fn places(&self, queue: Queue) -> usize {
        match queue {
            Queue::Awaited => self.config.awaited.max(1),
            Queue::Fast => self.config.fast.max(1),
            Queue::Slow => self.config.slow.max(1),
            Queue::Search => {
                let slots = self.config.search.max(1);
                slots.min((2 * slots).saturating_sub(self.queues.stalled(queue)))
            }
        }
    }

    pub(super) fn next_wake_ms(&self, now_ms: u64) -> Option<u64> {
        if !self.dirty.is_empty() {
            return Some(now_ms);
        }
        let timeline = self.timeline.first().map(|(at_ms, _)| *at_ms);
        let queues = self
            .turns()
            .into_iter()
            .filter_map(|(queue, turn_ms)| self.queues.next_ms(queue, self.places(queue), turn_ms));
        let retries = self.queues.together.next_retry_ms();
        let evictions = Queue::ALL.into_iter().filter_map(|it| Some(self.next_eviction(it)?.0));
        let times = timeline.into_iter().chain(queues).chain(retries).chain(evictions);
        times.min().map(|at_ms| at_ms.max(now_ms))
    }
}

/// Moves one entry on; returns when an unanswered intent is repeated.
#[expect(clippy::too_many_lines, reason = "one table of transitions, whose order matters")]
fn act(
    config: &Config,
    queues: &mut Queues,
    now_ms: u64,
    cid: &Cid,
    entry: &mut Entry,
    out: &mut Vec<Effect>,
) -> Option<u64> {
    let again_ms = now_ms.saturating_add(config.repeat_ms);
    let line = entry.line(config);
    let has_ended = matches!(entry.want, Want::Released | Want::Unneeded);
    match (&entry.want, &mut entry.local) {
        (Want::Held(desire), Local::Absent) => {
            entry.local = match &desire.committed {
                // It gave up on this very assignment, perhaps in an earlier run.
                ReplicaState::Failed { reason } => {
                    Local::GivenUp { reason: reason.as_str().into() }
                }
                _ => Local::Queued(queues.enqueue(cid, line, now_ms)),
            };
            None
        }
        // Whatever was committed of a copy that was here says nothing of the next one.
        (Want::Held(_), Local::Undone) => {
            entry.local = Local::Queued(queues.enqueue(cid, line, now_ms));
            None
        }
        (_, Local::Queued(place)) if has_ended => {
            queues.dequeue(cid, place);
            entry.local = Local::Absent;
            None
        }
        (_, Local::Fetching { attempt, queue, .. }) if has_ended => {
            queues.leave(cid, *queue);
            out.push(Effect::Cancel { cid: cid.clone(), attempt: *attempt });
            entry.local = Local::Absent;
            None
        }
        // Those that are fetched with it go on.
        (_, Local::GivenUp { .. } | Local::Undone | Local::Together { .. }) if has_ended => {
            entry.local = Local::Absent;
            None
        }
        (_, Local::Complete) if has_ended => {
            out.push(Effect::Forget { cid: cid.clone() });
            entry.local = Local::Forgetting { again_ms };
            Some(again_ms)
        }
        // The replica counts as durable meanwhile, so its record is replaced, and repeated as for a new assignment.
        (Want::Held(desire), Local::Complete)
            if desire.is_direct() && !entry.is_direct && desire.granted == entry.recorded =>
        {
            out.push(Effect::Record(Held { cid: cid.clone(), granted: desire.granted }));
            (entry.is_direct, entry.recorded, entry.record_ms) =
                (true, desire.granted.saturating_sub(1), again_ms);
            Some(again_ms)
        }
        // The pin changed between direct and recursive, so the copy is made again.
        (Want::Held(desire), Local::Complete) if desire.is_direct() != entry.is_direct => {
            out.push(Effect::Forget { cid: cid.clone() });
            entry.local = Local::Forgetting { again_ms };
            Some(again_ms)
        }
        (want, Local::Recording { again_ms: due_ms }) => {
            if *due_ms <= now_ms {
                let granted = match want {
                    Want::Held(desire) => desire.granted,
                    _ => entry.recorded.max(Held::ENDED),
                };
                out.push(Effect::Record(Held { cid: cid.clone(), granted }));
                *due_ms = again_ms;
            }
            Some(*due_ms)
        }
        (Want::Held(desire), Local::Complete) if desire.granted > entry.recorded => {
            if entry.record_ms <= now_ms {
                out.push(Effect::Record(Held { cid: cid.clone(), granted: desire.granted }));
                entry.record_ms = again_ms;
            }
            Some(entry.record_ms)
        }
        (_, Local::Forgetting { again_ms: due_ms }) => {
            if *due_ms <= now_ms {
                out.push(Effect::Forget { cid: cid.clone() });
                *due_ms = again_ms;
            }
            Some(*due_ms)
        }
        _ => None,
    }
}

/// Returns when a receipt is looked at again.
fn void_if_unused(
    config: &Config,
    now_ms: u64,
    cid: &Cid,
    entry: &mut Entry,
    out: &mut Vec<Effect>,
) -> Option<u64> {
    Held::pushed_after(entry.recorded)?;
    if entry.record_ms <= now_ms {
        out.extend((entry.record_ms > 0).then(|| Effect::Void { cid: cid.clone() }));
        entry.record_ms = now_ms.saturating_add(config.repeat_ms);
    }
    Some(entry.record_ms)
}
