//! The layout is a stored format.

use super::*;

const V0: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";
const RAW: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";

fn cid(text: &str) -> Cid {
    text.parse().unwrap()
}

#[test]
fn the_layout_is_fixed() {
    let key = Audience::of_user(u64::MAX - 1).key(&cid(RAW)).to_bytes();
    assert_eq!(key[..12], [1, 0x55, 0x92, 0x80, 0xf8, 0xff, 0xff, 0xff, 0xff, 0xff, 0x7f, 32]);
    let key = Audience::CLUSTER.key(&cid(V0)).to_bytes();
    let head = [1, 0xf0, 0x80, 0xc0, 1, 0x92, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x40, 32];
    assert_eq!(key[..15], head);
}

#[test]
fn the_public_cid_comes_back_in_its_version() {
    let audience = Audience::of_user(7);
    assert_eq!(Audience::parse(&audience.to_string()), Some(audience));
    for text in [V0, RAW, "bafkqaaa", "bafyaabakaieac"] {
        let key = cid(&audience.key(&Audience::CLUSTER.key(&cid(text))).to_string());
        assert_eq!((Audience::of(&key), public(&key).to_string()), (Some(audience), text.into()));
        assert_eq!((Audience::of(&cid(text)), codec(&key)), (None, cid(text).codec()));
    }
}

#[test]
fn a_link_cannot_name_another_audience() {
    let (own, other) = (Audience::of_user(1), Audience::of_user(2));
    let link = other.key(&cid(RAW));
    assert_eq!(below(&cid(V0), &link), cid(RAW));
    assert_eq!(below(&own.key(&cid(V0)), &link), own.key(&cid(RAW)));
    assert_eq!(below(&own.key(&cid(RAW)), &cid(V0)).hash(), own.key(&cid(V0)).hash());
}
