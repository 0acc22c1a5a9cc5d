//! Operations on the IPFS network.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// show the blocks exchanged with IPFS peers
                BitswapStat = "bitswap.stat" [Everyone, Ipfs, Local] Read:
                    Nothing => BitswapStats, "{}";
                /// list the blocks that this node, or an IPFS peer, is waiting for
                BitswapWantlist = "bitswap.wantlist" [Everyone, Ipfs, Local] Local:
                    WantlistRequest => Wantlist, "{}";
                /// show this node's identity and addresses on the IPFS network
                Id = "id" [Everyone, Ipfs, Local] Read:
                    Nothing => SwarmInfo, "{}";
                /// list the pubsub topics that this node subscribes to
                PubsubLs = "pubsub.ls" [Everyone, Ipfs, Local] Local:
                    Nothing => TopicList, "{}";
                /// list the connected IPFS peers that subscribe to a topic
                PubsubPeers = "pubsub.peers" [Everyone, Ipfs, Local] Local:
                    TopicRequest => TopicPeers, TOPIC;
                /// publish a message to a pubsub topic
                PubsubPub = "pubsub.pub" [Everyone, Ipfs, Local] Local:
                    TopicPublishRequest => TopicPeers, r#"{"topic":"news","data":"aGVsbG8="}"#;
                /// find the DHT peers that are closest to a peer ID
                RoutingClosest = "routing.closest" [Everyone, Ipfs, Local] Read:
                    PeerRequest => ClosestPeers, PEER;
                /// look up an IPFS peer's addresses
                RoutingFindPeer = "routing.findpeer" [Everyone, Ipfs, Local] Read:
                    PeerRequest => PeerAddrs, PEER;
                /// find the IPFS peers that announce a block
                RoutingFindProviders = "routing.findprovs" [Everyone, Ipfs, Local] Read:
                    ProvidersRequest => ProviderList, CID;
                /// announce a stored block on the IPFS network, once
                RoutingProvide = "routing.provide" [Everyone, Ipfs, Local] Local:
                    CidRequest => Announced, CID;
                /// connect to an IPFS peer
                SwarmConnect = "swarm.connect" [Everyone, Ipfs, Local] Local:
                    PeerRequest => PeerAddrs, PEER;
                /// close the connections to an IPFS peer
                SwarmDisconnect = "swarm.disconnect" [Everyone, Ipfs, Local] Local:
                    PeerRequest => PeerAddrs, PEER;
                /// list the connected IPFS peers
                SwarmPeers = "swarm.peers" [Everyone, Ipfs, Local] Local:
                    Nothing => SwarmPeerList, "{}";
                /// measure one round trip to an IPFS peer
                SwarmPing = "swarm.ping" [Everyone, Ipfs, Local] Local:
                    PeerRequest => RoundTrip, PEER;
            }
            streamed {
                /// receive the messages of a pubsub topic
                PubsubSub = "pubsub.sub" [Everyone, Ipfs] Local: TOPIC;
            }
        }
    };
}

pub(super) use rows;
