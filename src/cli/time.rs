//! `cluster time` and `cluster time confirm`.

use std::io::Write;

use ipfs_kit_core::ops::{ClusterTime, ClusterTimeConfirm, Nothing, TimeConfirmRequest};

use super::args::TimeCommand;
use super::error::{Done, VerbResult};
use super::output::{Column, Show, display_time};
use super::session::Session;

static TIME: &[Column] = &[
    Column::shown("CLUSTER TIME", "/now_ms", Show::Time),
    Column::shown("MASTERS' CLOCKS", "/clocks_ms", Show::Time),
    Column::shown("JUMP SINCE", "/since_ms", Show::Time),
    Column::text("WOULD EXPIRE", "/expiring"),
];

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, command: Option<TimeCommand>) -> VerbResult {
    let mut time = session.client.run::<ClusterTime>(&Nothing {}).await?;
    match command {
        Some(TimeCommand::Confirm) if time.ahead_ms != 0 => {
            let what = format!(
                "cluster time will move from {} to {} (UTC), and {} claims will expire at once. Pins that were made while \
                 cluster time was wrong keep their remaining TTL, so their expiry moves too.",
                display_time(time.now_ms),
                display_time(time.clocks_ms),
                time.expiring
            );
            session.confirm(&what, "confirm").await?;
            let request = TimeConfirmRequest { ahead_ms: time.ahead_ms };
            time = session.client.run::<ClusterTimeConfirm>(&request).await?;
        }
        Some(TimeCommand::Confirm) => {
            session.say("cluster time already agrees with the masters' clocks")
        }
        None => {}
    }
    session.print(&time, TIME, "/now_ms")?;
    Ok(Done::Fully)
}
