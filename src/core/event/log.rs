//! The latest events, in memory. Pins and tasks have their own limits, so they cannot push out other events.

use std::borrow::Cow;
use std::collections::VecDeque;

use super::{Event, EventId, EventKind, EventPage};
use crate::access::Visibility;
use crate::claim::Owner;

/// Events of pins that are kept.
pub const PIN_EVENTS_MAX: usize = 10_000;
/// Events of tasks that are kept, and likewise all other events together.
pub const EVENTS_MAX: usize = 2_000;

/// The number of a leader's election within its first entry. It is reserved, so that the numbers of the entry's other
/// events do not depend on it.
const ELECTION: u32 = 1;

/// Whose pin or task an event is about; empty if everybody may see it.
pub type Owners = Cow<'static, [Owner]>;

/// Which events to read.
#[derive(Clone, Copy, Debug)]
pub struct Selection<'a> {
    /// The first events after this position; with `None`, the latest ones.
    pub after: Option<EventId>,
    /// Only these kinds.
    pub kinds: &'a [EventKind],
    /// Only the pins and tasks of these owners.
    pub visibility: Visibility,
    /// At most this many.
    pub limit: usize,
}

#[derive(Clone, Debug)]
struct Entry {
    id: EventId,
    owners: Owners,
    event: Event,
}

#[derive(Clone, Debug, Default)]
struct Ring {
    entries: VecDeque<Entry>,
    /// Every event after this position is in `entries`.
    complete_after: EventId,
}

/// The latest events of one master.
#[derive(Clone, Debug, Default)]
pub struct EventLog {
    rings: [Ring; 3],
    last: EventId,
}

/// The ring that keeps a kind, and its limit.
fn ring_of(kind: EventKind) -> (usize, usize) {
    match kind {
        EventKind::Pin => (0, PIN_EVENTS_MAX),
        EventKind::Task => (1, EVENTS_MAX),
        _ => (2, EVENTS_MAX),
    }
}

impl EventLog {
    /// A log that knows nothing up to a position, as after loading a checkpoint.
    pub fn starting_after(position: EventId) -> Self {
        let ring = |_| Ring { entries: VecDeque::new(), complete_after: position };
        Self { rings: std::array::from_fn(ring), last: position }
    }

    /// The position of the newest event.
    pub fn last(&self) -> EventId {
        self.last
    }

    /// Appends an event of a log entry. An election comes before the other events of its entry.
    pub fn push(&mut self, epoch: u64, index: u64, mut event: Event, owners: Owners) {
        let number = match event.kind {
            EventKind::Leader => ELECTION,
            _ if (epoch, index) == (self.last.epoch, self.last.index) => {
                self.last.number.max(ELECTION).saturating_add(1)
            }
            _ => ELECTION + 1,
        };
        self.last = EventId { epoch, index, number };
        event.id = Some(self.last);
        let (at, limit) = ring_of(event.kind);
        let ring = &mut self.rings[at];
        if ring.entries.len() == limit
            && let Some(dropped) = ring.entries.pop_front()
        {
            ring.complete_after = dropped.id;
        }
        ring.entries.push_back(Entry { id: self.last, owners, event });
    }

    /// The selected events up to `head`, the position of the state that this log belongs to.
    pub fn page(&self, selection: &Selection<'_>, head: EventId) -> EventPage {
        let Selection { after, kinds, visibility, limit } = *selection;
        let is_wanted = |entry: &&Entry| {
            entry.id <= head
                && kinds.contains(&entry.event.kind)
                && (entry.owners.is_empty() || entry.owners.iter().any(|it| visibility.shows(*it)))
        };
        let (mut found, mut missed) = (Vec::<&Entry>::new(), false);
        for (at, ring) in self.rings.iter().enumerate() {
            if !kinds.iter().any(|kind| ring_of(*kind).0 == at) {
                continue;
            }
            match after {
                Some(after) => {
                    missed |= after < ring.complete_after;
                    let from = ring.entries.partition_point(|entry| entry.id <= after);
                    found.extend(ring.entries.range(from..).filter(is_wanted).take(limit));
                }
                None => found.extend(ring.entries.iter().rev().filter(is_wanted).take(limit)),
            }
        }
        found.sort_unstable_by_key(|entry| entry.id);
        let (shown, next) = match after {
            Some(after) if found.len() >= limit => {
                (&found[..limit], found[..limit].last().map_or(after, |entry| entry.id))
            }
            Some(after) => (&found[..], head.max(after)),
            None => (&found[found.len().saturating_sub(limit)..], head),
        };
        EventPage { items: shown.iter().map(|entry| entry.event.clone()).collect(), next, missed }
    }
}
