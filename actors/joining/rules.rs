//! Hands over the denylist of a former standalone node. Until the cluster has the rules, this node's gateway applies them.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::service::backoff;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{self, DenyRequest, DenyStageRequest};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::records::deny::{self, DenyOp, StoredRule};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::joining::{commit_former, former_rows, remove_former_rows};
use ipfs_kit_handlers::records::check_may_write;
use ipfs_kit_handlers::{Context, failure};
use tokio::time::Instant;

const RETRY_FIRST: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_hours(1);
/// A hashed rule takes this many times more space as a row than packed.
const UNPACKED: u64 = 4;

/// An attempt can send millions of rules through the log, so failures back off.
#[derive(Default)]
pub(crate) struct Rules {
    failures: u32,
    /// When the next attempt is due, and why the last one failed.
    retry: Option<(Instant, Failure)>,
}

impl Rules {
    pub(crate) async fn offer(&mut self, ctx: &Context) -> Result<(), Failure> {
        let Some(bytes @ 1..) = ctx.former_state(bytes_as_rows) else { return Ok(()) };
        check_may_write(ctx, ctx.local_caller())?;
        check_shared_budget(ctx, bytes)?;
        if let Some((_, error)) = self.retry.as_ref().filter(|(due, _)| Instant::now() < *due) {
            return Err(error.clone());
        }
        send(ctx).await.inspect_err(|error| {
            self.failures += 1;
            let pause = backoff(self.failures, RETRY_FIRST, RETRY_MAX);
            self.retry = Some((Instant::now() + pause, error.clone()));
        })?;
        let rows = [TableId::DENY, TableId::DENY_HASHES].map(|table| former_rows(ctx, table));
        remove_former_rows(ctx, &rows.concat()).await
    }
}

fn bytes_as_rows(state: &ClusterState) -> u64 {
    let bytes = |table| state.records().head(table).bytes;
    bytes(TableId::DENY) + UNPACKED * bytes(TableId::DENY_HASHES)
}

/// Before tables had their own budgets, rules could take the space that tokens, names and files need.
fn check_shared_budget(ctx: &Context, bytes: u64) -> Result<(), Failure> {
    let used = ctx.view().read(|view| view.records().bytes());
    let free = (limits::RECORDS_BYTES_MAX as u64).saturating_sub(used);
    if ctx.level().has(Feature::TableBudgets) || bytes <= free / 2 {
        return Ok(());
    }
    Err(failure(Code::Conflict, "this node's denylist is too large for the cluster version".into())
        .hint("upgrade all members; until then only its gateway applies its rules"))
}

async fn send(ctx: &Context) -> Result<(), Failure> {
    let mut rules =
        ctx.former_state(|it| deny::list(it.records(), "", usize::MAX)).unwrap_or_default();
    rules.sort_by_key(|rule| rule.order);
    if !ctx.level().has(Feature::TableBudgets) {
        for some in rules.chunks(limits::DENY_RULES_MAX) {
            let rules = some.iter().map(StoredRule::text).collect();
            ctx.ask::<ops::DenyAdd>(DenyRequest { rules }).await?;
            // After an interruption, these must not count against the free space a second time.
            let sent = some.iter().map(|rule| rule.pattern.clone()).collect();
            commit_former(ctx, vec![Op::Deny(DenyOp::Remove(sent))]).await?;
        }
        return Ok(());
    }
    let mut upload = None;
    for rules in DenyStageRequest::parts(rules.into_iter().map(|rule| rule.text())) {
        upload = Some(ctx.ask::<ops::DenyStage>(DenyStageRequest { rules, upload }).await?);
    }
    let Some(upload) = upload else { return Ok(()) };
    ctx.ask::<ops::DenyImport>(upload).await.map(drop)
}
