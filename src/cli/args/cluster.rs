//! `node …` and `cluster …`: members, and how they join.

use std::time::Duration;

use clap::Subcommand;
use clap::builder::NonEmptyStringValueParser;
use ipfs_kit_core::id::TokenId;
use ipfs_kit_core::member::Role;

use super::configuration::ClusterConfigCommand;
use super::raft::{LeaderCommand, RaftCommand};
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
    /// Make a member a master
    ///
    /// Says what will happen, asks, and shows each step until the member votes.
    Promote {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
    },
    /// Make a master a worker
    ///
    /// Says what will happen, asks, and shows each step. A leader hands over first. What the member holds stays readable.
    Demote {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: String,
    },
    /// Make this node, which is alone, a member of a cluster; it keeps its blocks, and its pins become the cluster's
    ///
    /// A running node serves on until it is admitted, and then starts its parts anew. One that does not run joins at its
    /// next start.
    Join {
        /// Join token: - reads it from standard input, @FILE from a file. Other users of this machine can see a token
        /// that is given directly
        #[arg(value_name = "-|@FILE|TOKEN")]
        token: String,
        /// Role to ask for [default: the highest that the token admits]
        #[arg(long)]
        role: Option<Role>,
    },
    /// Place nothing new on a member; what it holds stays [default: this node]
    Cordon {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
    /// Cordon a member and move its pins to other members [default: this node]
    ///
    /// Ends when the member holds nothing any more. If pins can't be moved it names them with the reason, and fails.
    /// Until then they stay where they are. The member stays in the cluster, cordoned, until `node uncordon`.
    Drain {
        /// Number (n3), peer ID or name of the member; for one named n3, write name:n3
        #[arg(value_parser = NonEmptyStringValueParser::new())]
        node: Option<String>,
    },
    /// Take a cordoned or drained member back [default: this node]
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
    /// Show what every member runs, and the level of the cluster
    ///
    /// The level rises when every member's program knows the next one. Until then each node can go back to the
    /// program that it ran before.
    Programs,
    /// Show or change the settings of the whole cluster
    #[command(subcommand)]
    Config(ClusterConfigCommand),
    /// Show or change what the users of leechers may have kept
    Limits {
        /// Change them
        #[command(subcommand)]
        set: Option<LimitsCommand>,
    },
    /// Show or change which master leads
    #[command(subcommand)]
    Leader(LeaderCommand),
    /// Look at the log by which the masters agree
    #[command(subcommand)]
    Raft(RaftCommand),
    /// Write the cluster's state to a file: members, pins with their claims, and settings
    ///
    /// Content is not in it: the command says which members hold it. Join tokens and keys are not in it either.
    Backup(BackupArgs),
    /// Give a new cluster the pins and settings of a backup
    ///
    /// For a node that is stopped, and that ipfs-kit init --role master has made. The other nodes join it as usual.
    Restore(RestoreArgs),
    /// Go on with this master alone when most masters are gone for good
    ///
    /// For a master that is stopped. What only the lost masters had is lost, and the command says up to where this one
    /// knows the log. The other members follow it with all that they hold; other masters need ipfs-kit cluster rejoin.
    Recover,
    /// Let a master that was left behind by ipfs-kit cluster recover go over to the others
    ///
    /// For a node that is stopped. It becomes a worker and keeps what it holds.
    Rejoin,
    /// Manage join tokens
    #[command(subcommand)]
    Token(TokenCommand),
}

/// `cluster limits …`
#[derive(Debug, Subcommand)]
pub enum LimitsCommand {
    /// Change all limits; what is left out has none
    Set {
        /// Copies of a CID
        #[arg(long, value_name = "N")]
        replicas: Option<u16>,
        /// Bytes that the users of one leecher have kept together, such as 10GiB
        #[arg(long, value_name = "SIZE", value_parser = size)]
        bytes: Option<u64>,
        /// Lifetime of what they have kept, such as 30d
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
