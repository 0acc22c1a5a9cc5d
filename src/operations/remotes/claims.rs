//! Remotes in requests to pin, and archiving and restoring pins.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ipfs_kit_actors::api::{AddEvent, Failure};
use ipfs_kit_core::claim::{Owner, Source};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{
    self, CidRequest, Handles, Nothing, PinAddRequest, PinArchiveRequest, PinInfo,
};
use ipfs_kit_core::remote::catalogs::Catalogs;
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::{Remote, marks};
use ipfs_kit_core::state::ClusterState;
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::no_remote;
use crate::refusals::needs_cluster;
use crate::{Caller, Operations, failure};

const LOOK_EVERY: Duration = Duration::from_millis(250);
/// How long an add waits for a remote that fails.
const PATIENCE: Duration = Duration::from_secs(30);

type Metadata = BTreeMap<String, String>;

fn has_marks(metadata: &Metadata) -> bool {
    metadata.keys().any(|key| marks::is_mark(key))
}

fn cannot_archive() -> Failure {
    failure(Code::Usage, "a pin without replicas needs a remote that can be read back".into())
        .hint("name an S3 or Storacha remote, or request at least one replica; `remote.ls` lists the remotes")
}

/// Checks the remotes that a new claim names, or names the default ones.
pub(super) fn resolve_remotes(
    catalogs: &Catalogs,
    metadata: &mut Metadata,
    takes_default: bool,
) -> Result<(), Failure> {
    if takes_default {
        marks::default_to(metadata, catalogs.defaults());
    }
    let mut names: BTreeSet<String> = marks::remotes(metadata).map(str::to_owned).collect();
    if names.len() == 1 && names.contains(marks::NO_REMOTE) {
        names.clear();
    }
    if let Some(unknown) = names.iter().find(|name| catalogs.get(name).is_none()) {
        return Err(no_remote(unknown));
    }
    marks::set_remotes(metadata, names);
    Ok(())
}

pub(super) fn check_not_direct(metadata: &Metadata, is_direct: bool) -> Result<(), Failure> {
    if is_direct && has_marks(metadata) {
        return Err(failure(Code::Usage, "a direct pin cannot have a remote".into())
            .hint("pin it recursively"));
    }
    Ok(())
}

/// A request to pin as it is committed. One for 0 replicas gets one replica, and is marked as archived.
pub(crate) fn with_remotes(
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
    resolve_remotes(catalogs, metadata, !request.direct && !request.source.is_task())?;
    check_not_direct(metadata, request.direct)?;
    if !is_zero && !marks::is_archived(metadata) {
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
        (request.replicas_min, request.replicas_max) = (Some(1), Some(1));
    }
    Ok(request)
}

/// The remote to archive a root on, if there is no doubt about it.
fn archive_remote(state: &ClusterState, root: &Cid) -> Result<Remote, Failure> {
    let metadata = state.pins().get(root).map(|pin| pin.read().spec.metadata).unwrap_or_default();
    let all: Vec<&Remote> =
        state.remotes().all().map(|it| it.remote()).filter(|it| it.kind.has_packs()).collect();
    let named = all.iter().find(|remote| marks::names(&metadata, &remote.name));
    match (named.or_else(|| all.iter().find(|remote| remote.policy.is_default)), &all[..]) {
        (Some(remote), _) | (None, [remote]) => Ok((*remote).clone()),
        (None, []) => Err(cannot_archive()),
        (None, _) => Err(failure(Code::Usage, "there are several remotes, and no default".into())
            .hint("name the remote; `remote.ls` lists them")),
    }
}

impl Handles<ops::PinArchive, Caller> for Operations {
    async fn handle(&self, request: PinArchiveRequest, caller: Caller) -> Result<PinInfo, Failure> {
        let PinArchiveRequest { cid, remote } = request;
        self.check_level(Feature::Remotes, "remotes").await?;
        let remote = match remote {
            Some(name) => self.remote_named(&name).await?,
            None => self.linearizable(|state| archive_remote(state, &cid)).await??,
        };
        if !remote.kind.has_packs() {
            return Err(cannot_archive());
        }
        self.check_before_archiving(&cid).await?;
        self.commit_remote(RemoteOp::Archive(remote.prefix, cid.clone()), caller).await?;
        self.pin_status(CidRequest { cid }, caller).await
    }
}

impl Handles<ops::PinRestore, Caller> for Operations {
    async fn handle(&self, request: CidRequest, caller: Caller) -> Result<PinInfo, Failure> {
        self.check_level(Feature::Remotes, "remotes").await?;
        self.commit_remote(RemoteOp::Restore(request.cid.clone()), caller).await?;
        self.pin_status(request, caller).await
    }
}

impl Operations {
    /// Refuses an add before its content is read, where the pin would be refused.
    pub(crate) async fn check_remotes_of_add(
        &self,
        metadata: &Metadata,
        replicas: Option<u16>,
    ) -> Result<(), Failure> {
        for name in marks::requested(metadata) {
            self.ask_for_remote(name).await?;
        }
        self.check_no_standalone_archive(metadata, replicas)
    }

    pub(super) fn check_no_standalone_archive(
        &self,
        metadata: &Metadata,
        replicas: Option<u16>,
    ) -> Result<(), Failure> {
        let has_remote = marks::requested(metadata).next().is_some();
        if self.parts.cluster.is_none()
            && (marks::is_archived(metadata) || (has_remote && replicas == Some(0)))
        {
            return Err(needs_cluster("a standalone node cannot archive pins"));
        }
        Ok(())
    }

    /// Waits until a claim that asked for 0 replicas has a verified copy.
    pub(crate) async fn wait_until_archived(
        &self,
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
            let problem =
                match self.ask::<ops::PinStatus>(CidRequest { cid: pin.cid.clone() }).await {
                    Err(error) if !error.code.is_retryable() => return Err(error),
                    Err(error) => Some(error.message),
                    Ok(now) if checked.elapsed() < PATIENCE / 6 => {
                        pin = now;
                        continue;
                    }
                    Ok(now) => {
                        (pin, checked) = (now, Instant::now());
                        self.remote_problem(&pin).await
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

    async fn remote_problem(&self, pin: &PinInfo) -> Option<String> {
        let remotes = match self.ask::<ops::RemoteStatus>(Nothing {}).await {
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
            usage.error.map(|error| error.reason).or(failing.map(|failing| failing.reason))
        })
    }
}
