//! Who has a block, and whom to ask next.
//!
//! Whoever lacks blocks asks by this one machine: readers, and holders that make a copy, also in place of a damaged one.
//! For the block that is wanted first it goes through three stages:
//!
//! 1. **Sources**: members that are recorded as holders of the root, or that said that they have a block. The least busy
//!    one is asked, and whoever does not have a block is not asked for it again.
//! 2. **All other members**, at once, whether they have it: first those that may well have it and answer soon, of them
//!    those that are connected, then leechers, whoever is away, and whoever did not answer before. The first yes makes a
//!    source.
//! 3. **Gateways**, see [`gateways`].
//!
//! A member that gives no answer is asked after the others for a while, by every fetch of its node ([`crate::content::silence`]), and is
//! out of this fetch after some questions in a row. One that sends a wrong block is out of it at once, but not longer: it is
//! one of us whose disk has decayed, and which finds and heals that.
//!
//! [`crate::replicas::audit`] is no fetch: it asks the member whose copy it looks at, and nobody instead.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::id::{NodeId, ParsedCid};
use crate::member::{Member, Role};

pub mod gateways;
pub mod holders;
mod messages;
#[cfg(test)]
mod tests;

pub use messages::{
    Asked, Asks, Config, FOUND_BYTES_MAX, Facts, Given, Kind, Next, Question, TOLD_MS,
};

/// Questions in a row that a member may leave without an answer. One that was restarted is silent to the first, which waits
/// on the dead connection; that may break only under the second.
const TRIES_MAX: u32 = 3;
/// How long a member may take to say whether it has a block, in milliseconds; twice as long if it was silent before.
const HAVE_MS: u64 = 2_000;

/// A member that was named as a holder, or was asked.
#[derive(Clone, Debug)]
struct Source {
    /// Its place among all: those named first are the best.
    rank: usize,
    /// Whether it should have what is below the root: it is recorded as a holder, or said that it has a block of it.
    holds: bool,
    /// Whether its last question was answered: then nothing else that is known of it matters.
    answers: bool,
    /// Questions for blocks that are under way.
    busy: usize,
    /// Questions in a row without an answer.
    failures: u32,
    /// It has sent a wrong block.
    is_wrong: bool,
}

/// One fetch; see the module.
#[derive(Clone, Debug)]
pub struct Fetch {
    config: Config,
    me: Option<NodeId>,
    sources: BTreeMap<NodeId, Source>,
    /// Blocks that are not asked for yet, the most urgent first.
    wanted: VecDeque<ParsedCid>,
    /// Who does not have which block.
    absent: BTreeSet<(ParsedCid, NodeId)>,
    /// Questions for blocks that are under way.
    blocks_pending: usize,
    /// Questions whether a member has a block that are under way.
    haves_pending: usize,
    /// Gateways were asked for the first block, and did not have it.
    is_nowhere: bool,
    /// How many of the first blocks had no source a moment ago. Whoever goes without hundreds of blocks, one after the
    /// other, would otherwise look at all of them again for each.
    sourceless: usize,
    /// How many blocks an answer probably has room for.
    fitting: usize,
}

impl Fetch {
    /// A fetch for the node `me` from the holders of a root, best first.
    #[must_use]
    pub fn new(config: Config, me: Option<NodeId>, holders: &[NodeId]) -> Self {
        let mut fetch = Self {
            config,
            me,
            sources: BTreeMap::new(),
            wanted: VecDeque::new(),
            absent: BTreeSet::new(),
            blocks_pending: 0,
            haves_pending: 0,
            is_nowhere: false,
            sourceless: 0,
            fitting: config.blocks_max,
        };
        for node in holders.iter().filter(|node| Some(**node) != me) {
            fetch.source(*node).holds = true;
        }
        fetch
    }

    /// Blocks are wanted, after those that are wanted already.
    pub fn want(&mut self, blocks: impl IntoIterator<Item = ParsedCid>) {
        self.wanted.extend(blocks);
    }

    /// Blocks that are not asked for.
    pub fn wanted(&self) -> impl Iterator<Item = &ParsedCid> {
        self.wanted.iter()
    }

    /// How many more blocks should be wanted, so that no question has to wait for them; 0: there are enough.
    #[must_use]
    pub fn room(&self) -> usize {
        let enough = self.config.questions_max * self.config.blocks_max;
        if self.wanted.len() < enough { enough } else { 0 }
    }

    /// Whether every wanted block is asked for.
    #[must_use]
    pub fn is_idle(&self) -> bool {
        self.wanted.is_empty()
    }

    /// What to do next; to be called again until it says to wait.
    pub fn next(&mut self, facts: &Facts<'_>) -> Next {
        let sourceless = std::mem::take(&mut self.sourceless);
        let Some(first) = self.wanted.front().copied() else { return Next::Wait };
        if self.blocks_pending >= self.config.questions_max {
            return Next::Wait;
        }
        let mut next = self.wanted.iter().take(self.config.haves_max).skip(sourceless);
        if let Some(node) = next.find_map(|block| self.source_of(block, facts)) {
            return Next::Ask(vec![self.ask_for_blocks(node, facts)]);
        }
        if self.haves_pending > 0 {
            return Next::Wait;
        }
        let others = self.who_may_have(&first, facts);
        if !others.is_empty() {
            self.haves_pending = others.len();
            let blocks = self.wanted.iter().take(self.config.haves_max).copied();
            let blocks: Vec<ParsedCid> = blocks.collect();
            let ask = |node| self.question(node, Kind::Have, blocks.clone(), facts);
            return Next::Ask(others.into_iter().map(ask).collect());
        }
        // What is under way is taken in before anything slower, or the end.
        if self.blocks_pending > 0 {
            return Next::Wait;
        }
        if facts.has_gateways && !self.is_nowhere {
            let blocks = self.wanted.iter().take(self.config.outside_max);
            return Next::Outside(blocks.copied().collect());
        }
        Next::Nobody { block: first, members: self.asked_for(&first) }
    }

    /// A member gave what it has of the blocks that it was asked for.
    pub fn gave(&mut self, node: NodeId, given: Given) {
        let Given { came, lacking, has_wrong, left } = given;
        self.fitting =
            if left.is_empty() { self.fitting.saturating_add(came) } else { came + lacking.len() };
        self.blocks_pending -= 1;
        let source = self.source(node);
        source.busy -= 1;
        source.is_wrong |= has_wrong;
        source.answers = true;
        if came > 0 {
            source.failures = 0;
        }
        self.absent.extend(lacking.iter().map(|block| (*block, node)));
        self.want_first(left);
        self.want_first(lacking);
    }

    /// A member said of each block that it was asked after whether it has it.
    pub fn said(&mut self, question: &Question, has: &[bool]) {
        self.haves_pending -= 1;
        if has.contains(&true) {
            let source = self.source(question.node);
            (source.holds, source.answers) = (true, true);
        }
        let lacking = question.blocks.iter().zip(has).filter(|(_, has)| !**has);
        self.absent.extend(lacking.map(|(block, _)| (*block, question.node)));
    }

    /// The first block is not wanted any more, since nobody has it: the answer to [`Next::Nobody`].
    pub fn go_without(&mut self) {
        self.sourceless = self.wanted.len().min(self.config.haves_max).saturating_sub(1);
        self.wanted.pop_front();
        self.is_nowhere = false;
    }

    /// A member gave no answer, or none that is of use.
    pub fn unanswered(&mut self, question: Question) {
        let source = self.source(question.node);
        source.failures = source.failures.max(question.failures + 1);
        source.answers = false;
        match question.kind {
            Kind::Have => self.haves_pending -= 1,
            Kind::Blocks => {
                source.busy -= 1;
                self.blocks_pending -= 1;
                self.want_first(question.blocks);
            }
        }
    }

    /// Gateways were asked; `has_first` if they had the first block. Then what is wanted has to be said anew, since more may
    /// have come with it, and the members are asked for it as if for the first time.
    pub fn asked_outside(&mut self, has_first: bool) {
        self.is_nowhere = !has_first;
        if has_first {
            self.wanted.clear();
            self.absent.clear();
            self.sources.values_mut().for_each(|source| source.failures = 0);
        }
    }

    fn source(&mut self, node: NodeId) -> &mut Source {
        let rank = self.sources.len();
        self.sources.entry(node).or_insert(Source {
            rank,
            holds: false,
            answers: false,
            busy: 0,
            failures: 0,
            is_wrong: false,
        })
    }

    /// In their order, before all others.
    fn want_first(&mut self, blocks: Vec<ParsedCid>) {
        for block in blocks.into_iter().rev() {
            self.wanted.push_front(block);
        }
    }

    /// The least busy source that can be asked for a block, of equal ones the first one named.
    fn source_of(&self, block: &ParsedCid, facts: &Facts<'_>) -> Option<NodeId> {
        let may_have = |(node, source): &(&NodeId, &Source)| {
            source.holds
                && (source.answers || facts.is_responsive(**node))
                && !source.is_out(true)
                && !self.absent.contains(&(*block, **node))
        };
        let sources = self.sources.iter().filter(may_have);
        let best = sources.min_by_key(|(_, source)| (source.busy, source.failures, source.rank));
        best.map(|(node, _)| *node)
    }

    /// Whom to ask whether it has a block: the likely ones, or else everybody who has not said no.
    fn who_may_have(&self, block: &ParsedCid, facts: &Facts<'_>) -> Vec<NodeId> {
        let may_have = |member: &&Member| {
            let source = self.sources.get(&member.id);
            (self.config.asks == Asks::Everybody
                || self.config.asks == Asks::Holders && source.is_some())
                && Some(member.id) != self.me
                && source.is_none_or(|source| !source.is_out(facts.is_there(member.id)))
                && !self.absent.contains(&(*block, member.id))
        };
        let others: Vec<&Member> = facts.members.values().filter(may_have).collect();
        // Leechers hold nothing for others.
        let is_likely = |member: &&&Member| {
            member.spec.role != Role::Leecher
                && facts.is_responsive(member.id)
                && self.sources.get(&member.id).is_none_or(|source| source.failures == 0)
        };
        let ids = |members: Vec<&Member>| members.into_iter().map(|member| member.id).collect();
        let likely: Vec<&Member> =
            others.iter().copied().filter(|member| is_likely(&member)).collect();
        if likely.is_empty() {
            return ids(others);
        }
        // Whoever has very many members need not be dialled by all of them for what a neighbour has.
        let near = likely.iter().copied().filter(|member| (facts.is_connected)(member.id));
        let near: Vec<&Member> = near.collect();
        ids(if near.is_empty() { likely } else { near })
    }

    /// The next blocks for a source, as far as it may have them: ever fewer if it gave no answer in time.
    fn ask_for_blocks(&mut self, node: NodeId, facts: &Facts<'_>) -> Question {
        let failures = self.sources.get(&node).map_or(0, |source| source.failures);
        // A question that took all large blocks would leave none for the other connections.
        let share = self.wanted.len().div_ceil(self.config.questions_max - self.blocks_pending);
        let share = share.max(self.config.share_min).min(self.fitting);
        let blocks_max = (self.config.blocks_max >> (4 * failures).min(16)).min(share).max(1);
        let (mut blocks, mut others) = (Vec::new(), Vec::new());
        while blocks.len() < blocks_max
            && others.len() < self.config.blocks_max
            && let Some(block) = self.wanted.pop_front()
        {
            let is_absent = self.absent.contains(&(block, node));
            if is_absent { others.push(block) } else { blocks.push(block) }
        }
        self.want_first(others);
        self.blocks_pending += 1;
        self.source(node).busy += 1;
        self.question(node, Kind::Blocks, blocks, facts)
    }

    fn question(
        &self,
        node: NodeId,
        kind: Kind,
        blocks: Vec<ParsedCid>,
        facts: &Facts<'_>,
    ) -> Question {
        let failures = self.sources.get(&node).map_or(0, |source| source.failures);
        let times_silent = facts.silences.times(facts.now_ms, node);
        let answer_ms = match kind {
            Kind::Blocks => self.config.answer_ms,
            Kind::Have if times_silent > 0 => 2 * HAVE_MS,
            Kind::Have => HAVE_MS,
        };
        Question { node, kind, blocks, answer_ms, times_silent, failures }
    }

    fn asked_for(&self, block: &ParsedCid) -> Asked {
        let lacks = |node: &NodeId| self.absent.contains(&(*block, *node));
        let of_block = (*block, NodeId(0))..=(*block, NodeId(u64::MAX));
        let silent = self.sources.iter().filter(|(node, s)| s.failures > 0 && !lacks(node));
        Asked { without: self.absent.range(of_block).count() as u32, silent: silent.count() as u32 }
    }
}

impl Source {
    /// Whether it is not asked any more. Who is away is asked once: it may be back.
    fn is_out(&self, is_there: bool) -> bool {
        self.is_wrong || self.failures >= if is_there { TRIES_MAX } else { 1 }
    }
}
