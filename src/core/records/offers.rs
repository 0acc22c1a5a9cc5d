//! What a former standalone node has offered to its cluster.
//!
//! An item that the cluster lacks either never arrived, or was removed since and must not return. So the node records
//! each offer before sending it, and the cluster keeps a receipt of each member's last one.

use bytes::Bytes;

use super::{Draft, Edits, Records, TableId, Write};
use crate::codec::{self, Kind};
use crate::command::{Command, Op, Outcome, Refusal, RequestId};
use crate::id::{Cid, ClusterId, NodeId};
use crate::limits;
use crate::ops::Receipt;

#[cfg(test)]
mod tests;

/// A command that changes nothing. Under the ID of an offer, it keeps that offer from taking effect later.
pub fn fence(node: NodeId) -> Op {
    Op::Report { node, items: Vec::new() }
}

/// Replaces the sender's receipt, if the command is an offer that took effect.
pub(crate) fn plan_receipt(
    records: Records<'_>,
    Command { request, op }: &Command,
    outcome: &Outcome,
) -> Option<Edits> {
    let roots: Vec<&Cid> = match (op, outcome) {
        _ if !request.is_offer() => return None,
        (Op::Report { .. }, _) | (_, Outcome::Refused(_)) => return None,
        (Op::Upsert(_, all), Outcome::Each { refused, .. }) if refused.len() == all.len() => {
            return None;
        }
        (Op::Upsert(_, upserts), Outcome::Each { refused, .. }) => (0..)
            .zip(upserts)
            .filter(|(at, _)| refused.iter().all(|(refused_at, _)| refused_at != at))
            .map(|(_, upsert)| &upsert.claim.placed.spec.cid)
            .collect(),
        _ => Vec::new(),
    };
    let value = codec::seal(Kind::Item, &(request, roots));
    put_receipt(records, request.node, Some(value.into())).ok()
}

pub(crate) fn plan_removal(records: Records<'_>, node: NodeId) -> Option<Edits> {
    records.get(TableId::OFFERS, &node.to_string())?;
    put_receipt(records, node, None).ok()
}

fn put_receipt(records: Records<'_>, node: NodeId, value: Option<Bytes>) -> Result<Edits, Refusal> {
    let mut draft = Draft::new(records, TableId::OFFERS);
    draft.put(node.to_string(), value);
    draft.finish()
}

/// What the cluster has accepted of a member's last offer.
pub fn receipt(records: Records<'_>, request: RequestId) -> Receipt {
    let row = records.get(TableId::OFFERS, &request.node.to_string());
    let roots = row.and_then(|row| decode(&row.value)).filter(|(id, _)| *id == request);
    Receipt { roots: roots.map(|(_, roots)| roots) }
}

fn decode(value: &[u8]) -> Option<(RequestId, Vec<Cid>)> {
    codec::open(Kind::Item, value, limits::ENTRY_BYTES_MAX).ok()
}

/// The node's own record of its offers. An item's key must never name another item.
pub struct Outbox {
    pending: String,
    accepted: String,
}

impl Outbox {
    /// A cluster that was restored from a backup has another epoch, and may lack what it had accepted.
    pub fn new(cluster: ClusterId, epoch: u64, node: NodeId) -> Self {
        Self {
            pending: format!("{cluster}/{node}/pending/"),
            accepted: format!("{cluster}/{node}/{epoch}/"),
        }
    }

    /// Records an item as part of an offer. A claim has a `root`, which no other item of that offer has.
    pub fn add(&self, request: RequestId, key: &str, root: Option<&Cid>) -> Write {
        let value = codec::seal(Kind::Item, &(request, root.as_slice()));
        write(&self.pending, key, Some(value.into()))
    }

    /// An offer whose result is unknown.
    pub fn pending(&self, records: Records<'_>) -> Option<RequestId> {
        under(records, &self.pending).find_map(|(_, value)| Some(decode(value)?.0))
    }

    /// Records the result of an offer.
    pub fn resolve(
        &self,
        records: Records<'_>,
        request: RequestId,
        receipt: &Receipt,
    ) -> Vec<Write> {
        let mut writes = Vec::new();
        for (key, value) in under(records, &self.pending) {
            let Some((_, roots)) = decode(value).filter(|(id, _)| *id == request) else { continue };
            if receipt.roots.as_ref().is_some_and(|it| roots.iter().all(|root| it.contains(root))) {
                writes.extend(self.accept(key));
            } else {
                writes.push(write(&self.pending, key, None));
            }
        }
        writes
    }

    pub fn accept(&self, key: &str) -> [Write; 2] {
        [write(&self.pending, key, None), write(&self.accepted, key, Some(Bytes::new()))]
    }

    /// For an item that the node no longer has.
    pub fn remove(&self, key: &str) -> Write {
        write(&self.accepted, key, None)
    }

    pub fn is_accepted(&self, records: Records<'_>, key: &str) -> bool {
        records.get(TableId::OFFERS, &format!("{}{key}", self.accepted)).is_some()
    }

    /// The highest number of the accepted keys that consist of `prefix` and a number.
    pub fn last_accepted(&self, records: Records<'_>, prefix: &str) -> Option<u64> {
        let prefix = format!("{}{prefix}", self.accepted);
        under(records, &prefix).filter_map(|(key, _)| key.parse().ok()).max()
    }
}

fn write(prefix: &str, key: &str, value: Option<Bytes>) -> Write {
    Write { key: format!("{prefix}{key}"), value, expected: None }
}

fn under<'a>(records: Records<'a>, prefix: &str) -> impl Iterator<Item = (&'a str, &'a [u8])> {
    let rows = records.after(TableId::OFFERS, prefix);
    rows.map_while(move |row| Some((row.key.strip_prefix(prefix)?, &*row.value)))
}
