//! `config …`, `context …` and `help`, which need no running node.

use clap::{Args, Subcommand};
use ipfs_kit_client::address::Endpoint;

/// `config …`
#[derive(Debug, Subcommand)]
pub enum ConfigCommand {
    /// Show all settings
    Show {
        /// Show where each value comes from
        #[arg(long)]
        origin: bool,
    },
    /// Print the path of the configuration file
    Path,
    /// Change settings in the configuration file, and keep its comments
    Set {
        /// Names and values, such as `storage.max 2TiB`; lists are comma-separated
        #[arg(required = true, num_args = 2.., value_names = ["KEY", "VALUE"])]
        pairs: Vec<String>,
    },
    /// Remove settings from the configuration file
    Unset {
        /// Names of the settings
        #[arg(required = true, value_name = "KEY")]
        keys: Vec<String>,
    },
}

/// `context …`
#[derive(Debug, Subcommand)]
pub enum ContextCommand {
    /// Save endpoints together with the contents of --token-file and --ca-file
    Add {
        /// Name of the context
        name: String,
        /// API addresses of members, such as https://m1.example.org:4702, in order of preference
        #[arg(required = true, num_args = 1..=16, value_name = "ENDPOINT")]
        #[expect(rustdoc::bare_urls, reason = "the comment is help text")]
        endpoints: Vec<Endpoint>,
    },
    /// Select the context that commands use
    Use {
        /// Name of the context, or local for the node in the data directory
        name: String,
    },
    /// List contexts
    Ls,
    /// Delete a context and its copy of the token
    Rm {
        /// Name of the context
        name: String,
    },
}

/// Arguments of `help`.
#[derive(Clone, Debug, Args)]
pub struct HelpArgs {
    /// Command, or topic: config, exit-codes, errors
    pub topic: Vec<String>,
}
