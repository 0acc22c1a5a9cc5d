//! The sources outside the cluster, for reads and pins alike: its remotes, the configured gateways, and then the IPFS network.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::private::Audience;
use ipfs_kit_core::content::fetch::Asked;
use ipfs_kit_core::limits::BLOCK_BYTES_MAX;
use tokio::time::Instant;

use crate::content::fetched::{TransferError, Transferred};
use crate::content::gateways::Gateways;
use crate::content::incoming::Destination;
use crate::content::progress::Fetches;
use crate::ports::swarm::Swarm;

mod bitswap;
mod providers;
pub mod remotes;

use bitswap::Bitswap;
pub use providers::Providers;
use remotes::{PartsMiss, PrivateRoot, Remotes};

/// See the module. The default has no source.
#[derive(Clone, Default)]
pub struct Outside {
    gateways: Gateways,
    bitswap: Option<Bitswap>,
    /// The DAGs on their way in, from here or from members.
    pub fetches: Fetches,
    providers: Providers,
    /// Reads ask these separately, because they belong to the cluster.
    pub remotes: Remotes,
}

/// Who was asked in vain for a block.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Missed {
    /// The gateways.
    pub gateways: Asked,
    /// How long the IPFS network was waited for; `None` if it was not asked.
    pub network: Option<Duration>,
    /// Whether a remote that may have it could not be read.
    pub has_remote_failed: bool,
    /// Why a part that has it, or may have it, was not read.
    pub parts: Option<PartsMiss>,
    /// Whether a peer has sent it, and it is over the limit of a block.
    pub is_too_large: bool,
    /// Why no public source was asked.
    pub private_root: Option<PrivateRoot>,
}

impl Missed {
    /// Whether a source that may have the block did not say so. The IPFS network never says that nobody has it.
    pub fn is_uncertain(&self) -> bool {
        self.gateways.silent > 0
            || self.network.is_some()
            || self.has_remote_failed
            || self.parts.is_some()
            || self.private_root.is_some()
    }

    /// The end of a sentence about the block, beginning with a semicolon; empty if there is nothing to say of the network
    /// or a remote.
    pub fn network_text(&self) -> String {
        let text = |waited: Duration| format!("; no IPFS peer sent it in {} s", waited.as_secs());
        let remote = if self.has_remote_failed { "; a remote could not be read" } else { "" };
        let parts = match self.parts {
            Some(PartsMiss::Unlocated) => "; no master said whether it is in a spread pin",
            Some(PartsMiss::UnreadLists) => {
                "; it may be in a spread or erasure-coded pin whose part lists cannot be read"
            }
            Some(PartsMiss::Unavailable) => {
                "; it is in a spread or erasure-coded pin, of which too many holders are down"
            }
            None => "",
        };
        let pin = match self.private_root {
            Some(PrivateRoot::Pinned) => "; it is the root of a private pin",
            Some(PrivateRoot::Unanswered) => "; no master said whether it is a private pin",
            None => "",
        };
        parts.to_owned() + pin + remote + &self.network.map(text).unwrap_or_default()
    }
}

impl Outside {
    /// These gateways alone.
    pub fn new(gateways: Gateways) -> Self {
        Self { gateways, ..Self::default() }
    }

    /// Also the IPFS network, which is given up when no block has come for `timeout`.
    #[must_use]
    pub fn with_swarm(self, swarm: Arc<dyn Swarm>, timeout: Duration) -> Self {
        Self { bitswap: Some(Bitswap::new(swarm, timeout)), ..self }
    }

    /// Also HTTP providers, which are asked concurrently with the IPFS network.
    #[must_use]
    pub fn with_providers(self, providers: Providers) -> Self {
        Self { providers, ..self }
    }

    /// The IPFS network, if it is on.
    pub fn swarm(&self) -> Option<&Arc<dyn Swarm>> {
        self.bitswap.as_ref().map(|bitswap| &bitswap.swarm)
    }

    /// Connects to IPFS peers that are said to have content. One that cannot be reached is only logged.
    pub async fn dial(&self, origins: &[String]) {
        let Some(swarm) = self.swarm() else { return };
        for error in join_all(origins.iter().map(|it| swarm.connect(it.clone())))
            .await
            .into_iter()
            .filter_map(Result::err)
        {
            tracing::debug!(reason = %error.message, "an origin was not reached");
        }
    }

    /// Whether there is no source.
    pub fn is_empty(&self) -> bool {
        !self.has_public_source() && self.remotes.is_empty()
    }

    /// Whether [`Outside::bring`] may find anything for a root.
    pub fn has_source_for(&self, root: &Cid) -> bool {
        !self.is_empty() || Audience::of(root).is_some()
    }

    /// Whether there are gateways or the IPFS network. That is fixed, whereas remotes come and go.
    pub fn has_public_source(&self) -> bool {
        !self.gateways.is_empty() || self.bitswap.is_some()
    }

    /// A sentence for each gateway that is not being asked now.
    pub fn warnings(&self) -> Vec<String> {
        self.gateways.warnings()
    }

    /// Those of these blocks that can be had, verified and in any order, and who lacked the first one.
    pub async fn blocks(&self, cids: &[Cid]) -> (Vec<(Cid, Bytes)>, Missed) {
        if cids.iter().any(|cid| Audience::of(cid).is_some()) {
            return Default::default();
        }
        let (mut found, gateways) = self.gateways.blocks(cids).await;
        let mut missed = Missed { gateways, ..Missed::default() };
        let is_found = |cid: &Cid| found.iter().any(|(found, _)| found == cid);
        if let Some(bitswap) = self.bitswap.as_ref().filter(|_| !cids.first().is_none_or(is_found))
        {
            let rest = cids.iter().copied().filter(|cid| !is_found(cid)).collect();
            let begun = Instant::now();
            found.extend(self.providers.blocks(rest, |rest| bitswap.blocks(rest)).await);
            missed.network = Some(begun.elapsed().min(bitswap.timeout));
            for (cid, _) in found.extract_if(.., |(_, bytes)| bytes.len() > BLOCK_BYTES_MAX) {
                missed.is_too_large |= Some(&cid) == cids.first();
            }
        }
        (found, missed)
    }

    /// Stores what the sources have of the DAG under `root`, durably, beginning with the missing block `first`.
    /// `origins` are IPFS peers to dial. A private DAG comes only from the cluster and its remotes. Dropping
    /// the future cancels it; what came is kept.
    ///
    /// # Errors
    /// The store can't take it, the content is not valid, or the node is stopping.
    pub async fn bring(
        &self,
        root: &Cid,
        first: &Cid,
        origins: Vec<String>,
        to: Destination<'_>,
        pace: remotes::Paced<'_>,
    ) -> Result<(Transferred, Missed), TransferError> {
        let (from_remotes, has_remote_failed) = self.remotes.bring(root, first, to, pace).await?;
        if from_remotes.blocks > 0 && !has_remote_failed || Audience::of(root).is_some() {
            return Ok((from_remotes, Missed { has_remote_failed, ..Missed::default() }));
        }
        let (mut came, gateways) = self.gateways.bring(first, to).await?;
        came += from_remotes;
        let mut missed = Missed { gateways, has_remote_failed, ..Missed::default() };
        let has_failed = self.gateways.is_empty() || gateways.total() > 0;
        if let Some(bitswap) = self.bitswap.as_ref().filter(|_| has_failed) {
            // From the root, because one session for all that is missing is much faster than one for each block.
            came += self.providers.bring(root, to, bitswap.bring(root, origins, to)).await?;
            missed.network = Some(bitswap.timeout);
        }
        Ok((came, missed))
    }
}
