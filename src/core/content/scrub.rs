//! When to check how much of what is stored.
//!
//! Blocks decay, and nobody notices before somebody reads them. So all of them are read again within a given time, in
//! rounds: from the oldest segment file to the newest one that there was as the round began. The pace follows from what
//! there is to read, spread over the time of a round, in small pieces with pauses: a round is never ahead of its time by
//! more than a piece, and what is behind, as after a long stop, is made up for no faster than the pauses allow.

use serde::{Deserialize, Serialize};

#[cfg(test)]
mod tests;

/// What is read at once, unless the interval needs more: 16 MiB/s at most, a tenth of a slow disk.
pub const PIECE_BYTES: u64 = 4 << 20;
const PIECE_BYTES_MAX: u64 = 256 << 20;
/// The shortest pause between two pieces.
pub const PAUSE_MS: u64 = 250;
/// The longest time between two looks at what there is.
const LOOK_MS: u64 = 3_600_000;
/// After a failure.
const RETRY_MS: u64 = 60_000;
/// How much time of checking a crash may cost.
const SAVE_MS: u64 = 300_000;

/// A place in the block store.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Place {
    /// Number of the segment file.
    pub segment: u32,
    /// Byte offset in it.
    pub offset: u64,
}

/// A segment file.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Segment {
    /// Its number; newer ones have larger ones.
    pub number: u32,
    /// Its length.
    pub bytes: u64,
}

/// What was found, all in all.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Findings {
    /// Blocks that are what they should be.
    pub blocks: u64,
    /// Their bytes.
    pub bytes: u64,
    /// Blocks that were damaged.
    pub damaged: u64,
}

/// A round that is not over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Round {
    /// When it began, in milliseconds since 1970.
    pub began_ms: u64,
    /// Where it goes on; `None`: everything was read, and the next round waits for its time.
    pub next: Option<Place>,
    /// The newest segment as it began, its last one.
    pub until: u32,
    /// What there was to read as it began.
    pub total_bytes: u64,
    /// So far.
    pub found: Findings,
}

/// A round that is over.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Finished {
    /// When, in milliseconds since 1970.
    pub at_ms: u64,
    /// All in all.
    pub found: Findings,
}

/// How far the rounds are: what a node remembers over restarts.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct Progress {
    /// The latest round.
    pub round: Option<Round>,
    /// The last one that came to its end.
    pub finished: Option<Finished>,
    /// How far the round is behind its schedule, if that is over an hour and over a tenth of the interval.
    #[serde(skip)]
    pub late_ms: Option<u64>,
}

/// What happens.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// It is time to look; these segments are there, the oldest first.
    Look(Vec<Segment>),
    /// What was asked for was checked.
    Checked {
        /// Where to go on; `None`: there is nothing behind it.
        next: Option<Place>,
        /// What was found.
        found: Findings,
    },
    /// It could not be checked.
    Failed,
}

/// What to do.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Check blocks from there on, about [`Scrub::piece_bytes`] of them.
    Check(Place),
    /// Remember the progress.
    Save,
    /// Look again then.
    WakeAt(u64),
}

/// Decides when to check how much. Times are milliseconds since 1970; clocks may be put right meanwhile.
#[derive(Clone, Debug)]
pub struct Scrub {
    /// How long a round may take; 0: there are none.
    every_ms: u64,
    progress: Progress,
    checking: bool,
    saved_ms: Option<u64>,
}

impl Round {
    /// How much of it is done, in percent.
    #[must_use]
    pub fn percent(&self, segments: &[Segment]) -> u8 {
        let ahead = self.next.map_or(0, |next| ahead_bytes(segments, next, self.until));
        let total = u128::from(self.total_bytes.max(ahead).max(1));
        ((total - u128::from(ahead)) * 100 / total) as u8
    }
}

impl Scrub {
    /// Goes on where the progress was.
    #[must_use]
    pub fn new(every_ms: u64, progress: Progress) -> Self {
        Self { every_ms, progress, checking: false, saved_ms: None }
    }

    /// How far it is.
    #[must_use]
    pub fn progress(&self) -> Progress {
        self.progress
    }

    /// Enough to keep the interval on a disk that is busy with it for three quarters of the time.
    #[must_use]
    pub fn piece_bytes(&self) -> u64 {
        let total_bytes = self.progress.round.map_or(0, |round| round.total_bytes);
        (total_bytes / self.every_ms.max(1))
            .saturating_mul(4 * PAUSE_MS)
            .clamp(PIECE_BYTES, PIECE_BYTES_MAX)
    }

    /// Takes what happened and says what to do.
    pub fn step(&mut self, now_ms: u64, input: Input, effects: &mut Vec<Effect>) {
        match input {
            Input::Look(_) if self.every_ms == 0 || self.checking => {}
            Input::Look(segments) => self.look(now_ms, &segments, effects),
            // Of an earlier life of whoever runs this.
            Input::Checked { .. } | Input::Failed if !self.checking => {}
            Input::Checked { next, found } => {
                self.checking = false;
                self.checked(now_ms, next, found, effects);
                effects.push(Effect::WakeAt(now_ms + PAUSE_MS));
            }
            Input::Failed => {
                self.checking = false;
                effects.push(Effect::WakeAt(now_ms + RETRY_MS));
            }
        }
    }

    fn look(&mut self, now_ms: u64, segments: &[Segment], effects: &mut Vec<Effect>) {
        let is_due = |round: &Round| {
            round.next.is_none() && now_ms >= round.began_ms.saturating_add(self.every_ms)
        };
        if self.progress.round.as_ref().is_none_or(is_due) {
            self.progress.round = begin(now_ms, segments);
        }
        let Some(round) = &mut self.progress.round else {
            effects.push(Effect::WakeAt(now_ms + LOOK_MS.min(self.every_ms)));
            return;
        };
        // The clock was put back.
        round.began_ms = round.began_ms.min(now_ms);
        let due_ms = match round.next {
            None => round.began_ms.saturating_add(self.every_ms),
            Some(next) => {
                let ahead = ahead_bytes(segments, next, round.until);
                let total = u128::from(round.total_bytes.max(ahead).max(1));
                let done = total - u128::from(ahead);
                // Less than `every_ms`, since it is a part of it.
                round.began_ms + (done * u128::from(self.every_ms) / total) as u64
            }
        };
        self.progress.late_ms =
            now_ms.checked_sub(due_ms).filter(|ms| *ms > LOOK_MS.max(self.every_ms / 10));
        match round.next {
            Some(next) if due_ms <= now_ms => {
                self.checking = true;
                effects.push(Effect::Check(next));
            }
            _ => effects.push(Effect::WakeAt(due_ms.clamp(now_ms + 1, now_ms + LOOK_MS))),
        }
    }

    fn checked(
        &mut self,
        now_ms: u64,
        next: Option<Place>,
        found: Findings,
        effects: &mut Vec<Effect>,
    ) {
        let Some(round) = &mut self.progress.round else { return };
        round.found.blocks += found.blocks;
        round.found.bytes += found.bytes;
        round.found.damaged += found.damaged;
        round.next = next.filter(|next| next.segment <= round.until);
        if round.next.is_none() {
            self.progress.finished = Some(Finished { at_ms: now_ms, found: round.found });
        }
        let is_saved = |saved_ms: u64| now_ms.abs_diff(saved_ms) < SAVE_MS;
        if round.next.is_none() || found.damaged > 0 || !self.saved_ms.is_some_and(is_saved) {
            self.saved_ms = Some(now_ms);
            effects.push(Effect::Save);
        }
    }
}

/// A round over everything that is there, if there is anything.
fn begin(now_ms: u64, segments: &[Segment]) -> Option<Round> {
    let next = Place { segment: segments.first()?.number, offset: 0 };
    let until = segments.last()?.number;
    let total_bytes = ahead_bytes(segments, next, until);
    let found = Findings::default();
    Some(Round { began_ms: now_ms, next: Some(next), until, total_bytes, found })
}

/// What there is to read from a place on.
fn ahead_bytes(segments: &[Segment], from: Place, until: u32) -> u64 {
    let ahead = segments.iter().filter(|segment| (from.segment..=until).contains(&segment.number));
    let bytes = ahead.map(|segment| match segment.number == from.segment {
        true => segment.bytes.saturating_sub(from.offset),
        false => segment.bytes,
    });
    bytes.sum()
}
