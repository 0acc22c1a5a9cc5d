//! The rows of rebalancing, and the rule that no move takes a needed replica from a pin.

use serde::Serialize;
use serde::de::DeserializeOwned;

use super::ClusterState;
use super::apply::Executed;
use crate::claim::Placement;
use crate::cluster::delta::Change;
use crate::command::Refusal;
use crate::id::Cid;
use crate::level::Feature;
use crate::limits;
use crate::member::{Liveness, Member};
use crate::pin::{Pin, ReplicaState, SharedPin};
use crate::rebalance::rows::{
    MOVES_MAX, MoveState, RebalanceRun, RebalanceState, RebalanceStep, ReplicaMove,
};
use crate::records::{Record, TableId, Write};

const RUN_KEY: &str = "run";
const MOVE_PREFIX: &str = "move/";

fn move_key(cid: &Cid) -> String {
    format!("{MOVE_PREFIX}{cid}")
}

/// Only this module writes the table, so every row decodes.
fn decode<T: DeserializeOwned>(record: &Record) -> Option<T> {
    serde_json::from_slice(&record.value).ok()
}

fn put(key: String, row: &impl Serialize) -> Result<Write, Refusal> {
    let value =
        serde_json::to_vec(row).map_err(|error| Refusal::Config { reason: error.to_string() })?;
    Ok(Write { key, value: Some(value.into()), expected: None })
}

fn put_run(run: &RebalanceRun) -> Result<Write, Refusal> {
    put(RUN_KEY.to_owned(), run)
}

impl ClusterState {
    /// The latest run of rebalancing; `None` before the first.
    pub fn rebalance_run(&self) -> Option<RebalanceRun> {
        decode(self.records().get(TableId::REBALANCE, RUN_KEY)?)
    }

    /// The moves in progress, at most [`MOVES_MAX`].
    pub fn moves(&self) -> Vec<ReplicaMove> {
        self.move_rows().filter_map(decode).collect()
    }

    fn move_rows(&self) -> impl Iterator<Item = &Record> {
        let rows = self.records().after(TableId::REBALANCE, MOVE_PREFIX);
        rows.take_while(|row| row.key.starts_with(MOVE_PREFIX))
    }

    /// The move of a pin, unless it has none or the move is obsolete. While it has one, nothing of it is trimmed.
    pub fn active_move(&self, cid: &Cid) -> Option<ReplicaMove> {
        self.move_of(cid).filter(|moving| self.move_state(moving) != MoveState::Obsolete)
    }

    fn move_of(&self, cid: &Cid) -> Option<ReplicaMove> {
        decode(self.records().get(TableId::REBALANCE, &move_key(cid))?)
    }

    /// How far a move in progress is.
    pub fn move_state(&self, moving: &ReplicaMove) -> MoveState {
        let pin = self.pins.get(&moving.cid).map(SharedPin::read);
        let pin =
            pin.filter(|pin| pin.revision == moving.revision && self.can_release(pin, moving));
        match pin.as_ref().and_then(|pin| pin.replicas.get(&moving.to)).map(|it| &it.state) {
            Some(ReplicaState::Assigned) => MoveState::Copying,
            Some(ReplicaState::Pinned) => MoveState::Ready,
            Some(ReplicaState::Failed { .. }) => MoveState::Failed,
            None => MoveState::Obsolete,
        }
    }

    /// Whether a pin has all its replicas without the old one, once the new one is complete.
    fn can_release(&self, pin: &Pin, moving: &ReplicaMove) -> bool {
        let mut staying: Vec<&Member> = Vec::new();
        for (node, replica) in pin.replicas.iter() {
            let Some(member) = self.members.get(node) else { return false };
            let is_pinned = replica.state == ReplicaState::Pinned;
            let takes_part = *node == moving.from || *node == moving.to;
            // A lost member stays listed after repair has replaced it.
            if member.liveness == Liveness::Lost && is_pinned && !takes_part {
                continue;
            }
            let stays = member.liveness == Liveness::Alive && member.may_hold();
            if !stays || (!is_pinned && *node != moving.to) {
                return false;
            }
            if *node != moving.from {
                staying.push(member);
            }
        }
        let Some(source) = self.members.get(&moving.from) else { return false };
        let places = self.placements(pin);
        let is_kept = |place: &Placement| {
            let count = staying.iter().filter(|member| place.constraint.admits(member)).count();
            !place.constraint.admits(source) || count >= usize::from(place.replicas_max)
        };
        let wanted = if places.is_empty() { pin.spec.replicas_max } else { pin.spec.replicas_min };
        staying.len() >= usize::from(wanted) && places.iter().all(is_kept)
    }

    pub(super) fn judge_rebalance(&self, step: &RebalanceStep) -> Result<(), Refusal> {
        self.plan_records(TableId::REBALANCE, &self.rebalance_writes(step)?).map(drop)
    }

    /// The rows that a step changes.
    fn rebalance_writes(&self, step: &RebalanceStep) -> Result<Vec<Write>, Refusal> {
        self.check_rebalancing()?;
        let latest = self.rebalance_run();
        let running = latest.filter(RebalanceRun::is_running);
        let end = |run: RebalanceRun, state: RebalanceState| {
            put_run(&RebalanceRun { state, ended_ms: Some(self.clock_ms), ..run })
        };
        match (step, running) {
            (RebalanceStep::Start { .. }, Some(_)) | (RebalanceStep::Stop, None) => Ok(Vec::new()),
            (RebalanceStep::Start { automatic }, None) => Ok(vec![put_run(&RebalanceRun {
                number: latest.map_or(1, |run| run.number + 1),
                state: RebalanceState::Running,
                automatic: *automatic,
                started_ms: self.clock_ms,
                ended_ms: None,
                moved_replicas: 0,
                moved_bytes: 0,
                cancelled_moves: 0,
            })?]),
            (RebalanceStep::Stop, Some(run)) => Ok(vec![end(run, RebalanceState::Stopped)?]),
            (RebalanceStep::Finish { run: number, is_complete }, Some(run))
                if run.number == *number && self.move_rows().next().is_none() =>
            {
                let state = match *is_complete {
                    true => RebalanceState::Finished,
                    false => RebalanceState::Incomplete,
                };
                Ok(vec![end(run, state)?])
            }
            (RebalanceStep::Begin(planned), Some(_)) => {
                self.judge_move(planned)?;
                let moving = ReplicaMove { revision: self.index, ..planned.clone() };
                Ok(vec![put(move_key(&moving.cid), &moving)?])
            }
            (RebalanceStep::Finish { .. } | RebalanceStep::Begin(_), _) => {
                Err(Refusal::StaleRecord)
            }
            (RebalanceStep::Complete(moving), _) => self.end_move(moving, true),
            (RebalanceStep::Cancel(moving), _) => self.end_move(moving, false),
        }
    }

    pub(super) fn check_rebalancing(&self) -> Result<(), Refusal> {
        if self.level().has(Feature::Rebalancing) {
            return Ok(());
        }
        let reason = "not all members support rebalancing yet; upgrade them first";
        Err(Refusal::Config { reason: reason.to_owned() })
    }

    fn judge_move(&self, planned: &ReplicaMove) -> Result<(), Refusal> {
        let ReplicaMove { cid, from, to, revision, .. } = planned;
        let pin = self.pins.get(cid).ok_or_else(|| Refusal::NotPinned { cid: cid.clone() })?.read();
        self.member(*to)?;
        if self.move_of(cid).is_some() || self.move_rows().count() >= MOVES_MAX {
            return Err(Refusal::StaleRecord);
        }
        let fits = pin.revision == *revision
            && pin.replicas.contains_key(from)
            && !pin.replicas.contains_key(to)
            && pin.replicas.len() < limits::ALLOCATIONS_MAX;
        if fits { Ok(()) } else { Err(Refusal::StaleRevision) }
    }

    fn end_move(&self, moving: &ReplicaMove, is_complete: bool) -> Result<Vec<Write>, Refusal> {
        let mut run = self.rebalance_run().ok_or(Refusal::StaleRecord)?;
        if self.move_of(&moving.cid).as_ref() != Some(moving) {
            return Err(Refusal::StaleRecord);
        }
        if !is_complete {
            run.cancelled_moves += 1;
        } else if self.move_state(moving) == MoveState::Ready {
            run.moved_replicas += 1;
            run.moved_bytes = run.moved_bytes.saturating_add(moving.size_bytes);
        } else {
            return Err(Refusal::StaleRevision);
        }
        Ok(vec![Write { key: move_key(&moving.cid), value: None, expected: None }, put_run(&run)?])
    }

    pub(super) fn rebalance(&mut self, step: &RebalanceStep, out: &mut Vec<Change>) -> Executed {
        let writes = self.rebalance_writes(step)?;
        if !writes.is_empty() {
            self.write_records(TableId::REBALANCE, &writes, out)?;
        }
        match step {
            RebalanceStep::Begin(moving) => self.reassign(&moving.cid, &[moving.to], &[], out),
            RebalanceStep::Complete(moving) => self.reassign(&moving.cid, &[], &[moving.from], out),
            // A new revision makes the replication planner look at the pin, which it has left alone so far.
            RebalanceStep::Cancel(moving) if self.move_state(moving) != MoveState::Obsolete => {
                self.reassign(&moving.cid, &[], &[], out)
            }
            _ => self.done(),
        }
    }
}
