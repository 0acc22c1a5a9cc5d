//! The part of the audit log that has the changes of pins, files and tasks by named tokens.
//!
//! They are frequent, so only masters keep them, and they have their own limit: they cannot push out the administrative
//! changes of [`super::log`].

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::log::{AuditEntry, REQUEST_BYTES_MAX};
use crate::claim::{Filter, Which};
use crate::command::{Author, ClientOp, Outcome, PlacedClaim, Refusal};
use crate::id::Cid;
use crate::id::NodeId;
use crate::task::messages::TaskOp;

/// Entries that are kept.
pub const ENTRIES_MAX: usize = 5000;
/// Roots that the entry of a batch names.
const ROOTS_NAMED: usize = 5;

/// The latest entries.
#[derive(Clone, Debug, Default)]
pub struct Activity(pub(crate) VecDeque<Entry>);

/// An [`AuditEntry`] as checkpoints store it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Entry {
    at_ms: u64,
    node: Option<NodeId>,
    user: Option<String>,
    token: Option<String>,
    operation: String,
    request: String,
}

impl Activity {
    /// Adds an entry, and drops the oldest one beyond [`ENTRIES_MAX`].
    pub fn push(&mut self, entry: Entry) {
        if self.0.len() >= ENTRIES_MAX {
            self.0.pop_front();
        }
        self.0.push_back(entry);
    }

    /// The entries, oldest first.
    pub fn entries(&self) -> impl Iterator<Item = AuditEntry> {
        self.0.iter().cloned().map(|Entry { at_ms, node, user, token, operation, request }| {
            AuditEntry { at_ms, node, user, token, operation, request, unconfirmed: false }
        })
    }
}

/// What an entry says was changed. Masters derive it when they apply a command, so other wording needs a new cluster
/// version.
#[derive(Debug)]
pub struct Change {
    operation: &'static str,
    json: String,
}

impl Change {
    /// A claim was made or changed.
    pub fn pinned(cid: &Cid, name: &str) -> Self {
        let json = format!(r#"{{"cid":"{cid}","name":{}}}"#, Value::from(name));
        Self { operation: "pin.add", json }
    }

    /// Claims were removed.
    pub fn unpinned(cid: &Cid, which: &Which) -> Self {
        let json = match which {
            Which::Named(name) | Which::Matching(Filter { name: Some(name), .. }) => {
                Self::pinned(cid, name).json
            }
            Which::All => format!(r#"{{"cid":"{cid}","all":true}}"#),
            Which::Only | Which::Numbered(_) | Which::Matching(_) => {
                format!(r#"{{"cid":"{cid}"}}"#)
            }
        };
        Self { operation: "pin.rm", json }
    }

    /// Mutable files got a new root.
    pub fn committed(root: &Cid) -> Self {
        Self { operation: "files.commit", json: format!(r#"{{"root":"{root}"}}"#) }
    }

    fn claimed<'a>(
        claims: impl Iterator<Item = &'a PlacedClaim>,
        refused: &[(u32, Refusal)],
    ) -> Option<Self> {
        let is_made = |at: &u32| refused.binary_search_by_key(at, |it| it.0).is_err();
        let made = (0_u32..).zip(claims).filter(|(at, _)| is_made(at));
        let made: Vec<_> = made.map(|(_, claim)| &claim.placed.spec).collect();
        Some(match made[..] {
            [] => return None,
            [spec] => Self::pinned(&spec.cid, &spec.name),
            _ => {
                let named = made.iter().take(ROOTS_NAMED).map(|spec| spec.cid.to_string());
                let (count, cids) = (made.len(), named.collect::<Value>());
                let json = format!(r#"{{"count":{count},"cids":{cids}}}"#);
                Self { operation: "pins.add", json }
            }
        })
    }

    /// What a command has changed; `None` if nothing.
    pub(crate) fn of(op: &ClientOp, outcome: &Outcome) -> Option<Self> {
        let task = |operation, id: u64| Self { operation, json: format!(r#"{{"id":{id}}}"#) };
        Some(match (op, outcome) {
            (ClientOp::Claim(_, claims), Outcome::Each { refused, .. }) => {
                Self::claimed(claims.iter(), refused)?
            }
            (ClientOp::Upsert(_, upserts), Outcome::Each { refused, .. }) => {
                Self::claimed(upserts.iter().map(|it| &it.claim), refused)?
            }
            (ClientOp::Release(cid, _, which), _) => Self::unpinned(cid, which),
            (ClientOp::SwapFiles(swap), _) => Self::committed(&swap.root),
            // Not the specifications, which may hold secrets.
            (ClientOp::Task(op), Outcome::Submitted { first, .. }) => {
                let count = if let TaskOp::Submit { specs, .. } = op { specs.len() } else { 1 };
                let json = format!(r#"{{"id":{},"count":{count}}}"#, first.0);
                Self { operation: "tasks.submit", json }
            }
            (ClientOp::Task(TaskOp::Cancel(id)), _) => task("task.cancel", id.0),
            (ClientOp::Task(TaskOp::Retry(id)), _) => task("task.retry", id.0),
            _ => return None,
        })
    }

    /// The entry that says who made it, and when.
    pub fn entry(self, author: Author, at_ms: u64) -> Entry {
        let (Author { node, user, token }, mut request) = (author, self.json);
        request.truncate(request.floor_char_boundary(REQUEST_BYTES_MAX));
        let operation = self.operation.to_owned();
        Entry { at_ms, node, user, token: Some(token), operation, request }
    }
}
