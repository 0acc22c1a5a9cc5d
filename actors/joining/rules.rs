//! Hands over the denylist of a former standalone node. Until the cluster has the rules, this node's gateway applies them.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::service::backoff;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{self, DenyRequest, DenyRule, DenyStageRequest, KeyPageRequest};
use ipfs_kit_core::records::TableId;
use ipfs_kit_core::records::deny::{self, DenyOp, StoredRule};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::joining::commit_former;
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
        .hint("upgrade all members; until then only its gateway applies its rules"))
}

async fn send(ctx: &Context) -> Result<(), Failure> {
    let own = ctx.former_state(|it| deny::list(it.records(), "", usize::MAX)).unwrap_or_default();
    let (mut of_cluster, mut has_rules) = (vec![None; own.len()], false);
    // From a master, because this node's view may lag.
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page = ctx.ask::<ops::DenyLs>(KeyPageRequest { after }).await?;
        has_rules |= !page.items.is_empty();
        for DenyRule { rule, .. } in page.items {
            let pattern = rule.trim_start_matches('!');
            if let Ok(at) = own.binary_search_by(|it| it.pattern.as_str().cmp(pattern)) {
                of_cluster[at] = Some(rule.starts_with('!'));
            }
        }
        next = page.next;
    }
    let (mut rules, mut settled, mut withheld) = (Vec::new(), Vec::new(), 0);
    for (rule, cluster_allows) in own.into_iter().zip(of_cluster) {
        // An exception would come after the cluster's rules, and hashes hide which of them it would override.
        if rule.allows && has_rules && cluster_allows != Some(true) {
            withheld += 1;
            continue;
        }
        settled.push(rule.pattern.clone());
        // The cluster's rule for a pattern keeps its place, so a repeated handover changes nothing.
        rules.extend(cluster_allows.is_none().then_some(rule));
    }
    rules.sort_by_key(|rule| rule.order);
    upload(ctx, rules).await?;
    forget(ctx, settled).await?;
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

async fn forget(ctx: &Context, patterns: Vec<String>) -> Result<(), Failure> {
    for some in DenyStageRequest::parts(patterns.into_iter()) {
        commit_former(ctx, vec![Op::Deny(DenyOp::Remove(some))]).await?;
    }
    Ok(())
}

async fn upload(ctx: &Context, rules: Vec<StoredRule>) -> Result<(), Failure> {
    if !ctx.level().has(Feature::TableBudgets) {
        for some in rules.chunks(limits::DENY_RULES_MAX) {
            let rules = some.iter().map(StoredRule::text).collect();
            ctx.ask::<ops::DenyAdd>(DenyRequest { rules }).await?;
            // After an interruption, these must not count against the free space a second time.
            forget(ctx, some.iter().map(|rule| rule.pattern.clone()).collect()).await?;
        }
        return Ok(());
    }
    let (mut upload, has_exceptions) = (None, rules.iter().any(|rule| rule.allows));
    for rules in DenyStageRequest::parts(rules.into_iter().map(|rule| rule.text())) {
        upload = Some(ctx.ask::<ops::DenyStage>(DenyStageRequest { rules, upload }).await?);
    }
    let Some(upload) = upload else { return Ok(()) };
    if has_exceptions && !ctx.ask::<ops::DenyLs>(KeyPageRequest::default()).await?.items.is_empty()
    {
        return Err(failure(
            Code::Busy,
            "the cluster's denylist changed during the handover".into(),
        ));
    }
    ctx.ask::<ops::DenyImport>(upload).await.map(drop)
}
