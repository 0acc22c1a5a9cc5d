//! Hands over the denylist of a former standalone node. Until the cluster has the rules, this node's gateway applies them.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::service::backoff;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::{Feature, Level};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{self, DenyImportRequest, DenyRequest, DenyStageRequest, KeyPageRequest};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::records::deny::{self, Comparison, DenyOp, Handover, StoredRule};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::joining::commit_former;
use ipfs_kit_handlers::records::check_may_write;
use ipfs_kit_handlers::{Context, failure};
use tokio::time::Instant;

const RETRY_FIRST: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_hours(1);
/// A hashed rule takes this many times more space as a row than packed.
const UNPACKED: u64 = 4;
const VIEW_POLL: Duration = Duration::from_millis(200);
const VIEW_WITHIN: Duration = Duration::from_secs(30);
const UPGRADE: &str = "upgrade all members; until then only its gateway applies its rules";

/// An attempt can send millions of rules through the log, so failures back off.
#[derive(Default)]
pub(crate) struct Rules {
    failures: u32,
    /// When the next attempt is due, and why the last one failed. An upgrade makes it due at once.
    retry: Option<(Instant, Level, Failure)>,
    /// Patterns that the cluster has accepted and this node still has. Another offer could undo their removal.
    accepted: Vec<String>,
}

impl Rules {
    pub(crate) async fn offer(&mut self, ctx: &Context) -> Result<(), Failure> {
        let Some(bytes @ 1..) = ctx.former_state(bytes_as_rows) else { return Ok(()) };
        check_may_write(ctx, ctx.local_caller())?;
        check_shared_budget(ctx, bytes)?;
        let level = ctx.level();
        if let Some((due, tried, error)) = &self.retry
            && Instant::now() < *due
            && *tried == level
        {
            return Err(error.clone());
        }
        send(ctx, &mut self.accepted).await.inspect_err(|error| {
            self.failures += 1;
            let pause = backoff(self.failures, RETRY_FIRST, RETRY_MAX);
            self.retry = Some((Instant::now() + pause, level, error.clone()));
        })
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
        .hint(UPGRADE))
}

async fn send(ctx: &Context, accepted: &mut Vec<String>) -> Result<(), Failure> {
    forget(ctx, accepted).await?;
    let own = ctx.former_state(|it| deny::list(it.records(), "", usize::MAX)).unwrap_or_default();
    let mut comparison = Comparison::new(own);
    // From a master, because this node's view may lag.
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page = ctx.ask::<ops::DenyLs>(KeyPageRequest { after }).await?;
        page.items.iter().for_each(|it| comparison.compare(&it.rule));
        next = page.next;
    }
    let Handover { rules, settled, withheld } = comparison.finish();
    upload(ctx, rules, accepted).await?;
    *accepted = settled;
    forget(ctx, accepted).await?;
    match withheld {
        0 => Ok(()),
        _ => Err(failure(
            Code::Conflict,
            format!(
                "{withheld} exceptions of this node's denylist could override the cluster's rules, and stay local"
            ),
        )),
    }
}

/// Afterwards the gateway has these rules only from this node's view, which may lag, and more so on disk.
async fn forget(ctx: &Context, patterns: &mut Vec<String>) -> Result<(), Failure> {
    if patterns.is_empty() {
        return Ok(());
    }
    wait_for_view(ctx).await?;
    // A master makes its view from its state.
    if !ctx.consensus().status.read(|it| it.running) {
        let saved = ctx.cluster.journal.sync_view(ctx.view().read(Clone::clone)).await;
        saved.map_err(|reason| failure(Code::Store, reason.to_string()))?;
    }
    for some in DenyStageRequest::parts(patterns.iter().cloned()) {
        commit_former(ctx, vec![Op::Deny(DenyOp::Remove(some))]).await?;
    }
    *patterns = Vec::new();
    Ok(())
}

/// Waits for all of the cluster's rules, because one of this node's may have been replaced by a wider one.
async fn wait_for_view(ctx: &Context) -> Result<(), Failure> {
    let (mut next, mut since) = (Some(String::new()), Instant::now());
    while let Some(after) = next.clone() {
        let page = ctx.ask::<ops::DenyLs>(KeyPageRequest { after }).await?;
        let patterns =
            Vec::from_iter(page.items.iter().map(|it| it.rule.trim_start_matches('!').to_owned()));
        let seen = ctx.view().read(|it| deny::find(it.records(), &patterns));
        if page
            .items
            .iter()
            .zip(seen)
            .all(|(it, seen)| seen.is_some_and(|seen| seen.text() == it.rule))
        {
            (next, since) = (page.next, Instant::now());
        } else if since.elapsed() < VIEW_WITHIN {
            tokio::time::sleep(VIEW_POLL).await;
        } else {
            let message = "this node has not received the cluster's denylist yet";
            return Err(failure(Code::NotReady, message.into()));
        }
    }
    Ok(())
}

async fn upload(
    ctx: &Context,
    rules: Vec<StoredRule>,
    accepted: &mut Vec<String>,
) -> Result<(), Failure> {
    let if_empty = rules.iter().any(|rule| rule.allows);
    if !ctx.level().has(Feature::TableBudgets) {
        if if_empty {
            let message = "this cluster version cannot take over a denylist with exceptions";
            return Err(failure(Code::Conflict, message.into()).hint(UPGRADE));
        }
        for some in rules.chunks(limits::DENY_RULES_MAX) {
            let rules = some.iter().map(StoredRule::text).collect();
            ctx.ask::<ops::DenyAdd>(DenyRequest { rules }).await?;
            // After an interruption, these must not count against the free space a second time.
            accepted.extend(some.iter().map(|rule| rule.pattern.clone()));
            forget(ctx, accepted).await?;
        }
        return Ok(());
    }
    let mut upload = None;
    for rules in DenyStageRequest::parts(rules.into_iter().map(|rule| rule.text())) {
        upload = Some(ctx.ask::<ops::DenyStage>(DenyStageRequest { rules, upload }).await?);
    }
    let Some(upload) = upload else { return Ok(()) };
    ctx.ask::<ops::DenyImport>(DenyImportRequest { if_empty, ..upload.into() }).await.map(drop)
}
