//! What the IPFS swarm keeps in the data directory: its key, and the peers that it knew.

use std::path::Path;

use ipfs_kit_actors::ports::Entropy;
use ipfs_kit_adapters::entropy::SystemEntropy;
use ipfs_kit_ipfs::{Keypair, PeerAddr};
use ipfs_kit_store::disk::{Disk, DiskError};
use ipfs_kit_store::files::{read_bounded, write_atomic};

use crate::error::EngineError;
use crate::files::{IPFS_KEY_FILE, read_ipfs_seed};

/// One multiaddr on each line.
const PEERS_FILE: &str = "ipfs.peers";
const PEERS_BYTES_MAX: u64 = 4 << 20;

/// The node's identity on the IPFS network. The first call generates it.
pub(super) fn key(folder: &Path, disk: &dyn Disk) -> Result<Keypair, EngineError> {
    let path = folder.join(IPFS_KEY_FILE);
    let malformed =
        || EngineError::Malformed { path: path.clone(), expected: "a node's secret key" };
    let mut seed = [0; 32];
    if let Some(stored) = read_ipfs_seed(folder)? {
        seed = stored;
    } else {
        SystemEntropy.fill(&mut seed);
        let written =
            write_atomic(disk, IPFS_KEY_FILE, format!("{}\n", hex::encode(seed)).as_bytes());
        written.map_err(|error| EngineError::SmallFile(error.into()))?;
    }
    Keypair::ed25519_from_bytes(seed).map_err(|_| malformed())
}

/// They only speed up the start, so a file that can't be read does not prevent it.
pub(super) fn known_peers(disk: &dyn Disk) -> Vec<PeerAddr> {
    let read = read_bounded(disk, PEERS_FILE, PEERS_BYTES_MAX);
    let read =
        read.inspect_err(|reason| tracing::warn!(%reason, "the known IPFS peers are not used"));
    let bytes = read.ok().flatten().unwrap_or_default();
    String::from_utf8_lossy(&bytes).lines().filter_map(|line| line.parse().ok()).collect()
}

pub(super) fn save_peers(disk: &dyn Disk, peers: &[PeerAddr]) -> Result<(), DiskError> {
    let lines: Vec<String> = peers.iter().flat_map(PeerAddr::to_strings).collect();
    write_atomic(disk, PEERS_FILE, lines.join("\n").as_bytes())
}
