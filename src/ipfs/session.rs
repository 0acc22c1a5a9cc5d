//! A bitswap session: wants go in, and verified blocks come out.

use std::collections::BTreeSet;

use ipfs_kit_content::cid::{Block, Cid};

use crate::addr::{PeerAddr, merged};
use crate::bitswap::SessionId;
use crate::client::{Client, Inbox};
use crate::error::Error;

/// Blocks that one session may have wanted and not yet taken.
pub const MAX_WANTS: usize = 4096;
/// The limit of the Pinning Service API. Further origins are ignored.
const MAX_ORIGINS: usize = 20;

/// Fetches related blocks, such as those of one DAG, from the peers that turn out to have them. Dropping it cancels
/// its wants and searches.
///
/// Blocks hold the swarm's receive memory until they are dropped, so take them promptly and copy those that are kept.
pub struct Session {
    client: Client,
    id: SessionId,
    blocks: Inbox<Block>,
    outstanding: BTreeSet<Cid>,
}

impl Session {
    pub(crate) async fn open(client: Client, origins: Vec<PeerAddr>) -> Result<Self, Error> {
        let mut origins = merged(origins);
        origins.retain(|origin| origin.peer != client.id);
        origins.truncate(MAX_ORIGINS);
        // Twice the limit, because blocks that arrived before they were cancelled stay queued.
        let (sender, blocks) = client.inbox(2 * MAX_WANTS);
        let id = client.ask(move |state| state.open_session(origins, sender)).await??;
        Ok(Self { client, id, blocks, outstanding: BTreeSet::new() })
    }

    /// Blocks that are wanted and not yet taken.
    pub fn outstanding(&self) -> usize {
        self.outstanding.len()
    }

    /// Asks for blocks, in order of priority. CIDs that are already outstanding are ignored. If this fails or the
    /// future is dropped, none is wanted.
    ///
    /// # Errors
    /// [`Error::Limit`] beyond [`MAX_WANTS`], or [`Error::Stopped`].
    pub async fn want(&mut self, mut cids: Vec<Cid>) -> Result<(), Error> {
        let mut added = BTreeSet::new();
        cids.retain(|cid| !self.outstanding.contains(cid) && added.insert(*cid));
        if self.outstanding.len() + added.len() > MAX_WANTS {
            return Err(Error::Limit { limit: MAX_WANTS, unit: "outstanding wants" });
        }
        let id = self.id;
        let sent = self.client.tell(move |state| {
            if let Some(bitswap) = state.bitswap_for(id) {
                bitswap.want(id, cids);
            }
        });
        sent.await?;
        self.outstanding.extend(added);
        Ok(())
    }

    /// Withdraws wants. [`Self::next`] will not return these blocks.
    ///
    /// # Errors
    /// [`Error::Stopped`].
    pub async fn cancel(&mut self, cids: Vec<Cid>) -> Result<(), Error> {
        let (id, cancelled) = (self.id, cids.clone());
        let sent = self.client.tell(move |state| {
            if let Some(bitswap) = state.bitswap_for(id) {
                bitswap.cancel(id, cids);
            }
        });
        sent.await?;
        for cid in &cancelled {
            self.outstanding.remove(cid);
        }
        Ok(())
    }

    /// The next wanted block to arrive. It has no timeout, and dropping the future loses no block. Only the size of a
    /// message limits that of a block.
    ///
    /// # Errors
    /// [`Error::Stopped`] if the driver ended, or if the blocks of more than [`MAX_WANTS`] cancelled wants piled up.
    pub async fn next(&mut self) -> Result<Block, Error> {
        loop {
            let block = self.blocks.next().await.ok_or(Error::Stopped)?;
            if self.outstanding.remove(&block.cid) {
                return Ok(block);
            }
        }
    }
}
