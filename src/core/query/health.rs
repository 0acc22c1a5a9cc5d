//! The one count of what is at risk. `status`, `doctor`, alerts, metrics and the overview all read it.

use std::collections::BTreeSet;

use super::{Risk, pin_health};
use crate::access::Visibility;
use crate::claim::{Owner, UserId};
use crate::files::read_namespace;
use crate::id::{Cid, NodeId};
use crate::ops::{PinStatusKind, PinSummary};
use crate::records::{Records, TableId};
use crate::state::ClusterState;

#[cfg(test)]
mod tests;

/// The pins and mutable files that a caller can see, by state. It reads counters, one pin for each namespace, and the
/// pins that have layouts.
pub fn pin_summary(
    state: &ClusterState,
    away: &BTreeSet<NodeId>,
    visibility: Visibility,
) -> PinSummary {
    let mut summary = state.count_pins(away, visibility);
    for pin in state.pins_with_layouts(visibility) {
        let (status, _, risk) = pin_health(state, away, &pin);
        *match status {
            PinStatusKind::Pinned => &mut summary.by_status.pinned,
            PinStatusKind::Partial => &mut summary.by_status.partial,
            PinStatusKind::Pinning => &mut summary.by_status.pinning,
            PinStatusKind::Surplus => &mut summary.by_status.surplus,
            PinStatusKind::Failed => &mut summary.by_status.failed,
        } += 1;
        summary.unavailable += u64::from(risk == Some(Risk::Unavailable));
        summary.under_replicated += u64::from(risk == Some(Risk::UnderReplicated));
    }
    for (owner, root) in namespace_roots(state.records(), visibility) {
        match root.map_or(Some(Risk::Unavailable), |root| risk_of_root(state, away, &root)) {
            Some(Risk::Unavailable) => summary.unavailable_files.add(owner),
            Some(Risk::UnderReplicated) => summary.under_replicated_files.add(owner),
            None => {}
        }
    }
    summary
}

fn risk_of_root(state: &ClusterState, away: &BTreeSet<NodeId>, root: &Cid) -> Option<Risk> {
    let Some(pin) = state.pins().get(root) else { return Some(Risk::Unavailable) };
    let pin = pin.read();
    match pin_health(state, away, &pin) {
        // A root is committed with its replicas, so it is never new.
        (_, 0, _) if !state.has_intact_copy(root) && !state.has_readable_layout(root, away) => {
            Some(Risk::Unavailable)
        }
        (.., risk) => risk,
    }
}

/// The current root of each namespace that has one, or `None` if its row cannot be decoded. Staged and superseded roots
/// are promised to nobody, and are left out.
pub fn namespace_roots(records: Records<'_>, visibility: Visibility) -> Vec<(Owner, Option<Cid>)> {
    let root = |key: &str| {
        let owner = Some(owner_of(key)).filter(|owner| visibility.shows(*owner))?;
        match read_namespace(records, key) {
            Ok(namespace) => Some((owner, Some(namespace.root()?.clone()))),
            Err(_) => Some((owner, None)),
        }
    };
    records.after(TableId::FILES, "").filter_map(|row| root(&row.key)).collect()
}

/// The inverse of [`crate::files::key`].
fn owner_of(key: &str) -> Owner {
    let number = |prefix| key.strip_prefix(prefix)?.parse::<u64>().ok();
    match (number('u'), number('n')) {
        (Some(user), _) => Owner::User(UserId(user)),
        (_, Some(node)) => Owner::Node(NodeId(node)),
        _ => Owner::Cluster,
    }
}
