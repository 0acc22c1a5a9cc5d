//! Only what the earlier version links to is skipped.

use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_content::dag_pb::PbLink;

use super::*;

fn cid(text: &str) -> Cid {
    cid_v1_raw(text.as_bytes())
}

fn node(links: &[(&'static str, &str)]) -> Vec<u8> {
    let link = |(name, target): &(&'static str, &str)| PbLink {
        cid: cid(target),
        name: Some(name.as_bytes()),
        tsize: None,
    };
    dag_pb::encode(&links.iter().map(link).collect::<Vec<_>>(), None)
}

#[test]
fn unchanged_and_renamed_entries_are_skipped_and_changed_ones_are_paired() {
    let mut base = Base::default();
    let before = node(&[("a", "same"), ("b", "old"), ("c", "renamed")]);
    let now = node(&[("a", "same"), ("aa", "added"), ("b", "new"), ("d", "renamed")]);
    base.compare((&cid("before"), &before), (&cid("now"), &now));
    let covered = ["same", "renamed", "added", "new"].map(|text| base.covers(&cid(text)));
    assert_eq!(covered, [true, true, false, false]);
    assert_eq!(base.earlier, BTreeMap::from([(cid("new"), cid("old"))]));
}

#[test]
fn the_parts_of_a_file_are_paired_by_position() {
    let mut base = Base::default();
    let (before, now) = (node(&[("", "one"), ("", "two")]), node(&[("", "new"), ("", "two")]));
    base.compare((&cid("before"), &before), (&cid("now"), &now));
    assert_eq!(base.earlier, BTreeMap::from([(cid("new"), cid("one"))]));
}
