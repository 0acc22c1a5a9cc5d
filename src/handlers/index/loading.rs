//! Shards come into a master's memory: segments from their holders, tails from the state.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::index::shards::Loaded;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::index::{Head, ShardId};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{self, PinInfo, PinLsRequest};
use ipfs_kit_core::pin::{Pin, PinSpec, Replica, Replicas, SharedPin};
use ipfs_kit_core::state::{Listed, Tail};
use ipfs_kit_index::{Error, File, Manifest, Segment, Shard};
use tokio::time::Instant;

use crate::refusals::stopping;
use crate::small_files::read_small;
use crate::{Caller, Context, failure};

/// How long a query waits for segments.
const READ_WITHIN: Duration = Duration::from_secs(10);

/// How long further queries then fail at once.
const READ_AGAIN: Duration = Duration::from_secs(1);

pub(crate) const REBUILD: &str = "no pin is affected; `index.rebuild` writes the index anew";

pub(crate) fn index_failure(error: Error) -> Failure {
    match error {
        Error::Query { reason } => failure(Code::Usage, reason)
            .hint("a filter looks like: size_bytes > 1MiB and (tags contains raw or name ends-with '.csv')"),
        other => failure(Code::Corrupt, with_causes(&other)).hint(REBUILD),
    }
}

pub(crate) async fn index_work<T: Send + 'static>(
    ctx: &Context,
    job: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Failure> {
    ctx.shards.work(job).await.map_err(|_| stopping())?.map_err(index_failure)
}

/// A shard with all that is applied here, unless it says that its segments are unreadable.
pub(crate) async fn current(ctx: &Context, shard: ShardId) -> Result<Loaded, Failure> {
    let state = &ctx.consensus().state;
    let mut place = ctx.shards.lock(shard).await;
    loop {
        let head = state.read(|state| state.shard_head(shard).clone());
        let loaded = load(ctx, &mut place, head).await;
        loaded.is_queried = true;
        let tail = state.read(|state| {
            let is_same = *state.shard_head(shard) == loaded.head;
            is_same.then(|| state.tail(shard, loaded.current.version))
        });
        let Some(tail) = tail else { continue };
        if !tail.is_empty() && loaded.unreadable.is_none() {
            let Loaded { current, stored, .. } = loaded.clone();
            loaded.current = index_work(ctx, move || current.follow(&tail, &stored)).await?;
        }
        return Ok(loaded.clone());
    }
}

/// Reads the segments of a head into a shard's place, unless they are there.
pub(crate) async fn load<'a>(
    ctx: &Context,
    place: &'a mut Option<Loaded>,
    head: Head,
) -> &'a mut Loaded {
    let is_good = |loaded: &mut Loaded| {
        loaded.head == head
            && loaded.unreadable.as_ref().is_none_or(|(at, _)| at.elapsed() < READ_AGAIN)
    };
    if let Some(loaded) = place.take_if(is_good) {
        return place.insert(Loaded { used: Instant::now(), ..loaded });
    }
    let known = place.as_ref().map(|loaded| loaded.stored.clone()).unwrap_or_default();
    let read = tokio::time::timeout(READ_WITHIN, read_shard(ctx, &head, &known)).await;
    let late = |_| Err(failure(Code::Timeout, "the index's segments did not come in time".into()));
    place.insert(Loaded::new(head, read.unwrap_or_else(late)))
}

/// The segments of a head. Those that an earlier one had are taken from `known`.
pub(crate) async fn read_shard(
    ctx: &Context,
    head: &Head,
    known: &Shard,
) -> Result<Shard, Failure> {
    let (mut segments, version) = (Vec::new(), head.version);
    if let Some(folder) = &head.manifest {
        let path = format!("{folder}/{}", Manifest::NAME);
        let (_, manifest) = read_small(ctx, &path, Manifest::BYTES_MAX, ctx.local_caller()).await?;
        for File { name, size_bytes, .. } in
            Manifest::parse(&manifest).map_err(index_failure)?.files
        {
            if let Some(same) = known.segments().find(|it| it.name == name) {
                segments.push(same.clone());
                continue;
            }
            let (_, bytes) =
                read_small(ctx, &format!("{folder}/{name}"), size_bytes, ctx.local_caller())
                    .await?;
            let resident = ctx.shards.resident.clone();
            segments.push(index_work(ctx, move || Segment::open(name, bytes, &resident)).await?);
        }
    }
    index_work(ctx, move || Shard::open(segments, version)).await
}

/// Records of the pins that this node is to hold, each under the one name that it knows.
pub(crate) async fn own_part(ctx: &Context, listing_for: Option<Caller>) -> Result<Shard, Failure> {
    let mut pins: Vec<SharedPin> = ctx.view().read(|view| view.pins().values().cloned().collect());
    if let Some(caller) = listing_for {
        let mut request = PinLsRequest { limit: Some(limits::PAGE_MAX), ..Default::default() };
        loop {
            let page = ctx.ask_for::<ops::PinLs>(request.clone(), caller).await?;
            pins.extend(page.items.into_iter().map(own_pin));
            let Some(next) = page.next else { break };
            request.after = Some(next);
        }
    }
    index_work(ctx, move || {
        let tail = Tail { roots: pins.into_iter().map(Listed::of).collect(), ..Tail::default() };
        Shard::default().follow(&tail, &Shard::default())
    })
    .await
}

/// A pin of a node without a cluster, as a cluster would have it.
fn own_pin(info: PinInfo) -> SharedPin {
    let PinInfo {
        cid,
        name,
        metadata,
        replicas_min,
        replicas_max,
        expires_ms,
        size_bytes,
        kind,
        ..
    } = info;
    let spec = PinSpec {
        cid,
        name,
        metadata,
        replicas_min,
        replicas_max,
        expires_ms,
        size_bytes,
        kind,
        origin: None,
    };
    let mut replicas = Replicas::default();
    for copy in info.replicas {
        replicas.insert(copy.node, Replica { granted: info.revision, state: copy.state });
    }
    SharedPin::from(&Pin { spec, created_ms: info.created_ms, revision: info.revision, replicas })
}
