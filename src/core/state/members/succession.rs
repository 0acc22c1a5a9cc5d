//! What passes from a member to the one that takes its name.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::claim::Owner;
use crate::cluster::delta::Change;
use crate::constraint::Constraint;
use crate::files::{self, NAMESPACE_KEY};
use crate::id::NodeId;
use crate::member::Role;
use crate::records::{Record, TableId, Write};
use crate::state::apply::Executed;
use crate::state::files::is_named;
use crate::state::{Claimed, ClusterState};

impl ClusterState {
    /// Moves the constraints that name a member, and a leecher's claims and files. A successor that is no leecher, or
    /// has claims or files of its own, is not given these; they can be adopted.
    pub(super) fn hand_over(
        &mut self,
        from: NodeId,
        to: NodeId,
        out: &mut Vec<Change>,
    ) -> Executed {
        let is_leecher = self.member(to)?.spec.role == Role::Leecher;
        let giver = (is_leecher && !self.has_claims(to)).then_some(Owner::Node(from));
        self.move_claims(from, to, giver, out);
        let follows = self.records().after(TableId::FOLLOWS, "");
        for write in Vec::from_iter(follows.filter_map(|row| moved_follow(row, from, to))) {
            // A row at the size limit stays as it is, and its follow raises an alert.
            self.edit_records(
                self.plan_records(TableId::FOLLOWS, &[write]).unwrap_or_default(),
                out,
            )?;
        }
        if is_leecher {
            self.move_files(Owner::Node(from), Owner::Node(to), out)
        } else {
            self.done()
        }
    }

    fn move_claims(
        &mut self,
        from: NodeId,
        to: NodeId,
        giver: Option<Owner>,
        out: &mut Vec<Change>,
    ) {
        let moves = |owner: Owner, constraint: Option<&Constraint>| {
            Some(owner) == giver || constraint.is_some_and(|it| it.nodes.contains(&from))
        };
        let moving = self.claims.roots.iter().filter(|(_, claimed)| match claimed {
            Claimed::Once { owner, constraint, .. } => moves(*owner, constraint.as_deref()),
            Claimed::Often(claims) => claims.iter().any(|it| moves(it.owner, Some(&it.constraint))),
        });
        // By CID, because slots differ between masters.
        for root in
            BTreeSet::from_iter(moving.filter_map(|(slot, _)| Some(self.pins.at(*slot)?.cid())))
        {
            self.edit_claims(&root, out, |claim| {
                if claim.constraint.nodes.remove(&from) {
                    claim.constraint.nodes.insert(to);
                }
                if Some(claim.owner) == giver {
                    claim.owner = Owner::Node(to);
                }
            });
        }
    }

    fn move_files(&mut self, from: Owner, to: Owner, out: &mut Vec<Change>) -> Executed {
        let (key, old_name) = (files::key(to), files::root_claim(from));
        let is_vacant = self.records().get(TableId::FILES, &key).is_none();
        let namespace = self.namespace(from).ok().filter(|it| is_vacant && it.root().is_some());
        let Some(namespace) = namespace else { return self.done() };
        for root in namespace.retained() {
            self.edit_claims(root, out, |claim| {
                if is_named(claim, &old_name) {
                    claim.name = files::root_claim(to);
                    claim.metadata.insert(NAMESPACE_KEY.to_owned(), key.clone());
                }
            });
        }
        self.remove_namespace(from, out)?;
        self.write_records(TableId::FILES, &[namespace.write(key.clone())], out)?;
        self.inherit_copies(&files::key(from), &key, out)
    }
}

/// Edits the JSON, because releases with other fields must write the same bytes.
fn moved_follow(row: &Record, from: NodeId, to: NodeId) -> Option<Write> {
    let mut follow: Value = serde_json::from_slice(&row.value).ok()?;
    let nodes = follow.pointer_mut("/constraint/nodes")?.as_array_mut()?;
    *nodes.iter_mut().find(|it| **it == from.0)? = to.0.into();
    follow.sort_all_objects();
    Some(Write { key: row.key.clone(), value: Some(follow.to_string().into()), expected: None })
}
