//! Reading a namespace: a path is resolved at the latest root, and then read like any other content.

use std::sync::Arc;

use futures_util::StreamExt;
use ipfs_kit_actors::api::{Failure, Input, Io, Items, OpenFile};
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::mfs::{MfsPath, Stat, Tree};
use ipfs_kit_content::name;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, ContentInfo, FileStat, FilesFlushed, FilesPathRequest, Handles, LsPage, LsRequest, Opens,
};

use super::tree::parse_path;
use crate::content::{kind_name, kind_of};
use crate::{Caller, Operations, failure};

/// An entry of a namespace.
pub(super) struct Found {
    pub(super) stat: Stat,
    /// The name to list it under if it is not a directory.
    name: Option<String>,
    root: Guard,
}

impl Found {
    fn path(&self) -> String {
        Cid::from(self.stat.cid).to_string()
    }

    fn named(&self, entry: ContentInfo) -> ContentInfo {
        match &self.name {
            Some(name) => ContentInfo { name: name.clone(), ..entry },
            None => entry,
        }
    }
}

impl Operations {
    pub(super) async fn find_file(&self, path: MfsPath, caller: Caller) -> Result<Found, Failure> {
        let snapshot = self.latest_files(caller).await?;
        let last = path.name().map(|last| name::path_text(last.as_bytes()));
        let tree = snapshot.tree()?;
        let (_, stat) =
            snapshot.workspace.run(tree, move |tree, local| tree.stat(&path, local)).await?;
        let stat = stat?;
        let name = last.filter(|_| stat.kind != EntryKind::Directory);
        Ok(Found { stat, name, root: snapshot.root })
    }
}

impl Handles<ops::FilesStat, Caller> for Operations {
    async fn handle(&self, request: FilesPathRequest, caller: Caller) -> Result<FileStat, Failure> {
        let stat = if request.path.starts_with("/ipfs/") {
            let (cid, workspace) =
                (self.resolve_cid(&request.path).await?, self.workspace(Vec::new()));
            workspace.run(cid.to_cid(), |cid, local| Tree::stat_cid(*cid, local)).await?.1?
        } else {
            self.find_file(parse_path(&request.path)?, caller).await?.stat
        };
        let mtime = stat.attributes.mtime;
        Ok(FileStat {
            cid: stat.cid.into(),
            kind: kind_of(stat.kind),
            size_bytes: stat.size_bytes,
            dag_size_bytes: stat.dag_size_bytes,
            links: stat.links as u64,
            mode: stat.attributes.mode,
            mtime_s: mtime.map(|mtime| mtime.seconds),
            mtime_ns: mtime.and_then(|mtime| mtime.nanoseconds),
        })
    }
}

impl Handles<ops::FilesFlush, Caller> for Operations {
    async fn handle(
        &self,
        request: FilesPathRequest,
        caller: Caller,
    ) -> Result<FilesFlushed, Failure> {
        let found = self.find_file(parse_path(&request.path)?, caller).await?;
        Ok(FilesFlushed { cid: found.stat.cid.into() })
    }
}

impl Handles<ops::FilesLs, Caller> for Operations {
    async fn handle(&self, request: LsRequest, caller: Caller) -> Result<LsPage, Failure> {
        let found = self.find_file(parse_path(&request.path)?, caller).await?;
        let request = LsRequest { path: found.path(), ..request };
        let LsPage { items, next } = self.ask_for::<ops::ContentLs>(request, caller).await?;
        Ok(LsPage { items: items.into_iter().map(|entry| found.named(entry)).collect(), next })
    }
}

impl Opens<ops::FilesLs, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (path, names_only): Input<ops::FilesLs>,
        caller: Caller,
    ) -> Result<Items<ContentInfo>, Failure> {
        let found = self.find_file(parse_path(&path)?, caller).await?;
        let entries = self.list_directory(&found.path(), names_only).await?;
        Ok(entries.map(move |entry| entry.map(|entry| found.named(entry))).boxed())
    }
}

impl Opens<ops::FilesRead, Io, Caller> for Operations {
    async fn open(
        self: Arc<Self>,
        (path, range): Input<ops::FilesRead>,
        caller: Caller,
    ) -> Result<OpenFile, Failure> {
        let found = self.find_file(parse_path(&path)?, caller).await?;
        if found.stat.kind != EntryKind::File {
            let message = format!("{path} is a {}, not a file", kind_name(found.stat.kind));
            return Err(failure(Code::NotAFile, message).hint("`files.ls` lists a directory"));
        }
        let file = self.open_file(&found.path(), range).await?;
        let root = found.root;
        // A file that is replaced meanwhile stays readable until the stream is dropped.
        let bytes = file.bytes.inspect(move |_| {
            let _guard = &root;
        });
        Ok(OpenFile { bytes: bytes.boxed(), ..file })
    }
}
