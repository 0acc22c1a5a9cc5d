//! The conditions that hold at one moment, as the leader sees them. The rules read counters and one row for each
//! member, name and follow.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::vitals::Vitals;
use super::{AlertKey, AlertKind};
use crate::cluster::time::Jump;
use crate::following::row::Follow;
use crate::id::NodeId;
use crate::level::Level;
use crate::member::{Liveness, Member, RaftStanding, Role};
use crate::ops::PinSummary;
use crate::quantity::{display_size, format_duration};
use crate::records::{Records, TableId};
use crate::replicas::replication::Status;
use crate::setting::config::{Config, Key};
use crate::table::Rows;

/// Less free space than one page of the disk takes no block.
const FREE_BYTES_MIN: u64 = 4_096;
/// A forecast counts only from this usage on, so that an import into empty storage raises nothing.
const FORECAST_FROM_PERCENT: u64 = 50;
/// The next step when mutable files are unavailable.
pub(crate) const RECOVER_FILES: &str = "start the members that held them; if they are lost, import their content again or run `files.reset`; `pin.adopt` takes over those of a removed leecher";
const SYNCHRONISE: &str = "synchronise the clocks of the machines, for example with NTP";

/// What the leader knows of a member that has sent a heartbeat recently.
#[derive(Clone, Debug, Default)]
pub struct Measured {
    /// Bytes that its block store uses.
    pub used_bytes: u64,
    /// Bytes that it can still store.
    pub free_bytes: u64,
    /// The median latency of its durable writes, in microseconds.
    pub sync_us: Option<u32>,
    /// How far its clock is ahead of the leader's, in milliseconds.
    pub clock_ahead_ms: i64,
    /// Its last report; the default if it has sent none recently.
    pub vitals: Vitals,
}

/// Everything that the rules read.
#[derive(Clone, Copy)]
pub struct Facts<'a> {
    /// The cluster version.
    pub level: Level,
    /// The thresholds.
    pub config: &'a Config,
    /// The committed members.
    pub members: &'a Rows<Member>,
    /// Members that are unresponsive, but not lost yet.
    pub away: &'a BTreeSet<NodeId>,
    /// The members that have sent a heartbeat recently.
    pub measured: &'a BTreeMap<NodeId, Measured>,
    /// All pins, by state.
    pub pins: PinSummary,
    /// The status of the repair planner; `None` while it is not running.
    pub planner: Option<Status>,
    /// An unconfirmed jump of the masters' clocks.
    pub jump: Option<Jump>,
    /// Webhooks whose last delivery failed.
    pub failing_webhooks: usize,
    /// The names of the remotes that need an operator, each with what is wrong.
    pub failing_remotes: &'a [(String, String)],
    /// See [`super::names::Renewals::overdue`].
    pub overdue_names: &'a [(u64, &'a str)],
    /// The replicated tables.
    pub records: Records<'a>,
}

/// What a rule says about a condition. One that is known not to hold has no finding.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Finding {
    /// It holds.
    Holds {
        /// What is wrong.
        cause: String,
        /// The next step.
        hint: String,
    },
    /// The leader cannot tell, so its alert is neither raised nor cleared.
    Unknown,
}

/// How fast members lose free space, in bytes per hour; a member is missing until it has been observed long enough.
pub type Growth = BTreeMap<NodeId, u64>;

fn holds(cause: String, hint: impl Into<String>) -> Option<Finding> {
    Some(Finding::Holds { cause, hint: hint.into() })
}

/// A duration in one unit, so that a cause does not change all the time.
fn rough(ms: u64) -> String {
    let units = [86_400_000, 3_600_000, 60_000];
    let unit_ms = units.into_iter().find(|unit_ms| ms >= 2 * unit_ms).unwrap_or(1_000);
    format_duration(Duration::from_millis(ms / unit_ms * unit_ms))
}

/// Applies every rule.
pub fn findings(facts: &Facts<'_>, growth: &Growth) -> BTreeMap<AlertKey, Finding> {
    let mut found = BTreeMap::new();
    let mut add = |kind: AlertKind, node, finding: Option<Finding>| {
        let finding = finding.filter(|_| kind.exists_at(facts.level));
        found.extend(finding.map(|finding| (AlertKey { kind, node }, finding)));
    };
    // An older cluster reports lost files with the kind that it has.
    let of_files = Some(AlertKind::FilesUnavailable).filter(|kind| kind.exists_at(facts.level));
    add(of_files.unwrap_or(AlertKind::PinsUnavailable), None, unavailable_files(&facts.pins));
    add(AlertKind::PinsUnavailable, None, unavailable(facts.pins.unavailable));
    add(AlertKind::PinsUnderReplicated, None, under_replicated(&facts.pins));
    add(AlertKind::RepairPaused, None, repair_paused(facts.planner));
    add(AlertKind::QuorumAtRisk, None, quorum(facts));
    let (config, (masters_ahead_ms, other_ahead_ms)) = (facts.config, middle_clocks(facts));
    let split = split_clocks(config, masters_ahead_ms.abs_diff(other_ahead_ms));
    // Choosing one half would move the alert to the wrong members whenever a master is down.
    let masters_ahead_ms = split.is_none().then_some(masters_ahead_ms);
    add(AlertKind::ClockSkew, None, facts.jump.and_then(jump).or(split));
    add(AlertKind::WebhookFailing, None, webhooks(facts.failing_webhooks));
    add(AlertKind::RemoteFailing, None, remotes(facts.failing_remotes));
    add(AlertKind::NameExpiring, None, names(facts.overdue_names));
    add(AlertKind::FollowFailing, None, follows(facts.records));
    // Leechers hold nothing, and come and go.
    for member in facts.members.values().filter(|member| member.spec.role != Role::Leecher) {
        let node = Some(member.id);
        add(AlertKind::MemberLost, node, lost(member));
        let measured = facts.measured.get(&member.id).filter(|_| !is_down(facts, member));
        let rule = |check: &dyn Fn(&Measured) -> Option<Finding>| {
            measured.map_or(Some(Finding::Unknown), check)
        };
        let growth = growth.get(&member.id).copied();
        add(AlertKind::DiskFilling, node, rule(&|it| disk(config, member, it, growth)));
        add(AlertKind::CorruptBlocks, node, rule(&|it| corrupt(facts, member, &it.vitals)));
        add(
            AlertKind::GcFailing,
            node,
            rule(&|it| gc(&member.label(), it.vitals.gc_error.as_ref()?)),
        );
        add(
            AlertKind::DiskFailed,
            node,
            rule(&|it| failed_disk(&member.label(), it.vitals.disk_error.as_ref()?)),
        );
        add(AlertKind::RestartLoop, node, rule(&|it| restarts(config, member, &it.vitals)));
        add(AlertKind::ClockSkew, node, rule(&|it| skew(config, member, it, masters_ahead_ms)));
        if member.raft != RaftStanding::None {
            add(AlertKind::SlowRaftDisk, node, rule(&|it| slow_disk(config, member, it)));
        }
    }
    found
}

fn is_down(facts: &Facts<'_>, member: &Member) -> bool {
    member.liveness == Liveness::Lost || facts.away.contains(&member.id)
}

fn pins(count: u64, what: &str, remedy: &str) -> Option<Finding> {
    let cause = match count {
        0 => return None,
        1 => format!("1 pin has {what}"),
        count => format!("{count} pins have {what}"),
    };
    let listings = "`pin.ls status=pinning` and `pin.ls status=failed` list the pins";
    holds(cause, format!("{remedy}; {listings}"))
}

fn unavailable(count: u64) -> Option<Finding> {
    let remedy = "start the members that are down, or add the content again";
    pins(count, "no replica on a member that is up, and no intact archive", remedy)
}

fn unavailable_files(all: &PinSummary) -> Option<Finding> {
    let files = all.unavailable_files.named()?;
    holds(format!("the {files} have no replica on a member that is up"), RECOVER_FILES)
}

fn under_replicated(all: &PinSummary) -> Option<Finding> {
    let what = "fewer replicas than the minimum, and no transfer will make up for it";
    let remedy = "start or add a worker that has free space";
    pins(all.under_replicated, what, remedy).or_else(|| {
        holds(format!("the {} have {what}", all.under_replicated_files.named()?), remedy)
    })
}

fn others(count: usize) -> String {
    if count == 0 { String::new() } else { format!("; others like it: {count}") }
}

fn names(overdue: &[(u64, &str)]) -> Option<Finding> {
    let ((left_ms, name), rest) = overdue.split_first()?;
    let when = match left_ms {
        0 => "has expired".to_owned(),
        _ => format!("expires in {}", rough(*left_ms)),
    };
    let hint = "start the node that has its key, or import the key on a member and run `name.publish`; \
        `name.rm` removes a record that is no longer needed";
    holds(
        format!("the IPNS record of {name} was not renewed, and {when}{}", others(rest.len())),
        hint,
    )
}

/// The finding about follows that do not get new versions.
pub fn follows(records: Records<'_>) -> Option<Finding> {
    let mut failing = records.after(TableId::FOLLOWS, "").filter_map(|row| {
        let problem = match Follow::decode(&row.value) {
            Ok(follow) if follow.pin_error.is_some() => "cannot update its pins",
            Ok(follow) if follow.resolve_error.is_some() => "cannot resolve its path",
            Ok(_) => return None,
            Err(_) => "cannot be decoded",
        };
        Some((&row.key, problem))
    });
    let (path, problem) = failing.next()?;
    let cause = format!("the follow of {path} {problem}{}", others(failing.count()));
    holds(cause, "`pin.follows` shows the error")
}

/// The finding about a node whose garbage collection keeps failing.
pub fn gc(node: &str, error: &str) -> Option<Finding> {
    let cause = format!("garbage collection on {node} keeps failing: {error}");
    holds(cause, "no space is freed until it succeeds; run `store.gc` there for the details")
}

/// The finding about a node that runs without one of its disks.
pub fn failed_disk(node: &str, error: &str) -> Option<Finding> {
    let hint = "bring it back, or if a whole disk is lost, remove it from storage.dirs; then restart the node";
    holds(format!("a disk of {node} has failed: {error}"), hint)
}

fn repair_paused(planner: Option<Status>) -> Option<Finding> {
    let Some(status) = planner else { return Some(Finding::Unknown) };
    let loss = status.paused?;
    let cause =
        format!("repair is paused: {} of {} holders were lost at once", loss.lost, loss.holders);
    holds(cause, "check the network and power; remove members that will not return with `node.rm`")
}

fn quorum(facts: &Facts<'_>) -> Option<Finding> {
    let voters = facts.members.values().filter(|member| member.raft == RaftStanding::Voter);
    let count = voters.clone().count();
    let down: Vec<String> = voters.filter(|it| is_down(facts, it)).map(Member::label).collect();
    let up = count - down.len();
    if down.is_empty() || up > count / 2 + 1 {
        return None;
    }
    let cause = format!("{up} of {count} masters are up; one more failure would stop all changes");
    let hint = format!("start {} again, or promote a worker; see `role.show`", down.join(" or "));
    holds(cause, hint)
}

fn jump(jump: Jump) -> Option<Finding> {
    let side = if jump.ahead_ms > 0 { "ahead of" } else { "behind" };
    let cause = format!(
        "the masters' clocks are {} {side} cluster time",
        rough(jump.ahead_ms.unsigned_abs())
    );
    holds(cause, "correct the clocks, or if they are right, run `cluster.time.confirm`")
}

fn webhooks(failing: usize) -> Option<Finding> {
    if failing == 0 {
        return None;
    }
    let cause = format!("the leader cannot deliver alerts to {failing} of its webhooks");
    holds(cause, "the leader's log has the reason; deliveries are retried")
}

fn lost(member: &Member) -> Option<Finding> {
    if member.liveness != Liveness::Lost {
        return None;
    }
    let cause = format!("the {} {} is lost", member.spec.role, member.label());
    holds(cause, format!("start it again, or if it will not return, run `node.rm {}`", member.id))
}

fn disk(config: &Config, member: &Member, it: &Measured, growth: Option<u64>) -> Option<Finding> {
    let capacity = u128::from(it.used_bytes) + u128::from(it.free_bytes);
    // A member that has just started has not measured its store.
    let Some(percent) = (u128::from(it.used_bytes) * 100).checked_div(capacity) else {
        return Some(Finding::Unknown);
    };
    // Even an empty store is full if other files have taken its disk.
    let percent = if it.free_bytes < FREE_BYTES_MIN { 100 } else { percent as u64 };
    let left_ms = growth
        .and_then(|per_hour| (u128::from(it.free_bytes) * 3_600_000).checked_div(per_hour.into()))
        .map(|ms| u64::try_from(ms).unwrap_or(u64::MAX));
    let is_full = config.get(Key::AlertDiskPercent).is_some_and(|threshold| percent >= threshold);
    let horizon_ms =
        config.get(Key::AlertDiskTimeLeft).filter(|_| percent >= FORECAST_FROM_PERCENT);
    let is_soon =
        left_ms.zip(horizon_ms).is_some_and(|(left_ms, horizon_ms)| left_ms <= horizon_ms);
    if !is_full && !is_soon {
        return (horizon_ms.is_some() && growth.is_none()).then_some(Finding::Unknown);
    }
    let (label, free) = (member.label(), display_size(it.free_bytes));
    let forecast = left_ms.filter(|_| it.free_bytes > 0).map(rough);
    let forecast = forecast.map(|left| format!("; at the current rate it is full in {left}"));
    let cause = format!(
        "the storage of {label} is {percent} % full, with {free} free{}",
        forecast.unwrap_or_default()
    );
    let hint = format!(
        "raise its storage.max, free disk space or add a worker; `node.cordon {}` stops new replicas",
        member.id
    );
    holds(cause, hint)
}

fn corrupt(facts: &Facts<'_>, member: &Member, vitals: &Vitals) -> Option<Finding> {
    if vitals.damaged_blocks == 0 {
        return None;
    }
    let cause = format!("corrupt blocks on {}: {}", member.label(), vitals.damaged_blocks);
    let remedy = match facts.members.len() {
        1 => "move the data directory to another".to_owned(),
        _ => format!("run `node.drain {}`", member.id),
    };
    holds(
        cause,
        format!("check its disk, and run `store.verify` there; if the disk is failing, {remedy}"),
    )
}

fn restarts(config: &Config, member: &Member, vitals: &Vitals) -> Option<Finding> {
    if !vitals.is_restart_loop(config) {
        return None;
    }
    let cause = format!(
        "{} of {} has restarted {} times within {}",
        vitals.component.as_deref().unwrap_or("the process"),
        member.label(),
        vitals.restarts,
        rough(config.number(Key::AlertRestartWindow))
    );
    holds(cause, "read its log; `actors` on that member shows the last error of each component")
}

/// How far the lower and the upper median of the voters' clocks are ahead of the leader's, which may be the one that
/// is wrong.
fn middle_clocks(facts: &Facts<'_>) -> (i64, i64) {
    let voters = facts.members.values().filter(|it| it.raft == RaftStanding::Voter);
    let measured = voters.filter_map(|member| facts.measured.get(&member.id));
    let mut clocks: Vec<i64> = measured.map(|it| it.clock_ahead_ms).collect();
    clocks.sort_unstable();
    let at = |index: usize| clocks.get(index).copied().unwrap_or(0);
    (at(clocks.len().saturating_sub(1) / 2), at(clocks.len() / 2))
}

fn split_clocks(config: &Config, apart_ms: u64) -> Option<Finding> {
    if apart_ms <= config.get(Key::AlertClockSkew)? {
        return None;
    }
    let cause = format!(
        "the masters' clocks differ by {}, and no majority of them agrees",
        rough(apart_ms)
    );
    holds(cause, SYNCHRONISE)
}

/// `masters_ahead_ms` is `None` if the masters do not agree on the time.
fn skew(
    config: &Config,
    member: &Member,
    it: &Measured,
    masters_ahead_ms: Option<i64>,
) -> Option<Finding> {
    let Some(masters_ahead_ms) = masters_ahead_ms else { return Some(Finding::Unknown) };
    let ahead_ms = it.clock_ahead_ms.saturating_sub(masters_ahead_ms);
    if ahead_ms.unsigned_abs() <= config.get(Key::AlertClockSkew)? {
        return None;
    }
    let (by, side) =
        (rough(ahead_ms.unsigned_abs()), if ahead_ms > 0 { "ahead of" } else { "behind" });
    let cause = format!("the clock of {} is {by} {side} the masters' clocks", member.label());
    holds(cause, SYNCHRONISE)
}

fn remotes(failing: &[(String, String)]) -> Option<Finding> {
    let (name, problem) = failing.first()?;
    let more = match failing.len() - 1 {
        0 => String::new(),
        count => format!("; {count} more remotes are failing"),
    };
    let hint =
        format!("`remote.status` has the details, and `remote.check name={name}` finds the cause");
    holds(format!("remote {name}: {problem}{more}"), hint)
}

fn slow_disk(config: &Config, member: &Member, it: &Measured) -> Option<Finding> {
    let limit_ms = config.get(Key::AlertSyncMax)?;
    let Some(sync_us) = it.sync_us else { return Some(Finding::Unknown) };
    let sync_ms = u64::from(sync_us) / 1_000;
    if sync_ms <= limit_ms {
        return None;
    }
    let cause =
        format!("a durable write on {} takes {sync_ms} ms, which slows commits", member.label());
    holds(
        cause,
        "give its data directory a faster disk, or make another member a master; see `role.show`",
    )
}
