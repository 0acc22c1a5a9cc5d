//! Reading and adding content.

mod listing;
pub(crate) mod walk;
mod warm;

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::api::{ByteRange, Failure, OpenFile, Walked};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::cache::Opened;
use ipfs_kit_actors::content::file_bytes;
pub use ipfs_kit_actors::content::file_bytes::kind_of;
use ipfs_kit_actors::content::ipfs::FindError;
use ipfs_kit_actors::content::ipfs::read::{Blocks, DagReader, Error, Stored};
use ipfs_kit_actors::content::outside::remotes::{PartsMiss, PrivateRoot};
use ipfs_kit_actors::content::tiers::Purpose;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_content::cid::Codec;
use ipfs_kit_content::hash::KNOWN;
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::name;
use ipfs_kit_content::read::{Cursor, Extent, Lookahead, ReadError, Resolved, Resolver, Step};
use ipfs_kit_core::cache::guess::{Folder, Part, Read};
use ipfs_kit_core::error_code::{Code, Reason};
use ipfs_kit_core::id::{Cid, NodeId, ParsedCid};
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, CidRequest, ContentInfo, Handles, LsPage, LsRequest, PathRequest, PinInfo,
};
use ipfs_kit_core::pin::{ContentKind, ReplicaState};
use tokio::time::Instant;

use crate::audiences::access;
use crate::content::listing::{Listing, info};
use crate::content::walk::Walking;
use crate::content::warm::{FileBytes, follow_cached};
use crate::paths::{immutable_path, split_path};
use crate::{Caller, Context, failure};

/// How long what was read from is asked first.
const RECENT: Duration = Duration::from_secs(2);

/// Up to this many masters and workers, a search asks them all. That takes one round trip, and finds the nearest holder.
const ALL_ASKED_MAX: usize = 16;

/// How long the masters may take to say who holds a root.
const HOLDERS_WITHIN: Duration = Duration::from_secs(3);

/// The entries of a directory, or the one thing that a path leads to.
pub async fn list_directory(
    ctx: &Context,
    path: &str,
    names_only: bool,
    caller: Caller,
) -> Result<BoxStream<'static, Result<ContentInfo, Failure>>, Failure> {
    let listing = listing(ctx, path, names_only, caller).await?;
    let batches = stream::unfold(Some(listing), |listing| async move {
        let mut listing = listing?;
        match listing.next(usize::MAX).await {
            Ok(entries) if entries.is_empty() => None,
            Ok(entries) => Some((entries.into_iter().map(Ok).collect(), Some(listing))),
            Err(error) => Some((vec![Err(read_failure(&error))], None)),
        }
    });
    Ok(batches.flat_map(stream::iter).boxed())
}

async fn listing(
    ctx: &Context,
    path: &str,
    names_only: bool,
    caller: Caller,
) -> Result<Listing, Failure> {
    let (blocks, resolved) = resolve_path(ctx, path, caller).await?;
    let (here, executor) = (stored_for(ctx, &blocks), ctx.executor.clone());
    let listing = Listing::new(&resolved, blocks, here, executor);
    Ok(if names_only { listing.names_only() } else { listing })
}

pub async fn content_stat(
    ctx: &Context,
    request: PathRequest,
    caller: Caller,
) -> Result<ContentInfo, Failure> {
    let (_, resolved) = resolve_path(ctx, &request.path, caller).await?;
    Ok(info("", &resolved))
}

/// Opens a file for reading.
pub async fn open_file(
    ctx: &Context,
    path: &str,
    range: ByteRange,
    caller: Caller,
) -> Result<OpenFile, Failure> {
    let immutable = immutable_path(ctx, path, caller).await?;
    let (root, rest) = split_path(&immutable)?;
    let (begun, figures) = (Instant::now(), Shared::default());
    let purpose = Purpose::Read(figures.clone());
    let blocks = Blocks { purpose, ..blocks_of(ctx, root.clone(), caller).await };
    let (here, root) = (stored_for(ctx, &blocks), root.public());
    let (resolved, last) = match follow_cached(&here, &blocks, root.to_cid(), rest) {
        Some(found) => found,
        None => follow(&blocks, &root, rest).await?,
    };
    blocks.tiers.stalled(begun.elapsed(), &blocks.purpose);
    if resolved.kind != EntryKind::File {
        let kind = kind_name(resolved.kind);
        return Err(failure(Code::NotAFile, format!("{path} is a {kind}, not a file"))
            .hint("`ls` shows a directory, `get` copies it"));
    }
    let size_bytes = resolved.size_bytes;
    let start = range.offset.min(size_bytes);
    let end = range.length.map_or(size_bytes, |length| start.saturating_add(length));
    let range = start..end.min(size_bytes);
    // The prefetcher reads public content, and may ask for it outside the cluster.
    if !here.has(resolved.cid) && blocks.access.audience().is_none() {
        let part = Part { file: resolved.cid.into(), range: range.clone() };
        let read = Read { part, size_bytes, folder: folder_of(root, rest) };
        if let Err(reason) =
            ctx.cache.tell(Opened { read, sources: blocks.sources.read(Vec::clone) })
        {
            tracing::debug!(%reason, "nothing is prefetched after this read");
        }
    }
    let reading = FileBytes::new(here, blocks, resolved.cid, range, last);
    let bytes = stream::try_unfold(Box::new(reading), |mut reading| async move {
        let piece = reading.next().await.map_err(|error| read_failure(&error))?;
        Ok(piece.map(|piece| (piece, reading)))
    });
    Ok(OpenFile { cid: Cid::from(&resolved.cid), size_bytes, bytes: bytes.boxed(), figures })
}

/// Every entry at and below a path, depth first.
pub async fn walk_tree(
    ctx: &Context,
    path: &str,
    caller: Caller,
) -> Result<BoxStream<'static, Result<Walked, Failure>>, Failure> {
    let (blocks, resolved) = resolve_path(ctx, path, caller).await?;
    let (here, executor) = (stored_for(ctx, &blocks), ctx.executor.clone());
    Ok(Walking::new(resolved, Extent::Entries, here, blocks, executor).entries())
}

/// [`walk_tree`] for callers that use neither the sizes nor the bytes of files. It reads only the blocks that
/// tell an entry's kind, and does not cache them.
pub(crate) async fn walk_names(
    ctx: &Context,
    path: &str,
    caller: Caller,
) -> Result<BoxStream<'static, Result<Walked, Failure>>, Failure> {
    let (blocks, resolved) = resolve_path(ctx, path, caller).await?;
    let blocks = Blocks { purpose: Purpose::Warm, ..blocks };
    let (here, executor) = (stored_for(ctx, &blocks), ctx.executor.clone());
    Ok(Walking::new(resolved, Extent::EntryNodes, here, blocks, executor).entries())
}

async fn resolve_path(
    ctx: &Context,
    path: &str,
    caller: Caller,
) -> Result<(Blocks, Resolved), Failure> {
    let path = immutable_path(ctx, path, caller).await?;
    let (root, rest) = split_path(&path)?;
    let blocks = blocks_of(ctx, root.clone(), caller).await;
    let resolved = follow(&blocks, &root.public(), rest).await?.0;
    Ok((blocks, resolved))
}

/// This node's store, as far as a reader may see it.
pub(crate) fn stored_for(ctx: &Context, blocks: &Blocks) -> Stored {
    Stored::new(&ctx.blocks, &blocks.access)
}

/// Where the blocks below a root come from, as far as the caller may read them. They are asked for by public CIDs.
pub async fn blocks_of(ctx: &Context, root: Cid, caller: Caller) -> Blocks {
    let access = access(ctx, &root, caller);
    let root = root.for_audience(access.audience());
    ctx.note_read(&root.to_cid());
    let here = ctx.blocks.has(root.to_cid());
    let sources = if here { Shared::default() } else { sources(ctx, root).await };
    let (ipfs, tiers) = (ctx.ipfs.clone(), ctx.tiers.clone());
    Blocks {
        ipfs,
        sources,
        tiers,
        purpose: Purpose::Read(Shared::default()),
        farthest: caller.farthest(),
        access,
    }
}

/// For a reader of a whole DAG that skips the raw blocks that are stored.
pub(crate) fn unstored_blocks(ctx: &Context, blocks: Blocks, root: ParsedCid) -> DagReader {
    let store = stored_for(ctx, &blocks);
    DagReader::new(blocks, Lookahead::new(root, Extent::ALL).distinct(true))
        .without(Box::new(move |cid| Codec::of(cid) == Some(Codec::Raw) && store.has(*cid)))
}

/// Whom to ask for what is below a root. What was just read from is asked again: the files of a
/// folder come from where the folder came.
pub(crate) async fn sources(ctx: &Context, root: Cid) -> Shared<Vec<NodeId>> {
    let (at, recent) = ctx.recent.read(|(at, nodes)| (*at, nodes.read(Vec::clone)));
    if at.is_some_and(|at| at.elapsed() < RECENT) && !recent.is_empty() {
        return Shared::new(recent);
    }
    let count = ctx
        .view()
        .read(|view| view.members().values().filter(|it| it.spec.role != Role::Leecher).count());
    let nodes =
        Shared::new(if count > ALL_ASKED_MAX { holders(ctx, root).await } else { Vec::new() });
    ctx.recent.write(|recent| *recent = (Some(Instant::now()), nodes.clone()));
    nodes
}

/// Members with a durable copy of a root, as the masters know them. Nothing is known of a CID that
/// is no root; then the members are asked for the block itself.
async fn holders(ctx: &Context, root: Cid) -> Vec<NodeId> {
    let asked = ctx.ask::<ops::PinStatus>(CidRequest { cid: root });
    match tokio::time::timeout(HOLDERS_WITHIN, asked).await {
        Ok(Ok(pin)) => holders_of(&pin),
        Ok(Err(_)) | Err(_) => Vec::new(),
    }
}

impl Handles<ops::ContentStat, Caller> for Context {
    async fn handle(&self, request: PathRequest, caller: Caller) -> Result<ContentInfo, Failure> {
        content_stat(self, request, caller).await
    }
}

impl Handles<ops::ContentLs, Caller> for Context {
    async fn handle(&self, request: LsRequest, caller: Caller) -> Result<LsPage, Failure> {
        let limit = request.limit.unwrap_or(limits::PAGE_MAX).clamp(1, limits::PAGE_MAX);
        let skip = request.skip.unwrap_or(0);
        let mut listing = listing(self, &request.path, request.names_only, caller).await?;
        // What breaks among the skipped ones breaks the page: it must not pass for the last.
        let broken = |error| read_failure(&error);
        listing.pass_over(skip).await.map_err(broken)?;
        let mut items = Vec::new();
        while items.len() < limit {
            let more = listing.next(limit - items.len()).await.map_err(broken)?;
            if more.is_empty() {
                return Ok(LsPage { items, next: None });
            }
            items.extend(more);
        }
        let has_more = listing.pass_over(1).await.map_err(broken)? > 0;
        Ok(LsPage { items, next: has_more.then(|| skip + limit) })
    }
}

/// What the names below a root lead to, with the last block on the way.
async fn follow(
    blocks: &Blocks,
    root: &Cid,
    names: &str,
) -> Result<(Resolved, Option<(ParsedCid, Bytes)>), Failure> {
    let invalid = |error: ReadError| read_failure(&error.into());
    let mut resolver = Resolver::new(root.to_cid(), names).map_err(invalid)?;
    let path = (
        root.clone(),
        names.split('/').filter(|it| !it.is_empty()).map(name::parse).collect::<Vec<_>>(),
    );
    let (mut found, mut last) = (BTreeMap::<_, Bytes>::new(), None);
    loop {
        let cid = match resolver.step().map_err(invalid)? {
            Step::Need(cids) => cids[0],
            Step::Data(resolved) => return Ok((resolved, last)),
            Step::Done => return Err(invalid(ReadError::NotFound { path: names.into() })),
        };
        last = found.remove_entry(&cid);
        match &last {
            Some((_, block)) => resolver.provide(cid, block.clone()).map_err(invalid)?,
            None => {
                found = BTreeMap::from_iter(
                    blocks
                        .find_on(vec![cid], Some(path.clone()), None)
                        .await
                        .map_err(|it| read_failure(&it))?,
                )
            }
        }
    }
}

/// The folder in which the names below a root end, if there are any.
fn folder_of(root: Cid, names: &str) -> Option<Folder> {
    let names = names.trim_matches('/');
    let path = names.rsplit_once('/').map_or("", |(above, _)| above);
    (!names.is_empty()).then(|| Folder { root, path: path.to_owned() })
}

fn holders_of(pin: &PinInfo) -> Vec<NodeId> {
    let pinned = pin.replicas.iter().filter(|replica| replica.state == ReplicaState::Pinned);
    pinned.map(|replica| replica.node).collect()
}

fn target_of(resolved: &Resolved) -> Option<String> {
    resolved.symlink_target.as_deref().map(name::path_text)
}

/// What a stored root is, and the bytes of its files, where known.
pub async fn kind_and_size(ctx: &Context, root: &Cid) -> (ContentKind, Option<u64>) {
    let (blocks, root) = (ctx.blocks.clone(), root.to_cid());
    match work(&*ctx.executor, WorkLane::Bulk, move || {
        file_bytes::count(&blocks, root, file_bytes::FULL_BUDGET)
    })
    .await
    {
        Ok(Some(files)) => (files.kind, files.bytes_max.is_none().then_some(files.bytes)),
        _ => (ContentKind::Unknown, None),
    }
}

pub fn kind_name(kind: EntryKind) -> &'static str {
    match kind {
        EntryKind::File => "file",
        EntryKind::Directory => "directory",
        EntryKind::Symlink => "symbolic link",
    }
}

pub fn read_failure(error: &Error) -> Failure {
    let text = with_causes(error);
    match error {
        Error::Find(FindError::NotFound { cid, outside, .. }) if outside.is_too_large => {
            failure(Code::TooLarge, format!("{cid} is larger than 2 MiB, the limit of a block"))
                .hint("its publisher must split it into smaller blocks")
        }
        Error::Find(FindError::NotFound { outside, .. }) if outside.has_remote_failed => {
            failure(Code::Unavailable, text).hint("try again; `remote.status` shows what is wrong")
        }
        Error::Find(FindError::NotFound { outside, .. })
            if outside.private_root == Some(PrivateRoot::Pinned) || matches!(outside.parts, Some(PartsMiss::UnreadLists | PartsMiss::Unavailable)) =>
        {
            failure(Code::Unavailable, text).hint(
                "try again; if `status` names a damaged pin, bring back its holders, or remove the pin",
            )
        }
        Error::Find(FindError::NotFound { members, outside, .. })
            if members.silent > 0 || outside.is_uncertain() =>
        {
            failure(Code::Unavailable, text)
                .hint("try again: a node that may have it could not be reached")
        }
        Error::Find(FindError::NotFound { .. }) => {
            failure(Code::NotFound, text).reason(Reason::MissingBlock).hint(
                "the members that hold it may be down (see `node.ls`), or no member has it; \
                 to fetch it from IPFS peers, set ipfs.network to local or public",
            )
        }
        Error::Find(FindError::Unverifiable(_)) => failure(Code::Hash, text).hint(KNOWN),
        Error::Find(FindError::Store { .. }) => failure(Code::Store, text),
        Error::Find(FindError::Stopping) | Error::Busy(_) => failure(Code::Busy, text),
        Error::Content(ReadError::NotFound { .. } | ReadError::NotADirectory { .. }) => {
            failure(Code::NotFound, text).reason(Reason::NoSuchPath).hint("`ls` lists the entries")
        }
        Error::Content(ReadError::Codec { .. }) => failure(Code::NotUnixfs, text),
        Error::Content(_) => failure(Code::Content, text),
        Error::TooDeep { .. } => failure(Code::TooLarge, text)
            .hint("fetch the subdirectories separately: `get CID/PATH`"),
    }
}
