//! Commands in words, for who looks at the log.

use crate::claim::{Owner, Which};
use crate::command::{Op, PlacedClaim, Pushed, PushedWrite};
use crate::id::NodeId;

#[cfg(test)]
mod tests;

impl Op {
    /// What it does, in a few words. Secrets are in none of them.
    pub fn in_words(&self) -> String {
        match self {
            Self::Found { cluster, first } => {
                format!("initialise cluster {cluster} on {}", first.name)
            }
            Self::CreateToken { token, role_cap, .. } => {
                format!("create join token {token} for a {role_cap}")
            }
            Self::CreateSharedToken { token, role_cap, uses, .. } => {
                format!("create join token {token} for {uses} nodes up to {role_cap}")
            }
            Self::RevokeToken { token } => format!("revoke join token {token}"),
            Self::Join { spec, token, .. } => {
                format!("admit {} as {} with token {token}", spec.name, spec.role)
            }
            Self::Register { node, spec } => {
                format!("register {node}: {} at {}", spec.name, spec.addrs.join(", "))
            }
            Self::SetLiveness { node, liveness } => format!("{node} is {liveness}"),
            Self::SetRole { node, role } => format!("{node} becomes a {role}"),
            Self::SetRaft { node, standing } => format!("{node} in raft: {standing:?}"),
            Self::Member(op) => op.to_string(),
            Self::Site(change) => format!("change the site {}", change.name),
            Self::Remove { node } => format!("remove {node}"),
            Self::Pin { spec, holders } => format!("pin {}{}", spec.cid, on(holders)),
            Self::PinMany { pins } => format!("pin {} roots", pins.len()),
            Self::Unpin { cid } => format!("unpin {cid}"),
            Self::Reassign { cid, add, remove, .. } => {
                let released = if remove.is_empty() { "" } else { ", released" };
                format!("move {cid}{}{released}{}", on(add), on(remove))
            }
            Self::Report { node, items } => format!("{node} reports on {} replicas", items.len()),
            Self::Claim { owner, claims } => claimed(*owner, claims.iter()),
            Self::Upsert(owner, upserts) => claimed(*owner, upserts.iter().map(|it| &it.claim)),
            Self::Release { cid, owner, which } => {
                let all = if *which == Which::All { ", all owners' claims" } else { "" };
                format!("{owner} releases {cid}{all}")
            }
            Self::Adopt { node } => format!("the cluster takes over claims of {node}"),
            Self::Swap(swap) => {
                format!("flush index shard {} up to {}", swap.shard.number(), swap.version)
            }
            Self::StageFiles { owner, claim } => {
                let placed = &claim.placed;
                format!("stage {} for the files of {owner}{}", placed.spec.cid, on(&placed.holders))
            }
            Self::SwapFiles(swap) => format!("the files of {} become {}", swap.owner, swap.root),
            Self::Measure { sizes } => format!("record the sizes of {} roots", sizes.len()),
            Self::RemoveUser { user } => format!("remove the user {user}"),
            Self::Audit { .. } => "append to the audit log".to_owned(),
            Self::Attributed { author, op } => {
                format!("{}, by the token {}", op.to_op().in_words(), author.token)
            }
            Self::VerifySizes(sizes) => format!("verify the sizes of {} pins", sizes.len()),
            Self::Pushed(pushed) => stored(pushed),
            Self::VoidReceipts { through } => format!("void the receipts up to {through}"),
            Self::Deny(_) => "change the denylist".to_owned(),
            Self::Task(op) => op.in_words(),
            Self::Rebalance(step) => step.in_words(),
            Self::Remote(op) => op.in_words(),
            Self::Layout(op) => op.in_words(),
            Self::WriteRecords { table, writes } => {
                format!("write {} rows of {table:?}", writes.len())
            }
            Self::NoteJump { to_ms, .. } => {
                format!("the clocks are {to_ms} ms ahead of cluster time")
            }
            Self::ConfirmJump { ahead_ms } => format!("move cluster time by {ahead_ms} ms"),
            // What needs no more than its name and its values.
            other => format!("{other:?}").to_lowercase(),
        }
    }
}

fn claimed<'a>(owner: Owner, mut claims: impl ExactSizeIterator<Item = &'a PlacedClaim>) -> String {
    match (claims.len(), claims.next()) {
        (1, Some(PlacedClaim { placed, .. })) => {
            format!("{owner} claims {}{}", placed.spec.cid, on(&placed.holders))
        }
        (count, _) => format!("{owner} claims {count} roots"),
    }
}

fn on(nodes: &[NodeId]) -> String {
    let nodes: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    if nodes.is_empty() { String::new() } else { format!(" on {}", nodes.join(", ")) }
}

fn stored(pushed: &Pushed) -> String {
    let op = match pushed.write.clone() {
        PushedWrite::Pin(owner, upsert) => Op::Upsert(owner, vec![upsert]),
        PushedWrite::Files(_, swap) => Op::SwapFiles(Box::new(swap)),
    };
    let op = pushed.author.iter().cloned().fold(op, Op::attributed_to);
    format!("{}, with {} receipts", op.in_words(), pushed.receipts.len())
}
