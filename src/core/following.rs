//! Pins that follow a name: which versions a follow claims, and when it releases them.
//!
//! [`Versions`] is stored before it is acted on, and lists every root that the follow may have a claim on. Each
//! [`Step`] can be repeated, so whoever reads the stored value after a crash continues correctly. The caller takes one
//! step of a follow at a time. [`row`] is the stored form.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::claim::{Claim, Owner, Source};
use crate::id::{Cid, NodeId};
use crate::state::ClusterState;

pub mod row;
#[cfg(test)]
mod tests;

/// The state of a follow's claim on one root.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Replication {
    /// There is no claim.
    Absent,
    /// It has fewer durable replicas than its minimum.
    Incomplete,
    /// It has at least its minimum.
    Complete,
}

impl Replication {
    /// For the follow's claim with this name. Other claims on the root do not change what it needs.
    pub fn of(state: &ClusterState, cid: &Cid, name: &str) -> Self {
        let Some(pin) = state.pins().get(cid) else { return Self::Absent };
        let pin = pin.read();
        let claims = state.claims_called(&pin, |it| it == name);
        let is_own = |it: &&Claim| (it.owner, it.source) == (Owner::Cluster, Source::Follow);
        let Some(claim) = claims.iter().find(is_own) else {
            return Self::Absent;
        };
        let counts = |node: &NodeId| {
            let member = state.members().get(node);
            member.is_some_and(|member| member.is_present() && claim.constraint.admits(member))
        };
        let durable = pin.pinned_on().filter(counts).count();
        if durable >= usize::from(claim.replicas_min) { Self::Complete } else { Self::Incomplete }
    }
}

/// Something to do for a follow, and then to report with [`Versions::done`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Step {
    /// Claim the root.
    Pin(Cid),
    /// Make the pending root, which is complete, the current one.
    Promote(Cid),
    /// Remove the follow's claim on the root, if there is one.
    Release(Cid),
    /// Give the root an ordinary pin.
    Keep(Cid),
}

/// The roots of one follow. None is in two fields.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, Default)]
#[serde(default)]
pub struct Versions {
    current: Option<Cid>,
    pending: Option<Cid>,
    releasing: BTreeSet<Cid>,
    keeping: Option<Cid>,
    ended: bool,
}

impl Versions {
    /// The latest version that was seen complete, or else the first one.
    pub fn current(&self) -> Option<&Cid> {
        self.current.as_ref()
    }

    /// The version that replaces the current one when it is complete.
    pub fn pending(&self) -> Option<&Cid> {
        self.pending.as_ref()
    }

    /// The version that becomes an ordinary pin.
    pub fn keeping(&self) -> Option<&Cid> {
        self.keeping.as_ref()
    }

    /// The result of the last resolution; `None` once the follow has ended.
    pub fn newest(&self) -> Option<&Cid> {
        self.pending().or(self.current())
    }

    /// Every root that the follow may have a claim on.
    pub fn roots(&self) -> Vec<Cid> {
        let needed = self.current.iter().chain(&self.pending).chain(&self.keeping);
        needed.chain(&self.releasing).cloned().collect()
    }

    /// Whether the path was unfollowed.
    pub fn is_ended(&self) -> bool {
        self.ended
    }

    /// Whether nothing is left to do, so that the row can be removed.
    pub fn is_finished(&self) -> bool {
        self.ended && self.keeping.is_none() && self.releasing.is_empty()
    }

    /// The path leads to `cid` now. `pending` is the state of the version that was pending until now.
    pub fn resolved(&mut self, cid: Cid, pending: Replication) {
        if self.ended || self.newest() == Some(&cid) {
            return;
        }
        // The first version may have replicas although it has too few, and then it is all there is.
        let is_only = self.current.is_none() && pending == Replication::Incomplete;
        if pending == Replication::Complete || is_only {
            self.promote();
        }
        self.releasing.extend(self.pending.take());
        self.releasing.remove(&cid);
        if self.current() != Some(&cid) {
            self.pending = Some(cid);
        }
    }

    /// The path was unfollowed. Repeating this without `keep` gives up a version that could not be kept.
    pub fn end(&mut self, keep: bool, pending: Replication) {
        if pending == Replication::Complete || self.current.is_none() {
            self.promote();
        }
        self.ended = true;
        self.releasing.extend(self.pending.take());
        let last = self.current.take().or(self.keeping.take());
        if keep {
            self.keeping = last;
        } else {
            self.releasing.extend(last);
        }
    }

    /// What can be done now, given the states of the current and the pending version. If one step fails, the next may
    /// be tried; after one succeeds, ask again.
    pub fn steps(&self, current: Replication, pending: Replication) -> Vec<Step> {
        let mut steps: Vec<Step> = self.keeping.iter().cloned().map(Step::Keep).collect();
        if pending == Replication::Complete {
            steps.extend(self.pending.clone().map(Step::Promote));
        }
        steps.extend(self.releasing.iter().cloned().map(Step::Release));
        // A user may have removed the claim.
        if current == Replication::Absent {
            steps.extend(self.current.clone().map(Step::Pin));
        }
        if pending == Replication::Absent {
            steps.extend(self.pending.clone().map(Step::Pin));
        }
        steps
    }

    /// One of [`Versions::steps`] has succeeded.
    pub fn done(&mut self, step: &Step) {
        match step {
            Step::Pin(_) => {}
            Step::Promote(_) => self.promote(),
            Step::Release(cid) => self.releasing.retain(|it| it != cid),
            Step::Keep(_) => self.releasing.extend(self.keeping.take()),
        }
    }

    fn promote(&mut self) {
        if let Some(cid) = self.pending.take() {
            self.releasing.extend(self.current.replace(cid));
        }
    }
}
