//! S3, through `object_store`.
//!
//! `S3` is the client of a remote. [`open`] gives access to the ordinary objects of a bucket, and [`error`] translates
//! the errors of that access.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures_util::{FutureExt, TryFutureExt, TryStreamExt};
use ipfs_kit_actors::ports::Entropy;
use ipfs_kit_actors::ports::remote::{LISTED_MAX, ListedObject, RemoteClient, Reply};
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_adapters::http_client::Retries;
use ipfs_kit_content::pack::PACK_BYTES_MAX;
use ipfs_kit_core::remote::objects::RemoteObject;
use ipfs_kit_core::remote::{KeyId, Remote, RemoteError, RemoteFault, split_s3_url};
use object_store::aws::AmazonS3;
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::path::Path;
use object_store::{Attributes, GetOptions, ObjectStore, ObjectStoreExt};
use reqwest::StatusCode;

use crate::credentials::{Credentials, variable};
use crate::encryption::{self, HEADER_BYTES, Keyring};
use crate::http::{endpoint_error, status_error};

mod auth;
mod connector;
mod encrypted;
mod environment;
mod keys;
mod options;
mod responses;
mod store;
#[cfg(feature = "testkit")]
pub mod testkit;
#[cfg(test)]
mod tests;

use encrypted::Encrypted;
use environment::{Environment, Variables};
pub(crate) use options::Options;
pub use store::Store;

/// The directory of the objects that `check` writes.
const PROBES: &str = "probes";
/// Requests for one listing. A server may return short or empty pages.
const PAGES_MAX: usize = LISTED_MAX;

/// A bucket for a command. AWS's variables and profiles supply what the arguments do not. Objects are streamed, so the
/// caller limits their size.
///
/// # Errors
/// There are no credentials, or an argument is malformed. No request is made.
pub fn open(
    bucket: &str,
    endpoint: Option<&str>,
    region: Option<&str>,
    credentials: &Credentials,
) -> Result<Store, RemoteError> {
    open_in(bucket, endpoint, region, credentials, &variable)
}

fn open_in(
    bucket: &str,
    endpoint: Option<&str>,
    region: Option<&str>,
    credentials: &Credentials,
    variable: Variables<'_>,
) -> Result<Store, RemoteError> {
    let environment = Environment::load(credentials, variable, Some("default"))?;
    let options = Options::find(credentials, &environment)?.ok_or_else(|| {
        let reason = "there are no S3 credentials in the credentials file, in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or as static keys in the AWS profile";
        RemoteError::new(RemoteFault::Credentials, reason)
    })?;
    // The variables describe their own keys' server, which must not get those of a remote.
    let defaults = match credentials.get("access_key_id") {
        Some(_) => (None, None),
        None => (environment.endpoint(), environment.region()),
    };
    let (endpoint, region) = (endpoint.or(defaults.0.as_deref()), region.or(defaults.1.as_deref()));
    Ok(store::build(bucket, endpoint, region, &options, Retries::Long)?.0)
}

/// The endpoint and the region that AWS's variables or `AWS_PROFILE` give a new remote. Nodes never read them, so
/// that a remote cannot move.
///
/// # Errors
/// A file of profiles is malformed.
pub fn default_location() -> Result<(Option<String>, Option<String>), RemoteError> {
    Environment::load(&Credentials::default(), &variable, None)
        .map(|it| (it.endpoint(), it.region()))
}

/// The options of a node; `None` if it has no credentials. Its user's default profile is not meant for any remote.
pub(crate) fn options(credentials: &Credentials) -> Result<Option<Options>, RemoteError> {
    Options::find(credentials, &Environment::load(credentials, &variable, None)?)
}

/// Whether a failed read may concern only this object, which is in cold storage, denied or transcoded.
pub fn is_about_object(error: &RemoteError) -> bool {
    error.fault == RemoteFault::Permission
        || error.reason.contains("InvalidObjectState")
        || error.reason == connector::NO_LENGTH
}

/// Whether the server may have rejected a request for a header that it does not know.
pub fn is_not_understood(failure: &object_store::Error) -> bool {
    let RemoteError { fault, reason } = error(failure);
    let has_status = |status| reason.starts_with(&status_error(status, "").reason);
    fault == RemoteFault::Endpoint
        && (has_status(StatusCode::BAD_REQUEST) || has_status(StatusCode::NOT_IMPLEMENTED))
}

/// What went wrong in a request to a bucket from [`open`].
pub fn error(error: &object_store::Error) -> RemoteError {
    let mut cause: &(dyn std::error::Error + 'static) = error;
    while let Some(source) = cause.source() {
        if let Some(found) = source.downcast_ref::<RemoteError>() {
            return found.clone();
        }
        cause = source;
    }
    match error {
        object_store::Error::NotFound { path, .. } => {
            RemoteError::new(RemoteFault::Missing, format!("the object {path} does not exist"))
        }
        object_store::Error::Precondition { path, .. } => {
            RemoteError::new(RemoteFault::Refused, format!("the object {path} has changed"))
        }
        object_store::Error::InvalidPath { source } => {
            RemoteError::new(RemoteFault::Refused, format!("unsupported object key: {source}"))
        }
        _ => endpoint_error(format!("unexpected response: {cause}")),
    }
}

/// The objects below a remote's prefix.
pub(crate) struct S3 {
    store: AmazonS3,
    writer: Store,
    /// The URL's path and the remote's prefix, each followed by a slash.
    root: String,
    /// `None` for a plain remote.
    encrypted: Option<Encrypted>,
}

impl S3 {
    /// No request is made. An encrypted remote needs its `keys`, with the ID of the current one.
    pub(crate) fn new(
        remote: &Remote,
        options: &Options,
        keys: Option<(Keyring, KeyId)>,
    ) -> Result<Self, RemoteError> {
        let unknown = || RemoteError::new(RemoteFault::Credentials, "its current key is not known");
        let keys = remote.is_encrypted().then(|| keys.ok_or_else(unknown)).transpose()?;
        let encrypted =
            keys.map(|(keys, key)| Encrypted::new(keys, key, &remote.prefix)).transpose()?;
        if let Some(class @ ("GLACIER" | "DEEP_ARCHIVE")) = options.storage_class.as_deref() {
            let reason = format!(
                "a remote cannot have the storage_class {class}, because its packs are read back"
            );
            return Err(RemoteError::new(RemoteFault::Credentials, reason));
        }
        let (bucket, path) = split_s3_url(&remote.url)
            .ok_or_else(|| endpoint_error("an S3 URL is s3://BUCKET or s3://BUCKET/PATH"))?;
        let (writer, store) = store::build(
            bucket,
            remote.endpoint.as_deref(),
            remote.region.as_deref(),
            options,
            Retries::Brief,
        )?;
        Ok(Self {
            store,
            writer,
            root: with_slash(path) + with_slash(&remote.prefix).as_str(),
            encrypted,
        })
    }

    fn path(&self, object: &RemoteObject) -> Result<Path, RemoteError> {
        Path::parse(format!("{}{}", self.root, object.name))
            .map_err(|source| error(&object_store::Error::InvalidPath { source }))
    }

    async fn read(&self, object: &RemoteObject, range: Range<u64>) -> Result<Bytes, RemoteError> {
        let Some(encrypted) = &self.encrypted else {
            return Ok(self.read_stored(object, range.clone(), range.end).await?.0.freeze());
        };
        let frames = self.read_stored(object, encryption::stored_range(&range), 0).await?;
        encrypted.decrypt(object, frames, range).await
    }

    /// A range as it is stored, and the object's size. The object may end within the range, but not before `end_min`.
    async fn read_stored(
        &self,
        object: &RemoteObject,
        range: Range<u64>,
        end_min: u64,
    ) -> Result<(BytesMut, u64), RemoteError> {
        let path = self.path(object)?;
        let options = GetOptions::new().with_range(Some(range.clone()));
        let result = self.store.get_opts(&path, options).await.map_err(|it| error(&it))?;
        // object_store has checked that the range differs only if the object ends within it.
        let (range, size) = (result.range.clone(), result.meta.size);
        if range.end < end_min {
            let reason = format!("the object {path} has only {size} bytes");
            return Err(RemoteError::new(RemoteFault::Corrupt, reason));
        }
        let wanted = (range.end - range.start) as usize;
        let wrong_length = || endpoint_error("the response does not have the length of its range");
        let mut bytes = BytesMut::with_capacity(wanted.min(PACK_BYTES_MAX));
        let mut chunks = result.into_stream();
        while let Some(chunk) = chunks.try_next().await.map_err(|it| error(&it))? {
            if chunk.len() > wanted - bytes.len() {
                return Err(wrong_length());
            }
            bytes.extend_from_slice(&chunk);
        }
        if bytes.len() == wanted { Ok((bytes, size)) } else { Err(wrong_length()) }
    }

    async fn list_pages(
        &self,
        directory: &str,
        after: &str,
    ) -> Result<Vec<ListedObject>, RemoteError> {
        let prefix = format!("{}{}", self.root, with_slash(directory));
        let mut listed: Vec<ListedObject> = Vec::new();
        let mut offset = (!after.is_empty()).then(|| format!("{}{after}", self.root));
        let mut page_token = None;
        for _ in 0..PAGES_MAX {
            let options = PaginatedListOptions {
                offset: offset.take(),
                delimiter: Some("/".into()),
                max_keys: Some(LISTED_MAX),
                page_token,
                ..PaginatedListOptions::default()
            };
            let page = self.store.list_paginated(Some(prefix.as_str()), options).await;
            let page = page.map_err(|it| error(&it))?;
            for object in &page.result.objects {
                let key: &str = object.location.as_ref();
                // Some tools store a directory as an object, whose slash object_store removes.
                if prefix.strip_suffix('/') == Some(key) {
                    continue;
                }
                if !key.starts_with(&prefix) {
                    return Err(endpoint_error("the server lists objects outside the prefix"));
                }
                let name = &key[self.root.len()..];
                if listed.last().is_some_and(|last| last.name.as_str() >= name) {
                    return Err(endpoint_error("the server does not list objects in order"));
                }
                if name > after {
                    let bytes = if self.encrypted.is_some() {
                        encryption::plain_bytes(object.size)
                    } else {
                        object.size
                    };
                    listed.push(ListedObject { name: name.to_owned(), bytes });
                }
            }
            page_token = page.page_token.filter(|token| !token.is_empty());
            if page_token.is_none() || listed.len() >= LISTED_MAX {
                listed.truncate(LISTED_MAX);
                return Ok(listed);
            }
        }
        Err(endpoint_error(format!("the listing has not ended after {PAGES_MAX} requests")))
    }

    /// Writes and reads a probe, and returns the result of deleting it.
    async fn probe(&self) -> Result<Result<(), RemoteError>, RemoteError> {
        let mut random = [0u8; 8];
        SystemEntropy.fill(&mut random);
        let probe = RemoteObject::named(format!("{PROBES}/{:016x}", u64::from_be_bytes(random)));
        let content = Bytes::from(probe.name.clone());
        self.put(&probe, content.clone()).await.map_err(|it| probe_error("write", &it))?;
        let checked = self.check_probe(&probe, &content).await;
        let deleted = self.delete(&probe).await.map_err(|it| probe_error("delete", &it));
        checked.map(|()| deleted)
    }

    /// Reads a probe whole and in part, and finds it in a listing.
    async fn check_probe(&self, probe: &RemoteObject, content: &Bytes) -> Result<(), RemoteError> {
        for range in [0..content.len(), 1..content.len() - 1] {
            let read = self.get(probe, range.start as u64..range.end as u64).await;
            if read.map_err(|it| probe_error("read", &it))? != content.slice(range) {
                return Err(endpoint_error("the server returned other bytes than were stored"));
            }
        }
        let just_before = &probe.name[..probe.name.len() - 1];
        let listed = self.list(PROBES, just_before).await.map_err(|it| probe_error("list", &it))?;
        if !listed.iter().any(|object| object.name == probe.name) {
            return Err(endpoint_error("the server does not list an object that it has stored"));
        }
        Ok(())
    }
}

fn with_slash(directory: &str) -> String {
    if directory.is_empty() { String::new() } else { format!("{directory}/") }
}

/// A lost probe shows a faulty server rather than a damaged pack.
fn probe_error(verb: &str, error: &RemoteError) -> RemoteError {
    let fault = if error.is_damage() { RemoteFault::Endpoint } else { error.fault };
    RemoteError::new(fault, format!("cannot {verb} a probe: {error}"))
}

impl RemoteClient for S3 {
    fn check(&self) -> Reply<'_, ()> {
        Box::pin(async move { self.probe().await? })
    }

    fn check_uploads(&self) -> Reply<'_, ()> {
        Box::pin(self.probe().map_ok(drop))
    }

    fn put<'a>(&'a self, object: &'a RemoteObject, bytes: Bytes) -> Reply<'a, Option<String>> {
        Box::pin(async move {
            let bytes = match &self.encrypted {
                Some(encrypted) => encrypted.encrypt(object, bytes).await?,
                None => bytes,
            };
            let (path, bytes) = (&self.path(object)?, &bytes);
            let put = |store: Arc<dyn ObjectStore>, attributes: Attributes| {
                async move { store.put_opts(path, bytes.clone().into(), attributes.into()).await }
                    .boxed()
            };
            self.writer.write(put).await.map_err(|it| error(&it))?;
            Ok(None)
        })
    }

    fn get<'a>(&'a self, object: &'a RemoteObject, range: Range<u64>) -> Reply<'a, Bytes> {
        Box::pin(self.read(object, range))
    }

    fn key_of<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, KeyId> {
        Box::pin(async move {
            let (header, _) = self.read_stored(object, 0..HEADER_BYTES as u64, 0).await?;
            encryption::key_of(&header).map_err(|error| error.of(&object.name))
        })
    }

    fn list<'a>(&'a self, directory: &'a str, after: &'a str) -> Reply<'a, Vec<ListedObject>> {
        Box::pin(self.list_pages(directory, after))
    }

    fn delete<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, ()> {
        Box::pin(async move {
            let path = self.path(object)?;
            match self.store.delete(&path).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
                Err(other) => Err(error(&other)),
            }
        })
    }
}
