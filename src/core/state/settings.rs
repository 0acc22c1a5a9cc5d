//! What holds for the whole cluster, and decisions on roles.

use super::apply::Executed;
use super::{ClusterState, judge};
use crate::cluster::delta::Change;
use crate::command::Refusal;
use crate::id::NodeId;
use crate::level::Feature;
use crate::member::{Liveness, RaftStanding, Role};
use crate::records::{Edits, Records, TableId, Write, deny};
use crate::role::decision::{CANDIDATES_MAX, Decided, Decision, Why};
use crate::role::policy::Facts;
use crate::setting::Setting;
use crate::setting::config::{self, Config, EditError};
use crate::table::{self, Row, Scope};

impl ClusterState {
    pub(super) fn set(&mut self, setting: Setting, out: &mut Vec<Change>) -> Executed {
        self.emit_setting(&setting);
        let before = self.level();
        let (rows, hash) = (&mut self.settings, &mut self.hash);
        let edit = table::Edit::make(rows, hash, setting.key(), Some(setting));
        out.extend(edit.map(Box::new).map(Change::Setting));
        let after = self.level();
        let is_new = |feature| !before.has(feature) && after.has(feature);
        if is_new(Feature::Index) {
            self.versions.reset(self.index);
        }
        if is_new(Feature::Layouts) {
            self.begin_requested_layouts(out);
        }
        self.done()
    }

    /// The key-value tables.
    pub fn records(&self) -> Records<'_> {
        Records(&self.settings)
    }

    pub(super) fn plan_records(&self, table: TableId, writes: &[Write]) -> Result<Edits, Refusal> {
        if !self.level().has(Feature::Records) {
            let reason = "not all members support denylists and names yet; upgrade them first";
            return Err(Refusal::Config { reason: reason.to_owned() });
        }
        self.records().plan(table, writes)
    }

    pub(super) fn write_records(
        &mut self,
        table: TableId,
        writes: &[Write],
        out: &mut Vec<Change>,
    ) -> Executed {
        self.edit_records(self.plan_records(table, writes)?, out)?;
        if table == TableId::ALERTS {
            self.emit_alerts(writes);
        }
        self.done()
    }

    /// Leaves the table's revision as it is if there is no such row.
    pub(super) fn remove_record(
        &mut self,
        table: TableId,
        key: String,
        out: &mut Vec<Change>,
    ) -> Executed {
        match self.records().get(table, &key) {
            Some(_) => {
                self.write_records(table, &[Write { key, value: None, expected: None }], out)
            }
            None => self.done(),
        }
    }

    pub(super) fn edit_records(&mut self, edits: Edits, out: &mut Vec<Change>) -> Executed {
        out.reserve(edits.len());
        for (key, row) in edits {
            let is_sent = row.as_ref().is_none_or(|row| row.is_in(Scope::MembersOnly));
            let edit = table::Edit::make(&mut self.settings, &mut self.hash, key, row);
            let edit = edit.map(|edit| if is_sent { edit } else { edit.without_row() });
            out.extend(edit.map(Box::new).map(Change::Setting));
        }
        self.done()
    }

    pub(super) fn discard_expired_imports(&mut self, out: &mut Vec<Change>) {
        let removals = deny::discard_expired(self.records(), self.clock_ms);
        if !removals.is_empty() {
            // Removals are never refused.
            let _ = self.write_records(TableId::DENY_STAGED, &removals, out);
        }
    }

    /// The configuration as it would be.
    pub(super) fn edited(&self, by: NodeId, edit: &config::Edit) -> Result<Config, Refusal> {
        if let config::Edit::Set { values, .. } = edit
            && values.contains_key(&config::Key::LeecherTasks)
            && !self.level().has(Feature::Tasks)
        {
            return Err(Refusal::Config { reason: "not every member knows tasks yet".to_owned() });
        }
        for (prefix, feature, what) in [
            ("alerts.", Feature::Alerts, "alerts"),
            ("erasure.", Feature::Layouts, "erasure coding"),
            ("files.", Feature::Layouts, "spread files"),
        ] {
            if let config::Edit::Set { values, .. } = edit
                && values.keys().any(|key| key.info().name.starts_with(prefix))
                && !self.level().has(feature)
            {
                let reason = format!("not all members support {what} yet; upgrade them first");
                return Err(Refusal::Config { reason });
            }
        }
        if let config::Edit::Set { values, .. } = edit
            && (values.contains_key(&config::Key::RebalanceAuto)
                || values.contains_key(&config::Key::RebalanceBandwidth))
        {
            self.check_rebalancing()?;
        }
        let now = self.config().cloned().unwrap_or_default();
        now.edited(edit, by, self.clock_ms).map_err(|error| match error {
            EditError::Value { name, rule } => judge::out_of_bounds(name, &rule),
            error => Refusal::Config { reason: error.to_string() },
        })
    }

    pub(super) fn judge_role(&self, node: NodeId, role: Role) -> Result<(), Refusal> {
        let member = self.member(node)?;
        match (member.spec.role, role) {
            (Role::Master, Role::Master) => Ok(()),
            (Role::Master, _) if member.raft != RaftStanding::None => {
                Err(Refusal::StillInRaft { node })
            }
            (_, role) => self.check_masters(role),
        }
    }

    /// What the cluster decides by itself has to be right still.
    pub(super) fn judge_decision(&self, decision: &Decision) -> Result<(), Refusal> {
        let Decision { node, role, why, candidates } = decision;
        if candidates.len() > CANDIDATES_MAX {
            return Err(judge::out_of_bounds("candidates", "at most 8"));
        }
        let is_fit = || {
            let member = self.members.get(node);
            member.is_some_and(|m| m.spec.role == Role::Worker && m.liveness == Liveness::Alive)
        };
        match why {
            Why::Asked { .. } => self.judge_role(*node, *role),
            Why::Replaces { lost, .. } => {
                let lost = self.members.get(lost);
                let is_lost = lost
                    .is_some_and(|m| m.spec.role == Role::Master && m.liveness == Liveness::Lost);
                if is_lost && is_fit() { Ok(()) } else { Err(Refusal::StaleDecision) }
            }
            Why::Fills { masters, .. } => {
                let now = self.members.values().filter(|m| m.spec.role == Role::Master).count();
                if now != *masters as usize || !is_fit() {
                    return Err(Refusal::StaleDecision);
                }
                self.check_masters(*role)
            }
        }
    }

    pub(super) fn decide(&mut self, decision: &Decision, out: &mut Vec<Change>) -> Executed {
        let from = self.member(decision.node)?.spec.role;
        let before = self.decisions().cloned().unwrap_or_default();
        // The entry may have an earlier stamp than the time at which the leader decided, which then decides again.
        // It is no refusal, because those are foreseen before there is a stamp.
        if let Some(config) = self.config().filter(|_| self.level().has(Feature::TimedDecisions)) {
            let facts =
                Facts { members: &self.members, config, decisions: &before, now_ms: self.clock_ms };
            if !facts.is_due(decision.why) {
                return self.done();
            }
        }
        if let Why::Replaces { lost, .. } = decision.why {
            // Raft lets it go next; should it return before, it serves there as long as it has to.
            self.edit_member(lost, out, |member| member.spec.role = Role::Worker)?;
        }
        self.edit_member(decision.node, out, |member| member.spec.role = decision.role)?;
        if from == decision.role {
            return self.done();
        }
        let (at_ms, index) = (self.clock_ms, self.index);
        let decided = Decided { at_ms, index, from, decision: decision.clone() };
        self.set(Setting::Decisions(before.with(decided)), out)
    }
}
