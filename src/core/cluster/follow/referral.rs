//! How a member finds the masters after those that it knows have become workers.
//!
//! It believes masters only, so it would not listen to the new ones. But it still believes the old ones, and they name
//! their successors.

use serde::{Deserialize, Serialize};

use super::View;
use crate::id::NodeId;
use crate::level::Feature;
use crate::limits;
use crate::member::{Member, Role};

/// The masters at a log index.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Referral {
    /// The index.
    pub index: u64,
    /// Their rows.
    pub masters: Vec<Member>,
}

impl View {
    fn is_master(&self, node: NodeId) -> bool {
        self.members.get(&node).is_some_and(|member| member.spec.role == Role::Master)
    }

    /// What `own` tells a member at `index` that takes it for a master; nothing if it is one, or knows no better.
    pub fn refer(&self, own: NodeId, index: u64) -> Option<Referral> {
        let knows_better = self.index > index && !self.is_master(own);
        (knows_better && self.level().has(Feature::Referrals)).then(|| {
            let masters = self.members.values().filter(|member| member.spec.role == Role::Master);
            Referral { index: self.index, masters: masters.cloned().collect() }
        })
    }

    /// Takes the masters in that `by` names, if this view believes it. Says whether any was new.
    ///
    /// Index and hash stay: the deltas up to the referral's index write the same rows again. A node's own row is left
    /// to those, since its role follows the log alone.
    pub fn take_referral(&mut self, own: NodeId, by: NodeId, referral: Referral) -> bool {
        let Referral { index, mut masters } = referral;
        if !self.is_master(by) || index <= self.index || masters.len() > limits::MASTERS_MAX {
            return false;
        }
        masters.retain(|master| master.id != own && !self.is_master(master.id));
        let is_news = !masters.is_empty();
        self.members.extend(masters.into_iter().map(|master| (master.id, master)));
        is_news
    }
}
