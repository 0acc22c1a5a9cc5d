//! The tables `pins` and `placements`. They have the index's own pins too.

use std::rc::Rc;
use std::sync::Arc;

use arrow_array::ArrayRef;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::claim::Claim;
use ipfs_kit_core::codec::sealed_len;
use ipfs_kit_core::ops::RemoteCopyInfo;
use ipfs_kit_core::pin::{Pin, ReplicaState};
use ipfs_kit_core::query::pin_status;
use ipfs_kit_core::state::ClusterState;

use super::{Position, Slice, Source};
use crate::columns::{Rows, joined};
use crate::record::{TIER, owner_name};

/// The pin at a position, some of whose rows may be left, and those behind it.
fn pins_from(
    state: &ClusterState,
    visibility: Visibility,
    after: Option<&Position>,
) -> impl Iterator<Item = Rc<Pin>> {
    let root = after.and_then(|(root, ..)| root.as_ref());
    let pins = root
        .and_then(|root| state.pins().get(root))
        .into_iter()
        .chain(state.pins_to_list(visibility, root));
    pins.map(|pin| Rc::new(pin.read()))
}

fn copy_columns(copies: Rows<'_, RemoteCopyInfo>) -> ArrayRef {
    Arc::new(joined(vec![
        ("remote", copies.text(|copy| Some(&copy.remote))),
        ("state", copies.word(|copy| copy.state)),
        ("stored_at", copies.time(|copy| copy.stored_ms)),
    ]))
}

pub(super) fn claims(
    &Source { state, away, visibility, .. }: &Source<'_>,
    after: Option<&Position>,
) -> Slice {
    let rows = pins_from(state, visibility, after).flat_map(|pin| {
        let status = pin_status(state, away, &pin);
        state.claims_where(&pin, |claim| visibility.shows(claim.owner)).into_iter().map(
            move |claim| {
                ((Some(pin.spec.cid.clone()), claim.id.0, 0), (Rc::clone(&pin), claim, status))
            },
        )
    });
    let copies = |(pin, claim, _): &(Rc<Pin>, Claim, _)| {
        state.remotes().copies_of(&pin.spec.cid, &claim.metadata)
    };
    Slice::of(
        rows,
        after,
        |(_, claim, _)| sealed_len(claim),
        |rows| {
            vec![
                ("cid", rows.shown(|(pin, ..)| Some(pin.spec.cid.public()))),
                ("claim", rows.count(|(_, claim, _)| Some(claim.id.0))),
                ("owner", rows.text(|(_, claim, _)| Some(owner_name(claim.owner)))),
                ("name", rows.text(|(_, claim, _)| Some(&claim.name))),
                ("properties", rows.map(|(_, claim, _)| Some(&claim.metadata))),
                ("replicas_min", rows.count(|(_, claim, _)| Some(claim.replicas_min.into()))),
                ("replicas_max", rows.count(|(_, claim, _)| Some(claim.replicas_max.into()))),
                ("zones", rows.texts(|(_, claim, _)| &claim.constraint.zones)),
                (
                    "nodes",
                    rows.texts(|(_, claim, _)| {
                        claim.constraint.nodes.iter().map(ToString::to_string)
                    }),
                ),
                ("created_at", rows.time(|(_, claim, _)| Some(claim.created_ms))),
                ("expires_at", rows.time(|(_, claim, _)| claim.expires_ms)),
                ("status", rows.word(|(.., (status, _))| status)),
                ("replicas_live", rows.count(|(.., (_, live))| Some(*live as u64))),
                ("kind", rows.word(|(pin, ..)| pin.spec.kind)),
                ("size_bytes", rows.count(|(pin, ..)| pin.spec.size_bytes)),
                ("origin", rows.shown(|(pin, ..)| pin.spec.origin)),
                ("revision", rows.count(|(pin, ..)| Some(pin.revision))),
                ("remotes", rows.list(copies, copy_columns)),
                ("private", rows.flag(|(pin, ..)| Some(pin.spec.cid.is_private()))),
            ]
        },
    )
}

pub(super) fn placements(
    &Source { state, visibility, .. }: &Source<'_>,
    after: Option<&Position>,
) -> Slice {
    let is_visible = |pin: &Rc<Pin>| {
        visibility == Visibility::All
            || !state.claims_where(pin, |claim| visibility.shows(claim.owner)).is_empty()
    };
    let rows = pins_from(state, visibility, after).filter(is_visible).flat_map(|pin| {
        let copies = pin.replicas.iter().map(|(node, copy)| {
            ((Some(pin.spec.cid.clone()), node.0, 0), (Rc::clone(&pin), *node, copy.clone()))
        });
        copies.collect::<Vec<_>>()
    });
    let words = |state: &ReplicaState| match state {
        ReplicaState::Assigned => ("assigned", None),
        ReplicaState::Pinned => ("pinned", None),
        ReplicaState::Failed { reason } => ("failed", Some(reason.clone())),
    };
    Slice::of(
        rows,
        after,
        |(pin, ..)| sealed_len(&pin.spec),
        |rows| {
            vec![
                ("cid", rows.shown(|(pin, ..)| Some(pin.spec.cid.public()))),
                ("node", rows.shown(|(_, node, _)| Some(node))),
                ("tier", rows.text(|_| Some(TIER))),
                ("state", rows.text(|(.., copy)| Some(words(&copy.state).0))),
                ("reason", rows.text(|(.., copy)| words(&copy.state).1)),
                ("granted", rows.count(|(.., copy)| Some(copy.granted))),
                (
                    "verified_at",
                    rows.time(|(pin, node, _)| state.stamp(&pin.spec.cid).verified_ms(pin, *node)),
                ),
                ("private", rows.flag(|(pin, ..)| Some(pin.spec.cid.is_private()))),
            ]
        },
    )
}
