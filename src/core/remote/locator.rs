//! Where the blocks on one remote are, as far as the indexes of its packs have been loaded.

use std::collections::BTreeSet;

use super::objects::PackId;
use crate::id::ParsedCid;

/// Identifies a block by its multihash, as the block store does, in a fixed size.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct BlockKey([u8; 16]);

impl BlockKey {
    /// The key of a block.
    pub fn of(cid: &ParsedCid) -> Self {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&cid.hash().code().to_le_bytes()).update(cid.hash().digest());
        let mut key = [0; 16];
        hasher.finalize_xof().fill(&mut key);
        Self(key)
    }
}

/// The data of a block in a pack.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Place {
    /// The pack.
    pub pack: PackId,
    /// The first byte.
    pub offset: u32,
    /// The block's size.
    pub len: u32,
}

/// See the module. An entry has 32 bytes.
#[derive(Default, Debug)]
pub struct Locator {
    blocks: BTreeSet<(BlockKey, Place)>,
    packs: BTreeSet<PackId>,
}

impl Locator {
    /// Whether a pack's index is loaded.
    pub fn has(&self, pack: PackId) -> bool {
        self.packs.contains(&pack)
    }

    /// Adds a pack with its blocks.
    pub fn insert(&mut self, pack: PackId, blocks: impl IntoIterator<Item = (BlockKey, Place)>) {
        self.packs.insert(pack);
        self.blocks.extend(blocks);
    }

    /// The packs that are loaded.
    pub fn packs(&self) -> &BTreeSet<PackId> {
        &self.packs
    }

    /// Forgets packs. It reads every entry, unless there are none to forget.
    pub fn remove(&mut self, packs: &BTreeSet<PackId>) {
        if !packs.is_empty() {
            self.packs.retain(|pack| !packs.contains(pack));
            self.blocks.retain(|(_, place)| !packs.contains(&place.pack));
        }
    }

    /// The places of a block, in packs of any state.
    pub fn find(&self, key: BlockKey) -> impl Iterator<Item = Place> {
        let first = (key, Place { pack: PackId(0), offset: 0, len: 0 });
        self.blocks.range(first..).take_while(move |(of, _)| *of == key).map(|(_, place)| *place)
    }
}
