//! `role …`: who does what, and who could.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{Args, Subcommand};

use super::values::{duration, size};

/// `role …`
#[derive(Debug, Subcommand)]
pub enum RoleCommand {
    /// Show members' resources, the roles they are eligible for, and the requirements they do not meet
    Show {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3 [default: all members]
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
    /// Show which roles changed, when and why
    History,
    /// Show planned automatic role changes and recommended manual ones; given the specifications of a new machine,
    /// recommend a role for it
    Plan(SketchArgs),
    /// Show or change the policy for replacing masters automatically
    #[command(subcommand)]
    Policy(PolicyCommand),
}

/// `role policy …`
#[derive(Debug, Subcommand)]
pub enum PolicyCommand {
    /// Show the policy settings
    Show,
    /// Change the policy settings; shorthand for `cluster config set masters.…`
    Set {
        /// Number of masters to maintain: an odd number, or none
        #[arg(long, value_name = "N")]
        wanted: Option<String>,
        /// How long a master may be lost before a worker replaces it, such as 10m
        #[arg(long, value_name = "DURATION")]
        replace_after: Option<String>,
        /// Minimum interval between automatic role changes, such as 1m
        #[arg(long, value_name = "DURATION")]
        cooldown: Option<String>,
    },
    /// Disable automatic role changes
    Off,
}

/// A machine that is no member yet. What is not said is not held against it.
#[derive(Debug, Default, Args)]
pub struct SketchArgs {
    /// Number of CPUs of the new machine
    #[arg(long, value_name = "N")]
    pub processors: Option<u32>,
    /// Memory of the new machine, such as 8GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub memory: Option<u64>,
    /// Free disk space of the new machine, such as 1TB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub disk: Option<u64>,
    /// Disk latency of the new machine for a small durable write, such as 2ms
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub sync: Option<Duration>,
    /// Round-trip time from the new machine to the masters, such as 10ms
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub round_trip: Option<Duration>,
}
