//! `cluster config …`: what holds for the whole cluster.

use clap::Subcommand;

/// `cluster config …`
#[derive(Debug, Subcommand)]
pub enum ClusterConfigCommand {
    /// Show the settings of the cluster, or one of them
    Get {
        /// Name of the setting, such as pins.replicas_min
        key: Option<String>,
    },
    /// Change cluster-wide settings atomically
    Set {
        /// Names and values, such as `pins.replicas_max 4`; the value `default` resets a setting
        #[arg(required = true, num_args = 2.., value_names = ["KEY", "VALUE"])]
        pairs: Vec<String>,
        /// Fail if the configuration is no longer at this revision
        #[arg(long, value_name = "REVISION")]
        base: Option<u64>,
    },
    /// Show earlier revisions, and who changed what
    History,
    /// Roll back to an earlier revision
    Rollback {
        /// Number of the revision, as shown by `cluster config history`
        revision: u64,
    },
}
