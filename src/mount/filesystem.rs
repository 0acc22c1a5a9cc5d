//! The kernel's requests. The mount is read-only, so the kernel itself refuses writes.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use fuser::{
    Errno, FileAttr, FileHandle, FileType, FopenFlags, Generation, INodeNo, InitFlags,
    KernelConfig, LockOwner, OpenFlags, ReplyAttr, ReplyData, ReplyDirectoryPlus, ReplyEmpty,
    ReplyEntry, ReplyOpen, Request,
};
use futures_util::FutureExt;
use rustix::process::{getegid, geteuid};
use tokio::runtime::Handle;

use crate::attempts::Failed;
use crate::inodes::{Content, Inode};
use crate::listing::Listing;
use crate::tree::{FOREVER, Tree};

/// Read-ahead requests of the kernel that may wait at once. A few missing blocks must not hold up other files.
const BACKGROUND_MAX: u16 = 256;
const DOTS: [&str; 2] = [".", ".."];

type OpenDirectory = Arc<tokio::sync::Mutex<Listing>>;

pub struct Filesystem {
    tree: Arc<Tree>,
    runtime: Handle,
    owner: Owner,
    directories: Mutex<BTreeMap<u64, OpenDirectory>>,
    next_handle: AtomicU64,
    /// Whether the kernel can do without opening and closing files.
    skips_open: bool,
}

/// Of all files.
#[derive(Clone, Copy)]
struct Owner {
    uid: u32,
    gid: u32,
}

impl Filesystem {
    pub fn new(tree: Tree) -> Self {
        Self {
            tree: Arc::new(tree),
            runtime: Handle::current(),
            owner: Owner { uid: geteuid().as_raw(), gid: getegid().as_raw() },
            directories: Mutex::default(),
            next_handle: AtomicU64::new(0),
            skips_open: false,
        }
    }

    /// Most reads are served from read-ahead, and a change of threads would take longer than they do.
    fn answer(&self, work: impl Future<Output = ()> + Send + 'static) {
        let _entered = self.runtime.enter();
        let mut work = work.boxed();
        if (&mut work).now_or_never().is_none() {
            self.runtime.spawn(work);
        }
    }

    fn directories(&self) -> MutexGuard<'_, BTreeMap<u64, OpenDirectory>> {
        self.directories.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fuser::Filesystem for Filesystem {
    fn init(&mut self, _: &Request, config: &mut KernelConfig) -> io::Result<()> {
        let optional = InitFlags::FUSE_PARALLEL_DIROPS | InitFlags::FUSE_CACHE_SYMLINKS;
        config
            .add_capabilities(InitFlags::FUSE_DO_READDIRPLUS | optional & config.capabilities())
            .map_err(|lacking| io::Error::other(format!("the kernel lacks {lacking:?}")))?;
        self.skips_open = config.capabilities().contains(InitFlags::FUSE_NO_OPEN_SUPPORT);
        // Only 0 is refused.
        let _ = config.set_max_background(BACKGROUND_MAX);
        Ok(())
    }

    fn lookup(&self, _: &Request, parent: INodeNo, name: &OsStr, reply: ReplyEntry) {
        let (tree, owner, name) = (Arc::clone(&self.tree), self.owner, name.as_bytes().to_vec());
        self.answer(async move {
            match tree.look_up(parent.0, &name).await {
                Ok((inode, ttl)) => {
                    let mut inodes = tree.inodes();
                    let number = inodes.number(parent.0, &name, &inode);
                    inodes.remember(number, &inode);
                    drop(inodes);
                    reply.entry(&ttl, &owner.attributes(number, &inode), Generation(0));
                }
                Err(errno) => reply.error(errno),
            }
        });
    }

    fn forget(&self, _: &Request, number: INodeNo, lookups: u64) {
        self.tree.forget(number.0, lookups);
    }

    fn getattr(&self, _: &Request, number: INodeNo, _: Option<FileHandle>, reply: ReplyAttr) {
        match self.tree.inode(number.0) {
            Ok(Inode { content: Content::Unreadable, .. }) => reply.error(Errno::EIO),
            Ok(inode) => reply.attr(&FOREVER, &self.owner.attributes(number.0, &inode)),
            Err(errno) => reply.error(errno),
        }
    }

    fn readlink(&self, _: &Request, number: INodeNo, reply: ReplyData) {
        match self.tree.inode(number.0).map(|it| it.content) {
            Ok(Content::Link(target)) => reply.data(&target),
            Ok(_) => reply.error(Errno::EINVAL),
            Err(errno) => reply.error(errno),
        }
    }

    fn open(&self, _: &Request, _: INodeNo, _: OpenFlags, _: bool, reply: ReplyOpen) {
        match self.skips_open {
            true => reply.error(Errno::ENOSYS),
            false => reply.opened(FileHandle(0), FopenFlags::FOPEN_KEEP_CACHE),
        }
    }

    fn read(
        &self,
        _: &Request,
        number: INodeNo,
        _: FileHandle,
        offset: u64,
        len: u32,
        _: OpenFlags,
        _: Option<LockOwner>,
        reply: ReplyData,
    ) {
        let tree = Arc::clone(&self.tree);
        self.answer(async move {
            match tree.read(number.0, offset, len).await {
                Ok(bytes) => reply.data(&bytes),
                Err(errno) => reply.error(errno),
            }
        });
    }

    fn opendir(&self, _: &Request, number: INodeNo, _: OpenFlags, reply: ReplyOpen) {
        match self.tree.inode(number.0).and_then(|it| Listing::new(it.content)) {
            Ok(listing) => {
                let handle = self.next_handle.fetch_add(1, Ordering::Relaxed);
                self.directories().insert(handle, Arc::new(listing.into()));
                let cached = FopenFlags::FOPEN_CACHE_DIR | FopenFlags::FOPEN_KEEP_CACHE;
                reply.opened(FileHandle(handle), cached);
            }
            Err(errno) => reply.error(errno),
        }
    }

    fn readdirplus(
        &self,
        _: &Request,
        number: INodeNo,
        handle: FileHandle,
        offset: u64,
        reply: ReplyDirectoryPlus,
    ) {
        let Some(listing) = self.directories().get(&handle.0).cloned() else {
            return reply.error(Errno::EBADF);
        };
        let (tree, owner) = (Arc::clone(&self.tree), self.owner);
        self.answer(async move {
            list(&tree, owner, number.0, &mut *listing.lock().await, offset, reply).await;
        });
    }

    fn releasedir(
        &self,
        _: &Request,
        _: INodeNo,
        handle: FileHandle,
        _: OpenFlags,
        reply: ReplyEmpty,
    ) {
        self.directories().remove(&handle.0);
        reply.ok();
    }
}

/// Sends as many entries from `offset` on as have come and fit.
async fn list(
    tree: &Tree,
    owner: Owner,
    directory: u64,
    listing: &mut Listing,
    offset: u64,
    mut reply: ReplyDirectoryPlus,
) {
    let position = offset.saturating_sub(DOTS.len() as u64);
    let entries = match listing.entries(tree, position).await {
        Ok(entries) => entries,
        Err(errno) => return reply.error(errno),
    };
    // The kernel takes only the names and types of these two.
    let own = owner.attributes(directory, &Inode::top());
    for (next, name) in (1..).zip(DOTS).filter(|(next, _)| *next > offset) {
        let _is_full = reply.add(next, name, &Duration::ZERO, &own, Generation(0));
    }
    let mut inodes = tree.inodes();
    for (next, (name, inode)) in (position + DOTS.len() as u64 + 1..).zip(entries) {
        let number = inodes.number(directory, &name, &inode);
        let ttl = if inode.content == Content::Unreadable { Duration::ZERO } else { FOREVER };
        let attributes = owner.attributes(number, &inode);
        if reply.add(next, OsStr::from_bytes(&name), &ttl, &attributes, Generation(0)) {
            if next == offset + 1 {
                // An empty reply would end the listing.
                let failed = Failed::Malformed(format!("a name has {} bytes", name.len()));
                return reply.error(tree.fail("a directory", &failed));
            }
            break;
        }
        inodes.remember(number, &inode);
        if attributes.kind == FileType::RegularFile && attributes.size > 0 {
            inodes.link(std::mem::replace(&mut listing.last_file, number), number);
        }
    }
    drop(inodes);
    reply.ok();
}

impl Owner {
    fn attributes(self, number: u64, inode: &Inode) -> FileAttr {
        let time = inode.mtime();
        FileAttr {
            ino: INodeNo(number),
            size: inode.size_bytes,
            blocks: inode.size_bytes.div_ceil(512),
            atime: time,
            mtime: time,
            ctime: time,
            crtime: time,
            kind: match inode.content {
                Content::File(_) | Content::Unreadable => FileType::RegularFile,
                Content::Link(_) => FileType::Symlink,
                Content::Directory(_) | Content::Top | Content::Ipfs | Content::Ipns => {
                    FileType::Directory
                }
            },
            perm: inode.mode,
            // For a directory, this tells `find` that its subdirectories are not counted.
            nlink: 1,
            uid: self.uid,
            gid: self.gid,
            rdev: 0,
            blksize: 128 << 10,
            flags: 0,
        }
    }
}
