//! What the gateway serves: the denylist and IPNS names.

use std::path::PathBuf;

use clap::Subcommand;

/// `deny …`
#[derive(Debug, Subcommand)]
pub enum DenyCommand {
    /// Add rules; a later rule overrides an earlier one
    ///
    /// A rule is CID, /ipfs/CID/PATH, /ipns/NAME/PATH or //HASH. A path may end in * to match a prefix, and a leading !
    /// makes the rule an exception. Content that is pinned already stays pinned.
    Add {
        /// Rules in the compact denylist format (IPIP-383)
        #[arg(required = true, value_name = "RULE")]
        rules: Vec<String>,
    },
    /// Remove rules
    Rm {
        /// Rules as ipfs-kit deny ls shows them
        #[arg(required = true, value_name = "RULE")]
        rules: Vec<String>,
    },
    /// List the rules in the order in which they apply
    Ls,
    /// Add the rules of a denylist file; nothing is added if any line is invalid
    Import {
        /// A .deny file, or - for standard input
        file: PathBuf,
    },
}

/// `name …`
#[derive(Debug, Subcommand)]
pub enum NameCommand {
    /// Validate a signed IPNS record and store it for the gateways to serve
    Import {
        /// The IPNS name, such as k51… or 12D3Koo…
        name: String,
        /// The record, or - for standard input
        file: PathBuf,
    },
    /// Show a stored record
    Show {
        /// The IPNS name
        name: String,
    },
    /// List the stored records
    Ls,
    /// Remove a stored record
    Rm {
        /// The IPNS name
        name: String,
    },
}
