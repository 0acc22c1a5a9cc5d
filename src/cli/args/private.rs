//! `private …` and `share …`.

use std::time::Duration;

use clap::Subcommand;
use ipfs_kit_core::id::TokenId;

use super::values::duration;

/// `private …`
#[derive(Debug, Subcommand)]
pub enum PrivateCommand {
    /// Show or change whether new content is private unless a command says otherwise
    Default {
        /// true or false
        #[arg(action = clap::ArgAction::Set, group = "change")]
        private: Option<bool>,
        /// Remove the default, so that a user has the cluster's
        #[arg(long, group = "change")]
        unset: bool,
        /// Change the default of this user, and not the cluster's
        #[arg(long, value_name = "NAME", requires = "change")]
        user: Option<String>,
    },
}

/// `share …`
#[derive(Debug, Subcommand)]
pub enum ShareCommand {
    /// Print a gateway link to a file or directory as it is now, even if it is private
    Create {
        /// CID, CID/PATH, or an absolute path in your mutable files
        path: String,
        /// Time after which the link stops working
        #[arg(long, value_name = "DURATION", value_parser = duration, default_value = "7d")]
        expire: Duration,
    },
    /// List your shares; for an administrator, everybody's
    Ls,
    /// Revoke a share
    Rm {
        /// ID of the share
        id: TokenId,
    },
}
