//! A mutable file as a register: the value is its whole content.
//!
//! A worker can become a leecher during a request, and then uses a namespace of its own. The files are in a directory
//! that exists only in the cluster's namespace, so such a request fails. A missing file is therefore no result.

use bytes::Bytes;
use futures_util::{StreamExt, TryStreamExt, stream};
use ipfs_kit_actors::api::{self, ByteRange, Failure, Node};
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    FilesHeadShow, FilesMkdir, FilesMkdirRequest, FilesRead, FilesWrite, FilesWriteOptions, Nothing,
};

/// Succeeds only if the directory is in the cluster's namespace. A path must not be tried twice.
pub(super) async fn create_directory(node: &dyn Node, path: String) -> Result<(), Failure> {
    let request = FilesMkdirRequest { path, ..FilesMkdirRequest::default() };
    let root = api::run::<FilesMkdir>(node, request).await?.root;
    let head = api::run::<FilesHeadShow>(node, Nothing {}).await?;
    if head.owner == Owner::Cluster && head.namespace.revisions.iter().any(|it| it.root == root) {
        return Ok(());
    }
    Err(Failure::new(Code::NotPermitted, "the directory may be in a leecher's namespace"))
}

pub(super) async fn write(node: &dyn Node, path: String, value: String) -> Result<(), Failure> {
    let options = FilesWriteOptions { path, create: true, truncate: true, ..Default::default() };
    let bytes = stream::iter([Ok::<_, Failure>(Bytes::from(value))]).boxed();
    api::open::<FilesWrite>(node, (options, bytes)).await.map(drop)
}

/// Whether the error of `client::ask` guarantees that a write was not applied: any error code but the one for timeouts.
pub(super) fn is_definite_failure(reason: &str) -> bool {
    let code = reason.split_once(':').and_then(|(name, _)| Code::find(name));
    code.is_some_and(|code| code != Code::Timeout)
}

pub(super) async fn read(node: &dyn Node, path: String) -> Result<String, Failure> {
    let file = api::open::<FilesRead>(node, (path, ByteRange::default())).await?;
    let parts = file.bytes.try_collect::<Vec<Bytes>>().await?;
    Ok(String::from_utf8_lossy(&parts.concat()).into_owned())
}
