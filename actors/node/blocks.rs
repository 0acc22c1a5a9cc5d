//! Opens the block store, for a start or for work on a stopped node.

use std::sync::Arc;

use ipfs_kit_content::hash;
use ipfs_kit_core::id::PeerKey;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions, DirSpec};
use ipfs_kit_store::disk::Disk;

use crate::content::store::scrub::recall_damaged;
use crate::node::history::identity_of;
use crate::node::settings::NodeSettings;
use crate::node::world::StartError;

pub(super) fn open_blocks(
    settings: &NodeSettings,
    disk: &Arc<dyn Disk>,
    identity: [u8; 16],
) -> Result<BlockStore, StartError> {
    let max_bytes = Some(settings.storage_bytes_max).filter(|max| *max > 0);
    let reserve_bytes = settings.storage_reserve_bytes;
    let defaults = BlockStoreOptions::new(identity, hash::matches);
    let options = BlockStoreOptions {
        max_bytes,
        reserve_bytes,
        index_cache_bytes: settings.block_index_cache_bytes.unwrap_or(defaults.index_cache_bytes),
        write_behind: settings.hash_threads > 0,
        ..defaults
    };
    open_and_report(disk, Some(&settings.storage_dirs), options)
        .inspect(|blocks| recall_damaged(&**disk, blocks))
}

/// Frees the space that a killed node has left preallocated for blocks, as a clean stop does.
pub fn release_preallocation(disk: &Arc<dyn Disk>, key: &PeerKey) -> Result<(), StartError> {
    let blocks =
        open_and_report(disk, None, BlockStoreOptions::new(identity_of(key), hash::matches))?;
    if let Err(error) = blocks.close() {
        tracing::warn!(%error, "the preallocated space was not released");
    }
    Ok(())
}

/// Protects all blocks of a stopped node from automatic garbage collection; durable on return.
pub(super) fn keep_all_blocks(
    disk: &Arc<dyn Disk>,
    dirs: &[DirSpec],
    key: &PeerKey,
) -> Result<(), StartError> {
    let blocks =
        open_and_report(disk, Some(dirs), BlockStoreOptions::new(identity_of(key), hash::matches))?;
    blocks.keep_all().and_then(|()| blocks.close()).map_err(StartError::KeepBlocks)
}

fn open_and_report(
    disk: &Arc<dyn Disk>,
    dirs: Option<&[DirSpec]>,
    options: BlockStoreOptions,
) -> Result<BlockStore, StartError> {
    let (blocks, report) = BlockStore::open_in(Arc::clone(disk), "blocks", dirs, options)?;
    for damaged in &report.damaged {
        tracing::error!(?damaged, "a block is corrupt; another copy will be fetched");
    }
    for cut in &report.cut {
        tracing::warn!(
            ?cut,
            "a write that was not synced was interrupted here, or the last one is corrupt"
        );
    }
    if let Some(cut) = report.leases_cut {
        tracing::warn!(?cut, "the last change of a lease was interrupted, or it is corrupt");
    }
    Ok(blocks)
}
