//! Arguments of `import`.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::values::Replicas;

/// `import …`.
#[derive(Debug, Subcommand)]
pub enum ImportCommand {
    /// Copy the pins, mutable files and keys of a Kubo node
    ///
    /// The source is not changed. Run the same command again to resume an interrupted import. The
    /// result lists everything that was not carried over. The exit code is 4 if that includes a
    /// pin, a file, a key or an IPNS record.
    Kubo(ImportKuboArgs),
    /// Pin everything in the output of ipfs-cluster-service state export
    ///
    /// Pins keep their name, metadata, replication factors, expiry, origins and mode. The members
    /// then fetch the content from the IPFS network. The result lists everything that was not
    /// carried over. The exit code is 4 if that includes a pin.
    IpfsCluster(ImportClusterArgs),
}

/// `import ipfs-cluster`.
#[derive(Debug, Args)]
pub struct ImportClusterArgs {
    /// The exported file; - reads standard input
    pub file: PathBuf,
    /// Replicas of every pin, as N or MIN-MAX [default: its replication factors in the file]
    #[arg(long, value_name = "N|MIN-MAX")]
    pub replicas: Option<Replicas>,
}

/// `import kubo`.
#[derive(Debug, Args)]
pub struct ImportKuboArgs {
    /// Repository of a stopped Kubo node, such as ~/.ipfs
    pub path: Option<PathBuf>,
    /// Without PATH: RPC address of a running Kubo daemon, as host:port or a multiaddr; select the
    /// destination with --folder or IPFS_KIT_API. With PATH: address of the destination node's API
    // It has the id of the global flag, which it replaces in this command's help.
    #[arg(long, value_name = "ADDRESS")]
    pub api: Option<String>,
    /// Directory of the mutable file system that receives Kubo's files
    #[arg(long, value_name = "PATH", default_value = "/")]
    pub files_to: String,
    /// Also take over Kubo's peer ID, from the node's next start; do not run Kubo afterwards
    #[arg(long)]
    pub identity: bool,
    /// Read and verify the source and show the result, without changing the node
    #[arg(long)]
    pub dry_run: bool,
}
