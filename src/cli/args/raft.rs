//! `cluster leader …` and `cluster raft …`: who leads, and where the masters are in the log.

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;

/// `cluster leader …`
#[derive(Debug, Subcommand)]
pub enum LeaderCommand {
    /// Show the current leader
    Show,
    /// Transfer leadership to another master
    Transfer {
        /// Number (n3), peer ID or name of the master [default: the one with the most up-to-date log]
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
}

/// `cluster raft …`
#[derive(Debug, Subcommand)]
pub enum RaftCommand {
    /// Show each master's log replication progress
    Peers,
    /// Show the latest entries of a master's log in readable form
    Log {
        /// Number of entries, up to 1000
        #[arg(long, value_name = "N")]
        limit: Option<u32>,
    },
    /// Write a checkpoint of the cluster's state now
    Snapshot,
}
