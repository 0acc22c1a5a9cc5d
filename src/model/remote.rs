//! Remotes: storage outside the cluster that keeps copies of pins.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

mod error;
mod key;
pub mod marks;
pub mod objects;

pub use error::{RemoteError, RemoteFault};
pub use key::KeyId;

/// Remotes of one cluster.
pub const REMOTES_MAX: usize = 8;
/// Bytes of a remote's name.
pub const NAME_BYTES_MAX: usize = 32;
/// Bytes of a URL, a region or a DID.
pub const TEXT_BYTES_MAX: usize = 1024;
/// The smallest target size of a pack.
pub const PACK_BYTES_MIN: u64 = 4 << 10;
/// The largest target size of a pack. A pack exceeds its target by less than one block.
pub const PACK_BYTES_MAX: u64 = 128 << 20;
/// Ends the prefix of an encrypted remote. A remote's prefix never changes, so neither does that.
pub const ENCRYPTED_SUFFIX: &str = ".enc";

const SECOND_MS: u64 = 1_000;
const HOUR_MS: u64 = 3_600 * SECOND_MS;
const DURATION_MS_MAX: u64 = 3_650 * 24 * HOUR_MS;

/// The protocol of a remote.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum RemoteKind {
    /// A bucket of an S3-compatible service.
    S3,
    /// A Pinning Service API endpoint. It fetches the content itself, and cannot be read back.
    Pinning,
    /// A space of a Storacha upload service.
    Storacha,
}

impl RemoteKind {
    /// Whether content is stored there as packs, which can be read back.
    pub fn has_packs(self) -> bool {
        self != Self::Pinning
    }

    /// Whether it may have a copy of a root. All but S3 publish what they store.
    pub fn may_hold(self, root: &crate::id::Cid) -> bool {
        self == Self::S3 || !root.is_private()
    }
}

impl fmt::Display for RemoteKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::S3 => "s3",
            Self::Pinning => "pinning",
            Self::Storacha => "storacha",
        })
    }
}

/// A remote. It has no credentials: each member reads those from its own environment or file.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct Remote {
    /// Lower-case letters, digits and `-`.
    pub name: String,
    /// Its protocol.
    pub kind: RemoteKind,
    /// `s3://BUCKET[/PATH]`, or the base URL of the service.
    pub url: String,
    /// S3: the server's URL; absent for AWS.
    pub endpoint: Option<String>,
    /// S3: the bucket's region; `us-east-1` if absent.
    pub region: Option<String>,
    /// Storacha: the DID of the service.
    pub service_did: Option<String>,
    /// The name, a random suffix, and `.enc` if it is encrypted. Objects are stored below it, and pins at a pinning service have it as their name.
    pub prefix: String,
    /// How it is used.
    pub policy: RemotePolicy,
}

/// How a remote is used.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct RemotePolicy {
    /// Whether pins that name no remote get a copy on this one.
    pub is_default: bool,
    /// How long a pack that no pin uses is kept, in milliseconds.
    pub grace_ms: u64,
    /// Pins that have a copy here are archived when they have not been read for so many milliseconds.
    pub archive_after_ms: Option<u64>,
    /// S3: the shortest time between scheduled backups of the cluster state, in milliseconds; absent if there are none.
    pub backup_every_ms: Option<u64>,
    /// The target size of a pack.
    pub pack_bytes: u64,
}

impl RemotePolicy {
    /// The defaults for a kind of remote.
    pub fn of(kind: RemoteKind) -> Self {
        Self {
            is_default: false,
            grace_ms: 24 * HOUR_MS,
            archive_after_ms: None,
            backup_every_ms: (kind == RemoteKind::S3).then_some(HOUR_MS),
            pack_bytes: 32 << 20,
        }
    }
}

/// Whether a text can name a remote. It becomes part of object keys and of environment variables.
pub fn is_name(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    name.len() <= NAME_BYTES_MAX
        && name.starts_with(|first: char| first.is_ascii_lowercase())
        && name.bytes().all(is_allowed)
        && name != marks::NO_REMOTE
}

/// The prefix of a new remote.
pub fn prefix(name: &str, random: [u8; 8]) -> String {
    format!("{name}-{}", hex::encode(random))
}

/// The name of the remote that wrote below a prefix; `None` if no remote has such a prefix.
pub fn name_in_prefix(prefix: &str) -> Option<&str> {
    let (name, random) =
        prefix.strip_suffix(ENCRYPTED_SUFFIX).unwrap_or(prefix).rsplit_once('-')?;
    let is_random = random.len() == 16 && random.bytes().all(|byte| byte.is_ascii_hexdigit());
    (is_random && is_name(name)).then_some(name)
}

/// The bucket and the path of `s3://BUCKET[/PATH]`. The path has no slash at either end, and may be empty.
pub fn split_s3_url(url: &str) -> Option<(&str, &str)> {
    let rest = url.strip_prefix("s3://")?;
    let (bucket, path) = rest.split_once('/').unwrap_or((rest, ""));
    let path = path.trim_end_matches('/');
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-_".contains(&byte);
    let is_plain =
        |name: &str| !matches!(name, "" | "." | "..") && !name.contains(char::is_control);
    let has_bucket = !bucket.is_empty() && bucket.bytes().all(is_allowed);
    (has_bucket && (path.is_empty() || path.split('/').all(is_plain))).then_some((bucket, path))
}

/// Whether a URL is for HTTP, and has no place for a secret: no user, query or fragment.
pub fn is_http_url(url: &str) -> bool {
    let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
    let is_allowed = |byte: u8| byte.is_ascii_graphic() && !b"@?#\\".contains(&byte);
    rest.is_some_and(|rest| {
        !rest.is_empty() && !rest.starts_with('/') && rest.bytes().all(is_allowed)
    })
}

fn require(holds: bool, rule: &'static str) -> Result<(), &'static str> {
    if holds { Ok(()) } else { Err(rule) }
}

impl Remote {
    /// Whether its objects are encrypted.
    pub fn is_encrypted(&self) -> bool {
        self.prefix.ends_with(ENCRYPTED_SUFFIX)
    }

    /// Checks its form.
    ///
    /// # Errors
    /// The rule that it breaks. The text repeats no value, which might be a misplaced secret.
    pub fn check(&self) -> Result<(), &'static str> {
        let Self { name, kind, url, endpoint, region, service_did, prefix, policy } = self;
        let texts = [endpoint, region, service_did].into_iter().flatten().chain([url]);
        let longest = texts.map(String::len).max().unwrap_or_default();
        require(longest <= TEXT_BYTES_MAX, "a URL, region or DID has at most 1024 bytes")?;
        require(
            is_name(name),
            "a remote's name has 1 to 32 lower-case letters, digits and '-', begins with a letter, and is not \"none\"",
        )?;
        require(name_in_prefix(prefix) == Some(name), "the prefix does not belong to the name")?;
        let http =
            "a service's URL begins with https:// or http://, and has no user, password or query";
        if *kind == RemoteKind::S3 {
            require(split_s3_url(url).is_some(), "an S3 URL is s3://BUCKET or s3://BUCKET/PATH")?;
            require(endpoint.as_deref().is_none_or(is_http_url), http)?;
        } else {
            require(is_http_url(url), http)?;
            require(
                endpoint.is_none() && region.is_none(),
                "only S3 has an endpoint and a region",
            )?;
            require(policy.backup_every_ms.is_none(), "only S3 can store backups")?;
            require(!self.is_encrypted(), "only an S3 remote can be encrypted")?;
        }
        let is_plain = |text: &str| {
            !text.is_empty()
                && text.bytes().all(|it| it.is_ascii_alphanumeric() || b"-_.:%".contains(&it))
        };
        require(region.as_deref().is_none_or(is_plain), "a region has letters, digits and '-'")?;
        let has_did =
            service_did.as_deref().is_some_and(|it| it.starts_with("did:") && is_plain(it));
        match kind {
            RemoteKind::Storacha => require(has_did, "Storacha needs the DID of the service")?,
            _ => require(service_did.is_none(), "only Storacha has a service DID")?,
        }
        require(
            kind.has_packs() || policy.archive_after_ms.is_none(),
            "content cannot be archived on a pinning service, because it cannot be read back",
        )?;
        let durations = [Some(policy.grace_ms), policy.archive_after_ms, policy.backup_every_ms];
        require(
            durations.into_iter().flatten().all(|ms| (SECOND_MS..=DURATION_MS_MAX).contains(&ms)),
            "the grace period and the intervals are between 1 second and 10 years",
        )?;
        let sizes = PACK_BYTES_MIN..=PACK_BYTES_MAX;
        require(sizes.contains(&policy.pack_bytes), "the pack size is between 4 KiB and 128 MiB")
    }
}
