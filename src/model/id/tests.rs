//! Identifiers survive their text and binary forms, and refuse what they are not.

use proptest::prelude::*;

use super::*;

#[test]
fn a_peer_key_reads_back_from_its_peer_id() {
    let key = PeerKey([7; 32]);
    assert!(key.to_string().starts_with("12D3KooW"));
    assert_eq!(key.to_string().parse::<PeerKey>().unwrap(), key);
    assert!("12D3KooW".parse::<PeerKey>().is_err());
}

#[test]
fn a_cid_reads_back_and_a_tail_is_refused() {
    let text = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
    let cid: Cid = text.parse().unwrap();
    assert_eq!(cid.to_string(), text);
    let mut long = cid.as_bytes().to_vec();
    long.push(0);
    assert!(Cid::from_bytes(&long).is_err());
    assert!("hello".parse::<Cid>().is_err());
}

proptest! {
    #[test]
    fn cids_have_the_order_of_their_bytes(
        one in proptest::collection::vec(0u8..3, 0..60),
        other in proptest::collection::vec(0u8..3, 0..60),
    ) {
        // CIDs that carry their data, of any length.
        let bytes = |data: &[u8]| [&[1, 0x55, 0, data.len() as u8], data].concat();
        let (one, other) = (bytes(&one), bytes(&other));
        let order = Cid::from_bytes(&one).unwrap().cmp(&Cid::from_bytes(&other).unwrap());
        prop_assert_eq!(order, one.cmp(&other));
    }
}

#[test]
fn the_short_ways_read_and_write_cids_as_the_library_does() {
    for (codec, hash) in (0..=u8::MAX).flat_map(|code| [(code, 0x12), (0x55, code)]) {
        for (said, len) in [(0, 0), (32, 31), (32, 32), (127, 127)] {
            let bytes = [vec![1, codec, hash, said], vec![0xa7; len]].concat();
            let parsed = ParsedCid::try_from(&bytes[..]).ok().filter(|it| it.to_bytes() == bytes);
            assert_eq!(
                Cid::from_bytes(&bytes).ok().map(|it| it.to_string()),
                parsed.map(|it| it.to_string())
            );
        }
    }
}
