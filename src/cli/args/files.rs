//! Verbs for files and folders.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, ValueEnum};
use ipfs_kit_config::ImportProfile;
use ipfs_kit_core::ops::Ack;

use super::values::{
    MetadataArgs, PlaceArgs, PrivateArg, Replicas, chunker, duration, profile, replicas_or_zero,
    size,
};

/// Arguments of `add`.
#[derive(Clone, Debug, Args)]
pub struct AddArgs {
    /// Files and directories to add; multiple paths are wrapped in one directory; - reads standard input
    #[arg(required = true, value_name = "PATH")]
    pub paths: Vec<PathBuf>,
    /// Accepted as in Kubo; directories are always added with their contents
    #[arg(short, long)]
    pub recursive: bool,
    /// Wrap a single PATH in a directory too, to preserve its name
    #[arg(short, long, visible_alias = "wrap-with-directory")]
    pub wrap: bool,
    /// Name of the pin [default: the last component of a single PATH]
    #[arg(long)]
    pub name: Option<String>,
    /// Number of replicas: N, or MIN-MAX; 0 keeps the content only on a remote [default: set by the cluster]
    #[arg(long, value_name = "N|MIN-MAX", value_parser = replicas_or_zero)]
    pub replicas: Option<Replicas>,
    /// Placement constraints
    #[command(flatten)]
    pub place: PlaceArgs,
    /// How to split files into blocks: unixfs-v1-2025 or unixfs-v0-2015 [default: set by the node]
    #[arg(long, value_parser = profile)]
    pub profile: Option<ImportProfile>,
    /// Chunker for files, overriding the profile: size-BYTES, rabin, rabin-AVG, rabin-MIN-AVG-MAX or buzhash
    #[arg(short, long, value_parser = chunker)]
    pub chunker: Option<String>,
    /// CID version, overriding the profile; version 1 stores leaves as raw blocks
    #[arg(long, value_name = "0|1", value_parser = clap::value_parser!(u8).range(0..=1))]
    pub cid_version: Option<u8>,
    /// With --pin=false, store the blocks on this node only, until garbage collection removes them
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub pin: Option<bool>,
    /// Preserve the permissions of files and directories
    #[arg(long)]
    pub preserve_mode: bool,
    /// Preserve the modification times of files, directories and symbolic links
    #[arg(long)]
    pub preserve_mtime: bool,
    /// Print the CID without storing or pinning anything
    #[arg(short = 'n', long, conflicts_with_all = ["replicas", "zones", "nodes", "ack", "expire", "MetadataArgs"])]
    pub only_hash: bool,
    /// When to return: once the minimum number of replicas exists, or once this node has the data
    #[arg(long, value_enum, default_value_t)]
    pub ack: AckArg,
    /// Include hidden files
    #[arg(long)]
    pub hidden: bool,
    /// Exclude files that match this .gitignore pattern; can be repeated
    #[arg(long, value_name = "PATTERN")]
    pub ignore: Vec<String>,
    /// Exclude files that match the patterns in this file, which has the format of .gitignore
    #[arg(long, value_name = "FILE")]
    pub ignore_rules_path: Option<PathBuf>,
    /// Remove the pin after this time, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub expire: Option<Duration>,
    /// Metadata to store with the pin
    #[command(flatten)]
    pub metadata: MetadataArgs,
    /// Who may read it
    #[command(flatten)]
    pub privacy: PrivateArg,
}

/// When `add` returns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum AckArg {
    /// The minimum number of replicas is durable in the cluster
    #[default]
    Replicated,
    /// The data is durable on this node
    Local,
}

impl From<AckArg> for Ack {
    fn from(arg: AckArg) -> Self {
        match arg {
            AckArg::Replicated => Self::Replicated,
            AckArg::Local => Self::Local,
        }
    }
}

/// Arguments of `get`.
#[derive(Clone, Debug, Args)]
pub struct GetArgs {
    /// CID, optionally followed by a path below it
    #[arg(value_name = "CID[/PATH]")]
    pub path: String,
    /// Destination, which must not exist yet [default: the last component of the path, in the current directory]
    #[arg(short = 'o', long = "to", value_name = "DEST")]
    pub dest: Option<PathBuf>,
    /// Write a TAR archive instead [default: DEST.tar; - writes to standard output]
    #[arg(short, long)]
    pub archive: bool,
}

/// Arguments of `cat`.
#[derive(Clone, Debug, Args)]
pub struct CatArgs {
    /// CID of a file, or a CID followed by the path to one
    #[arg(value_name = "CID[/PATH]")]
    pub path: String,
    /// Number of bytes to skip
    #[arg(long, default_value_t = 0, value_name = "BYTES", value_parser = size)]
    pub offset: u64,
    /// Maximum number of bytes to write
    #[arg(long, value_name = "BYTES", value_parser = size)]
    pub length: Option<u64>,
    /// Report on standard error how many blocks were read, and from where
    #[arg(long)]
    pub stats: bool,
}

/// Arguments of `ls`.
#[derive(Clone, Debug, Args)]
pub struct LsArgs {
    /// CID, optionally followed by a path below it
    #[arg(value_name = "CID[/PATH]")]
    pub path: String,
    /// Show only names and CIDs, which is faster: the entries themselves are not read
    #[arg(long)]
    pub names_only: bool,
}
