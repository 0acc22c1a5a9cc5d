//! `pin …`: what the cluster keeps.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::PinStatusKind;

use super::values::{MetadataArgs, PlaceArgs, Replicas, duration};

/// `pin …`
#[derive(Debug, Subcommand)]
pub enum PinCommand {
    /// Pin a CID and everything below it
    Add(PinAddArgs),
    /// Remove your claims on CIDs; what others claim is kept. Asks for confirmation if there are several CIDs
    Rm(PinRmArgs),
    /// Keep for the cluster what the users of a leecher claim, such as one that is gone
    Adopt {
        /// Number (n3), peer ID or name of the leecher
        node: String,
    },
    /// List pins
    Ls(PinLsArgs),
    /// Show a pin and its copies
    Status(PinStatusArgs),
}

/// Arguments of `pin add`.
#[derive(Clone, Debug, Args)]
pub struct PinAddArgs {
    /// CID to pin
    pub cid: Cid,
    /// Name; a pin of the same name is changed, under another name the CID is claimed once more
    #[arg(long, default_value = "")]
    pub name: String,
    /// Number of copies: N, or MIN-MAX [default: set by the cluster]
    #[arg(long, value_name = "N|MIN-MAX")]
    pub replicas: Option<Replicas>,
    /// Where the copies have to be
    #[command(flatten)]
    pub place: PlaceArgs,
    /// Remove the pin after this time, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub expire: Option<Duration>,
    /// What to store with the pin
    #[command(flatten)]
    pub metadata: MetadataArgs,
    /// Return when it has its copies
    #[command(flatten)]
    pub wait: WaitArgs,
}

/// Arguments of `pin rm`.
#[derive(Clone, Debug, Args)]
pub struct PinRmArgs {
    /// Pinned CIDs
    #[arg(required = true, value_name = "CID")]
    pub cids: Vec<Cid>,
    /// Remove the claim with this name, where you have several
    #[arg(long)]
    pub name: Option<String>,
    /// Remove everybody's claims; needs a master
    #[arg(long, conflicts_with = "name")]
    pub all: bool,
}

/// Arguments of `pin status`.
#[derive(Clone, Debug, Args)]
pub struct PinStatusArgs {
    /// Pinned CID
    pub cid: Cid,
    /// Return when it has its copies
    #[command(flatten)]
    pub wait: WaitArgs,
}

/// Waiting for a pin's copies.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct WaitArgs {
    /// Wait until the minimum or the target number of copies exists
    #[arg(long, value_enum, value_name = "FOR", num_args = 0..=1, require_equals = true, default_missing_value = "min")]
    pub wait: Option<WaitFor>,
}

/// What `--wait` waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum WaitFor {
    /// The minimum number of copies
    Min,
    /// The target number of copies, and no extra ones
    Max,
}

/// Arguments of `pin ls`.
#[derive(Clone, Debug, Default, Args)]
pub struct PinLsArgs {
    /// Show only pins whose name contains this text
    #[arg(long)]
    pub name: Option<String>,
    /// Show only pins with this status
    #[arg(long, value_enum)]
    pub status: Option<PinState>,
    /// Maximum number of pins to show
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub limit: Option<u64>,
    /// Show only pins after this CID, such as the last one of the previous page
    #[arg(long, value_name = "CID")]
    pub after: Option<Cid>,
}

/// A pin's copies in one word, as `pin ls` shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum PinState {
    /// The target number of copies exists
    Pinned,
    /// At least the minimum number of copies exists, but not the target number
    Partial,
    /// Fewer copies than the minimum; more are being made
    Pinning,
    /// More copies than the target number; the extra ones are being removed
    Surplus,
    /// Fewer copies than the minimum, and every holder has given up
    Failed,
}

impl From<PinState> for PinStatusKind {
    fn from(state: PinState) -> Self {
        match state {
            PinState::Pinned => Self::Pinned,
            PinState::Partial => Self::Partial,
            PinState::Pinning => Self::Pinning,
            PinState::Surplus => Self::Surplus,
            PinState::Failed => Self::Failed,
        }
    }
}
