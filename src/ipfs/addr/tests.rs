//! Parsing and classifying addresses. Nothing is dialled.

use super::*;

#[test]
fn a_peer_address_survives_formatting() {
    let peer = PeerId::random();
    for text in [format!("/ip4/192.0.2.1/tcp/4001/p2p/{peer}"), format!("/p2p/{peer}")] {
        assert_eq!(text.parse::<PeerAddr>().unwrap().to_string(), text);
    }
    assert_eq!(peer.to_string().parse::<PeerAddr>(), Ok(PeerAddr { peer, addrs: Vec::new() }));
    assert!(matches!("/ip4/192.0.2.1/tcp/1".parse::<PeerAddr>(), Err(AddrError::NoPeerId(_))));
    assert!(matches!("host:4001".parse::<PeerAddr>(), Err(AddrError::Malformed(_))));
}

#[test]
fn each_dht_keeps_only_its_addresses() {
    let public = Filter { scope: Scope::Public, loopback_on_lan: true };
    let lan = Filter { scope: Scope::Lan, loopback_on_lan: false };
    for (host, on_public, on_lan) in [
        ("/ip4/11.0.0.1", true, true),
        ("/ip6/2a00::1", true, true),
        ("/dns4/example.org", true, true),
        ("/ip4/172.20.0.1", false, true),
        ("/ip4/100.64.0.1", false, true),
        ("/ip6/fd00::1", false, true),
        ("/ip6/::ffff:10.0.0.1", false, true),
        ("/dns/printer.local", false, true),
        ("/ip4/127.0.0.1", false, false),
        ("/dns/LOCALHOST.", false, false),
        ("/dns4/127.0.0.1", false, false),
        ("/ip4/169.254.0.1", false, false),
        ("/ip4/0.0.0.0", false, false),
        ("/ip4/192.0.2.1", false, false),
    ] {
        let addrs: [Multiaddr; 1] = [format!("{host}/tcp/4001").parse().unwrap()];
        let kept = (!public.apply(&addrs).is_empty(), !lan.apply(&addrs).is_empty());
        assert_eq!(kept, (on_public, on_lan), "{host}");
    }
}

#[test]
fn other_transports_do_not_displace_an_address_that_we_can_dial() {
    let others =
        (0..MAX_ADDRS).map(|port| format!("/ip4/127.0.0.1/udp/{port}/quic-v1/webtransport"));
    let all = others.chain(["/ip4/127.0.0.1/tcp/1/ws".to_owned()]);
    let all: Vec<Multiaddr> = all.map(|it| it.parse().unwrap()).collect();
    assert_eq!(normalized(&all).first(), all.last());
}
