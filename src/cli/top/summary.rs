//! The overview as text: notices, the main numbers, and the values of the charts.

use ipfs_kit_core::alert::{Alert, Severity};
use ipfs_kit_core::ops::{
    HealthLevel, Overview, OverviewPoint, RebalanceOverview, TransferOverview,
};
use ipfs_kit_core::overview::{HISTORY_MS, POINT_MS};
use ipfs_kit_core::quantity::display_size;

use super::listing::Tone;
use crate::hint::with_commands;
use crate::output::display_millis;
use crate::rebalance::waiting;

/// Most alerts that are shown one by one, so that the lists keep some of the screen.
const ALERTS_SHOWN_MAX: usize = 3;

/// The lines at the top of every page: the sentence of health, and the alerts that it does not repeat.
pub(super) fn notices(overview: &Overview) -> Vec<(String, Tone)> {
    let health = &overview.health;
    let tone = match health.level {
        HealthLevel::Healthy => Tone::Normal,
        HealthLevel::Degraded | HealthLevel::Unknown => Tone::Warning,
        HealthLevel::Critical => Tone::Bad,
    };
    let level = health.level.to_string().to_uppercase();
    let mut notices = vec![(format!("{level}: {}.", health.summary), tone)];
    let remedy = health.remedy.as_deref().map(with_commands);
    notices.extend(remedy.map(|remedy| (format!("Next step: {remedy}"), Tone::Normal)));
    let active = overview.alerts.iter().flatten();
    let others: Vec<&Alert> =
        active.filter(|it| !health.summary.contains(it.cause.as_str())).collect();
    notices.extend(alerts(&others));
    notices
}

fn alerts(all: &[&Alert]) -> Vec<(String, Tone)> {
    let (mut notices, mut silenced) = (Vec::new(), 0);
    for alert in all {
        if alert.silenced {
            silenced += 1;
        } else if notices.len() < ALERTS_SHOWN_MAX {
            let tone = if alert.severity == Severity::Critical { Tone::Bad } else { Tone::Warning };
            notices.push((format!("Alert {}", alert.summary()), tone));
        }
    }
    let more = (all.len() - notices.len()) as u64 - silenced;
    let rest = counts(&[(more, "more"), (silenced, "silenced")]);
    notices
        .extend(rest.map(|rest| (format!("Alerts: {rest}; see ipfs-kit alerts ls"), Tone::Normal)));
    notices
}

pub(super) fn fields(overview: &Overview) -> Vec<(&'static str, String)> {
    let known = |text: Option<String>| text.unwrap_or_else(|| "unknown".into());
    let mut fields = Vec::new();
    fields.extend(leader(overview).map(|leader| ("Leader", leader)));
    fields.push(("Pins", known(pins(overview))));
    fields.push(("Space", known(space(overview))));
    let transfers = overview.transfers.as_ref();
    fields.push(("Transfers", known(transfers.map(progress))));
    fields.extend(transfers.and_then(repairs).map(|repairs| ("Repairs", repairs)));
    fields.extend(transfers.and_then(|it| it.rebalance).map(|run| ("Rebalance", rebalance(run))));
    if overview.quorum.is_some() && overview.alerts.is_none() {
        fields.push(("Alerts", known(None)));
    }
    fields
}

/// Those of the counts that are not 0, each with its words; `None` if all are.
fn counts(all: &[(u64, &str)]) -> Option<String> {
    let some = all.iter().filter(|(count, _)| *count > 0);
    let texts: Vec<String> = some.map(|(count, words)| format!("{count} {words}")).collect();
    (!texts.is_empty()).then(|| texts.join(", "))
}

fn leader(overview: &Overview) -> Option<String> {
    let quorum = overview.quorum?;
    let leader = match quorum.leader {
        Some(node) => format!("{node} in term {}", quorum.term),
        None => "none".to_owned(),
    };
    let (up, voters, needed) = (quorum.voters_up, quorum.voters, quorum.needed);
    Some(format!("{leader}; {up} of {voters} masters up, {needed} needed"))
}

fn pins(overview: &Overview) -> Option<String> {
    let pins = overview.pins?;
    let all = pins.by_status;
    let by_status = counts(&[
        (all.pinned.saturating_sub(pins.archived), "pinned"),
        (pins.archived, "archived"),
        (all.partial, "partial"),
        (all.pinning, "pinning"),
        (all.surplus, "surplus"),
        (all.failed, "failed"),
    ]);
    let at_risk = counts(&[
        (pins.unavailable, "unavailable"),
        (pins.under_replicated, "under-replicated"),
        (pins.unavailable_files.count, "unavailable file namespaces"),
        (pins.under_replicated_files.count, "under-replicated file namespaces"),
    ]);
    let by_status = by_status.map(|text| format!(" ({text})")).unwrap_or_default();
    let at_risk = at_risk.map(|text| format!("; {text}")).unwrap_or_default();
    Some(format!("{}{by_status}{at_risk}", all.total()))
}

fn space(overview: &Overview) -> Option<String> {
    let space = overview.space?;
    let at_least = if space.replicas_without_size > 0 { "at least " } else { "" };
    let promised =
        space.promised_bytes.map(|bytes| format!("{at_least}{} promised, ", display_size(bytes)));
    let (used, free) = (display_size(space.used_bytes), display_size(space.free_bytes));
    Some(format!("{used} used, {}{free} free", promised.unwrap_or_default()))
}

fn rate(bytes_per_s: u64) -> String {
    format!("{}/s", display_size(bytes_per_s))
}

fn progress(transfers: &TransferOverview) -> String {
    let rate = rate(transfers.bytes_per_s);
    if transfers.replicas == 0 && transfers.repairs_queued == 0 {
        return format!("nothing to fetch; storing {rate}");
    }
    let bytes = Some(transfers.bytes_left).filter(|bytes| *bytes > 0);
    let bytes = bytes.map(|bytes| format!(" ({})", display_size(bytes))).unwrap_or_default();
    let left = match transfers.time_left_ms {
        Some(left_ms) => format!("about {} left", display_millis(left_ms)),
        None => "time left unknown".to_owned(),
    };
    let replicas = if transfers.replicas == 1 { "replica" } else { "replicas" };
    format!("{} {replicas}{bytes} at {rate}, {left}", transfers.replicas)
}

fn repairs(transfers: &TransferOverview) -> Option<String> {
    counts(&[
        (transfers.repairing, "active"),
        (transfers.repairs_queued, "queued"),
        (transfers.draining, "on draining members"),
    ])
}

fn rebalance(run: RebalanceOverview) -> String {
    let mut parts = vec![format!("{} moved", display_size(run.moved_bytes))];
    parts.extend(run.remaining_bytes.map(|bytes| format!("{} left", display_size(bytes))));
    parts.extend(run.remaining_ms.map(|ms| format!("about {}", display_millis(ms))));
    parts.extend(run.waiting.map(|wait| waiting(wait).to_owned()));
    parts.join(", ")
}

/// One series of the history.
pub(super) struct Chart {
    name: &'static str,
    value: fn(&OverviewPoint) -> Option<u64>,
    show: fn(u64) -> String,
}

pub(super) const CHARTS: [Chart; 4] = [
    Chart { name: "Rate", value: |point| point.bytes_per_s, show: rate },
    Chart { name: "Used", value: |point| point.used_bytes, show: display_size },
    Chart {
        name: "Pins at risk",
        value: |point| point.pins_at_risk,
        show: |count| count.to_string(),
    },
    Chart {
        name: "Members up",
        value: |point| Some(point.members_up),
        show: |count| count.to_string(),
    },
];

impl Chart {
    /// Its name and its latest value.
    pub(super) fn title(&self, overview: &Overview) -> String {
        let latest = overview.history.last().and_then(self.value);
        format!("{} {}", self.name, latest.map_or_else(|| "-".to_owned(), self.show))
    }

    /// The last hour in `width` columns or, if there are more, one for each point. A column has the highest of its
    /// values, and `None` if nothing was recorded.
    pub(super) fn columns(&self, overview: &Overview, width: u16) -> Vec<Option<u64>> {
        let width = u64::from(width).min(HISTORY_MS / POINT_MS);
        let mut columns = vec![None; width as usize];
        for point in &overview.history {
            let age_ms = overview.at_ms.saturating_sub(point.at_ms);
            let from_right = (age_ms.saturating_mul(width) / HISTORY_MS) as usize;
            if let Some(column) = columns.iter_mut().nth_back(from_right) {
                *column = (self.value)(point).max(*column);
            }
        }
        columns
    }
}
