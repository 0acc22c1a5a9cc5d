//! Compares a bucket with the state. After a restore, it has packs from after the backup; an operator decides about them.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::{LISTED_MAX, RemoteClient};
use ipfs_kit_content::pack::{self, Entry};
use ipfs_kit_core::claim::{self, Claim, Owner, RECOVERED, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, DamagedPack, Handles, Line, PinAddRequest, PinsAddRequest, ReconcileAction,
    RemoteReconcileRequest, RemoteReconciled, UnknownPack,
};
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::remote::catalog::{CatalogStep, PackFiles, PackState};
use ipfs_kit_core::remote::objects::{Blob, Marker, PACKS, PackId, RemoteObject};
use ipfs_kit_core::remote::op::FilesStep;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault, RemoteKind, marks};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::content::content_stat;
use ipfs_kit_handlers::private::register;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::Remotes;
use crate::catalogs::{
    PAGE_TIME, Stopped, check_may_manage_remotes, commit_step, mark_packs, read_back, read_catalog,
    remote_client, remote_named,
};
use crate::files::{commit_files, list_markers};
use crate::locate::scan_pack;
use crate::verify::cursor;

const PINNED_AT_ONCE: usize = 512;

impl Handles<ops::RemoteReconcile, Caller> for Remotes {
    async fn handle(
        &self,
        request: RemoteReconcileRequest,
        caller: Caller,
    ) -> Result<RemoteReconciled, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let remote = remote_named(&self.ctx, &request.name).await?;
        let after = cursor(request.after.as_deref())?;
        let page = match remote.kind {
            RemoteKind::S3 => reconcile_page(self, &remote, request.action, after).await,
            // Their entries cannot be told from those of other clients.
            RemoteKind::Pinning | RemoteKind::Storacha => Ok(RemoteReconciled::default()),
        };
        let page = page.map_err(|stopped| stopped.failure(&remote))?;
        if page.next.is_none() && request.action != ReconcileAction::Report {
            commit_step(&self.ctx, &remote, CatalogStep::Reconcile).await?;
        }
        Ok(page)
    }
}

/// Fails if the bucket has packs from after a restored backup, or cannot be listed.
pub(crate) async fn check_no_unknown_packs(
    service: &Remotes,
    remote: &Remote,
) -> Result<(), Failure> {
    let is_doubtful = remote.kind == RemoteKind::S3
        && read_catalog(&service.ctx, remote, |it| it.needs_reconcile()) == Some(true);
    let mut next = is_doubtful.then_some(Bound::Unbounded);
    while let Some(after) = next {
        let page = match reconcile_page(service, remote, ReconcileAction::Report, after).await {
            Err(Stopped::Remote(error)) => {
                let hint = "it may have packs from after the restored backup; repair the access, or use \
                            `remote.forget` if it is gone";
                return Err(error.failure(&remote.name).hint(hint));
            }
            page => page.map_err(|stopped| stopped.failure(remote))?,
        };
        if !page.unknown.is_empty() {
            let message = format!(
                "the remote {} has packs that the restored cluster does not know",
                remote.name
            );
            return Err(failure(Code::Conflict, message)
                .hint("adopt or delete them with `remote.reconcile` first"));
        }
        next = page.next.map(|it| cursor(Some(&it))).transpose()?;
    }
    Ok(())
}

fn states_after(
    ctx: &Context,
    remote: &Remote,
    after: Bound<PackId>,
) -> BTreeMap<PackId, PackState> {
    let states = read_catalog(ctx, remote, |catalog| {
        catalog.packs().range((after, Bound::Unbounded)).map(|(id, it)| (*id, it.state)).collect()
    });
    states.unwrap_or_default()
}

async fn reconcile_page(
    service: &Remotes,
    remote: &Remote,
    action: ReconcileAction,
    after: Bound<PackId>,
) -> Result<RemoteReconciled, Stopped> {
    let (client, began) = (remote_client(&service.ctx, remote).await?, Instant::now());
    // Uploads and deletions go on, so a pack counts only if it is the same before and after the listing.
    let before = states_after(&service.ctx, remote, after);
    let from = if let Bound::Excluded(id) = after { id.pack_name() } else { String::new() };
    let objects = client.list(PACKS, &from).await?;
    let listed = objects.iter().filter_map(|it| Some((PackId::from_name(&it.name)?, it.bytes)));
    let listed: BTreeMap<PackId, u64> = listed.collect();
    // Confirms the leadership: a former leader would take the new one's packs for unknown.
    remote_named(&service.ctx, &remote.name).await?;
    let now = states_after(&service.ctx, remote, after);
    let mut last = listed.keys().last().copied().filter(|_| objects.len() >= LISTED_MAX);
    if last.is_none() && objects.len() >= LISTED_MAX {
        let reason = format!("{PACKS}/ below its prefix is full of objects that are no packs");
        return Err(RemoteError::new(RemoteFault::Refused, reason).into());
    }
    let mut page = RemoteReconciled::default();
    for (id, bytes) in
        listed.iter().filter(|(id, _)| !before.contains_key(id) && !now.contains_key(id))
    {
        page.unknown.push(UnknownPack { name: id.pack_name(), bytes: *bytes });
        decide(service, remote, &*client, action, (*id, *bytes), &mut page).await?;
        if began.elapsed() >= PAGE_TIME {
            last = Some(*id);
            break;
        }
    }
    let is_lost = |id: &PackId| {
        let is_expected =
            |all: &BTreeMap<_, PackState>| all.get(id).is_some_and(|it| it.is_readable());
        last.is_none_or(|last| *id <= last)
            && !listed.contains_key(id)
            && is_expected(&before)
            && is_expected(&now)
    };
    let lost: Vec<PackId> = now.keys().copied().filter(is_lost).collect();
    if action != ReconcileAction::Report {
        mark_packs(&service.ctx, remote, &lost, PackState::Damaged).await?;
    }
    let is_used = |id: &PackId| {
        read_catalog(&service.ctx, remote, |it| it.used_bytes(*id)).flatten().is_some()
    };
    let damaged =
        |id: PackId| DamagedPack { name: id.pack_name(), reason: "it is missing".to_owned() };
    page.damaged.extend(lost.into_iter().filter(is_used).map(damaged));
    if last.is_none() {
        let markers = markers_to_adopt(&service.ctx, remote, &*client, action, &mut page).await?;
        adopt_files(service, remote, markers, &mut page).await?;
    }
    Ok(RemoteReconciled { next: last.map(PackId::pack_name), ..page })
}

/// After a restore or a recovery: the newest marker of each namespace.
async fn markers_to_adopt(
    ctx: &Context,
    remote: &Remote,
    client: &dyn RemoteClient,
    action: ReconcileAction,
    page: &mut RemoteReconciled,
) -> Result<Vec<Marker>, RemoteError> {
    if action != ReconcileAction::Adopt
        || read_catalog(ctx, remote, |it| it.needs_reconcile()) != Some(true)
    {
        return Ok(Vec::new());
    }
    let (markers, damaged) = list_markers(remote, client).await?;
    page.damaged.extend(damaged);
    let mut markers: Vec<Marker> = markers.into_iter().rev().collect();
    markers.dedup_by(|older, newer| older.namespace == newer.namespace);
    Ok(markers)
}

/// Returns each root to its namespace, or else pins it.
async fn adopt_files(
    service: &Remotes,
    remote: &Remote,
    markers: Vec<Marker>,
    page: &mut RemoteReconciled,
) -> Result<(), Failure> {
    let consensus = service.ctx.consensus();
    for marker in markers {
        register(&service.ctx, marker.root.audience(), service.ctx.local_caller()).await?;
        let may_adopt = consensus.state.read(|state| state.may_adopt_files(&marker))
            && match content_stat(
                &service.ctx,
                ops::PathRequest { path: marker.root.to_string() },
                service.ctx.local_caller(),
            )
            .await
            {
                Err(error) if error.code == Code::NotFound => {
                    let reason = "the root that it names is missing".to_owned();
                    page.damaged.push(DamagedPack { name: marker.name(), reason });
                    continue;
                }
                found => found.map(|_| true)?,
            };
        if may_adopt {
            commit_files(&service.ctx, remote, FilesStep::Adopt(marker.clone())).await?;
        }
        let claims = consensus.state.read(|state| state.claims(&marker.root));
        let is_kept =
            claims.iter().any(|it| it.owner == Owner::Files && it.has_remote(&remote.name));
        let owner = consensus.state.read(|state| state.recovering_owner(&marker.namespace));
        let pinned = match is_kept {
            true => 0,
            false => pin_adopted(service, remote, [marker.root.clone()].into(), owner).await?,
        };
        page.pinned += pinned;
        if !is_kept && (pinned > 0 || claims.iter().any(|it| it.source == Source::Recovered)) {
            page.files_pinned.insert(marker.namespace, marker.root.public());
        } else if may_adopt {
            page.files.push(marker.namespace);
        }
    }
    Ok(())
}

async fn decide(
    service: &Remotes,
    remote: &Remote,
    client: &dyn RemoteClient,
    action: ReconcileAction,
    (id, bytes): (PackId, u64),
    page: &mut RemoteReconciled,
) -> Result<(), Stopped> {
    match action {
        ReconcileAction::Report => {}
        ReconcileAction::Delete => {
            client.delete(&RemoteObject::named(id.index_name())).await?;
            client.delete(&RemoteObject::named(id.pack_name())).await?;
        }
        ReconcileAction::Adopt => match adopt_pack(service, remote, client, id, bytes).await {
            Ok(pinned) => page.pinned += pinned,
            Err(Stopped::Remote(error)) if error.is_damage() => {
                page.damaged.push(DamagedPack { name: id.pack_name(), reason: error.reason });
            }
            Err(stopped) => return Err(stopped),
        },
    }
    Ok(())
}

/// Returns how many roots were pinned.
async fn adopt_pack(
    service: &Remotes,
    remote: &Remote,
    client: &dyn RemoteClient,
    id: PackId,
    bytes: u64,
) -> Result<u64, Stopped> {
    if !(1..=pack::PACK_BYTES_MAX as u64).contains(&bytes) {
        return Err(RemoteError::new(RemoteFault::Corrupt, "no pack has this size").into());
    }
    let mut files = PackFiles { bytes, index_bytes: 0, index_hash: [0; 32], blobs: Vec::new() };
    let found = scan_pack(&service.ctx, client, id, &files).await?;
    let rebuilt = pack::write_index(id.0, &found);
    files.index_bytes = rebuilt.len() as u64;
    // Only the stored index says which blocks are roots.
    let stored = match client.get(&files.index(id), 0..files.index_bytes).await {
        Err(error) if !error.is_damage() => return Err(error.into()),
        stored => stored.ok().and_then(|index| pack::read_index(id.0, &index).ok()),
    };
    let is_same = |it: &Vec<Entry>| {
        it.iter().map(|it| Entry { is_root: false, ..*it }).eq(found.iter().copied())
    };
    let entries = match stored.filter(is_same) {
        Some(entries) => entries,
        None => {
            client.put(&files.index(id), rebuilt.clone()).await?;
            read_back(client, &files.index(id), &rebuilt).await?;
            found
        }
    };
    files.index_hash = pack::index_hash(&pack::write_index(id.0, &entries));
    if remote.is_encrypted() {
        // Decrypting them has authenticated both.
        let (pack, index) = (files.pack(id), files.index(id));
        files.blobs =
            [client.key_of(&pack).await?, client.key_of(&index).await?].map(Blob::encrypted).into();
    }
    // First, because a pack that the state knows is not examined again. Roots of mutable files are
    // included: an index does not show whether somebody had pinned them too.
    let roots = entries.iter().filter(|entry| entry.is_root).map(|entry| Cid::from(&entry.cid));
    let (mut by_owner, mut pinned) = (BTreeMap::<Owner, BTreeSet<Cid>>::new(), 0);
    for root in roots {
        let user =
            root.audience().and_then(|it| service.ctx.known_accounts(|all| all.user_with(it)));
        by_owner
            .entry(user.map_or(Owner::Cluster, |it| Owner::User(it.id)))
            .or_default()
            .insert(root);
    }
    for (owner, roots) in by_owner {
        pinned += pin_adopted(service, remote, roots, owner).await?;
    }
    commit_step(&service.ctx, remote, CatalogStep::Adopt(id, files)).await?;
    Ok(pinned)
}

/// Pins the roots that have no permanent claim on this remote, since they may have got one after the backup.
async fn pin_adopted(
    service: &Remotes,
    remote: &Remote,
    mut roots: BTreeSet<Cid>,
    owner: Owner,
) -> Result<u64, Failure> {
    let (ctx, consensus) = (&*service.ctx, service.ctx.consensus());
    consensus.state.read(|state| {
        roots.retain(|root| {
            claim::remote_deadlines(&state.claims(root)).get(&(remote.name.clone(), false))
                != Some(&u64::MAX)
        });
    });
    service.of(remote).adopted.write(|adopted| adopted.extend(roots.iter().cloned()));
    let request = |cid: Cid| {
        let mut request = consensus.state.read(|state| adopted(cid, owner, state));
        marks::toggle(&mut request.metadata, marks::NO_REMOTE, false);
        marks::toggle(&mut request.metadata, &remote.name, true);
        request
    };
    let (requests, mut pinned) = (roots.into_iter().map(request).collect::<Vec<_>>(), 0);
    for pins in requests.chunks(PINNED_AT_ONCE) {
        let request = PinsAddRequest { pins: pins.to_vec() };
        let added = match owner.user() {
            Some(user) => ctx.ask_for::<ops::PinsAdd>(request, ctx.caller_for(Some(user))).await?,
            None => ctx.ask::<ops::PinsAdd>(request).await?,
        };
        for line in added.items {
            match line {
                Line::Done(_) => pinned += 1,
                Line::Failed { error } if error.code == Code::Denied => {}
                Line::Failed { error } => return Err(error),
            }
        }
    }
    Ok(pinned)
}

/// A permanent, recursive claim on a root. It is archived, unless it is a user's, which cannot be, or takes the place
/// of a claim: one that a member has recovered, or the shared one of a standalone node.
fn adopted(cid: Cid, owner: Owner, state: &ClusterState) -> PinAddRequest {
    let (claims, shared) =
        (state.claims(&cid), state.shared_claim(&cid).filter(|_| owner == Owner::Cluster));
    let new = PinAddRequest {
        name: RECOVERED.to_owned(),
        source: Source::Recovered,
        ..PinAddRequest::of(cid)
    };
    let is_same = |it: &Claim| it.owner == owner && it.source == new.source && it.name == new.name;
    match shared.or_else(|| claims.into_iter().find(is_same)) {
        Some(old) => PinAddRequest {
            name: old.name,
            source: old.source,
            replicas_min: Some(old.replicas_min),
            replicas_max: Some(old.replicas_max),
            metadata: direct::marked(old.metadata, false),
            constraint: old.constraint,
            ..new
        },
        None if owner == Owner::Cluster => PinAddRequest { replicas_max: Some(0), ..new },
        // A restored cluster may have only its master.
        None => PinAddRequest { replicas_min: Some(1), replicas_max: Some(1), ..new },
    }
}
