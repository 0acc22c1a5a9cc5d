//! Finds blocks in the packs, on a master or a standalone node. Each pack's index is read once, when it is first needed.

use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::RemoteClient;
use ipfs_kit_content::pack::{self, Entry};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, BlockLocation, Handles, RemoteCids, RemoteLocations, RemotePack};
use ipfs_kit_core::remote::catalog::{Catalog, Pack, PackFiles, PackState, STEP_ITEMS_MAX};
use ipfs_kit_core::remote::locator::{BlockKey, Locator, Place};
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault};
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::Remotes;
use crate::catalogs::{Stopped, on_bulk_lane, read_catalog, read_catalogs, remote_client};
use crate::memory::Loading;

const LOADED_AT_ONCE: usize = 16;

/// How long a failure to load is repeated to readers, so that a failing remote does not delay each of them.
const FAILURE_TTL: Duration = Duration::from_secs(5);

/// How long a reader waits for indexes. Those that have arrived stay for its next attempt.
const LOAD_WITHIN: Duration = Duration::from_secs(12);

/// Locations of one block in a response.
const LOCATIONS_MAX: usize = 3;

/// Gives a block's readable places in one remote, each with the state of its pack. Beside private content, superseded
/// packs are left out: they have the public blocks of what was made private.
fn places(
    catalog: &Catalog,
    has_private: bool,
) -> impl Fn(&Locator, &Cid) -> Vec<(PackState, Place)> {
    let hides = LazyCell::new(move || has_private && !catalog.may_need_superseded());
    move |locator, cid| {
        let with_state = |place: Place| Some((catalog.packs().get(&place.pack)?.state, place));
        let found = locator.find(BlockKey::of(&cid.to_cid())).filter_map(with_state);
        let is_hidden = |pack| catalog.is_superseded(pack) && *hides;
        found.filter(|(state, place)| state.is_readable() && !is_hidden(place.pack)).collect()
    }
}

/// The next packs to load. Those of the block's own copy come first, because a read begins with a pin's root.
fn unloaded(
    catalog: &Catalog,
    locator: &Locator,
    loading: &Loading,
    wanted: Option<&Cid>,
) -> Vec<(PackId, PackFiles)> {
    let copy = wanted.and_then(|root| catalog.copies().get(root));
    let own = copy
        .iter()
        .flat_map(|copy| &copy.packs)
        .filter_map(|(id, _)| catalog.packs().get_key_value(id));
    let is_missing = |(id, pack): &(&PackId, &Pack)| {
        pack.state.is_readable() && !locator.has(**id) && !loading.undecodable.contains_key(id)
    };
    let mut next: Vec<_> = own.filter(is_missing).take(LOADED_AT_ONCE).collect();
    if next.is_empty() {
        next = catalog.packs().iter().filter(is_missing).take(LOADED_AT_ONCE).collect();
    }
    next.into_iter().map(|(id, pack)| (*id, pack.files.clone())).collect()
}

impl Handles<ops::RemoteLocate, Caller> for Remotes {
    async fn handle(&self, request: RemoteCids, _: Caller) -> Result<RemoteLocations, Failure> {
        let cids = &request.cids;
        if cids.len() > STEP_ITEMS_MAX {
            return Err(failure(
                Code::TooLarge,
                format!("a request has at most {STEP_ITEMS_MAX} CIDs"),
            ));
        }
        let Some(first) = cids.first() else { return Ok(RemoteLocations::default()) };
        let mut remotes: Vec<Remote> =
            read_catalogs(&self.ctx, |all| all.all().map(|it| it.remote().clone()).collect());
        remotes.retain(|remote| remote.kind.has_packs());
        let loaded =
            join_all(remotes.iter().map(|remote| load_for_reader(self, remote, first))).await;
        let locations = locations(self, &remotes, cids);
        if locations.blocks.first().is_some_and(Vec::is_empty) {
            loaded.into_iter().collect::<Result<(), Failure>>()?;
            // A master that no leader feeds may not know the pack.
            if !self.ctx.cluster.guide.follows() {
                return Err(failure(
                    Code::Unavailable,
                    "this master has no contact with a leader".into(),
                ));
            }
        }
        Ok(locations)
    }
}

fn locations(service: &Remotes, remotes: &[Remote], cids: &[Cid]) -> RemoteLocations {
    let mut found = vec![Vec::new(); cids.len()];
    let (mut numbers, mut packs) = (BTreeMap::new(), Vec::new());
    let has_private = service.ctx.cluster.has_private();
    for remote in remotes {
        let memory = service.of(remote);
        read_catalog(&service.ctx, remote, |catalog| {
            let places = places(catalog, has_private);
            for (cid, found) in cids.iter().zip(&mut found) {
                for (state, place) in memory.locator.read(|it| places(it, cid)) {
                    let Place { pack: id, offset, len } = place;
                    let Some(pack) = catalog.packs().get(&id) else { continue };
                    let pack = *numbers.entry((&remote.name, id)).or_insert_with(|| {
                        packs.push(RemotePack {
                            remote: remote.name.clone(),
                            id,
                            object: pack.files.pack(id),
                        });
                        packs.len() as u32 - 1
                    });
                    found.push((state, BlockLocation { pack, offset, len }));
                }
            }
        });
    }
    let best = |mut found: Vec<(PackState, BlockLocation)>| {
        found.sort_unstable();
        found.into_iter().take(LOCATIONS_MAX).map(|(_, location)| location).collect()
    };
    RemoteLocations { packs, blocks: found.into_iter().map(best).collect() }
}

/// An error means that the block may be in a pack whose index is not loaded.
async fn load_for_reader(service: &Remotes, remote: &Remote, cid: &Cid) -> Result<(), Failure> {
    let late = RemoteError::new(RemoteFault::Endpoint, "its indexes are still being read");
    let memory = service.of(remote);
    if memory.is_stalled.load(Relaxed) {
        return Err(late.failure(&remote.name));
    }
    let loading = tokio::time::timeout(LOAD_WITHIN, load_indexes(service, remote, Some(cid)));
    let Ok(loaded) = loading.await else {
        memory.is_stalled.store(true, Relaxed);
        service.stalled.notify_one();
        return Err(late.failure(&remote.name));
    };
    match loaded {
        Ok(true) => Ok(()),
        Ok(false) => {
            let error =
                RemoteError::new(RemoteFault::Corrupt, "some of its packs cannot be decoded");
            Err(error.failure(&remote.name))
        }
        Err(stopped) => Err(Stopped::failure(stopped, remote)),
    }
}

/// Continues loading where a reader has timed out, so that a hanging remote does not delay every search.
pub(crate) async fn load_stalled_indexes(service: &Remotes) {
    loop {
        let mut remotes: Vec<Remote> =
            read_catalogs(&service.ctx, |all| all.all().map(|it| it.remote().clone()).collect());
        remotes.retain(|remote| service.of(remote).is_stalled.load(Relaxed));
        if remotes.is_empty() {
            service.stalled.notified().await;
            continue;
        }
        join_all(remotes.iter().map(|remote| load_stalled(service, remote))).await;
    }
}

async fn load_stalled(service: &Remotes, remote: &Remote) {
    match load_indexes(service, remote, None).await {
        Ok(_) => service.of(remote).is_stalled.store(false, Relaxed),
        Err(stopped) => {
            let reason = stopped.failure(remote).message;
            tracing::warn!(%reason, "the indexes of a remote could not be read");
            tokio::time::sleep(FAILURE_TTL).await;
        }
    }
}

/// Loads indexes until a block is found in an intact pack, or all of them. `false`: it had to leave some out.
pub(crate) async fn load_indexes(
    service: &Remotes,
    remote: &Remote,
    wanted: Option<&Cid>,
) -> Result<bool, Stopped> {
    let memory = service.of(remote);
    let is_found = |cid| {
        let has_private = service.ctx.cluster.has_private();
        let found = read_catalog(&service.ctx, remote, |it| {
            memory.locator.read(|all| places(it, has_private)(all, cid))
        });
        found.into_iter().flatten().any(|(state, _)| state < PackState::Damaged)
    };
    while !wanted.is_some_and(is_found) {
        // For one batch only, so that a reader whose block is in it does not wait for the rest.
        let mut loading = memory.loading.lock().await;
        loading.undecodable.retain(|_, at| at.elapsed() < FAILURE_TTL);
        let next = read_catalog(&service.ctx, remote, |catalog| match loading.complete_at {
            Some(revision) if revision == catalog.revision() => (revision, Vec::new()),
            _ => (
                catalog.revision(),
                memory.locator.read(|it| unloaded(catalog, it, &loading, wanted)),
            ),
        });
        let (revision, next) = next.unwrap_or_default();
        if next.is_empty() {
            return Ok(finish_loading(service, remote, &mut loading, revision));
        }
        if let Some((_, error)) =
            loading.failed.as_ref().filter(|(at, _)| at.elapsed() < FAILURE_TTL)
        {
            return Err(error.clone().into());
        }
        // Until it is known otherwise, also if the reader gives up.
        let slow = RemoteError::new(RemoteFault::Endpoint, "it is slow to return its indexes");
        loading.failed = Some((Instant::now(), slow));
        let loaded = load_some(service, remote, &next, &mut loading).await;
        loading.failed = None;
        if let Err(Stopped::Remote(error)) = &loaded {
            loading.failed = Some((Instant::now(), error.clone()));
        }
        loaded?;
        memory.is_stalled.store(false, Relaxed);
    }
    Ok(true)
}

/// Forgets the packs that are gone, and says whether every pack that should be intact is loaded.
fn finish_loading(
    service: &Remotes,
    remote: &Remote,
    loading: &mut Loading,
    revision: u64,
) -> bool {
    if loading.complete_at == Some(revision) {
        return true;
    }
    loading.complete_at = loading.undecodable.is_empty().then_some(revision);
    let memory = service.of(remote);
    let looked = read_catalog(&service.ctx, remote, |catalog| {
        let is_gone = |id: &&PackId| !catalog.packs().contains_key(id);
        let gone: BTreeSet<PackId> =
            memory.locator.read(|it| it.packs().iter().filter(is_gone).copied().collect());
        let is_needed = |id: &PackId| {
            catalog.used_bytes(*id).is_some()
                && catalog.packs().get(id).is_some_and(|it| it.state < PackState::Damaged)
        };
        (gone, !loading.undecodable.keys().any(is_needed))
    });
    let (gone, is_complete) = looked.unwrap_or_default();
    memory.locator.write(|locator| locator.remove(&gone));
    is_complete
}

async fn load_some(
    service: &Remotes,
    remote: &Remote,
    packs: &[(PackId, PackFiles)],
    loading: &mut Loading,
) -> Result<(), Stopped> {
    let (memory, client) = (service.of(remote), remote_client(&service.ctx, remote).await?);
    let read =
        join_all(packs.iter().map(|(id, files)| read_index(&service.ctx, &*client, *id, files)))
            .await;
    let mut failed = Ok(());
    for ((id, files), read) in packs.iter().zip(read) {
        let read = match read {
            Err(Stopped::Remote(error)) if error.is_damage() => {
                memory.suspects.write(|suspects| suspects.insert(*id));
                scan_pack(&service.ctx, &*client, *id, files).await
            }
            read => read,
        };
        match read {
            Ok(entries) => memory.locate(*id, &entries),
            Err(Stopped::Remote(error)) if error.is_damage() => {
                loading.undecodable.insert(*id, Instant::now());
            }
            Err(stopped) => failed = Err(stopped),
        }
    }
    failed
}

/// The entries of an index that matches its committed hash.
pub(crate) async fn read_index(
    ctx: &Context,
    client: &dyn RemoteClient,
    id: PackId,
    files: &PackFiles,
) -> Result<Vec<Entry>, Stopped> {
    let (index, expected) =
        (client.get(&files.index(id), 0..files.index_bytes).await?, files.index_hash);
    let decode = move || {
        pack::read_index(id.0, &index).ok().filter(|_| pack::index_hash(&index) == expected)
    };
    let corrupt =
        || RemoteError::new(RemoteFault::Corrupt, format!("{} is corrupt", id.index_name()));
    Ok(on_bulk_lane(ctx, decode).await?.ok_or_else(corrupt)?)
}

/// The entries of a pack in which every block matches its CID.
pub(crate) async fn scan_pack(
    ctx: &Context,
    client: &dyn RemoteClient,
    id: PackId,
    files: &PackFiles,
) -> Result<Vec<Entry>, Stopped> {
    let bytes = client.get(&files.pack(id), 0..files.bytes).await?;
    let scanned = on_bulk_lane(ctx, move || pack::scan(id.0, &bytes)).await?;
    let corrupt = |error| {
        RemoteError::new(RemoteFault::Corrupt, format!("{} is corrupt: {error}", id.pack_name()))
    };
    Ok(scanned.map_err(corrupt)?)
}
