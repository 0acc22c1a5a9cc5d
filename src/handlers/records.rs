//! The key-value tables.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::records::{Record, Records, TableId, Write};

use crate::{Caller, Context, failure};

/// Bytes of values on one page of a list.
pub(crate) const PAGE_BYTES_MAX: usize = 1 << 20;

/// On a master: looks at the tables with everything that was acknowledged.
pub async fn read_records<R>(
    ctx: &Context,
    look: impl FnOnce(Records<'_>) -> R,
) -> Result<R, Failure> {
    ctx.linearizable(|state| look(state.records())).await
}

/// The rows behind a key, and the key to continue from.
pub async fn page_of(
    ctx: &Context,
    table: TableId,
    after: &str,
) -> Result<(Vec<Record>, Option<String>), Failure> {
    read_records(ctx, |records| page_in(records, table, after)).await
}

/// [`page_of`] for tables that the caller has at hand.
pub fn page_in(records: Records<'_>, table: TableId, after: &str) -> (Vec<Record>, Option<String>) {
    let mut bytes = 0;
    let rows = records.after(table, after).take(limits::PAGE_MAX).take_while(|record| {
        bytes += record.key.len() + record.value.len();
        bytes <= PAGE_BYTES_MAX
    });
    let page: Vec<Record> = rows.cloned().collect();
    let last = page.last().map(|record| record.key.clone());
    (page, last.filter(|last| records.after(table, last).next().is_some()))
}

/// Makes all writes or none; durable on return.
pub async fn write_records(
    ctx: &Context,
    table: TableId,
    writes: Vec<Write>,
    caller: Caller,
) -> Result<(), Failure> {
    commit_tables(ctx, Op::WriteRecords { table, writes }, caller).await
}

pub(crate) async fn commit_tables(ctx: &Context, op: Op, caller: Caller) -> Result<(), Failure> {
    check_may_write(ctx, caller)?;
    ctx.submit_to_see(op, caller).await
}

pub fn check_may_write(ctx: &Context, caller: Caller) -> Result<(), Failure> {
    if ctx.standing(caller)?.1 == Role::Leecher {
        return Err(failure(
            Code::NotPermitted,
            "users of a leecher can't change this for the cluster".into(),
        )
        .hint("run it on a worker or a master; `node.ls` shows them"));
    }
    Ok(())
}
