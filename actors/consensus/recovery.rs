//! Starting from what the disk holds: the newest checkpoint, then the log behind it.

use std::collections::BTreeMap;

use ipfs_kit_consensus as raft;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::member::RaftStanding;
use ipfs_kit_core::state::{ClusterState, Loader};
use ipfs_kit_store::checkpoint::{CheckpointMeta, Checkpoints, Manifest};
use ipfs_kit_store::raft_log::{self, RaftLog, RaftLogError};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::alarm::Alarm;
use super::housekeeping::Leadership;
use super::log_view::StoredLog;
use super::recovery_error::RecoveryError;
use super::requests::Requests;
use super::snapshots::{load_with, save, to_raft};
use super::timekeeping::Timekeeping;
use super::{Deps, Task, Told, raft_id};
use crate::shared::SharedState;
use crate::supervision::TaskCtx;

/// Background jobs whose results may wait.
const JOBS_MAX: usize = 16;

/// Writes the first checkpoint of a new cluster, whose only voter is this node. Durable on return;
/// repeating it after a crash is harmless.
pub fn found(
    log: &RaftLog,
    checkpoints: &Checkpoints,
    state: &ClusterState,
    node: NodeId,
) -> Result<(), RecoveryError> {
    let first = raft_log::Position { index: raft::BOOTSTRAP_INDEX, term: raft::BOOTSTRAP_TERM };
    begin(log, checkpoints, state, node, first)
}

/// The same of a cluster that goes on from a state: its log begins behind `position`.
pub fn begin(
    log: &RaftLog,
    checkpoints: &Checkpoints,
    state: &ClusterState,
    node: NodeId,
    position: raft_log::Position,
) -> Result<(), RecoveryError> {
    let raft_log::Position { index, term } = position;
    let voters = state.members().values().filter(|it| it.raft == RaftStanding::Voter);
    let voters = voters.map(|it| it.id).chain([node]).map(raft_id).collect();
    let conf_state = raft::ConfState { voters, ..Default::default() }.encode();
    let meta = CheckpointMeta { applied_index: index, term, conf_state };
    save(checkpoints, meta, &state.snapshot())?;
    log.append(&raft_log::Batch {
        restart_after: Some(position),
        entries: Vec::new(),
        hard_state: Some(raft_log::HardState { term, vote: 0, commit: index }),
    })?;
    Ok(())
}

pub(super) fn recover(mut deps: Deps, ctx: TaskCtx) -> Result<Task, RecoveryError> {
    let loaded = deps.checkpoints.load_newest()?;
    for damaged in &loaded.damaged {
        tracing::error!(name = %damaged.name, reason = %damaged.error, "a checkpoint has decayed");
    }
    let hard = deps.log.hard_state();
    let mut recovered = raft::Recovered {
        hard_state: raft::HardState { term: hard.term, vote: hard.vote, commit: hard.commit },
        erased: deps.log.erased().map(|it| (it.term, it.index)),
        ..raft::Recovered::joining()
    };
    let mut state = ClusterState::default();
    let mut applied_term = 0;
    if let Some(checkpoint) = &loaded.checkpoint {
        let manifest = checkpoint.manifest();
        state = load_with(checkpoint, deps.handle.state.read(Loader::replacing))?;
        recovered.conf = raft::ConfState::decode(manifest.conf_state.clone())?;
        recovered.applied = manifest.applied_index;
        recovered.checkpoint = Some(to_raft(manifest, recovered.conf.clone(), raft_id(deps.node)));
        applied_term = manifest.term;
        if let Some(hard) = restart_behind(&deps.log, manifest)? {
            recovered.hard_state =
                raft::HardState { term: hard.term, vote: hard.vote, commit: hard.commit };
        }
    }
    let suspect = deps.log.is_suspect();
    recovered.tail = if suspect { raft::LogTail::Suspect } else { raft::LogTail::Whole };
    let checkpoint_index = recovered.applied;
    let conf = recovered.conf.clone();
    let ahead = Some(std::mem::replace(&mut deps.handle.state, SharedState::new(state)));
    let core = raft::RaftCore::new(config(&deps), recovered, StoredLog(deps.log.clone()))?;
    let (jobs, job_results) = mpsc::channel(JOBS_MAX);
    let mut task = Task {
        ctx,
        ahead,
        core,
        conf,
        requests: Requests::default(),
        reads: BTreeMap::new(),
        next_read: 0,
        applied_own_term: 0,
        applied_term,
        checkpoint_index,
        checkpointing: false,
        checkpoint_not_before: Instant::now(),
        receiving: false,
        pending_offer: None,
        jobs,
        job_results: Some(job_results),
        told: Told::default(),
        status: Leadership::default(),
        suspect_since: suspect.then(Instant::now),
        membership_asked: 0,
        ticks: 0,
        unwritten: None,
        telling: Alarm::default(),
        wanted: Vec::new(),
        timekeeping: Timekeeping::default(),
        deps,
    };
    task.share_state();
    Ok(task)
}

/// After a crash between the installation of a snapshot and the log's restart, the log ends before the snapshot or
/// holds other entries in its place: restarts it, and says with which hard state.
fn restart_behind(
    log: &RaftLog,
    manifest: &Manifest,
) -> Result<Option<raft_log::HardState>, RaftLogError> {
    let is_behind = match log.term(manifest.applied_index) {
        Ok(term) => term != manifest.term,
        Err(RaftLogError::Beyond { .. }) => true,
        // The log has let go of what stands between: entries would be missing, so nothing is touched.
        Err(error) => return Err(error),
    };
    if !is_behind {
        return Ok(None);
    }
    let hard = log.hard_state();
    let position = raft_log::Position { index: manifest.applied_index, term: manifest.term };
    let hard = raft_log::HardState {
        term: hard.term.max(manifest.term),
        vote: if hard.term < manifest.term { 0 } else { hard.vote },
        commit: manifest.applied_index,
    };
    log.append(&raft_log::Batch {
        restart_after: Some(position),
        entries: Vec::new(),
        hard_state: Some(hard),
    })?;
    Ok(Some(hard))
}

fn config(deps: &Deps) -> raft::Config {
    let settings = deps.settings;
    raft::Config {
        election_ticks: settings.election_ticks as u32,
        heartbeat_ticks: settings.heartbeat_ticks as u32,
        silent_elections: settings.silent_elections,
        read_retry_ticks: settings.election_ticks as u32,
        ..raft::Config::new(raft_id(deps.node), deps.seed, deps.incarnation.0)
    }
}
