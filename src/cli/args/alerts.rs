//! The arguments of `events` and `alerts`.

use std::time::Duration;

use clap::{Args, Subcommand};
use ipfs_kit_core::alert::AlertKind;
use ipfs_kit_core::event::EventId;

use super::values::duration;

/// Arguments of `events`.
#[derive(Clone, Debug, Args)]
pub struct EventsArgs {
    /// Keep printing events as they happen
    #[arg(short, long)]
    pub follow: bool,
    /// Print all events after the one with this id, instead of the latest ones
    #[arg(long, value_name = "ID")]
    pub after: Option<EventId>,
    /// Only these kinds: member, role, leader, pin, task, setting, alert
    #[arg(long, value_name = "KIND", value_delimiter = ',')]
    pub kind: Vec<String>,
    /// Number of past events to print, at most 1000
    #[arg(long, value_name = "N", default_value_t = 20, conflicts_with = "after")]
    #[arg(value_parser = clap::value_parser!(u16).range(..=1000))]
    pub last: u16,
}

/// Subcommands of `alerts`.
#[derive(Debug, Subcommand)]
pub enum AlertsCommand {
    /// List the active alerts, each with its cause and next step
    Ls {
        /// List the silences instead
        #[arg(long)]
        silences: bool,
    },
    /// List the alerts that have cleared
    History,
    /// Send a test notification to each of this node's webhooks
    Test,
    /// Stop sending a kind of alert to webhooks for a while
    Silence {
        /// The kind of alert, such as disk-filling
        kind: AlertKind,
        /// Only the alerts about this member: its number, name or peer id
        #[arg(long)]
        node: Option<String>,
        /// How long the silence lasts, at most 90d; 0s ends it
        #[arg(long = "for", value_name = "DURATION", value_parser = duration, default_value = "2h")]
        period: Duration,
        /// Why the alerts are silenced
        #[arg(long)]
        comment: Option<String>,
    },
}
