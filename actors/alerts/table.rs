//! The operations on alerts. Listings read this node's own copy of the table, so they need no quorum.

use std::collections::BTreeMap;
use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::alert::rules::{self, Finding};
use ipfs_kit_core::alert::table::{AlertTable, COMMENT_BYTES_MAX, SILENCES_MAX};
use ipfs_kit_core::alert::vitals::{COMPONENT_BYTES_MAX, GC_ERROR_BYTES_MAX, Vitals};
use ipfs_kit_core::alert::{Alert, AlertKey, AlertKind, Silence};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, AlertHistory, AlertList, Handles, Nothing, SilenceRequest};
use ipfs_kit_core::records::TableId;
use ipfs_kit_handlers::members::find_member;
use ipfs_kit_handlers::records::write_records;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::Instant;

use crate::Alerts;

/// The longest silence, in milliseconds.
const SILENCE_MS_MAX: u64 = 90 * 24 * 3_600_000;

/// Fails unless the cluster has alerts and events.
pub(crate) fn check_version(cluster: &Cluster) -> Result<(), Failure> {
    match cluster.view.read(|view| (view.index(), view.level().has(Feature::Alerts))) {
        (_, true) => Ok(()),
        (0, false) => {
            let message = "this node has not received the cluster's state since it started";
            Err(failure(Code::NotReady, message.into()).hint("try again in a moment"))
        }
        (_, false) => {
            Err(failure(Code::Conflict, "not all members support alerts and events yet".into())
                .hint("upgrade them; `cluster.programs` shows their versions"))
        }
    }
}

/// The newest table that this node has. It is decoded only when it has changed.
pub(crate) fn alert_table(service: &Alerts) -> Result<Arc<AlertTable>, Failure> {
    service.ctx.known_accounts(|accounts| {
        let revision = accounts.0.head(TableId::ALERTS).revision;
        let cached = service.table.read(Clone::clone);
        if let Some((_, table)) = cached.filter(|(of, _)| *of == revision) {
            return Ok(table);
        }
        let table = Arc::new(AlertTable::read(accounts.0).map_err(|error| {
            failure(Code::Corrupt, format!("an alert cannot be decoded: {error}"))
        })?);
        service.table.write(|cached| *cached = Some((revision, Arc::clone(&table))));
        Ok(table)
    })
}

/// The alert that this node raises by itself while it has no contact with a leader.
pub(crate) fn lost_quorum(ctx: &Context, cluster: &Cluster) -> Option<Alert> {
    let why = cluster.outlook.check_quorum().err()?;
    Some(Alert::quorum_lost(cluster.node, &why, ctx.clock.wall_ms()))
}

/// The active alerts, without asking any other member.
pub fn alert_list(service: &Alerts) -> Result<AlertList, Failure> {
    let cluster = &service.ctx.cluster;
    let lost = lost_quorum(&service.ctx, cluster);
    if lost.is_none() {
        check_version(cluster)?;
    }
    let (table, now_ms) = (alert_table(service)?, service.ctx.now_committed_ms());
    let all = lost.into_iter().chain(table.active.values().cloned());
    let mut items: Vec<Alert> = all.map(|alert| table.marked(alert, now_ms)).collect();
    items.sort_by_key(|alert| alert.severity);
    let silences = table.current_silences(now_ms).cloned().collect();
    Ok(AlertList { items, silences })
}

/// What is wrong with disks, garbage collection, follows and names. What this node can see by itself needs no alert, and so
/// no cluster.
pub fn background_warnings(service: &Alerts) -> Vec<String> {
    let gc = service.ctx.blocks.gc_failure().and_then(|error| rules::gc("this node", &error));
    let follows = service.ctx.known_accounts(|accounts| rules::follows(accounts.0));
    let disk =
        service.ctx.blocks.dir_failure().and_then(|error| rules::failed_disk("this node", &error));
    let own = disk.into_iter().chain(gc).chain(follows).filter_map(|finding| match finding {
        Finding::Holds { cause, hint } => Some((cause, hint)),
        Finding::Unknown => None,
    });
    let node = Some(service.ctx.cluster.node);
    let alerts = alert_list(service).into_iter().flat_map(|list| list.items).filter(|it| {
        it.kind == AlertKind::NameExpiring
            || (matches!(it.kind, AlertKind::GcFailing | AlertKind::DiskFailed) && it.node != node)
    });
    let all = own.chain(alerts.map(|alert| (alert.cause, alert.hint)));
    all.map(|(cause, hint)| format!("{cause}; {hint}")).collect()
}

/// For metrics: the active alerts of each kind that are not silenced; empty if they are unknown.
pub fn alert_counts(service: &Alerts) -> BTreeMap<String, u64> {
    let Ok(list) = alert_list(service) else { return BTreeMap::new() };
    let count = |kind| list.items.iter().filter(|it| it.kind == kind && !it.silenced).count();
    AlertKind::ALL.into_iter().map(|kind| (kind.to_string(), count(kind) as u64)).collect()
}

/// What a request is about, if it is within the limits.
fn silence_key(ctx: &Context, request: &SilenceRequest) -> Result<AlertKey, Failure> {
    let usage = |message: String| Err(failure(Code::Usage, message));
    let kind = request.kind;
    if !ctx.view().read(|view| kind.exists_at(view.level())) {
        return Err(failure(Code::Conflict, format!("not all members support {kind} yet"))
            .hint("upgrade them; `cluster.programs` shows their versions"));
    }
    if request.for_ms > SILENCE_MS_MAX {
        return usage("a silence lasts at most 90 days".into());
    }
    if request.comment.len() > COMMENT_BYTES_MAX {
        return usage(format!("a comment has at most {COMMENT_BYTES_MAX} bytes"));
    }
    match &request.node {
        None => Ok(AlertKey { kind, node: None }),
        Some(_) if !kind.concerns_members() => {
            usage(format!("{kind} is about the whole cluster; omit the member"))
        }
        Some(text) => Ok(AlertKey { kind, node: Some(find_member(ctx, text)?) }),
    }
}

impl Handles<ops::AlertsLs, Caller> for Alerts {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<AlertList, Failure> {
        alert_list(self)
    }
}

impl Handles<ops::AlertsHistory, Caller> for Alerts {
    async fn handle(&self, _: Nothing, _: Caller) -> Result<AlertHistory, Failure> {
        check_version(&self.ctx.cluster)?;
        let table = alert_table(self)?;
        Ok(AlertHistory { items: table.cleared.values().rev().cloned().collect() })
    }
}

impl Handles<ops::AlertsSilence, Caller> for Alerts {
    async fn handle(&self, request: SilenceRequest, caller: Caller) -> Result<AlertList, Failure> {
        check_version(&self.ctx.cluster)?;
        let key = silence_key(&self.ctx, &request)?;
        let _exclusive = self.silencing.lock().await;
        let (table, now_ms) = (alert_table(self)?, self.ctx.now_committed_ms());
        let exists = table.current_silences(now_ms).any(|silence| silence.key() == key);
        let count = table.current_silences(now_ms).count();
        let writes = match request.for_ms {
            0 if exists => vec![AlertTable::end_silence(key)],
            0 => {
                let missing = failure(Code::NotFound, format!("there is no silence for {key}"));
                return Err(missing.hint("`alerts.ls` shows the silences"));
            }
            _ if !exists && count >= SILENCES_MAX => {
                let message = format!("there are {SILENCES_MAX} silences already");
                return Err(failure(Code::Conflict, message)
                    .hint("end some, or silence a kind for all members"));
            }
            for_ms => {
                let (until_ms, comment) = (now_ms.saturating_add(for_ms), request.comment);
                let silence = Silence { kind: key.kind, node: key.node, until_ms, comment };
                table.set_silence(&silence, now_ms)
            }
        };
        write_records(&self.ctx, TableId::ALERTS, writes, caller).await?;
        alert_list(self)
    }
}

impl Handles<ops::AlertsReport, Caller> for Alerts {
    async fn handle(&self, vitals: Vitals, caller: Caller) -> Result<Nothing, Failure> {
        if vitals.component.as_ref().is_some_and(|path| path.len() > COMPONENT_BYTES_MAX) {
            let message = format!("a component's path has at most {COMPONENT_BYTES_MAX} bytes");
            return Err(failure(Code::Usage, message));
        }
        if vitals
            .gc_error
            .iter()
            .chain(&vitals.disk_error)
            .any(|error| error.len() > GC_ERROR_BYTES_MAX)
        {
            return Err(failure(
                Code::Usage,
                format!("gc_error and disk_error have at most {GC_ERROR_BYTES_MAX} bytes"),
            ));
        }
        // A member reports only on itself.
        let (node, _) = self.ctx.standing(caller)?;
        self.reports.write(|reports| reports.insert(node, (Instant::now(), vitals)));
        Ok(Nothing {})
    }
}
