//! `remote …`: storage outside the cluster.

use clap::{Args, Subcommand, ValueEnum};
use ipfs_kit_core::ops::{ReconcileAction, RemoteOptions};
use ipfs_kit_core::remote::RemoteKind;

use super::remote_transfer::{RemoteDecryptArgs, RemoteExportArgs, RemoteImportArgs};
use super::values::{duration, millis, size};

/// `remote …`
#[derive(Debug, Subcommand)]
pub enum RemoteCommand {
    /// Add an S3 bucket, a pinning service or a Storacha space
    ///
    /// Credentials are not part of a remote. Each node reads them from the file that the setting
    /// remotes.credentials_file names, or from its environment.
    Add(RemoteAddArgs),
    /// Change the options of a remote; omitted ones stay as they are
    Set(RemoteSetArgs),
    /// List the remotes
    Ls,
    /// Remove a remote, unless it has the only copy of a pin; nothing is deleted there
    Rm {
        /// Name of the remote
        name: String,
    },
    /// Remove a remote whose bucket is gone: like rm, but without listing the bucket after a restore
    Forget {
        /// Name of the remote
        name: String,
    },
    /// Test the endpoint, credentials, region, clock and permissions from every master
    Check {
        /// Name of the remote
        name: String,
    },
    /// Show what the remotes hold, what is pending, and what fails
    Status {
        /// Show only this remote, in more detail
        name: Option<String>,
    },
    /// Store a backup of the cluster state on an S3 remote now
    Backup {
        /// Name of the remote
        name: String,
    },
    /// Verify every block of a remote's packs, or every pin at a pinning service; what is lost is copied again
    Verify {
        /// Name of the remote
        name: String,
        /// Read only a random sample of about this percentage of the packs [default: 100]
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=100))]
        percent: Option<u8>,
    },
    /// List, adopt or delete the packs that the cluster state does not know
    ///
    /// After a cluster was restored or recovered, nothing is deleted or backed up on a remote until this has run to
    /// its end with --adopt or --delete.
    Reconcile(RemoteReconcileArgs),
    /// Add the objects below an S3 prefix as a directory
    Import(RemoteImportArgs),
    /// Write a file or directory to a bucket as ordinary objects
    Export(RemoteExportArgs),
    /// Generate, list and rotate the keys of encrypted remotes
    #[command(subcommand)]
    Key(RemoteKeyCommand),
    /// Download the packs of an encrypted remote as plain CAR files, and its backups; needs no node
    Decrypt(RemoteDecryptArgs),
}

/// `remote key …`
#[derive(Debug, Subcommand)]
pub enum RemoteKeyCommand {
    /// Print a new key, for encryption_key in the credentials of every master; needs no node
    Gen,
    /// List the keys of a remote, and what still needs each
    Ls {
        /// Name of the remote
        name: String,
    },
    /// Encrypt new objects with another key, which every master must have
    Rotate {
        /// Name of the remote
        name: String,
        /// ID of the key: the 16 digits that it begins with
        #[arg(value_name = "KEY_ID")]
        key: String,
    },
    /// Replace the packs that have an earlier key, in the background
    Reencrypt {
        /// Name of the remote
        name: String,
    },
}

/// Arguments of `remote add`.
#[derive(Clone, Debug, Args)]
pub struct RemoteAddArgs {
    /// Name of the remote: lower-case letters, digits and -
    pub name: String,
    /// s3://BUCKET or s3://BUCKET/PATH, or the base URL of the service
    pub url: String,
    /// Protocol of the remote
    #[arg(long, value_enum, default_value_t)]
    pub kind: KindArg,
    /// DID of the Storacha service
    #[arg(long, value_name = "DID")]
    pub service_did: Option<String>,
    /// Encrypt every object of an S3 remote, with the encryption_key in the masters' credentials
    #[arg(long)]
    pub encrypt: bool,
    /// What differs from the defaults
    #[command(flatten)]
    pub options: RemoteOptionArgs,
}

/// Arguments of `remote set`.
#[derive(Clone, Debug, Args)]
pub struct RemoteSetArgs {
    /// Name of the remote
    pub name: String,
    /// What changes
    #[command(flatten)]
    pub options: RemoteOptionArgs,
    /// Stop copying new pins that name no remote to this one
    #[arg(long, conflicts_with = "is_default")]
    pub no_default: bool,
}

/// The options that `remote add` and `remote set` share.
#[derive(Clone, Debug, Args)]
pub struct RemoteOptionArgs {
    /// URL of the S3 server; for a new remote AWS_ENDPOINT_URL, or AWS, unless set
    #[arg(long, value_name = "URL")]
    endpoint: Option<String>,
    /// Region of the bucket; for a new remote AWS_REGION, or us-east-1, unless set
    #[arg(long)]
    region: Option<String>,
    /// Copy new pins that name no remote to this one; on S3, copy the mutable files too
    #[arg(long = "default")]
    is_default: bool,
    /// How long to keep a pack that no pin uses; 1d unless set
    #[arg(long = "grace", value_name = "DURATION", value_parser = grace_ms)]
    grace_ms: Option<u64>,
    /// Archive pins that have a copy here and have not been read for this time; never unless set
    #[arg(long = "archive-after", value_name = "DURATION|never", value_parser = interval_ms)]
    archive_after_ms: Option<u64>,
    /// Time between backups of the cluster state to an S3 remote; 1h unless set
    #[arg(long = "backup-every", value_name = "DURATION|never", value_parser = interval_ms)]
    backup_every_ms: Option<u64>,
    /// Target size of a pack; 32MiB unless set
    #[arg(long = "pack-size", value_name = "SIZE", value_parser = size)]
    pack_bytes: Option<u64>,
}

impl From<RemoteOptionArgs> for RemoteOptions {
    fn from(args: RemoteOptionArgs) -> Self {
        Self {
            endpoint: args.endpoint,
            region: args.region,
            is_default: args.is_default.then_some(true),
            grace_ms: args.grace_ms,
            archive_after_ms: args.archive_after_ms,
            backup_every_ms: args.backup_every_ms,
            pack_bytes: args.pack_bytes,
        }
    }
}

/// The values of `--kind`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum KindArg {
    /// A bucket of an S3-compatible service
    #[default]
    S3,
    /// A Pinning Service API endpoint
    Pinning,
    /// A space of a Storacha upload service
    Storacha,
}

impl From<KindArg> for RemoteKind {
    fn from(kind: KindArg) -> Self {
        match kind {
            KindArg::S3 => Self::S3,
            KindArg::Pinning => Self::Pinning,
            KindArg::Storacha => Self::Storacha,
        }
    }
}

/// Arguments of `remote reconcile`.
#[derive(Clone, Debug, Args)]
pub struct RemoteReconcileArgs {
    /// Name of the remote
    pub name: String,
    /// Verify and keep the unknown packs, and pin their roots as archived
    #[arg(long, conflicts_with = "delete")]
    adopt: bool,
    /// Delete the unknown packs. Asks for confirmation
    #[arg(long)]
    delete: bool,
}

impl RemoteReconcileArgs {
    /// Without a flag, nothing is changed.
    pub fn action(&self) -> ReconcileAction {
        match (self.adopt, self.delete) {
            (true, _) => ReconcileAction::Adopt,
            (_, true) => ReconcileAction::Delete,
            _ => ReconcileAction::Report,
        }
    }
}

fn grace_ms(text: &str) -> Result<u64, String> {
    duration(text).map(millis)
}

/// In a request, 0 means never. A duration of zero is refused, because it reads as the opposite.
fn interval_ms(text: &str) -> Result<u64, String> {
    if text == "never" {
        return Ok(0);
    }
    match millis(duration(text)?) {
        0 => Err("expected at least 1s, or never".to_owned()),
        ms => Ok(ms),
    }
}
