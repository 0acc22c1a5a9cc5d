//! What a fetch is told, and what it wants.

use std::collections::BTreeMap;

use crate::content::silence::Silences;
use crate::id::{NodeId, ParsedCid};
use crate::limits;
use crate::member::{Liveness, Member};

/// How long a node that has just joined may take to hear who is there, before it asks those that it knows, in
/// milliseconds.
pub const TOLD_MS: u64 = 5_000;

/// A source stops with this much for a reader, which cannot trust the sizes that links state.
pub const FOUND_BYTES_MAX: usize = 2 * limits::BLOCKS_ANSWER_BYTES_MAX;

/// What differs between those who fetch.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Config {
    /// Questions for blocks that are under way at once.
    pub questions_max: usize,
    /// Blocks in one question.
    pub blocks_max: usize,
    /// Fewer blocks are not spread over several questions, unless they are known to be large.
    pub share_min: usize,
    /// How long a member may take for an answer as long as it gives signs of life, in milliseconds.
    pub answer_ms: u64,
    /// Blocks that gateways are asked for together.
    pub outside_max: usize,
    /// Blocks after which members are asked at once whether they have them.
    pub haves_max: usize,
    pub asks: Asks,
}

/// The members that a fetch may ask.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Asks {
    Everybody,
    /// Those that were named.
    Holders,
    /// Of those, the ones that have not failed to respond a moment ago.
    ResponsiveHolders,
}

impl Config {
    /// For a reader that waits for the first block and will want the others. One that wants more at a time has several
    /// fetches side by side.
    pub const READ: Self = Self {
        questions_max: 1,
        blocks_max: limits::BLOCKS_PER_REQUEST_MAX,
        share_min: limits::BLOCKS_PER_REQUEST_MAX,
        answer_ms: 10_000,
        outside_max: usize::MAX,
        haves_max: 1,
        asks: Asks::Everybody,
    };

    /// For a reader that can do without: a gateway gets a request for each block, so it is asked for some only.
    pub const OPTIONAL: Self = Self { outside_max: 16, ..Self::READ };

    /// For the blocks of one part, which can be rebuilt sooner than a search would find them.
    pub const HOLDERS: Self = Self { asks: Asks::ResponsiveHolders, ..Self::READ };

    /// The same after that has failed, because a holder may just have returned.
    pub const ALL_HOLDERS: Self = Self { asks: Asks::Holders, ..Self::READ };
    /// For a copy of a whole DAG: as many questions as the line and the disk need to be busy all the time. Large blocks fill
    /// an answer long before there are so many, and the answers share the line, so each may take longer. A gateway gives
    /// everything below a block with it.
    pub const COPY: Self = Self {
        questions_max: 6,
        blocks_max: 256,
        share_min: 32,
        answer_ms: 20_000,
        outside_max: 1,
        haves_max: 1,
        asks: Asks::Everybody,
    };

    /// For copies of many single blocks, which may be anywhere.
    pub const BLOCKS: Self = Self { haves_max: 256, share_min: 256, ..Self::COPY };
}

/// What is known now.
#[derive(Clone, Copy)]
pub struct Facts<'a> {
    /// The time, in milliseconds since any moment.
    pub now_ms: u64,
    /// All members.
    pub members: &'a BTreeMap<NodeId, Member>,
    /// Whether this node has a connection to a member; looked at for few.
    pub is_connected: &'a dyn Fn(NodeId) -> bool,
    /// Those that gave this node no answer lately.
    pub silences: &'a Silences,
    /// Whether there are gateways.
    pub has_gateways: bool,
}

impl Facts<'_> {
    /// What a node without a cluster knows.
    #[cfg(test)]
    #[must_use]
    pub fn alone(has_gateways: bool) -> Self {
        static NOBODY: BTreeMap<NodeId, Member> = BTreeMap::new();
        static NEVER: Silences = Silences::new();
        Self {
            now_ms: 0,
            members: &NOBODY,
            is_connected: &|_| false,
            silences: &NEVER,
            has_gateways,
        }
    }

    /// Whether it makes sense to wait for a member. One that the leader has lost may still be connected to this node.
    pub(super) fn is_there(&self, node: NodeId) -> bool {
        let member = self.members.get(&node);
        member.is_some_and(|member| member.liveness != Liveness::Lost) || (self.is_connected)(node)
    }

    /// Whether a member will probably answer soon.
    pub(super) fn is_responsive(&self, node: NodeId) -> bool {
        self.is_there(node) && !self.silences.is_silent(self.now_ms, node)
    }
}

/// What to do next.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Next {
    /// Ask these. Each question ends with [`super::Fetch::gave`], [`super::Fetch::said`] or [`super::Fetch::unanswered`].
    Ask(Vec<Question>),
    /// Wait until a question ends; if none is under way, there is nothing that is wanted.
    Wait,
    /// No member has the first of these blocks: ask gateways for them, and tell [`super::Fetch::asked_outside`].
    Outside(Vec<ParsedCid>),
    /// Nobody is left who could be asked for a block.
    Nobody {
        /// The block.
        block: ParsedCid,
        /// What became of the question for it.
        members: Asked,
    },
}

/// Whom a question reached that brought nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Asked {
    /// Those that don't have it.
    pub without: u32,
    /// Those without a good answer. They may have it.
    pub silent: u32,
}

impl Asked {
    /// Everybody.
    #[must_use]
    pub fn total(self) -> u32 {
        self.without + self.silent
    }
}

/// What a member is asked.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Kind {
    /// To give blocks.
    Blocks,
    /// Whether it has a block.
    Have,
}

/// A question for one member.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Question {
    /// Whom to ask.
    pub node: NodeId,
    /// What it is asked.
    pub kind: Kind,
    /// Which blocks.
    pub blocks: Vec<ParsedCid>,
    /// How long to wait for the answer as long as there are signs of life, in milliseconds.
    pub answer_ms: u64,
    /// How often in a row it gave no answer: it gets more time for a sign of life.
    pub times_silent: u32,
    /// What `Source::failures` was: questions that fail together count once.
    pub(super) failures: u32,
}

/// What a member gave, every block checked.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Given {
    /// Blocks that came.
    pub came: usize,
    /// Blocks that it does not have, or not as they should be, in the order asked.
    pub lacking: Vec<ParsedCid>,
    /// Whether one of those came with wrong bytes.
    pub has_wrong: bool,
    /// Blocks that had no room in the answer, in the order asked.
    pub left: Vec<ParsedCid>,
}
