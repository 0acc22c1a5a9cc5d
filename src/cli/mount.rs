//! `mount`: serves a read-only file system until a signal comes, or something else unmounts it.

use std::convert::Infallible;
use std::io::Write;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_client::Client;
use ipfs_kit_core::ops::{Nothing, Whoami};
use ipfs_kit_mount::{Mount, MountError, Options, Protection, Report, Snapshot, check_directory};
use serde_json::json;

use super::args::MountArgs;
use super::error::{CliError, Done, VerbResult};
use super::output::Column;
use super::plain::say;
use super::session::Session;
use super::signals::{StopSignals, timeout};

static MOUNTED: &[Column] = &[
    Column::text("Directory", "/directory"),
    Column::text("Snapshot", "/snapshot"),
    Column::text("Kept", "/kept"),
    Column::text("Claim", "/claim"),
];

/// Content that cannot be released within this time is kept until its protection expires.
const RELEASE_WITHIN: Duration = Duration::from_secs(10);
const RECONNECT_INTERVAL: Duration = Duration::from_secs(1);

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, args: MountArgs) -> VerbResult {
    let mut signals = StopSignals::new()?;
    let (snapshot, protection) = tokio::select! {
        biased;
        signal = signals.received() => return Err(signal.error().into()),
        late = timeout(session.globals().timeout) => return Err(late.into()),
        prepared = prepare(&session.client, &args) => prepared.map_err(failure)?,
    };
    let result = serve(session, &args, snapshot.as_ref(), protection.as_ref(), &mut signals).await;
    if let Some(protection) = protection {
        // Not ended by another signal: `timeout` and `sudo` send two.
        let released = tokio::time::timeout(RELEASE_WITHIN, protection.release()).await;
        if !matches!(released, Ok(Ok(()))) {
            say(
                "warning: the node could not be told to release the content; it does so within a day",
            );
        }
    }
    result
}

async fn prepare(
    client: &Client,
    args: &MountArgs,
) -> Result<(Option<Snapshot>, Option<Protection>), MountError> {
    check_directory(&args.dir)?;
    let Some(path) = &args.path else {
        // Fails now if the node is down or refuses the token.
        client.run::<Whoami>(&Nothing {}).await?;
        return Ok((None, None));
    };
    let snapshot = Snapshot::resolve(client, path).await?;
    let protection = Protection::take(client, &snapshot).await.inspect_err(|reason| {
        let reason = with_causes(reason);
        say(&format!(
            "warning: the mount does not keep its content from garbage collection: {reason}"
        ));
    });
    Ok((Some(snapshot), protection.ok()))
}

async fn serve<W: Write>(
    session: &mut Session<W>,
    args: &MountArgs,
    snapshot: Option<&Snapshot>,
    protection: Option<&Protection>,
    signals: &mut StopSignals,
) -> VerbResult {
    let report: Report = Arc::new(|what, error| say(&format!("{what}: {}", with_causes(error))));
    let options = Options {
        io_timeout: args.io_timeout,
        allows_others: args.allow_other,
        report: Arc::clone(&report),
    };
    let client = session.client.clone();
    let mut mount = Mount::start(client.clone(), snapshot, &args.dir, options).map_err(failure)?;
    let mounted = json!({
        "directory": args.dir.to_string_lossy(),
        "snapshot": snapshot.map(|it| &it.path),
        "kept": protection.is_some(),
        "claim": protection.and_then(Protection::claim),
    });
    session.print(&mounted, MOUNTED, "/directory")?;
    session.out.flush()?;
    session.say("Press Ctrl-C to unmount.");
    let renew = async {
        match protection {
            Some(protection) => protection.keep(&report).await,
            None => std::future::pending().await,
        }
    };
    tokio::select! {
        biased;
        _ = signals.received() => mount.unmount().map_err(failure)?,
        ended = mount.ended() => ended.map_err(failure)?,
        never = renew => match never {},
        never = hold(&client) => match never {},
    }
    Ok(Done::Fully)
}

/// Keeps a node with `--idle-exit` running.
async fn hold(client: &Client) -> Infallible {
    loop {
        if let Ok(held) = client.hold().await {
            // It ends with the node.
            let _ = held.whole().await;
        }
        tokio::time::sleep(RECONNECT_INTERVAL).await;
    }
}

fn failure(error: MountError) -> CliError {
    let (code, hint) = (error.code(), error.hint());
    match error {
        MountError::Node(error) => error.into(),
        other => {
            let failure = CliError::new(code, other.to_string()).because_source(&other);
            hint.into_iter().fold(failure, CliError::hint)
        }
    }
}
