//! Pruning, in paused time.

use super::*;

#[tokio::test(start_paused = true)]
async fn the_longest_idle_unprotected_peers_are_pruned_to_the_low_watermark() {
    let limits = Limits { low_water: 2, high_water: 3, ..Limits::default() };
    let mut peers = Peers::new(limits, Traffic::default());
    let ids: [PeerId; 4] = std::array::from_fn(|_| PeerId::random());
    for (number, peer) in ids.into_iter().enumerate() {
        assert!(peers.surplus(Instant::now() + limits.grace, &BTreeSet::new()).is_empty());
        let (local_addr, send_back_addr) = (Multiaddr::empty(), Multiaddr::empty());
        let endpoint = ConnectedPoint::Listener { local_addr, send_back_addr };
        peers.opened(peer, ConnectionId::new_unchecked(number), endpoint);
        tokio::time::advance(Duration::from_secs(1)).await;
    }
    let protected = BTreeSet::from([ids[0]]);
    assert!(peers.surplus(Instant::now(), &protected).is_empty());
    assert_eq!(peers.surplus(Instant::now() + limits.grace, &protected), [ids[1], ids[2]]);
}
