//! The IPFS network: peers, routing, bitswap and pubsub.

use std::path::PathBuf;

use clap::Subcommand;
use ipfs_kit_core::id::Cid;

/// `swarm …`
#[derive(Debug, Subcommand)]
pub enum SwarmCommand {
    /// Connect to an IPFS peer
    Connect {
        /// A multiaddr that ends in /p2p/PEER_ID; a public node also takes a peer ID, and looks it up
        peer: String,
    },
    /// Close the connections to an IPFS peer
    Disconnect {
        /// A peer ID, or a multiaddr that ends in /p2p/PEER_ID
        peer: String,
    },
    /// List the connected IPFS peers
    Peers,
}

/// `routing …`
#[derive(Debug, Subcommand)]
pub enum RoutingCommand {
    /// Find the peers that announce a block
    Findprovs {
        /// The block
        cid: Cid,
        /// Stop at this many, from 1 to 100 [default: 20]
        #[arg(short = 'n', long)]
        limit: Option<usize>,
    },
    /// Look up a peer's addresses
    Findpeer {
        /// The peer ID
        peer: String,
    },
    /// Announce a block that this node stores; the announcement lasts 48 hours
    Provide {
        /// The block
        cid: Cid,
    },
}

/// `bitswap …`
#[derive(Debug, Subcommand)]
pub enum BitswapCommand {
    /// Show the blocks exchanged with IPFS peers
    Stat,
}

/// `pubsub …`
#[derive(Debug, Subcommand)]
pub enum PubsubCommand {
    /// Publish a message
    Pub {
        /// The topic
        topic: String,
        /// The message, at most 512 KiB; - reads standard input
        #[arg(default_value = "-")]
        file: PathBuf,
    },
    /// Print a topic's messages until interrupted
    Sub {
        /// The topic
        topic: String,
        /// Exit after this many messages
        #[arg(short = 'n', long)]
        count: Option<usize>,
    },
    /// List the topics that this node subscribes to
    Ls,
    /// List the connected peers that subscribe to a topic
    Peers {
        /// The topic
        topic: String,
    },
}
