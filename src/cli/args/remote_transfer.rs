//! Arguments of `remote import`, `remote export` and `remote decrypt`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use ipfs_kit_config::ImportProfile;
use ipfs_kit_remote::credentials::S3_OPTIONS;

use super::files::AckArg;
use super::values::{
    MetadataArgs, PlaceArgs, PrivateArg, Replicas, duration, profile, replicas_or_zero,
};

/// How a command reaches a bucket itself, rather than through the node.
#[derive(Clone, Debug, Default, Args)]
pub struct BucketArgs {
    /// URL of the S3 server [default: AWS_ENDPOINT_URL, the AWS profile, or AWS]
    #[arg(long, value_name = "URL")]
    pub endpoint: Option<String>,
    /// Region of the bucket [default: AWS_REGION, the AWS profile, or us-east-1]
    #[arg(long)]
    pub region: Option<String>,
    /// Use the credentials that are stored under this remote name, in remotes.credentials_file or the environment
    #[arg(long, value_name = "NAME")]
    pub credentials: Option<String>,
    /// Send requests without credentials, for a public bucket
    #[arg(long, conflicts_with = "credentials")]
    pub anonymous: bool,
    /// Set an S3 option of the credentials file, such as storage_class=STANDARD_IA or auth=role; can be repeated
    #[arg(long = "s3-option", value_name = "KEY=VALUE", value_parser = s3_option)]
    pub s3_options: Vec<(String, String)>,
}

fn s3_option(text: &str) -> Result<(String, String), String> {
    let pair = text.split_once('=').map(|(key, value)| (key.replace('-', "_"), value.to_owned()));
    pair.filter(|(key, _)| S3_OPTIONS.contains(&&**key)).ok_or_else(|| {
        format!("expected KEY=VALUE, with one of the keys {}", S3_OPTIONS.join(", "))
    })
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
    /// Who may read it
    #[command(flatten)]
    pub privacy: PrivateArg,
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

/// Arguments of `remote decrypt`.
#[derive(Clone, Debug, Args)]
pub struct RemoteDecryptArgs {
    /// URL that was given to remote add
    #[arg(value_name = "s3://BUCKET[/PATH]")]
    pub url: String,
    /// Directory to write to; files that it has already are skipped
    #[arg(long, value_name = "DIRECTORY")]
    pub to: PathBuf,
    /// Access to the bucket
    #[command(flatten)]
    pub bucket: BucketArgs,
    /// Prefix of the remote below the URL, if there are several
    #[arg(long)]
    pub prefix: Option<String>,
}
