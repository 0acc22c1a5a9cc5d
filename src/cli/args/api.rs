//! `api …` and `call`: the node's own API, and operations by name.

use clap::{Args, Subcommand};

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
