//! `publish` and `site …`.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ipfs_kit_client::address::{Host, HostPort};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits::SITE_VERSIONS_MAX;
use ipfs_kit_core::state::is_plain;

use super::keys::KeyFormatArg;
use super::values::{Replicas, duration};

/// Arguments of `publish`.
#[derive(Clone, Debug, Args)]
pub struct PublishArgs {
    /// Directory of the site; hidden files are skipped, except .well-known
    #[arg(required_unless_present = "rollback")]
    pub dir: Option<PathBuf>,
    /// Name of the site in this cluster
    #[arg(long, value_parser = site_name)]
    pub name: String,
    /// Return to the previous version, or to the one with this CID
    #[arg(long, value_name = "CID", conflicts_with_all = ["dir", "keep", "lifetime", "replicas", "hidden", "ignore"])]
    pub rollback: Option<Option<Cid>>,
    /// Number of versions that stay pinned [default: as before, or 5]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=i64::from(SITE_VERSIONS_MAX)))]
    pub keep: Option<u16>,
    /// How long each IPNS record is valid; the cluster renews it [default: as before, or 48h]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub lifetime: Option<Duration>,
    /// Number of replicas: N, or MIN-MAX [default: set by the cluster]
    #[arg(long, value_name = "N|MIN-MAX")]
    pub replicas: Option<Replicas>,
    /// Include all hidden files
    #[arg(long)]
    pub hidden: bool,
    /// Exclude files that match this .gitignore pattern; can be repeated
    #[arg(long, value_name = "PATTERN")]
    pub ignore: Vec<String>,
    /// Move this key of the node to the cluster, and publish under its IPNS name
    #[arg(long, value_name = "KEY", conflicts_with = "rollback")]
    pub key: Option<String>,
    /// Domain for the DNSLink record that is printed
    #[arg(long, default_value = "example.com", value_parser = domain)]
    pub domain: String,
}

/// `site …`
#[derive(Debug, Subcommand)]
pub enum SiteCommand {
    /// List sites, or the versions of one with the current one first
    Ls {
        /// Name of the site
        name: Option<String>,
    },
    /// Delete a site's key, and unpin its versions
    Rm {
        /// Name of the site
        name: String,
    },
    /// Export and import the keys of sites, which backups omit
    #[command(subcommand)]
    Key(SiteKeyCommand),
}

/// `site key …`
#[derive(Debug, Subcommand)]
pub enum SiteKeyCommand {
    /// Write a site's private key to a file, unencrypted; only through a master
    Export {
        /// Name of the site
        name: String,
        /// New file, or - for standard output [default: NAME.key or NAME.pem]
        #[arg(short = 'o', long, value_name = "FILE")]
        dest: Option<PathBuf>,
        /// Format of the file
        #[arg(long, value_enum, default_value_t = KeyFormatArg::Protobuf)]
        format: KeyFormatArg,
    },
    /// Give the cluster the key of a new or restored site
    Import {
        /// Name of the site
        name: String,
        /// File with the key, or - for standard input
        file: PathBuf,
    },
}

fn site_name(text: &str) -> Result<String, &'static str> {
    (!text.is_empty() && is_plain(text))
        .then(|| text.to_owned())
        .ok_or("expected 1 to 64 letters, digits, '.', '_' and '-'")
}

fn domain(text: &str) -> Result<String, &'static str> {
    match format!("{text}:0").parse() {
        Ok(HostPort { host: Host::Dns(name), .. }) => Ok(name),
        _ => Err("expected a domain name, such as example.org"),
    }
}
