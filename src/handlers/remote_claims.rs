//! Remotes in requests to pin, and archiving and restoring pins.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ipfs_kit_actors::api::{AddEvent, Failure};
use ipfs_kit_core::claim::{Claim, Owner, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::LAYOUT_KEY;
use ipfs_kit_core::ops::{self, CidRequest, Nothing, PinAddRequest, PinInfo};
use ipfs_kit_core::remote::catalogs::Catalogs;
use ipfs_kit_core::remote::{Remote, marks};
use ipfs_kit_core::replicas::groups::check_scheme;
use ipfs_kit_core::state::ClusterState;
use tokio::sync::mpsc;
use tokio::time::Instant;

use crate::{Context, failure};

const LOOK_EVERY: Duration = Duration::from_millis(250);

/// How long an add waits for a remote that fails.
const PATIENCE: Duration = Duration::from_secs(30);

pub type Metadata = BTreeMap<String, String>;

fn has_marks(metadata: &Metadata) -> bool {
    metadata.keys().any(|key| marks::is_mark(key))
}

pub fn cannot_archive() -> Failure {
    failure(Code::Usage, "a pin without replicas needs a remote that can be read back".into())
        .hint("name an S3 or Storacha remote, or request at least one replica; `remote.ls` lists the remotes")
}

/// Checks the remotes that a new claim names, or names the default ones.
pub(crate) fn resolve_remotes(
    catalogs: &Catalogs,
    root: &Cid,
    metadata: &mut Metadata,
    takes_default: bool,
) -> Result<(), Failure> {
    if takes_default {
        marks::default_to(metadata, catalogs.defaults().filter(|it| it.kind.may_hold(root)));
    }
    let mut names: BTreeSet<String> = marks::remotes(metadata).map(str::to_owned).collect();
    if names.len() == 1 && names.contains(marks::NO_REMOTE) {
        names.clear();
    }
    if let Some(unknown) = names.iter().find(|name| catalogs.get(name).is_none()) {
        return Err(no_remote(unknown));
    }
    let publishes =
        |name: &&String| catalogs.get(name).is_some_and(|it| !it.remote().kind.may_hold(root));
    if let Some(name) = names.iter().find(publishes) {
        return Err(failure(
            Code::Usage,
            format!("the remote {name} would publish private content"),
        )
        .hint("name an S3 remote, or none"));
    }
    marks::set_remotes(metadata, names);
    Ok(())
}

pub(crate) fn check_not_direct(metadata: &Metadata, is_direct: bool) -> Result<(), Failure> {
    if is_direct && has_marks(metadata) {
        return Err(failure(Code::Usage, "a direct pin cannot have a remote".into())
            .hint("pin it recursively"));
    }
    Ok(())
}

/// Those of a claim that stays spread. With others, its content would be cut again just before the parts are freed.
fn spread_replicas(state: &ClusterState, new: &PinAddRequest, owner: Owner) -> Option<(u16, u16)> {
    let is_replaced = |old: &Claim| {
        (old.owner, &old.name, old.metadata.get(LAYOUT_KEY))
            == (owner, &new.name, new.metadata.get(LAYOUT_KEY))
    };
    let scheme = state.claims(&new.cid).into_iter().find(is_replaced)?.scheme()?;
    (!scheme.code.is_erasure() && check_scheme(state, &scheme).is_ok()).then_some(scheme.replicas)
}

/// A request to pin as it is committed. One for 0 replicas gets one replica, and is marked as archived.
pub fn with_remotes(
    state: &ClusterState,
    mut request: PinAddRequest,
    owner: Owner,
) -> Result<PinAddRequest, Failure> {
    let is_zero = request.replicas_max.or(request.replicas_min) == Some(0)
        && request.replicas_min.unwrap_or(0) == 0;
    let catalogs = state.remotes();
    if catalogs.is_empty() && !has_marks(&request.metadata) && !is_zero {
        return Ok(request);
    }
    let metadata = &mut request.metadata;
    // Updating a claim names the default remote that it got.
    let is_default = |name| catalogs.defaults().any(|remote| remote.name == name);
    if matches!(owner, Owner::Node(_)) && marks::requested(metadata).any(|name| !is_default(name)) {
        return Err(failure(
            Code::NotPermitted,
            "users of a leecher cannot choose a remote".into(),
        )
        .hint("run it on a worker or a master; `node.ls` shows them"));
    }
    let is_new = request.replaces.as_ref().is_none_or(|old| old.expected.is_none());
    let declines = !request.direct && marks::remotes(metadata).eq([marks::NO_REMOTE]);
    let takes_default = is_new && !request.direct && !request.source.is_task();
    resolve_remotes(catalogs, &request.cid, metadata, takes_default)?;
    check_not_direct(metadata, request.direct)?;
    if !is_zero && !marks::is_archived(metadata) {
        // A standalone node keeps the refusal, for the default remote of a cluster that it joins.
        marks::toggle(metadata, marks::NO_REMOTE, declines && state.is_standalone());
        return Ok(request);
    }
    let has_packs = |name| catalogs.get(name).is_some_and(|it| it.remote().kind.has_packs());
    if !marks::remotes(metadata).any(has_packs) {
        return Err(cannot_archive());
    }
    // The restored state may count on packs that were deleted since its backup. Only reconciling itself may go on.
    let needs_reconcile = |name: &&str| catalogs.get(name).is_some_and(|it| it.needs_reconcile());
    if let Some(name) = marks::remotes(metadata).find(needs_reconcile)
        && request.source != Source::Recovered
    {
        return Err(failure(
            Code::Conflict,
            format!("the cluster was restored, so nothing can be archived on {name} yet"),
        )
        .hint("run `remote.reconcile` first, or request at least one replica"));
    }
    if owner != Owner::Cluster {
        return Err(failure(
            Code::NotPermitted,
            "the pins of named users and leechers cannot be archived".into(),
        )
        .hint("request at least one replica"));
    }
    if marks::former_replicas(metadata).is_none() {
        metadata.insert(marks::ARCHIVE_KEY.to_owned(), marks::DEFAULT_REPLICAS.to_owned());
    }
    if is_zero {
        let (min, max) = spread_replicas(state, &request, owner).unwrap_or((1, 1));
        (request.replicas_min, request.replicas_max) = (Some(min), Some(max));
    }
    Ok(request)
}

/// Refuses an add before its content is read, where the pin would be refused.
pub(crate) async fn check_remotes_of_add(
    ctx: &Context,
    metadata: &Metadata,
) -> Result<(), Failure> {
    for name in marks::requested(metadata) {
        ask_for_remote(ctx, name).await?;
    }
    Ok(())
}

/// Waits until a claim that asked for 0 replicas has a verified copy.
pub async fn wait_until_archived(
    ctx: &Context,
    mut pin: PinInfo,
    (owner, name): (Owner, &str),
    events: &mpsc::Sender<AddEvent>,
) -> Result<PinInfo, Failure> {
    let (mut healthy, mut checked) = (Instant::now(), Instant::now());
    while pin.claim(owner, name).map_or(pin.replicas_max, |claim| claim.replicas_max) > 0 {
        if events.is_closed() {
            return Err(failure(
                Code::Cancelled,
                "the caller stopped waiting for the remote".into(),
            ));
        }
        tokio::time::sleep(LOOK_EVERY).await;
        let problem = match ctx.ask::<ops::PinStatus>(CidRequest { cid: pin.cid.clone() }).await {
            Err(error) if !error.code.is_retryable() => return Err(error.after_commit(&pin.cid)),
            Err(error) => Some(error.message),
            Ok(now) if checked.elapsed() < PATIENCE / 6 => {
                pin = now;
                continue;
            }
            Ok(now) => {
                (pin, checked) = (now, Instant::now());
                remote_problem(ctx, &pin).await
            }
        };
        match problem {
            None => healthy = Instant::now(),
            Some(_) if healthy.elapsed() < PATIENCE => {}
            Some(problem) => {
                return Err(failure(Code::Replication, format!("the pin is committed, but has no remote copy yet: {problem}"))
                    .hint("it keeps one replica until the copy is verified; `remote.status` shows the progress"));
            }
        }
    }
    Ok(pin)
}

async fn remote_problem(ctx: &Context, pin: &PinInfo) -> Option<String> {
    let remotes = match ctx.ask::<ops::RemoteStatus>(Nothing {}).await {
        Ok(status) => status.items,
        Err(error) => return Some(error.message),
    };
    if pin.remotes.is_empty() {
        return Some("its remote was removed".to_owned());
    }
    let mut own = remotes
        .into_iter()
        .filter(|it| pin.remotes.iter().any(|copy| copy.remote == it.remote.name));
    own.find_map(|usage| {
        let failing = usage.failing_pins.into_iter().find(|failing| failing.cid == pin.cid);
        let error = usage.error.filter(|_| !usage.error_is_warning);
        error.map(|error| error.reason).or(failing.map(|failing| failing.reason))
    })
}

pub fn no_remote(name: &str) -> Failure {
    failure(Code::NotFound, format!("there is no remote named {name:?}"))
        .hint("`remote.ls` lists the remotes, and `remote.add` adds one")
}

/// On any node, and also right after the remote was added.
pub async fn ask_for_remote(ctx: &Context, name: &str) -> Result<Remote, Failure> {
    let remotes = ctx.ask::<ops::RemoteLs>(Nothing {}).await?.items;
    remotes.into_iter().find(|remote| remote.name == name).ok_or_else(|| no_remote(name))
}

/// Verifies the remote copy of a root, if a request to pin would rely on it alone.
pub(crate) async fn check_before_pinning(
    ctx: &Context,
    request: &PinAddRequest,
) -> Result<(), Failure> {
    if request.replicas_max.or(request.replicas_min) == Some(0)
        || marks::is_archived(&request.metadata)
    {
        ctx.services()?.check_before_archiving(&request.cid).await?;
    }
    Ok(())
}
