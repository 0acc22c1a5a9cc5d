//! Reading a namespace: a path is resolved at the latest root, and then read like any other content.

use std::sync::Arc;

use futures_util::StreamExt;
use ipfs_kit_actors::api::{Failure, Input, Io, Items, OpenFile};
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::mfs::{MfsPath, Stat, Tree};
use ipfs_kit_content::name;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Audience, Cid};
use ipfs_kit_core::ops::{
    self, ContentInfo, FileStat, FilesFlushed, FilesPathRequest, Handles, LsPage, LsRequest, Opens,
};
use ipfs_kit_handlers::content::{kind_name, kind_of, list_directory, open_file};
use ipfs_kit_handlers::private::access;
use ipfs_kit_handlers::refs::resolve_cid;
use ipfs_kit_handlers::{Caller, Context, failure};

use crate::Files;
use crate::tree::{latest_files, parse_path, workspace};

/// An entry of a namespace.
pub(crate) struct Found {
    pub(crate) stat: Stat,
    /// The name to list it under if it is not a directory.
    name: Option<String>,
    root: Guard,
}

impl Found {
    fn path(&self) -> String {
        Cid::from(self.stat.cid).for_audience(Audience::of(self.root.root())).to_string()
    }

    fn named(&self, entry: ContentInfo) -> ContentInfo {
        match &self.name {
            Some(name) => ContentInfo { name: name.clone(), ..entry },
            None => entry,
        }
    }
}

pub(crate) async fn find_file(
    ctx: &Context,
    path: MfsPath,
    caller: Caller,
) -> Result<Found, Failure> {
    let snapshot = latest_files(ctx, caller).await?.along(&path);
    let last = path.name().map(|last| name::path_text(last.as_bytes()));
    let tree = snapshot.tree(caller.options.shape)?;
    let (_, stat) =
        snapshot.workspace.run(tree, move |tree, local| tree.stat(&path, local)).await?;
    let stat = stat?;
    let name = last.filter(|_| stat.kind != EntryKind::Directory);
    Ok(Found { stat, name, root: snapshot.root })
}

impl Handles<ops::FilesStat, Caller> for Files {
    async fn handle(&self, request: FilesPathRequest, caller: Caller) -> Result<FileStat, Failure> {
        let (stat, private) = if request.path.starts_with("/ipfs/") {
            let cid = resolve_cid(&self.ctx, &request.path, caller).await?;
            let access = access(&self.ctx, &cid, caller);
            let workspace = workspace(&self.ctx, Vec::new(), caller.farthest(), access.clone());
            let stat =
                workspace.run(cid.public().to_cid(), |cid, local| Tree::stat_cid(*cid, local));
            (stat.await?.1?, access.audience().is_some())
        } else {
            let found = find_file(&self.ctx, parse_path(&request.path)?, caller).await?;
            (found.stat, Audience::of(found.root.root()).is_some())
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
            private,
        })
    }
}

impl Handles<ops::FilesFlush, Caller> for Files {
    async fn handle(
        &self,
        request: FilesPathRequest,
        caller: Caller,
    ) -> Result<FilesFlushed, Failure> {
        let found = find_file(&self.ctx, parse_path(&request.path)?, caller).await?;
        Ok(FilesFlushed { cid: found.stat.cid.into() })
    }
}

impl Handles<ops::FilesLs, Caller> for Files {
    async fn handle(&self, request: LsRequest, caller: Caller) -> Result<LsPage, Failure> {
        let found = find_file(&self.ctx, parse_path(&request.path)?, caller).await?;
        let request = LsRequest { path: found.path(), ..request };
        let LsPage { items, next } = self.ctx.ask_for::<ops::ContentLs>(request, caller).await?;
        Ok(LsPage { items: items.into_iter().map(|entry| found.named(entry)).collect(), next })
    }
}

impl Opens<ops::FilesLs, Io, Caller> for Files {
    async fn open(
        self: Arc<Self>,
        (path, names_only): Input<ops::FilesLs>,
        caller: Caller,
    ) -> Result<Items<ContentInfo>, Failure> {
        let found = find_file(&self.ctx, parse_path(&path)?, caller).await?;
        let entries = list_directory(&self.ctx, &found.path(), names_only, caller).await?;
        Ok(entries.map(move |entry| entry.map(|entry| found.named(entry))).boxed())
    }
}

impl Opens<ops::FilesRead, Io, Caller> for Files {
    async fn open(
        self: Arc<Self>,
        (path, range): Input<ops::FilesRead>,
        caller: Caller,
    ) -> Result<OpenFile, Failure> {
        let found = find_file(&self.ctx, parse_path(&path)?, caller).await?;
        if found.stat.kind != EntryKind::File {
            let message = format!("{path} is a {}, not a file", kind_name(found.stat.kind));
            return Err(failure(Code::NotAFile, message).hint("`files.ls` lists a directory"));
        }
        let file = open_file(&self.ctx, &found.path(), range, caller).await?;
        let root = found.root;
        // A file that is replaced meanwhile stays readable until the stream is dropped.
        let bytes = file.bytes.inspect(move |_| {
            let _guard = &root;
        });
        Ok(OpenFile { bytes: bytes.boxed(), ..file })
    }
}
