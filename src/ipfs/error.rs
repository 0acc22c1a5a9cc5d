//! The errors of starting and using the swarm.

use libp2p::{Multiaddr, PeerId};

/// Why the swarm did not start. Nothing is left running.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    /// A port is in use, or no listen address works.
    #[error("cannot listen on {addr}: {reason}")]
    Listen {
        /// The configured address.
        addr: Multiaddr,
        /// The system's error.
        reason: String,
    },
    /// A protocol could not be set up.
    #[error("cannot set up {component}: {reason}")]
    Setup {
        /// The protocol or setting.
        component: &'static str,
        /// The library's error.
        reason: String,
    },
}

impl StartError {
    pub(crate) fn setup(component: &'static str, reason: impl ToString) -> Self {
        Self::Setup { component, reason: reason.to_string() }
    }
}

/// Why a request or the driver failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The driver has ended.
    #[error("the IPFS swarm has stopped")]
    Stopped,
    /// The driver ended because a configured listener failed.
    #[error("a listener of the IPFS swarm closed: {0}")]
    ListenerClosed(String),
    /// The named component is turned off in the configuration.
    #[error("{0} is disabled")]
    Disabled(&'static str),
    /// No connection could be made.
    #[error("cannot connect to {peer}: {reason}")]
    Dial {
        /// The peer that was dialled.
        peer: Box<PeerId>,
        /// What happened at each address.
        reason: String,
    },
    /// A connected peer did not answer a ping correctly.
    #[error("cannot ping {peer}: {reason}")]
    Ping {
        /// The peer that was pinged.
        peer: Box<PeerId>,
        /// Why the last attempt failed.
        reason: String,
    },
    /// A lookup found nothing, and no peer responded to it.
    #[error("no DHT peer could be reached")]
    Unanswered,
    /// The record failed validation.
    #[error("invalid record: {0}")]
    InvalidRecord(String),
    /// This node stores a better record for the key.
    #[error("a newer record exists")]
    OutdatedRecord,
    /// A fixed limit would be exceeded.
    #[error("the limit of {limit} {unit} is exceeded")]
    Limit {
        /// The largest permitted value.
        limit: usize,
        /// What is counted.
        unit: &'static str,
    },
    /// Gossipsub refused the request.
    #[error("pubsub failed: {0}")]
    Pubsub(String),
}

/// The innermost message of an error. libp2p wraps errors in many layers, some of which print nothing.
pub(crate) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let mut cause = error;
    while let Some(source) = cause.source() {
        cause = source;
    }
    cause.to_string()
}
