//! The sentence of health: the most serious problem, its cause and its remedy.

use super::Facts;
use crate::alert::rules::RECOVER_FILES;
use crate::alert::{Alert, AlertKind};
use crate::hint::Step;
use crate::member::{RaftStanding, Role};
use crate::ops::HealthLevel::{self, Critical, Degraded, Healthy, Unknown};
use crate::ops::{MemberOverview, MemberState, OverviewHealth};

/// Most members that a sentence names.
const NAMED_MAX: usize = 3;
/// A member with less of its space free is nearly full.
const FREE_PERCENT_MIN: u128 = 5;

const RESTART: &str = "start the members that are down; `node.ls` lists them";

pub(super) fn judge(facts: &Facts) -> OverviewHealth {
    let checks: [fn(&Facts) -> Option<OverviewHealth>; 6] =
        [contact, content, repair, members, space, background];
    let problem = checks.iter().find_map(|check| check(facts));
    problem.unwrap_or_else(|| {
        let summary = match facts.contact {
            Some(_) => "All masters and workers are up, and no pin is at risk",
            None => "This standalone node is up, and no pin is known to be incomplete",
        };
        OverviewHealth { level: Healthy, summary: summary.into(), remedy: None }
    })
}

/// The problem of the first alert that is not silenced, and whose condition [`judge`] does not check.
pub(super) fn of_alerts(alerts: &[Alert]) -> Option<OverviewHealth> {
    // The facts about these are newer than their alerts, and count only the caller's pins.
    let judged = [
        AlertKind::QuorumLost,
        AlertKind::QuorumAtRisk,
        AlertKind::PinsUnavailable,
        AlertKind::FilesUnavailable,
        AlertKind::PinsUnderReplicated,
        AlertKind::RepairPaused,
        AlertKind::MemberLost,
    ];
    let alert = alerts.iter().find(|alert| !alert.silenced && !judged.contains(&alert.kind))?;
    problem(Degraded, format!("The alert {} is active: {}", alert.kind, alert.cause), &alert.hint)
}

fn problem(level: HealthLevel, summary: String, remedy: &str) -> Option<OverviewHealth> {
    Some(OverviewHealth { level, summary, remedy: Some(remedy.into()) })
}

fn contact(facts: &Facts) -> Option<OverviewHealth> {
    let contact = facts.contact.as_ref()?;
    if let Some(why) = &contact.no_quorum {
        let summary = format!("The cluster can't accept changes: {why}");
        let remedy = format!("start the masters that are down, or {}", Step::CheckWays);
        return problem(Critical, summary, &remedy);
    }
    if facts.is_behind {
        let summary = match facts.pins {
            Some(_) => "The state may be out of date: this master is not in step with a leader",
            None => "The state is unknown: no master has provided it",
        };
        let remedy = format!(
            "if this lasts, {}, and their versions with `cluster.programs`",
            Step::CheckWays
        );
        return problem(Unknown, summary.into(), &remedy);
    }
    None
}

fn content(facts: &Facts) -> Option<OverviewHealth> {
    if facts.disk_trouble {
        let summary = "New content can't be stored: block writes to the disk are failing";
        return problem(Critical, summary.into(), "check the disk; `status` shows the error");
    }
    let unavailable = facts.pins?.unavailable;
    if let Some(files) = facts.pins?.unavailable_files.named() {
        let cause = down(facts).unwrap_or_else(|| "no node has a complete replica".into());
        let pins =
            (unavailable > 0).then(|| format!("; {} unavailable too", counted(unavailable, "pin")));
        let summary =
            format!("The {files} are unavailable because {cause}{}", pins.unwrap_or_default());
        return problem(Critical, summary, RECOVER_FILES);
    }
    if facts.contact.is_none() {
        let summary = match (unavailable, facts.damaged_blocks) {
            (0, 0) => return None,
            (0, blocks) => format!("Pins may be incomplete: {} corrupt", counted(blocks, "block")),
            (pins, _) => format!("{} incomplete: blocks are missing", counted(pins, "pin")),
        };
        return problem(Critical, summary, "add the files again; `store.gc` lists incomplete pins");
    }
    if unavailable == 0 {
        return None;
    }
    let pins = counted(unavailable, "pin");
    match down(facts) {
        Some(cause) => problem(Critical, format!("{pins} unavailable because {cause}"), RESTART),
        None => problem(
            Critical,
            format!("{pins} unavailable: there is no complete replica or intact archive"),
            "`pin.ls` shows them; add their content again, or retry with `pin.recover`",
        ),
    }
}

fn repair(facts: &Facts) -> Option<OverviewHealth> {
    if facts.repair_paused {
        let summary = "Repair is paused because many holders disappeared at once";
        let remedy = "start them again, or remove them permanently with `node.rm`";
        return problem(Degraded, summary.into(), remedy);
    }
    let pins = match facts.pins?.under_replicated {
        0 => format!("The {} are", facts.pins?.under_replicated_files.named()?),
        count => counted(count, "pin"),
    };
    match down(facts) {
        Some(cause) => {
            problem(Degraded, format!("{pins} under-replicated because {cause}"), RESTART)
        }
        None => problem(
            Degraded,
            format!("{pins} under-replicated: too few members hold or are fetching a replica"),
            "add workers or free space; `pin.status` shows a pin's replicas",
        ),
    }
}

fn members(facts: &Facts) -> Option<OverviewHealth> {
    let quorum = facts.quorum()?;
    let Some(cause) = down(facts) else {
        let summary = "Changes are delayed: the masters are electing a leader".to_owned();
        let remedy = format!("if this lasts, {}", Step::CheckWays);
        return problem(Degraded, summary, &remedy).filter(|_| quorum.leader.is_none());
    };
    if quorum.voters_up < quorum.voters && quorum.voters_up <= quorum.needed {
        let cause = down_of(facts, |row| row.raft == RaftStanding::Voter).unwrap_or(cause);
        let summary = format!("The quorum can't survive another failure because {cause}");
        return problem(Degraded, summary, RESTART);
    }
    let remedy = "start them again, or remove them permanently with `node.rm`";
    let is_repairing = facts.repairing + facts.repairs_queued > 0;
    let repair = if is_repairing { ", and repair is in progress" } else { "" };
    problem(Degraded, format!("Members are down: {cause}{repair}"), remedy)
}

fn space(facts: &Facts) -> Option<OverviewHealth> {
    let is_full = |row: &&MemberOverview| {
        row.space.is_some_and(|space| {
            let (used, free) = (u128::from(space.used_bytes), u128::from(space.free_bytes));
            free * 100 < (used + free) * FREE_PERCENT_MIN
        })
    };
    let stores = facts.members.iter().filter(|it| it.is_storage).map(|it| &it.row);
    let full = named(stores.filter(is_full))?;
    let remedy = "free disk space, raise storage.max, remove pins, or add workers";
    problem(Degraded, format!("Free space is low: {full} nearly full"), remedy)
}

fn background(facts: &Facts) -> Option<OverviewHealth> {
    let summary = format!("Background work is failing: {}", facts.background_warning.as_ref()?);
    problem(Degraded, summary, "the node's log has the details")
}

/// Which masters and workers are down. Leechers hold nothing, and come and go.
fn down(facts: &Facts) -> Option<String> {
    down_of(facts, |row| row.role != Role::Leecher)
}

fn down_of(facts: &Facts, counts: fn(&MemberOverview) -> bool) -> Option<String> {
    let those = |state: MemberState| {
        let rows = facts.members.iter().map(|it| &it.row);
        let names = named(rows.filter(|row| row.state == state && counts(row)))?;
        Some(format!("{names} {state}"))
    };
    match (those(MemberState::Lost), those(MemberState::Away)) {
        (Some(lost), Some(away)) => Some(format!("{lost} and {away}")),
        (lost, away) => lost.or(away),
    }
}

/// "w1 is", or "w1, w2, w3 and 2 more are"; `None` if there is no member.
fn named<'a>(mut rows: impl Iterator<Item = &'a MemberOverview>) -> Option<String> {
    let names: Vec<&str> = rows.by_ref().take(NAMED_MAX).map(|row| row.name.as_str()).collect();
    let list = names.join(", ");
    match (names.len(), rows.count()) {
        (0, _) => None,
        (1, _) => Some(format!("{list} is")),
        (_, 0) => Some(format!("{list} are")),
        (_, more) => Some(format!("{list} and {more} more are")),
    }
}

/// "1 pin is", or "2 pins are".
fn counted(count: u64, noun: &str) -> String {
    if count == 1 { format!("1 {noun} is") } else { format!("{count} {noun}s are") }
}
