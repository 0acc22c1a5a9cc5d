//! The cluster's state as a file.

use bytes::Bytes;
use futures_util::stream::{self, BoxStream, StreamExt};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::cluster::backup;
use ipfs_kit_core::state::ClusterState;

use crate::Context;
use crate::refusals::stopping;

/// Bytes that go out together.
const CHUNK_LEN_BYTES: usize = 256 * 1024;

/// A backup of everything that was acknowledged before; see `api::Node::backup`.
pub(crate) async fn open_backup(
    ctx: &Context,
) -> Result<BoxStream<'static, Result<Bytes, Failure>>, Failure> {
    // Encoded elsewhere: whoever applies the next entry waits for this copy only.
    let state = ctx.linearizable(ClusterState::snapshot).await?;
    let write = move || Bytes::from(backup::write(state));
    let mut bytes = work(&*ctx.executor, WorkLane::Bulk, write).await.map_err(|_| stopping())?;
    let chunks = std::iter::from_fn(move || {
        let len = bytes.len().min(CHUNK_LEN_BYTES);
        (len > 0).then(|| Ok(bytes.split_to(len)))
    });
    Ok(stream::iter(chunks).boxed())
}
