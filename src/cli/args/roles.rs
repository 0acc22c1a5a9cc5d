//! `role …`: who does what, and who could.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::values::{duration, size};

/// `role …`
#[derive(Debug, Subcommand)]
pub enum RoleCommand {
    /// Show what members offer, which roles they could have, and what keeps them from the others
    Show {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3 [default: all members]
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
    /// Show which roles changed, when and why
    History,
    /// Show what the cluster will do about roles by itself, and what it leaves to you; with figures of a machine that is to
    /// join, show which role it should get
    Plan(SketchArgs),
    /// Show or change when the cluster replaces masters by itself
    #[command(subcommand)]
    Policy(PolicyCommand),
}

/// `role policy …`
#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Show the settings of the policy
    Show,
    /// Change them; short for `cluster config set masters.…`
    Set {
        /// Number of masters to keep: an odd number, or none
        #[arg(long, value_name = "N")]
        wanted: Option<String>,
        /// How long a master may be lost before a worker takes its place, such as 10m
        #[arg(long, value_name = "DURATION")]
        replace_after: Option<String>,
        /// Shortest time between two changes that the cluster makes by itself, such as 1m
        #[arg(long, value_name = "DURATION")]
        cooldown: Option<String>,
    },
    /// Leave every change of a role to people
    Off,
}

/// A machine that is no member yet. What is not said is not held against it.
#[derive(Debug, Default, Args)]
pub struct SketchArgs {
    /// Its processors
    #[arg(long, value_name = "N")]
    pub processors: Option<u32>,
    /// Its memory, such as 8GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub memory: Option<u64>,
    /// Its free disk space, such as 1TB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub disk: Option<u64>,
    /// How long its disk takes for a small durable write, such as 2ms
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub sync: Option<Duration>,
    /// The time from it to the masters and back, such as 10ms
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub round_trip: Option<Duration>,
}
