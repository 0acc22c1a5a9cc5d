//! A bucket that a command accesses itself, and what `remote import` and `remote export` share.

use std::ops::Range;

use bytes::{Bytes, BytesMut};
use ipfs_kit_client::Client;
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_config::Settings;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::ByteRange;
use ipfs_kit_core::remote::marks::NO_REMOTE;
use ipfs_kit_core::remote::{RemoteError, RemoteFault, is_http_url, is_name, split_s3_url};
use ipfs_kit_remote::credentials::Credentials;
use ipfs_kit_remote::encryption::Keyring;
use ipfs_kit_remote::s3;
use object_store::path::Path;
use object_store::{GetOptions, GetResult};

use crate::args::BucketArgs;
use crate::error::{CliError, Done, VerbResult};
use crate::plain::say;

#[cfg(test)]
pub(super) mod tests;

/// A parsed `s3://BUCKET[/PATH]`.
#[derive(Clone, Debug)]
pub(super) struct Location {
    /// The bucket's name.
    pub(super) bucket: String,
    /// Empty for the whole bucket.
    pub(super) path: Path,
}

impl Location {
    /// The error does not repeat the URL, which might contain a secret.
    pub(super) fn parse(url: &str) -> Result<Self, CliError> {
        let parsed = split_s3_url(url).and_then(|(bucket, path)| {
            Some(Self { bucket: bucket.to_owned(), path: Path::parse(path).ok()? })
        });
        parsed.ok_or_else(|| {
            CliError::new(Code::Usage, "the URL is not s3://BUCKET or s3://BUCKET/PATH")
                .hint("name the server with --endpoint")
        })
    }

    /// The key of an object at this path below the location. Nothing in it is percent-encoded.
    pub(super) fn key(&self, relative: &str) -> Result<Path, CliError> {
        Path::parse(format!("{}/{relative}", self.path)).map_err(|error| {
            CliError::new(Code::Usage, format!("{relative:?} is not a valid key")).because(&error)
        })
    }

    /// Its URL, without a slash at the end.
    pub(super) fn url(&self) -> String {
        self.url_of(&self.path)
    }

    /// The URL of a full key in the same bucket.
    pub(super) fn url_of(&self, key: &Path) -> String {
        format!("s3://{}/{key}", self.bucket).trim_end_matches('/').to_owned()
    }
}

/// A location, and a client for its bucket.
pub(super) struct Bucket {
    /// Takes full keys.
    pub(super) store: s3::Store,
    /// What the user has named.
    pub(super) location: Location,
    /// The encryption keys beside the credentials. Import and export do not use them.
    pub(super) keys: Keyring,
}

impl Bucket {
    /// Loads the credentials. Nothing is sent yet.
    pub(super) fn open(
        settings: &Settings,
        location: Location,
        args: &BucketArgs,
    ) -> Result<Self, CliError> {
        let BucketArgs { endpoint, region, credentials: name, anonymous, s3_options } = args;
        if !endpoint.as_deref().is_none_or(is_http_url) {
            let message = "--endpoint must begin with https:// or http://, and have no user, password or query";
            return Err(CliError::new(Code::Usage, message));
        }
        if !name.as_deref().is_none_or(is_name) {
            let message =
                "--credentials takes the name of a remote, not the credentials themselves";
            return Err(CliError::new(Code::Usage, message));
        }
        let failed =
            |error: RemoteError| remote_error(format!("cannot open {}", location.url()), &error);
        // No remote has the name `none`, which leaves the AWS variables.
        let name = name.as_deref().unwrap_or(NO_REMOTE);
        let mut credentials =
            Credentials::load(&settings.credentials_file(), name).map_err(failed)?;
        if name != NO_REMOTE && credentials == Credentials::default() {
            say(&format!(
                "warning: no credentials are stored as [{name}]; trying AWS's variables and profile"
            ));
        }
        s3_options.iter().for_each(|(key, value)| credentials.set(key, value));
        if *anonymous {
            credentials.set("auth", "anonymous");
        }
        let store =
            s3::open(&location.bucket, endpoint.as_deref(), region.as_deref(), &credentials)
                .map_err(failed)?;
        store.on_retry(|error| say(&format!("warning: {error}; retrying")));
        let keys = Keyring::of(&credentials).map_err(|error| {
            CliError::new(Code::Config, error.reason)
                .hint(format!("correct it in the credentials of [{name}]"))
        })?;
        Ok(Self { store, location, keys })
    }

    /// An object's size and attributes; `None` if it does not exist.
    pub(super) async fn head(&self, key: &Path) -> object_store::Result<Option<GetResult>> {
        match self.store.objects.get_opts(key, GetOptions::new().with_head(true)).await {
            Ok(found) => Ok(Some(found)),
            Err(object_store::Error::NotFound { .. }) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The failure to `verb` the object or directory at `key`.
    pub(super) fn error(&self, verb: &str, key: &Path, error: &object_store::Error) -> CliError {
        remote_error(format!("cannot {verb} {}", self.location.url_of(key)), &s3::error(error))
    }
}

/// The faults' own hints are about configured remotes, not about flags.
pub(super) fn remote_error(what: String, error: &RemoteError) -> CliError {
    let hint = match error.fault {
        RemoteFault::Endpoint | RemoteFault::Missing => {
            "check the URL, --endpoint and the S3 options, and that the service is up"
        }
        RemoteFault::Credentials => {
            "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY or AWS_PROFILE, select a section of remotes.credentials_file with --credentials, or pass --anonymous; for auth=role, check the role's variables"
        }
        RemoteFault::Region => "pass the bucket's region with --region",
        RemoteFault::Permission => "check what these credentials may do in the bucket",
        RemoteFault::Throttled | RemoteFault::Corrupt => "run the command again",
        RemoteFault::Clock | RemoteFault::Refused => error.fault.hint(),
    };
    CliError::new(Code::Remote, what).because(error).hint(hint)
}

/// Consecutive ranges of `step_bytes` that cover `size_bytes`; the last may be shorter.
pub(super) fn ranges(size_bytes: u64, step_bytes: u64) -> impl Iterator<Item = Range<u64>> {
    (0..size_bytes.div_ceil(step_bytes)).map(move |index| {
        let start = index * step_bytes;
        start..start + step_bytes.min(size_bytes - start)
    })
}

/// Exactly this range of a file on the node.
pub(super) async fn read_file(
    client: &Client,
    file: &Cid,
    range: Range<u64>,
) -> Result<Bytes, CliError> {
    let len_bytes = range.end - range.start;
    if len_bytes == 0 {
        return Ok(Bytes::new());
    }
    let range = ByteRange { offset: range.start, length: Some(len_bytes) };
    let mut download = client.cat(&file.to_string(), range).await?;
    let mut bytes = BytesMut::with_capacity(len_bytes as usize);
    while bytes.len() as u64 <= len_bytes
        && let Some(chunk) = download.next().await?
    {
        bytes.extend_from_slice(&chunk);
    }
    if bytes.len() as u64 != len_bytes {
        return Err(CliError::new(Code::Content, format!("{file} does not have its stated size")));
    }
    Ok(bytes.freeze())
}

/// Ends with `E_LEFT_OUT` if some entries were not `transferred`.
pub(super) fn with_left_out(done: Done, left_out: &LeftOut, transferred: &str) -> VerbResult {
    if left_out.is_empty() {
        return Ok(done);
    }
    let message = format!("not {transferred}:\n{}", left_out.lines().join("\n"));
    Err(CliError::new(Code::LeftOut, message)
        .hint(format!("everything else was {transferred}"))
        .into())
}
