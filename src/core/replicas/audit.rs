//! Whether members hold what they say they hold: whom the leader looks at next, and whose word no longer suffices.
//!
//! A holder says of a copy that it is durable, and others let go of theirs because of it. So now and then it is asked
//! for a block that only who has the copy can give. One that could not give it has no copy there; for a while its
//! word counts for nothing, and every copy that it reports is looked at before it is believed.

use std::collections::BTreeMap;

use crate::id::{Cid, NodeId};

/// How long a member's word alone counts for nothing after it was found untrue, in milliseconds.
const DISTRUST_MS: u64 = 3_600_000;
/// How long a member that is there may leave every look without an answer, in milliseconds: it may have much to do. Then
/// it counts as one that has nothing to show.
const SILENT_MS_MAX: u64 = 600_000;

/// What a look at a copy has found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Finding {
    /// Every block that was asked for came.
    Whole,
    /// This block, which belongs to the copy, did not, or came wrong.
    Lacks(Cid),
    /// It gave no answer that says anything of the copy.
    Silent,
}

/// What is known of one member.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Record {
    /// Copies that were not there.
    lacking: u64,
    last: Option<Untrue>,
    /// Since when no look was answered.
    silent_since_ms: Option<u64>,
}

/// A copy that was said to be durable and was not there.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Untrue {
    /// The pin.
    pub cid: Cid,
    /// When it was found, in milliseconds.
    pub at_ms: u64,
}

/// A member whose word does not suffice, for people.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Distrusted {
    /// The member.
    pub node: NodeId,
    /// Copies that were not there, since this leader leads.
    pub lacking: u64,
    /// The last one.
    pub last: Untrue,
}

/// The leader's memory of its looks.
#[derive(Clone, Debug, Default)]
pub struct Audits {
    members: BTreeMap<NodeId, Record>,
    last_asked: Option<NodeId>,
}

impl Audits {
    /// Takes in what a look has found; whether the copy counts as none from now on.
    pub fn found(&mut self, now_ms: u64, node: NodeId, cid: &Cid, finding: &Finding) -> bool {
        let record = self.members.entry(node).or_default();
        let fails = match finding {
            Finding::Whole => false,
            Finding::Lacks(_) => true,
            Finding::Silent => {
                let since_ms = *record.silent_since_ms.get_or_insert(now_ms);
                now_ms.saturating_sub(since_ms) >= SILENT_MS_MAX
            }
        };
        if *finding != Finding::Silent {
            record.silent_since_ms = None;
        }
        if fails {
            record.lacking += 1;
            record.last = Some(Untrue { cid: cid.clone(), at_ms: now_ms });
        }
        fails
    }

    /// Whether a member's word suffices.
    pub fn trusts(&self, now_ms: u64, node: NodeId) -> bool {
        self.members.get(&node).is_none_or(|record| !record.is_distrusted(now_ms))
    }

    /// Whose word does not suffice.
    pub fn distrusted(&self, now_ms: u64) -> impl Iterator<Item = Distrusted> {
        let members = self.members.iter().filter(move |(_, record)| record.is_distrusted(now_ms));
        members.filter_map(|(node, record)| {
            let last = record.last.clone()?;
            Some(Distrusted { node: *node, lacking: record.lacking, last })
        })
    }

    /// Whom to look at next: each of the `holders` in its turn.
    pub fn next(&mut self, holders: impl Iterator<Item = NodeId>) -> Option<NodeId> {
        let (mut first, mut behind) = (None, None);
        for node in holders {
            if first.is_none_or(|first| node < first) {
                first = Some(node);
            }
            if self.last_asked.is_some_and(|last| node > last)
                && behind.is_none_or(|behind| node < behind)
            {
                behind = Some(node);
            }
        }
        self.last_asked = behind.or(first);
        self.last_asked
    }
}

impl Record {
    fn is_distrusted(&self, now_ms: u64) -> bool {
        self.last.as_ref().is_some_and(|last| now_ms < last.at_ms.saturating_add(DISTRUST_MS))
    }
}

#[cfg(test)]
mod tests;
