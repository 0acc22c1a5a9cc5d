//! Applying one entry: mechanical, total, the same everywhere.

use super::judge::check_pin;
use super::window::Recall;
use crate::records::{TableId, deny, offers};
use std::collections::BTreeSet;

use super::{Applied, ClusterState, Shared, TokenRecord, Window};
use crate::claim::{Claim, Owner};
use crate::cluster::delta::{Change, SetHash};
use crate::command::{Command, Entry, Op, Outcome, Placed, PlacedClaim, Refusal, RequestId};
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId, TokenId};
use crate::level::Feature;
use crate::limits;
use crate::member::{Liveness, Member, MemberSpec, RaftStanding, Role};
use crate::pin::{Pin, PinSpec, Replica, ReplicaReport, ReplicaState, Replicas, SharedPin};
use crate::setting::Setting;
use crate::table::Edit;

/// Where an entry stands: some commands are valid only beside a Raft membership change.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    /// An ordinary entry.
    Normal,
    /// The context of a Raft membership change.
    MembershipChange,
}

pub(super) type Executed = Result<Outcome, Refusal>;

impl ClusterState {
    /// Applies the entry at `index`, which must be the next one (an empty Raft entry is
    /// [`ClusterState::skip`]ped). Outcomes come in the commands' order.
    pub fn apply(&mut self, index: u64, entry: &Entry, standing: Standing) -> Applied {
        self.index = index;
        self.take_stamp(entry.stamped_ms);
        let mut applied = Applied::default();
        self.discard_expired_imports(&mut applied.changes);
        for command in &entry.commands {
            let outcome = self.run(command, standing, &mut applied.changes);
            applied.outcomes.push((command.request, outcome));
        }
        self.emit_tasks();
        applied
    }

    /// Moves past an entry that says nothing.
    pub fn skip(&mut self, index: u64) {
        self.index = index;
    }

    fn run(&mut self, command: &Command, standing: Standing, out: &mut Vec<Change>) -> Outcome {
        if let Some(outcome) = self.recall(command.request).answer() {
            return outcome;
        }
        let start = out.len();
        let outcome = self.execute(&command.op, standing, out).unwrap_or_else(Outcome::Refused);
        self.release_replaced(start, out);
        self.follow_claims(out);
        if let Some(edits) = offers::plan_receipt(self.records(), command, &outcome) {
            // It cannot be refused.
            let _ = self.edit_records(edits, out);
        }
        self.remember(command.request, outcome.clone());
        outcome
    }

    /// Carries out what [`ClusterState::judge`] lets through.
    pub(super) fn execute(
        &mut self,
        op: &Op,
        standing: Standing,
        out: &mut Vec<Change>,
    ) -> Executed {
        if let Some(outcome) = self.admitted_before(op) {
            return Ok(outcome);
        }
        self.judge(op, standing)?;
        match op {
            Op::Found { cluster, first } => {
                self.cluster = Some(*cluster);
                self.epoch = 1;
                self.admit(first, RaftStanding::Voter, out)
            }
            Op::CreateToken { token, secret_hash, role_cap, expires_ms } => {
                self.tokens.insert(*token, unused_token(*secret_hash, *role_cap, *expires_ms));
                self.done()
            }
            Op::RevokeToken { token } => self.revoke_token(*token),
            Op::Join { token, spec, .. } => self.join(*token, spec, out),
            Op::Register { node, spec } => self.register(*node, spec, out),
            Op::SetLiveness { node, liveness } => {
                self.set_liveness(*node, *liveness, out).and_then(|_| self.reinstate_returned(out))
            }
            Op::SetRole { node, role } => {
                self.edit_member(*node, out, |member| member.spec.role = *role)
            }
            Op::SetRaft { node, standing: raft } => {
                self.edit_member(*node, out, |member| member.raft = *raft)
            }
            Op::Remove { node } => self.expel(*node, out),
            Op::Pin { spec, holders } => self.pin(spec, holders, out),
            Op::Unpin { cid } => {
                // All there is, before there were others' claims.
                self.end_claims(cid, |claim| claim.owner == Owner::Cluster, out);
                self.done()
            }
            Op::Reassign { cid, add, remove, .. } => self.reassign(cid, add, remove, out),
            Op::Report { node, items } => self.report(*node, items, out),
            Op::Expire => self.expire(out),
            Op::PinMany { pins } => self.pin_many(pins, out),
            Op::Set { setting } => self.set(setting.clone(), out),
            Op::Configure { by, edit } => self.set(Setting::Config(self.edited(*by, edit)?), out),
            Op::Decide { decision } => self.decide(decision, out),
            Op::CreateSharedToken { token, secret_hash, role_cap, expires_ms, uses } => {
                self.tokens.insert(*token, unused_token(*secret_hash, *role_cap, *expires_ms));
                self.shared_tokens.insert(*token, Shared { uses: *uses, used_by: BTreeSet::new() });
                self.done()
            }
            Op::Adopt { node } => self.adopt(*node, out),
            Op::Cordon { node, cordon } => self.cordon(*node, *cordon, out),
            Op::Member(op) => self.execute_member_op(op, out),
            Op::Site(change) => self.change_site(change, out),
            Op::Claim { owner, claims } => self.claim_many(*owner, claims, out),
            Op::Upsert(owner, upserts) => self.upsert_many(*owner, upserts, out),
            Op::Task(op) => Ok(self.execute_task(op, out)),
            Op::Swap(swap) => self.swap(swap, out),
            Op::Release { cid, owner, which } => self.release(cid, *owner, which, out),
            Op::NoteJump { to_ms, .. } => self.note_jump(*to_ms, out),
            Op::ConfirmJump { .. } => self.confirm_jump(out),
            Op::WriteRecords { table, writes } => self.write_records(*table, writes, out),
            Op::Deny(op) => self.edit_records(deny::plan(self.records(), op)?, out),
            Op::StageFiles { claim, .. } => self.stage(claim, out),
            Op::SwapFiles(swap) => self.swap_files(swap, out),
            Op::Measure { sizes } => self.record_sizes(sizes),
            Op::VerifySizes(sizes) => self.verify_sizes(sizes, out),
            Op::Pushed(pushed) => self.apply_pushed(pushed, out),
            Op::VoidReceipts { through } => self.void_receipts(*through),
            Op::RemoveUser { user } => self.remove_user(*user, out),
            Op::Rebalance(step) => self.rebalance(step, out),
            Op::Remote(op) => self.execute_remote(op, out),
            Op::Layout(op) => self.execute_layout(op, out),
            Op::Audit { entry } => self.append_to_audit_log(entry, out),
            Op::Attributed { author, op } => self.execute_attributed(author, op, standing, out),
        }
    }

    fn revoke_token(&mut self, token: TokenId) -> Executed {
        self.tokens.remove(&token);
        self.shared_tokens.remove(&token);
        self.done()
    }

    fn register(&mut self, node: NodeId, spec: &MemberSpec, out: &mut Vec<Change>) -> Executed {
        self.edit_member(node, out, |member| {
            let (role, cordon) = (member.spec.role, member.cordon());
            member.spec = spec.clone();
            member.spec.role = role;
            member.spec.hold = spec.hold.with_cordon(cordon);
        })
    }

    pub(super) fn set_liveness(
        &mut self,
        node: NodeId,
        to: Liveness,
        out: &mut Vec<Change>,
    ) -> Executed {
        let at_ms = self.clock_ms;
        self.edit_member(node, out, |member| {
            if member.liveness != to {
                (member.liveness, member.since_ms) = (to, at_ms);
            }
        })
    }

    pub(super) fn done(&self) -> Executed {
        Ok(Outcome::Done { index: self.index })
    }

    fn join(&mut self, token: TokenId, spec: &MemberSpec, out: &mut Vec<Change>) -> Executed {
        let outcome = self.admit(spec, RaftStanding::None, out)?;
        let Outcome::Admitted { node, .. } = outcome else { return Ok(outcome) };
        if let Some(shared) = self.shared_tokens.get_mut(&token) {
            shared.used_by.insert(node);
        } else if let Some(record) = self.tokens.get_mut(&token) {
            record.used_by = Some(node);
        }
        Ok(outcome)
    }

    pub(super) fn admit(
        &mut self,
        spec: &MemberSpec,
        raft: RaftStanding,
        out: &mut Vec<Change>,
    ) -> Executed {
        let id = self.readmit(&spec.key, out)?.unwrap_or_else(|| {
            self.next_node += 1;
            NodeId(self.next_node)
        });
        self.remove_record(TableId::RETIRED, spec.key.to_string(), out)?;
        // Nobody cordons itself.
        let spec = MemberSpec { hold: spec.hold.own().into(), ..spec.clone() };
        let member = Member {
            id,
            spec,
            raft,
            liveness: Liveness::Alive,
            joined_index: self.index,
            since_ms: self.clock_ms,
        };
        self.put_member(id, Some(member), out);
        Ok(Outcome::Admitted { node: id, index: self.index })
    }

    pub(super) fn remove_member(&mut self, node: NodeId, out: &mut Vec<Change>) -> Executed {
        let member = self.members.get(&node).ok_or(Refusal::UnknownNode { node })?;
        self.removed.insert(member.spec.key, node);
        if let Some(window) = self.windows.get_mut(&node) {
            window.close();
        }
        self.put_member(node, None, out);
        self.forget_host(node, out)?;
        self.edit_records(offers::plan_removal(self.records(), node).unwrap_or_default(), out)
    }

    /// The only claim that there was at the first levels: the last request says all of it.
    fn pin(&mut self, spec: &PinSpec, holders: &[NodeId], out: &mut Vec<Change>) -> Executed {
        if self.pins.slot(&spec.cid).is_some_and(|slot| self.claims.roots.contains_key(&slot)) {
            let placed = Placed { spec: spec.clone(), holders: holders.to_vec() };
            let claim = PlacedClaim { placed, constraint: Constraint::default() };
            return self.claim_many(Owner::Cluster, &[claim], out);
        }
        let mut spec = spec.clone();
        let (created_ms, replicas) = match self.pins.get(&spec.cid).map(SharedPin::read) {
            Some(pin) => {
                spec.keep_what_is_known(&pin.spec);
                (pin.created_ms, pin.replicas)
            }
            None => {
                self.emit_claim("added", &spec.cid, Owner::Cluster, &spec.name);
                (self.clock_ms, Replicas::default())
            }
        };
        // Without a bound, as programs at the first levels apply it.
        let replicas = self.joined(replicas, holders, usize::MAX);
        let cid = spec.cid.clone();
        let pin = Pin { spec, created_ms, revision: self.index, replicas };
        self.put_pin(&cid, Some(pin), out);
        self.done()
    }

    fn pin_many(&mut self, pins: &[Placed], out: &mut Vec<Change>) -> Executed {
        let mut refused = Vec::new();
        for (at, Placed { spec, holders }) in pins.iter().enumerate() {
            let pinned = check_pin(spec, holders).and_then(|()| self.pin(spec, holders, out));
            if let Err(refusal) = pinned {
                refused.push((at as u32, refusal));
            }
        }
        Ok(Outcome::Each { index: self.index, refused })
    }

    pub(super) fn reassign(
        &mut self,
        cid: &Cid,
        add: &[NodeId],
        remove: &[NodeId],
        out: &mut Vec<Change>,
    ) -> Executed {
        let pin = self.pins.get(cid).ok_or_else(|| Refusal::NotPinned { cid: cid.clone() })?;
        let mut pin = pin.read();
        for node in self.releasable(&pin, remove) {
            if pin.replicas.contains_key(&node) {
                pin.replicas.remove(&node);
                self.emit_replica(&pin, node);
            }
        }
        // Another shard may have gone to the same failure domain since this was planned.
        let taken = self.taken_domains(cid).unwrap_or_default();
        let is_apart = |node: &&NodeId| !taken.contains(node) || pin.replicas.contains_key(node);
        for node in Vec::from_iter(add.iter().filter(is_apart)) {
            if self.members.contains_key(node) && pin.replicas.len() < limits::ALLOCATIONS_MAX {
                pin.replicas.insert(*node, assigned(self.index));
                self.emit_replica(&pin, *node);
            }
        }
        pin.revision = self.index;
        self.put_pin(cid, Some(pin), out);
        self.done()
    }

    fn report(&mut self, node: NodeId, items: &[ReplicaReport], out: &mut Vec<Change>) -> Executed {
        for item in items {
            let Some(mut pin) = self.pins.get(&item.cid).map(SharedPin::read) else { continue };
            let current = pin.replicas.get(&node);
            // Another assignment, or nothing new: a late or repeated report changes nothing.
            if current.is_none_or(|r| r.granted != item.granted || r.state == item.state) {
                continue;
            }
            let replica = Replica {
                granted: item.granted,
                state: self.judge_report(&pin, node, &item.state),
            };
            pin.replicas.insert(node, replica);
            self.emit_replica(&pin, node);
            self.put_pin(&item.cid, Some(pin), out);
        }
        self.done()
    }

    fn expire(&mut self, out: &mut Vec<Change>) -> Executed {
        if let Some(shift) = self.time().shift.clone() {
            return self.shift_page(shift, out);
        }
        self.stop_waiting_if_due(out)?;
        for _ in 0..limits::PAGE_MAX {
            let Some(cid) = self.first_ended() else { break };
            let now_ms = self.clock_ms;
            let has_ended = |claim: &Claim| claim.expires_ms.is_some_and(|at_ms| at_ms <= now_ms);
            self.end_claims(&cid, has_ended, out);
        }
        self.forget_replaced();
        self.expire_layouts(out);
        let now_ms = self.clock_ms;
        self.tokens.retain(|_, token| token.expires_ms > now_ms);
        let tokens = &self.tokens;
        self.shared_tokens.retain(|token, _| tokens.contains_key(token));
        self.done()
    }

    pub(super) fn edit_member(
        &mut self,
        node: NodeId,
        out: &mut Vec<Change>,
        edit: impl FnOnce(&mut Member),
    ) -> Executed {
        let mut member = self.members.get(&node).ok_or(Refusal::UnknownNode { node })?.clone();
        edit(&mut member);
        self.put_member(node, Some(member), out);
        self.done()
    }

    pub(super) fn put_member(&mut self, node: NodeId, new: Option<Member>, out: &mut Vec<Change>) {
        self.emit_member(node, new.as_ref());
        let edit = Edit::make(&mut self.members, &mut self.hash, node, new);
        out.extend(edit.map(|edit| Change::Member(Box::new(edit))));
    }

    pub(super) fn put_pin(&mut self, cid: &Cid, new: Option<Pin>, out: &mut Vec<Change>) {
        let form = new.as_ref().map(SharedPin::from);
        let (slot, old) = match &form {
            Some(pin) => self.pins.insert(pin.clone()),
            None => match self.pins.remove(cid) {
                Some((slot, old)) => (slot, Some(old)),
                None => return,
            },
        };
        let measured = self.claims.sizes.get(slot);
        if form.is_none() {
            self.touch_layouts(cid, &[]);
            // The slot will be given to another root.
            self.claims.sizes.set(slot, None);
            self.claims.sizes.unverified.remove(slot.0);
        } else if old.is_none() {
            self.claims.sizes.unverified.insert(slot.0);
        }
        if new.as_ref().is_none_or(|pin| pin.pinned_on().next().is_some()) {
            self.never_complete.remove(slot.0);
        } else if old.is_none() && self.level().has(Feature::DiscardedPartials) {
            self.never_complete.insert(slot.0);
        }
        if old == form {
            return;
        }
        let before = old.as_ref().map(SharedPin::read);
        self.touch(slot, cid, before.as_ref(), new.as_ref());
        self.counters.change(slot, before.as_ref(), new.as_ref(), measured);
        self.note_remotes(cid, new.as_ref());
        if let Some(before) = &before {
            self.unindex(slot, before, new.as_ref());
            self.note_released(before, new.as_ref());
        }
        if let Some(new) = &new {
            self.index_pin(slot, new);
        }
        let edit = Edit { key: cid.clone(), old: SetHash::of(old.as_ref()), new: form };
        self.hash = edit.fold(self.hash);
        out.push(Change::Pin(edit));
    }

    pub(super) fn recall(&self, request: RequestId) -> Recall {
        let window = self.windows.get(&request.node);
        window.map_or(Recall::New, |window| window.recall(request.incarnation, request.number()))
    }

    fn remember(&mut self, request: RequestId, outcome: Outcome) {
        let fresh = || Window::of(request.incarnation);
        let window = self.windows.entry(request.node).or_insert_with(fresh);
        if request.incarnation > window.incarnation {
            *window = fresh();
        }
        window.keep(request.number(), outcome);
    }
}

pub(super) fn assigned(index: u64) -> Replica {
    Replica { granted: index, state: ReplicaState::Assigned }
}

fn unused_token(secret_hash: [u8; 32], role_cap: Role, expires_ms: u64) -> TokenRecord {
    TokenRecord { secret_hash, role_cap, expires_ms, used_by: None }
}
