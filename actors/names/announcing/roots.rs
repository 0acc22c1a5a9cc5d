//! Keeps the list of announced keys in step with what this node holds.
//!
//! A view has no claims, so a holder asks a master which of its roots to announce: when one changes here, when the
//! leader tells it of a new public claim, and all of them every hour.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::swarm::Swarm;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::content::providing::keys::Keys;
use ipfs_kit_core::content::providing::keyspace::Region;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{self, AnnouncedRequest};
use ipfs_kit_core::pin::network::Announce;
use ipfs_kit_handlers::deny::denylist;
use ipfs_kit_handlers::refusals::stopping;
use ipfs_kit_handlers::{Context, failure};
use ipfs_kit_store::blocks::GetError;
use tokio::time::Instant;

use crate::announcing::entities::entities;

const CHECK_ALL_EVERY: Duration = Duration::from_secs(3600);

const RETRY_FIRST: Duration = Duration::from_millis(500);

const RETRY_MAX: Duration = Duration::from_secs(60);

/// The size and fingerprint of the list.
#[derive(Clone, Copy, Default)]
pub(super) struct Summary {
    pub(super) roots: usize,
    pub(super) keys: usize,
    pub(super) fingerprint: u64,
}

/// A change of the list.
#[derive(Default)]
pub(crate) struct Update {
    /// The positions of the new roots.
    pub(super) roots: Vec<u64>,
    /// Those of the new keys below them.
    pub(super) below: Vec<u64>,
    pub(super) summary: Summary,
}

pub(crate) struct Roots<'a> {
    ctx: &'a Context,
    swarm: Arc<dyn Swarm>,
    announce: Announce,
    /// Locked only on blocking threads, because one root can have a million keys.
    keys: Arc<Mutex<Keys>>,
    check_all_at: Shared<Instant>,
}

impl<'a> Roots<'a> {
    pub(super) fn new(ctx: &'a Context, swarm: Arc<dyn Swarm>, announce: Announce) -> Self {
        ctx.holdings.changes.watch();
        let (keys, check_all_at) = (Arc::default(), Shared::new(Instant::now()));
        Self { ctx, swarm, announce, keys, check_all_at }
    }

    /// Checks every root that is held.
    pub(super) async fn first(&self) -> Update {
        self.check_all_at.write(|at| *at = Instant::now() + CHECK_ALL_EVERY);
        let holdings = self.ctx.holdings.clone();
        let roots = self.with_keys(move |_| holdings.roots()).await;
        self.check(roots.unwrap_or_default()).await
    }

    /// Waits for the next roots to check, and checks them.
    pub(super) async fn next(&self) -> Update {
        let changed = self.ctx.holdings.changes.take();
        match tokio::time::timeout_at(self.check_all_at.read(|at| *at), changed).await {
            Ok(roots) => self.check(roots).await,
            Err(_) => self.first().await,
        }
    }

    pub(super) async fn within(&self, slices: Vec<Region>) -> Result<Vec<Cid>, Failure> {
        self.with_keys(move |keys| {
            slices.into_iter().flat_map(|it| keys.within(it)).cloned().collect()
        })
        .await
    }

    pub(super) async fn at(&self, positions: Vec<u64>) -> Result<Vec<Cid>, Failure> {
        self.with_keys(|keys| positions.into_iter().filter_map(|it| keys.at(it).cloned()).collect())
            .await
    }

    async fn check(&self, roots: Vec<Cid>) -> Update {
        let mut update = Update::default();
        let pages = roots.chunks(PAGE_MAX).chain(roots.is_empty().then_some(&[][..]));
        for page in pages.collect::<Vec<_>>() {
            let mut pause = RETRY_FIRST;
            while let Err(error) = self.check_page(page, &mut update).await {
                tracing::warn!(reason = error.message, "can't list the pins to announce; retrying");
                tokio::time::sleep(pause).await;
                pause = RETRY_MAX.min(2 * pause);
            }
        }
        update
    }

    async fn check_page(&self, roots: &[Cid], update: &mut Update) -> Result<(), Failure> {
        let (wanted, roots) = (self.wanted(roots).await?, roots.to_vec());
        let (blocks, swarm) = (self.ctx.blocks.clone(), Arc::clone(&self.swarm));
        let get = move |cid| match blocks.get(cid) {
            // It is repaired or reported elsewhere, and must not keep the rest from being announced.
            Err(error @ (GetError::Corrupt { .. } | GetError::Disk(_))) => {
                tracing::warn!(%cid, %error, "the content below a block is not announced");
                Ok::<_, std::convert::Infallible>(None)
            }
            Ok(block) => Ok(block),
        };
        let job = move |keys: &mut Keys| {
            let mut new = Update::default();
            for root in roots {
                if !wanted.contains(&root) {
                    keys.remove(&root);
                } else if !keys.contains(&root) {
                    let Ok(found) = entities(root.to_cid(), &get);
                    new.roots.push(swarm.position(&root.to_cid()));
                    let found =
                        found.into_iter().map(|cid| (swarm.position(&cid.to_cid()), cid)).collect();
                    let below = keys.insert(root, found).into_iter();
                    new.below.extend(below.filter(|it| Some(it) != new.roots.last()));
                }
            }
            let (roots, count) = keys.counts();
            Update {
                summary: Summary { roots, keys: count, fingerprint: keys.fingerprint() },
                ..new
            }
        };
        let new = self.with_keys(job).await?;
        update.roots.extend(new.roots);
        update.below.extend(new.below);
        update.summary = new.summary;
        Ok(())
    }

    /// Those of these roots that are held and to be announced.
    async fn wanted(&self, roots: &[Cid]) -> Result<BTreeSet<Cid>, Failure> {
        let Self { ctx, announce, .. } = *self;
        let public = roots.iter().filter(|root| !root.is_private());
        let held = ctx.holdings.held_of(public.cloned().collect()).await;
        let (mut wanted, mut cids) = (BTreeSet::new(), Vec::new());
        for (root, label) in held.map_err(|reason| failure(Code::Busy, reason))? {
            match label {
                Some(own) => {
                    wanted.extend(announce.covers(&own.name, &own.metadata).then_some(root))
                }
                None => cids.push(root),
            }
        }
        if !cids.is_empty() {
            let request = AnnouncedRequest { cids, announce };
            wanted.extend(ctx.ask::<ops::PinAnnounced>(request).await?.cids);
        }
        if !wanted.is_empty() {
            let denylist = denylist(ctx)?;
            wanted.retain(|root| !denylist.denies(&root.to_cid()));
        }
        Ok(wanted)
    }

    async fn with_keys<R: Send + 'static>(
        &self,
        job: impl FnOnce(&mut Keys) -> R + Send + 'static,
    ) -> Result<R, Failure> {
        let keys = Arc::clone(&self.keys);
        let job = move || job(&mut keys.lock().unwrap_or_else(PoisonError::into_inner));
        work(&*self.ctx.executor, WorkLane::Bulk, job).await.map_err(|_| stopping())
    }
}
