//! Which blocks of a DAG are announced.

use std::collections::BTreeMap;

use ipfs_kit_content::cid::Multihash;
use ipfs_kit_content::dag_pb::PbLink;

use super::*;

fn cid(codec: Codec, number: u8) -> Cid {
    Cid::new_v1(codec.code(), Multihash::wrap(0x12, &[number; 32]).unwrap())
}

fn node(data_type: DataType, links: &[(&str, Cid)]) -> Bytes {
    let data = Data { fanout: Some(256), ..Data::leaf(data_type, b"") }.encode();
    let links: Vec<PbLink<'_>> = links
        .iter()
        .map(|(name, cid)| PbLink { cid: *cid, name: Some(name.as_bytes()), tsize: None })
        .collect();
    dag_pb::encode(&links, Some(&data)).into()
}

#[test]
fn files_and_directories_are_listed_once_and_chunks_and_shards_are_not() {
    let [root, sharded, shard, large] = [1, 2, 3, 4].map(|number| cid(Codec::DagPb, number));
    let [small, nested, chunk] = [5, 6, 7].map(|number| cid(Codec::Raw, number));
    let blocks = BTreeMap::from([
        (root, node(DataType::Directory, &[("a", sharded), ("b", large), ("c", small)])),
        (sharded, node(DataType::HamtShard, &[("0A", shard), ("FFc", small)])),
        (shard, node(DataType::HamtShard, &[("00d", nested)])),
        (large, node(DataType::File, &[("", chunk)])),
    ]);
    let mut found = entities(root, |cid| Ok::<_, ()>(blocks.get(&cid).cloned())).unwrap();
    assert_eq!(found[0].to_cid(), root);
    found.sort();
    let mut expected = [root, sharded, large, small, nested].map(ipfs_kit_core::id::Cid::from);
    expected.sort();
    assert_eq!(found, expected);
    assert_eq!(entities(root, |_| Err("disk")), Err("disk"));
}
