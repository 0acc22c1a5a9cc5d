//! Verbs that make or run nodes on this machine.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ipfs_kit_config::Flag;
use ipfs_kit_core::member::Role;

use super::values::{Replicas, duration};

/// Arguments of `init`.
#[derive(Clone, Debug, Default, Args)]
pub struct InitArgs {
    /// Role of the node: leecher, worker or master; a master without --join creates a new cluster
    #[arg(long)]
    pub role: Option<Role>,
    /// Name of the node
    #[arg(long)]
    pub name: Option<String>,
    /// Addresses to bind for connections from other members, separated by commas
    #[arg(long, value_name = "HOST:PORT")]
    pub listen: Option<String>,
    /// Addresses to advertise to other members, separated by commas
    #[arg(long, value_name = "HOST:PORT")]
    pub advertise: Option<String>,
    /// Join a cluster with this token: - reads it from standard input, @FILE from a file. Other users of this machine
    /// can see a token that is given directly [env: IPFS_KIT_JOIN]
    #[arg(long, value_name = "-|@FILE|TOKEN")]
    pub join: Option<String>,
    /// Maximum disk space for blocks, such as 500GiB
    #[arg(long, value_name = "SIZE")]
    pub storage_max: Option<String>,
    /// Failure domain, such as a rack; replicas are spread across zones where possible
    #[arg(long)]
    pub zone: Option<String>,
    /// Default number of replicas of a pin: N, or MIN-MAX
    #[arg(long, value_name = "N|MIN-MAX")]
    pub replicas: Option<Replicas>,
    /// Join the public IPFS network and announce every pin; anyone can then find and fetch the pinned content
    #[arg(long)]
    pub public: bool,
    /// Peers through which to join it, separated by commas; auto means the well-known ones
    #[arg(long, value_name = "auto|MULTIADDR", requires = "public")]
    pub bootstrap: Option<String>,
}

impl InitArgs {
    /// The settings that were given, for the strongest layer.
    pub fn flags(&self) -> Vec<Flag> {
        let replicas = |pick: fn(Replicas) -> u16| self.replicas.map(|r| pick(r).to_string());
        let given = [
            ("role", "--role", self.role.map(|role| role.to_string())),
            ("name", "--name", self.name.clone()),
            ("listen", "--listen", self.listen.clone()),
            ("advertise", "--advertise", self.advertise.clone()),
            ("storage.max", "--storage-max", self.storage_max.clone()),
            ("zone", "--zone", self.zone.clone()),
            ("pins.replicas_min", "--replicas", replicas(|r| r.min)),
            ("pins.replicas_max", "--replicas", replicas(|r| r.max)),
            ("ipfs.network", "--public", self.public.then(|| "public".into())),
            ("ipfs.announce", "--public", self.public.then(|| "all".into())),
            ("ipfs.bootstrap", "--bootstrap", self.bootstrap.clone()),
        ];
        let flags = given.into_iter();
        flags.filter_map(|(path, name, value)| Some(Flag { path, name, value: value? })).collect()
    }
}

/// Arguments of `up`.
#[derive(Clone, Debug, Default, Args)]
pub struct UpArgs {
    /// Run a small temporary cluster instead of the node
    #[arg(long)]
    pub dev: bool,
    /// Create the node if the data directory is empty; it joins or founds a cluster through cluster.seeds
    #[arg(long, conflicts_with = "dev")]
    pub init: bool,
    /// Role for the first start, if init did not set one; fails if the node already has another role
    #[arg(long)]
    pub role: Option<Role>,
    /// Idle timeout: exit after this time without use, such as 1m; masters and workers keep running
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub idle_exit: Option<Duration>,
    /// Exit with the parent process; set by `demo`
    #[arg(long, hide = true)]
    pub with_parent: bool,
}

/// Arguments of `demo`.
#[derive(Clone, Debug, Default, Args)]
pub struct DemoArgs {
    /// Directory or file to add [default: the current directory, excluding hidden files and `target`]
    pub path: Option<PathBuf>,
    /// Run the analysis task on every file instead of the first 100
    #[arg(long)]
    pub tasks: bool,
    /// Print the results as one JSON object at the end
    #[arg(long)]
    pub json: bool,
}
