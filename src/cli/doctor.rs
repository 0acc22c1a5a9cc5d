//! `doctor`: looks for what keeps a node from working, here and between the members, and says what to do.
//!
//! It changes nothing but one small file that it writes, syncs and removes, to see what a sync costs. The
//! verdicts are pure functions in [`judge`].

use std::fs;
use std::io::{self, Write};
use std::net::TcpListener;
use std::path::Path;
use std::time::{Duration, Instant};

use ipfs_kit_adapters::machine::is_volatile;
use ipfs_kit_client::Client;
use ipfs_kit_config::{self as config, ApiAddress, Loaded};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Nothing};
use ipfs_kit_engine::{former_listener, secrets};
use ipfs_kit_http::process;

use super::args::Globals;
use super::client;
use super::error::{CliError, Done, Halt};
use super::output::{Column, Output};
use super::session::to_value;
use super::stop;
use judge::{Finding, Node};

mod judge;

/// How long the node may take to say how it is.
const STATUS_WITHIN: Duration = Duration::from_secs(5);
/// How long the look at all members may take.
const REACH_WITHIN: Duration = Duration::from_secs(180);
/// What a node says that is being started.
const NOT_READY: Code = Code::NotReady;
/// Writes and syncs of the probe.
const SYNCS: usize = 16;
const PROBE_LEN_BYTES: usize = 4096;

static COLUMNS: &[Column] = &[
    Column::text("STATUS", "/status"),
    Column::text("CHECK", "/check"),
    Column::text("FINDING", "/finding"),
    Column::text("WHAT TO DO", "/hint"),
];

/// Runs the command. Fails if a check failed; warnings alone are a success.
pub async fn run<W: Write>(globals: &Globals, out: &mut Output<W>) -> Result<Done, Halt> {
    let loaded = config::load(&globals.sources(Vec::new())).map_err(CliError::from)?;
    let has_folder = loaded.settings.folder.join("version").exists();
    let is_here =
        |api: &String| has_folder && api.parse::<ApiAddress>().is_ok_and(|it| it.leads_here());
    let is_remote = globals.is_remote() && !globals.api.as_ref().is_some_and(is_here);
    let node = look_at_node(globals, &loaded, is_remote).await;
    let mut findings =
        if is_remote { vec![judge::node(&node)] } else { look_at_machine(&loaded, &node).await };
    match &node {
        Node::Runs { client, health, status } => {
            findings.splice(..0, status.pins.iter().flat_map(judge::pins));
            findings.extend(judge::health(health));
            findings.extend(judge::warnings(&status.warnings, status.pins));
            findings.extend(status.ipfs.as_ref().map(judge::ipfs));
            let remotes =
                tokio::time::timeout(STATUS_WITHIN, client.run::<ops::RemoteLs>(&Nothing {})).await;
            // A lost quorum has a finding of its own.
            if let Ok(Ok(remotes)) = remotes {
                findings.extend(judge::remotes(&remotes));
            }
            if status.cluster.is_some() {
                findings.extend(look_at_members(client).await);
            }
        }
        Node::Starts { health, .. } => findings.extend(health.iter().flat_map(judge::health)),
        Node::Absent | Node::Silent(_) if is_remote || !has_folder => {}
        Node::Absent | Node::Silent(_) => {
            // A running node reports this among its own warnings.
            findings.extend(judge::volatile(is_volatile(&loaded.settings), loaded.settings.role));
            findings.extend(ports(&loaded));
        }
    }
    report(&findings, out)
}

async fn look_at_node(globals: &Globals, loaded: &Loaded, is_remote: bool) -> Node {
    let client = match client::find(globals, loaded) {
        Ok(client) => client,
        Err(error) if error.code() == Code::NoNode && !is_remote => return Node::Absent,
        Err(error) => return Node::Silent(error),
    };
    let look = async {
        let health = client.run::<ops::Health>(&Nothing {}).await?;
        let status = match client.run::<ops::Status>(&Nothing {}).await {
            Err(reason) if reason.code() == NOT_READY => Err(reason.into()),
            status => Ok(status?),
        };
        Ok::<_, CliError>((health, status))
    };
    match tokio::time::timeout(STATUS_WITHIN, look).await {
        Ok(Ok((health, Err(reason)))) => Node::Starts { reason, health: Some(health) },
        Ok(Err(reason)) if reason.code() == NOT_READY => Node::Starts { reason, health: None },
        Ok(Ok((health, Ok(status)))) => Node::Runs { client, health, status: status.into() },
        Ok(Err(error)) if error.code() == Code::NoNode && !is_remote => Node::Absent,
        Ok(Err(error)) => Node::Silent(error),
        Err(_) => Node::Silent(CliError::new(Code::Timeout, "the node is not responding")),
    }
}

/// Asks the node how it and every other member reach each other.
async fn look_at_members(client: &Client) -> Vec<Finding> {
    let look = client.run::<ops::NodeReach>(&Nothing {});
    match tokio::time::timeout(REACH_WITHIN, look).await {
        Ok(Ok(list)) => judge::members(&list),
        Ok(Err(error)) => vec![judge::members_unknown(&CliError::from(error).summary())],
        Err(_) => vec![judge::members_unknown("timed out")],
    }
}

/// The limit of the node's process. If none runs, that of this process, which `up` would inherit here.
fn open_files(folder: &Path, node: &Node) -> Finding {
    if matches!(node, Node::Absent) {
        return judge::files(process::files_max());
    }
    // The PID in the lock file of a container's node belongs to another process here, so it is verified.
    let pid = stop::holder(&folder.join("lock")).ok().flatten();
    let path = pid.map(|pid| format!("/proc/{}/limits", pid.as_raw_pid()));
    // The file is empty while the process exits.
    let limits =
        path.and_then(|path| fs::read_to_string(path).ok()).filter(|text| !text.is_empty());
    limits.map_or_else(judge::files_unknown, |text| judge::files(judge::open_files_limit(&text)))
}

/// Whether what a node would listen on is free. Of the members' addresses one is enough.
fn ports(loaded: &Loaded) -> Vec<Finding> {
    let settings = &loaded.settings;
    let members = settings.listen.iter().filter(|address| address.port != 0);
    let members = try_ports(members.map(ToString::to_string));
    let is_any_free = members.iter().any(|(_, tried)| tried.is_ok());
    let api = match &settings.api.listen {
        Some(ApiAddress::Tcp(address)) => try_ports([address.to_string()]),
        None | Some(ApiAddress::Unix(_)) => Vec::new(),
    };
    let of_members = members.iter().map(|(address, tried)| match tried {
        Err(error) if is_any_free => judge::spare_port(address, error),
        tried => judge::port(address, tried.as_ref().err()),
    });
    let is_kept = |address| matches!(former_listener::is_kept(&settings.folder, address), Ok(true));
    let is_optional = settings.api.listen.as_ref().is_some_and(is_kept);
    let of_api = api.iter().map(|(address, tried)| match tried {
        Err(error) if is_optional => judge::optional_api_port(address, error),
        tried => judge::port(address, tried.as_ref().err()),
    });
    of_members.chain(of_api).collect()
}

fn try_ports(addresses: impl IntoIterator<Item = String>) -> Vec<(String, io::Result<()>)> {
    let mut bound = Vec::new();
    let mut tried = Vec::new();
    for address in addresses {
        match TcpListener::bind(&address) {
            Ok(listener) => {
                bound.push(listener);
                tried.push((address, Ok(())));
            }
            // `[::]` covers IPv4 too on most systems; then the second bind meets the first.
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && !bound.is_empty() => {}
            Err(error) => tried.push((address, Err(error))),
        }
    }
    tried
}

/// What one small durable write costs, several times.
#[expect(clippy::disallowed_methods, reason = "measures this machine's disk; nothing is simulated")]
fn sync_times(folder: &Path) -> io::Result<Vec<Duration>> {
    let mut file = tempfile::Builder::new().prefix(".doctor-").tempfile_in(folder)?;
    let block = [0x5a; PROBE_LEN_BYTES];
    let mut times = Vec::with_capacity(SYNCS);
    for _ in 0..SYNCS {
        let begun = Instant::now();
        file.write_all(&block)?;
        file.as_file().sync_data()?;
        times.push(begun.elapsed());
    }
    times.sort_unstable();
    Ok(times)
}

fn report<W: Write>(findings: &[Finding], out: &mut Output<W>) -> Result<Done, Halt> {
    let mut rows = out.rows(COLUMNS);
    for finding in findings {
        rows.push(&to_value(finding)?)?;
    }
    rows.finish()?;
    let failed = findings.iter().filter(|finding| finding.status == judge::Status::Fail).count();
    if failed == 0 {
        return Ok(Done::Fully);
    }
    let what = format!("{failed} of {} checks failed", findings.len());
    Err(CliError::new(Code::Unhealthy, what)
        .hint("see the hint for each failed check above")
        .into())
}

/// The checks that need the node's own machine.
async fn look_at_machine(loaded: &Loaded, node: &Node) -> Vec<Finding> {
    let mut findings = vec![judge::config(loaded)];
    let folder = &loaded.settings.folder;
    if !folder.join("version").exists() {
        findings.push(judge::no_folder(folder));
        return findings;
    }
    findings.push(judge::secrets(&secrets::exposed(folder)));
    findings.push(judge::node(node));
    findings.push(open_files(folder, node));
    findings.push(match rustix::fs::statvfs(folder) {
        Ok(space) => {
            let free = space.f_bavail.saturating_mul(space.f_frsize);
            judge::space(free, loaded.settings.storage.reserve_bytes)
        }
        Err(error) => judge::space_unknown(&error.into()),
    });
    let probed = folder.clone();
    let syncs = tokio::task::spawn_blocking(move || sync_times(&probed)).await;
    let syncs = syncs.unwrap_or_else(|error| Err(io::Error::other(error)));
    findings.push(judge::syncs(&syncs));
    findings
}

#[cfg(test)]
mod tests;
