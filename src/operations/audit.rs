//! The audit log. An administrative change begins only once its entry is committed, as unconfirmed. Afterwards the
//! entry is confirmed, or removed if nothing was changed. A change of pins, files or tasks by a named token is recorded
//! by its own command.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::accounts;
use ipfs_kit_core::accounts::log::{self, AuditEntry, REQUEST_BYTES_MAX};
use ipfs_kit_core::command::{Op, RequestId};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, Audit, Erased, Route};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::timeout;

use crate::Operations;

/// How long a response waits for the confirmation. The change may have cost this node the leadership.
const RECORD_WITHIN: Duration = Duration::from_secs(3);

/// So many of the smallest entries are larger than any one.
const DISPLACED: usize = 8;

/// Runs a handler, and records it if the operation is audited.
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
    let (at_ms, operation) = (operations.ctx.clock.wall_ms(), route.name.to_owned());
    let entry = AuditEntry {
        at_ms,
        node: Some(caller.member),
        user,
        token,
        operation,
        request: json,
        unconfirmed: true,
    };
    // Boxed, so that the future of every other operation does not have room for a commit.
    Box::pin(record(&operations.ctx, entry, caller, route.handle(operations, request, caller)))
        .await
}

async fn record(
    ctx: &Context,
    mut entry: AuditEntry,
    caller: Caller,
    change: impl Future<Output = Result<Erased, Failure>>,
) -> Result<Erased, Failure> {
    let cluster = &ctx.cluster;
    let state = &cluster.consensus.state;
    if !state.read(ClusterState::level).has(Feature::Users) {
        return change.await;
    }
    // All attempts of one request share an entry.
    let RequestId { node, incarnation, seq } =
        caller.request.unwrap_or_else(|| cluster.requests.next());
    let suffix = format!("-{node}-{}-{seq}", incarnation.0);
    let (key, is_first) = state.read(|state| {
        let earlier =
            state.records().after(TableId::AUDIT, "").find(|row| row.key.ends_with(&suffix));
        earlier.map_or_else(
            || (log::next_key(state.records(), &suffix), true),
            |row| (row.key.clone(), false),
        )
    });
    let write = |writes| Op::WriteRecords { table: TableId::AUDIT, writes };
    let put = |entry: &AuditEntry, max| {
        let json = serde_json::to_vec(entry)
            .map_err(|error| failure(Code::Internal, error.to_string()))?;
        Ok::<_, Failure>(write(
            state.read(|state| log::put(state.records(), key.clone(), json.into(), max)),
        ))
    };
    if is_first {
        // With a margin, so that a request that is then refused displaces no entry.
        match ctx.submit_to_see(put(&entry, 2 * log::ENTRIES_MAX)?, ctx.leader_caller()).await {
            // Below cluster version 14 all tables fill up together. The oldest entries then make room.
            Err(error) if error.code == Code::Usage => {
                let count = state.read(|state| state.records().after(TableId::AUDIT, "").count());
                ctx.submit_to_see(
                    put(&entry, count.saturating_sub(DISPLACED))?,
                    ctx.leader_caller(),
                )
                .await?;
            }
            begun => begun?,
        }
    }
    let before = state.read(ClusterState::index);
    let result = change.await;
    let is_external = ops::find(&entry.operation).is_some_and(|it| it.audit == Audit::External);
    let may_have_acted = state.read(ClusterState::index) > before || is_external;
    entry.unconfirmed = false;
    let ending = match &result {
        Ok(_) => put(&entry, log::ENTRIES_MAX)?,
        Err(error) if is_first && has_changed_nothing(error, may_have_acted) => {
            write(vec![accounts::remove(key.clone())])
        }
        Err(_) => return result,
    };
    if !matches!(timeout(RECORD_WITHIN, ctx.submit(ending, ctx.local_caller())).await, Ok(Ok(_))) {
        tracing::warn!(
            ?entry,
            succeeded = result.is_ok(),
            "an entry of the audit log may remain unconfirmed"
        );
    }
    result
}

/// Handlers validate a request before their first command. Other failures may follow a command, or leave one pending.
fn has_changed_nothing(error: &Failure, may_have_acted: bool) -> bool {
    let is_any = |codes: [Code; 3]| codes.into_iter().any(|code| error.code == code);
    is_any([Code::Usage, Code::NotPermitted, Code::NotFound])
        || !(may_have_acted || is_any([Code::Timeout, Code::NoQuorum, Code::NotLeader]))
}
