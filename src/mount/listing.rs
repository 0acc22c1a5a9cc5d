//! An open directory: a window on the node's stream of its entries.

use std::collections::VecDeque;

use fuser::Errno;
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_client::Error;
use ipfs_kit_content::name;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::ContentInfo;

use crate::attempts::Failed;
use crate::inodes::{Content, Inode};
use crate::tree::{LOOKUPS_MAX, Tree, shown_name};

/// Entries that are taken from the stream at once, if they have come.
const BATCH: usize = 256;

type Batches = BoxStream<'static, Vec<Result<ContentInfo, Error>>>;

pub struct Listing {
    /// `None` if `window` has all entries.
    directory: Option<Cid>,
    /// The position of the first entry of `window`.
    first: u64,
    window: VecDeque<(Vec<u8>, Inode)>,
    /// The entries after the window; `None` before the first request, and after a failure.
    rest: Option<Batches>,
    is_complete: bool,
    /// The last file that the kernel was given.
    pub last_file: u64,
}

impl Listing {
    pub fn new(content: Content) -> Result<Self, Errno> {
        let (directory, window) = match content {
            Content::Directory(cid) => (Some(cid), VecDeque::new()),
            Content::Top => {
                let entries = [("ipfs", Content::Ipfs), ("ipns", Content::Ipns)];
                (None, entries.map(|(name, it)| (name.into(), Inode::new(it))).into())
            }
            // They have every CID and name, so they must not look empty.
            Content::Ipfs | Content::Ipns => return Err(Errno::EPERM),
            Content::File(_) | Content::Link(_) | Content::Unreadable => {
                return Err(Errno::ENOTDIR);
            }
        };
        Ok(Self { directory, first: 0, window, rest: None, is_complete: false, last_file: 0 })
    }

    /// Some entries from a position on; none only at the end.
    pub async fn entries(
        &mut self,
        tree: &Tree,
        position: u64,
    ) -> Result<Vec<(Vec<u8>, Inode)>, Errno> {
        if let Some(directory) = self.directory.clone() {
            let moved = self.move_to(tree, &directory, position).await;
            moved.map_err(|it| tree.fail(&directory.to_string(), &it))?;
        }
        let passed = usize::try_from(position - self.first).unwrap_or(usize::MAX);
        Ok(self.window.iter().skip(passed).cloned().collect())
    }

    async fn move_to(&mut self, tree: &Tree, directory: &Cid, position: u64) -> Result<(), Failed> {
        // The kernel asks again for what did not fit its caller's buffer, so entries stay until it has moved on.
        match position.checked_sub(self.first).filter(|it| *it <= self.window.len() as u64) {
            Some(passed) => drop(self.window.drain(..passed as usize)),
            None => (self.window, self.rest, self.is_complete) = (VecDeque::new(), None, false),
        }
        self.first = position;
        if !self.window.is_empty() || self.is_complete {
            return Ok(());
        }
        let mut attempts = tree.attempts();
        let (rest, batch) = loop {
            let attempt = next_batch(tree, directory, position, self.rest.take());
            if let Some(next) = attempts.run(attempt).await? {
                break next;
            }
        };
        self.is_complete = batch.is_empty();
        let mut entries = stream::iter(batch).map(|it| entry(tree, it)).buffered(LOOKUPS_MAX);
        while let Some(entry) = entries.next().await {
            match entry {
                Ok(entry) => self.window.push_back(entry),
                Err(failed) if self.window.is_empty() => return Err(failed),
                // The next request begins with this entry.
                Err(_) => return Ok(()),
            }
        }
        self.rest = rest;
        Ok(())
    }
}

/// Continues a stream, or opens one at `position`. A stream that fails after some entries is not returned.
async fn next_batch(
    tree: &Tree,
    directory: &Cid,
    position: u64,
    open: Option<Batches>,
) -> Result<(Option<Batches>, Vec<ContentInfo>), Error> {
    let mut batches = match open {
        Some(batches) => batches,
        None => {
            let entries =
                tree.client.ls(&directory.to_string(), false).await?.zip(stream::iter(0..));
            let later = entries.filter_map(move |(entry, at)| {
                std::future::ready((at >= position || entry.is_err()).then_some(entry))
            });
            later.ready_chunks(BATCH).boxed()
        }
    };
    let mut entries = Vec::new();
    for entry in batches.next().await.unwrap_or_default() {
        match entry {
            Ok(entry) => entries.push(entry),
            Err(error) if entries.is_empty() => return Err(error),
            Err(_) => return Ok((None, entries)),
        }
    }
    Ok((Some(batches), entries))
}

/// A listing must state each type. A guess could make programs skip a directory, so a missing block fails it.
async fn entry(tree: &Tree, info: ContentInfo) -> Result<(Vec<u8>, Inode), Failed> {
    // The kernel never reads an empty file, so a directory's word for that size would go unchecked.
    let listed = Inode::of(&info).filter(|_| info.dag_size_bytes != Some(0));
    let inode = match (listed, &info.cid) {
        (Some(inode), _) => inode,
        (None, Some(cid)) => match tree.stat(&cid.to_string()).await {
            Err(Failed::Malformed(_)) => Inode::new(Content::Unreadable),
            result => result?,
        },
        (None, None) => Inode::new(Content::Unreadable),
    };
    Ok((shown_name(name::parse(&info.name)), inode))
}
