//! Writing one file as an object.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_remote::s3;
use object_store::{Attribute, Attributes, MultipartUpload, ObjectStore, PutMode, PutOptions};
use tokio::runtime::Handle;
use tokio::sync::Mutex;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::timeout;

use super::walk::File;
use crate::error::CliError;
use crate::plain::say;
use crate::remote::bucket::{Bucket, ranges};

/// The metadata that has the file's CID; S3 shows it as `x-amz-meta-ipfs-cid`.
const CID_ATTRIBUTE: Attribute = Attribute::Metadata(Cow::Borrowed("ipfs-cid"));
/// The largest file that is written with one request, and the smallest part of a larger one.
const PART_BYTES: u64 = 8 << 20;
/// S3's limit for one object.
const PARTS_MAX: u64 = 10_000;
/// The largest file. Its parts have about 525 MiB.
const FILE_BYTES_MAX: u64 = 5 << 40;
/// Parts that are in memory at once.
const PARTS_IN_FLIGHT_MAX: usize = 4;
/// How long the end of the command waits for an abort.
const ABORT_WITHIN: Duration = Duration::from_secs(10);

/// What became of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    /// Its object was created or replaced.
    Written,
    /// An earlier export had written it.
    Unchanged,
}

/// Writes objects; it needs a multi-threaded runtime.
pub(super) struct Uploader<'a> {
    bucket: &'a Bucket,
    overwrite: bool,
    is_conditional: AtomicBool,
    /// Allows one multipart upload at a time, which limits memory.
    multipart: Mutex<()>,
}

impl<'a> Uploader<'a> {
    /// Without `overwrite`, an object with other content is an error.
    pub(super) fn new(bucket: &'a Bucket, overwrite: bool) -> Self {
        bucket.store.set_creates_only(!overwrite);
        Self {
            bucket,
            overwrite,
            is_conditional: AtomicBool::new(!overwrite),
            multipart: Mutex::new(()),
        }
    }

    /// Writes `file`, whose bytes come from `read`, unless it is there already.
    pub(super) async fn upload<F: Future<Output = Result<Bytes, CliError>>>(
        &self,
        file: &File,
        read: impl Fn(Range<u64>) -> F,
    ) -> Result<Outcome, CliError> {
        let (key, cid) = (&file.key, file.cid.to_string());
        if self.is_exported(file).await? {
            return Ok(Outcome::Unchanged);
        }
        let media_type = mime_guess::from_path(key.as_ref() as &str)
            .first_raw()
            .unwrap_or("application/octet-stream");
        let (cid, read) = (&cid, &read);
        let write = |store: Arc<dyn ObjectStore>, mut attributes: Attributes| async move {
            attributes.insert(CID_ATTRIBUTE, cid.clone().into());
            attributes.insert(Attribute::ContentType, media_type.into());
            if file.size_bytes > PART_BYTES {
                return self.upload_parts(&*store, file, attributes, read).await;
            }
            self.put(&*store, file, read(0..file.size_bytes).await?, attributes).await
        };
        self.bucket.store.write(write).await?;
        Ok(Outcome::Written)
    }

    /// Whether the file's object exists. Fails if there is another one, which may not be replaced.
    async fn is_exported(&self, file: &File) -> Result<bool, CliError> {
        let found = self
            .bucket
            .head(&file.key)
            .await
            .map_err(|it| self.bucket.error("inspect", &file.key, &it))?;
        let Some(found) = found else { return Ok(false) };
        let has_cid =
            found.attributes.get(&CID_ATTRIBUTE).is_some_and(|it| **it == file.cid.to_string());
        let is_same = has_cid && found.meta.size == file.size_bytes;
        if is_same || self.overwrite {
            return Ok(is_same);
        }
        let message = format!("{} already exists", self.bucket.location.url_of(&file.key));
        Err(CliError::new(Code::Destination, message)
            .hint("export to another prefix, or pass --overwrite to replace it"))
    }

    /// With a condition, if the server knows them, because another client may have written the key meanwhile.
    async fn put(
        &self,
        store: &dyn ObjectStore,
        file: &File,
        bytes: Bytes,
        attributes: Attributes,
    ) -> Result<(), CliError> {
        let failed = |error| self.bucket.error("write", &file.key, &error);
        let put = |mode| {
            store.put_opts(
                &file.key,
                bytes.clone().into(),
                PutOptions { mode, ..attributes.clone().into() },
            )
        };
        if self.is_conditional.load(Ordering::Relaxed) {
            match put(PutMode::Create).await {
                Err(object_store::Error::AlreadyExists { .. })
                    if self.is_exported(file).await? =>
                {
                    return Ok(());
                }
                Err(error) if s3::is_not_understood(&error) => {}
                written => return written.map(drop).map_err(failed),
            }
        }
        put(PutMode::Overwrite).await.map_err(failed)?;
        self.is_conditional.store(false, Ordering::Relaxed);
        Ok(())
    }

    async fn upload_parts<F: Future<Output = Result<Bytes, CliError>>>(
        &self,
        store: &dyn ObjectStore,
        file: &File,
        attributes: Attributes,
        read: impl Fn(Range<u64>) -> F,
    ) -> Result<(), CliError> {
        let url = self.bucket.location.url_of(&file.key);
        if file.size_bytes > FILE_BYTES_MAX {
            let message = format!("{url} would exceed the limit of {FILE_BYTES_MAX} bytes");
            return Err(CliError::new(Code::TooLarge, message));
        }
        let failed = |error: object_store::Error| self.bucket.error("write", &file.key, &error);
        let _exclusive = self.multipart.lock().await;
        let begun = store.put_multipart_opts(&file.key, attributes.into()).await;
        let mut guard = AbortOnDrop { upload: begun.map_err(failed)?, url, is_complete: false };
        // Declared after the guard, so that the parts are cancelled before the abort.
        let mut parts = JoinSet::new();
        let mut pending =
            ranges(file.size_bytes, PART_BYTES.max(file.size_bytes.div_ceil(PARTS_MAX)));
        loop {
            while parts.len() < PARTS_IN_FLIGHT_MAX
                && let Some(range) = pending.next()
            {
                let bytes = read(range).await?;
                parts.spawn(guard.upload.put_part(bytes.into()));
            }
            let Some(joined) = parts.join_next().await else { break };
            let stopped = |error: tokio::task::JoinError| {
                CliError::new(Code::Internal, "an upload stopped unexpectedly").because(&error)
            };
            joined.map_err(stopped)?.map_err(failed)?;
        }
        // For servers that ignore the condition.
        if self.is_exported(file).await? {
            return Ok(());
        }
        match guard.upload.complete().await {
            Ok(_) => guard.is_complete = true,
            Err(_) if self.is_exported(file).await? => {}
            Err(error) => return Err(failed(error)),
        }
        Ok(())
    }
}

/// Aborts an unfinished multipart upload, whose parts would otherwise stay in the bucket.
struct AbortOnDrop {
    upload: Box<dyn MultipartUpload>,
    url: String,
    is_complete: bool,
}

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        if self.is_complete {
            return;
        }
        // A signal or --timeout drops the command and then the runtime, so a spawned task would not run.
        let abort = async { timeout(ABORT_WITHIN, self.upload.abort()).await };
        let aborted = block_in_place(|| Handle::current().block_on(abort));
        if !matches!(aborted, Ok(Ok(()))) {
            say(&format!("warning: the multipart upload of {} could not be aborted", self.url));
        }
    }
}

#[cfg(test)]
mod tests;
