//! What a followed path leads to, and which member finds that out.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::path::ContentPath;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, FollowResolveRequest, FollowResolved, Handles, NameResolveRequest, NameResolved,
    PathRequest, RecordUsed,
};
use ipfs_kit_core::records::TableId;
use ipfs_kit_handlers::content::content_stat;
use ipfs_kit_handlers::deny::denylist;
use ipfs_kit_handlers::reach::ask_member;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::Follows;

/// Allows for a DNS lookup, a DHT lookup and the blocks on the path.
const RESOLVE_WITHIN: Duration = Duration::from_secs(60);

/// How long a member waits for the stored records that the leader already has.
const NAMES_WITHIN: Duration = Duration::from_secs(5);

const NAMES_POLL: Duration = Duration::from_millis(50);

/// A resolution is given up after this many members have failed.
const FAILURES_MAX: usize = 3;

/// A root, and the first IPNS record on the way to it.
pub(crate) type Target = (Cid, Option<RecordUsed>);

/// The revision of the stored IPNS records that this node resolves names with.
pub(crate) fn names_revision(ctx: &Context) -> u64 {
    ctx.view().read(|view| view.records().head(TableId::NAMES).revision)
}

/// Resolves an IPNS path on this node.
pub(crate) async fn root_of_path(
    ctx: &Context,
    path: &str,
    nocache: bool,
) -> Result<Target, Failure> {
    let request = NameResolveRequest { name: path.to_owned(), nocache };
    check_path_not_denied(ctx, path)?;
    let NameResolved { path, record, .. } = ctx.ask::<ops::NameResolve>(request).await?;
    check_path_not_denied(ctx, &path)?;
    // A bare CID needs no block, and may be of any codec.
    let bare = path.strip_prefix("/ipfs/").filter(|text| !text.contains('/'));
    if let Some(cid) = bare.and_then(|text| text.parse::<Cid>().ok()) {
        return Ok((cid, record));
    }
    let found = content_stat(ctx, PathRequest { path: path.clone() }, ctx.local_caller()).await?;
    let invalid = || failure(Code::Content, format!("{path} has no valid CID"));
    Ok((found.cid.ok_or_else(invalid)?, record))
}

fn check_path_not_denied(ctx: &Context, path: &str) -> Result<(), Failure> {
    let Ok(ContentPath { root, names }) = ContentPath::parse(path.as_bytes()) else {
        return Ok(());
    };
    if denylist(ctx)?.allows_below(&root, &names) == Some(false) {
        return Err(failure(Code::Denied, format!("{path} is on the denylist"))
            .hint("`deny.ls` shows the rules, and `deny.rm` removes one"));
    }
    Ok(())
}

/// Resolves a followed path on a member that has the IPFS network on, if any has. The error is a message.
pub(crate) async fn resolve_followed(
    ctx: &Context,
    path: &str,
    preferred: Option<NodeId>,
    nocache: bool,
) -> Result<Target, String> {
    let (path, names_revision) = (path.to_owned(), names_revision(ctx));
    let mut request = FollowResolveRequest { path, nocache, needs_network: true, names_revision };
    let members = resolvers(ctx, preferred);
    let mut errors = Vec::new();
    for member in &members {
        match resolve_on(ctx, Some(*member), &request).await {
            Ok(Some(target)) => return Ok(target),
            Ok(None) => {}
            Err(error) => errors.push(error),
        }
        if errors.len() == FAILURES_MAX {
            break;
        }
    }
    // A member without the network might answer with an older record than the one that was last used.
    if let Some(error) = errors.into_iter().next() {
        return Err(error);
    }
    request.needs_network = false;
    let target = resolve_on(ctx, members.first().copied(), &request).await?;
    target.ok_or_else(|| "no member resolved the path".to_owned())
}

/// The preferred member, this one, and then the others. Leechers do not decide what the cluster pins.
fn resolvers(ctx: &Context, preferred: Option<NodeId>) -> Vec<NodeId> {
    let cluster = &ctx.cluster;
    let away = ctx.judged_away();
    let mut members: Vec<NodeId> = cluster.view.read(|view| {
        let members = view.members().values();
        let able = members.filter(|it| it.is_present() && it.spec.role != Role::Leecher);
        able.map(|it| it.id).filter(|id| !away.contains(id)).collect()
    });
    members.sort_by_key(|id| (Some(*id) != preferred, *id != cluster.node));
    members
}

/// `None` as the member is this node.
async fn resolve_on(
    ctx: &Context,
    member: Option<NodeId>,
    request: &FollowResolveRequest,
) -> Result<Option<Target>, String> {
    if let (cluster, Some(node)) = (&ctx.cluster, member)
        && node != cluster.node
    {
        let asked =
            ask_member::<ops::PinFollowResolve>(cluster, node, request, RESOLVE_WITHIN).await;
        return asked
            .map(|it| Some((it.cid?, it.record)))
            .map_err(|reason| format!("{node}: {reason}"));
    }
    match tokio::time::timeout(RESOLVE_WITHIN, resolve_here(ctx, request)).await {
        Ok(resolved) => resolved.map_err(|error| error.message),
        Err(_) => Err(format!("not resolved within {} s", RESOLVE_WITHIN.as_secs())),
    }
}

async fn resolve_here(
    ctx: &Context,
    request: &FollowResolveRequest,
) -> Result<Option<Target>, Failure> {
    if request.needs_network && ctx.outside.swarm().is_none() {
        return Ok(None);
    }
    let until = Instant::now() + NAMES_WITHIN;
    while names_revision(ctx) < request.names_revision {
        if Instant::now() >= until {
            let message = "the latest IPNS records have not arrived here yet".to_owned();
            return Err(failure(Code::Busy, message).hint("try again in a moment"));
        }
        tokio::time::sleep(NAMES_POLL).await;
    }
    Box::pin(root_of_path(ctx, &request.path, request.nocache)).await.map(Some)
}

impl Handles<ops::PinFollowResolve, Caller> for Follows {
    async fn handle(
        &self,
        request: FollowResolveRequest,
        _: Caller,
    ) -> Result<FollowResolved, Failure> {
        let (cid, record) = resolve_here(&self.ctx, &request).await?.unzip();
        Ok(FollowResolved { cid, record: record.flatten() })
    }
}
