//! `api …` and `call`: the node's own API, and operations by name.

use std::time::Duration;

use clap::{Args, Subcommand};
use ipfs_kit_core::access::Scope;

use super::values::duration;

/// `api …`
#[derive(Debug, Subcommand)]
pub enum ApiCommand {
    /// Manage the tokens for API access over TCP
    #[command(subcommand)]
    Token(ApiTokenCommand),
}

/// `api token …`
#[derive(Debug, Subcommand)]
pub enum ApiTokenCommand {
    /// Create a named token and print its secret, which is not shown again
    Create {
        /// Name of the token
        name: String,
        /// What it may do, separated by commas: read, pin, files, tasks, nodes or admin. Each includes read
        #[arg(long, required = true, value_delimiter = ',')]
        scope: Vec<Scope>,
        /// User that it acts as [default: none; it shares the operator's pins, tasks and files]
        #[arg(long)]
        user: Option<String>,
        /// Expire after this time, such as 90d [default: never]
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        expire: Option<Duration>,
    },
    /// List the named tokens
    Ls,
    /// Revoke a named token on every member
    Revoke {
        /// Name of the token
        name: String,
    },
    /// Replace the API token; the old one stops working immediately
    Rotate {
        /// Replace the token for /metrics instead
        #[arg(long)]
        metrics: bool,
    },
}

/// Arguments of `call`.
#[derive(Clone, Debug, Args)]
pub struct CallArgs {
    /// Name of the operation
    #[arg(required_unless_present = "list")]
    pub name: Option<String>,
    /// Request as JSON; - reads it from standard input
    #[arg(default_value = "{}")]
    pub request: String,
    /// List all operations with examples
    #[arg(long, conflicts_with_all = ["name"])]
    pub list: bool,
    /// With --list: show the JSON schema of each request and response
    #[arg(long, requires = "list")]
    pub schema: bool,
}
