//! Walks over blocks in memory.

use ipfs_kit_content::car::CarReader;
use ipfs_kit_content::cid::{Version, cid_v1_raw, sha2_256_cid};
use ipfs_kit_content::dag_pb::PbLink;
use std::collections::BTreeMap;

use super::*;

#[derive(Clone, Default)]
struct Blocks(BTreeMap<ParsedCid, Vec<u8>>);

impl Blocks {
    fn leaf(&mut self, text: &str) -> ParsedCid {
        let cid = cid_v1_raw(text.as_bytes());
        self.0.insert(cid, text.into());
        cid
    }

    fn node(&mut self, children: &[ParsedCid]) -> ParsedCid {
        let links: Vec<_> =
            children.iter().map(|cid| PbLink { cid: *cid, name: None, tsize: None }).collect();
        let data = dag_pb::encode(&links, None);
        let cid = sha2_256_cid(Version::V0, Codec::DagPb, &data);
        self.0.insert(cid, data);
        cid
    }

    fn walker(&self, pins: Vec<Pin>, resume: Option<Checkpoint>) -> Walker {
        let mut walker = Walker::new(Box::new(self.clone()), false, resume);
        walker.push(pins);
        walker
    }
}

impl Source for Blocks {
    fn read(&mut self, cid: &ParsedCid) -> Attempt<Vec<u8>> {
        Ok(self.0.get(cid).cloned().ok_or_else(|| "missing".to_owned()))
    }

    fn size(&mut self, cid: &ParsedCid) -> Attempt<u64> {
        Ok(self.read(cid)?.map(|data| data.len() as u64))
    }

    fn count(&mut self) -> Result<u64, CliError> {
        Ok(self.0.len() as u64)
    }
}

fn pin(cid: ParsedCid) -> Pin {
    Pin { cid: cid.into(), name: String::new(), direct: false }
}

fn sent(walker: &mut Walker, blocks: u64) -> Vec<ParsedCid> {
    let mut bytes = car::header(&[]).unwrap();
    walker.write(&mut bytes, Limit { blocks, ..Limit::NONE }).unwrap();
    let mut reader = CarReader::open(bytes.as_slice()).unwrap();
    std::iter::from_fn(|| reader.next_block().unwrap()).map(|block| block.cid).collect()
}

fn are_complete(walker: &mut Walker) -> Vec<bool> {
    walker.take_finished().iter().map(|walked| walked.fault.is_none()).collect()
}

#[test]
fn shared_blocks_are_sent_once_and_a_direct_pin_sends_only_its_root() {
    let mut blocks = Blocks::default();
    let (a, b) = (blocks.leaf("a"), blocks.leaf("b"));
    let (first, second) = (blocks.node(&[a, a]), blocks.node(&[a, b]));
    let pins = vec![Pin { direct: true, ..pin(second) }, pin(first), pin(second)];
    let mut walker = blocks.walker(pins, None);
    assert_eq!(sent(&mut walker, 100), [second, first, a, second, b]);
    assert_eq!(are_complete(&mut walker), [true; 3]);
}

#[test]
fn every_pin_above_a_missing_block_is_incomplete() {
    let mut blocks = Blocks::default();
    let (gone, kept) = (cid_v1_raw(b"gone"), blocks.leaf("kept"));
    let shared = blocks.node(&[gone, kept]);
    let outer = blocks.node(&[shared]);
    let mut walker = blocks.walker(vec![pin(shared), pin(outer), pin(kept)], None);
    assert!(sent(&mut walker, 100).contains(&kept));
    assert_eq!(are_complete(&mut walker), [false, false, true]);
}

#[test]
fn starting_over_finds_the_corrupt_leaf_and_sends_the_rest_again() {
    let mut blocks = Blocks::default();
    let (good, bad) = (blocks.leaf("good"), blocks.leaf("bad"));
    blocks.0.insert(bad, b"other".to_vec());
    let mut walker = blocks.walker(vec![pin(good), pin(bad)], None);
    walker.write(&mut std::io::sink(), Limit::NONE).unwrap();
    assert!(walker.start_over());
    assert_eq!(sent(&mut walker, 100), [good]);
    assert_eq!(are_complete(&mut walker), [true, false]);
    assert!(!walker.start_over());
}

#[test]
fn a_checkpoint_continues_after_the_last_block() {
    let mut blocks = Blocks::default();
    let (a, b, c) = (blocks.leaf("a"), blocks.leaf("b"), blocks.leaf("c"));
    let inner = blocks.node(&[a, b]);
    let root = blocks.node(&[inner, c]);
    let order = [root, inner, a, b, c];
    for done in 1..order.len() {
        let mut first = blocks.walker(vec![pin(root)], None);
        assert_eq!(sent(&mut first, done as u64), order[..done]);
        let mut second = blocks.walker(vec![pin(root)], first.checkpoint());
        assert_eq!(sent(&mut second, 100), order[done..]);
    }
}

#[test]
fn only_blocks_that_no_pin_needs_are_unreferenced() {
    let mut blocks = Blocks::default();
    let (a, b) = (blocks.leaf("a"), blocks.leaf("b"));
    blocks.leaf("unpinned");
    let present = blocks.node(&[b]);
    let mut walker = blocks.walker(vec![pin(a)], None);
    sent(&mut walker, 100);
    assert_eq!(walker.count_unreferenced(vec![pin(present)]).unwrap(), 1);
    assert_eq!(walker.sent, (1, 1));
}
