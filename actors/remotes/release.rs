//! Checks remote copies, and releases the replicas and other copies that they replace. The cluster state has the rule.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;
use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::remote::Remote;
use ipfs_kit_core::remote::catalog::{COPY_PACKS_MAX, Catalog, STEP_ITEMS_MAX, SizeClass};
use ipfs_kit_core::remote::evidence::{Evidence, PackCheck};
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::replicas::audit::Finding;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::{Context, failure};
use tokio::time::Instant;

use crate::Remotes;
use crate::catalogs::{PAGE_TIME, Stopped, applied_index};
use crate::integrity::{probe_packs, verify_pack};

/// Packs that one round reads, unless a single copy has more.
const ROUND_PACKS_MAX: usize = 64;

const COMMITS_AT_ONCE: usize = 32;

/// Packs to check by the name of their remote. Each has to be read in full at or after the given log index.
#[derive(Default)]
struct Checklist(BTreeMap<String, (Remote, BTreeMap<PackId, u64>)>);

impl Checklist {
    /// Adds the packs of a copy. `false`: there are others already, and together they might exceed `max`.
    fn add(&mut self, catalog: &Catalog, root: &Cid, since: u64, max: usize) -> bool {
        let count: usize = self.0.values().map(|(_, packs)| packs.len()).sum();
        if count > 0 && count + catalog.packs_of(root).count() > max {
            return false;
        }
        let remote = catalog.remote();
        let (_, packs) =
            self.0.entry(remote.name.clone()).or_insert_with(|| (remote.clone(), BTreeMap::new()));
        for id in catalog.packs_of(root) {
            packs.entry(id).and_modify(|it| *it = since.max(*it)).or_insert(since);
        }
        true
    }
}

/// The next roots that have something to release if their copies on this remote are intact.
fn next_round(state: &ClusterState, remote: &Remote, class: SizeClass) -> (Vec<Cid>, Checklist) {
    let (mut roots, mut list) = (Vec::new(), Checklist::default());
    let Ok(catalog) = state.remotes().with_prefix(&remote.prefix) else { return (roots, list) };
    let is_due =
        |root: &&Cid| state.may_release(root, Evidence::Checked(&catalog.packs_of(root).collect()));
    for root in catalog.unchecked(class).filter(is_due).take(STEP_ITEMS_MAX) {
        // A pack that was uploaded and read back for this request is not downloaded again.
        let since = state.pins().get(root).map_or(state.index(), |pin| pin.read().revision);
        if !list.add(catalog, root, since, ROUND_PACKS_MAX) {
            break;
        }
        roots.push(root.clone());
    }
    (roots, list)
}

/// The catalogs of the other remotes that a root needs if it leaves this one.
fn successors<'a>(
    state: &'a ClusterState,
    root: &'a Cid,
    name: &'a str,
    away: &BTreeSet<NodeId>,
) -> impl Iterator<Item = &'a Catalog> + use<'a> {
    let is_needed = state.depends_on_remote(root, name, Evidence::Absent, away);
    state
        .remotes()
        .all()
        .filter(move |it| is_needed && it.remote().name != name && it.can_serve(root))
}

/// Fails if one of these roots cannot do without its copy on a remote.
fn check_dispensable<'a>(
    state: &ClusterState,
    roots: impl IntoIterator<Item = &'a Cid>,
    Remote { name, .. }: &Remote,
    evidence: Evidence<'_>,
    away: &BTreeSet<NodeId>,
) -> Result<(), Failure> {
    let only = roots.into_iter().find(|root| state.depends_on_remote(root, name, evidence, away));
    let Some(root) = only else { return Ok(()) };
    Err(failure(Code::Conflict, format!("the remote {name} has the only copy of {root}"))
        .hint("give its archived pins replicas with `pin.restore`, archive them elsewhere, or remove them; start their holders if they are down"))
}

/// Refuses a remote's removal before its first page, if the catalogs show that a later one would fail.
pub(crate) fn check_no_only_copy(ctx: &Context, remote: &Remote) -> Result<(), Failure> {
    let consensus = ctx.consensus();
    let away = ctx.away();
    consensus.state.read(|state| {
        let roots = state.remotes().get(&remote.name).into_iter().flat_map(|it| it.copies().keys());
        check_dispensable(state, roots, remote, Evidence::Recorded, &away)
    })
}

fn begin_check(ctx: &Context) -> PackCheck {
    PackCheck { index: applied_index(ctx), at_ms: ctx.now_committed_ms(), packs: BTreeSet::new() }
}

/// One round.
pub(crate) async fn release_due(
    service: &Remotes,
    remote: &Remote,
    class: SizeClass,
) -> Result<(), Stopped> {
    let consensus = service.ctx.consensus();
    let (roots, mut list) = consensus.state.read(|state| next_round(state, remote, class));
    let Some((_, packs)) = list.0.remove(&remote.name) else { return Ok(()) };
    verify_packs(service, remote, &packs, None).await?;
    // Reading a large copy takes hours, in which its first packs may have expired.
    let mut check = begin_check(&service.ctx);
    check.packs = probe_packs(&service.ctx, remote, packs.into_keys().collect()).await?;
    let commands = consensus.state.read(|state| state.release_commands(roots, check));
    let commits =
        stream::iter(commands).map(|op| service.ctx.submit_to_see(op, service.ctx.leader_caller()));
    let results: Vec<_> = commits.buffered(COMMITS_AT_ONCE).collect().await;
    Ok(results.into_iter().collect::<Result<(), Failure>>()?)
}

/// Reads packs in full until the deadline, and marks the damaged ones.
pub(crate) async fn verify_packs(
    service: &Remotes,
    remote: &Remote,
    packs: &BTreeMap<PackId, u64>,
    until: Option<Instant>,
) -> Result<(), Stopped> {
    let memory = service.of(remote);
    for (id, since) in packs {
        let is_stale = memory.verified.read(|all| all.get(id).is_none_or(|index| index < since));
        if is_stale && until.is_none_or(|until| Instant::now() < until) {
            verify_pack(service, remote, *id).await?;
        }
    }
    Ok(())
}

/// Probes every pack, and reads as many in full as a request has time for.
async fn check_in_request(
    service: &Remotes,
    list: Checklist,
    until: Instant,
) -> Result<PackCheck, Failure> {
    let mut check = begin_check(&service.ctx);
    for (remote, packs) in list.0.into_values() {
        let failure = |stopped: Stopped| stopped.failure(&remote);
        verify_packs(service, &remote, &packs, Some(until)).await.map_err(failure)?;
        check.packs.extend(
            probe_packs(&service.ctx, &remote, packs.into_keys().collect())
                .await
                .map_err(failure)?,
        );
    }
    Ok(check)
}

/// The members that are away, or fail an audit of one of their replicas of these roots.
async fn doubtful_holders(ctx: &Context, roots: &[Cid]) -> BTreeSet<NodeId> {
    let mut away = ctx.away();
    let cluster = &ctx.cluster;
    let mut samples = BTreeMap::new();
    cluster.consensus.state.read(|state| {
        let parts =
            roots.iter().flat_map(|root| state.layouts().of(root)).flat_map(|(_, it)| it.parts());
        for pin in roots.iter().chain(parts).filter_map(|root| Some(state.pins().get(root)?.read()))
        {
            for node in pin.pinned_on().filter(|node| !away.contains(node)) {
                samples.insert(node, (pin.spec.cid.clone(), pin.replicas[&node].granted));
            }
        }
    });
    let audits = samples.into_iter().map(|(node, (root, granted))| async move {
        (cluster.auditor.check(node, &root, granted, &[]).await != Finding::Whole).then_some(node)
    });
    away.extend(join_all(audits).await.into_iter().flatten());
    away
}

/// The command that takes the first of these roots off a remote, after checking the copies that they then need.
pub(crate) async fn detach_command(
    service: &Remotes,
    remote: &Remote,
    mut roots: Vec<Cid>,
    until: Instant,
) -> Result<RemoteOp, Failure> {
    let prefix = remote.prefix.clone();
    let consensus = service.ctx.consensus();
    let (mut list, away) = (Checklist::default(), doubtful_holders(&service.ctx, &roots).await);
    let (count, level) = consensus.state.read(|state| {
        let fits = |(at, root): &(usize, &Cid)| {
            let max = if *at == 0 { usize::MAX } else { COPY_PACKS_MAX };
            successors(state, root, &remote.name, &away).all(|it| list.add(it, root, u64::MAX, max))
        };
        (roots.iter().enumerate().take_while(fits).count(), state.level())
    });
    roots.truncate(count);
    let check = check_in_request(service, list, until).await?;
    // `apply` checks this again, but does not know who is away.
    let evidence = Evidence::Checked(&check.packs);
    consensus.state.read(|state| check_dispensable(state, &roots, remote, evidence, &away))?;
    Ok(match level.has(Feature::CheckedCopies) {
        true => RemoteOp::DetachChecked(prefix, roots, check),
        false => RemoteOp::Detach(prefix, roots),
    })
}

/// Before [`Feature::CheckedCopies`], `apply` archives a claim at once if the catalog has a copy. This brings the
/// catalog up to date first.
pub async fn check_before_archiving(service: &Remotes, root: &Cid) -> Result<(), Failure> {
    let consensus = service.ctx.consensus();
    let mut list = Checklist::default();
    consensus.state.read(|state| {
        let is_trusted = !state.level().has(Feature::CheckedCopies);
        for catalog in state.remotes().all().filter(|it| is_trusted && it.can_serve(root)) {
            list.add(catalog, root, u64::MAX, usize::MAX);
        }
    });
    check_in_request(service, list, Instant::now() + PAGE_TIME).await.map(drop)
}
