//! Why what is stored of Raft can't be used.

use ipfs_kit_consensus as raft;
use ipfs_kit_core::codec;
use ipfs_kit_core::state::LoadError;
use ipfs_kit_store::checkpoint::CheckpointError;
use ipfs_kit_store::raft_log::RaftLogError;

/// Why consensus can't start. Nothing was changed; starting again with the same files fails again.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// A checkpoint can't be read.
    #[error("the checkpoints can't be read")]
    Checkpoint(#[from] CheckpointError),
    /// A checkpoint's bytes can't be read.
    #[error("a checkpoint can't be read")]
    Read(#[source] std::io::Error),
    /// A checkpoint's state can't be understood.
    #[error("a checkpoint's state can't be decoded")]
    State(#[from] LoadError),
    /// A checkpoint's members can't be understood.
    #[error("a checkpoint's raft membership can't be decoded")]
    Conf(#[from] raft::DecodeError),
    /// The snapshot that was just received is gone.
    #[error("the checkpoint of entry {index} is missing")]
    MissingCheckpoint {
        /// Its applied index.
        index: u64,
    },
    /// An entry of the log can't be understood.
    #[error("entry {index} can't be decoded")]
    Entry {
        /// The entry.
        index: u64,
        /// Why.
        #[source]
        source: codec::Error,
    },
    /// The log can't be prepared.
    #[error("the raft log can't be prepared")]
    Log(#[from] RaftLogError),
    /// Checkpoint and log contradict each other.
    #[error("raft can't start from the stored state")]
    Raft(#[from] raft::RecoverError),
}
