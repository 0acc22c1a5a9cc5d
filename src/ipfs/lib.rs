//! The IPFS swarm: a libp2p node that speaks bitswap, Kademlia and gossipsub with Kubo and Helia.
//!
//! It has its own key and ports, and knows nothing of actors or the cluster. [`start`] returns a [`Handle`] and a
//! [`Driver`], which the caller spawns and supervises.
//!
//! ```text
//!  Handle, Session --> routing, provide --+           on the caller's task
//!  search (providers for a session) ------+           tasks of the driver
//!                                         v
//!                                  client (bounded queue)
//!                                         v
//!  driver --> state: peers, redial, nat, pubsub       never waits
//!               behaviour: gate, limits, bitswap, two DHTs, gossipsub, identify, ping, NAT traversal, mDNS
//!               transport: relay | DNS -> QUIC | TCP, Noise, Yamux
//! ```
//!
//! No host is built in. In [`Mode::Local`] only named peers are dialled, and in [`Mode::Public`] also discovered ones.

mod addr;
mod behaviour;
pub mod bitswap;
mod client;
mod config;
mod dht;
mod driver;
mod error;
mod gate;
mod handle;
mod listen;
mod nat;
mod peers;
mod ping;
mod ports;
mod provide;
mod pubsub;
mod redial;
mod resolver;
mod routing;
mod search;
mod session;
mod state;
mod status;
mod streams;
#[cfg(test)]
mod tests;
mod transport;

pub use addr::{AddrError, PeerAddr};
pub use config::{Config, DhtMode, Limits, Mode};
pub use driver::{Driver, start};
pub use error::{Error, StartError};
pub use handle::{Handle, Subscription};
pub use libp2p::identity::Keypair;
pub use libp2p::pnet::PreSharedKey;
pub use libp2p::{Multiaddr, PeerId};
pub use ports::{Router, Validator};
pub use provide::{Provided, position};
pub use pubsub::{MAX_MESSAGE_BYTES, Message};
pub use session::{MAX_WANTS, Session};
pub use status::{DhtStatus, PeerInfo, Reachability, Status};
pub use transport::certificate;
