//! `cluster backup`, `restore`, `recover` and `rejoin`: the way back from the worst.

use std::path::PathBuf;

use clap::Args;

use super::remote_transfer::BucketArgs;

/// Arguments of `cluster backup`.
#[derive(Debug, Args)]
pub struct BackupArgs {
    /// Backup file to create
    pub file: PathBuf,
}

/// Arguments of `cluster restore`.
#[derive(Debug, Args)]
pub struct RestoreArgs {
    /// Backup written by ipfs-kit cluster backup
    #[arg(
        required_unless_present = "remote",
        conflicts_with_all = ["remote", "endpoint", "region", "credentials", "prefix", "backup"]
    )]
    pub file: Option<PathBuf>,
    /// Restore a backup that a remote has stored; this is the URL that was given to remote add
    #[arg(long, value_name = "s3://BUCKET[/PATH]")]
    pub remote: Option<String>,
    /// Access to the bucket
    #[command(flatten)]
    pub bucket: BucketArgs,
    /// Prefix of the remote below the URL, if there are several
    #[arg(long)]
    pub prefix: Option<String>,
    /// Name of the backup to restore [default: the newest]
    #[arg(long, value_name = "NAME")]
    pub backup: Option<String>,
}
