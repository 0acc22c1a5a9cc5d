//! What the gateway serves: the denylist and IPNS names.

use std::path::PathBuf;
use std::time::Duration;

use clap::Subcommand;

use super::values::duration;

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
        /// Remove rules from before this node joined, which its cluster has not taken over
        #[arg(long)]
        local: bool,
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
    /// Point an IPNS name to a path; the node keeps republishing it
    ///
    /// Exits with status 4 if the record is signed and saved, but no DHT peer took it or the cluster did not store it.
    Publish {
        /// CID, /ipfs/CID/PATH or /ipns/NAME/PATH
        path: String,
        /// Key to sign with [default: self]
        #[arg(long, value_name = "NAME")]
        key: Option<String>,
        /// How long the record stays valid if this node stops renewing it [default: 48h]
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        lifetime: Option<Duration>,
        /// How long resolvers may cache the record [default: 5m]
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        ttl: Option<Duration>,
    },
    /// Print the path that an IPNS name or a DNSLink domain points to
    Resolve {
        /// The name or domain, optionally followed by a path below it
        name: String,
        /// Ask the DHT even if a record is cached
        #[arg(long)]
        nocache: bool,
    },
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
        /// Remove a record from before this node joined, which its cluster has not taken over
        #[arg(long)]
        local: bool,
    },
}
