//! Arguments of `remote import` and `remote export`.

use std::time::Duration;

use clap::Args;
use ipfs_kit_config::ImportProfile;

use super::files::AckArg;
use super::values::{MetadataArgs, PlaceArgs, Replicas, duration, profile, replicas_or_zero};

/// How a command reaches a bucket itself, rather than through the node.
#[derive(Clone, Debug, Default, Args)]
pub struct BucketArgs {
    /// URL of the S3 server [default: AWS]
    #[arg(long, value_name = "URL")]
    pub endpoint: Option<String>,
    /// Region of the bucket [default: us-east-1]
    #[arg(long)]
    pub region: Option<String>,
    /// Use the credentials that are stored under this remote name, in remotes.credentials_file or the environment
    #[arg(long, value_name = "NAME")]
    pub credentials: Option<String>,
}

/// Arguments of `remote import`.
#[derive(Clone, Debug, Args)]
pub struct RemoteImportArgs {
    /// Bucket, or directory in a bucket, whose objects to add
    #[arg(value_name = "s3://BUCKET[/PREFIX]")]
    pub url: String,
    /// Access to the bucket
    #[command(flatten)]
    pub bucket: BucketArgs,
    /// Name of the pin [default: the last component of the URL]
    #[arg(long)]
    pub name: Option<String>,
    /// Number of replicas: N, or MIN-MAX; 0 keeps the content only on a remote [default: set by the cluster]
    #[arg(long, value_name = "N|MIN-MAX", value_parser = replicas_or_zero)]
    pub replicas: Option<Replicas>,
    /// Placement constraints
    #[command(flatten)]
    pub place: PlaceArgs,
    /// How to split files into blocks: unixfs-v1-2025 or unixfs-v0-2015 [default: set by the node]
    #[arg(long, value_parser = profile)]
    pub profile: Option<ImportProfile>,
    /// When to return: once the minimum number of replicas exists, or once this node has the data
    #[arg(long, value_enum, default_value_t)]
    pub ack: AckArg,
    /// Remove the pin after this time, such as 30d
    #[arg(long, value_name = "DURATION", value_parser = duration)]
    pub expire: Option<Duration>,
    /// Metadata to store with the pin
    #[command(flatten)]
    pub metadata: MetadataArgs,
}

/// Arguments of `remote export`.
#[derive(Clone, Debug, Args)]
pub struct RemoteExportArgs {
    /// CID, optionally followed by a path below it
    #[arg(value_name = "CID[/PATH]")]
    pub path: String,
    /// Destination; a single file gets exactly this key, unless the URL has no PREFIX or ends with /
    #[arg(value_name = "s3://BUCKET[/PREFIX]")]
    pub url: String,
    /// Access to the bucket
    #[command(flatten)]
    pub bucket: BucketArgs,
    /// Replace objects that were not exported from the same content
    #[arg(long)]
    pub overwrite: bool,
}
