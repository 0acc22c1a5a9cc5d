//! The protocols of the swarm, composed.

#![expect(unreachable_code, reason = "the derive forwards events of type `Infallible`")]

use std::num::NonZeroUsize;

use libp2p::connection_limits::{self, ConnectionLimits};
use libp2p::swarm::NetworkBehaviour;
use libp2p::swarm::behaviour::toggle::Toggle;
use libp2p::{Swarm, autonat, dcutr, gossipsub, identify, mdns, ping, relay};

use crate::addr::Scope;
use crate::config::{Config, Mode};
use crate::dht::Dht;
use crate::error::StartError;
use crate::gate::Gate;
use crate::resolver::Resolver;
use crate::streams::Streams;
use crate::transport::traffic::Traffic;
use crate::{bitswap, pubsub, transport};

const MAX_PENDING_INBOUND: u32 = 64;
const MAX_PENDING_OUTBOUND: u32 = 256;
/// A relayed and a direct connection, dialled from both sides at once.
const MAX_CONNECTIONS_PER_PEER: u32 = 4;
/// Events that may be queued between the driver and one connection, in each direction.
const CONNECTION_QUEUE: NonZeroUsize = NonZeroUsize::new(32).unwrap();

/// The gate and the limits come first, so that no other protocol sees a connection that they refuse.
#[derive(NetworkBehaviour)]
pub(crate) struct Protocols {
    pub(crate) gate: Gate,
    limits: connection_limits::Behaviour,
    pub(crate) bitswap: bitswap::Behaviour,
    identify: identify::Behaviour,
    ping: ping::Behaviour,
    pub(crate) public_dht: Toggle<Dht>,
    pub(crate) lan_dht: Toggle<Dht>,
    pub(crate) streams: Streams,
    pub(crate) pubsub: Toggle<gossipsub::Behaviour>,
    relay: relay::client::Behaviour,
    autonat: Toggle<autonat::Behaviour>,
    hole_punching: Toggle<dcutr::Behaviour>,
    mdns: Toggle<mdns::tokio::Behaviour>,
}

impl Protocols {
    pub(crate) fn dht(&mut self, scope: Scope) -> Option<&mut Dht> {
        match scope {
            Scope::Public => self.public_dht.as_mut(),
            Scope::Lan => self.lan_dht.as_mut(),
        }
    }

    pub(crate) fn dhts(&mut self) -> impl Iterator<Item = &mut Dht> {
        self.lan_dht.as_mut().into_iter().chain(self.public_dht.as_mut())
    }
}

pub(crate) fn swarm(
    config: &Config,
    resolver: &Resolver,
    traffic: Traffic,
) -> Result<Swarm<Protocols>, StartError> {
    let local = config.key.public().to_peer_id();
    let is_public = config.mode == Mode::Public;
    let (relay_transport, relay) = relay::client::new(local);
    let identify = identify::Config::new("ipfs/0.1.0".to_owned(), config.key.public())
        .with_agent_version(config.agent.clone())
        .with_push_listen_addr_updates(true)
        // The cache would supply unfiltered addresses to dials.
        .with_cache_size(0);
    let mdns = config.mdns.then(|| mdns::tokio::Behaviour::new(mdns::Config::default(), local));
    let mdns = mdns.transpose().map_err(|error| StartError::setup("mDNS", error))?;
    let bitswap = bitswap::Behaviour::new(config.bitswap.clone());
    let protocols = Protocols {
        gate: Gate::new(config.mode),
        limits: limits(config),
        bitswap: if config.is_new_key { bitswap } else { bitswap.after_restart() },
        identify: identify::Behaviour::new(identify),
        ping: ping::Behaviour::new(ping::Config::new()),
        public_dht: Toggle::from(Dht::new(Scope::Public, config, resolver)),
        lan_dht: Toggle::from(Dht::new(Scope::Lan, config, resolver)),
        streams: Streams::default(),
        pubsub: Toggle::from(config.pubsub.then(|| pubsub::behaviour(&config.key)).transpose()?),
        relay,
        autonat: Toggle::from(is_public.then(|| autonat(config))),
        hole_punching: Toggle::from(is_public.then(|| dcutr::Behaviour::new(local))),
        mdns: Toggle::from(mdns),
    };
    // A connection's task ends when the swarm is dropped.
    let settings = libp2p::swarm::Config::with_tokio_executor()
        .with_notify_handler_buffer_size(CONNECTION_QUEUE)
        .with_per_connection_event_buffer_size(CONNECTION_QUEUE.get());
    Ok(Swarm::new(
        transport::build(config, relay_transport, resolver.clone(), traffic)?,
        protocols,
        local,
        settings,
    ))
}

fn limits(config: &Config) -> connection_limits::Behaviour {
    let limits = ConnectionLimits::default()
        .with_max_pending_incoming(Some(MAX_PENDING_INBOUND))
        .with_max_pending_outgoing(Some(MAX_PENDING_OUTBOUND))
        .with_max_established(Some(config.limits.connections))
        .with_max_established_incoming(Some(config.limits.connections.div_ceil(2)))
        .with_max_established_per_peer(Some(MAX_CONNECTIONS_PER_PEER));
    let mut behaviour = connection_limits::Behaviour::new(limits);
    for entry in &config.peering {
        behaviour.bypass_peer_id(&entry.peer);
    }
    behaviour
}

/// Version 1, which Kubo and Helia both speak. It dials back only to the public IP address of the peer that asks.
fn autonat(config: &Config) -> autonat::Behaviour {
    let local = config.key.public().to_peer_id();
    let mut behaviour = autonat::Behaviour::new(local, autonat::Config::default());
    for addr in &config.announce {
        behaviour.probe_address(addr.clone());
    }
    behaviour
}
