//! What a member does that hears of a newer history of its cluster: one master was told to go on without the others.
//!
//! Who has only followed the masters goes over, and takes what it holds along. But the word of one master is no reason
//! to leave a leader that is there: somebody may have recovered a master that was merely cut off. A master never goes
//! over by itself, since its log may have what the new history lacks.

use crate::member::{RaftStanding, Role};

#[cfg(test)]
mod tests;

/// How long a master has to have run for the leader that it hears to be more than others who came back with it.
const SETTLED_MS: u64 = 60_000;

/// How long word of a newer history counts. Its master repeats it at every dial, unless it was stopped as a mistake.
const HEARD_MS_MAX: u64 = 20_000;

/// What a member knows when it hears of a newer history.
#[derive(Clone, Copy, Debug)]
pub struct Facts {
    /// Its role in its own history.
    pub role: Role,
    /// Its place in Raft there.
    pub raft: RaftStanding,
    /// How long ago a leader of its own history answered it last; `None`: not in this run.
    pub led_ms_ago: Option<u64>,
    /// How long ago it heard of the newer history last.
    pub heard_ms_ago: u64,
    /// How long it has been running.
    pub up_ms: u64,
    /// How long a session lives without an answer.
    pub lease_ms: u64,
}

/// What it does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Verdict {
    /// It stays where it is, and looks again when it hears of it again.
    Stay,
    /// It goes over to the newer history.
    Follow,
    /// It stops: somebody has to decide.
    Stop,
}

/// Judges it.
#[must_use]
pub fn judge(facts: &Facts) -> Verdict {
    let is_led = facts.led_ms_ago.unwrap_or(facts.up_ms) < facts.lease_ms;
    let is_master = facts.role == Role::Master || facts.raft != RaftStanding::None;
    match (is_master, is_led) {
        _ if facts.heard_ms_ago > HEARD_MS_MAX => Verdict::Stay,
        (true, true) if facts.up_ms >= SETTLED_MS => Verdict::Stay,
        (true, _) => Verdict::Stop,
        (false, true) => Verdict::Stay,
        (false, false) => Verdict::Follow,
    }
}
