//! How much space each member has, as the leader knows it.

use std::collections::BTreeMap;

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::proto::Usage;

use crate::cluster::monitoring::HeardOf;
use crate::pins::auditor::Auditor;
use crate::shared::Shared;

/// One part in this many of a member's storage is left for new pins and for repair.
const RESERVED_PARTS: u64 = 10;

/// The bytes of a member's storage that rebalancing may fill.
pub fn usable(max_bytes: u64) -> u64 {
    max_bytes - max_bytes / RESERVED_PARTS
}

/// Of the members that have measured their stores; until then they report no limit.
pub fn usage(heard: &Shared<BTreeMap<NodeId, HeardOf>>) -> BTreeMap<NodeId, Usage> {
    heard.read(|heard| {
        let measured = heard.iter().filter(|(_, of)| of.usage.max_bytes > 0);
        measured.map(|(node, of)| (*node, of.usage)).collect()
    })
}

/// The bytes that rebalancing may give each member. A member that has failed an audit is given nothing.
pub fn of(heard: &Shared<BTreeMap<NodeId, HeardOf>>, auditor: &Auditor) -> BTreeMap<NodeId, u64> {
    let bytes =
        |Usage { used_bytes, max_bytes, .. }: Usage| usable(max_bytes).saturating_sub(used_bytes);
    let mut free: BTreeMap<NodeId, u64> =
        usage(heard).into_iter().map(|(node, usage)| (node, bytes(usage))).collect();
    let now_ms = auditor.clock.wall_ms();
    auditor.audits.read(|audits| free.extend(audits.distrusted(now_ms).map(|it| (it.node, 0))));
    free
}
