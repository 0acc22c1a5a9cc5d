//! The replicated state: a pure function of the log, equal on every master at equal index.
//!
//! What may be done (`judge`) and what it does (`apply`) know each other: they are the two halves of one decision.
//!
//! It changes only in [`ClusterState::apply`], which is total: whatever an entry says, the answer is an
//! outcome, never a panic and never a clock, a random number or a port.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::accounts::activity::Activity;
use crate::cluster::delta::{Change, SetHash};
use crate::command::{Outcome, RequestId};
use crate::id::{Cid, ClusterId, Incarnation, NodeId, PeerKey, TokenId};
use crate::layout::Layouts;
use crate::level::Level;
use crate::member::{Member, Role};
use crate::pin::SharedPin;
use crate::remote::catalogs::Catalogs;
use crate::role::decision::Decisions;
use crate::setting::config::Config;
use crate::setting::{self, LeecherLimits, Setting};
use crate::table::Rows;
use crate::task::table::Tasks;

mod apply;
pub(crate) mod claims;
mod counts;
mod events;
mod files;
mod held;
mod history;
mod judge;
mod layouts;
mod members;
mod persist;
mod pins;
mod pushed;
mod rebalance;
mod release;
mod remote_files;
mod remotes;
mod restored;
mod settings;
mod sites;
mod sizes;
mod standalone;
mod tasks;
#[cfg(test)]
mod tests;
mod time;
mod users;
mod versions;
mod window;

#[cfg(test)]
pub(crate) use persist::Piece;

pub use apply::Standing;
pub(crate) use claims::{Claimed, Claims};
pub use counts::{Load, Volume};
pub(crate) use held::{HeldPins, Holdings};
pub use history::{FormerMember, LeftBehind};
pub use judge::{check_constraint, check_pin, check_spec, check_texts, is_plain};
pub use layouts::{Releasable, Upkeep};
pub use members::ReturnError;
pub use persist::{LoadError, Loader, Snapshot};
pub use pins::{Pins, Slot};
pub use remote_files::RestoredFiles;
pub use standalone::Legacy;
pub use versions::{Listed, Stamp, Tail};

/// A join token as the masters know it.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct TokenRecord {
    /// BLAKE3 of its secret half.
    pub secret_hash: [u8; 32],
    /// The highest role it admits.
    pub role_cap: Role,
    /// Committed time at which it ends, in milliseconds.
    pub expires_ms: u64,
    /// Whom it admitted, if it is for one node.
    pub used_by: Option<NodeId>,
}

/// What is known beside of a join token for several nodes.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub struct Shared {
    /// How many it admits.
    pub uses: u32,
    /// Whom it admitted.
    pub used_by: BTreeSet<NodeId>,
}

/// The requests of one node's run that are remembered.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub(crate) struct Window {
    pub(crate) incarnation: Incarnation,
    /// Every sequence number up to this one is forgotten and refused.
    floor: u64,
    pub(crate) outcomes: BTreeMap<u64, Outcome>,
    /// What the outcomes weigh together; counted anew when they are read back.
    #[serde(skip)]
    weight: u64,
}

/// The replicated state.
#[derive(Clone, Debug, Default)]
pub struct ClusterState {
    pub(crate) cluster: Option<ClusterId>,
    /// Not saved, so that the backup of a standalone node is that of a cluster. See [`ClusterState::into_standalone`].
    pub(crate) is_standalone: bool,
    pub(crate) epoch: u64,
    pub(crate) index: u64,
    pub(crate) clock_ms: u64,
    pub(crate) next_node: u64,
    pub(crate) members: Rows<Member>,
    pub(crate) removed: BTreeMap<PeerKey, NodeId>,
    pub(crate) tokens: BTreeMap<TokenId, TokenRecord>,
    pub(crate) shared_tokens: BTreeMap<TokenId, Shared>,
    pub(crate) pins: Pins,
    pub(crate) claims: Claims,
    pub(crate) settings: Rows<Setting>,
    pub(crate) tasks: Tasks,
    pub(crate) versions: versions::Versions,
    pub(crate) windows: BTreeMap<NodeId, Window>,
    pub(crate) activity: Activity,
    pub(crate) remotes: Catalogs,
    pub(crate) layouts: Layouts,
    pub(crate) hash: SetHash,
    /// Derived: what each member is asked to hold.
    pub(crate) holdings: BTreeMap<NodeId, Holdings>,
    /// Derived: pins by their numbers of replicas, and bytes by member.
    pub(crate) counters: counts::PinCounters,
    /// The slots of the pins that are known never to have had a complete replica.
    never_complete: roaring::RoaringBitmap,
    /// Receipts that name a lower log index are void.
    receipts_from: u64,
    /// Derived: the slots of the pins whose metadata names a remote, whether or not that exists.
    naming_remotes: roaring::RoaringBitmap,
    /// Derived: pins by their end.
    pub(crate) expiries: BTreeSet<(u64, Cid)>,
    /// Derived: the latest events.
    pub(crate) events: events::Events,
}

/// What applying one entry led to.
#[derive(Clone, Debug, Default)]
pub struct Applied {
    /// Each command's outcome, in order.
    pub outcomes: Vec<(RequestId, Outcome)>,
    /// The items that changed, in order.
    pub changes: Vec<Change>,
}

impl ClusterState {
    /// The cluster's identity; `None` before it is founded.
    pub fn cluster(&self) -> Option<ClusterId> {
        self.cluster
    }

    /// The history epoch: bumped when an operator recovers a cluster by force.
    pub fn epoch(&self) -> u64 {
        self.epoch
    }

    /// The last applied log index.
    pub fn index(&self) -> u64 {
        self.index
    }

    /// Committed time in milliseconds: the largest stamp so far. It goes back only when an operator confirms a jump.
    pub fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    /// Hash over all rows of all tables.
    pub fn hash(&self) -> SetHash {
        self.hash
    }

    /// Identities that were removed, which is for good: at most so many, those with the highest numbers.
    pub fn removed_last(&self, max: usize) -> BTreeSet<PeerKey> {
        let mut removed: Vec<_> = self.removed.iter().map(|(key, node)| (*node, *key)).collect();
        removed.sort_unstable();
        removed.into_iter().rev().take(max).map(|(_, key)| key).collect()
    }

    /// All members by number.
    pub fn members(&self) -> &Rows<Member> {
        &self.members
    }

    /// What holds for the whole cluster.
    pub fn settings(&self) -> &Rows<Setting> {
        &self.settings
    }

    /// What the users of a leecher may have kept.
    pub fn leecher_limits(&self) -> LeecherLimits {
        setting::leechers(&self.settings)
    }

    /// What people have set for the whole cluster; `None` before it has a configuration.
    pub fn config(&self) -> Option<&Config> {
        setting::config(&self.settings)
    }

    /// The last decisions on roles; `None` before there is one.
    pub fn decisions(&self) -> Option<&Decisions> {
        setting::decisions(&self.settings)
    }

    /// The cluster's level.
    pub fn level(&self) -> Level {
        setting::level(&self.settings)
    }

    /// The member with this key.
    pub fn member_by_key(&self, key: &PeerKey) -> Option<&Member> {
        self.members.values().find(|member| member.spec.key == *key)
    }

    /// Join tokens that still exist, used ones included.
    pub fn tokens(&self) -> &BTreeMap<TokenId, TokenRecord> {
        &self.tokens
    }

    /// Those of them that are for several nodes.
    pub fn shared_tokens(&self) -> &BTreeMap<TokenId, Shared> {
        &self.shared_tokens
    }

    /// All pins by root.
    pub fn pins(&self) -> &Pins {
        &self.pins
    }

    /// What a member is asked to hold.
    pub fn holdings(&self, node: NodeId) -> impl Iterator<Item = &SharedPin> {
        self.holdings_after(node, None).map(|(_, pin)| pin)
    }

    /// How many pins a member is asked to hold.
    pub fn holding_count(&self, node: NodeId) -> usize {
        self.holdings.get(&node).map_or(0, Holdings::len)
    }

    /// What a member is asked to hold behind some point, in an order that stays: for scans in bounded slices.
    /// What is asked of it meanwhile may come at any place.
    pub fn holdings_after(
        &self,
        node: NodeId,
        after: Option<Slot>,
    ) -> impl Iterator<Item = (Slot, &SharedPin)> {
        let held = self.holdings.get(&node);
        held.into_iter().flat_map(move |held| held.after(&self.pins, after))
    }

    /// All pins behind a root, in the order of the roots: for scans and pages.
    pub fn pins_after(&self, after: Option<&Cid>) -> impl Iterator<Item = &SharedPin> {
        self.pins.after(after)
    }

    /// Members with something assigned, including some that are gone for good.
    pub fn holders(&self) -> impl Iterator<Item = NodeId> + '_ {
        self.holdings.keys().copied()
    }
}
