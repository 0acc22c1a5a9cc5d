//! Prefetching reads as a reader would, and leaves the blocks to the tiers.

use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_content::read::{DirectoryCursor, ReadError, Resolver};
use ipfs_kit_core::cache::ahead::WAITS_MS;
use ipfs_kit_core::cache::guess::{ENTRIES_MAX, Folder, Part};
use ipfs_kit_core::id::Cid;

use crate::content::ipfs::read::{Blocks, Error, FileReader};

/// Gives up when the reader has long gone on. A failure hurts nobody: a reader that needs the blocks hears of it then.
pub(super) async fn attempt<T>(fetch: impl Future<Output = Result<T, Error>>) -> Option<T> {
    match tokio::time::timeout(Duration::from_millis(WAITS_MS), fetch).await {
        Ok(Ok(fetched)) => return Some(fetched),
        Ok(Err(error)) => tracing::debug!(%error, "a prefetch failed"),
        Err(_) => tracing::debug!("a prefetch took too long"),
    }
    None
}

/// Fetches parts of files.
pub(super) async fn parts(blocks: Blocks, parts: Vec<Part>) -> Result<(), Error> {
    // Small files are all in their roots, which come in one answer.
    let mut seen = BTreeSet::new();
    let files = parts.iter().map(|part| &part.file).filter(|file| seen.insert(*file));
    let mut roots: Vec<_> = files.map(Cid::to_cid).collect();
    while !roots.is_empty() {
        let came = blocks.find(roots.clone()).await?;
        roots.retain(|root| came.iter().all(|(cid, _)| cid != root));
    }
    for Part { file, range } in parts.into_iter().filter(|part| !part.file.is_raw()) {
        let mut reader = FileReader::new(file.to_cid(), range, blocks.clone());
        loop {
            match reader.next(None).await {
                // Pieces that need no block would never let other actors have the thread.
                Ok(Some(_)) => tokio::task::consume_budget().await,
                Ok(None) | Err(Error::Content(ReadError::NotAFile { .. })) => break,
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// The first entries of a folder, with their sizes as it states them.
pub(super) async fn entries(blocks: Blocks, folder: &Folder) -> Result<Vec<(Cid, u64)>, Error> {
    let mut resolver = Resolver::new(folder.root.to_cid(), &folder.path)?;
    let mut entries = Vec::new();
    let Some(resolved) = blocks.next(&mut resolver).await? else { return Ok(entries) };
    let mut cursor = DirectoryCursor::new(resolved.cid);
    for _ in 0..ENTRIES_MAX {
        let Some(entry) = blocks.next(&mut cursor).await? else { break };
        entries.extend(entry.cid.map(|cid| (cid.into(), entry.tsize.unwrap_or(u64::MAX))));
    }
    Ok(entries)
}
