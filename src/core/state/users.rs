//! What named users have in the state: their quotas, their removal, and the audit log.

use bytes::Bytes;

use super::ClusterState;
use super::apply::{Executed, Standing};
use crate::access::{Visibility, task_namespace, task_owner};
use crate::accounts::activity::{self, Activity};
use crate::accounts::{self, Accounts, Quota, QuotaUsage, log};
use crate::claim::{Claim, Key, Owner, Source, UserId};
use crate::cluster::delta::Change;
use crate::command::{Author, ClientOp, Refusal};
use crate::files;
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::limits;
use crate::pin::{Pin, PinSpec, SharedPin, direct};
use crate::records::TableId;
use crate::task::TaskRefusal;
use crate::task::spec::TaskSpec;

#[cfg(test)]
mod tests;

/// Unmeasured claims whose stated sizes are added up for each new claim.
const STATED_MAX: usize = 256;

fn exceeded(reason: String) -> Refusal {
    Refusal::Quota { reason }
}

impl ClusterState {
    fn quota(&self, user: UserId) -> Result<Quota, Refusal> {
        let account = Accounts(self.records()).user(user);
        let removed = || Refusal::Config { reason: format!("the user {user} was removed") };
        account.map(|account| account.quota).ok_or_else(removed)
    }

    /// The pins behind a root that a listing has to look at, in order. For a named user these are only the user's, so
    /// that a page neither reads the pins of others nor returns one of their roots as its cursor.
    pub fn pins_to_list(
        &self,
        visibility: Visibility,
        after: Option<&Cid>,
    ) -> impl Iterator<Item = &SharedPin> {
        let (all, own) = match visibility {
            Visibility::Only(user) => {
                let ledger = self.claims.ledgers.get(&Owner::User(user));
                (None, ledger.map(|it| self.pins.some_after(it.slots(), after)))
            }
            Visibility::All | Visibility::Shared => (Some(self.pins.after(after)), None),
        };
        all.into_iter().flatten().chain(own.into_iter().flatten())
    }

    /// The current root of a user's mutable files.
    pub fn files_root(&self, user: UserId) -> Option<Cid> {
        self.namespace(Owner::User(user)).ok()?.root().cloned()
    }

    /// Who gets the claim on a recovered root of a namespace: its user, if the state has that.
    pub fn recovering_owner(&self, namespace: &str) -> Owner {
        let user = files::user_of(namespace).and_then(|id| Accounts(self.records()).user(id));
        user.filter(|_| self.level().has(Feature::Delegation))
            .map_or(Owner::Cluster, |user| Owner::User(user.id))
    }

    fn files_bytes(&self, user: UserId) -> u64 {
        self.files_root(user).and_then(|root| self.measured_bytes(&root)).unwrap_or(0)
    }

    /// What counts against a user's quota.
    pub fn quota_usage(&self, user: UserId) -> QuotaUsage {
        let ledger = self.claims.ledgers.get(&Owner::User(user));
        let bytes = ledger.map_or(0, |it| u64::try_from(it.bytes).unwrap_or(u64::MAX));
        QuotaUsage {
            pins: ledger.map_or(0, |it| it.by_time.len() as u64),
            bytes: bytes.saturating_add(self.files_bytes(user)),
            unfinished_pins: ledger.map_or(0, |it| it.unmeasured.len() as u64),
            tasks: self.tasks.unfinished_in(&task_namespace(user)),
        }
    }

    /// A user's pins that have no measured size: the root of the mutable files, then the oldest claims.
    pub fn unmeasured(&self, user: UserId) -> impl Iterator<Item = Pin> {
        let root = self.files_root(user).filter(|root| self.measured_bytes(root).is_none());
        let files = root.and_then(|root| self.pins.get(&root));
        let ledger = self.claims.ledgers.get(&Owner::User(user)).into_iter();
        let claimed =
            ledger.flat_map(|it| &it.unmeasured).filter_map(move |(_, slot)| self.pins.at(*slot));
        files.into_iter().chain(claimed).map(SharedPin::read)
    }

    /// Measured bytes, and the stated ones of the newest claims that are not measured yet. Concurrent adds would
    /// otherwise each find the same room.
    fn bytes_with_stated(&self, user: UserId, quota: Quota) -> u64 {
        let is_counted = quota.bytes.is_some() && self.level().has(Feature::Delegation);
        let ledger = self.claims.ledgers.get(&Owner::User(user)).filter(|_| is_counted);
        let newest = ledger.into_iter().flat_map(|it| it.unmeasured.iter().rev().take(STATED_MAX));
        let stated = newest.filter_map(|(_, slot)| self.pins.at(*slot)?.read().spec.size_bytes);
        stated.fold(self.quota_usage(user).bytes, u64::saturating_add)
    }

    /// Whether a user may make a claim. A stated size can only cause a refusal; it never counts as usage.
    pub(super) fn check_quota(
        &self,
        user: UserId,
        key: Key<'_>,
        spec: &PinSpec,
    ) -> Result<(), Refusal> {
        let quota = self.quota(user)?;
        let is_same = |old: &Claim| key.supersedes(old);
        let is_recovered =
            key.source == Some(Source::Recovered) && self.level().has(Feature::Delegation);
        if quota == Quota::default() || is_recovered {
            return Ok(());
        }
        let is_changed = self.with_claims(&spec.cid, |claims| claims.iter().any(is_same));
        let pin = self.pins.get(&spec.cid).map(SharedPin::read);
        // The size of a direct pin says nothing about the blocks below its root.
        let is_widened = !direct::is_direct(&spec.metadata)
            && pin.is_some_and(|pin| direct::is_direct(&pin.spec.metadata));
        if is_changed && !is_widened {
            return Ok(());
        }
        let measured = self.measured_bytes(&spec.cid).filter(|_| !is_widened);
        let size_bytes = measured.or(spec.size_bytes).unwrap_or(0);
        let used = self.quota_usage(user);
        let pins = used.pins.saturating_sub(is_changed.into());
        let used = QuotaUsage { pins, bytes: self.bytes_with_stated(user, quota), ..used };
        quota.admit_pin(&used, size_bytes, measured.is_some()).map_err(exceeded)
    }

    /// Whether a staged root may become a user's current one. Staging goes by the sizes in links, which the user can
    /// forge, so this goes by measured ones.
    pub(super) fn check_measured_files(&self, user: UserId, root: &Cid) -> Result<(), Refusal> {
        let quota = self.quota(user)?;
        let old_bytes = self.files_root(user).map_or(Some(0), |old| self.measured_bytes(&old));
        match self.measured_bytes(root).zip(old_bytes) {
            Some((new, old)) if new > old => {
                quota.admit_bytes(self.quota_usage(user).bytes, new - old).map_err(exceeded)
            }
            _ => Ok(()),
        }
    }

    /// Whether a user's mutable files may get a new root. One that is no larger is always accepted, so that a user who
    /// is over quota can remove files.
    pub(super) fn check_files_quota(&self, user: UserId, spec: &PinSpec) -> Result<(), Refusal> {
        let quota = self.quota(user)?;
        let new_bytes = spec.size_bytes.unwrap_or(0);
        let verified = |root: &Cid| self.claims.sizes.verified(self.pins.slot(root)?);
        let old_bytes = match self.files_root(user) {
            Some(root) if self.files_scheme(&root).is_some() => self.stated_files_bytes(&root),
            // It was pinned too, so its size is no longer the one in its links.
            Some(root) if verified(&root).is_some() => None,
            Some(root) => self.pins.get(&root).and_then(|pin| pin.read().spec.size_bytes),
            None => Some(0),
        };
        let growth = old_bytes.map_or(0, |old_bytes| new_bytes.saturating_sub(old_bytes));
        if growth == 0 {
            return Ok(());
        }
        quota.admit_bytes(self.quota_usage(user).bytes, growth).map_err(exceeded)
    }

    /// Whether the user in whose namespace these tasks are may have them too.
    pub(super) fn check_task_quota(&self, specs: &[TaskSpec]) -> Result<(), TaskRefusal> {
        let Some(namespace) = specs.first().map(|spec| &spec.schedule.namespace) else {
            return Ok(());
        };
        let Owner::User(user) = task_owner(namespace) else { return Ok(()) };
        let items = specs.iter().map(|spec| u64::from(spec.item_count())).sum();
        let quota = self.quota(user).unwrap_or_default();
        let admitted = quota.admit_tasks(self.tasks.unfinished_in(namespace), items);
        admitted.map_err(|reason| TaskRefusal::Quota { reason })
    }

    /// Whether a claim is within the limits of the leecher through which a named user makes it.
    ///
    /// # Errors
    /// It is not.
    pub fn check_through_leecher(&self, node: NodeId, spec: &PinSpec) -> Result<(), Refusal> {
        self.check_limits(node, spec)
    }

    /// Revokes a user's tokens, cancels its tasks and ends one page of its claims. After the last page its files and its
    /// row go too.
    pub(super) fn remove_user(&mut self, user: UserId, out: &mut Vec<Change>) -> Executed {
        let owner = Owner::User(user);
        let tokens = Accounts(self.records()).revoke_tokens_of(user);
        self.write_records(TableId::ACCOUNTS, &tokens, out)?;
        self.cancel_tasks_of(user, out);
        let roots: Vec<Cid> = self.roots_of(owner).take(limits::PAGE_MAX).collect();
        for root in &roots {
            self.end_claims(root, |claim| claim.owner == owner, out);
        }
        if self.claims.ledgers.contains_key(&owner) {
            return self.done();
        }
        self.remove_namespace(owner, out)?;
        self.write_records(TableId::ACCOUNTS, &[accounts::remove_user(user)], out)
    }

    pub(super) fn execute_attributed(
        &mut self,
        author: &Author,
        op: &ClientOp,
        standing: Standing,
        out: &mut Vec<Change>,
    ) -> Executed {
        let outcome = self.execute(&op.to_op(), standing, out)?;
        if let Some(change) = activity::Change::of(op, &outcome) {
            self.activity.push(change.entry(author.clone(), self.clock_ms));
        }
        Ok(outcome)
    }

    /// The latest changes of pins, files and tasks by named tokens.
    pub fn activity(&self) -> &Activity {
        &self.activity
    }

    pub(super) fn append_to_audit_log(&mut self, entry: &Bytes, out: &mut Vec<Change>) -> Executed {
        let writes = log::append(self.records(), entry.clone());
        self.write_records(TableId::AUDIT, &writes, out)
    }
}
