//! Where the links of recently checked shards are, so that a lookup decodes one link instead of hundreds.

use std::sync::{PoisonError, RwLock};

use super::node::DagPbNode;
use super::shard::{Place, Shard};
use crate::cid::Cid;
use crate::dag_pb::decode_link;
use crate::hamt::murmur3_x64_64;
use crate::protobuf::{Fields, Value};

/// Each takes 3 KiB at the usual width.
const SLOTS: usize = 2048;

/// See the module.
pub struct ShardCache(Box<[RwLock<Option<Box<Checked>>>]>);

struct Checked {
    cid: Cid,
    place: Place,
    /// The bucket, offset and length of each link.
    links: Vec<[u32; 3]>,
}

impl Default for ShardCache {
    fn default() -> Self {
        Self((0..SLOTS).map(|_| RwLock::default()).collect())
    }
}

impl ShardCache {
    fn slot(&self, cid: &Cid) -> &RwLock<Option<Box<Checked>>> {
        let end = cid.hash().digest().last_chunk().copied().unwrap_or_default();
        &self.0[usize::from(u16::from_le_bytes(end)) % SLOTS]
    }

    /// Does nothing unless the node is a valid shard at that place.
    pub(super) fn insert(
        &self,
        cid: Cid,
        block: &[u8],
        node: &DagPbNode<'_>,
        place: Option<Place>,
    ) {
        let Ok(shard) = Shard::decode(cid, node, place) else { return };
        let mut fields = Fields::new(block);
        let encoded = std::iter::from_fn(|| fields.next().ok()?).filter_map(|field| match field {
            (2, Value::Bytes(link)) => {
                Some((link.as_ptr().addr() - block.as_ptr().addr(), link.len()))
            }
            _ => None,
        });
        let links = shard
            .links
            .iter()
            .zip(encoded)
            .map(|(link, (at, len))| [link.bucket, at, len].map(|it| it as u32));
        let checked = Checked { cid, place: shard.place, links: links.collect() };
        *self.slot(&cid).write().unwrap_or_else(PoisonError::into_inner) = Some(Box::new(checked));
    }

    /// Where a name leads, if the shard is known and has it.
    pub(super) fn look_up(
        &self,
        cid: &Cid,
        block: &[u8],
        expected: Option<Place>,
        name: &[u8],
    ) -> Option<(Cid, Option<Place>)> {
        let slot = self.slot(cid).read().unwrap_or_else(PoisonError::into_inner);
        let is_it =
            |it: &&Checked| it.cid == *cid && expected == Some(it.place).filter(|it| it.level > 0);
        let Checked { place, links, .. } = slot.as_deref().filter(is_it)?;
        let bucket = place.width.bucket(murmur3_x64_64(name), place.level);
        let index = links.binary_search_by_key(&bucket, |link| link[0] as usize).ok()?;
        let [_, at, len] = links[index].map(|it| it as usize);
        let link = decode_link(index, block.get(at..at + len)?).ok()?;
        match place.width.split_name(link.name?)?.1 {
            [] => Some((link.cid.ok()?, Some(place.below(bucket)))),
            found => (found == name).then_some((link.cid.ok()?, None)),
        }
    }
}
