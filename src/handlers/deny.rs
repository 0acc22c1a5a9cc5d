//! The denylist: changing it, listing it, and keeping it ready for matching.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_content::deny::{Denylist, Rule, RuleError};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, Declared, DenyChanged, DenyImportRequest, DenyPage, DenyRequest, DenyRule,
    DenyStageRequest, DenyUpload, Handles, KeyPageRequest, Nothing,
};
use ipfs_kit_core::records::deny::{self, DenyOp, StoredRule};
use ipfs_kit_core::records::{Records, TableId, Write};
use ipfs_kit_core::state::ClusterState;

use crate::denylist::{Built, Stored, build};
use crate::joining::{commit_former, pause_handover};
use crate::records::{PAGE_BYTES_MAX, commit_tables, read_records, write_records};
use crate::refusals::stopping;
use crate::{Caller, Context, failure};

const IMPORT_AGAIN: &str = "nothing was added; import the list again";
const NOT_REMOVED: &str =
    "nothing was removed; `deny.ls` shows the rules, and which of them are local";

fn parse(request: &DenyRequest) -> Result<Vec<Rule>, Failure> {
    if !(1..=limits::DENY_RULES_MAX).contains(&request.rules.len()) {
        let message = format!("a request takes 1 to {} rules", limits::DENY_RULES_MAX);
        return Err(failure(Code::Usage, message).hint("send them in several requests"));
    }
    parse_rules(&request.rules)
}

fn parse_rules(rules: &[String]) -> Result<Vec<Rule>, Failure> {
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
    rules.iter().map(rule).collect()
}

fn changed(rules: &[Rule]) -> DenyChanged {
    DenyChanged { rules: rules.iter().map(Rule::to_string).collect() }
}

/// See [`ipfs_kit_actors::api::Reader::denylist`].
pub fn denylist(ctx: &Context) -> Result<Arc<Denylist>, Failure> {
    let revision =
        |it: Records<'_>| it.head(TableId::DENY).revision + it.head(TableId::DENY_HASHES).revision;
    let view = ctx.view();
    // Revisions of different epochs are not comparable, but a node restarts when its epoch changes.
    let of_cluster = view.read(|it| (it.index() > 0).then(|| revision(it.records())));
    let built = ctx.denylist.read(Clone::clone);
    let Some(of_cluster) = of_cluster else {
        // A view that is being replaced has no index, and the rules that it had are still the best known.
        return built.map(|built| built.list).ok_or_else(|| {
            failure(Code::NotReady, "this node has not received the cluster's denylist yet".into())
                .hint("try again in a moment")
        });
    };
    let revisions = (of_cluster, ctx.former_state(|it| revision(it.records())).unwrap_or(0));
    if let Some(built) = built.filter(|built| built.revisions == revisions) {
        return Ok(built.list);
    }
    // The cluster's rules override those that this node had before it joined.
    let sources = || {
        ctx.former_state(|it| Stored::read(it.records()))
            .into_iter()
            .chain([view.read(|it| Stored::read(it.records()))])
    };
    Ok(ctx.denylist.write(|built| {
        built.take_if(|built| built.revisions != revisions);
        Arc::clone(&built.get_or_insert_with(|| Built { revisions, list: build(sources()) }).list)
    }))
}

/// Refuses to pin a root that is on the denylist.
pub fn check_not_denied(ctx: &Context, cid: &Cid) -> Result<(), Failure> {
    // A new leader has its state before its view, and must not refuse pins meanwhile for a list that is empty.
    // Other roles have only a view.
    let is_empty = ctx.consensus().state.read(|it| deny::is_empty(it.records()))
        && ctx.view().read(|it| deny::is_empty(it.records()))
        && ctx.former_state(|it| deny::is_empty(it.records())).unwrap_or(true);
    if !is_empty && denylist(ctx)?.denies(&cid.to_cid()) {
        return Err(failure(Code::Denied, format!("{cid} is on the denylist"))
            .hint("`deny.ls` shows the rules, and `deny.rm` removes one"));
    }
    Ok(())
}

impl Handles<ops::DenyAdd, Caller> for Context {
    async fn handle(&self, request: DenyRequest, caller: Caller) -> Result<DenyChanged, Failure> {
        let rules = parse(&request)?;
        let write = |rule: &Rule| deny::add(rule.pattern.to_string(), rule.allows);
        write_records(self, TableId::DENY, rules.iter().map(write).collect(), caller).await?;
        Ok(changed(&rules))
    }
}

fn patterns(rules: &[Rule]) -> Vec<String> {
    rules.iter().map(|rule| rule.pattern.to_string()).collect()
}

/// The stored rules that removing `given` would remove; fails if one is missing.
fn find_all(records: Records<'_>, given: &[Rule]) -> Result<DenyChanged, Failure> {
    let text = |(rule, stored): (&Rule, Option<StoredRule>)| {
        // Removing an exception must never remove a rule that denies.
        stored.filter(|it| !rule.allows || it.allows).map(|it| it.text()).ok_or_else(|| {
            failure(Code::NotFound, format!("the denylist has no rule {rule}")).hint(NOT_REMOVED)
        })
    };
    let found = deny::find(records, &patterns(given));
    Ok(DenyChanged { rules: given.iter().zip(found).map(text).collect::<Result<_, _>>()? })
}

impl Handles<ops::DenyRm, Caller> for Context {
    async fn handle(&self, request: DenyRequest, caller: Caller) -> Result<DenyChanged, Failure> {
        let given = parse(&request)?;
        let find = |it: Records<'_>| {
            find_all(it, &given).map(|found| (found, it.head(TableId::DENY_HASHES).revision > 0))
        };
        let ((removed, has_pages), patterns) = (read_records(self, find).await??, patterns(&given));
        if has_pages || self.level().has(Feature::TableBudgets) {
            commit_tables(self, Op::Deny(DenyOp::Remove(patterns)), caller).await?;
        } else {
            let writes = patterns.into_iter().map(|key| Write { key, value: None, expected: None });
            write_records(self, TableId::DENY, writes.collect(), caller).await?;
        }
        Ok(removed)
    }
}

impl Handles<ops::DenyLocalRm, Caller> for Context {
    async fn handle(&self, request: DenyRequest, _: Caller) -> Result<DenyChanged, Failure> {
        let given = parse(&request)?;
        let _paused = pause_handover(self).await?;
        let removed =
            self.former_state(|it| find_all(it.records(), &given)).ok_or_else(|| {
                failure(Code::NotFound, "this node has no local rules".into()).hint(NOT_REMOVED)
            })??;
        commit_former(self, vec![Op::Deny(DenyOp::Remove(patterns(&given)))]).await?;
        tracing::info!(rules = ?removed.rules, "local denylist rules were removed");
        Ok(removed)
    }
}

fn page(records: Records<'_>, after: &str) -> DenyPage {
    let (rules, mut bytes) = (deny::list(records, after, limits::PAGE_MAX + 1), 0);
    let page = rules.iter().take(limits::PAGE_MAX).take_while(|rule| {
        bytes += rule.pattern.len();
        bytes <= PAGE_BYTES_MAX
    });
    let items: Vec<_> =
        page.map(|rule| DenyRule { rule: rule.text(), order: rule.order }).collect();
    let last = rules[..items.len()].last().filter(|_| items.len() < rules.len());
    DenyPage { items, next: last.map(|rule| rule.pattern.clone()) }
}

impl Handles<ops::DenyLs, Caller> for Context {
    async fn handle(&self, request: KeyPageRequest, _: Caller) -> Result<DenyPage, Failure> {
        read_records(self, |it| page(it, &request.after)).await
    }
}

impl Handles<ops::DenyLocalLs, Caller> for Context {
    async fn handle(&self, request: KeyPageRequest, _: Caller) -> Result<DenyPage, Failure> {
        let page = self.former_state(|it| page(it.records(), &request.after));
        Ok(page.unwrap_or(DenyPage { items: Vec::new(), next: None }))
    }
}

impl Handles<ops::DenyStage, Caller> for Context {
    async fn handle(
        &self,
        request: DenyStageRequest,
        caller: Caller,
    ) -> Result<DenyUpload, Failure> {
        ops::DenyStage::INFO.check_version(self.consensus().state.read(ClusterState::level))?;
        if request.rules.iter().map(String::len).sum::<usize>() > limits::DENY_PART_BYTES_MAX {
            return Err(failure(Code::TooLarge, "a part has at most 256 KiB of rules".into())
                .hint("send smaller parts"));
        }
        let DenyUpload { id, parts } = match request.upload {
            Some(upload) if !is_staged(self, &upload.id).await? => {
                return Err(failure(Code::NotFound, "the import is unknown or has expired".into())
                    .hint(IMPORT_AGAIN));
            }
            Some(upload) => upload,
            None => {
                let mut random = [0; 8];
                self.entropy.fill(&mut random);
                DenyUpload {
                    id: deny::import_id(self.now_committed_ms(), u64::from_le_bytes(random)),
                    parts: 0,
                }
            }
        };
        let upload = DenyUpload { id: id.clone(), parts: parts.saturating_add(1) };
        let pack = move || {
            parse_rules(&request.rules).map(|rules| {
                deny::stage(&id, parts, rules.iter().map(|it| (it.pattern.to_string(), it.allows)))
            })
        };
        let write = work(&*self.executor, WorkLane::Bulk, pack).await.map_err(|_| stopping())??;
        // A repeated first part has another id, so it must not be deduplicated.
        let staged = write_records(self, TableId::DENY_STAGED, vec![write], caller.anew()).await;
        discard_if_too_large(self, &upload.id, staged).await?;
        Ok(upload)
    }
}

/// Only a refusal needs the round trip of a linearizable read, because the import checks its parts again.
async fn is_staged(ctx: &Context, id: &str) -> Result<bool, Failure> {
    let has_parts = |records: Records<'_>| !deny::discard(records, id).is_empty();
    Ok(ctx.consensus().state.read(|it| has_parts(it.records()))
        || read_records(ctx, has_parts).await?)
}

impl Handles<ops::DenyImport, Caller> for Context {
    async fn handle(
        &self,
        DenyImportRequest { id, parts, if_empty }: DenyImportRequest,
        caller: Caller,
    ) -> Result<Nothing, Failure> {
        ops::DenyImport::INFO.check_version(self.consensus().state.read(ClusterState::level))?;
        let op = match if_empty {
            true => DenyOp::ImportIfEmpty { id: id.clone(), parts },
            false => DenyOp::Import { id: id.clone(), parts },
        };
        let imported = commit_tables(self, Op::Deny(op), caller).await;
        if if_empty && imported.as_ref().is_err_and(|error| error.code == Code::Conflict) {
            discard(self, &id).await?;
            let hint = "nothing was added; `deny.ls` shows the rules";
            return imported.map(|()| Nothing {}).map_err(|error| error.hint(hint));
        }
        discard_if_too_large(self, &id, imported).await?;
        Ok(Nothing {})
    }
}

/// An import that cannot succeed would keep others out until it expires.
async fn discard(ctx: &Context, id: &str) -> Result<(), Failure> {
    let removals = read_records(ctx, |records| deny::discard(records, id)).await?;
    if removals.is_empty() {
        return Ok(());
    }
    write_records(ctx, TableId::DENY_STAGED, removals, ctx.local_caller()).await
}

async fn discard_if_too_large(
    ctx: &Context,
    id: &str,
    result: Result<(), Failure>,
) -> Result<(), Failure> {
    match result {
        Err(error) if error.code == Code::Usage => {
            discard(ctx, id).await?;
            Err(error.hint("nothing was added; import fewer rules or, if other imports were interrupted, wait 15 minutes"))
        }
        Err(error) if error.code == Code::Conflict => Err(error.hint(IMPORT_AGAIN)),
        other => other,
    }
}
