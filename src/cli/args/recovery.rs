//! `cluster backup`, `restore`, `recover` and `rejoin`: the way back from the worst.

use std::path::PathBuf;

use clap::Args;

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
    pub file: PathBuf,
}
