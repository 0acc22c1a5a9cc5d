//! The verdicts: from what was seen to pass, warn or fail, with what to do.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use ipfs_kit_client::Client;
use ipfs_kit_config::Loaded;
use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::health::NodeHealth;
use ipfs_kit_core::machine::volatile_warning;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    Dial, NetworkMode, NodeStatus, PinSummary, Reach, ReachList, Reachability, RemoteList,
    SwarmInfo,
};
use ipfs_kit_engine::EngineError;
use ipfs_kit_engine::secrets::Exposure;
use serde::Serialize;

use crate::error::CliError;
use crate::hint::with_commands;

/// Fewer open files than this are too few for a busy node.
const FILES_WANTED: u64 = 4096;
/// Fewer than this are too few for any.
const FILES_MIN: u64 = 512;
/// Free space beyond the reserve below which a warning is due.
const SPACE_WANTED_BYTES: u64 = 1 << 30;
/// A sync that takes longer makes every commit slow.
const SYNC_SLOW: Duration = Duration::from_millis(100);
/// A sync that takes longer endangers elections.
const SYNC_TOO_SLOW: Duration = Duration::from_secs(1);
/// Clocks that differ by more make expiry and logs confusing.
const CLOCK_WARN_MS: u64 = 500;
/// Clocks that differ by more are wrong.
const CLOCK_FAIL_MS: u64 = 10_000;

/// How a check ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// As it should be.
    Pass,
    /// It works, and may not for long.
    Warn,
    /// It does not work.
    Fail,
}

/// What one check found.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// How it ended.
    pub status: Status,
    /// What was looked at.
    pub check: String,
    /// What was seen.
    pub finding: String,
    /// What to do; empty when nothing is.
    pub hint: String,
}

/// The folder's node, as seen from here.
pub enum Node {
    /// It answers.
    Runs {
        /// The way to it.
        client: Client,
        /// What it says of itself.
        health: NodeHealth,
        /// Its status.
        status: Box<NodeStatus>,
    },
    /// It is being started, and answers that.
    Starts {
        /// Its words.
        reason: CliError,
        /// What it waits for, if it has come so far.
        health: Option<NodeHealth>,
    },
    /// None runs.
    Absent,
    /// One may run, and does not answer.
    Silent(CliError),
}

fn pass(check: &str, finding: impl Into<String>) -> Finding {
    finding_of(Status::Pass, check, finding, "")
}

fn warn(check: &str, finding: impl Into<String>, hint: impl Into<String>) -> Finding {
    finding_of(Status::Warn, check, finding, hint)
}

fn fail(check: &str, finding: impl Into<String>, hint: impl Into<String>) -> Finding {
    finding_of(Status::Fail, check, finding, hint)
}

fn finding_of(
    status: Status,
    check: &str,
    finding: impl Into<String>,
    hint: impl Into<String>,
) -> Finding {
    Finding { status, check: check.to_owned(), finding: finding.into(), hint: hint.into() }
}

pub(super) fn config(loaded: &Loaded) -> Finding {
    let from = loaded.file.as_deref().map_or("no file", |path| path.to_str().unwrap_or("a file"));
    match loaded.warnings.first() {
        None => pass("configuration", from),
        Some(warning) => warn("configuration", warning, "ipfs-kit config show --origin"),
    }
}

pub(super) fn no_folder(folder: &Path) -> Finding {
    let finding = format!("there is no node in {}", folder.display());
    fail(
        "folder",
        finding,
        "create one with ipfs-kit init, or select another data directory with --folder",
    )
}

pub(super) fn secrets(exposed: &Result<Option<(PathBuf, Exposure)>, EngineError>) -> Finding {
    match exposed {
        Ok(None) => pass("secrets", "only their owner can read them"),
        Ok(Some((path, exposure))) => {
            let finding = format!("{}: {exposure}", path.display());
            fail("secrets", finding, exposure.remedy(path))
        }
        Err(error) => {
            fail("secrets", error.to_string(), "run doctor as the node's user or as root")
        }
    }
}

pub(super) fn node(node: &Node) -> Finding {
    match node {
        Node::Runs { .. } => pass("node", "running and responding"),
        Node::Starts { reason, .. } => {
            let hint = "wait a moment; if this persists, check the node's log";
            warn("node", reason.summary(), hint)
        }
        Node::Absent => warn("node", "not running in this data directory", "ipfs-kit up"),
        Node::Silent(error) => fail("node", error.summary(), "check the node's log"),
    }
}

/// The node's own verdict; a reason is a failure once the node runs.
pub(super) fn health(health: &NodeHealth) -> Vec<Finding> {
    if health.ready {
        return vec![pass("readiness", "it is ready")];
    }
    let reasons = health.reasons.iter();
    reasons.map(|reason| fail("readiness", &*reason.message, with_commands(&reason.hint))).collect()
}

/// Whoever has a remote may expect it to cover the mutable files.
pub(super) fn remotes(remotes: &RemoteList) -> Option<Finding> {
    let hint =
        "run ipfs-kit remote set NAME --default on an S3 remote, once all members are upgraded";
    (!remotes.items.is_empty()).then(|| match &remotes.files[..] {
        [] => warn("remotes", "mutable files have no remote copy", hint),
        names => pass("remotes", format!("mutable files are copied to {}", names.join(", "))),
    })
}

pub(super) fn pins(pins: &PinSummary) -> Vec<Finding> {
    let hint = "bring the members that are down back, add members, or add lost content again; ipfs-kit pin status shows a pin's holders and remote copies";
    match pins.warnings() {
        none if none.is_empty() => vec![pass("pins", "none is unavailable or under-replicated")],
        some => some.iter().map(|warning| fail("pins", with_commands(warning), hint)).collect(),
    }
}

/// What the node itself warns of, apart from its pins.
pub(super) fn warnings(warnings: &[String], pins: Option<PinSummary>) -> Vec<Finding> {
    let hint = "the node keeps working despite this warning; see its log for details";
    let of_pins = pins.unwrap_or_default().warnings();
    let others = warnings.iter().filter(|warning| !of_pins.contains(warning));
    others.map(|warning| warn("warning", with_commands(warning), hint)).collect()
}

/// Whether IPFS peers can reach the node. Missing bootstrap peers are among its warnings.
pub(super) fn ipfs(swarm: &SwarmInfo) -> Finding {
    let found = |text: &str| format!("{text}; connected peers: {}", swarm.peers);
    match (swarm.network, swarm.reachability) {
        (NetworkMode::Public, Reachability::Public) => {
            pass("ipfs", found("reachable from the internet"))
        }
        (NetworkMode::Public, Reachability::Private) => warn(
            "ipfs",
            found("not reachable from the internet, so peers need a relay"),
            "open or forward the TCP and UDP ports in ipfs.listen, and set ipfs.advertise",
        ),
        (NetworkMode::Public, Reachability::Unknown) => warn(
            "ipfs",
            found("no peer has tested its reachability yet"),
            "run doctor again in a minute; the test needs a peer with a public address",
        ),
        _ => pass("ipfs", found("local mode")),
    }
}

pub(super) fn files(limit: Option<u64>) -> Finding {
    let hint = format!(
        "raise it to {FILES_WANTED} or more: ulimit -n, or LimitNOFILE= in the systemd unit"
    );
    match limit {
        None => pass("open files", "no limit"),
        Some(limit) if limit < FILES_MIN => fail("open files", format!("at most {limit}"), hint),
        Some(limit) if limit < FILES_WANTED => warn("open files", format!("at most {limit}"), hint),
        Some(limit) => pass("open files", format!("at most {limit}")),
    }
}

pub(super) fn files_unknown() -> Finding {
    let hint = "run doctor as the node's user, and inside its container if it has one";
    warn("open files", "unknown: the limits of the node's process can't be read", hint)
}

/// The soft limit in the text of `/proc/PID/limits`; `None` without one.
pub(super) fn open_files_limit(limits: &str) -> Option<u64> {
    let line = limits.lines().find_map(|line| line.strip_prefix("Max open files"))?;
    line.split_ascii_whitespace().next()?.parse().ok()
}

pub(super) fn space(free_bytes: u64, reserve_bytes: u64) -> Finding {
    let (free, reserve) = (display_size(free_bytes), display_size(reserve_bytes));
    let finding = format!("{free} free, of which {reserve} are reserved");
    let hint = "free up disk space, or lower storage.reserve";
    match free_bytes.checked_sub(reserve_bytes) {
        None | Some(0) => fail("disk space", finding, hint),
        Some(left) if left < SPACE_WANTED_BYTES => warn("disk space", finding, hint),
        Some(_) => pass("disk space", finding),
    }
}

pub(super) fn space_unknown(error: &io::Error) -> Finding {
    warn("disk space", format!("unknown: {error}"), "check the file system of the data directory")
}

pub(super) fn volatile(is_volatile: bool, role: Role) -> Option<Finding> {
    let warning = volatile_warning(role).filter(|_| is_volatile)?;
    Some(warn("storage", warning, "move the data directory before starting the node"))
}

/// `times` in ascending order.
pub(super) fn syncs(times: &io::Result<Vec<Duration>>) -> Finding {
    let times = match times {
        Ok(times) => times,
        Err(error) => {
            let hint = "the data directory must be writable and its disk healthy; check dmesg";
            return fail("disk sync", error.to_string(), hint);
        }
    };
    let median = times.get(times.len() / 2).copied().unwrap_or_default();
    let worst = times.last().copied().unwrap_or_default();
    let ms = |time: Duration| time.as_secs_f64() * 1000.0;
    let finding = format!("median {:.2} ms, worst {:.2} ms", ms(median), ms(worst));
    let hint = "a commit takes at least this long; move the data directory to a faster disk";
    if median > SYNC_TOO_SLOW {
        fail("disk sync", finding, hint)
    } else if median > SYNC_SLOW || worst > SYNC_TOO_SLOW {
        warn("disk sync", finding, hint)
    } else {
        pass("disk sync", finding)
    }
}

pub(super) fn port(address: &str, error: Option<&io::Error>) -> Finding {
    match error {
        None => pass("port", format!("{address} is free")),
        Some(error) => {
            let hint = "stop the process that listens there, or change listen or api.listen";
            fail("port", format!("{address}: {error}"), hint)
        }
    }
}

/// The API's port that was kept at an upgrade: the node starts without it.
pub(super) fn optional_api_port(address: &str, error: &io::Error) -> Finding {
    let hint = "the API will be served on its socket only; free the port, or remove api.listen";
    warn("port", format!("{address}: {error}"), hint)
}

/// One of several addresses for members: without it the node goes on.
pub(super) fn spare_port(address: &str, error: &io::Error) -> Finding {
    let hint =
        "the node listens on its other addresses; remove this one from listen, or free the port";
    warn("port", format!("{address}: {error}"), hint)
}

pub(super) fn members_unknown(reason: &str) -> Finding {
    fail("members", reason, "check the node's log")
}

pub(super) fn members(list: &ReachList) -> Vec<Finding> {
    let mut findings: Vec<Finding> = list.items.iter().flat_map(member).collect();
    if list.items.is_empty() {
        findings.push(warn(
            "members",
            "no other members",
            "a single machine provides no fault tolerance",
        ));
    }
    if list.left_out > 0 {
        let finding = format!("{} more were not checked", list.left_out);
        findings.push(warn("members", finding, "run doctor on other members too"));
    }
    findings
}

fn member(reach: &Reach) -> Vec<Finding> {
    let who = format!("{} ({}, {})", reach.node, reach.name, reach.role);
    let mut findings = vec![dials(
        &format!("to {who}"),
        &reach.there,
        "open that member's port in its firewall and any in between, or correct its advertise setting",
    )];
    if let Some(back) = &reach.back {
        let hint = "open this machine's port in its firewall and any in between, or correct the advertise setting";
        findings.push(dials(&format!("from {who}"), back, hint));
    }
    if let Some(reason) = &reach.silent {
        let hint = "check that the node on that machine is running";
        findings.push(fail(&format!("from {who}"), &**reason, hint));
    }
    findings.extend(clock(&who, reach));
    findings
}

/// One address that works is enough to talk; others are worth a warning.
fn dials(check: &str, dials: &[Dial], hint: &str) -> Finding {
    let failed = dials.iter().filter_map(|dial| Some((&dial.addr, dial.error.as_ref()?)));
    let failed: Vec<String> = failed.map(|(addr, error)| format!("{addr}: {error}")).collect();
    let reached: Vec<&str> =
        dials.iter().filter(|dial| dial.error.is_none()).map(|dial| &*dial.addr).collect();
    match (reached.is_empty(), failed.is_empty()) {
        (true, true) => fail(check, "no address is advertised", "set advertise on that node"),
        (true, false) => fail(check, failed.join("; "), hint),
        (false, false) => warn(check, failed.join("; "), hint),
        (false, true) => pass(check, format!("reached at {}", reached.join(", "))),
    }
}

/// What the round trip leaves open is given the benefit of the doubt.
fn clock(who: &str, reach: &Reach) -> Option<Finding> {
    let (ahead_ms, trip_ms) = reach.clock_ahead_ms.zip(reach.round_trip_ms)?;
    let surely_ms = ahead_ms.unsigned_abs().saturating_sub(trip_ms / 2);
    let check = format!("clock of {who}");
    let word = if ahead_ms < 0 { "behind" } else { "ahead" };
    let finding =
        format!("{} ms {word}, accurate to {} ms", ahead_ms.unsigned_abs(), trip_ms.div_ceil(2));
    let hint = "synchronize the clocks of both machines with NTP";
    Some(match surely_ms {
        _ if surely_ms > CLOCK_FAIL_MS => fail(&check, finding, hint),
        _ if surely_ms > CLOCK_WARN_MS => warn(&check, finding, hint),
        _ => pass(&check, finding),
    })
}

#[cfg(test)]
mod tests;
