//! Reads blocks from the remotes: a master locates them, neighbours share a request, and each is verified.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::{StreamExt, TryFutureExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::outside::remotes::FromRemotes;
use ipfs_kit_content::cid::{Cid, verify};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id;
use ipfs_kit_core::ops::{
    self, BlockLocation, Handles, Nothing, PushedBlocks, RemoteBytes, RemoteCids, RemoteLocations,
    RemotePack, RemoteRangeRequest, RemoteSuspectRequest,
};
use ipfs_kit_core::remote::catalog::STEP_ITEMS_MAX;
use ipfs_kit_core::remote::ranges::{self, MergedRange, RANGE_BYTES_MAX};
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use ipfs_kit_handlers::private::{granted_caller, may_read};
use ipfs_kit_handlers::remote_claims::no_remote;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Remotes;
use crate::catalogs::{known_remotes, on_bulk_lane, read_catalogs, remote_client};

/// Bytes of blocks that one call reads.
const READ_BYTES_MAX: u64 = 32 << 20;

const REQUESTS_AT_ONCE: usize = 8;

/// How long a reader waits until the leader knows of a pack that has failed.
const REPORT_WITHIN: Duration = Duration::from_secs(2);

/// Packs that wait for the leader to verify them.
const SUSPECTS_MAX: usize = 16;

impl Remotes {
    pub fn has_remotes(&self) -> bool {
        known_remotes(&self.ctx).iter().any(|remote| remote.kind.has_packs())
    }

    pub async fn stored_blocks(&self, cids: &[Cid]) -> Vec<Cid> {
        let request =
            RemoteCids { cids: cids.iter().take(STEP_ITEMS_MAX).map(Into::into).collect() };
        // After a failure the caller reads them, which reports it.
        let located = self.ctx.ask::<ops::RemoteLocate>(request).await.unwrap_or_default();
        cids.iter().zip(located.blocks).filter(|(_, at)| !at.is_empty()).map(|it| *it.0).collect()
    }

    pub fn remote_blocks<'a>(&'a self, cids: &'a [Cid]) -> BoxFuture<'a, FromRemotes> {
        Box::pin(async move {
            let cids = &cids[..cids.len().min(STEP_ITEMS_MAX)];
            let request = RemoteCids { cids: cids.iter().map(Into::into).collect() };
            if !may_read_packs(&self.ctx, self.ctx.local_caller()) {
                return read_through_master(&self.ctx, request).await;
            }
            match self.ctx.ask::<ops::RemoteLocate>(request).await {
                Ok(located) => read_located(&self.ctx, cids, located).await,
                Err(error) => {
                    tracing::warn!(reason = %error.message, "blocks could not be located on the remotes");
                    FromRemotes { has_failed: true, ..FromRemotes::default() }
                }
            }
        })
    }
}

/// Packs mix the blocks of all audiences, so a leecher gets no ranges of them once there is private content.
fn may_read_packs(ctx: &Context, caller: Caller) -> bool {
    ctx.is_trusted(caller) || !ctx.cluster.has_private()
}

async fn read_through_master(ctx: &Context, request: RemoteCids) -> FromRemotes {
    let caller = granted_caller(ctx, request.cids.first().and_then(|cid| cid.audience()));
    let check = |PushedBlocks(blocks)| {
        let blocks = blocks.into_iter().map(|(cid, block)| (cid.to_cid(), block));
        on_bulk_lane(ctx, move || {
            blocks.filter(|(cid, block)| verify(cid, block).is_ok()).collect()
        })
    };
    match ctx.ask_for::<ops::RemoteRead>(request, caller).and_then(check).await {
        Ok(blocks) => FromRemotes { blocks, ..FromRemotes::default() },
        Err(error) => {
            tracing::warn!(reason = %error.message, "blocks could not be read from the remotes");
            FromRemotes { has_failed: true, ..FromRemotes::default() }
        }
    }
}

impl Handles<ops::RemoteRead, Caller> for Remotes {
    async fn handle(&self, request: RemoteCids, caller: Caller) -> Result<PushedBlocks, Failure> {
        let is_readable =
            |cid: &&id::Cid| cid.audience().is_none_or(|it| may_read(&self.ctx, caller, it));
        let cids = Vec::from_iter(request.cids.iter().take_while(is_readable).map(id::Cid::to_cid));
        let FromRemotes { mut blocks, has_failed, .. } = self.remote_blocks(&cids).await;
        if has_failed {
            return Err(failure(Code::Unavailable, "a remote could not be read".into()));
        }
        blocks.sort_by_key(|(cid, _)| Some(cid) != cids.first());
        let mut bytes = 0;
        let fitting = blocks.into_iter().take_while(|(_, block)| {
            bytes += block.len();
            bytes <= RANGE_BYTES_MAX as usize
        });
        Ok(PushedBlocks(fitting.map(|(cid, block)| (cid.into(), block)).collect()))
    }
}

/// The blocks in a response that match their CIDs.
fn verified(MergedRange { range, blocks }: MergedRange<Cid>, bytes: &Bytes) -> Vec<(Cid, Bytes)> {
    let block = |(at, cid): (BlockLocation, Cid)| {
        let block = bytes.get((at.offset - range.offset) as usize..)?.get(..at.len as usize)?;
        verify(&cid, block).ok()?;
        // A cached block must not keep the whole response in memory.
        let is_most = 2 * block.len() >= bytes.len() && !block.is_empty();
        Some((cid, if is_most { bytes.slice_ref(block) } else { Bytes::copy_from_slice(block) }))
    };
    blocks.into_iter().filter_map(block).collect()
}

async fn read_located(ctx: &Context, cids: &[Cid], located: RemoteLocations) -> FromRemotes {
    let RemoteLocations { packs, blocks: locations } = located;
    if locations.first().is_none_or(Vec::is_empty) {
        return FromRemotes::default();
    }
    let mut bytes = 0;
    let fits = |(_, locations): &(Cid, Vec<BlockLocation>)| {
        bytes += locations.first().map_or(0, |location| u64::from(location.len));
        bytes <= READ_BYTES_MAX
    };
    let mut missing: BTreeMap<Cid, _> =
        cids.iter().copied().zip(locations).take_while(fits).collect();
    let (mut blocks, mut failed) = (Vec::new(), BTreeSet::new());
    for nth in 0.. {
        let wanted =
            missing.iter().filter_map(|(cid, locations)| Some((*locations.get(nth)?, *cid)));
        let merged = ranges::merge(wanted.collect());
        if merged.is_empty() {
            break;
        }
        let reads: Vec<_> = merged.into_iter().map(|it| read_merged(ctx, &packs, it)).collect();
        let mut reads = stream::iter(reads).buffer_unordered(REQUESTS_AT_ONCE);
        while let Some((found, suspect)) = reads.next().await {
            found.iter().for_each(|(cid, _)| drop(missing.remove(cid)));
            blocks.extend(found);
            failed.extend(suspect);
        }
    }
    if let Some(pack) = failed.first().and_then(|at| packs.get(*at as usize)) {
        let request = RemoteSuspectRequest { name: pack.remote.clone(), pack: pack.id };
        let reported =
            tokio::time::timeout(REPORT_WITHIN, ctx.ask::<ops::RemoteSuspect>(request)).await;
        if !reported.is_ok_and(|result| result.is_ok()) {
            tracing::debug!(pack = %pack.id, "the leader was not told of a pack that failed");
        }
    }
    FromRemotes {
        blocks,
        has_failed: cids.first().is_some_and(|first| missing.contains_key(first)),
        ..FromRemotes::default()
    }
}

/// The good blocks of one request, and the position of its pack unless all were.
async fn read_merged(
    ctx: &Context,
    packs: &[RemotePack],
    merged: MergedRange<Cid>,
) -> (Vec<(Cid, Bytes)>, Option<u32>) {
    let (range, count) = (merged.range, merged.blocks.len());
    let Some(pack) = packs.get(range.pack as usize) else { return (Vec::new(), None) };
    let found = match read_range(ctx, pack, range).await {
        Ok(bytes) => on_bulk_lane(ctx, move || verified(merged, &bytes)).await,
        Err(error) => Err(error),
    };
    let (remote, id) = (&pack.remote, pack.id);
    match found {
        Ok(found) if found.len() == count => (found, None),
        Ok(found) => {
            tracing::error!(%remote, pack = %id, "a remote returned wrong bytes");
            (found, Some(range.pack))
        }
        Err(error) => {
            tracing::warn!(%remote, pack = %id, reason = %error.message, "a pack could not be read");
            (Vec::new(), Some(range.pack))
        }
    }
}

/// From the remote itself, or through a master if this member lacks valid credentials.
async fn read_range(
    ctx: &Context,
    pack: &RemotePack,
    range: BlockLocation,
) -> Result<Bytes, Failure> {
    let BlockLocation { offset, len, .. } = range;
    match read_directly(ctx, pack, offset, len).await {
        Err(error) if matches!(error.fault, RemoteFault::Credentials | RemoteFault::Permission) => {
            let request =
                RemoteRangeRequest { name: pack.remote.clone(), pack: pack.id, offset, len };
            Ok(ctx.ask::<ops::RemoteRange>(request).await?.bytes)
        }
        read => read.map_err(|error| error.failure(&pack.remote)),
    }
}

async fn read_directly(
    ctx: &Context,
    pack: &RemotePack,
    offset: u32,
    len: u32,
) -> Result<Bytes, RemoteError> {
    if len == 0 {
        return Ok(Bytes::new());
    }
    let remote = known_remotes(ctx).into_iter().find(|remote| remote.name == pack.remote);
    let unknown =
        || RemoteError::new(RemoteFault::Credentials, "this node has not heard of it yet");
    let client = remote_client(ctx, &remote.ok_or_else(unknown)?).await?;
    client.get(&pack.object, u64::from(offset)..u64::from(offset) + u64::from(len)).await
}

impl Handles<ops::RemoteRange, Caller> for Remotes {
    async fn handle(
        &self,
        request: RemoteRangeRequest,
        caller: Caller,
    ) -> Result<RemoteBytes, Failure> {
        if !may_read_packs(&self.ctx, caller) {
            return Err(failure(Code::NotPermitted, "a pack may hold private content".into()));
        }
        let RemoteRangeRequest { name, pack: id, offset, len } = request;
        let files = read_catalogs(&self.ctx, |all| {
            Some(all.get(&name)?.packs().get(&id).map(|it| it.files.clone()))
        });
        let has_range =
            |bytes| len <= RANGE_BYTES_MAX && u64::from(offset) + u64::from(len) <= bytes;
        let Some(files) = files.ok_or_else(|| no_remote(&name))?.filter(|it| has_range(it.bytes))
        else {
            return Err(failure(Code::NotFound, format!("{name} has no such range in pack {id}")));
        };
        let pack = RemotePack { remote: name, id, object: files.pack(id) };
        let read = read_directly(&self.ctx, &pack, offset, len).await;
        Ok(RemoteBytes { bytes: read.map_err(|error| error.failure(&pack.remote))? })
    }
}

impl Handles<ops::RemoteSuspect, Caller> for Remotes {
    async fn handle(&self, request: RemoteSuspectRequest, _: Caller) -> Result<Nothing, Failure> {
        let remote =
            read_catalogs(&self.ctx, |all| all.get(&request.name).map(|it| it.remote().clone()));
        let memory = self.of(&remote.ok_or_else(|| no_remote(&request.name))?);
        memory
            .suspects
            .write(|suspects| suspects.len() < SUSPECTS_MAX && suspects.insert(request.pack));
        Ok(Nothing {})
    }
}
