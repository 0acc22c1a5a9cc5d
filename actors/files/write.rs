//! `files.write`. A small write is one edit. A large one stores its blocks first, and its edit only links them.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::StreamExt;
use ipfs_kit_actors::api::{Failure, Input, Io, Items};
use ipfs_kit_content::mfs::{MfsPath, WriteOptions};
use ipfs_kit_core::ops::{self, FilesChanged, Opens};
use ipfs_kit_handlers::Caller;
use ipfs_kit_handlers::quotas::upload_store;

use crate::Files;
use crate::change::{cid_format, mtime_now};
use crate::edit::Edit;
use crate::replicate::replicate_ahead;
use crate::tree::{latest_files, parse_path};
use crate::writer::edit_files;

/// The largest write that is queued with its data. Larger ones are processed in pieces of about this size.
const SMALL_BYTES_MAX: usize = 1 << 20;

/// The next piece, and whether it is the last.
async fn next_piece(bytes: &mut Items<Bytes>) -> Result<(Bytes, bool), Failure> {
    let mut piece = Vec::new();
    while piece.len() <= SMALL_BYTES_MAX {
        match bytes.next().await {
            Some(more) => piece.extend_from_slice(&more?),
            None => return Ok((piece.into(), true)),
        }
    }
    Ok((piece.into(), false))
}

async fn write_large(
    service: &Files,
    (path, options): (MfsPath, WriteOptions),
    first: Bytes,
    mut rest: Items<Bytes>,
    caller: Caller,
) -> Result<FilesChanged, Failure> {
    let mut snapshot = latest_files(&service.ctx, caller).await?;
    snapshot.workspace.store = upload_store(&service.ctx, caller);
    let (workspace, tree) = (&snapshot.workspace, snapshot.tree(caller.options.shape)?);
    let begun = workspace.run(tree, move |tree, local| tree.begin_write(&path, options, local));
    let mut writer = begun.await?.1?;
    let (mut piece, mut is_last) = (first, false);
    loop {
        let writing =
            workspace.run(writer, move |writer, local| writer.write(&piece, local, local));
        let (returned, result) = writing.await?;
        result?;
        writer = returned;
        if is_last {
            break;
        }
        (piece, is_last) = next_piece(&mut rest).await?;
    }
    let written = workspace.run(writer, |writer, local| writer.finish(local, local)).await?.1?;
    let guard =
        service.ctx.guards.guard(workspace.key(&written.cid())).written_through(&workspace.store);
    let edit = Arc::new(Edit::FinishWrite(Box::new(written)));
    replicate_ahead(&service.ctx, Arc::clone(&edit), caller).await?;
    edit_files(service, edit, Some(guard), caller).await
}

impl Opens<ops::FilesWrite, Io, Caller> for Files {
    async fn open(
        self: Arc<Self>,
        (request, mut bytes): Input<ops::FilesWrite>,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let path = parse_path(&request.path)?;
        let options = WriteOptions {
            offset: request.offset,
            count: request.count,
            create: request.create,
            parents: request.parents,
            truncate: request.truncate,
            raw_leaves: request.raw_leaves,
            format: cid_format(request.cid_version, request.hash.as_deref())?,
            now: Some(mtime_now(&self.ctx)),
        };
        let (first, is_all) = next_piece(&mut bytes).await?;
        if is_all {
            return edit_files(&self, Arc::new(Edit::Write(path, options, first)), None, caller)
                .await;
        }
        write_large(&self, (path, options), first, bytes, caller).await
    }
}
