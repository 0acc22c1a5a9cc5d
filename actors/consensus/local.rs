//! The log of a standalone node. It has the entries, checkpoints and state of a master, and commits by one sync.
//!
//! No holder reports replicas here. If a [`Whole`] proves that the content of a new claim is stored, the claim's own
//! entry reports it. Other replicas are left to whoever watches [`LocalLog::unfinished`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_consensus as raft;
use ipfs_kit_core::access::Visibility;
use ipfs_kit_core::cluster::delta::{Change, Delta};
use ipfs_kit_core::cluster::follow::{Scope, View};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::{Command, Entry, Op, Outcome, Refusal, RequestId};
use ipfs_kit_core::files::{self, read_namespace};
use ipfs_kit_core::id::{Cid, Incarnation, NodeId};
use ipfs_kit_core::pin::{PinSpec, ReplicaReport, ReplicaState, SharedPin, direct};
use ipfs_kit_core::query::namespace_roots;
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::setting::SettingKey;
use ipfs_kit_core::state::{ClusterState, Standing};
use ipfs_kit_store::blocks::{BlockStore, PutError};
use ipfs_kit_store::checkpoint::{CheckpointMeta, Checkpoints};
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::raft_log::{self, RaftLog, RaftLogError};

use super::files_roots;
use super::handle::{ConsensusHandle, RaftStatus};
use super::recovery_error::RecoveryError;
use crate::causes::with_causes;
use crate::content::guard::{Guards, Whole};
use crate::content::holdings::{Changes, Holdings};
use crate::ports::{Clock, Executor, WorkDropped, WorkLane, work};
use crate::shared::{Shared, SharedView};

const NODE: NodeId = NodeId::FIRST;
/// A checkpoint is written when the log has grown by this, and by about the size of the state.
const CHECKPOINT_BYTES_MIN: u64 = 256 << 10;
const PIN_BYTES: u64 = 128;

/// Why nothing was committed.
#[derive(Debug, thiserror::Error)]
pub enum CommitError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Blocks(#[from] PutError),
    #[error(transparent)]
    Log(#[from] RaftLogError),
    #[error(transparent)]
    Stopping(#[from] WorkDropped),
}

pub struct LocalLog {
    /// Always leads.
    pub handle: ConsensusHandle,
    /// Without pins.
    pub view: SharedView,
    /// Roots that were changed in this run and lack a replica that they need.
    pub unfinished: Shared<BTreeSet<Cid>>,
    /// While a clone exists, remotes and archives do not change.
    pub remotes_pause: Arc<()>,
    pub(crate) log: Arc<RaftLog>,
    pub(crate) checkpoints: Arc<Checkpoints>,
    /// The index at which a checkpoint was last tried; locked for the whole of a commit.
    checkpointed: Shared<u64>,
    /// The roots that restores have [set aside](files_roots::set_aside), by file name.
    set_aside: Shared<BTreeMap<String, Cid>>,
    disk: Arc<dyn Disk>,
    blocks: BlockStore,
    guards: Guards,
    changes: Changes,
    clock: Arc<dyn Clock>,
    executor: Arc<dyn Executor>,
}

fn claimed(op: &Op) -> Vec<PinSpec> {
    match op {
        Op::Upsert(_, upserts) => upserts.iter().map(|it| it.claim.placed.spec.clone()).collect(),
        Op::StageFiles { claim, .. } => vec![claim.placed.spec.clone()],
        Op::Attributed { op, .. } => claimed(&op.to_op()),
        _ => Vec::new(),
    }
}

impl LocalLog {
    /// Over the state in `holdings`, which must be that of the whole log.
    pub(crate) fn new(
        disk: Arc<dyn Disk>,
        (log, checkpoints): (Arc<RaftLog>, Checkpoints),
        (blocks, guards, holdings): (&BlockStore, &Guards, &Holdings),
        clock: Arc<dyn Clock>,
        executor: Arc<dyn Executor>,
    ) -> Self {
        let handle = ConsensusHandle::new(holdings.local.clone());
        let (term, leader, voters) = (raft::BOOTSTRAP_TERM, Some(NODE), vec![NODE]);
        handle.status.write(|it| {
            *it = RaftStatus {
                running: true,
                leading: true,
                term,
                leader,
                voters,
                ..RaftStatus::default()
            }
        });
        Self {
            view: Shared::new(handle.state.read(|state| View::of(state, Scope::MembersOnly))),
            checkpointed: Shared::new(
                checkpoints.list().iter().map(|it| it.applied_index).max().unwrap_or(0),
            ),
            checkpoints: Arc::new(checkpoints),
            unfinished: Shared::default(),
            set_aside: Shared::default(),
            remotes_pause: Arc::default(),
            blocks: blocks.clone(),
            guards: guards.clone(),
            changes: holdings.changes.clone(),
            disk,
            handle,
            log,
            clock,
            executor,
        }
    }

    pub fn lacks_replica(pin: &SharedPin) -> bool {
        let pin = pin.read();
        pin.spec.replicas_max > 0 && pin.pinned_on().next().is_none()
    }

    /// Whether to commit [`Op::Expire`]. A node without anything that expires writes nothing while it is idle.
    pub fn is_expiry_due(&self) -> bool {
        let time = self.handle.time(NODE, self.clock.wall_ms());
        self.handle.state.read(|state| {
            let is_timed = state.next_expiry_ms().is_some()
                || state.time().jump.is_some()
                || state.records().head(TableId::DENY_STAGED).bytes > 0;
            state.time().shift.is_some()
                || state.next_expiry_ms().is_some_and(|at_ms| at_ms <= time.stamp_ms)
                || (is_timed && time.due(state).is_some())
        })
    }

    /// Commits one entry, unless its first command is refused, and returns the outcome of that.
    pub async fn commit(self: &Arc<Self>, ops: Vec<Op>) -> Result<Outcome, CommitError> {
        let this = Arc::clone(self);
        work(&*self.executor, WorkLane::Files, move || this.commit_now(ops)).await?
    }

    /// [`LocalLog::commit`] on this thread.
    pub(crate) fn commit_now(&self, ops: Vec<Op>) -> Result<Outcome, CommitError> {
        self.checkpointed.write(|checkpointed| {
            let outcome = self.append(ops)?;
            if let Err(error) = self.checkpoint_if_due(checkpointed) {
                tracing::warn!(reason = %with_causes(&error), "no checkpoint was written");
            }
            if let Outcome::Refused(refusal) = outcome { Err(refusal.into()) } else { Ok(outcome) }
        })
    }

    fn append(&self, mut ops: Vec<Op>) -> Result<Outcome, CommitError> {
        let (state, index) = (&self.handle.state, self.log.last_index() + 1);
        if matches!(ops[..], [Op::Remote(_)]) && Arc::strong_count(&self.remotes_pause) > 1 {
            return Err(Refusal::Config { reason: "this node is joining a cluster".into() }.into());
        }
        let (proofs, items): (Vec<Whole>, Vec<_>) =
            ops.iter().flat_map(claimed).filter_map(|spec| self.prove(&spec, index)).unzip();
        if !items.is_empty() {
            self.blocks.sync()?;
            proofs.iter().try_for_each(Whole::check)?;
            ops.push(Op::Report { node: NODE, items: items.concat() });
        }
        let time = self.handle.time(NODE, self.clock.wall_ms());
        let jump = state.read(|state| time.due(state)).filter(|op| *op != Op::Expire);
        let first = usize::from(jump.is_some());
        // Nothing is ever repeated, and with a new incarnation the state forgets the outcomes of earlier entries.
        let command = |(seq, op)| Command {
            request: RequestId { node: NODE, incarnation: Incarnation(index), seq },
            op,
        };
        let entry = Entry {
            stamped_ms: time.stamp_ms,
            commands: (1..).zip(jump.into_iter().chain(ops)).map(command).collect(),
        };
        if let Some(refused) = state.read(|state| state.foresee(entry.commands.get(first)?)) {
            return Ok(refused);
        }
        let (kind, data) = (raft::EntryKind::Normal as u8, codec::seal(Kind::Entry, &entry).into());
        let entries = vec![raft_log::Entry {
            index,
            term: raft::BOOTSTRAP_TERM,
            kind,
            data,
            context: Bytes::new(),
        }];
        let hard_state = Some(raft_log::HardState { commit: index, ..self.log.hard_state() });
        self.log.append(&raft_log::Batch { restart_after: None, entries, hard_state })?;
        let applied = state.write(|state| state.apply(index, &entry, Standing::Normal));
        self.copy_files_roots(&applied.changes);
        self.publish(index, applied.changes);
        Ok(applied
            .outcomes
            .into_iter()
            .nth(first)
            .map_or(Outcome::Done { index }, |(_, outcome)| outcome))
    }

    /// The reports that complete a claim's replica, whether the entry at `index` assigns it or an earlier one did.
    fn prove(&self, spec: &PinSpec, index: u64) -> Option<(Whole, Vec<ReplicaReport>)> {
        let old = self.handle.state.read(|state| state.pins().get(&spec.cid).map(SharedPin::read));
        let is_direct =
            old.iter().map(|pin| &pin.spec).chain([spec]).all(|it| direct::is_direct(&it.metadata));
        let proof = self.guards.proof(direct::scope(&spec.cid, is_direct))?;
        let earlier = old.and_then(|pin| Some(pin.replicas.get(&NODE)?.granted));
        let report =
            |granted| ReplicaReport { cid: spec.cid.clone(), granted, state: ReplicaState::Pinned };
        Some((proof, earlier.into_iter().chain([index]).map(report).collect()))
    }

    fn copy_files_roots(&self, changes: &[Change]) {
        for change in changes {
            let Change::Setting(edit) = change else { continue };
            let SettingKey::Record(TableId::FILES, key) = &edit.key else { continue };
            if let Ok(namespace) = self.handle.state.read(|it| read_namespace(it.records(), key)) {
                files_roots::save(&*self.disk, key, namespace.root());
            }
        }
        self.forget_unpinned_roots();
    }

    fn forget_unpinned_roots(&self) {
        let is_unpinned = |root: &Cid| self.handle.state.read(|it| it.pins().get(root).is_none());
        self.set_aside.write(|roots| {
            for (name, _) in roots.extract_if(.., |_, root| is_unpinned(root)) {
                files_roots::remove(&*self.disk, &name);
            }
        });
    }

    /// A crash or a full disk can come between a commit and the copy of its root.
    pub(crate) fn repair_files_roots(&self) {
        let mut copies = files_roots::load(&*self.disk).unwrap_or_default();
        let roots = self.handle.state.read(|it| namespace_roots(it.records(), Visibility::All));
        for (key, root) in
            roots.into_iter().filter_map(|(owner, root)| Some((files::key(owner), root?)))
        {
            // After a restore, the state may name a root that was collected.
            if copies.get(&key) != Some(&root) && self.blocks.has(root.to_cid()) {
                files_roots::save(&*self.disk, &key, Some(&root));
            }
        }
        copies.retain(|name, _| name.contains(files::SET_ASIDE));
        self.set_aside.write(|roots| *roots = copies);
        self.forget_unpinned_roots();
    }

    fn publish(&self, index: u64, changes: Vec<Change>) {
        self.unfinished.write(|roots| {
            for change in &changes {
                let Change::Pin(edit) = change else { continue };
                if edit.new.as_ref().is_some_and(Self::lacks_replica) {
                    roots.insert(edit.key.clone())
                } else {
                    roots.remove(&edit.key)
                };
                self.changes.mark(&edit.key);
            }
        });
        let (epoch, clock_ms, hash) =
            self.handle.state.read(|it| (it.epoch(), it.clock_ms(), it.hash()));
        let delta = Delta { epoch, from: index, to: index, clock_ms, changes, hash };
        if let Err(reason) = self.view.write(|view| view.apply_own(&delta)) {
            tracing::error!(%reason, "the view has missed an entry");
        }
        self.handle.observe_time();
        self.handle.tell_applied();
    }

    fn checkpoint_if_due(&self, checkpointed: &mut u64) -> Result<(), RecoveryError> {
        let (state, index) = (&self.handle.state, self.log.last_index());
        let grown = (index - *checkpointed) * super::ENTRY_BYTES_MIN
            + self.log.bytes_between(*checkpointed, index);
        if grown
            < state
                .read(|it| it.pins().len() as u64 * PIN_BYTES + it.records().bytes())
                .max(CHECKPOINT_BYTES_MIN)
        {
            return Ok(());
        }
        *checkpointed = index;
        let meta = CheckpointMeta {
            applied_index: index,
            term: raft::BOOTSTRAP_TERM,
            conf_state: Bytes::new(),
        };
        super::snapshots::save(&self.checkpoints, meta, &state.read(ClusterState::snapshot))?;
        // The log reaches back to the older checkpoint, in case the newer one becomes corrupt.
        Ok(self.log.compact(
            self.checkpoints.list().iter().map(|it| it.applied_index).min().unwrap_or(0),
        )?)
    }
}
