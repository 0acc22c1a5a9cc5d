//! VIEW-1 during a run: every view has exactly the pins and settings that the masters have at its index.
//!
//! Members are left to the final scan, because a referral adds masters to a view before the log does.

use ipfs_kit_core::cluster::follow::{Scope, View};
use ipfs_kit_core::invariant::{VIEW_1, Violation};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::state::ClusterState;

use crate::cluster::Cluster;

/// Virtual time between two checks, in milliseconds. Each takes the next machine.
const EVERY_MS: u64 = 200;
/// Listed again here, so that a fault in the product's filter cannot hide itself.
const MASTERS_ONLY: [TableId; 6] = [
    TableId::AUDIT,
    TableId::REBALANCE,
    TableId::DENY_STAGED,
    TableId::OFFERS,
    TableId::RETIRED,
    TableId::SITE_KEYS,
];

/// Which view is checked next, and when.
#[derive(Debug, Default)]
pub(super) struct Views {
    next_ms: u64,
    turn: usize,
}

impl Views {
    /// Checks one view, if that is due and a master is at its index.
    pub(super) fn observe(&mut self, cluster: &Cluster, now_ms: u64) -> Option<Violation> {
        if now_ms < self.next_ms {
            return None;
        }
        self.next_ms = now_ms + EVERY_MS;
        self.turn += 1;
        let machines = cluster.machines();
        let machine = machines.get(self.turn.checked_rem(machines.len())?)?;
        let follower = machine.handle()?;
        let masters = cluster.members().filter(|machine| machine.role == Role::Master);
        let (index, row) = masters.filter_map(|master| master.handle()).find_map(|master| {
            master.state(|state| follower.view(|view| wrong_row(view, state))).flatten().flatten()
        })?;
        let name = &cluster.world.host(machine.host).name;
        let detail = format!("the view of {name} differs from the masters in {row} at {index}");
        Some(Violation { id: VIEW_1.id, detail })
    }
}

/// The common index and a row in which the two differ; `None` if they agree or are not comparable.
fn wrong_row(view: &View, state: &ClusterState) -> Option<(u64, String)> {
    if (view.epoch(), view.index(), view.hash()) != (state.epoch(), state.index(), state.hash()) {
        return None;
    }
    let is_sent =
        |row: &&Setting| !matches!(row, Setting::Record(it) if MASTERS_ONLY.contains(&it.table));
    if view.settings().values().ne(state.settings().values().filter(is_sent)) {
        return Some((view.index(), "a setting".to_owned()));
    }
    let Scope::Holder(node) = view.scope() else { return None };
    let pins = view.pins();
    let stale = pins.iter().find(|(cid, pin)| state.pins().get(cid) != Some(*pin));
    let missing = || state.holdings(node).map(|pin| pin.cid()).find(|cid| !pins.contains_key(cid));
    let cid = stale.map(|(cid, _)| cid.clone()).or_else(missing)?;
    Some((view.index(), cid.to_string()))
}
