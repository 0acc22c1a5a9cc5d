//! CacheActor: the cache's work that no reader waits for. It writes the disk tier and prefetches; the blocks themselves
//! are in [`Tiers`], where readers find them without it.

use std::sync::Arc;
use std::time::Duration;

use actix::{Actor, AsyncContext, Handler, Message};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::cache::figures::{LocalTier, Pattern};
use ipfs_kit_core::cache::guess::{Effect, Folder, Guesser, Read};
use ipfs_kit_core::id::{Cid, NodeId};
use tokio::time::Instant;

use crate::content::ipfs::IpfsActor;
use crate::content::ipfs::read::Blocks;
use crate::content::tiers::revalidation::Revalidator;
use crate::content::tiers::{Purpose, Tiers};
use crate::deadlines;
use crate::ports::{Executor, WorkLane, work};
use crate::shared::Shared;
use crate::supervision::{ActorRef, Ctx, supervised};

mod prefetch;

/// Between two looks at the room on the disk, and at prefetched blocks that nobody has read.
const REVIEW: Duration = Duration::from_secs(5);
/// While readers are fetching, the disk's writer pauses so many times as long as it has worked.
const PAUSE_FACTOR: u32 = 3;
/// While so many prefetches are under way, reads lead to no more.
const PREFETCHES_MAX: usize = 4;

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// The blocks.
    pub tiers: Arc<Tiers>,
    /// Is told of private content, also while every read is a hit.
    pub revalidator: Revalidator,
    /// Finds those that are prefetched.
    pub ipfs: ActorRef<IpfsActor>,
    /// Runs the blocking parts.
    pub executor: Arc<dyn Executor>,
    /// Bytes of prefetched blocks that may wait for their reader.
    pub prefetch_bytes: u64,
}

/// See the module.
pub struct CacheActor {
    deps: Deps,
    guesser: Guesser,
    prefetches: usize,
    is_writing: bool,
    /// Whether the last write failed, which the log has been told.
    is_failing: bool,
    is_pruning: bool,
}

/// A reader has opened a file that is not stored here.
#[derive(Message, Debug, Clone)]
#[rtype(result = "()")]
pub struct Opened {
    /// What it reads.
    pub read: Read,
    /// Members that probably have it, best first.
    pub sources: Vec<NodeId>,
}

/// Blocks wait for the disk.
#[derive(Message, Debug, Clone, Copy)]
#[rtype(result = "()")]
pub struct WriteCache;

#[derive(Message)]
#[rtype(result = "()")]
struct Pruned;

#[derive(Message)]
#[rtype(result = "()")]
struct Written(Result<(), String>);

#[derive(Message)]
#[rtype(result = "()")]
enum Prefetched {
    Parts,
    Listing(Folder, Option<Vec<(Cid, u64)>>),
}

impl CacheActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        let guesser = Guesser::new(deps.prefetch_bytes);
        let (is_writing, is_failing, is_pruning) = Default::default();
        Self { deps, guesser, prefetches: 0, is_writing, is_failing, is_pruning }
    }

    fn prune(&mut self, ctx: &mut Ctx<Self>) {
        if !self.deps.tiers.needs_pruning() || std::mem::replace(&mut self.is_pruning, true) {
            return;
        }
        let Deps { tiers, executor, .. } = self.deps.clone();
        ctx.task("prune", deadlines::DISK, async move {
            // The next review repeats it.
            let _ = work(&*executor, WorkLane::Bulk, move || tiers.prune()).await;
            Pruned
        });
    }

    fn write(&mut self, ctx: &mut Ctx<Self>) {
        if std::mem::replace(&mut self.is_writing, true) {
            return;
        }
        let Deps { tiers, executor, .. } = self.deps.clone();
        ctx.task("write-cache", deadlines::DISK, async move {
            let (begun, queued, tended) =
                (Instant::now(), tiers.queued_blocks(), Arc::clone(&tiers));
            let job = move || tended.tend_disk().map_err(|error| error.to_string());
            // Not the idle lane: a thread that hardly gets to run would hold locks that readers need.
            let written = work(&*executor, WorkLane::Bulk, job).await;
            if tiers.queued_blocks() > queued {
                tokio::time::sleep((begun.elapsed() * PAUSE_FACTOR).min(REVIEW)).await;
            }
            Written(written.unwrap_or_else(|error| Err(error.to_string())))
        });
    }

    fn drive(&mut self, effect: Effect, sources: Vec<NodeId>, ctx: &mut Ctx<Self>) {
        let Deps { tiers, ipfs, .. } = self.deps.clone();
        let blocks = |pattern| Blocks {
            ipfs,
            tiers,
            sources: Shared::new(sources),
            purpose: Purpose::Prefetch(pattern),
            farthest: Tier::Remote,
            access: Default::default(),
        };
        self.prefetches += 1;
        ctx.task("prefetch", deadlines::MEMBERS, async move {
            match effect {
                Effect::Fetch(pattern, parts) => {
                    prefetch::attempt(prefetch::parts(blocks(pattern), parts)).await;
                    Prefetched::Parts
                }
                Effect::List(folder) => {
                    let listing = prefetch::entries(blocks(Pattern::Folder), &folder);
                    let entries = prefetch::attempt(listing).await;
                    Prefetched::Listing(folder, entries)
                }
            }
        });
    }
}

impl Actor for CacheActor {
    type Context = Ctx<Self>;

    fn started(&mut self, ctx: &mut Ctx<Self>) {
        ctx.run_interval(REVIEW, |actor, ctx| {
            let tiers = &actor.deps.tiers;
            tiers.ahead.write(|ahead| ahead.expire(tiers.now_ms()));
            if tiers.unwritten_blocks() > 0 || tiers.held(LocalTier::Disk).blocks > 0 {
                actor.write(ctx);
            }
            actor.deps.revalidator.note_privacy();
            actor.prune(ctx);
        });
    }
}

supervised!(CacheActor);

impl Handler<WriteCache> for CacheActor {
    type Result = ();

    fn handle(&mut self, _: WriteCache, ctx: &mut Ctx<Self>) {
        if !self.is_failing {
            self.write(ctx);
        }
    }
}

impl Handler<Pruned> for CacheActor {
    type Result = ();

    fn handle(&mut self, _: Pruned, _: &mut Ctx<Self>) {
        self.is_pruning = false;
    }
}

impl Handler<Written> for CacheActor {
    type Result = ();

    fn handle(&mut self, Written(result): Written, ctx: &mut Ctx<Self>) {
        self.is_writing = false;
        let was_failing = std::mem::replace(&mut self.is_failing, result.is_err());
        match result {
            Ok(()) if self.deps.tiers.unwritten_blocks() > 0 => self.write(ctx),
            Ok(()) => {}
            Err(reason) if was_failing => tracing::debug!(%reason, "the disk tier still fails"),
            Err(reason) => tracing::warn!(%reason, "the cache's disk tier takes no blocks"),
        }
    }
}

impl Handler<Opened> for CacheActor {
    type Result = ();

    fn handle(&mut self, Opened { read, sources }: Opened, ctx: &mut Ctx<Self>) {
        let allowance = |pattern| match self.prefetches < PREFETCHES_MAX {
            true => self.deps.tiers.ahead.read(|ahead| ahead.allowance_bytes(pattern)),
            false => 0,
        };
        for effect in self.guesser.read(&read, allowance) {
            self.drive(effect, sources.clone(), ctx);
        }
    }
}

impl Handler<Prefetched> for CacheActor {
    type Result = ();

    fn handle(&mut self, done: Prefetched, _: &mut Ctx<Self>) {
        self.prefetches -= 1;
        if let Prefetched::Listing(folder, entries) = done {
            self.guesser.listed(folder, entries);
        }
    }
}
