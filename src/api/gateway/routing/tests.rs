//! The filters of peer lists, and the sharing of lookups.

use std::future::{pending, ready};

use futures_util::FutureExt;

use super::lookups::LOOKUPS_MAX;
use super::*;

const TCP: &str = "/dns4/quic-v1/tcp/1";
const QUIC: &str = "/ip6/::1/udp/1/quic-v1";

fn peer(addrs: &[&str], protocol: Option<&'static str>) -> Peer {
    Peer { id: "id".into(), addrs: addrs.iter().map(|it| (*it).to_owned()).collect(), protocol }
}

#[test]
fn an_address_filter_removes_addresses_and_then_peers_without_any() {
    let left = |addrs: &[&str], filter: &str| peer(addrs, None).filtered(filter, "");
    assert_eq!(left(&[TCP, QUIC], ""), Some(peer(&[TCP, QUIC], None)));
    assert_eq!(left(&[TCP, QUIC], "quic-v1"), Some(peer(&[QUIC], None)));
    assert_eq!(left(&[TCP, QUIC], "!ip6"), Some(peer(&[TCP], None)));
    assert_eq!(left(&[TCP, QUIC], "udp,!ip6"), None);
    assert_eq!(left(&[], "tcp"), None);
    assert_eq!(left(&[], "tcp,unknown"), Some(peer(&[], None)));
}

#[test]
fn a_protocol_filter_admits_unknown_protocols_only_when_it_says_so() {
    let passes = |protocol, filter: &str| peer(&[TCP], protocol).filtered("", filter).is_some();
    assert!(passes(Some("a"), "b,a") && !passes(Some("a"), "b,unknown"));
    assert!(passes(None, "b,unknown") && !passes(None, "b"));
}

#[test]
fn requests_for_one_key_share_a_lookup_and_other_keys_are_limited() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
    let _entered = runtime.enter();
    let (lookups, within) = (Lookups::<u8>::default(), Duration::from_secs(3600));
    let mut running = Vec::new();
    for key in 0..LOOKUPS_MAX as u8 {
        let mut request = Box::pin(lookups.run(vec![key], within, Box::pin(pending())));
        assert!(request.as_mut().now_or_never().is_none());
        running.push(request);
    }
    let at_once = |key: u8| lookups.run(vec![key], within, Box::pin(ready(Ok(7)))).now_or_never();
    assert!(at_once(0).is_none());
    assert!(at_once(200).unwrap().unwrap_err().code == Code::Busy);
    running.clear();
    assert_eq!(at_once(200).unwrap().unwrap(), 7);
}
