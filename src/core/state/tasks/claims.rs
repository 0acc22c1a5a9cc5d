//! The claims that the state makes and ends for tasks: on reused results, and on the batches of fan-outs.

use std::collections::{BTreeMap, BTreeSet};

use crate::access::task_owner;
use crate::accounts::Accounts;
use crate::claim::{Claim, Key, Owner, Source, UserId};
use crate::cluster::delta::Change;
use crate::command::{Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::id::{Cid, NodeId};
use crate::level::Feature;
use crate::limits;
use crate::member::Member;
use crate::pin::{PinSpec, direct};
use crate::state::ClusterState;
use crate::task::batch::{BatchedSubmission, Batching};
use crate::task::reuse::may_reuse;
use crate::task::row::{Item, Stage, Task};
use crate::task::spec::TaskSpec;
use crate::task::{TaskId, shared_claim_name};

impl ClusterState {
    fn output_owner(&self, spec: &TaskSpec) -> Owner {
        match self.level().has(Feature::Delegation) {
            true => task_owner(&spec.schedule.namespace),
            false => Owner::Cluster,
        }
    }

    /// Tells a task's claims on its batches. Those from before [`Feature::Delegation`] are the cluster's.
    fn is_batch_of(&self, id: TaskId, spec: &TaskSpec) -> impl Fn(&Claim) -> bool + use<> {
        let (name, owner) = (id.batch_claim_name(), self.output_owner(spec));
        let source = self.key(owner, Source::TaskBatch, "").source;
        move |claim| {
            let key = |owner| Key { owner, source, name: &name, is_shared: false };
            key(owner).is(claim) || key(Owner::Cluster).is(claim)
        }
    }

    /// Cancels the unfinished tasks of a user who is being removed. Nobody could own their outputs.
    pub(in crate::state) fn cancel_tasks_of(&mut self, user: UserId, out: &mut Vec<Change>) {
        let own = self.tasks.after(TaskId::default());
        let own = own.filter(|(_, it)| self.output_owner(&it.task.spec) == Owner::User(user));
        for id in Vec::from_iter(own.map(|(id, _)| id)) {
            if self.tasks.judge_cancel(id).is_ok() {
                self.tasks.cancel(self.moment(), id);
                self.settle_batches(out);
            }
        }
    }

    /// A claim with the replicas that a task wants on a pinned root, and whether it has them now.
    fn task_claim(
        &self,
        root: &Cid,
        spec: &TaskSpec,
        (name, life_ms): (String, u64),
    ) -> Option<(PlacedClaim, bool)> {
        if let Owner::User(user) = self.output_owner(spec) {
            Accounts(self.records()).user(user)?;
        }
        let pin = self.pins.get(root)?.read();
        let (min, replicas_max) = self.result_copies(spec);
        // A cluster that is too small for its default has lowered the minimum.
        let replicas_min = spec.results.replicas.unwrap_or(min.min(pin.spec.replicas_min.max(1)));
        let is_present = |node: &NodeId| self.members.get(node).is_some_and(Member::is_present);
        // Masters of earlier versions do not check this, and all must decide alike.
        let is_direct =
            self.level().has(Feature::Batches) && direct::is_shallow(&pin.spec.metadata);
        let is_durable =
            pin.pinned_on().filter(is_present).count() >= replicas_min.into() && !is_direct;
        let spec = PinSpec {
            name,
            metadata: Default::default(),
            replicas_min,
            replicas_max,
            expires_ms: Some(self.clock_ms.saturating_add(life_ms)),
            ..pin.spec
        };
        let placed = Placed { spec, holders: Vec::new() };
        let claim = PlacedClaim { placed, constraint: Constraint::default() };
        // A quota must not end what a task has stored already.
        self.judge_claim(Owner::Cluster, &claim).ok()?;
        Some((claim, is_durable))
    }

    fn batch_claim(&self, root: &Cid, id: TaskId, spec: &TaskSpec) -> Option<(PlacedClaim, bool)> {
        self.task_claim(root, spec, (id.batch_claim_name(), spec.batch_keep_ms()))
    }

    fn result_claim(&self, root: &Cid, id: TaskId, spec: &TaskSpec) -> Option<(PlacedClaim, bool)> {
        let name = match self.claim_count(root) < limits::TASK_CLAIMS_MAX {
            true => id.claim_name(&spec.name),
            false => shared_claim_name("result", spec.results.keep_ms, spec.results.replicas),
        };
        self.task_claim(root, spec, (name, spec.results.keep_ms))
    }

    /// Gives the next task the result of an equal one, if that is as durable as it wants.
    pub(super) fn reuse_task(&mut self, task: &mut Task, out: &mut Vec<Change>) -> Option<()> {
        let spec = &task.spec;
        let id = self.tasks.reusable(spec.reuse_key().filter(|_| spec.results.reuse)?)?;
        let equal = &self.tasks.get(id).ok()?.task;
        // Jobs read what the manifest names, and the key covers only the list.
        let manifest = task.batching.as_ref().map(|own| &own.manifest);
        if equal.batching.as_ref().is_some_and(|it| Some(&it.manifest) != manifest) {
            return None;
        }
        let claim = self.result_claim(equal.result()?, self.tasks.next_id(), spec);
        let (owner, claim) = (self.output_owner(spec), self.reusing(claim, spec)?);
        *task.items.last_mut()? = equal.visible_items().last()?.reused();
        task.items.iter_mut().for_each(|item| item.stage = Stage::Succeeded);
        (task.reused, task.is_blocked) = (Some(id), false);
        self.claim(owner, &claim, out);
        Some(())
    }

    /// A claim on the output of an earlier task, if that is durable and within the quota.
    fn reusing(&self, claim: Option<(PlacedClaim, bool)>, spec: &TaskSpec) -> Option<PlacedClaim> {
        let (claim, is_durable) = claim?;
        (is_durable && self.judge_claim(self.output_owner(spec), &claim).is_ok()).then_some(claim)
    }

    /// The row of the next task, with the results that it can reuse.
    pub(super) fn batched_task(
        &mut self,
        asked: &BatchedSubmission,
        out: &mut Vec<Change>,
    ) -> Task {
        let BatchedSubmission { by, spec, manifest, reused } = asked;
        let mut task = Task::queued(self.moment(), *by, spec);
        let batching = |pins| Some(Box::new(Batching { manifest: manifest.clone(), pins }));
        task.batching = batching(Default::default());
        if self.reuse_task(&mut task, out).is_some() {
            return task;
        }
        let mut claims = BTreeMap::<Cid, Option<PlacedClaim>>::new();
        let mut is_durable = |pin: &Cid| {
            let claim = || self.reusing(self.batch_claim(pin, self.tasks.next_id(), spec), spec);
            claims.entry(pin.clone()).or_insert_with(claim).is_some()
        };
        for range in reused {
            let earlier = self.tasks.get(range.task).ok().map(|entry| &entry.task);
            let is_alike = |it: &&Task| it.batching.is_some() && may_reuse(spec, &it.spec);
            let Some(earlier) = earlier.filter(is_alike) else { continue };
            let own = range.start as usize..spec.map_count() as usize;
            let theirs = range.earlier_start as usize..earlier.spec.map_count() as usize;
            for (own, theirs) in own.zip(theirs).take(range.count as usize) {
                let done: &Item = &earlier.items[theirs];
                if done.is_reusable() && done.result_pin().is_none_or(&mut is_durable) {
                    task.items[own] = done.reused();
                }
            }
        }
        claims.retain(|_, claim| claim.is_some());
        let owner = self.output_owner(spec);
        claims.values().flatten().for_each(|claim| self.claim(owner, claim, out));
        task.batching = batching(claims.into_keys().collect());
        task
    }

    /// Records a batch when it is claimed, because its worker may fail before reporting it. Such a batch may have no
    /// replica, and would raise an alert until it expired.
    pub(in crate::state) fn track_batch(&mut self, key: Key<'_>, root: &Cid) {
        if key.source.is_none_or(|source| source == Source::TaskBatch)
            && let Some(id) = TaskId::of_batch_claim(key.name)
            && (key.owner == Owner::Cluster
                || self.tasks.get(id).is_ok_and(|it| self.output_owner(&it.task.spec) == key.owner))
        {
            self.tasks.add_batch(self.moment(), id, root);
        }
    }

    /// Keeps the batches of a task that is retried until it ends again.
    pub(super) fn renew_batches(&mut self, id: TaskId, out: &mut Vec<Change>) {
        let Ok(entry) = self.tasks.get(id) else { return };
        let pins = entry.task.batching.iter().flat_map(|batching| &batching.pins);
        let claims: Vec<_> =
            pins.filter_map(|pin| self.batch_claim(pin, id, &entry.task.spec)).collect();
        let owner = self.output_owner(&entry.task.spec);
        claims.iter().for_each(|(claim, _)| self.claim(owner, claim, out));
    }

    /// Updates the claims of the batched fan-outs that this entry has changed.
    pub(super) fn settle_batches(&mut self, out: &mut Vec<Change>) {
        let changed = self.tasks.changed_after((self.index, TaskId::default()));
        let batched = changed.filter(|(_, entry)| entry.task.batching.is_some());
        for id in batched.map(|(id, _)| id).collect::<Vec<_>>() {
            self.release_batches(id, out);
            self.renew_result(id, out);
        }
    }

    /// Once a task has finished, ends the claims that no output needs, and gives the others their final expiry.
    fn release_batches(&mut self, id: TaskId, out: &mut Vec<Change>) -> Option<()> {
        let task = &self.tasks.get(id).ok().filter(|entry| entry.leased == 0)?.task;
        let expires_ms = task.end.as_ref()?.at_ms.saturating_add(task.spec.keep_ms(0));
        // If the merge's pins have gone meanwhile, the batches are all that keeps the outputs.
        let logs = task.merge().and_then(|merge| merge.last.as_ref()?.ending.log.as_ref());
        let is_kept =
            |pin: &&Cid| logs.into_iter().chain([*pin]).all(|it| self.pins.contains_key(it));
        let merged = task.merged_pin().filter(is_kept).cloned();
        let is_batch = self.is_batch_of(id, &task.spec);
        let set_expiry = |claim: &mut Claim| {
            if is_batch(claim) {
                claim.expires_ms = Some(expires_ms);
            }
        };
        let needed: BTreeSet<&Cid> = match &merged {
            Some(merged) => [merged].into(),
            None => task.items.iter().filter_map(Item::output_pin).collect(),
        };
        let pins = task.batching.as_ref()?.pins.iter().cloned();
        let (kept, unused): (Vec<_>, Vec<_>) = pins.partition(|pin| needed.contains(pin));
        for pin in &kept {
            self.edit_claims(pin, out, set_expiry);
        }
        for pin in &unused {
            self.end_claims(pin, &is_batch, out);
        }
        self.tasks.move_outputs(self.moment(), id, &merged?);
        Some(())
    }

    /// A result must not expire while its task waits for the merge; its time counts from the task's end.
    fn renew_result(&mut self, id: TaskId, out: &mut Vec<Change>) -> Option<()> {
        let task = &self.tasks.get(id).ok()?.task;
        let directory = task.merged_pin().and(task.directory());
        let root = task.merge().and(task.result().or(directory))?.clone();
        let has_ended = task.end.is_some();
        let (claim, _) = match has_ended {
            true => self.result_claim(&root, id, &task.spec)?,
            false => self.batch_claim(&root, id, &task.spec)?,
        };
        let (owner, is_batch) = (self.output_owner(&task.spec), self.is_batch_of(id, &task.spec));
        self.claim(owner, &claim, out);
        if has_ended {
            self.end_claims(&root, is_batch, out);
        }
        Some(())
    }
}
