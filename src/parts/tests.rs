//! Blocks and splits that the tests share.

use std::collections::BTreeMap;

use bytes::Bytes;
use ipfs_kit_content::cid::{Block, Cid, Multihash};
use ipfs_kit_content::private::Audience;
use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng, SeedableRng};

use crate::{Code, Group, Output, Splitter};

mod format;
mod rebuilding;
mod splitting;

fn code(text: &str) -> Code {
    text.parse().unwrap()
}

/// Raw blocks of random bytes.
fn blocks(seed: u64, lens: impl IntoIterator<Item = usize>) -> Vec<Block> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let block = |len| {
        let mut data = vec![0; len];
        random.fill_bytes(&mut data);
        Block::raw(data.into())
    };
    lens.into_iter().map(block).collect()
}

#[derive(Default)]
struct Split {
    /// The given blocks and the new ones.
    store: BTreeMap<Multihash, Bytes>,
    leaves: Vec<Group>,
    nodes: Vec<Group>,
}

impl Split {
    fn of(code: Code, part_bytes: u64, blocks: &[Block]) -> Self {
        Self::within(None, code, part_bytes, blocks)
    }

    fn within(audience: Option<Audience>, code: Code, part_bytes: u64, blocks: &[Block]) -> Self {
        let (mut split, mut splitter) =
            (Self::default(), Splitter::new(code, audience, part_bytes));
        for block in blocks {
            split.store.insert(*block.cid.hash(), block.data.clone());
            split.take(splitter.push(block).unwrap());
        }
        split.take(splitter.finish().unwrap());
        split
    }

    fn take(&mut self, outputs: Vec<Output>) {
        for output in outputs {
            if let Output::Leaves(group) | Output::Nodes(group) = &output {
                let listed = group.parts().iter().flat_map(|it| it.entries()).map(|it| it.cid);
                let mut needed = listed.chain(lists(group).into_iter().map(|it| it.cid));
                assert!(needed.all(|cid| self.get(&cid).is_some()), "a group precedes its blocks");
            }
            match output {
                Output::Block(block) => drop(self.store.insert(*block.cid.hash(), block.data)),
                Output::Leaves(group) => self.leaves.push(group),
                Output::Nodes(group) => self.nodes.push(group),
            }
        }
    }

    fn get(&self, cid: &Cid) -> Option<Bytes> {
        self.store.get(cid.hash()).cloned()
    }
}

fn lists(group: &Group) -> Vec<Block> {
    group.parts().iter().map(|part| part.list().unwrap()).collect()
}
