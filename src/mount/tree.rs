//! Looks up and reads files through the node.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fuser::Errno;
use ipfs_kit_client::Client;
use ipfs_kit_client::reading::{ReadCache, Source};
use ipfs_kit_content::name;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{ContentStat, NameResolve, NameResolveRequest, PathRequest};
use tokio::sync::Semaphore;

use crate::attempts::{Attempts, Failed};
use crate::error::Report;
use crate::inodes::{Content, Inode, Inodes};

/// How long the kernel may keep what never changes.
pub const FOREVER: Duration = Duration::from_secs(365 * 24 * 60 * 60);
/// The longest that the kernel keeps the target of a name.
const NAME_TTL_MAX: Duration = Duration::from_secs(60);
/// For read-ahead. What was read is in the kernel's cache.
const BUDGET_BYTES: u64 = 64 << 20;
/// Files ahead of a reader that follows a directory's listing.
const PREFETCHED_FILES: u8 = 32;
/// Concurrent ones. Other clients need the rest of the node's connections.
pub const LOOKUPS_MAX: usize = 32;

pub struct Tree {
    pub client: Client,
    inodes: Mutex<Inodes>,
    cache: ReadCache,
    lookups: Semaphore,
    io_timeout: Duration,
    report: Report,
}

impl Tree {
    pub fn new(client: Client, root: Inode, io_timeout: Duration, report: Report) -> Self {
        let (inodes, cache) = (Mutex::new(Inodes::new(root)), ReadCache::new(BUDGET_BYTES));
        Self { client, inodes, cache, lookups: Semaphore::new(LOOKUPS_MAX), io_timeout, report }
    }

    pub fn inodes(&self) -> MutexGuard<'_, Inodes> {
        self.inodes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn inode(&self, number: u64) -> Result<Inode, Errno> {
        self.inodes().get(number).cloned().ok_or(Errno::ESTALE)
    }

    pub fn forget(&self, number: u64, lookups: u64) {
        if self.inodes().forget(number, lookups) {
            self.cache.forget(number);
        }
    }

    pub fn attempts(&self) -> Attempts {
        Attempts::within(self.io_timeout.min(FOREVER))
    }

    /// Reports a failure, and returns what the kernel is told.
    pub fn fail(&self, what: &str, failed: &Failed) -> Errno {
        if !matches!(failed, Failed::Answer(_)) {
            (self.report)(&format!("cannot read {what}"), failed);
        }
        failed.errno()
    }

    /// An entry of a directory, and how long that answer holds.
    pub async fn look_up(&self, parent: u64, entry: &[u8]) -> Result<(Inode, Duration), Errno> {
        let text = name::text(entry);
        let path = match (self.inode(parent)?.content, entry) {
            (Content::Top, b"ipfs") => return Ok((Inode::new(Content::Ipfs), FOREVER)),
            (Content::Top, b"ipns") => return Ok((Inode::new(Content::Ipns), FOREVER)),
            (Content::Ipns, _) => {
                let resolved = self.resolve_name(&text).await;
                return resolved.map_err(|it| self.fail(&format!("/ipns/{text}"), &it));
            }
            (Content::Ipfs, _) => text.parse::<Cid>().map_err(|_| Errno::ENOENT)?.to_string(),
            (Content::Directory(cid), _) => format!("{cid}/{text}"),
            _ => return Err(Errno::ENOENT),
        };
        let mut found = self.stat(&path).await;
        let unescaped = name::parse(&String::from_utf8_lossy(entry));
        if matches!(found, Err(Failed::Answer(_)))
            && unescaped != entry
            && shown_name(unescaped.clone()) == entry
            && let Some((directory, _)) = path.split_once('/')
        {
            found = self.stat(&format!("{directory}/{}", name::text(&unescaped))).await;
        }
        Ok((found.map_err(|it| self.fail(&path, &it))?, FOREVER))
    }

    pub async fn stat(&self, path: &str) -> Result<Inode, Failed> {
        let (request, mut attempts) = (PathRequest { path: path.to_owned() }, self.attempts());
        loop {
            let stat = async {
                let _permit = self.lookups.acquire().await;
                self.client.run::<ContentStat>(&request).await
            };
            if let Some(info) = attempts.run(stat).await? {
                let malformed = || Failed::Malformed("no file can have its size or target".into());
                return Inode::of(&info).ok_or_else(malformed);
            }
        }
    }

    /// A name is a link into `ipfs`, so whatever was opened below it keeps its version.
    async fn resolve_name(&self, text: &str) -> Result<(Inode, Duration), Failed> {
        let request = NameResolveRequest { name: text.to_owned(), nocache: false };
        let resolve = || async {
            match self.client.run::<NameResolve>(&request).await {
                Err(error) if error.code() == Code::Usage => Ok(None),
                Err(error) if error.code() == Code::NotFound => {
                    (self.report)(&format!("cannot resolve /ipns/{text}"), &error);
                    Ok(None)
                }
                result => result.map(Some),
            }
        };
        let mut attempts = self.attempts();
        loop {
            if let Some(resolved) = attempts.run(resolve()).await? {
                let resolved = resolved.ok_or(Failed::Answer(Errno::ENOENT))?;
                let target = link_target(&resolved.path);
                let ttl = resolved.ttl_ms.map_or(NAME_TTL_MAX, Duration::from_millis);
                return Ok((Inode::new(Content::Link(target)), ttl.min(NAME_TTL_MAX)));
            }
        }
    }

    /// The bytes of a range. It is never cut short, because the kernel would take that for the end of the file.
    pub async fn read(&self, number: u64, offset: u64, len: u32) -> Result<Vec<u8>, Errno> {
        let Inode { content: Content::File(cid), size_bytes, .. } = self.inode(number)? else {
            return Err(Errno::EIO);
        };
        let (path, expected) = (cid.to_string(), size_bytes.saturating_sub(offset).min(len.into()));
        let is_last = offset + expected >= size_bytes;
        // A directory may understate the size of a raw block. One more byte shows that.
        let mut bytes = vec![0; expected as usize + usize::from(is_last)];
        if offset == 0 {
            self.prefetch_after(number);
        }
        let (source, mut attempts) = (self.source(number, &path, size_bytes), self.attempts());
        let count = loop {
            let attempt = attempts.run(self.cache.read(source, offset, &mut bytes)).await;
            if let Some(count) = attempt.map_err(|it| self.fail(&path, &it))? {
                break count;
            }
        };
        if count as u64 != expected {
            let problem = format!("it does not have the {size_bytes} bytes that are stated for it");
            return Err(self.fail(&path, &Failed::Malformed(problem)));
        }
        if offset == 0 && is_last {
            self.cache.forget(number);
        }
        bytes.truncate(count);
        Ok(bytes)
    }

    fn prefetch_after(&self, number: u64) {
        let predicted = self.inodes().predict(number, PREFETCHED_FILES);
        for number in predicted {
            if let Ok(Inode { content: Content::File(cid), size_bytes, .. }) = self.inode(number) {
                self.cache.prefetch(self.source(number, &cid.to_string(), size_bytes));
            }
        }
    }

    fn source<'a>(&'a self, number: u64, path: &'a str, size_bytes: u64) -> Source<'a> {
        Source { client: &self.client, id: number, path, size_bytes: size_bytes + 1 }
    }
}

/// The name under which an entry is shown. One that no file can have is escaped, as in paths.
pub fn shown_name(stored: Vec<u8>) -> Vec<u8> {
    if name::impossible(&stored).is_some() { name::text(&stored).into() } else { stored }
}

/// The link from `ipns` to an `/ipfs/` path. Whoever publishes a name must not lead readers to local files.
fn link_target(path: &str) -> Box<[u8]> {
    let mut target = b"..".to_vec();
    for name in path.split('/').filter(|it| !it.is_empty()) {
        target.push(b'/');
        target.extend(shown_name(name::parse(name)));
    }
    target.into()
}
