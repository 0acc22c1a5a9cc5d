//! `user …` and `audit …`: named users, and the record of administrative changes.

use clap::{Args, Subcommand};
use ipfs_kit_core::accounts::Quota;
use ipfs_kit_core::ops::UserRequest;

use super::values::size;

/// `user …`
#[derive(Debug, Subcommand)]
pub enum UserCommand {
    /// Add a user; give it access with ipfs-kit api token create
    Add(UserArgs),
    /// List the users with their usage and quotas
    Ls,
    /// Replace a user's quota; a limit that is omitted is removed
    Quota(UserArgs),
    /// Remove a user and revoke its tokens
    Rm {
        /// Name of the user
        name: String,
        /// Also remove the user's pins and mutable files. Asks for confirmation
        #[arg(long)]
        purge: bool,
    },
}

/// A user's name and quota.
#[derive(Clone, Debug, Args)]
pub struct UserArgs {
    /// Name of the user
    pub name: String,
    /// Limit on the number of pins
    #[arg(long, value_name = "N")]
    pub max_pins: Option<u64>,
    /// Limit on the size of pins and mutable files, such as 100GiB
    #[arg(long, value_name = "SIZE", value_parser = size)]
    pub max_bytes: Option<u64>,
    /// Limit on pins that have no complete replica yet [default: 64 with --max-bytes]
    #[arg(long, value_name = "N")]
    pub max_unfinished: Option<u64>,
    /// Limit on the items of unfinished tasks
    #[arg(long, value_name = "N")]
    pub max_tasks: Option<u64>,
}

impl From<UserArgs> for UserRequest {
    fn from(args: UserArgs) -> Self {
        let UserArgs { name, max_pins, max_bytes, max_unfinished, max_tasks } = args;
        let quota = Quota {
            pins: max_pins,
            bytes: max_bytes,
            unfinished_pins: max_unfinished,
            tasks: max_tasks,
        };
        Self { name, quota }
    }
}

/// `audit …`
#[derive(Debug, Subcommand)]
pub enum AuditCommand {
    /// List the latest 1000 administrative changes, oldest first
    Ls,
}
