//! One change of a tree, which can be applied again if another commit comes first.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Guard;
use ipfs_kit_content::cid::{Cid, CidFormat};
use ipfs_kit_content::import::BlockSink;
use ipfs_kit_content::mfs::{
    MfsError, MfsPath, MkdirOptions, PutOptions, RemoveOptions, Tree, WriteOptions, WrittenFile,
};
use ipfs_kit_content::profile::{DagShape, ImportParams, Profile};
use ipfs_kit_content::read::BlockSource;
use ipfs_kit_content::unixfs::Mtime;
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::ops::FilesChanged;
use ipfs_kit_handlers::{Caller, Context};
use tokio::sync::oneshot;

/// Kubo's, whatever the node's import profile: members would otherwise keep resharding each other's directories.
pub(crate) const PARAMS: ImportParams = Profile::UnixfsV0_2015.params();

/// A call of one of the editing methods of [`Tree`].
pub(crate) enum Edit {
    Mkdir(MfsPath, MkdirOptions),
    /// The last field is the CID that the path must have.
    Put(MfsPath, Box<Cid>, PutOptions, Option<Box<Cid>>),
    Copy(MfsPath, MfsPath, PutOptions),
    Move(MfsPath, MfsPath),
    /// The last field is as in `Put`.
    Remove(MfsPath, RemoveOptions, Option<Box<Cid>>),
    Chcid(MfsPath, CidFormat),
    Chmod(MfsPath, u32),
    Touch(MfsPath, Mtime),
    Write(MfsPath, WriteOptions, Bytes),
    FinishWrite(Box<WrittenFile>),
    /// Replaces the first root, without reading it, with the second or an empty directory.
    Reset(Box<Cid>, Option<Box<Cid>>),
}

impl Edit {
    pub(crate) fn apply(
        &self,
        tree: &mut Tree,
        shape: DagShape,
        local: &(impl BlockSource + BlockSink),
    ) -> Result<(), MfsError> {
        if let Self::Put(path, .., Some(expected)) | Self::Remove(path, _, Some(expected)) = self
            && tree.stat(path, local)?.cid != **expected
        {
            return Err(MfsError::Conflict { path: path.to_string() });
        }
        tree.set_params(shape.apply(PARAMS)?)?;
        match self {
            Self::Mkdir(path, options) => tree.mkdir(path, *options, local),
            Self::Put(path, cid, options, _) => tree.put(path, **cid, *options, local),
            Self::Copy(from, to, options) => tree.copy(from, to, *options, local),
            Self::Move(from, to) => tree.rename(from, to, local),
            Self::Remove(path, options, _) => tree.remove(path, *options, local),
            Self::Chcid(path, format) => tree.chcid(path, *format, local),
            Self::Chmod(path, mode) => tree.chmod(path, *mode, local),
            Self::Touch(path, mtime) => tree.touch(path, *mtime, local),
            Self::Write(path, options, data) => tree.write(path, *options, data, local, local),
            Self::FinishWrite(written) => tree.finish_write(written, local),
            Self::Reset(lost, _) if tree.root() != **lost => {
                Err(MfsError::Conflict { path: "/".to_owned() })
            }
            Self::Reset(_, Some(root)) => Tree::open(**root, PARAMS).map(|new| *tree = new),
            Self::Reset(_, None) => Tree::empty(PARAMS).map(|new| *tree = new),
        }
    }
}

/// An edit that waits for its commit.
pub(crate) struct Queued {
    pub(crate) edit: Arc<Edit>,
    pub(crate) shape: DagShape,
    /// The named token that makes it; `None` for all other callers.
    pub(crate) credential: Option<Credential>,
    /// An offer is committed alone, under this ID.
    pub(crate) offer: Option<RequestId>,
    /// Keeps the content that the edit links, even if its caller stops waiting.
    pub(crate) content: Option<Guard>,
    pub(crate) reply: oneshot::Sender<Result<FilesChanged, Failure>>,
}

/// Who commits a caller's edits. The leader verifies a credential, and records a named token.
pub(crate) fn files_caller(ctx: &Context, caller: Caller) -> Caller {
    if caller.credential.is_some() { caller } else { ctx.local_caller() }
}
