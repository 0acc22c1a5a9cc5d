//! `pin …`: what the cluster keeps.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::PinStatusKind;

use super::follows::{FollowArgs, UnfollowArgs};
use super::values::{
    MetadataArgs, PlaceArgs, PrivateArg, Replicas, RootArg, duration, peer, remote_name,
    replicas_or_zero,
};

/// `pin …`
#[derive(Debug, Subcommand)]
pub enum PinCommand {
    /// Pin a CID recursively
    Add(PinAddArgs),
    /// Remove your claims on CIDs; other owners' claims are kept. Asks for confirmation if there are several CIDs
    Rm(PinRmArgs),
    /// Change some options of a pin, and keep the others
    Set(PinSetArgs),
    /// Pin a CID with the options of an existing pin, then remove the old one
    Update(PinUpdateArgs),
    /// Retry the failed replicas of a pin now
    Recover {
        /// CID of the pin
        cid: Cid,
    },
    /// Keep a pin only on a remote: its replicas are released once the copy there is verified
    Archive {
        /// CID or name of the pin
        cid: String,
        /// Remote to keep it on [default: the pin's remote, the default remote, or the only one]
        #[arg(long, value_name = "NAME", value_parser = remote_name)]
        remote: Option<String>,
        /// Return without waiting for the remote copy
        #[arg(long)]
        no_wait: bool,
    },
    /// Give an archived pin its replicas back; it keeps its remote copies
    Restore {
        /// CID or name of the pin
        cid: String,
        /// Return without waiting for the minimum number of replicas
        #[arg(long)]
        no_wait: bool,
    },
    /// Transfer the claims of a leecher's users to the cluster, for example after the leecher is lost
    Adopt {
        /// Number (n3), peer ID or name of the leecher
        node: String,
    },
    /// List pins
    Ls(PinLsArgs),
    /// Show a pin and its replicas
    Status(PinStatusArgs),
    /// List the files of a pin that cannot be read, because too many holders are down
    Damage {
        /// CID or name of the pin
        cid: String,
    },
    /// Show why each member has a replica of a pin, or has none
    Explain {
        /// CID or name of the pin
        cid: String,
    },
    /// List the paths that pins follow, with their versions and last errors
    Follows,
    /// Stop following a path, and remove its pins
    Unfollow(UnfollowArgs),
}

/// Arguments of `pin add`.
#[derive(Clone, Debug, Args)]
#[command(mut_arg("private", |it| it.conflicts_with("follow")))]
pub struct PinAddArgs {
    /// CID to pin, or /ipns/NAME/PATH to pin what it points to now
    pub cid: RootArg,
    /// Following a name
    #[command(flatten)]
    pub follow: FollowArgs,
    /// Name of the pin; the same name replaces all options of the existing claim, a different name adds another claim on the CID
    #[arg(long, default_value = "")]
    pub name: String,
    /// Number of replicas: N, or MIN-MAX; 0 keeps the content only on a remote [default: set by the cluster]
    #[arg(long, value_name = "N|MIN-MAX", value_parser = replicas_or_zero)]
    pub replicas: Option<Replicas>,
    /// Keep only the root block, unless the CID also has a recursive claim
    #[arg(long, conflicts_with = "follow")]
    pub direct: bool,
    /// IPFS peer that has the content, to be dialled; can be repeated
    #[arg(long, value_name = "MULTIADDR", value_parser = peer)]
    pub origin: Vec<String>,
    /// Placement constraints
    #[command(flatten)]
    pub place: PlaceArgs,
    /// Remove the pin after this time, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub expire: Option<Duration>,
    /// Metadata to store with the pin
    #[command(flatten)]
    pub metadata: MetadataArgs,
    /// Who may read it
    #[command(flatten)]
    pub privacy: PrivateArg,
    /// Wait for replication
    #[command(flatten)]
    pub wait: WaitArgs,
}

/// Arguments of `pin set`.
#[derive(Clone, Debug, Args)]
#[command(
    mut_arg("remote", |it| it.help("Keep copies on exactly these remotes; can be repeated")),
    mut_arg("no_remote", |it| it.help("Remove its remote copies")),
    mut_arg("index", |it| it.help("Directory depth to index: a number, all or none"))
)]
pub struct PinSetArgs {
    /// CID or name of the pin
    pub cid: String,
    /// Name of the claim to change, if you have several
    #[arg(long)]
    pub name: Option<String>,
    /// Number of replicas: N, or MIN-MAX; 0 keeps the content only on a remote
    #[arg(long, value_name = "N|MIN-MAX", value_parser = replicas_or_zero)]
    pub replicas: Option<Replicas>,
    /// Convert a spread or erasure-coded pin back to whole replicas
    #[arg(long, conflicts_with_all = ["spread", "erasure"])]
    pub whole: bool,
    /// Placement constraints
    #[command(flatten)]
    pub place: PlaceArgs,
    /// Remove the placement constraints
    #[arg(long, conflicts_with = "PlaceArgs")]
    pub anywhere: bool,
    /// Remove the pin after this time from now, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub expire: Option<Duration>,
    /// Make the pin permanent
    #[arg(long, conflicts_with = "expire")]
    pub no_expire: bool,
    /// Metadata to add or overwrite
    #[command(flatten)]
    pub metadata: MetadataArgs,
    /// Remove the metadata with this key; can be repeated
    #[arg(long, value_name = "KEY")]
    pub unset: Vec<String>,
    /// Wait for replication
    #[command(flatten)]
    pub wait: WaitArgs,
}

/// Arguments of `pin update`.
#[derive(Clone, Debug, Args)]
pub struct PinUpdateArgs {
    /// CID that is pinned now
    pub from: Cid,
    /// CID to pin in its place
    pub to: Cid,
    /// Name of the claim to update, if you have several on the old CID
    #[arg(long)]
    pub name: Option<String>,
    /// Name of the new claim [default: that of the old one]
    #[arg(long, value_name = "NAME")]
    pub rename: Option<String>,
    /// Remove the new pin after this time [default: when the old one expires]
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub expire: Option<Duration>,
    /// Keep the old pin, and do not wait for the replicas of the new one
    #[arg(long)]
    pub keep: bool,
}

/// Arguments of `pin rm`.
#[derive(Clone, Debug, Args)]
pub struct PinRmArgs {
    /// CIDs or names of pins
    #[arg(required = true, value_name = "CID")]
    pub cids: Vec<String>,
    /// Remove only the claim with this name, if you have several
    #[arg(long)]
    pub name: Option<String>,
    /// Remove the claims of all owners; requires a master
    #[arg(long, conflicts_with = "name")]
    pub all: bool,
}

/// Arguments of `pin status`.
#[derive(Clone, Debug, Args)]
pub struct PinStatusArgs {
    /// CID or name of the pin
    pub cid: String,
    /// Wait for replication
    #[command(flatten)]
    pub wait: WaitArgs,
}

/// Waiting for a pin's copies.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct WaitArgs {
    /// Wait until the minimum or the target number of replicas exists; a pin that is being archived waits for its remote copy
    #[arg(long, value_enum, value_name = "FOR", num_args = 0..=1, require_equals = true, default_missing_value = "min")]
    pub wait: Option<WaitFor>,
}

/// What `--wait` waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum WaitFor {
    /// The minimum number of replicas
    Min,
    /// Exactly the target number of replicas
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
    /// Show only archived pins; damaged ones need `--status failed`
    #[arg(long)]
    pub archived: bool,
    /// Maximum number of pins to show
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    pub limit: Option<u64>,
    /// Show only pins after this CID, such as the last one of the previous page
    #[arg(long, value_name = "CID")]
    pub after: Option<Cid>,
    /// Include the results, logs and file lists of tasks in the table; JSON and `--name` always include them
    #[arg(long)]
    pub all: bool,
}

/// A pin's copies in one word, as `pin ls` shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum PinState {
    /// The target number of replicas exists
    Pinned,
    /// At least the minimum number of replicas exists, but not the target number
    Partial,
    /// Fewer replicas than the minimum; replication is in progress
    Pinning,
    /// More replicas than the target number; the extra ones are being removed
    Surplus,
    /// Fewer replicas than the minimum, and no holder is still fetching one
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
