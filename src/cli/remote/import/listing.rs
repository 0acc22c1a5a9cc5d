//! The objects below a prefix as a tree, and their files as chunks.

use std::ops::Range;
use std::sync::OnceLock;

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_client::tarball::DEPTH_MAX;
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};
use ipfs_kit_remote::s3;
use object_store::{Attribute, GetOptions, ObjectMeta};

use crate::error::CliError;
use crate::remote::bucket::{Bucket, ranges, remote_error};

/// Bytes of one request. It is a multiple of each profile's block size, so a chunk shares its blocks with its file.
pub(super) const CHUNK_BYTES: u64 = 4 << 20;
/// Requests to the bucket that are in progress at once.
pub(super) const REQUESTS_MAX: usize = 16;
/// Memory for the keys and versions of one import.
const LISTING_BYTES_MAX: usize = 512 << 20;

/// A file or a directory.
#[derive(Debug)]
pub(super) struct Entry {
    /// Its key without the prefix.
    pub(super) path: Box<str>,
    /// As listed; a download of another size is refused.
    pub(super) size_bytes: u64,
    /// Whether it is a folder marker.
    pub(super) is_directory: bool,
    version: Version,
    /// Why the server does not send it, although it sends others.
    unreadable: OnceLock<Box<RemoteError>>,
}

/// What changes when an object is replaced.
#[derive(Debug)]
enum Version {
    ETag(Box<str>),
    /// For servers that list no ETags.
    ModifiedMs(i64),
}

impl Entry {
    /// The consecutive chunks of a file; none if it is empty.
    pub(super) fn chunks(&self) -> impl Iterator<Item = Chunk<'_>> {
        ranges(self.size_bytes, CHUNK_BYTES).map(move |range| Chunk { entry: self, range })
    }

    /// Records an error that concerns only this object, and returns whether it does.
    fn skips(&self, error: &object_store::Error) -> bool {
        let error = s3::error(error);
        // Servers list this character in place of those that XML lacks.
        let is_misnamed =
            error.fault == RemoteFault::Missing && self.path.contains(char::REPLACEMENT_CHARACTER);
        if is_misnamed || s3::is_about_object(&error) {
            self.unreadable.get_or_init(|| Box::new(error));
        }
        self.unreadable.get().is_some()
    }

    /// Whether a response is of the listed version. Servers differ in whether they quote an ETag.
    fn matches(&self, meta: &ObjectMeta) -> bool {
        let is_same = match (&self.version, &meta.e_tag) {
            (Version::ETag(listed), Some(tag)) => **listed == *tag.trim_matches('"'),
            _ => true,
        };
        is_same && meta.size == self.size_bytes
    }
}

/// A range of one version of an object.
#[derive(Clone, Debug)]
pub(super) struct Chunk<'a> {
    entry: &'a Entry,
    range: Range<u64>,
}

impl Chunk<'_> {
    /// At least 1 and at most [`CHUNK_BYTES`].
    pub(super) fn len_bytes(&self) -> u64 {
        self.range.end - self.range.start
    }

    /// Identifies its bytes within the import that has this name.
    pub(super) fn id(&self, import: &str) -> u128 {
        let Entry { path, size_bytes, version, .. } = self.entry;
        let version = match version {
            Version::ETag(tag) => tag.to_string(),
            Version::ModifiedMs(ms) => ms.to_string(),
        };
        let Range { start, end } = self.range;
        short_hash(&format!("{import}\0{path}\0{version}\0{size_bytes}\0{start}\0{end}"))
    }

    /// Fails if the object has changed since it was listed. `None` if it is to be left out.
    pub(super) async fn download(&self, bucket: &Bucket) -> Result<Option<Bytes>, CliError> {
        if self.entry.unreadable.get().is_some() {
            return Ok(None);
        }
        let key = bucket.location.key(&self.entry.path)?;
        let changed = || {
            let url = bucket.location.url_of(&key);
            CliError::new(Code::Conflict, format!("{url} is not as it was listed"))
                .hint("if it has changed, run the command again")
        };
        let is_part = self.len_bytes() < self.entry.size_bytes;
        let options = GetOptions::new().with_range(is_part.then(|| self.range.clone()));
        let response = match bucket.store.objects.get_opts(&key, options).await {
            Ok(response) if self.entry.matches(&response.meta) => response,
            Err(error) if self.entry.skips(&error) => return Ok(None),
            Ok(_) | Err(object_store::Error::NotFound { .. }) => return Err(changed()),
            Err(error) => return Err(bucket.error("read", &key, &error)),
        };
        let bytes = response.bytes().await.map_err(|error| bucket.error("read", &key, &error))?;
        if bytes.len() as u64 == self.len_bytes() { Ok(Some(bytes)) } else { Err(changed()) }
    }
}

/// The first 128 bits of a text's SHA2-256.
pub(super) fn short_hash(text: &str) -> u128 {
    sha2_256(text.as_bytes())[..16].iter().fold(0, |hash, byte| (hash << 8) | u128::from(*byte))
}

/// A tree of objects.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// In depth-first order. A directory without a marker is only implied by the paths below it.
    pub(super) entries: Vec<Entry>,
    /// The objects that have no place in the tree.
    pub(super) left_out: LeftOut,
}

impl Listing {
    /// Lists every page. Fails if there is nothing to import.
    pub(super) async fn read(bucket: &Bucket) -> Result<Self, CliError> {
        let mut entries = list(bucket).await?;
        let mut listing = Self { entries: Vec::new(), left_out: bucket.store.take_unlisted() };
        for entry in entries.extract_if(.., |it| it.path.split('/').count() > DEPTH_MAX) {
            listing.left_out.push(&entry.path, "the path has too many components");
        }
        let empty = entries.iter_mut().filter(|entry| entry.size_bytes == 0);
        stream::iter(empty)
            .map(|entry| detect_marker(bucket, entry))
            .buffer_unordered(REQUESTS_MAX)
            .try_collect::<()>()
            .await?;
        listing.arrange(entries);
        if listing.entries.is_empty() {
            let url = bucket.location.url();
            let lines = [vec![format!("{url} has no objects to import")], listing.left_out.lines()];
            return Err(CliError::new(Code::NotFound, lines.concat().join("\n"))
                .hint("check the URL; PREFIX must be a directory, not an object or the beginning of a name"));
        }
        Ok(listing)
    }

    /// The total size of the files.
    pub(super) fn bytes(&self) -> u64 {
        self.entries.iter().fold(0, |sum, entry| sum.saturating_add(entry.size_bytes))
    }

    /// Leaves out the objects that could not be read. Fails unless another one still can be, because the whole account may
    /// have been refused.
    pub(super) async fn remove_unreadable(&mut self, bucket: &Bucket) -> Result<(), CliError> {
        let Some(error) = self.entries.iter().find_map(|it| it.unreadable.get()) else {
            return Ok(());
        };
        let refused =
            || remote_error(format!("cannot read the objects of {}", bucket.location.url()), error);
        let other =
            self.entries.iter().find(|it| it.size_bytes > 0 && it.unreadable.get().is_none());
        Chunk { entry: other.ok_or_else(refused)?, range: 0..1 }
            .download(bucket)
            .await?
            .ok_or_else(refused)?;
        self.entries.retain(|entry| {
            let error = entry.unreadable.get().filter(|_| !entry.is_directory);
            error.inspect(|it| self.left_out.push(&entry.path, &it.reason)).is_none()
        });
        Ok(())
    }

    /// Sorts the entries, and leaves out each file that has the path of a directory.
    fn arrange(&mut self, mut entries: Vec<Entry>) {
        entries.sort_unstable_by(|a, b| a.path.split('/').cmp(b.path.split('/')));
        let mut entries = entries.into_iter().peekable();
        while let Some(mut entry) = entries.next() {
            let (mut has_file, mut has_directory) = (!entry.is_directory, entry.is_directory);
            // `a` and the marker `a/` are both listed as `a`.
            while let Some(same) = entries.next_if(|next| next.path == entry.path) {
                has_file |= !same.is_directory;
                has_directory = true;
            }
            let rest = entries.peek().and_then(|next| next.path.strip_prefix(&*entry.path));
            has_directory |= rest.is_some_and(|rest| rest.starts_with('/'));
            if has_file && has_directory {
                self.left_out.push(&entry.path, "a directory has the same path");
                (entry.is_directory, entry.size_bytes) = (true, 0);
            }
            self.entries.push(entry);
        }
    }
}

async fn list(bucket: &Bucket) -> Result<Vec<Entry>, CliError> {
    let prefix = &bucket.location.path;
    let (mut entries, mut memory_bytes) = (Vec::new(), 0);
    let mut objects = bucket.store.objects.list(Some(prefix));
    while let Some(object) =
        objects.try_next().await.map_err(|error| bucket.error("list", prefix, &error))?
    {
        let key: &str = object.location.as_ref();
        memory_bytes +=
            size_of::<Entry>() + key.len() + object.e_tag.as_ref().map_or(0, String::len);
        if memory_bytes > LISTING_BYTES_MAX {
            let message = format!("the listing exceeds the limit of {LISTING_BYTES_MAX} bytes");
            return Err(CliError::new(Code::TooLarge, message)
                .hint("import the directories below this prefix separately"));
        }
        let Some(names) = object.location.prefix_match(prefix) else {
            let message = format!("the server listed {key}, which is not below the prefix");
            return Err(CliError::new(Code::Remote, message));
        };
        let path = object_store::path::Path::from_iter(names);
        // The prefix itself may have a marker.
        if !path.is_root() {
            let version = match &object.e_tag {
                Some(tag) => Version::ETag(tag.trim_matches('"').into()),
                None => Version::ModifiedMs(object.last_modified.timestamp_millis()),
            };
            let path = String::from(path).into();
            entries.push(Entry {
                path,
                size_bytes: object.size,
                is_directory: false,
                version,
                unreadable: OnceLock::new(),
            });
        }
    }
    Ok(entries)
}

/// `object_store` drops the slash that ends a marker's key, so only a request tells it from an empty file.
async fn detect_marker(bucket: &Bucket, entry: &mut Entry) -> Result<(), CliError> {
    let key = bucket.location.key(&entry.path)?;
    let found = match bucket.head(&key).await {
        Err(error) if entry.skips(&error) => return Ok(()),
        found => found.map_err(|error| bucket.error("inspect", &key, &error))?,
    };
    // Servers that are backed by a file system also respond for the directory itself.
    entry.is_directory = found.is_none_or(|found| {
        let content_type = found.attributes.get(&Attribute::ContentType);
        content_type.is_some_and(|name| name.contains("x-directory"))
    });
    Ok(())
}

#[cfg(test)]
mod tests;
