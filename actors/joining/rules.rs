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
use ipfs_kit_handlers::offers::{Offers, offer_once};
use ipfs_kit_handlers::records::check_may_write;
use ipfs_kit_handlers::{Context, failure};
use tokio::time::Instant;

const RETRY_FIRST: Duration = Duration::from_secs(5);
const RETRY_MAX: Duration = Duration::from_hours(1);
/// A hashed rule takes this many times more space as a row than packed.
const UNPACKED: u64 = 4;
const VIEW_POLL: Duration = Duration::from_millis(200);
const VIEW_WITHIN: Duration = Duration::from_secs(30);
/// The key of an offer is one of these and the order of its last rule. It stands for all earlier ones of that kind.
const BANS: &str = "bans/";
const ALL_RULES: &str = "rules/";
const UPGRADE: &str = "upgrade all members; until then only its gateway applies its rules";

/// An attempt can send millions of rules through the log, so failures back off.
#[derive(Default)]
pub(crate) struct Rules {
    failures: u32,
    /// When the next attempt is due, and why the last one failed. An upgrade makes it due at once.
    retry: Option<(Instant, Level, Failure)>,
}

impl Rules {
    pub(crate) async fn offer(&mut self, ctx: &Context) -> Result<(), Failure> {
        let Some(1..) = ctx.former_state(bytes_as_rows) else { return Ok(()) };
        check_may_write(ctx, ctx.local_caller())?;
        let level = ctx.level();
        if let Some((due, tried, error)) = &self.retry
            && Instant::now() < *due
            && *tried == level
        {
            return Err(error.clone());
        }
        let mut back_off = |error: &Failure| {
            self.failures += 1;
            let pause = backoff(self.failures, RETRY_FIRST, RETRY_MAX);
            self.retry = Some((Instant::now() + pause, level, error.clone()));
        };
        forget_accepted(ctx).await.inspect_err(&mut back_off)?;
        let Some(bytes @ 1..) = ctx.former_state(bytes_as_rows) else { return Ok(()) };
        check_shared_budget(ctx, bytes)?;
        send(ctx).await.inspect_err(back_off)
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

fn own_rules(ctx: &Context) -> Vec<StoredRule> {
    ctx.former_state(|it| deny::list(it.records(), "", usize::MAX)).unwrap_or_default()
}

/// Completes an interrupted handover. Offering these again could undo their removal.
async fn forget_accepted(ctx: &Context) -> Result<(), Failure> {
    let offers = Offers::open(ctx).await?;
    let exceptions = offers.last_accepted(ALL_RULES);
    let bans @ Some(_) = offers.last_accepted(BANS).max(exceptions) else { return Ok(()) };
    let mut rules = own_rules(ctx);
    rules.retain(|rule| Some(rule.order) <= if rule.allows { exceptions } else { bans });
    forget(ctx, rules.into_iter().map(|rule| rule.pattern).collect()).await
}

async fn send(ctx: &Context) -> Result<(), Failure> {
    let mut comparison = Comparison::new(own_rules(ctx));
    // From a master, because this node's view may lag.
    let mut next = Some(String::new());
    while let Some(after) = next {
        let page = ctx.ask::<ops::DenyLs>(KeyPageRequest { after }).await?;
        page.items.iter().for_each(|it| comparison.compare(&it.rule));
        next = page.next;
    }
    let Handover { rules, settled, withheld } = comparison.finish();
    upload(ctx, rules).await?;
    if !settled.is_empty() {
        // Also those that the cluster had already.
        let kind = if withheld == 0 { ALL_RULES } else { BANS };
        Offers::open(ctx).await?.accept(&[format!("{kind}{}", u64::MAX)]).await?;
    }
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

/// Afterwards the gateway has these rules only from this node's view, which may lag, and more so on disk.
async fn forget(ctx: &Context, patterns: Vec<String>) -> Result<(), Failure> {
    if patterns.is_empty() {
        return Ok(());
    }
    wait_for_view(ctx).await?;
    // A master makes its view from its state.
    if !ctx.consensus().status.read(|it| it.running) {
        let saved = ctx.cluster.journal.sync_view(ctx.view().read(Clone::clone)).await;
        saved.map_err(|reason| failure(Code::Store, reason.to_string()))?;
    }
    for some in DenyStageRequest::parts(patterns.into_iter()) {
        commit_former(ctx, vec![Op::Deny(DenyOp::Remove(some))]).await?;
    }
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

async fn upload(ctx: &Context, rules: Vec<StoredRule>) -> Result<(), Failure> {
    let if_empty = rules.iter().any(|rule| rule.allows);
    let kind = if if_empty { ALL_RULES } else { BANS };
    let key = |rules: &[StoredRule]| format!("{kind}{}", rules.last().map_or(0, |it| it.order));
    if !ctx.level().has(Feature::TableBudgets) {
        if if_empty {
            let message = "this cluster version cannot take over a denylist with exceptions";
            return Err(failure(Code::Conflict, message.into()).hint(UPGRADE));
        }
        for some in rules.chunks(limits::DENY_RULES_MAX) {
            let rules = some.iter().map(StoredRule::text).collect();
            let send = |caller| ctx.ask_for::<ops::DenyAdd>(DenyRequest { rules }, caller);
            offer_once(ctx, &key(some), send).await?;
        }
        return Ok(());
    }
    let (mut upload, key) = (None, key(&rules));
    for rules in DenyStageRequest::parts(rules.into_iter().map(|rule| rule.text())) {
        upload = Some(ctx.ask::<ops::DenyStage>(DenyStageRequest { rules, upload }).await?);
    }
    let Some(upload) = upload else { return Ok(()) };
    let request = DenyImportRequest { if_empty, ..upload.into() };
    offer_once(ctx, &key, |caller| ctx.ask_for::<ops::DenyImport>(request, caller)).await
}
