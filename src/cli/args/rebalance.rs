//! `cluster rebalance …`: moving replicas between members.

use clap::Subcommand;

/// `cluster rebalance …`
#[derive(Debug, Subcommand)]
pub enum RebalanceCommand {
    /// Show what rebalancing would move, without changing anything
    Plan,
    /// Start rebalancing; it continues in the background
    ///
    /// Each new replica is complete and verified before the old one is released. The cluster setting
    /// rebalance.bandwidth limits the rate, and repair goes first.
    Start {
        /// Wait until the run ends; fails unless it finishes
        #[arg(long)]
        wait: bool,
    },
    /// Show the progress of the latest run
    Status,
    /// Stop rebalancing; completed moves stay, and unfinished ones are cancelled
    ///
    /// If rebalance.auto is true, automatic runs resume after an hour.
    Stop,
}
