//! The claims that give mutable files remote copies, and the return of those files after a restore. See
//! [`crate::remote::files`].

use std::collections::BTreeMap;

use serde::Serialize;

use super::ClusterState;
use super::apply::Executed;
use super::files::is_named;
use crate::claim::{Owner, RECOVERED};
use crate::cluster::delta::Change;
use crate::command::{Placed, PlacedClaim, Refusal};
use crate::constraint::Constraint;
use crate::files::read_namespace;
use crate::files::{self, NAMESPACE_KEY};
use crate::id::{Cid, NodeId};
use crate::index;
use crate::layout::AUTO_KEY;
use crate::member::Member;
use crate::pin::network::PUBLIC_KEY;
use crate::pin::{ContentKind, PinSpec, SharedPin};
use crate::records::{TableId, Write};
use crate::remote::files::{Progress, covers};
use crate::remote::objects::Marker;
use crate::remote::op::FilesStep;
use crate::remote::{Remote, marks};

/// The row with the revision that [`TableId::FILES`] had at the last restore or recovery.
const RESTORED: &str = "restored";

/// A namespace of mutable files in a backup.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct RestoredFiles {
    /// `cluster`, or the number of a user or a leecher.
    pub namespace: String,
    /// Its revision in the backup.
    pub revision: u64,
    /// The newest revision that had a remote copy then.
    pub copied_revision: Option<u64>,
}

fn row<T: Serialize>(key: String, value: Option<&T>) -> [Write; 1] {
    let value = value.and_then(|value| serde_json::to_vec(value).ok()).map(Into::into);
    [Write { key, value, expected: None }]
}

fn metadata_of(namespace: &str) -> BTreeMap<String, String> {
    let mut metadata = index::unlisted();
    metadata.insert(NAMESPACE_KEY.to_owned(), namespace.to_owned());
    metadata
}

impl ClusterState {
    /// A permanent claim on a root of mutable files, which stays spread if it is. The planner finds its holders.
    fn unplaced(
        &self,
        root: &Cid,
        name: String,
        mut metadata: BTreeMap<String, String>,
        replicas: (u16, u16),
    ) -> PlacedClaim {
        let scheme = self.files_scheme(root);
        metadata.extend(scheme.as_ref().map(|it| (AUTO_KEY.to_owned(), it.code.to_string())));
        let (replicas_min, replicas_max) = scheme.map_or(replicas, |it| it.replicas);
        let spec = PinSpec {
            cid: root.clone(),
            name,
            metadata,
            replicas_min,
            replicas_max,
            expires_ms: None,
            size_bytes: None,
            kind: ContentKind::Directory,
            origin: None,
        };
        PlacedClaim {
            placed: Placed { spec, holders: Vec::new() },
            constraint: Constraint::default(),
        }
    }

    pub(super) fn current_marker(&self, namespace: &str) -> Option<Marker> {
        let current = read_namespace(self.records(), namespace).ok()?;
        let (revision, root) = (current.revision(), current.root()?.clone());
        Some(Marker { namespace: namespace.to_owned(), epoch: self.epoch, revision, root })
    }

    fn current_markers(&self) -> impl Iterator<Item = Marker> {
        self.records().after(TableId::FILES, "").filter_map(|row| self.current_marker(&row.key))
    }

    /// The namespaces that have claims for a remote.
    fn copied_namespaces(&self, remote: &Remote) -> Vec<String> {
        let from = format!("{}/", remote.prefix);
        let rows = self.records().after(TableId::REMOTE_FILES, &from);
        rows.map_while(|row| row.key.strip_prefix(&from).map(str::to_owned)).collect()
    }

    fn is_covered(&self, remote: &Remote, namespace: &str) -> bool {
        covers(self.records(), remote)
            && self.records().get(TableId::FILES, namespace).is_some()
            && self.current_marker(namespace).is_none_or(|it| remote.kind.may_hold(&it.root))
    }

    /// Whether a namespace is gone, or is not covered and has a replica. The copy of a lost one is all that is left.
    fn may_forget(&self, remote: &Remote, namespace: &str) -> bool {
        !self.is_covered(remote, namespace)
            && self.current_marker(namespace).is_none_or(|it| self.has_replica(&it.root))
    }

    fn has_replica(&self, root: &Cid) -> bool {
        let is_present = |node| self.members.get(&node).is_some_and(Member::is_present);
        let pin = self.pins.get(root).map(SharedPin::read);
        pin.is_some_and(|pin| pin.pinned_on().any(is_present) && self.is_backed(&pin))
    }

    /// Whether a root has a complete replica or a remote copy.
    fn is_back(&self, root: &Cid) -> bool {
        let pin = self.pins.get(root).map(SharedPin::read);
        self.has_intact_copy(root)
            || pin.is_some_and(|pin| pin.pinned_on().next().is_some() && self.is_backed(&pin))
    }

    /// The next step for each namespace of which a remote lacks the current root. A pending root is replaced only if
    /// its upload fails, so that a busy namespace gets a copy too.
    pub fn files_steps(
        &self,
        remote: &Remote,
        is_failing: impl Fn(&Cid) -> bool,
    ) -> Vec<FilesStep> {
        // A restored cluster must not replace markers that are newer than its state.
        let catalog =
            self.remotes.with_prefix(&remote.prefix).ok().filter(|it| !it.needs_reconcile());
        let Some(catalog) = catalog else { return Vec::new() };
        let next = |current: Marker| {
            if !remote.kind.may_hold(&current.root) {
                return None;
            }
            let progress = Progress::read(self.records(), &remote.prefix, &current.namespace);
            let is_behind = progress.markers().next() != Some(&current);
            match progress.pending {
                Some(pending) if catalog.can_serve(&pending.root) => {
                    Some(FilesStep::Finish(pending))
                }
                Some(pending) if catalog.is_due(&pending.root) && !is_failing(&pending.root) => {
                    None
                }
                _ => is_behind.then_some(FilesStep::Begin(current.namespace)),
            }
        };
        let obsolete =
            self.copied_namespaces(remote).into_iter().filter(|it| self.may_forget(remote, it));
        let mut steps: Vec<_> = obsolete.map(FilesStep::Forget).collect();
        if covers(self.records(), remote) {
            steps.extend(self.current_markers().filter_map(next));
        }
        steps
    }

    /// Whether the remote has a copy and a marker of every namespace's current root, if it covers them.
    pub fn has_current_files(&self, remote: &Remote) -> bool {
        let is_stored = |it: Marker| {
            Progress::read(self.records(), &remote.prefix, &it.namespace).stored == Some(it)
        };
        !covers(self.records(), remote)
            || self.current_markers().filter(|it| remote.kind.may_hold(&it.root)).all(is_stored)
    }

    /// A step that is no longer due changes nothing.
    pub(super) fn step_files(
        &mut self,
        remote: &Remote,
        step: &FilesStep,
        out: &mut Vec<Change>,
    ) -> Executed {
        let progress = |namespace: &str| Progress::read(self.records(), &remote.prefix, namespace);
        match step {
            FilesStep::Cover => self.write_records(
                TableId::REMOTE_FILES,
                &row(remote.prefix.clone(), Some(&true)),
                out,
            ),
            FilesStep::Begin(namespace) if self.is_covered(remote, namespace) => {
                let new =
                    Progress { pending: self.current_marker(namespace), ..progress(namespace) };
                self.set_progress(remote, namespace, &new, out)
            }
            FilesStep::Finish(marker)
                if progress(&marker.namespace).pending.as_ref() == Some(marker)
                    && self.remotes.with_prefix(&remote.prefix)?.can_serve(&marker.root) =>
            {
                let new = Progress { stored: Some(marker.clone()), pending: None };
                self.set_progress(remote, &marker.namespace, &new, out)
            }
            FilesStep::Forget(namespace) if self.may_forget(remote, namespace) => {
                self.set_progress(remote, namespace, &Progress::default(), out)
            }
            FilesStep::Adopt(marker) if self.may_adopt_files(marker) => {
                self.adopt_files(remote, marker, out)
            }
            _ => self.done(),
        }
    }

    /// Removes the rows and claims of a remote that is being removed.
    pub(super) fn uncover_files(&mut self, remote: &Remote, out: &mut Vec<Change>) -> Executed {
        if self.records().get(TableId::REMOTE_FILES, &remote.prefix).is_none() {
            return self.done();
        }
        for namespace in self.copied_namespaces(remote) {
            self.set_progress(remote, &namespace, &Progress::default(), out)?;
        }
        self.write_records(TableId::REMOTE_FILES, &row::<bool>(remote.prefix.clone(), None), out)
    }

    /// Writes the row, and gives exactly its roots a claim.
    fn set_progress(
        &mut self,
        remote: &Remote,
        namespace: &str,
        new: &Progress,
        out: &mut Vec<Change>,
    ) -> Executed {
        let old = Progress::read(self.records(), &remote.prefix, namespace);
        let write =
            row(format!("{}/{namespace}", remote.prefix), new.markers().next().map(|_| new));
        self.write_records(TableId::REMOTE_FILES, &write, out)?;
        let (name, mut metadata) = (
            format!("copy on {} of the files of {namespace}", remote.name),
            metadata_of(namespace),
        );
        marks::toggle(&mut metadata, &remote.name, true);
        for marker in new.markers() {
            self.claim(
                Owner::Files,
                &self.unplaced(&marker.root, name.clone(), metadata.clone(), (1, 1)),
                out,
            );
        }
        for marker in old.markers().filter(|old| new.markers().all(|it| it.root != old.root)) {
            self.end_claims(&marker.root, |claim| is_named(claim, &name), out);
        }
        self.done()
    }

    /// Keeps the remote copies of a renamed namespace. They are pending until they have a marker with the new name.
    pub(super) fn inherit_copies(
        &mut self,
        from: &str,
        to: &str,
        out: &mut Vec<Change>,
    ) -> Executed {
        for remote in Vec::from_iter(self.remotes.all().map(|it| it.remote().clone())) {
            let Progress { stored, pending } = Progress::read(self.records(), &remote.prefix, from);
            if let Some(marker) = stored.or(pending) {
                let pending = Some(Marker { namespace: to.to_owned(), ..marker });
                self.set_progress(&remote, to, &Progress { stored: None, pending }, out)?;
            }
        }
        self.done()
    }

    /// Replaces a removed leecher's namespace with pins of the cluster: its root, and those that remotes keep for it.
    pub(super) fn pin_orphaned_files(&mut self, node: NodeId, out: &mut Vec<Change>) -> Executed {
        let key = files::key(Owner::Node(node));
        // Files are neither indexed nor announced.
        let mut private = index::unlisted();
        private.insert(PUBLIC_KEY.to_owned(), "false".to_owned());
        let current = self.current_marker(&key);
        let id = |marker: &Marker| (marker.revision, marker.root.clone());
        let mut roots = BTreeMap::from_iter(current.iter().map(|it| (id(it), private.clone())));
        for remote in self.remotes.all().map(|it| it.remote()) {
            let covered = current.iter().filter(|_| covers(self.records(), remote));
            for marker in
                Progress::read(self.records(), &remote.prefix, &key).markers().chain(covered)
            {
                let metadata = roots.entry(id(marker)).or_insert_with(|| private.clone());
                marks::toggle(metadata, &remote.name, true);
            }
        }
        let replicas = self.default_replicas(&Constraint::default());
        for ((revision, root), metadata) in roots {
            let name = format!("files of {node}, revision {revision}");
            self.claim(Owner::Cluster, &self.unplaced(&root, name, metadata, replicas), out);
        }
        self.remove_namespace(Owner::Node(node), out)
    }

    /// Remembers which namespaces are still as the backup had them. If an earlier restore has not been reconciled,
    /// what was written since then still counts as changed.
    pub(super) fn note_restored_files(&mut self) {
        let write = row(RESTORED.to_owned(), Some(&self.records().head(TableId::FILES).revision));
        if !self.remotes.is_empty() && self.remotes.all().all(|it| !it.needs_reconcile()) {
            // Full tables must not prevent a restore. Without the row, newer roots come back as pins.
            let _ = self.write_records(TableId::REMOTE_FILES, &write, &mut Vec::new());
        }
    }

    /// The namespaces of a backup.
    pub(super) fn restored_files(&self) -> Vec<RestoredFiles> {
        let restored = |current: Marker| {
            let progress = self
                .remotes
                .all()
                .map(|it| Progress::read(self.records(), &it.remote().prefix, &current.namespace));
            let markers =
                progress.flat_map(|it| [it.stored, it.pending]).flatten().chain([current.clone()]);
            let copied_revision =
                markers.filter(|it| self.has_intact_copy(&it.root)).map(|it| it.revision).max();
            RestoredFiles {
                namespace: current.namespace,
                revision: current.revision,
                copied_revision,
            }
        };
        self.current_markers().map(restored).collect()
    }

    /// Whether a marker's root replaces the current one: nobody has written since the restore, and the marker is newer
    /// or the current root did not come back.
    pub fn may_adopt_files(&self, marker: &Marker) -> bool {
        let records = self.records();
        let restored = records.get(TableId::REMOTE_FILES, RESTORED);
        let restored: Option<u64> =
            restored.and_then(|row| serde_json::from_slice(&row.value).ok());
        let Some(row) = records.get(TableId::FILES, &marker.namespace) else {
            // The number of a user or leecher that the backup lacks may be somebody else's by now.
            return marker.namespace == files::key(Owner::Cluster);
        };
        restored.is_some_and(|revision| row.revision <= revision)
            && self.current_marker(&marker.namespace).is_some_and(|it| {
                // An older root must not undo `files.private`.
                let publishes = it.root.is_private() && !marker.root.is_private();
                marker.revision > it.revision || !(publishes || self.is_back(&it.root))
            })
    }

    fn adopt_files(&mut self, remote: &Remote, marker: &Marker, out: &mut Vec<Change>) -> Executed {
        let Marker { namespace, revision, root, .. } = marker;
        let old = read_namespace(self.records(), namespace)
            .map_err(|error| Refusal::Config { reason: error.to_string() })?;
        // The marker's packs may be lost, so a readable root stays until the new one is stored.
        if let Some(readable) = self.current_marker(namespace).filter(|it| self.is_back(&it.root)) {
            self.set_progress(
                remote,
                namespace,
                &Progress { stored: Some(readable), pending: None },
                out,
            )?;
        }
        let mut new = old.with(root.clone(), self.clock_ms, 0);
        if let Some(current) = new.revisions.first_mut() {
            current.number = current.number.max(*revision);
        }
        self.write_records(TableId::FILES, &[new.write(namespace.clone())], out)?;
        let (name, replicas) =
            (files::root_claim_of(namespace), self.default_replicas(&Constraint::default()));
        self.claim(
            Owner::Files,
            &self.unplaced(root, name.clone(), metadata_of(namespace), replicas),
            out,
        );
        if let Some(newer) = old.root().filter(|it| *it != root && old.revision() >= *revision) {
            // A former worker may still return with it.
            self.claim(
                self.recovering_owner(namespace),
                &self.unplaced(newer, RECOVERED.to_owned(), BTreeMap::new(), replicas),
                out,
            );
        }
        self.retire_roots(&old, &new, &name, out);
        // At once, because only a copy keeps the adopted packs.
        self.step_files(remote, &FilesStep::Begin(namespace.clone()), out)
    }
}
