//! Resolves what is to be mounted, once.

use ipfs_kit_client::{Client, Error};
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{
    ContentStat, FilesPathRequest, FilesStat, NameResolve, NameResolveRequest, PathRequest,
};

use crate::error::MountError;
use crate::inodes::{Content, Inode};

/// A directory that never changes.
pub struct Snapshot {
    /// `/ipfs/CID`, and any names below it.
    pub path: String,
    /// The CID at the start of `path`.
    pub(crate) root: Cid,
    /// If `root` is that of the caller's mutable files, whether they are private.
    pub(crate) files_are_private: Option<bool>,
    pub(crate) root_inode: Inode,
}

impl Snapshot {
    /// `given` starts with a CID, `/ipfs/` or `/ipns/`, or else is an absolute path in the mutable files.
    pub async fn resolve(client: &Client, given: &str) -> Result<Self, MountError> {
        let below = |prefixes: [&str; 2]| prefixes.iter().find_map(|it| given.strip_prefix(it));
        let mut files_are_private = None;
        let path = if let Some(rest) = below(["/ipfs/", "ipfs://"]) {
            format!("/ipfs/{rest}")
        } else if let Some(name) = below(["/ipns/", "ipns://"]) {
            let request = NameResolveRequest { name: name.to_owned(), nocache: false };
            client.run::<NameResolve>(&request).await?.path
        } else if given.starts_with('/') {
            // The namespace's root is what is pinned.
            let request = FilesPathRequest { path: "/".to_owned() };
            let root = client.run::<FilesStat>(&request).await?;
            files_are_private = Some(root.private);
            format!("/ipfs/{}{given}", root.cid)
        } else {
            format!("/ipfs/{given}")
        };
        let path = path.trim_end_matches('/').to_owned();
        let root = path.split('/').nth(2).unwrap_or_default().parse().map_err(|_| {
            let problem = format!(
                "{given} is neither a CID, /ipns/NAME nor an absolute path in the mutable files"
            );
            Error::BadRequest { operation: "mount", problem }
        })?;
        let info = client.run::<ContentStat>(&PathRequest { path: path.clone() }).await?;
        let root_inode = Inode::of(&info)
            .filter(|it| matches!(it.content, Content::Directory(_)))
            .ok_or_else(|| MountError::NotADirectory { path: given.to_owned() })?;
        Ok(Self { path, root, files_are_private, root_inode })
    }
}
