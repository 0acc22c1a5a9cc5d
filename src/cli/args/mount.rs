//! `mount`

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;

use super::values::duration;

/// Arguments of `mount`.
#[derive(Clone, Debug, Args)]
#[command(allow_missing_positional = true)]
pub struct MountArgs {
    /// A directory: CID, /ipns/NAME or a path in the mutable files [default: serve DIR/ipfs/CID and DIR/ipns/NAME]
    pub path: Option<String>,
    /// The empty directory to mount on
    pub dir: PathBuf,
    /// How long a read is retried before it fails with EIO
    #[arg(long, default_value = "30s", value_parser = duration, value_name = "DURATION")]
    pub io_timeout: Duration,
    /// Let other users of this machine read it, as far as its modes allow
    #[arg(long)]
    pub allow_other: bool,
}
