//! The inodes that the kernel refers to. It may keep millions, so each is small and has no name.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use ipfs_kit_content::name;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::ContentInfo;
use ipfs_kit_model::pin::ContentKind;

#[cfg(test)]
mod tests;

pub const ROOT: u64 = 1;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Content {
    File(Cid),
    Directory(Cid),
    Link(Box<[u8]>),
    /// An entry that is not UnixFS. It is listed, and any use of it fails.
    Unreadable,
    /// The directory that has the next two.
    Top,
    Ipfs,
    Ipns,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inode {
    pub content: Content,
    pub size_bytes: u64,
    pub mode: u16,
    mtime_s: i64,
    mtime_ns: u32,
}

impl Inode {
    pub fn top() -> Self {
        Self::new(Content::Top)
    }

    /// With the defaults of UnixFS.
    pub fn new(content: Content) -> Self {
        let (mode, size_bytes) = match &content {
            Content::File(_) | Content::Unreadable => (0o644, 0),
            Content::Link(target) => (0o777, target.len() as u64),
            Content::Directory(_) | Content::Top | Content::Ipfs | Content::Ipns => (0o755, 0),
        };
        Self { content, size_bytes, mode, mtime_s: 0, mtime_ns: 0 }
    }

    /// `None` if the type or size is not known, or the kernel could not represent it.
    pub fn of(info: &ContentInfo) -> Option<Self> {
        let cid = info.cid.clone().filter(|_| info.problem.is_none())?;
        let mut inode = match info.kind {
            ContentKind::File => {
                let size_bytes = info.size_bytes.filter(|it| i64::try_from(*it).is_ok())?;
                Self { size_bytes, ..Self::new(Content::File(cid)) }
            }
            ContentKind::Directory => Self::new(Content::Directory(cid)),
            ContentKind::Symlink => {
                let target = Some(name::parse(info.target.as_ref()?)).filter(|it| !it.contains(&0));
                Self::new(Content::Link(target?.into()))
            }
            ContentKind::Unknown => return None,
        };
        if let Some(mode) = &info.mode {
            inode.mode = u16::from_str_radix(mode, 8).ok()? & 0o7777;
        }
        inode.mtime_s = info.mtime_s.unwrap_or_default();
        inode.mtime_ns = info.mtime_ns.unwrap_or_default();
        Some(inode)
    }

    pub fn mtime(&self) -> SystemTime {
        let (epoch, seconds) =
            (SystemTime::UNIX_EPOCH, Duration::from_secs(self.mtime_s.unsigned_abs()));
        let whole =
            if self.mtime_s < 0 { epoch.checked_sub(seconds) } else { epoch.checked_add(seconds) };
        whole
            .and_then(|it| it.checked_add(Duration::from_nanos(self.mtime_ns.into())))
            .unwrap_or(epoch)
    }
}

struct Entry {
    inode: Inode,
    /// How often the kernel was given it and has not forgotten that. At the maximum, it stays for ever.
    lookups: u32,
    /// The next file in its directory's listing; 0 if that is not known.
    next: u64,
    /// How many files before it were read in that order.
    run: u8,
}

/// Inodes are numbered by path, so equal files are not hard links, and a number outlives the kernel's cache.
pub struct Inodes(BTreeMap<u64, Box<Entry>>);

impl Inodes {
    pub fn new(root: Inode) -> Self {
        Self(BTreeMap::from([(
            ROOT,
            Box::new(Entry { inode: root, lookups: u32::MAX, next: 0, run: 0 }),
        )]))
    }

    pub fn get(&self, number: u64) -> Option<&Inode> {
        self.0.get(&number).map(|it| &it.inode)
    }

    /// The number that an entry has, or gets if it is remembered now.
    pub fn number(&self, parent: u64, name: &[u8], inode: &Inode) -> u64 {
        let mut numbers =
            blake3::Hasher::new().update(&parent.to_le_bytes()).update(name).finalize_xof();
        loop {
            let mut bytes = [0; 8];
            numbers.fill(&mut bytes);
            let number = u64::from_le_bytes(bytes);
            // It is taken after a collision, and by the earlier target of an IPNS name.
            if number > ROOT && self.get(number).is_none_or(|it| it == inode) {
                return number;
            }
        }
    }

    /// Counts a lookup.
    pub fn remember(&mut self, number: u64, inode: &Inode) {
        let new = || Box::new(Entry { inode: inode.clone(), lookups: 0, next: 0, run: 0 });
        let entry = self.0.entry(number).or_insert_with(new);
        entry.lookups = entry.lookups.saturating_add(1);
    }

    /// Returns whether the inode is gone.
    pub fn forget(&mut self, number: u64, lookups: u64) -> bool {
        let Some(entry) = self.0.get_mut(&number).filter(|it| it.lookups < u32::MAX) else {
            return false;
        };
        entry.lookups = entry.lookups.saturating_sub(lookups.try_into().unwrap_or(u32::MAX));
        entry.lookups == 0 && self.0.remove(&number).is_some()
    }

    pub fn link(&mut self, file: u64, next: u64) {
        if let Some(entry) = self.0.get_mut(&file) {
            entry.next = next;
        }
    }

    /// Notes that a file is read, and returns the files to prefetch. While files are read in the order of their listing,
    /// the window grows by one each time, up to `window_max`.
    pub fn predict(&mut self, file: u64, window_max: u8) -> Vec<u64> {
        let Some(entry) = self.0.get_mut(&file) else { return Vec::new() };
        let (run, next) = (std::mem::take(&mut entry.run), entry.next);
        if let Some(entry) = self.0.get_mut(&next) {
            entry.run = (run + 1).min(window_max);
        }
        let following = std::iter::successors(Some(next), |it| Some(self.0.get(it)?.next));
        // The others were prefetched for the file before.
        following.take(run.into()).skip(usize::from(run).saturating_sub(2)).collect()
    }
}
