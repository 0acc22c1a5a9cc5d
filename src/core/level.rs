//! When the cluster version may be raised.

use std::collections::BTreeMap;

pub use ipfs_kit_model::level::*;

use crate::id::{Incarnation, NodeId};
use crate::member::{Liveness, Member, Role};

#[cfg(test)]
mod tests;

/// What the leader knows of the members' programs. A program can change with every start of a node, so each run is
/// asked once.
#[derive(Default, Debug)]
pub struct Census {
    runs: BTreeMap<NodeId, Run>,
}

#[derive(Debug)]
struct Run {
    incarnation: Incarnation,
    is_asked: bool,
    /// `None` inside: it runs one that can't say, from before there were levels.
    program: Option<Option<Program>>,
}

impl Census {
    /// A member is there; whether to ask what it runs.
    pub fn hear(&mut self, node: NodeId, incarnation: Incarnation) -> bool {
        let fresh = || Run { incarnation, is_asked: false, program: None };
        let run = self.runs.entry(node).or_insert_with(fresh);
        if run.incarnation != incarnation {
            *run = fresh();
        }
        run.program.is_none() && !std::mem::replace(&mut run.is_asked, true)
    }

    /// Its answer; `None` if it does not know the question.
    pub fn learn(&mut self, node: NodeId, incarnation: Incarnation, program: Option<Program>) {
        if let Some(run) = self.run(node, incarnation) {
            run.program = Some(program);
        }
    }

    /// It gave no answer, and is asked again when it is heard of next.
    pub fn miss(&mut self, node: NodeId, incarnation: Incarnation) {
        if let Some(run) = self.run(node, incarnation) {
            run.is_asked = false;
        }
    }

    /// It is no member any more.
    pub fn forget(&mut self, node: NodeId) {
        self.runs.remove(&node);
    }

    /// Whether a member is known to run a program that does not know the cluster's level.
    pub fn is_outdated(&self, node: NodeId, now: Level) -> bool {
        self.level(node).is_some_and(|known| known < now)
    }

    fn run(&mut self, node: NodeId, incarnation: Incarnation) -> Option<&mut Run> {
        self.runs.get_mut(&node).filter(|run| run.incarnation == incarnation)
    }

    /// What a member runs, as far as it has said so.
    pub fn program(&self, node: NodeId) -> Option<&Program> {
        self.runs.get(&node)?.program.as_ref()?.as_ref()
    }

    /// The highest level that a member knows, once it is known.
    pub fn level(&self, node: NodeId) -> Option<Level> {
        let program = self.runs.get(&node)?.program.as_ref()?;
        Some(program.as_ref().map_or(Level::FIRST, |program| program.level))
    }

    /// The level to commit now, if every member knows a higher one than the cluster is at. A leecher that is lost
    /// keeps nobody waiting; whoever else is gone for good has to be taken out first.
    pub fn next<'a>(
        &self,
        now: Level,
        members: impl IntoIterator<Item = &'a Member>,
    ) -> Option<Level> {
        let counts = |member: &&Member| {
            member.spec.role != Role::Leecher || member.liveness != Liveness::Lost
        };
        let mut all = Level::KNOWN;
        for member in members.into_iter().filter(counts) {
            all = all.min(self.level(member.id)?);
        }
        (all > now).then_some(all)
    }
}
