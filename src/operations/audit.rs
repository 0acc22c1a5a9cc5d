//! The audit log. The node that has carried out an administrative change commits its entry afterwards. A change of
//! pins, files or tasks by a named token is recorded by its own command.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::accounts::log::{self, AuditEntry, REQUEST_BYTES_MAX};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{Erased, Route};
use ipfs_kit_core::records::TableId;
use ipfs_kit_handlers::records::write_own_records;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Operations;

/// How long a response waits for its entry. The change may have cost this node the leadership.
const RECORD_WITHIN: Duration = Duration::from_secs(3);

/// Runs a handler, and records its success if the operation is audited.
pub(crate) async fn handle_and_audit(
    operations: &Operations,
    route: &Route<Operations, Caller>,
    request: Erased,
    caller: Caller,
) -> Result<Erased, Failure> {
    let Some(mut json) = route.audited_request(&*request) else {
        return route.handle(operations, request, caller).await;
    };
    json.truncate(json.floor_char_boundary(REQUEST_BYTES_MAX));
    // Before the change, which may remove the caller's own token.
    let (user, token) = operations.ctx.names_of(caller);
    let result = route.handle(operations, request, caller).await;
    let (at_ms, operation) = (operations.ctx.clock.wall_ms(), route.name.to_owned());
    let entry = AuditEntry {
        at_ms,
        node: caller.member,
        user,
        token,
        operation,
        request: json,
        unconfirmed: false,
    };
    if result.as_ref().is_err_and(|error| error.code == Code::Timeout) {
        tracing::warn!(?entry, "a change may have been made, and is missing from the audit log");
    }
    let response = result?;
    // Boxed, so that the future of every other operation does not have room for a commit.
    let recorded =
        tokio::time::timeout(RECORD_WITHIN, Box::pin(record(&operations.ctx, &entry))).await;
    let reason = match recorded {
        Ok(Ok(())) => return Ok(response),
        Ok(Err(error)) => error.message,
        Err(elapsed) => elapsed.to_string(),
    };
    tracing::warn!(?entry, %reason, "a change was made, but may be missing from the audit log");
    Ok(response)
}

async fn record(ctx: &Context, entry: &AuditEntry) -> Result<(), Failure> {
    let json = serde_json::to_vec(entry);
    let entry = Bytes::from(json.map_err(|error| failure(Code::Internal, error.to_string()))?);
    let Some(consensus) = ctx.consensus() else {
        let _exclusive = ctx.accounts_lock.lock().await;
        let writes = ctx.records.read(|records| log::append(records, entry));
        return write_own_records(ctx, TableId::AUDIT, writes).await;
    };
    if !consensus.state.read(|state| state.level().has(Feature::Users)) {
        return Ok(());
    }
    ctx.submit(Op::Audit { entry }, ctx.local_caller()).await.map(drop)
}
