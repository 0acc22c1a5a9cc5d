//! The files below a path, with the keys of their objects.

use std::collections::BTreeSet;
use std::pin::pin;

use futures_util::StreamExt;
use ipfs_kit_client::Client;
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_content::name;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{ContentInfo, ContentStat, PathRequest};
use ipfs_kit_core::pin::ContentKind;
use object_store::path::{Path, PathPart};

use crate::error::CliError;

/// S3's limit. It also limits the depth of the walk.
const KEY_BYTES_MAX: usize = 1024;
/// Entries of the current directory and its parents that are still to be visited.
const PENDING_MAX: usize = 2_000_000;

/// A file to export.
pub(super) struct File {
    /// The full key, including the prefix.
    pub(super) key: Path,
    /// The root of the file itself.
    pub(super) cid: Cid,
    /// The size of its content.
    pub(super) size_bytes: u64,
}

struct Pending {
    key: Path,
    cid: Cid,
    kind: ContentKind,
    size_bytes: Option<u64>,
}

/// A depth-first walk. A directory is listed at once, so that no response stays open during uploads.
pub(super) struct Walk {
    client: Client,
    pending: Vec<Pending>,
    /// The entries that cannot be objects, by the key that they would have.
    pub(super) left_out: LeftOut,
}

impl Walk {
    /// Resolves `path`. If it is a file, `is_directory` says whether it goes below `prefix` or is named by it.
    pub(super) async fn new(
        client: Client,
        path: &str,
        prefix: Path,
        is_directory: bool,
    ) -> Result<Self, CliError> {
        let ContentInfo { cid, kind, size_bytes, .. } = stat(&client, path.to_owned()).await?;
        let cid = cid.ok_or_else(|| CliError::new(Code::Content, format!("{path} has no CID")))?;
        let key = if is_directory && kind != ContentKind::Directory {
            let last = path.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
            child_key(&prefix, last).map_err(|reason| {
                CliError::new(Code::Usage, format!("cannot derive a key from {path:?}: {reason}"))
                    .hint("give the object's full key in the URL")
            })?
        } else {
            prefix
        };
        let pending = vec![Pending { key, cid, kind, size_bytes }];
        Ok(Self { client, pending, left_out: LeftOut::default() })
    }

    /// `None` at the end.
    pub(super) async fn next_file(&mut self) -> Result<Option<File>, CliError> {
        while let Some(Pending { key, cid, mut kind, mut size_bytes }) = self.pending.pop() {
            // A listing does not wait long for blocks that are on other members.
            if kind == ContentKind::Unknown || (kind == ContentKind::File && size_bytes.is_none()) {
                let info = stat(&self.client, cid.to_string()).await?;
                (kind, size_bytes) = (info.kind, info.size_bytes);
            }
            match (kind, size_bytes) {
                (ContentKind::File, Some(size_bytes)) => {
                    return Ok(Some(File { key, cid, size_bytes }));
                }
                (ContentKind::Directory, _) => self.enter(&key, &cid).await?,
                (ContentKind::Symlink, _) => self.leave_out(&key, "", "it is a symbolic link"),
                _ => self.leave_out(&key, "", "it is neither a file nor a directory"),
            }
        }
        Ok(None)
    }

    async fn enter(&mut self, directory: &Path, cid: &Cid) -> Result<(), CliError> {
        let mut entries = pin!(self.client.ls(&cid.to_string(), false).await?);
        let mut names = BTreeSet::new();
        while let Some(entry) = entries.next().await {
            let ContentInfo { name, cid, problem, kind, size_bytes, .. } = entry?;
            if self.pending.len().max(names.len()) >= PENDING_MAX {
                let message = format!("a directory and its parents exceed {PENDING_MAX} entries");
                return Err(CliError::new(Code::TooLarge, message));
            }
            match (child_key(directory, &name), cid, problem) {
                _ if names.contains(&name) => {
                    self.leave_out(directory, &name, "its directory has this name twice");
                }
                (Ok(key), Some(cid), None) => {
                    self.pending.push(Pending { key, cid, kind, size_bytes });
                }
                (Err(reason), _, _) => self.leave_out(directory, &name, reason),
                (Ok(_), _, problem) => {
                    self.leave_out(directory, &name, problem.as_deref().unwrap_or("it has no CID"));
                }
            }
            names.insert(name);
        }
        if names.is_empty() {
            self.leave_out(directory, "", "it is an empty directory");
        }
        Ok(())
    }

    fn leave_out(&mut self, key: &Path, name: &str, reason: &str) {
        let path = format!("{key}/{name}");
        self.left_out.push(&format!("/{}", path.trim_matches('/')), reason);
    }
}

async fn stat(client: &Client, path: String) -> Result<ContentInfo, CliError> {
    Ok(client.run::<ContentStat>(&PathRequest { path }).await?)
}

/// The key of a directory's entry, or why it has none. `text` is the entry's name as `ls` shows it.
fn child_key(directory: &Path, text: &str) -> Result<Path, &'static str> {
    let bytes = name::parse(text);
    if let Some(reason) = name::impossible(&bytes) {
        return Err(reason);
    }
    let name = str::from_utf8(&bytes).map_err(|_| "the name is not valid UTF-8")?;
    // Unlike `From`, `parse` does not percent-encode the name.
    let part = PathPart::parse(name).map_err(|_| "the name has a control character")?;
    let key = directory.clone().join(part);
    if key.as_ref().len() > KEY_BYTES_MAX { Err("the key is too long for S3") } else { Ok(key) }
}

#[cfg(test)]
mod tests;
