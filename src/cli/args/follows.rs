//! The arguments of pins that follow a name.

use std::time::Duration;

use clap::Args;

use super::values::duration;

/// The options of `pin add` that make it follow a name.
#[derive(Clone, Copy, Debug, Default, Args)]
pub struct FollowArgs {
    /// Keep pinning what /ipns/NAME/PATH points to; a version is released once the next one has its replicas
    #[arg(long, conflicts_with = "expire")]
    pub follow: bool,
    /// How often to resolve the followed name, at least 10s [default: 5m]
    #[arg(long, value_name = "DURATION", value_parser = duration, requires = "follow")]
    pub every: Option<Duration>,
}

/// Arguments of `pin unfollow`.
#[derive(Clone, Debug, Args)]
pub struct UnfollowArgs {
    /// The followed path, such as /ipns/NAME
    pub path: String,
    /// Keep the current version as an ordinary pin
    #[arg(long)]
    pub keep: bool,
}
