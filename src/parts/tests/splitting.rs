//! What the groups hold, and what they cost.

use std::collections::BTreeSet;
use std::sync::Mutex;

use ipfs_kit_content::cid::{Block, Cid, Multihash};
use ipfs_kit_content::import::{BlockSink, FileImporter, Hashing, SinkError};
use ipfs_kit_content::links::links;
use ipfs_kit_content::profile::Profile;

use super::{Split, blocks, code, lists};
use crate::part::BLOCKS_MAX;
use crate::{Code, Error, Group, Output, Part, Splitter};

#[derive(Default)]
struct Imported(Mutex<Vec<Block>>);

impl BlockSink for Imported {
    fn put(&self, block: Block) -> Result<(), SinkError> {
        self.0.lock().unwrap().push(block);
        Ok(())
    }
}

fn hashes(groups: &[Group]) -> BTreeSet<Multihash> {
    groups.iter().flat_map(Group::parts).flat_map(Part::entries).map(|it| *it.cid.hash()).collect()
}

fn stored_bytes(groups: &[Group]) -> u64 {
    let bytes = |part: &Part| part.len_bytes() + part.list().unwrap().data.len() as u64;
    groups.iter().flat_map(Group::parts).map(bytes).sum()
}

#[test]
fn a_files_nodes_and_the_lists_of_its_leaves_are_in_the_replicated_parts() {
    let (imported, file) = (Imported::default(), blocks(1, [3 << 20]).remove(0).data);
    let importer = FileImporter::new(Profile::UnixfsV0_2015.params(), Hashing::Inline);
    let root = importer.import(&file[..], &imported).unwrap().cid;
    let dag = imported.0.into_inner().unwrap();
    let split = Split::of(code("2+1"), 400_000, &dag);
    assert!(split.leaves.len() > 1);
    let lists = split.leaves.iter().flat_map(lists).map(|it| *it.cid.hash());
    assert_eq!(hashes(&split.nodes), lists.chain([*root.hash()]).collect());
    let leaves = links(&root, &split.get(&root).unwrap()).unwrap();
    assert_eq!(leaves.len(), 12);
    assert!(leaves.iter().all(|it| hashes(&split.leaves).contains(it.hash())));
}

#[test]
fn four_and_two_take_little_more_than_half_again() {
    for (len, count) in [(64 << 10, 500), (16 << 10, 2000)] {
        let lens = Vec::from_iter((0..count).map(|it| len + it * 7919 % len - len / 2));
        let split = Split::of(code("4+2"), 2 << 20, &blocks(2, lens.clone()));
        let stored = stored_bytes(&split.leaves) + 3 * stored_bytes(&split.nodes);
        let ratio = stored as f64 / lens.iter().sum::<usize>() as f64;
        assert!(split.leaves.len() > 2 && (1.5..1.55).contains(&ratio), "{ratio}");
    }
}

#[test]
fn parts_that_are_smaller_than_a_block_waste_no_parity() {
    let split = Split::of(code("4+2"), 1000, &blocks(9, [64 << 10; 40]));
    assert_eq!(split.leaves.len(), 10);
    assert!(stored_bytes(&split.leaves) < 61 * (64 << 10));
}

#[test]
fn parts_grow_with_the_content_up_to_their_limit() {
    let mut splitter = Splitter::new(Code::NONE, None, 100).growing_to(400);
    let outputs =
        blocks(10, vec![20; 20_000]).into_iter().flat_map(|it| splitter.push(&it).unwrap());
    let len = |output| {
        if let Output::Leaves(group) = output { Some(group.parts()[0].len_bytes()) } else { None }
    };
    let lens = Vec::from_iter(outputs.filter_map(len));
    let averages = lens
        .as_chunks::<256>()
        .0
        .iter()
        .map(|it| (it.iter().sum::<u64>() as f64 / 25_600.0).round());
    assert_eq!(Vec::from_iter(averages)[..4], [1.0, 2.0, 4.0, 4.0]);
}

#[test]
fn groups_stay_near_their_size_and_versions_share_most_of_them() {
    for code in [Code::NONE, code("4+2")] {
        let (mut content, target) = (blocks(3, vec![100; 20_000]), 5000 * code.data() as u64);
        let before = Split::of(code, 5000, &content).leaves;
        for group in &before[..before.len() - 1] {
            let len: u64 = group.parts()[..code.data()].iter().map(Part::len_bytes).sum();
            assert!((target / 2..=2 * target).contains(&len), "{len}");
        }
        assert!((2_000_000 / target).abs_diff(before.len() as u64) <= before.len() as u64 / 10);
        content.drain(15_000..15_030);
        content.splice(7000..7001, blocks(4, [17, 100, 3000]));
        content.insert(0, blocks(5, [50]).remove(0));
        let after = Split::of(code, 5000, &content).leaves;
        let new = after.iter().filter(|it| !before.contains(it)).count();
        assert!((3..=9).contains(&new), "{new} of {}", after.len());
    }
}

#[test]
fn a_part_of_tiny_blocks_ends_at_the_limit_of_a_list() {
    let tiny = (0..40_000_u32).map(|it| Block::raw(it.to_be_bytes().to_vec().into()));
    // None of these hashes ends a group.
    let tiny = tiny.filter(|it| it.cid.hash().digest()[4] % 64 > 0);
    let content = Vec::from_iter(blocks(6, [1 << 20]).into_iter().chain(tiny));
    // The large block leaves all others to the second shard.
    let split = Split::of(code("2+1"), 1 << 30, &content);
    let counts = split.leaves.iter().flat_map(Group::parts).map(|it| it.entries().len());
    assert_eq!(counts.max(), Some(BLOCKS_MAX));
    assert!(
        content.iter().all(|block| split.leaves.iter().any(|it| it.find(&block.cid).count() > 0))
    );
}

#[test]
fn parity_keeps_up_with_the_blocks() {
    let (mut splitter, mut behind) = (Splitter::new(code("4+2"), None, 1 << 30), 0);
    for block in blocks(7, [1 << 20; 24]) {
        behind += block.data.len();
        for output in splitter.push(&block).unwrap() {
            let Output::Block(parity) = output else { panic!("{output:?}") };
            behind -= 2 * parity.data.len();
        }
        assert!(behind < 4 << 20);
    }
}

#[test]
fn repeated_and_inline_blocks_are_not_listed_and_invalid_ones_are_refused() {
    let block = blocks(8, [10]).remove(0);
    let named = |codec, hash, data: &[u8]| Block {
        cid: Cid::new_v1(codec, hash),
        data: data.to_vec().into(),
    };
    let inline = named(0x55, Multihash::wrap(0, b"a").unwrap(), b"a");
    let split = Split::of(Code::NONE, 1000, &[block.clone(), inline, block.clone()]);
    assert_eq!(split.leaves[0].parts()[0].entries().len(), 1);

    let push = |block| Splitter::new(Code::NONE, None, 1000).push(&block);
    let (hash, md5) = (*block.cid.hash(), Multihash::wrap(0xd5, &[0; 16]).unwrap());
    assert!(matches!(push(named(0x55, hash, &vec![0; (2 << 20) + 1])), Err(Error::Block(_))));
    assert!(matches!(push(named(0x55, md5, b"")), Err(Error::Block(_))));
    assert!(matches!(push(named(0x70, hash, b"no node")), Err(Error::Links(_))));
}

#[test]
fn a_node_that_comes_as_a_raw_block_is_no_leaf() {
    let leaf = blocks(11, [10]).remove(0);
    let node = Block::raw([&[0x12, 38, 0x0a, 36][..], &leaf.cid.to_bytes()].concat().into());
    let split = Split::of(Code::NONE, 1000, &[node.clone(), leaf.clone()]);
    let is_in_leaves = |block: &Block| {
        let mut groups = split.leaves.iter().chain(&split.nodes);
        let group = groups.find(|it| it.find(&block.cid).count() > 0).unwrap();
        Part::read(&group.parts()[0].list().unwrap()).unwrap().has_only_leaves()
    };
    assert!(is_in_leaves(&leaf) && !is_in_leaves(&node));
}
