//! `node …` and `cluster …`: members, and how they join.

use std::time::Duration;

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;
use ipfs_kit_core::id::TokenId;
use ipfs_kit_core::member::Role;

use super::configuration::ClusterConfigCommand;
use super::raft::{LeaderCommand, RaftCommand};
use super::rebalance::RebalanceCommand;
use super::recovery::{BackupArgs, RestoreArgs};
use super::values::{duration, size};

/// `node …`
#[derive(Debug, Subcommand)]
pub enum MemberCommand {
    /// List members
    Ls,
    /// Show a member [default: this node]
    Show {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        node: Option<String>,
    },
    /// Promote a member to master
    ///
    /// Shows the plan, asks for confirmation, and reports each step until the member is a voter.
    Promote {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
    },
    /// Demote a master to worker
    ///
    /// Shows the plan, asks for confirmation, and reports each step. A leader transfers leadership first. The member's
    /// content stays readable.
    Demote {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
    },
    /// Join this standalone node to a cluster; it keeps its blocks, and its pins become cluster pins
    ///
    /// A running node keeps serving until it is admitted, then restarts its components. A stopped node joins at its
    /// next start.
    Join {
        /// Join token: - reads it from standard input, @FILE from a file. Other users of this machine can see a token
        /// that is given directly
        #[arg(value_name = "-|@FILE|TOKEN")]
        token: String,
        /// Role to request [default: the highest that the token allows]
        #[arg(long)]
        role: Option<Role>,
    },
    /// Stop placing new replicas on a member; existing replicas stay [default: this node]
    Cordon {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
    /// Cordon a member and move its pins to other members [default: this node]
    ///
    /// Returns when the member holds no pins and runs no jobs. If some pins cannot be moved, lists them with the reason
    /// and fails. They stay on the member until they can be moved.
    /// The member stays in the cluster, cordoned, until `node uncordon`.
    Drain {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
        /// Stop waiting after this time, and fail with what is left; the drain and the jobs continue
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        deadline: Option<Duration>,
    },
    /// Return a cordoned or drained member to service [default: this node]
    Uncordon {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
    /// Change a member's role; asks for confirmation if that leaves fewer masters
    Role {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
        /// New role
        role: Role,
    },
    /// Move a member's pins to other members, then remove it [default: this node]
    Leave {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
    /// Remove a member that is down, once other members have its replicas; `uncordon` cancels it
    Retire {
        /// Number (n3), peer ID or name of the member
        node: String,
    },
    /// Drain and demote the members that a StatefulSet is about to stop
    Scale {
        /// The part of their names before the ordinal, and how many stay, such as `ipfs-worker- 3`; can be repeated
        #[arg(required = true, num_args = 2.., value_names = ["PREFIX", "COUNT"])]
        sets: Vec<String>,
        /// Instead, wait until they are down, retire them, and wait for their removal
        #[arg(long)]
        remove: bool,
    },
    /// Remove a lost member permanently, without waiting for it
    Rm {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
    },
}

/// `cluster …`
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show each member's version and the cluster version
    ///
    /// The cluster version advances once every member's binary supports the next one. Until then, each node can be
    /// rolled back to its previous binary.
    Programs,
    /// Show or change cluster-wide settings
    #[command(subcommand)]
    Config(ClusterConfigCommand),
    /// Show or change the pinning limits for users of leechers
    Limits {
        /// Change the limits
        #[command(subcommand)]
        set: Option<LimitsCommand>,
    },
    /// Show the leader or transfer leadership
    #[command(subcommand)]
    Leader(LeaderCommand),
    /// Inspect the Raft log and its replication
    #[command(subcommand)]
    Raft(RaftCommand),
    /// Even out replicas by weight, restore zone spread, and move replicas off masters
    #[command(subcommand)]
    Rebalance(RebalanceCommand),
    /// Show cluster time, or confirm a jump of the masters' clocks
    ///
    /// Pins and join tokens expire by cluster time. It does not follow a large jump of the masters' clocks until you
    /// confirm the jump, because a wrong clock would otherwise expire pins early.
    Time {
        /// Confirm the jump
        #[command(subcommand)]
        confirm: Option<TimeCommand>,
    },
    /// Write the cluster's state to a file: members, pins with their claims, and settings
    ///
    /// The backup excludes content, join tokens and keys. The command lists the members that hold the content.
    Backup(BackupArgs),
    /// Print all pins in the format of ipfs-cluster's state export
    ///
    /// Each line is a JSON object for one CID, with the union of its claims. Both ipfs-kit import ipfs-cluster and
    /// ipfs-cluster-service state import read it. It has no owners, placement constraints or allocations.
    Export {
        /// Write the replication factor -1, with which every ipfs-cluster peer pins everything
        #[arg(long)]
        everywhere: bool,
    },
    /// Print the members, settings and pin sizes as input for ipfs-kit-sim plan
    ///
    /// The output is YAML, or JSON with --output json. Pins are grouped by size and number of replicas. Members do not
    /// report transfer.max and transfer.repair_max, so all get the values of the local configuration.
    Describe {
        /// Link speed to write for every member, in bytes per second
        #[arg(long, value_name = "SIZE", value_parser = size, default_value = "125MB")]
        bandwidth: u64,
    },
    /// Restore the pins and settings of a backup into a new cluster
    ///
    /// Run this on a stopped node created with ipfs-kit init --role master. Surviving workers then return with their
    /// content through ipfs-kit cluster rejoin --join, and new nodes join as usual.
    Restore(RestoreArgs),
    /// Make this the only master after a majority of masters is permanently lost
    ///
    /// Run this on a stopped master. Changes that only the lost masters had are lost; the command shows this master's last
    /// log entry. The other members follow it and keep their content; other masters need ipfs-kit cluster rejoin.
    Recover,
    /// Rejoin a cluster that was recovered or restored, and keep this node's content
    ///
    /// Run this on a stopped node. Without --join, it turns a master that ipfs-kit cluster recover excluded into a
    /// worker. With --join, any former member joins the cluster that ipfs-kit cluster restore created.
    Rejoin {
        /// Join token of the restored or recovered cluster; - reads it from standard input, @FILE from a file
        #[arg(long, value_name = "TOKEN")]
        join: Option<String>,
    },
    /// Create the shared secrets for up --init
    #[command(subcommand)]
    Secret(SecretCommand),
    /// Manage join tokens
    #[command(subcommand)]
    Token(TokenCommand),
}

/// `cluster time …`
#[derive(Debug, Subcommand)]
pub enum TimeCommand {
    /// Set cluster time to the masters' clocks, forward or back; pins whose time has passed expire
    Confirm,
}

/// `cluster limits …`
#[derive(Debug, Subcommand)]
pub enum LimitsCommand {
    /// Replace all limits; an omitted option means no limit
    Set {
        /// Maximum number of replicas per CID
        #[arg(long, value_name = "N")]
        replicas: Option<u16>,
        /// Maximum total size pinned by the users of one leecher, such as 10GiB
        #[arg(long, value_name = "SIZE", value_parser = size)]
        bytes: Option<u64>,
        /// Maximum TTL of their pins, such as 30d
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        life: Option<Duration>,
    },
}

/// `cluster token …`
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// Create a join token; prints it once
    Create {
        /// Highest role that a node can join with
        #[arg(long, default_value_t = Role::Worker)]
        role: Role,
        /// Lifetime of the token, such as 1h
        #[arg(long, value_name = "DURATION", value_parser = duration)]
        expire: Option<Duration>,
        /// Number of nodes that can join with it
        #[arg(long, value_name = "N", default_value_t = 1)]
        uses: u32,
    },
    /// List join tokens
    Ls,
    /// Revoke a join token
    Revoke {
        /// ID of the token, as shown by `cluster token ls`
        id: TokenId,
    },
}

/// `cluster secret …`
#[derive(Debug, Subcommand)]
pub enum SecretCommand {
    /// Write a random secret to each file that does not exist yet
    Create {
        /// Files, which only their owner can read
        #[arg(required = true, value_name = "FILE")]
        files: Vec<std::path::PathBuf>,
    },
}
