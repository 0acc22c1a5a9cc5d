//! `up`: runs the node of a folder until it is told to stop.

use std::convert::Infallible;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_actors::cluster::monitoring::Expelled;
use ipfs_kit_actors::node::Ended;
use ipfs_kit_adapters::service_manager::ServiceManager;
use ipfs_kit_client::folder::TOKEN_FILE;
use ipfs_kit_client::login;
use ipfs_kit_config as config;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_engine::seeds::{self, Start};
use ipfs_kit_engine::{self as engine, DiskMaker, Running};

use super::args::{Globals, UpArgs};
use super::engine_error::{COPIED, engine_error};
use super::error::{CliError, Done, Halt};
use super::local_cluster::{self, LocalCluster, Timing};
use super::output::Output;
use super::plain::say;
use super::signals::StopSignals;
use super::{dashboard, log};

/// Runs the command; must run within a `LocalSet`.
pub async fn run(
    globals: &Globals,
    args: &UpArgs,
    disk: DiskMaker,
    output: &mut Output<impl Write>,
) -> Result<Done, Halt> {
    if args.dev {
        return dev(output).await;
    }
    if args.with_parent {
        // A child of a demo does not outlive it, however it ends.
        let signal = Some(rustix::process::Signal::KILL);
        rustix::process::set_parent_process_death_signal(signal).map_err(|error| {
            CliError::new(Code::Start, "can't tie this process to its parent").because(&error)
        })?;
    }
    let mut flags = Vec::new();
    if let Some(role) = args.role {
        flags.push(config::Flag { path: "role", name: "--role", value: role.to_string() });
    }
    flags.extend(globals.api_flag());
    let sources = globals.sources(flags);
    let mut loaded = config::load(&sources).map_err(CliError::from)?;
    log::init(&loaded.settings.log);
    for warning in &loaded.warnings {
        tracing::warn!("{warning}");
    }
    if args.init {
        crate::init::ensure(&loaded.settings)?;
    } else if let Some(role) = args.role {
        engine::init::refuse_role(&loaded.settings.folder, role).map_err(|e| engine_error(&e))?;
    }
    engine::former_listener::keep(&mut loaded, disk).map_err(|error| engine_error(&error))?;
    let mut stop = StopSignals::new()?;
    let manager = ServiceManager::of_process();
    let mut start = Start::Normal;
    loop {
        let running = tokio::select! {
            biased;
            _ = stop.received() => return Ok(Done::Fully),
            started = engine::start(&loaded.settings, sources.clone(), disk, start) => started.map_err(|error| engine_error(&error))?,
        };
        announce(&running, output)?;
        manager.ready(&format!("API at {}", addresses(&running)));
        let next = tokio::select! {
            biased;
            next = until_stopped(running, args.idle_exit, &mut stop, &manager) => next?,
            never = return_free_memory() => match never {},
        };
        start = match next {
            Next::End => return Ok(Done::Fully),
            Next::StartAnew => Start::Normal,
            Next::Rejected
                if !loaded.settings.cluster.seeds.is_empty()
                    && seeds::check(&loaded.settings).is_ok() =>
            {
                Start::Rejoin
            }
            Next::Rejected => return Err(not_wanted(&Expelled::NotAMember).into()),
        };
    }
}

/// The allocator returns free memory to the system only while it is busy, or when a thread exits. An idle node would
/// keep the peak of its last import or replay.
async fn return_free_memory() -> Infallible {
    loop {
        tokio::time::sleep(Duration::from_secs(5)).await;
        // The next attempt may find a thread.
        let _ = std::thread::Builder::new().spawn(|| drop(std::hint::black_box(Box::new(0u8))));
    }
}

/// What comes after a run.
enum Next {
    End,
    /// It is to be started again at once, as another member or of another cluster.
    StartAnew,
    /// The cluster does not know it as a member.
    Rejected,
}

/// Where the API answers, for people.
fn addresses(running: &Running) -> String {
    running.api().iter().map(ToString::to_string).collect::<Vec<_>>().join(" and ")
}

fn announce(running: &Running, output: &mut Output<impl Write>) -> Result<(), Halt> {
    output.line(&format!("ready: API at {}", addresses(running)))?;
    if let Some(url) = &running.gateway {
        output.line(&format!("gateway at {url}"))?;
    }
    if !running.addrs.is_empty() {
        output.line(&format!("members reach it at {}", running.addrs.join(", ")))?;
    }
    if let Some(admission) = &running.admission {
        output.line(&format!("joined as {}", admission.membership.node))?;
        for (addr, reason) in &admission.unreachable {
            tracing::warn!(%addr, %reason, "the cluster can't reach this node");
        }
    }
    output.flush()?;
    Ok(())
}

async fn until_stopped(
    mut running: Running,
    idle_exit: Option<Duration>,
    stop: &mut StopSignals,
    manager: &ServiceManager,
) -> Result<Next, Halt> {
    let entering = running.entering.take();
    let joined = async {
        match entering {
            Some(entering) => entering.admitted(|error| engine_error(error).into()).await,
            None => std::future::pending().await,
        }
    };
    let unused = idle_exit.map(|time| running.unused_for(time));
    let idle = async {
        match unused {
            Some(unused) => unused.await,
            None => std::future::pending().await,
        }
    };
    let shutdown = running.shutdown_requested();
    let ended = tokio::select! {
        biased;
        _ = stop.received() => None,
        () = shutdown => {
            tracing::info!("shutdown requested through the Kubo RPC API");
            None
        }
        () = idle => {
            tracing::info!("idle timeout reached");
            None
        }
        ended = running.node.wait() => Some(ended),
        () = joined => {
            // Whoever wants to stop it meanwhile is heard before it starts anew.
            tracing::info!("this node has joined the cluster and is restarting as a member");
            running.stop().await;
            return Ok(Next::StartAnew);
        }
        () = signs_of_life(manager) => unreachable!("they never end"),
    };
    if let Some(Ended::Expelled(Expelled::Follows(newer))) = &ended {
        tracing::info!(master = %newer.by, epoch = newer.epoch, "rejoining the cluster in a newer epoch");
        running.go_over(*newer).await.map_err(|error| engine_error(&error))?;
        return Ok(Next::StartAnew);
    }
    if let Some(Ended::Expelled(Expelled::LeftBehind(newer))) = &ended {
        running.remember(*newer).map_err(|error| engine_error(&error))?;
    }
    if let Some(Ended::Expelled(Expelled::NotAMember)) = &ended {
        running.stop().await;
        return Ok(Next::Rejected);
    }
    manager.stopping();
    tracing::info!(by_itself = ended.is_some(), "stopping");
    tokio::select! {
        biased;
        signal = stop.received() => {
            // What was acknowledged is on the disk: a node may end anywhere.
            return Err(CliError::new(Code::Interrupted, "exited immediately on a second signal")
                .hint("nothing is lost; the next start recovers from disk")
                .ended_by(signal.exit_code())
                .into());
        }
        () = running.stop() => {}
    }
    ended.map_or(Ok(Next::End), |ended| Err(failure_of(ended).into()))
}

/// Why a node ended that nobody has stopped.
fn failure_of(ended: Ended) -> CliError {
    match ended {
        Ended::Expelled(expelled) => not_wanted(&expelled),
        Ended::DiskFailed { cause } => disk_failed(cause),
        Ended::Exit(exit) => CliError::new(
            Code::Start,
            format!("the node stopped after an unrecoverable failure: {exit:?}"),
        )
        .hint("stored data is intact; see the log above for the cause"),
    }
}

fn not_wanted(expelled: &Expelled) -> CliError {
    let (code, hint) = match expelled {
        Expelled::IdentityInUse { .. } => (Code::Identity, COPIED),
        Expelled::NotAMember => (
            Code::Identity,
            "ipfs-kit node ls on a master lists the members; to join again, create a new node with a new token: \
             ipfs-kit --folder NEW init --join -",
        ),
        Expelled::Outdated { .. } => (
            Code::Version,
            "start it with the version that the other members run; its data is kept",
        ),
        Expelled::LeftBehind(_) | Expelled::Follows(_) => (
            Code::Conflict,
            "if the recovery was intended, run ipfs-kit cluster rejoin; this node keeps its content. If the \
             other master was recovered by mistake, stop it first; its data directory can no longer be used",
        ),
    };
    CliError::new(code, "the cluster rejected this node").because(expelled).hint(hint)
}

/// Tells the service manager that the thread of all actors still runs, since it is on that thread.
async fn signs_of_life(manager: &ServiceManager) {
    let Some(interval) = manager.watchdog_interval() else { return std::future::pending().await };
    let mut ticks = tokio::time::interval(interval);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        ticks.tick().await;
        manager.alive();
    }
}

fn disk_failed(cause: String) -> CliError {
    CliError::new(Code::Store, "the disk that holds the data directory failed")
        .because(&std::io::Error::other(cause))
        .hint(
            "acknowledged data is on the disk, as far as the disk is still readable; check the disk (see \
             dmesg), then restart the node, or replace it: the cluster recreates its replicas on other members",
        )
}

/// A small throw-away cluster that runs until it is stopped.
async fn dev(output: &mut Output<impl Write>) -> Result<Done, Halt> {
    let mut stop = StopSignals::new()?;
    let mut cluster = LocalCluster::new()?;
    cluster.set_variable("IPFS_KIT_GATEWAY_LISTEN", "127.0.0.1:0");
    cluster.set_variable("IPFS_KIT_DASHBOARD_LISTEN", "127.0.0.1:0");
    let mut tell = |line: String| say(&line);
    let started = tokio::select! {
        biased;
        _ = stop.received() => { cluster.discard().await; return Ok(Done::Fully) }
        started = cluster.start(&local_cluster::SHAPE, Timing::Relaxed, &mut tell) => started,
    };
    if let Err(error) = started {
        let kept = cluster.keep();
        say(&format!("the data directories are kept in {}", kept.display()));
        return Err(error.into());
    }
    output.prose(&cluster.endpoints())?;
    // That of a master, which can run every action.
    if let Some(folder) = cluster.nodes().first().map(local_cluster::LocalNode::folder)
        && let Some(address) = login::address(folder)
    {
        let link = dashboard::link(&address.url(false), &folder.join(TOKEN_FILE))?;
        output.line(&format!("dashboard at {link}"))?;
    }
    output.prose("Ctrl-C stops it and removes everything\n")?;
    output.flush()?;
    stop.received().await;
    cluster.discard().await;
    Ok(Done::Fully)
}

#[cfg(test)]
mod tests;
