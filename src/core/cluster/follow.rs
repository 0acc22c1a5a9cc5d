//! A follower's view of the cluster: all members, its own part of the pins, and proof that it has
//! missed nothing.
//!
//! Every node keeps one, masters too. Deltas move it forward; a gap or a wrong hash is an error, after
//! which the view is unchanged and a master is asked for what is missing.

use serde::{Deserialize, Serialize};

use crate::cluster::delta::{Beacon, Change, Delta, SetHash};
use crate::cluster::restored::Restored;
use crate::cluster::time::Time;
use crate::id::{NodeId, PeerKey};
use crate::level::Level;
use crate::member::Member;
use crate::pin::SharedPin;
use crate::records::Records;
use crate::records::TableId;
use crate::setting::SettingKey;
use crate::setting::{self, Setting};
use crate::state::{ClusterState, HeldPins};
use crate::table::Row;
use crate::table::Rows;
pub use crate::table::Scope;

pub mod first;
mod parts;
mod referral;

pub use parts::{After, Outgoing};
pub use referral::Referral;

/// A follower's view at one log index.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct View {
    scope: Scope,
    epoch: u64,
    index: u64,
    clock_ms: u64,
    hash: SetHash,
    members: Rows<Member>,
    pins: Rows<SharedPin>,
    settings: Rows<Setting>,
}

/// Why a delta was not taken. The view is unchanged.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Refused {
    /// It covers what the view has already; nothing to do.
    #[error("the delta ends at {to}, the view is at {index}")]
    Old {
        /// Where the view is.
        index: u64,
        /// Where the delta ends.
        to: u64,
    },
    /// Something in between is missing; ask a master from `index`.
    #[error("the delta starts at {from}, the view is at {index}")]
    Gap {
        /// Where the view is.
        index: u64,
        /// Where the delta starts.
        from: u64,
    },
    /// It begins with what the view has already; ask a master from `index` for the rest.
    #[error("the delta covers {from} to {to}, the view is at {index}")]
    Overlap {
        /// Where the view is.
        index: u64,
        /// Where the delta starts.
        from: u64,
        /// Where the delta ends.
        to: u64,
    },
    /// The result would not match the masters' hash; take a snapshot.
    #[error("the view's hash differs from the masters' at {index}")]
    Diverged {
        /// Where it was noticed.
        index: u64,
    },
    /// Another history; take a snapshot.
    #[error("the delta is of history epoch {theirs}, the view of {ours}")]
    Epoch {
        /// The view's.
        ours: u64,
        /// The delta's.
        theirs: u64,
    },
}

/// A view whose pins have yet to be listed.
pub struct DeferredView {
    view: View,
    pins: HeldPins,
}

impl DeferredView {
    pub fn finish(self) -> View {
        View {
            pins: self.pins.after(None).map(|pin| (pin.cid(), pin.clone())).collect(),
            ..self.view
        }
    }
}

impl View {
    /// The view before anything is known: index 0.
    pub fn empty(scope: Scope) -> Self {
        Self {
            scope,
            epoch: 0,
            index: 0,
            clock_ms: 0,
            hash: SetHash::default(),
            members: Rows::<Member>::new(),
            pins: Rows::<SharedPin>::new(),
            settings: Rows::<Setting>::new(),
        }
    }

    /// The view of a node that was told who the members are and nothing more; like an empty one it is
    /// replaced by the first snapshot.
    pub fn seed(scope: Scope, members: impl IntoIterator<Item = Member>) -> Self {
        let members = members.into_iter().map(|member| (member.id, member)).collect();
        Self { members, ..Self::empty(scope) }
    }

    /// Trusts itself no more: what it says stays until a master's snapshot replaces it.
    pub fn distrust(&mut self) {
        self.epoch = 0;
        self.index = 0;
        self.hash = SetHash::default();
    }

    /// What a master hands to a follower that starts or has fallen too far behind.
    pub fn of(state: &ClusterState, scope: Scope) -> Self {
        Self::deferred(state, scope).finish()
    }

    /// The part of [`View::of`] that needs the state's lock. It reads no pin.
    pub fn deferred(state: &ClusterState, scope: Scope) -> DeferredView {
        let pins = match scope {
            Scope::MembersOnly => HeldPins::default(),
            Scope::Holder(node) => state.held_pins(node),
        };
        let kept = state.settings().iter().filter(|(_, row)| row.is_in(scope));
        let settings = insert_each(kept.map(|(key, row)| (key.clone(), row.clone())));
        let view = Self {
            scope,
            epoch: state.epoch(),
            index: state.index(),
            clock_ms: state.clock_ms(),
            hash: state.hash(),
            members: state.members().clone(),
            pins: Rows::<SharedPin>::new(),
            settings,
        };
        DeferredView { view, pins }
    }

    /// Moves forward. A delta that overlaps what is known already is refused; see [`View::trim`].
    pub fn apply(&mut self, delta: &Delta) -> Result<(), Refused> {
        self.check_range(delta)?;
        let hash = delta.changes.iter().fold(self.hash, |hash, change| change.fold(hash));
        if hash != delta.hash {
            return Err(Refused::Diverged { index: delta.to });
        }
        self.advance(delta);
        Ok(())
    }

    /// Cuts off what this view has of a delta already: gossip and the feed do not end their ranges at the same entries.
    /// Changes carry no index, but the set's hash is a sum, so it tells how many of the last ones are missing here.
    pub fn trim(&self, delta: &mut Delta) {
        if !matches!(self.check_range(delta), Err(Refused::Overlap { .. })) {
            return;
        }
        let (mut hash, mut known) = (self.hash, delta.changes.len());
        while hash != delta.hash && known > 0 {
            known -= 1;
            hash = delta.changes[known].fold(hash);
        }
        if hash == delta.hash {
            delta.changes.drain(..known);
            delta.from = self.index + 1;
        }
    }

    /// Moves forward by what a master's own state has just become, which has hashed every item already.
    ///
    /// # Errors
    /// [`Refused`] if it is not this delta's turn.
    pub fn apply_own(&mut self, delta: &Delta) -> Result<(), Refused> {
        self.check_range(delta)?;
        self.advance(delta);
        Ok(())
    }

    /// The simulator's planted bug: writes the rows of a delta that is [`Refused::Old`] over the newer ones. Index and
    /// hash stay, so no beacon reveals it.
    pub fn apply_stale(&mut self, delta: &Delta) {
        if matches!(self.check_range(delta), Err(Refused::Old { .. })) {
            for change in &delta.changes {
                self.take(change);
            }
        }
    }

    fn check_range(&self, delta: &Delta) -> Result<(), Refused> {
        if delta.epoch != self.epoch {
            return Err(Refused::Epoch { ours: self.epoch, theirs: delta.epoch });
        }
        if delta.to <= self.index {
            return Err(Refused::Old { index: self.index, to: delta.to });
        }
        if delta.from > self.index + 1 {
            return Err(Refused::Gap { index: self.index, from: delta.from });
        }
        if delta.from <= self.index {
            return Err(Refused::Overlap { index: self.index, from: delta.from, to: delta.to });
        }
        Ok(())
    }

    fn advance(&mut self, delta: &Delta) {
        for change in &delta.changes {
            self.take(change);
        }
        self.index = delta.to;
        self.clock_ms = delta.clock_ms;
        self.hash = delta.hash;
    }

    fn take(&mut self, change: &Change) {
        match change {
            Change::Member(edit) => edit.follow(&mut self.members, self.scope),
            Change::Pin(edit) => edit.follow(&mut self.pins, self.scope),
            Change::Setting(edit) => edit.follow(&mut self.settings, self.scope),
        }
    }

    /// Whether a beacon shows that something is missing here.
    pub fn lags(&self, beacon: &Beacon) -> bool {
        beacon.epoch != self.epoch
            || beacon.index > self.index
            || (beacon.index == self.index && beacon.hash != self.hash)
    }

    /// Whether a beacon shows the same index with another hash: only a snapshot helps.
    pub fn diverged_from(&self, beacon: &Beacon) -> bool {
        beacon.epoch == self.epoch && beacon.index == self.index && beacon.hash != self.hash
    }

    /// Which pins it keeps.
    pub fn scope(&self) -> Scope {
        self.scope
    }

    /// Whether it says which pins a member is to hold. To know none is not the same as to be asked for none: so it is
    /// before the first word of a master, and in the view that a new worker had as a leecher.
    pub fn tells_pins_of(&self, node: NodeId) -> bool {
        self.index > 0 && self.scope == Scope::Holder(node)
    }

    /// The history epoch.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The last log index it covers.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Committed time, in milliseconds.
    pub fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    /// The whole set's hash at `index`.
    pub fn hash(&self) -> SetHash {
        self.hash
    }

    /// All members.
    pub fn members(&self) -> &Rows<Member> {
        &self.members
    }

    /// The member with this key.
    pub fn member_by_key(&self, key: &PeerKey) -> Option<&Member> {
        self.members.values().find(|member| member.spec.key == *key)
    }

    /// The pins in scope.
    pub fn pins(&self) -> &Rows<SharedPin> {
        &self.pins
    }

    /// The rows that every member receives.
    pub fn settings(&self) -> &Rows<Setting> {
        &self.settings
    }

    /// Jumps of the masters' clocks.
    pub fn time(&self) -> &Time {
        setting::time(&self.settings)
    }

    /// Former members that may return; `None` unless the cluster was restored from a backup.
    pub fn restored(&self) -> Option<&Restored> {
        setting::restored(&self.settings)
    }

    /// The key-value tables.
    pub fn records(&self) -> Records<'_> {
        Records(&self.settings)
    }

    /// Takes out the rows of some key-value tables, to send or save them separately.
    pub fn take_records(&mut self, is_taken: impl Fn(TableId) -> bool) -> Rows<Setting> {
        insert_each(self.settings.extract_if(
            ..,
            |key, _| matches!(key, SettingKey::Record(table, _) if is_taken(*table)),
        ))
    }

    /// Undoes [`View::take_records`].
    pub fn restore_records(&mut self, rows: impl IntoIterator<Item = Setting>) {
        self.settings.extend(rows.into_iter().map(|row| (row.key(), row)));
    }

    /// The cluster's level.
    pub fn level(&self) -> Level {
        setting::level(&self.settings)
    }
}

/// `collect` would grow a vector first, and the allocator keeps up to 4 MiB for each size that it passes through.
fn insert_each(rows: impl Iterator<Item = (SettingKey, Setting)>) -> Rows<Setting> {
    let mut all = Rows::<Setting>::new();
    all.extend(rows);
    all
}

#[cfg(test)]
mod tests;
