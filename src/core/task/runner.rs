//! A worker's side of its leases: when jobs start, when they must stop, and when to check in.
//!
//! A job starts only on the answer to the check-in that accepted it, and so after that is committed. Its lease lasts
//! from when the last answered check-in was *sent*, so it ends here before the leader gives the item to another.

use std::collections::{BTreeMap, BTreeSet};

use super::LeaseId;
use super::messages::{Batch, Ending, Notice, Orders, Progress, Reports, RunnerId, Work};
use crate::limits;

/// Longest time between two check-ins while there are leases.
pub(super) const CHECK_IN_MS: u64 = 1_000;
/// Pause after a check-in without an answer, and after an ending that was gossiped.
const REPEAT_MS: u64 = 100;
/// Gossip reaches many; endings that follow each other sooner than this go to the leader alone.
const GOSSIP_PAUSE_MS: u64 = 1_000;

/// What happens to a runner.
#[derive(Debug)]
pub enum Input {
    /// A leader has news, or wants to hear of this runner.
    Notice(Notice),
    /// The answer to the check-in, if there was one.
    Answer(Option<Orders>),
    /// A job has begun to store its result.
    Publishing(LeaseId),
    /// A job is over.
    Ended(LeaseId, Box<Ending>),
    /// Jobs of a batch have got this far. It may repeat what was said before.
    Batch(Vec<(LeaseId, Progress)>),
    /// [`Runner::due_ms`] has come.
    Tick,
}

/// What a runner wants done.
#[derive(PartialEq, Eq, Debug)]
pub enum Effect {
    /// Check in, and bring the answer.
    CheckIn(Reports),
    /// Publish an ending.
    Gossip(Reports),
    /// Start a job that may go on until then.
    Start(Box<Work>, u64),
    /// The same for a batch.
    StartBatch(Box<Batch>, u64),
    /// A job may go on until then.
    Renew(LeaseId, u64),
    /// Stop a job, and say when it is over.
    Stop(LeaseId),
}

struct Held {
    progress: Progress,
    /// While its job runs and is not being stopped.
    term: Option<Term>,
}

#[derive(Clone, Copy)]
struct Term {
    lease_ms: u64,
    until_ms: u64,
}

/// The check-in that waits for its answer.
struct Sent {
    at_ms: u64,
    ended: BTreeSet<LeaseId>,
}

/// See the module. Its clock must go on while the process or the machine stands still.
pub struct Runner {
    id: RunnerId,
    held: BTreeMap<LeaseId, Held>,
    sent: Option<Sent>,
    check_in_ms: Option<u64>,
    gossip_from_ms: u64,
    /// Whether the last check-in had an answer.
    is_heard: bool,
}

impl Runner {
    /// One without leases.
    pub fn new(id: RunnerId) -> Self {
        Self {
            id,
            held: BTreeMap::new(),
            sent: None,
            check_in_ms: None,
            gossip_from_ms: 0,
            is_heard: true,
        }
    }

    /// When it wants a tick.
    pub fn due_ms(&self) -> Option<u64> {
        match self.sent {
            None => self.check_in_ms,
            Some(_) => self.held.values().filter_map(|held| Some(held.term?.until_ms)).min(),
        }
    }

    /// Takes one input.
    pub fn step(&mut self, now_ms: u64, input: Input, out: &mut Vec<Effect>) {
        match input {
            // Jobs tend to end together, and the next tick reports them together.
            Input::Ended(lease, ending) => return self.end(now_ms, lease, ending, out),
            Input::Publishing(lease) => self.advance(now_ms, lease, Progress::Publishing),
            Input::Batch(leases) => {
                leases
                    .into_iter()
                    .for_each(|(lease, progress)| self.advance(now_ms, lease, progress));
            }
            Input::Notice(notice) => {
                self.take_notice(notice, out);
                self.check_in_by(now_ms);
            }
            Input::Answer(orders) => self.take_answer(now_ms, orders, out),
            Input::Tick => self.stop_lapsed(now_ms, out),
        }
        if self.sent.is_none() && self.check_in_ms.take_if(|at_ms| *at_ms <= now_ms).is_some() {
            let mut leases: Vec<_> =
                self.held.iter().map(|(lease, held)| (*lease, held.progress.clone())).collect();
            // One that asks for no work travels with the heartbeats, and renews leases however busy the way is.
            leases.retain(|(_, progress)| self.is_heard || *progress != Progress::Accepted);
            let ended = leases.iter().filter(|(_, progress)| progress.is_final());
            self.sent = Some(Sent { at_ms: now_ms, ended: ended.map(|(id, _)| *id).collect() });
            out.push(Effect::CheckIn(Reports { runner: self.id, leases }));
        }
    }

    fn check_in_by(&mut self, at_ms: u64) {
        self.check_in_ms = Some(self.check_in_ms.map_or(at_ms, |due_ms| due_ms.min(at_ms)));
    }

    fn advance(&mut self, now_ms: u64, lease: LeaseId, progress: Progress) {
        let is_news = |held: &&mut Held| match held.progress {
            Progress::Running => true,
            Progress::Publishing => progress.is_final(),
            _ => false,
        };
        if let Some(held) = self.held.get_mut(&lease).filter(is_news) {
            held.term.take_if(|_| progress.is_final());
            held.progress = progress.bounded();
            self.check_in_by(now_ms);
        }
    }

    /// Whether a lease is waiting for its work, and so starts now.
    fn start(&mut self, now_ms: u64, lease: LeaseId, term: Term) -> bool {
        let held = self.held.get_mut(&lease).filter(|_| now_ms < term.until_ms);
        let Some(held) = held.filter(|held| held.progress == Progress::Accepted) else {
            return false;
        };
        *held = Held { progress: Progress::Running, term: Some(term) };
        true
    }

    fn end(&mut self, now_ms: u64, lease: LeaseId, ending: Box<Ending>, out: &mut Vec<Effect>) {
        let progress = Progress::Ended(ending).bounded();
        let is_quiet = now_ms >= self.gossip_from_ms;
        self.gossip_from_ms = now_ms + GOSSIP_PAUSE_MS;
        if is_quiet {
            let leases = vec![(lease, progress.clone())];
            out.push(Effect::Gossip(Reports { runner: self.id, leases }));
        }
        self.check_in_by(if is_quiet { now_ms + REPEAT_MS } else { now_ms });
        self.held.insert(lease, Held { progress, term: None });
    }

    fn take_notice(&mut self, notice: Notice, out: &mut Vec<Effect>) {
        for lease in notice.cancels {
            let Some(held) = self.held.get_mut(&lease) else { continue };
            if held.term.take().is_some() {
                out.push(Effect::Stop(lease));
            } else if held.progress == Progress::Accepted {
                held.progress = Progress::Ended(Box::new(Ending::lost("it was not started")));
            }
        }
        for lease in notice.offers {
            if self.held.len() < limits::LEASE_REPORTS_MAX {
                self.held.entry(lease).or_insert(Held { progress: Progress::Accepted, term: None });
            }
        }
    }

    fn take_answer(&mut self, now_ms: u64, orders: Option<Orders>, out: &mut Vec<Effect>) {
        let Some(sent) = self.sent.take() else { return };
        self.is_heard = orders.is_some();
        // First, so that nothing is renewed that may have been given to another meanwhile.
        self.stop_lapsed(now_ms, out);
        let Some(Orders { work, notice, batches }) = orders else {
            self.check_in_ms = (!self.held.is_empty()).then_some(now_ms + REPEAT_MS);
            return;
        };
        self.held.retain(|lease, _| !sent.ended.contains(lease));
        self.take_notice(notice, out);
        for (lease, held) in &mut self.held {
            if let Some(term) = &mut held.term {
                term.until_ms = sent.at_ms + term.lease_ms;
                out.push(Effect::Renew(*lease, term.until_ms));
            }
        }
        let term_of = |work: &Work| {
            let lease_ms = work.spec.timeouts.lease_ms;
            Term { lease_ms, until_ms: sent.at_ms.saturating_add(lease_ms) }
        };
        for work in work {
            let term = term_of(&work);
            if self.start(now_ms, work.lease, term) {
                out.push(Effect::Start(Box::new(work), term.until_ms));
            }
        }
        for mut batch in batches {
            let term = term_of(&batch.work);
            batch.leases.retain(|lease| self.start(now_ms, *lease, term));
            if !batch.leases.is_empty() {
                out.push(Effect::StartBatch(Box::new(batch), term.until_ms));
            }
        }
        let pause_ms = |held: &Held| match (&held.progress, held.term) {
            (Progress::Accepted, _) => 0,
            (_, Some(term)) => CHECK_IN_MS.min(term.lease_ms / 4),
            (_, None) => REPEAT_MS,
        };
        if let Some(pause_ms) = self.held.values().map(pause_ms).min() {
            self.check_in_by(sent.at_ms + pause_ms);
        }
    }

    fn stop_lapsed(&mut self, now_ms: u64, out: &mut Vec<Effect>) {
        for (lease, held) in &mut self.held {
            if held.term.take_if(|term| term.until_ms <= now_ms).is_some() {
                out.push(Effect::Stop(*lease));
            }
        }
    }
}
