//! S3, through `object_store`.
//!
//! [`S3`] is the client of a remote. [`open`] gives access to the ordinary objects of a bucket, and [`error`] translates
//! the errors of that access.

use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use futures_util::{TryFutureExt, TryStreamExt};
use ipfs_kit_actors::ports::Entropy;
use ipfs_kit_actors::ports::remote::{LISTED_MAX, ListedObject, RemoteClient, Reply};
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_content::pack::PACK_BYTES_MAX;
use ipfs_kit_core::remote::objects::RemoteObject;
use ipfs_kit_core::remote::{Remote, RemoteError, RemoteFault, split_s3_url};
use object_store::aws::AmazonS3;
use object_store::list::{PaginatedListOptions, PaginatedListStore};
use object_store::path::Path;
use object_store::{GetOptions, ObjectStore, ObjectStoreExt, PutOptions};

use crate::credentials::{Credentials, variable};
use crate::http::{deadline, endpoint_error, within};

mod connector;
mod keys;
mod responses;
mod store;
#[cfg(test)]
mod tests;

use keys::Keys;

/// The directory of the objects that `check` writes.
const PROBES: &str = "probes";
/// Requests for one listing. A server may return short or empty pages.
const PAGES_MAX: usize = LISTED_MAX;

/// A bucket, on AWS unless there is an endpoint. Without S3 keys in `credentials`, those in `AWS_ACCESS_KEY_ID`,
/// `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN` are used. Objects are streamed, so the caller limits their size.
///
/// # Errors
/// There are no credentials, or an argument is malformed. No request is made.
pub fn open(
    bucket: &str,
    endpoint: Option<&str>,
    region: Option<&str>,
    credentials: &Credentials,
) -> Result<Arc<dyn ObjectStore>, RemoteError> {
    let keys = Keys::find(credentials, variable)?.ok_or_else(|| {
        let reason = "there are no S3 credentials in the credentials file, or in AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY";
        RemoteError::new(RemoteFault::Credentials, reason)
    })?;
    Ok(Arc::new(store::build(bucket, endpoint, region, keys)?))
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
pub struct S3 {
    store: AmazonS3,
    /// The URL's path and the remote's prefix, each followed by a slash.
    root: String,
}

impl S3 {
    /// A client with credentials as for [`open`]; `None` if there are none.
    ///
    /// # Errors
    /// The credentials are incomplete, or the remote is malformed. No request is made.
    pub fn new(remote: &Remote, credentials: &Credentials) -> Result<Option<Self>, RemoteError> {
        let Some(keys) = Keys::find(credentials, variable)? else { return Ok(None) };
        let (bucket, path) = split_s3_url(&remote.url)
            .ok_or_else(|| endpoint_error("an S3 URL is s3://BUCKET or s3://BUCKET/PATH"))?;
        let store =
            store::build(bucket, remote.endpoint.as_deref(), remote.region.as_deref(), keys)?;
        Ok(Some(Self { store, root: with_slash(path) + with_slash(&remote.prefix).as_str() }))
    }

    fn path(&self, object: &RemoteObject) -> Result<Path, RemoteError> {
        Path::parse(format!("{}{}", self.root, object.name))
            .map_err(|source| error(&object_store::Error::InvalidPath { source }))
    }

    async fn read(&self, object: &RemoteObject, range: Range<u64>) -> Result<Bytes, RemoteError> {
        let path = self.path(object)?;
        let options = GetOptions::new().with_range(Some(range.clone()));
        let result = self.store.get_opts(&path, options).await.map_err(|it| error(&it))?;
        // object_store has checked that the range differs only if the object ends within it.
        if result.range != range {
            let reason = format!("the object {path} has only {} bytes", result.meta.size);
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
        if bytes.len() == wanted { Ok(bytes.freeze()) } else { Err(wrong_length()) }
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
                    listed.push(ListedObject { name: name.to_owned(), bytes: object.size });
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
            let (path, limit) = (self.path(object)?, deadline(bytes.len() as u64));
            let put = self.store.put_opts(&path, bytes.into(), PutOptions::default());
            within(limit, put.map_err(|it| error(&it))).await?;
            Ok(None)
        })
    }

    fn get<'a>(&'a self, object: &'a RemoteObject, range: Range<u64>) -> Reply<'a, Bytes> {
        let limit = deadline(range.end.saturating_sub(range.start));
        Box::pin(within(limit, self.read(object, range)))
    }

    fn list<'a>(&'a self, directory: &'a str, after: &'a str) -> Reply<'a, Vec<ListedObject>> {
        let limit = deadline(connector::DOCUMENT_BYTES_MAX as u64);
        Box::pin(within(limit, self.list_pages(directory, after)))
    }

    fn delete<'a>(&'a self, object: &'a RemoteObject) -> Reply<'a, ()> {
        Box::pin(within(deadline(0), async move {
            let path = self.path(object)?;
            match self.store.delete(&path).await {
                Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
                Err(other) => Err(error(&other)),
            }
        }))
    }
}
