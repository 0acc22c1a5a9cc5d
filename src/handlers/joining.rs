//! What a member has left of its time as a standalone node.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::accounts::{self, Accounts};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{self, Handles, Joined, NodeJoinRequest};
use ipfs_kit_core::records::{Record, TableId, Write};
use tokio::sync::MutexGuard;

use crate::records::{read_records, write_records};
use crate::refusals::commit_failure;
use crate::{Caller, Context, failure};

const PAUSE_WITHIN: Duration = Duration::from_secs(5);

impl Handles<ops::NodeJoin, Caller> for Context {
    async fn handle(&self, _: NodeJoinRequest, _: Caller) -> Result<Joined, Failure> {
        let cluster = &self.cluster;
        let message = format!("this node is already {} of cluster {}", cluster.node, cluster.id);
        Err(failure(Code::Conflict, message)
            .hint("a node can't change clusters; create another node to join a second cluster"))
    }
}

/// Changes what this member has left of its standalone state.
pub async fn commit_former(ctx: &Context, ops: Vec<Op>) -> Result<(), Failure> {
    let Some(log) = ctx.former.as_ref().filter(|_| !ops.is_empty()) else { return Ok(()) };
    log.commit(ops).await.map(drop).map_err(commit_failure)
}

/// A row that was removed while it was being handed over would reach the cluster all the same.
pub async fn pause_handover(ctx: &Context) -> Result<MutexGuard<'_, ()>, Failure> {
    tokio::time::timeout(PAUSE_WITHIN, ctx.handover_lock.lock()).await.map_err(|_| {
        failure(Code::Busy, "this node is handing its former state over to the cluster".into())
            .hint("nothing was removed; try again, or remove it from the cluster afterwards")
    })
}

pub fn former_rows(ctx: &Context, table: TableId) -> Vec<Record> {
    ctx.former_state(|state| state.records().after(table, "").cloned().collect())
        .unwrap_or_default()
}

pub async fn remove_former_rows(ctx: &Context, rows: &[Record]) -> Result<(), Failure> {
    let removal = |row: &Record| Op::WriteRecords {
        table: row.table,
        writes: vec![accounts::remove(row.key.clone())],
    };
    commit_former(ctx, rows.iter().map(removal).collect()).await
}

pub fn former_accounts<R: Default>(ctx: &Context, look: impl FnOnce(Accounts<'_>) -> R) -> R {
    ctx.former_state(|state| look(Accounts(state.records()))).unwrap_or_default()
}

/// Reserves the numbers of this node's users in the cluster that it has created; whether that inherits them.
pub async fn reserve_own_users(ctx: &Context) -> Result<bool, Failure> {
    if ctx.cluster.node != NodeId::FIRST
        || former_accounts(ctx, |own| own.0.head(TableId::ACCOUNTS).bytes) == 0
    {
        return Ok(false);
    }
    if read_records(ctx, |records| Accounts(records).is_unused()).await? {
        // Of two concurrent reservations, the second is refused.
        let writes = former_accounts(ctx, |own| own.reserve_in_new_cluster())
            .into_iter()
            .map(|it| Write { expected: Some(0), ..it });
        match write_records(ctx, TableId::ACCOUNTS, writes.collect(), ctx.local_caller()).await {
            Err(error) if error.code == Code::Conflict => {}
            written => written?,
        }
    }
    read_records(ctx, |records| Accounts(records).is_inherited()).await
}
