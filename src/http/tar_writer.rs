//! Everything at and below a path as TAR, written while it is read.

use axum::body::Bytes;
use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt};
use ipfs_kit_client::left_out::LeftOut;
use ipfs_kit_client::pipe::{Gathering, Gone, PipeSender};
use ipfs_kit_client::tarball::{self, DirectoryNames, EntryKind};
use ipfs_kit_content::name;
use ipfs_kit_interface::{ByteRange, Failure, Node, WalkEntry, WalkKind, Walked};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;

use super::answers;

/// Entries that are taken from the walk at once, if they are there.
const BATCH: usize = 256;

/// Writes what a walk finds, with `root_name` as the name of its root and `.` without one; what had to be left out.
///
/// # Errors
/// As the walk fails, or a file of which a part is written; or nobody reads any more.
pub async fn write(
    node: &dyn Node,
    entries: impl Stream<Item = Result<Walked, Failure>>,
    root_name: Option<Vec<u8>>,
    directories: DirectoryNames,
    sender: &PipeSender,
) -> Result<LeftOut, Failure> {
    let (out, left_out) = (sender.gathering(), LeftOut::default());
    let mut archive = Archive { node, root_name, directories, out, left_out };
    // The walk goes on while what it has found is written.
    let mut batches = std::pin::pin!(entries.ready_chunks(BATCH));
    while let Some(batch) = batches.next().await {
        for walked in batch {
            archive.add(walked?).await?;
        }
        // The next ones may take their time.
        archive.out.flush().await.map_err(cancelled)?;
    }
    archive.out.push_slice(&tarball::END).await.map_err(cancelled)?;
    archive.out.flush().await.map_err(cancelled)?;
    Ok(archive.left_out)
}

struct Archive<'a> {
    node: &'a dyn Node,
    root_name: Option<Vec<u8>>,
    directories: DirectoryNames,
    out: Gathering<'a>,
    left_out: LeftOut,
}

impl Archive<'_> {
    async fn add(&mut self, walked: Walked) -> Result<(), Failure> {
        let WalkEntry { mut path, kind, cid, attributes } = match walked {
            Walked::Entry(entry) => entry,
            Walked::LeftOut { path, reason } => {
                self.left_out.push(&path_text(&path), &reason);
                return Ok(());
            }
        };
        let is_root = path.is_empty();
        if let Some(root) = &self.root_name {
            path.insert(0, root.clone());
        }
        let (kind, whole) = match kind {
            WalkKind::File { size_bytes, bytes } => (EntryKind::File { size_bytes }, bytes),
            WalkKind::Directory => (EntryKind::Directory, None),
            WalkKind::Symlink { target } => (EntryKind::Symlink { target }, None),
        };
        let header = tarball::entry_header_in(self.directories, &path, &kind, attributes);
        let EntryKind::File { size_bytes } = kind else {
            return self.out.push_slice(&header).await.map_err(cancelled);
        };
        if let Some(bytes) = whole {
            check_size(&cid, size_bytes, bytes.len() as u64)?;
            self.out.push_slice(&header).await.map_err(cancelled)?;
            self.out.push(&bytes).await.map_err(cancelled)?;
        } else {
            let bytes = match begun(self.node, &cid).await {
                Ok(bytes) => bytes,
                // It never gets better, and so far the archive has nothing of it.
                Err(failure) if failure.code == Code::Content && !is_root => {
                    let names = &path[usize::from(self.root_name.is_some())..];
                    self.left_out.push(&path_text(names), &failure.message);
                    return Ok(());
                }
                Err(failure) => return Err(failure),
            };
            self.out.push_slice(&header).await.map_err(cancelled)?;
            self.pass_on(&cid, size_bytes, bytes).await?;
        }
        self.out.push_slice(tarball::padding(size_bytes)).await.map_err(cancelled)
    }

    async fn pass_on(
        &mut self,
        cid: &Cid,
        size_bytes: u64,
        mut bytes: FileBytes,
    ) -> Result<(), Failure> {
        let mut passed_bytes = 0;
        while let Some(chunk) = bytes.next().await {
            let chunk = chunk?;
            passed_bytes += chunk.len() as u64;
            if passed_bytes > size_bytes {
                break;
            }
            self.out.push(&chunk).await.map_err(cancelled)?;
        }
        check_size(cid, size_bytes, passed_bytes)
    }
}

fn path_text(names: &[Vec<u8>]) -> String {
    names.iter().map(|name| name::text(name)).collect::<Vec<_>>().join("/")
}

type FileBytes = BoxStream<'static, Result<Bytes, Failure>>;

/// The bytes of a file, once the first of them are there.
async fn begun(node: &dyn Node, cid: &Cid) -> Result<FileBytes, Failure> {
    answers::begun(node.cat(cid.to_string(), ByteRange::default()).await?.bytes).await
}

fn cancelled(gone: Gone) -> Failure {
    Failure::new(Code::Cancelled, gone.to_string())
}

fn check_size(cid: &Cid, size_bytes: u64, actual_bytes: u64) -> Result<(), Failure> {
    if size_bytes == actual_bytes {
        return Ok(());
    }
    Err(Failure::new(
        Code::Corrupt,
        format!("the size of {cid} does not match its directory entry"),
    ))
}
