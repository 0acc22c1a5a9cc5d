//! Merges the reads of blocks that are close to each other in a pack.

use crate::ops::BlockLocation;

/// Bytes of one request.
pub const RANGE_BYTES_MAX: u32 = 8 << 20;
/// Unwanted bytes between two blocks that cost less than another request.
const GAP_BYTES_MAX: u32 = 64 << 10;

/// One request, and the blocks in its response.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct MergedRange<T> {
    /// The bytes to read.
    pub range: BlockLocation,
    /// Each block with its location.
    pub blocks: Vec<(BlockLocation, T)>,
}

fn end(location: &BlockLocation) -> u32 {
    location.offset.saturating_add(location.len)
}

/// The requests that read these blocks.
pub fn merge<T>(mut blocks: Vec<(BlockLocation, T)>) -> Vec<MergedRange<T>> {
    blocks.sort_by_key(|(location, _)| *location);
    let mut merged: Vec<MergedRange<T>> = Vec::new();
    for (at, block) in blocks {
        let reaches = |it: &&mut MergedRange<T>| {
            it.range.pack == at.pack
                && at.offset.saturating_sub(end(&it.range)) <= GAP_BYTES_MAX
                && end(&at) - it.range.offset <= RANGE_BYTES_MAX
        };
        match merged.last_mut().filter(reaches) {
            Some(last) => {
                last.range.len = last.range.len.max(end(&at) - last.range.offset);
                last.blocks.push((at, block));
            }
            None => merged.push(MergedRange { range: at, blocks: vec![(at, block)] }),
        }
    }
    merged
}
