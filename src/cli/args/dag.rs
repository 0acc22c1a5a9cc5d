//! `dag …`, `block …` and `store …`: what files are made of.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use ipfs_kit_core::id::Cid;

use super::files::AckArg;
use super::values::{
    MetadataArgs, PlaceArgs, PrivateArg, Replicas, RootArg, duration, replicas_or_zero,
};

/// `dag …`
#[derive(Debug, Subcommand)]
pub enum DagCommand {
    /// Export a DAG as a CAR file (version 1)
    Export(DagExportArgs),
    /// Import CAR files (version 1 or 2) and pin their roots
    Import(DagImportArgs),
    /// Print the value at a path
    Get(DagGetArgs),
    /// Store a value as a block and print its CID
    Put(DagPutArgs),
    /// Count the blocks and bytes of a DAG
    Stat {
        /// CID of the root, or /ipns/NAME/PATH
        cid: RootArg,
    },
}

/// Arguments of `dag get`.
#[derive(Clone, Debug, Args)]
pub struct DagGetArgs {
    /// CID, optionally followed by a path of names, keys and list positions
    #[arg(value_name = "CID[/PATH]")]
    pub path: String,
    /// Codec of the output: dag-json, dag-cbor, dag-pb or raw
    #[arg(long, value_name = "CODEC", default_value = "dag-json")]
    pub output_codec: String,
}

/// Arguments of `dag put`.
#[derive(Clone, Debug, Args)]
pub struct DagPutArgs {
    /// Codec of the block: dag-cbor, dag-json, dag-jose, dag-pb, cbor, json or raw
    #[arg(long, value_name = "CODEC", default_value = "dag-cbor")]
    pub store_codec: String,
    /// Codec of the input
    #[arg(long, value_name = "CODEC", default_value = "dag-json")]
    pub input_codec: String,
    /// Where from, and how it is kept
    #[command(flatten)]
    pub put: PutArgs,
}

/// `block …`
#[derive(Debug, Subcommand)]
pub enum BlockCommand {
    /// Write a block to standard output
    Get {
        /// CID of the block
        cid: Cid,
    },
    /// Store data as a block and print its CID
    Put(BlockPutArgs),
    /// Show the size of a block
    Stat {
        /// CID of the block
        cid: Cid,
    },
    /// Delete unused blocks from this node
    Rm {
        /// CIDs of the blocks
        #[arg(required = true, value_name = "CID")]
        cids: Vec<Cid>,
    },
}

/// Arguments of `block put`.
#[derive(Clone, Debug, Args)]
pub struct BlockPutArgs {
    /// Codec of the block: raw, dag-pb, dag-cbor, dag-json, dag-jose, cbor or json
    #[arg(long, value_name = "CODEC", default_value = "raw")]
    pub cid_codec: String,
    /// Where from, and how it is kept
    #[command(flatten)]
    pub put: PutArgs,
}

/// Where a block comes from, and how it is kept.
#[derive(Clone, Debug, Args)]
pub struct PutArgs {
    /// File of at most 2 MiB; - reads standard input
    #[arg(default_value = "-", value_name = "FILE")]
    pub path: PathBuf,
    /// Hash function: sha2-256, sha2-512, blake3, blake2b-256, sha1, …
    #[arg(long, visible_alias = "mhtype", value_name = "NAME", default_value = "sha2-256")]
    pub hash: String,
    /// Pin the block; otherwise garbage collection removes it, unless it is in use
    #[arg(long)]
    pub pin: bool,
}

/// `store …`
#[derive(Debug, Subcommand)]
pub enum StoreCommand {
    /// Show the size and state of the store
    Stat,
    /// List the directories of storage.dirs with their state and usage
    Dirs,
    /// Run garbage collection now
    Gc,
    /// Verify every block, and list corrupt ones
    Verify,
}

/// Arguments of `dag export`.
#[derive(Clone, Debug, Args)]
pub struct DagExportArgs {
    /// CID of the root, or /ipns/NAME/PATH
    #[arg(value_name = "CID")]
    pub cid: RootArg,
    /// Destination file, which must not exist yet [default: standard output]
    #[arg(short = 'o', long = "to", value_name = "FILE")]
    pub dest: Option<PathBuf>,
}

/// Arguments of `dag import`.
#[derive(Clone, Debug, Args)]
pub struct DagImportArgs {
    /// CAR files; - reads standard input
    #[arg(default_value = "-", value_name = "FILE")]
    pub paths: Vec<PathBuf>,
    /// Pin the roots; if false, garbage collection removes blocks that are not in use
    #[arg(long, value_name = "BOOL", default_value_t = true, action = clap::ArgAction::Set)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub pin_roots: bool,
    /// Name of the pins
    #[arg(long, default_value = "")]
    pub name: String,
    /// Number of replicas: N, or MIN-MAX; 0 keeps the content only on a remote [default: set by the cluster]
    #[arg(long, value_name = "N|MIN-MAX", value_parser = replicas_or_zero)]
    pub replicas: Option<Replicas>,
    /// Placement constraints
    #[command(flatten)]
    pub place: PlaceArgs,
    /// When to return: once the minimum number of replicas exists, or once this node has the data
    #[arg(long, value_enum, default_value_t)]
    pub ack: AckArg,
    /// Remove the pins after this time, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub expire: Option<Duration>,
    /// Metadata to store with the pin
    #[command(flatten)]
    pub metadata: MetadataArgs,
    /// Who may read it
    #[command(flatten)]
    pub privacy: PrivateArg,
}
