//! Announces the pins that this node holds to the DHT, on the schedule of [`ipfs_kit_core::content::providing`].

mod entities;
mod roots;
mod saved;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::swarm::Swarm;
use ipfs_kit_actors::service::{Runner, Service, ServiceRef};
use ipfs_kit_actors::shared::Shared;
use ipfs_kit_core::content::providing::{
    DEFAULT_INTERVAL_MS, Effect, Input, MAX_QUEUED_KEYS, Providing,
};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{
    self, AnnouncedRequest, AnnouncedRoots, Announcing, CidRequest, Handles, NetworkMode, Nothing,
};
use ipfs_kit_handlers::deny::denylist;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::announcing::roots::{Roots, Update};
use crate::announcing::saved::Saved;

/// The schedule is in wall-clock time, which may jump while the task sleeps.
const SLEEP_MS_MAX: u64 = 60_000;

/// Between looks for a first DHT peer.
const PEERS_PAUSE: Duration = Duration::from_secs(1);

/// Between attempts to reach the public DHT, once only the LAN DHT has taken an announcement.
const PUBLIC_PAUSE: Duration = Duration::from_secs(120);

/// Between looks at the node's addresses.
const ADDRESSES_PAUSE: Duration = Duration::from_secs(60);

/// Between sweeps for changed addresses, because relays may change often.
const ADDRESS_SWEEP_PAUSE: Duration = Duration::from_secs(3600);

pub struct Announcer {
    ctx: Arc<Context>,
    progress: Shared<Option<Announcing>>,
}

impl Announcer {
    pub fn service(ctx: Arc<Context>) -> ServiceRef<Self> {
        ServiceRef::new(move || Self { ctx: Arc::clone(&ctx), progress: Shared::default() })
    }

    /// `None` until the pins are listed.
    pub fn progress(&self) -> Option<Announcing> {
        self.progress.read(|it| *it)
    }
}

impl Service for Announcer {
    const NAME: &'static str = "announcer";

    async fn run(&self, runner: &Runner) {
        let ctx = &*self.ctx;
        let Some(swarm) = ctx.outside.swarm() else { return };
        let roots = Roots::new(ctx, Arc::clone(swarm), ctx.announce);
        Sweeper { ctx, swarm: &**swarm, roots }.run(runner, &self.progress).await;
    }
}

enum Event {
    Listed(Update),
    /// With a key of the batch, if the public DHT should have got it and did not, and with the keys to announce again.
    Done(Input<u64>, Option<Cid>, Vec<u64>),
    ReachedPublic,
    AddressLost,
}

struct Sweeper<'a> {
    ctx: &'a Context,
    swarm: &'a dyn Swarm,
    roots: Roots<'a>,
}

impl Sweeper<'_> {
    async fn run(&self, runner: &Runner, progress: &Shared<Option<Announcing>>) {
        let mut status = runner.register("announce");
        let (executor, clock) = (&*self.ctx.executor, &self.ctx.clock);
        let mut saved = Saved::load(executor, &self.ctx.disk).await;
        // A slice that was swept before the list is complete would miss keys.
        let mut listed = self.roots.first().await.summary;
        let mut schedule = Providing::new(DEFAULT_INTERVAL_MS, saved.cursor);
        // The pins have changed since all of them were last announced.
        let is_stale = listed.fingerprint != saved.fingerprint;
        let mut inputs = vec![if is_stale { Input::SweepAll } else { Input::Wake }];
        let mut running: FuturesUnordered<BoxFuture<'_, Event>> = FuturesUnordered::new();
        running.push(self.roots.next().map(Event::Listed).boxed());
        running.push(self.address_lost(ADDRESSES_PAUSE).boxed());
        let (mut wake_ms, mut awaits_public) = (u64::MAX, false);
        loop {
            let (mut effects, mut next) = (Vec::new(), saved);
            for input in inputs.drain(..) {
                schedule.step(clock.wall_ms(), input, &mut effects);
            }
            for effect in effects {
                match effect {
                    Effect::Save(cursor) => next.cursor = cursor,
                    Effect::WakeAt(at_ms) => wake_ms = at_ms,
                    Effect::Sweep(slices) => running.push(self.sweep(self.roots.within(slices))),
                    Effect::Announce(new) => running.push(self.announce(new)),
                }
            }
            if schedule.is_settled() && next.fingerprint != listed.fingerprint {
                next = Saved { cursor: schedule.cursor(), fingerprint: listed.fingerprint };
            }
            if std::mem::replace(&mut saved, next) != next {
                saved.save(executor, &self.ctx.disk).await;
            }
            let (queued, is_sweeping) = (schedule.pending(), schedule.is_sweeping());
            let shown = Announcing { roots: listed.roots, keys: listed.keys, queued, is_sweeping };
            progress.write(|it| *it = Some(shown));
            let pause = wake_ms.saturating_sub(clock.wall_ms()).min(SLEEP_MS_MAX);
            match tokio::time::timeout(Duration::from_millis(pause), running.next()).await {
                Ok(Some(Event::Listed(update))) => {
                    listed = update.summary;
                    // Apart, because a batch that overflows the queue is left to a sweep.
                    inputs.extend([Input::Added(update.roots), Input::Added(update.below)]);
                    running.push(self.roots.next().map(Event::Listed).boxed());
                }
                Ok(Some(Event::Done(input, lan_only, missed))) => {
                    status.record(!matches!(input, Input::SweepFailed | Input::AnnounceFailed));
                    inputs.extend([input, Input::Added(missed)]);
                    if let Some(key) = lan_only.filter(|_| !awaits_public) {
                        awaits_public = true;
                        running.push(self.reach_public(key).boxed());
                    }
                }
                Ok(Some(Event::ReachedPublic)) => {
                    awaits_public = false;
                    inputs.push(Input::SweepAll);
                }
                Ok(Some(Event::AddressLost)) => {
                    inputs.push(Input::SweepAll);
                    running.push(self.address_lost(ADDRESS_SWEEP_PAUSE).boxed());
                }
                Ok(None) | Err(_) => {
                    wake_ms = u64::MAX;
                    inputs.push(Input::Wake);
                }
            }
        }
    }

    fn sweep<'s>(
        &'s self,
        keys: impl Future<Output = Result<Vec<Cid>, Failure>> + Send + 's,
    ) -> BoxFuture<'s, Event> {
        self.provide(keys, |keys| Input::Swept { keys }, Input::SweepFailed)
    }

    fn announce(&self, new: Vec<u64>) -> BoxFuture<'_, Event> {
        self.provide(self.roots.at(new), |_| Input::Announced, Input::AnnounceFailed)
    }

    /// Announces keys, which are listed once there is a peer to tell, so that a pin removed meanwhile is left out.
    fn provide<'s>(
        &'s self,
        keys: impl Future<Output = Result<Vec<Cid>, Failure>> + Send + 's,
        done: fn(usize) -> Input<u64>,
        failed: Input<u64>,
    ) -> BoxFuture<'s, Event> {
        let provided = async move {
            let network = self.first_dht_peer().await;
            let mut keys = keys.await?;
            let denylist = denylist(self.ctx)?;
            keys.retain(|key| !denylist.denies(&key.to_cid()));
            let Some(first) = keys.first() else {
                return Ok(Event::Done(done(0), None, Vec::new()));
            };
            let (is_public, missed) =
                self.swarm.provide_all(keys.iter().map(Cid::to_cid).collect()).await?;
            if missed.len() > MAX_QUEUED_KEYS {
                return Err(failure(
                    Code::Unavailable,
                    format!("{} keys reached no DHT peer", missed.len()),
                ));
            }
            let lan_only = (network == NetworkMode::Public && !is_public).then(|| first.clone());
            Ok(Event::Done(done(keys.len()), lan_only, missed))
        };
        Box::pin(provided.map(|event: Result<Event, Failure>| {
            event.unwrap_or_else(|error| {
                tracing::warn!(reason = error.message, "pins were not announced; retrying");
                Event::Done(failed, None, Vec::new())
            })
        }))
    }

    /// Ends after at least `pause`, when provider records may have an address that the node has replaced.
    async fn address_lost(&self, pause: Duration) -> Event {
        let (mut seen, mut is_changed, begun) = (BTreeSet::new(), false, Instant::now());
        loop {
            let now =
                BTreeSet::from_iter(self.swarm.info().await.into_iter().flat_map(|it| it.addrs));
            is_changed |= !seen.is_empty() && !now.is_subset(&seen);
            if is_changed && !now.is_empty() && !seen.is_subset(&now) && begun.elapsed() >= pause {
                return Event::AddressLost;
            }
            seen.extend(now);
            tokio::time::sleep(ADDRESSES_PAUSE).await;
        }
    }

    async fn first_dht_peer(&self) -> NetworkMode {
        loop {
            match self.swarm.info().await {
                Ok(info) if info.public_dht_peers + info.lan_dht_peers > 0 => return info.network,
                _ => tokio::time::sleep(PEERS_PAUSE).await,
            }
        }
    }

    /// Ends when the public DHT takes this key, or it is no longer announced.
    async fn reach_public(&self, key: Cid) -> Event {
        let key = key.to_cid();
        loop {
            tokio::time::sleep(PUBLIC_PAUSE).await;
            if !self.swarm.info().await.is_ok_and(|info| info.public_dht_peers > 0) {
                continue;
            }
            let listed = self.roots.at(vec![self.swarm.position(&key)]).await;
            if listed.is_ok_and(|keys| keys.is_empty())
                || matches!(self.swarm.provide_all(vec![key]).await, Ok((true, _)))
            {
                return Event::ReachedPublic;
            }
        }
    }
}

impl Handles<ops::PinRecheck, Caller> for Announcer {
    async fn handle(&self, request: CidRequest, _: Caller) -> Result<Nothing, Failure> {
        // Only what is stored, so that callers can't grow the set without limit.
        if self.ctx.blocks.has(request.cid.to_cid()) {
            self.ctx.holdings.changes.mark(&request.cid);
        }
        Ok(Nothing {})
    }
}

impl Handles<ops::PinAnnounced, Caller> for Announcer {
    async fn handle(
        &self,
        request: AnnouncedRequest,
        _: Caller,
    ) -> Result<AnnouncedRoots, Failure> {
        let AnnouncedRequest { mut cids, announce } = request;
        if cids.len() > PAGE_MAX {
            return Err(failure(
                Code::TooLarge,
                format!("at most {PAGE_MAX} roots can be checked at once"),
            ));
        }
        self.ctx
            .linearizable(|state| {
                cids.retain(|cid| {
                    state.claims(cid).iter().any(|claim| announce.covers_claim(claim))
                });
                AnnouncedRoots { cids }
            })
            .await
    }
}
