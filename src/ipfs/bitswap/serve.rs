//! Turns a batch of the server's answers into a message, reading the store and the denylist on the blocking pool.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_core::content::bitswap::Presence;
use ipfs_kit_core::content::bitswap::server::{Batch, Receipt};
use libp2p::PeerId;
use tokio::sync::{Semaphore, oneshot};

use super::BlockSource;
use super::wire::{Message, Payload};

/// Batches that are read concurrently, so that peers cannot occupy the blocking pool.
pub(super) const READERS: usize = 8;

/// A finished step of sending a batch, or a lookup.
pub(super) enum Progress {
    /// The receipt assumes that the message will be written.
    Read(Receipt<PeerId>, Message),
    Sent(Receipt<PeerId>),
    /// The blocks of a lookup, each with its size if it can be fetched.
    Located(PeerId, BTreeMap<Cid, Option<u64>>),
}

pub(super) async fn read(
    batch: Batch<PeerId>,
    source: Option<Arc<dyn BlockSource>>,
    readers: Arc<Semaphore>,
) -> Progress {
    let (peer, reserved_bytes) = (batch.peer, batch.reserved_bytes);
    let needs_source = !batch.blocks.is_empty() || batch.presences.iter().any(|it| it.has);
    let message = match source {
        Some(source) if needs_source => {
            let fetched = fetch_unstored(&batch, source.as_ref()).await;
            let _permit = readers.acquire_owned().await;
            let job =
                tokio::task::spawn_blocking(move || assemble(batch, source.as_ref(), &fetched));
            job.await.unwrap_or_default()
        }
        _ => Message { presences: batch.presences, ..Message::default() },
    };
    let blocks = message.blocks.len() as u64;
    let bytes = message.blocks.iter().map(|block| block.data.len() as u64).sum();
    Progress::Read(Receipt { peer, reserved_bytes, blocks, bytes }, message)
}

async fn fetch_unstored(batch: &Batch<PeerId>, source: &dyn BlockSource) -> BTreeMap<Cid, Bytes> {
    let unstored = batch.blocks.iter().map(|it| it.0).filter(|cid| source.size(cid).is_none());
    let (mut wanted, mut fetched) =
        (if source.can_fetch() { unstored.collect() } else { Vec::new() }, BTreeMap::new());
    while let Some(first) = wanted.first().copied() {
        fetched.extend(source.fetch(wanted.clone()).await);
        wanted.retain(|cid| *cid != first && !fetched.contains_key(cid));
    }
    fetched
}

fn assemble(
    batch: Batch<PeerId>,
    source: &dyn BlockSource,
    fetched: &BTreeMap<Cid, Bytes>,
) -> Message {
    let mut message = Message { presences: batch.presences, ..Message::default() };
    for presence in &mut message.presences {
        presence.has = presence.has && source.allows(&presence.cid);
    }
    for (cid, send_dont_have) in batch.blocks {
        match source
            .read(&cid)
            .or_else(|| fetched.get(&cid).filter(|_| source.allows(&cid)).cloned())
        {
            Some(data) => message.blocks.push(Payload::new(&cid, data)),
            // It is denied, or was collected after the want was queued.
            None if send_dont_have => message.presences.push(Presence { cid, has: false }),
            None => {}
        }
    }
    message
}

/// Ends in every case, because a message that is lost with its connection drops the sender.
pub(super) async fn confirm(receipt: Receipt<PeerId>, written: oneshot::Receiver<()>) -> Progress {
    Progress::Sent(match written.await {
        Ok(()) => receipt,
        Err(_) => Receipt { blocks: 0, bytes: 0, ..receipt },
    })
}
