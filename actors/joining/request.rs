//! The claim that an own pin becomes.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::holdings::{FilesRoot, Label};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::claim::{Source, UserId};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::index::{DEPTH_KEY, is_depth};
use ipfs_kit_core::layout::LAYOUT_KEY;
use ipfs_kit_core::member::{Liveness, Role};
use ipfs_kit_core::ops::{PathRequest, PinAddRequest};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::remote::{marks, rows};
use ipfs_kit_handlers::content::content_stat;
use ipfs_kit_handlers::{Caller, Context, failure};

/// The user whose files or private content a recovered root held. One who was added since the restore may have the
/// same number by chance.
pub(crate) fn recovered_user(
    ctx: &Context,
    root: &Cid,
    label: &Label,
) -> Result<Option<UserId>, Failure> {
    let user = FilesRoot::user_in(&label.metadata);
    if label.source() != Source::Recovered || user.is_none() && !root.is_private() {
        return Ok(None);
    }
    let (index, epoch) = ctx.view().read(|view| (view.index(), view.epoch()));
    let role = ctx.standing(ctx.local_caller())?.1;
    if index == 0 {
        return Err(failure(Code::NotReady, "the cluster's users are not known here yet".into()));
    }
    let user = ctx.known_accounts(|accounts| match root.audience() {
        Some(audience) => accounts.user_with(audience),
        None => accounts.user(user?),
    });
    Ok(user.filter(|it| it.created_ms < epoch && role != Role::Leecher).map(|it| it.id))
}

pub(crate) fn caller_of(ctx: &Context, user: Option<UserId>) -> Caller {
    user.map_or_else(|| ctx.local_caller(), |_| ctx.caller_for(user))
}

pub(crate) async fn request_of(
    ctx: &Context,
    cluster: &Cluster,
    cid: Cid,
    (mut label, expires_in_ms): (Label, Option<u64>),
) -> PinAddRequest {
    // Older versions stored invalid depths and took them for the default. The cluster would refuse the pin for ever.
    label.metadata.retain(|key, value| key != DEPTH_KEY || is_depth(value));
    // The remotes of a standalone node are not the cluster's.
    label.metadata.retain(|key, value| !marks::is_mark(key) || value == marks::NO_REMOTE);
    if label.source() == Source::Recovered {
        // The root block of a split pin stands for the content.
        if label.metadata.contains_key(LAYOUT_KEY) {
            label.metadata.remove(direct::DIRECT_KEY);
        }
        // Its owner may have declined the default remote.
        marks::toggle(&mut label.metadata, marks::NO_REMOTE, true);
    } else if !direct::is_direct(&label.metadata) {
        // By name, so that a claim without them is not taken for this one.
        cluster.view.read(|view| {
            let all = rows::in_records(view.records());
            marks::default_to(&mut label.metadata, all.filter(|it| it.kind.may_hold(&cid)));
        });
    }
    // What is no file and no folder can be kept as well.
    let stat =
        content_stat(ctx, PathRequest { path: cid.to_string() }, ctx.local_caller()).await.ok();
    // A leaving member cannot be an origin. Its lease delays its removal instead.
    let stays = |node: &_| {
        cluster.view.read(|view| {
            view.members().get(node).is_none_or(|it| it.liveness != Liveness::Draining)
        })
    };
    PinAddRequest {
        source: label.source(),
        name: label.name,
        expires_in_ms,
        direct: direct::is_direct(&label.metadata),
        metadata: direct::marked(label.metadata, false),
        size_bytes: stat.as_ref().and_then(|info| info.size_bytes),
        kind: stat.map(|info| info.kind).unwrap_or_default(),
        origin: Some(cluster.node).filter(stays),
        ..PinAddRequest::of(cid)
    }
}
