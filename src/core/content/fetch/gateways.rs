//! Which gateway to ask, and which to leave alone for a while.
//!
//! Gateways are servers outside the cluster that give blocks to anybody. Nothing they send is believed before it is checked,
//! so all that is decided here is whom to ask, and when. A failure for one CID says nothing about others, and only bytes
//! that fail their hash get a gateway banned.

use super::Asked;

#[cfg(test)]
mod tests;

/// The shortest pause; each failure in a row doubles it.
const PAUSE_MIN_MS: u64 = 1_000;
/// The longest, unless the gateway asks for more.
const PAUSE_MAX_MS: u64 = 30_000;
/// The ban for wrong bytes, and the most that a gateway can ask for.
const BAN_MS: u64 = 3_600_000;
/// How long one question waits for gateways that limit their rate.
const WAIT_MAX_MS: u64 = 30_000;

/// What became of a request to a gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Answer {
    /// It gave what it was asked for, or a useful part.
    Gave,
    /// It does not have it, which is no fault.
    Without,
    /// The request failed.
    Failed(Fault),
}

/// How a request failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It timed out, was refused or broke off. Gateways do that for content that they can't find.
    Request,
    /// There is no connection, or what answers is not a gateway.
    Down,
    /// It limits its rate.
    Busy {
        /// How long it says to wait.
        retry_after_ms: Option<u64>,
    },
    /// It sent bytes that fail their hash.
    Wrong,
}

#[derive(Clone, Copy, Debug, Default)]
struct Standing {
    /// Failed requests in a row. They decide the order.
    failures: u32,
    /// Pauses in a row. They decide the next one's length.
    pauses: u32,
    pause: Option<Pause>,
}

/// A time in which a gateway is not asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Pause {
    /// The failure that caused it.
    pub fault: Fault,
    /// When it began.
    pub since_ms: u64,
    /// When it ends.
    pub until_ms: u64,
}

/// How the gateways have behaved, in their configured order.
#[derive(Clone, Debug)]
pub struct GatewayLedger {
    standings: Vec<Standing>,
}

/// One question, put to one gateway after the other until it is answered.
#[derive(Clone, Debug)]
pub struct Round {
    asked: Vec<usize>,
    without: u32,
    began_ms: u64,
    /// When the request under way was sent.
    sent_ms: u64,
}

impl Round {
    /// A question that nobody has been asked yet.
    #[must_use]
    pub fn new(now_ms: u64) -> Self {
        Self { asked: Vec::new(), without: 0, began_ms: now_ms, sent_ms: now_ms }
    }
}

/// What a question does next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// It is put to the gateway at this position.
    Ask(usize),
    /// It waits for a gateway that limits its rate.
    Wait {
        /// For how long.
        ms: u64,
    },
    /// Nobody is left.
    GiveUp,
}

impl GatewayLedger {
    /// So many gateways, of which nothing is known.
    #[must_use]
    pub fn new(count: usize) -> Self {
        Self { standings: vec![Standing::default(); count] }
    }

    /// Of the gateways that are not paused, the one with the fewest failures is next, and of equal ones the first.
    #[must_use]
    pub fn next(&self, now_ms: u64, round: &mut Round) -> Next {
        round.sent_ms = now_ms;
        let left = (0..self.standings.len()).filter(|at| !round.asked.contains(at));
        let usable = left.clone().filter(|at| self.pause(now_ms, *at).is_none());
        if let Some(at) = usable.min_by_key(|at| self.standings[*at].failures) {
            return Next::Ask(at);
        }
        let pauses = left.filter_map(|at| self.pause(now_ms, at));
        let ends = pauses.filter(|it| matches!(it.fault, Fault::Busy { .. })).map(|it| it.until_ms);
        match ends.min().filter(|until_ms| until_ms.saturating_sub(round.began_ms) <= WAIT_MAX_MS) {
            Some(until_ms) => Next::Wait { ms: until_ms - now_ms },
            None => Next::GiveUp,
        }
    }

    /// The pause that a gateway is in.
    #[must_use]
    pub fn pause(&self, now_ms: u64, at: usize) -> Option<Pause> {
        self.standings.get(at)?.pause.filter(|pause| pause.until_ms > now_ms)
    }

    /// A gateway has answered a question, or has not.
    pub fn answered(&mut self, now_ms: u64, round: &mut Round, at: usize, answer: Answer) {
        let may_wait = now_ms.saturating_sub(round.began_ms) < WAIT_MAX_MS;
        if !(may_wait && matches!(answer, Answer::Failed(Fault::Busy { .. }))) {
            round.asked.push(at);
        }
        round.without += u32::from(answer == Answer::Without);
        let Some(standing) = self.standings.get_mut(at) else { return };
        // Requests that were under way together count once, and none of them ends the pause that another has caused.
        let is_news = standing.pause.is_none_or(|pause| round.sent_ms > pause.since_ms);
        let Answer::Failed(fault) = answer else {
            if is_news {
                (standing.failures, standing.pauses) = (0, 0);
            }
            return;
        };
        standing.failures = standing.failures.saturating_add(is_news.into());
        let doubled = PAUSE_MIN_MS.saturating_mul(2_u64.saturating_pow(standing.pauses));
        let pause_ms = match fault {
            Fault::Request => return,
            Fault::Wrong => BAN_MS,
            Fault::Busy { retry_after_ms: Some(told_ms) } => told_ms.clamp(PAUSE_MIN_MS, BAN_MS),
            Fault::Down | Fault::Busy { .. } if is_news => doubled.min(PAUSE_MAX_MS),
            Fault::Down | Fault::Busy { .. } => PAUSE_MIN_MS,
        };
        standing.pauses = standing.pauses.saturating_add(is_news.into());
        let until_ms = now_ms.saturating_add(pause_ms);
        if standing.pause.is_none_or(|pause| pause.until_ms < until_ms) {
            standing.pause = Some(Pause { fault, since_ms: now_ms, until_ms });
        }
    }

    /// What became of a question that nobody answered. Those that are paused may have it too.
    #[must_use]
    pub fn asked(&self, round: &Round) -> Asked {
        let all = u32::try_from(self.standings.len()).unwrap_or(u32::MAX);
        Asked { without: round.without, silent: all.saturating_sub(round.without) }
    }
}
