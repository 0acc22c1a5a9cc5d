//! Requests between their arrival and their outcome: many into one entry, each answered once.
//!
//! Members take turns, so that one that wants much delays itself. What the state can answer costs no place in the
//! log: it is answered once this node has proven that it still leads.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::{Command, Entry, Outcome, RequestId};
use ipfs_kit_core::content::shares::Shares;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits;
use tokio::sync::oneshot;

use super::ProposeError;

/// Proposals that may wait for their outcome.
const WAITING_MAX: u64 = 65_536;
/// Bytes of proposals that may wait to be proposed.
const QUEUED_BYTES_MAX: u64 = 64 << 20;
/// Bytes of commands that go into one entry, unless one alone has more. Nobody reads the state while an entry is applied,
/// and nobody is served while its changes are taken in, so it takes milliseconds; many entries are written at once.
const ENTRY_BYTES: usize = 64 * 1024;
/// Bytes of commands after which it is the next member's turn.
const TURN_BYTES: usize = 16 * 1024;

/// Entries that are kept until they come back committed; of more, the oldest are decoded like anybody's.
const SENT_MAX: usize = 64;

type Reply = oneshot::Sender<Result<Vec<Outcome>, ProposeError>>;

/// Requests between their arrival and their outcome.
pub struct Requests {
    /// What waits to be proposed, by the member for which it is.
    queued: BTreeMap<NodeId, VecDeque<Queued>>,
    /// Whose turn was the last.
    last_turn: NodeId,
    waiting: Shares<NodeId>,
    queued_bytes: Shares<NodeId>,
    groups: BTreeMap<u64, Group>,
    by_request: BTreeMap<RequestId, Vec<(u64, usize)>>,
    next_group: u64,
    /// Foreseen outcomes by the read that is to prove them.
    unproven: BTreeMap<u64, Vec<(RequestId, Outcome)>>,
    /// What was proposed here, as it was before it was encoded.
    sent: VecDeque<(Bytes, Entry)>,
}

struct Queued {
    commands: Vec<Command>,
    len_bytes: usize,
    reply: Reply,
}

/// The commands of one proposal.
struct Group {
    member: NodeId,
    outcomes: Vec<Option<Outcome>>,
    missing: usize,
    reply: Reply,
}

/// What becomes of some of what waited.
#[derive(Default)]
pub struct Taken {
    /// To be proposed; each command is registered for its outcome.
    pub entries: Vec<Bytes>,
    /// Outcomes that need no entry, true if this node leads still.
    pub foreseen: Vec<(RequestId, Outcome)>,
}

impl Default for Requests {
    fn default() -> Self {
        Self {
            queued: BTreeMap::new(),
            last_turn: NodeId(0),
            waiting: Shares::new(WAITING_MAX),
            queued_bytes: Shares::new(QUEUED_BYTES_MAX),
            groups: BTreeMap::new(),
            by_request: BTreeMap::new(),
            next_group: 0,
            unproven: BTreeMap::new(),
            sent: VecDeque::new(),
        }
    }
}

impl Requests {
    /// Takes a proposal for a member in, or answers at once why not.
    pub fn queue(&mut self, member: NodeId, commands: Vec<Command>, reply: Reply) {
        let len_bytes: usize = commands.iter().map(codec::sealed_len).sum();
        if len_bytes > limits::ENTRY_BYTES_MAX - 1024 {
            // Whoever asked may have given up.
            let _ = reply.send(Err(ProposeError::TooLarge { len_bytes }));
            return;
        }
        let has_place = self.waiting.take(member, 1);
        if has_place && self.queued_bytes.take(member, len_bytes as u64) {
            let queued = Queued { commands, len_bytes, reply };
            self.queued.entry(member).or_default().push_back(queued);
            return;
        }
        if has_place {
            self.waiting.give_back(member, 1);
        }
        let _ = reply.send(Err(ProposeError::Overloaded));
    }

    /// About `room_bytes` of what waits, the members in turn, as entries of many commands each.
    pub fn take(
        &mut self,
        stamped_ms: u64,
        room_bytes: usize,
        foresee: impl Fn(&Command) -> Option<Outcome>,
    ) -> Taken {
        let mut taken = Taken::default();
        let mut commands = Vec::new();
        let (mut size, mut total) = (0, 0);
        while total < room_bytes
            && let Some((member, next)) = self.next_turn()
        {
            for Queued { commands: mut next, len_bytes, reply } in next {
                total += len_bytes;
                self.register(member, &mut next, reply, &foresee, &mut taken.foreseen);
                let full = size + len_bytes > ENTRY_BYTES
                    || commands.len() + next.len() > limits::ENTRY_COMMANDS_MAX;
                if full && !commands.is_empty() {
                    let commands = std::mem::take(&mut commands);
                    taken.entries.push(self.seal(Entry { stamped_ms, commands }, size));
                    size = 0;
                }
                if !next.is_empty() {
                    commands.extend(next);
                    size += len_bytes;
                }
            }
        }
        if !commands.is_empty() {
            taken.entries.push(self.seal(Entry { stamped_ms, commands }, size));
        }
        taken
    }

    /// What the next member in turn may have proposed now.
    fn next_turn(&mut self) -> Option<(NodeId, Vec<Queued>)> {
        let after = (std::ops::Bound::Excluded(self.last_turn), std::ops::Bound::Unbounded);
        let next = self.queued.range(after).next().or_else(|| self.queued.first_key_value());
        let member = *next?.0;
        self.last_turn = member;
        let queue = self.queued.get_mut(&member)?;
        let (mut turn, mut size) = (Vec::new(), 0);
        while size < TURN_BYTES
            && let Some(queued) = queue.pop_front()
        {
            size += queued.len_bytes;
            turn.push(queued);
        }
        if queue.is_empty() {
            self.queued.remove(&member);
        }
        self.queued_bytes.give_back(member, size as u64);
        Some((member, turn))
    }

    /// Encodes an entry whose commands take so many bytes, and keeps it for when it comes back.
    fn seal(&mut self, entry: Entry, len_bytes: usize) -> Bytes {
        /// Beside the commands: the envelope, the stamp and their number.
        const HEAD_BYTES: usize = 32;
        let bytes = Bytes::from(codec::seal_sized(Kind::Entry, &entry, len_bytes + HEAD_BYTES));
        if self.sent.len() >= SENT_MAX {
            self.sent.pop_front();
        }
        self.sent.push_back((bytes.clone(), entry));
        bytes
    }

    /// What these committed bytes say, if they were proposed here: then they need not be decoded.
    pub fn came_back(&mut self, bytes: &[u8]) -> Option<Entry> {
        let at = self.sent.iter().position(|(sent, _)| sent == bytes)?;
        // Those in front were replaced by another leader's.
        self.sent.drain(..=at).next_back().map(|(_, entry)| entry)
    }

    /// Lets a proposal wait for its outcomes, and leaves of its commands those that have to be proposed.
    fn register(
        &mut self,
        member: NodeId,
        commands: &mut Vec<Command>,
        reply: Reply,
        foresee: impl Fn(&Command) -> Option<Outcome>,
        foreseen: &mut Vec<(RequestId, Outcome)>,
    ) {
        self.next_group += 1;
        let (group, count, mut at) = (self.next_group, commands.len(), 0);
        commands.retain(|command| {
            let waiting = self.by_request.entry(command.request).or_default();
            waiting.push((group, at));
            at += 1;
            // A repetition of what is under way has the outcome of that.
            if waiting.len() > 1 {
                return false;
            }
            let outcome = foresee(command);
            let is_open = outcome.is_none();
            foreseen.extend(outcome.map(|outcome| (command.request, outcome)));
            is_open
        });
        let outcomes = vec![None; count];
        self.groups.insert(group, Group { member, outcomes, missing: count, reply });
    }

    /// A command's outcome; the proposal whose last one it is gets its answer.
    pub fn settle(&mut self, request: RequestId, outcome: &Outcome) {
        let Some(waiting) = self.by_request.remove(&request) else { return };
        for (group, at) in waiting {
            let Some(entry) = self.groups.get_mut(&group) else { continue };
            if entry.outcomes[at].replace(outcome.clone()).is_none() {
                entry.missing -= 1;
            }
            if entry.missing == 0
                && let Some(done) = self.groups.remove(&group)
            {
                self.waiting.give_back(done.member, 1);
                let outcomes = done.outcomes.into_iter().flatten().collect();
                // Whoever asked may have given up.
                let _ = done.reply.send(Ok(outcomes));
            }
        }
    }

    /// Foreseen outcomes are true if this node leads after `read` has begun.
    pub fn prove(&mut self, read: u64, foreseen: Vec<(RequestId, Outcome)>) {
        self.unproven.insert(read, foreseen);
    }

    /// This node led after `read` had begun.
    pub fn proven(&mut self, read: u64) {
        for (request, outcome) in self.unproven.remove(&read).unwrap_or_default() {
            self.settle(request, &outcome);
        }
    }

    /// The leadership is gone: nobody here will learn what becomes of what was proposed.
    pub fn lose(&mut self, leader: Option<NodeId>) {
        let lost = std::mem::take(self);
        for (_, group) in lost.groups {
            // Whoever asked may have given up.
            let _ = group.reply.send(Err(ProposeError::Lost { leader }));
        }
        for queued in lost.queued.into_values().flatten() {
            let _ = queued.reply.send(Err(ProposeError::NotLeader { leader }));
        }
        // Numbers of groups are not used again.
        self.next_group = lost.next_group;
    }

    /// Whether something waits to be proposed.
    pub fn has_queued(&self) -> bool {
        !self.queued.is_empty()
    }
}

#[cfg(test)]
mod tests;
