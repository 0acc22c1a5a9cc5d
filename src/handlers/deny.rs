//! The denylist: changing it, listing it, and keeping it ready for matching.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::deny::{Denylist, Rule, RuleError};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, DenyChanged, DenyPage, DenyRequest, DenyRule, Handles, KeyPageRequest,
};
use ipfs_kit_core::records::{Record, Records, TableId, Write};
use ipfs_kit_core::state::ClusterState;

use crate::denylist::Built;
use crate::records::{page_of, read_records, write_records};
use crate::{Caller, Context, failure};

/// The value of an exception, and its prefix as text. Other rules have an empty value.
const ALLOWS: &str = "!";

fn text_of(record: &Record) -> String {
    format!("{}{}", if record.value.is_empty() { "" } else { ALLOWS }, record.key)
}

fn parse(request: &DenyRequest) -> Result<Vec<Rule>, Failure> {
    if !(1..=limits::DENY_RULES_MAX).contains(&request.rules.len()) {
        let message = format!("a request takes 1 to {} rules", limits::DENY_RULES_MAX);
        return Err(failure(Code::Usage, message).hint("send them in several requests"));
    }
    let rule = |text: &String| {
        // Only a file has hints and comments; here they would be the rest of a path.
        let has_space = text.trim().contains(char::is_whitespace);
        let rule = if has_space { Err(RuleError::Space) } else { Rule::parse(text) };
        rule.map_err(|reason| {
            let shown: String = text.chars().take(100).collect();
            failure(Code::Usage, format!("{shown:?} is not a denylist rule: {reason}")).hint(
                "a rule is /ipfs/CID or /ipns/NAME, optionally with /PATH or /PREFIX*, or //HASH",
            )
        })
    };
    request.rules.iter().map(rule).collect()
}

fn changed(rules: &[Rule]) -> DenyChanged {
    DenyChanged { rules: rules.iter().map(Rule::to_string).collect() }
}

/// See [`ipfs_kit_actors::api::Reader::denylist`].
pub fn denylist(ctx: &Context) -> Result<Arc<Denylist>, Failure> {
    let revision = |records: Records<'_>| records.head(TableId::DENY).revision;
    let view = ctx.view();
    // Revisions of different epochs are not comparable, but a node restarts when its epoch changes.
    let of_cluster =
        view.map_or(Some(0), |it| it.read(|it| (it.index() > 0).then(|| revision(it.records()))));
    let built = ctx.denylist.read(Clone::clone);
    let Some(of_cluster) = of_cluster else {
        // A view that is being replaced has no index, and the rules that it had are still the best known.
        return built.map(|built| built.list).ok_or_else(|| {
            failure(Code::NotReady, "this node has not received the cluster's denylist yet".into())
                .hint("try again in a moment")
        });
    };
    let revisions = (of_cluster, ctx.records.read(revision));
    if let Some(built) = built.filter(|built| built.revisions == revisions) {
        return Ok(built.list);
    }
    Ok(ctx.denylist.write(|built| {
        built.take_if(|built| built.revisions != revisions);
        Arc::clone(
            &built.get_or_insert_with(|| Built { revisions, list: build_denylist(ctx) }).list,
        )
    }))
}

fn build_denylist(ctx: &Context) -> Arc<Denylist> {
    let rules = |records: Records<'_>| -> Vec<(String, u64)> {
        records.after(TableId::DENY, "").map(|it| (text_of(it), it.revision)).collect()
    };
    let of_cluster = ctx.view().map(|view| view.read(|view| rules(view.records())));
    let mut list = Denylist::default();
    // The cluster's rules override those that this node had before it joined.
    for (rules, first) in [(ctx.records.read(rules), 0), (of_cluster.unwrap_or_default(), 1 << 63)]
    {
        for (text, revision) in rules {
            match Rule::parse(&text) {
                Ok(rule) => list.add(rule, first + revision),
                Err(reason) => {
                    tracing::error!(%text, %reason, "a denylist rule is not applied")
                }
            }
        }
    }
    Arc::new(list)
}

/// Refuses to pin a root that is on the denylist.
pub fn check_not_denied(ctx: &Context, cid: &Cid) -> Result<(), Failure> {
    // A new leader has its state before its view, and must not refuse pins meanwhile for a list that is empty.
    let is_empty = |state: &ClusterState| state.records().head(TableId::DENY).bytes == 0;
    let is_empty = ctx.consensus().is_some_and(|consensus| consensus.state.read(is_empty));
    if !is_empty && denylist(ctx)?.denies(&cid.to_cid()) {
        return Err(failure(Code::Denied, format!("{cid} is on the denylist"))
            .hint("`deny.ls` shows the rules, and `deny.rm` removes one"));
    }
    Ok(())
}

pub async fn bring_rules(ctx: &Context, own: &[Record]) -> Result<(), Failure> {
    ctx.ask::<ops::DenyAdd>(DenyRequest { rules: own.iter().map(text_of).collect() })
        .await
        .map(drop)
}

impl Handles<ops::DenyAdd, Caller> for Context {
    async fn handle(&self, request: DenyRequest, caller: Caller) -> Result<DenyChanged, Failure> {
        let rules = parse(&request)?;
        let write = |rule: &Rule| {
            let value = Bytes::from_static(if rule.allows { ALLOWS.as_bytes() } else { b"" });
            Write { key: rule.pattern.to_string(), value: Some(value), expected: None }
        };
        write_records(self, TableId::DENY, rules.iter().map(write).collect(), caller).await?;
        Ok(changed(&rules))
    }
}

impl Handles<ops::DenyRm, Caller> for Context {
    async fn handle(&self, request: DenyRequest, caller: Caller) -> Result<DenyChanged, Failure> {
        let given = parse(&request)?;
        let find = |records: Records<'_>| {
            let text = |rule: &Rule| {
                let stored = records.get(TableId::DENY, &rule.pattern.to_string());
                // Removing an exception must never remove a rule that denies.
                stored
                    .filter(|it| !rule.allows || !it.value.is_empty())
                    .map(text_of)
                    .ok_or_else(|| rule.to_string())
            };
            given.iter().map(text).collect::<Result<Vec<String>, String>>()
        };
        let rules = read_records(self, find).await?.map_err(|key| {
            failure(Code::NotFound, format!("the denylist has no rule {key}"))
                .hint("nothing was removed; `deny.ls` shows the rules")
        })?;
        let writes = given.iter().map(|rule| Write {
            key: rule.pattern.to_string(),
            value: None,
            expected: None,
        });
        write_records(self, TableId::DENY, writes.collect(), caller).await?;
        Ok(DenyChanged { rules })
    }
}

impl Handles<ops::DenyLs, Caller> for Context {
    async fn handle(&self, request: KeyPageRequest, _: Caller) -> Result<DenyPage, Failure> {
        let (page, next) = page_of(self, TableId::DENY, &request.after).await?;
        let rule = |record: &Record| DenyRule { rule: text_of(record), order: record.revision };
        Ok(DenyPage { items: page.iter().map(rule).collect(), next })
    }
}
