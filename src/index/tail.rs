//! A tail becomes row groups in memory.

use std::sync::Arc;

use arrow_array::RecordBatch;
use arrow_select::concat::concat_batches;
use ipfs_kit_core::state::{Listed, Tail};

use crate::error::Error;
use crate::group::{GROUP_ROWS, Group};
use crate::record::{self, Described, Record, Root, SCHEMA};

/// Each column is a pass over the same roots, which have to stay in the processor's cache.
const ROOTS_AT_ONCE: usize = GROUP_ROWS.div_ceil(32);

struct Change<'a> {
    /// How the key begins, as a number of the same order: sorting seldom has to look further.
    start: u128,
    key: String,
    /// `None` if it has ended.
    listed: Option<&'a Listed>,
    version: u64,
}

fn change(key: String, listed: Option<&Listed>, version: u64) -> Change<'_> {
    let start = std::array::from_fn(|at| key.as_bytes().get(at).copied().unwrap_or(0));
    Change { start: u128::from_be_bytes(start), key, listed, version }
}

/// The records and tombstones of a tail, in the order of their keys.
pub fn groups(
    tail: &Tail,
    mut describe: impl FnMut(&str, &Root) -> Result<Option<Described>, Error>,
) -> Result<Vec<Arc<Group>>, Error> {
    let listed =
        tail.roots.iter().map(|it| change(it.pin.cid().to_string(), Some(it), it.stamp.version));
    let ended = tail.ended.iter().map(|(root, version)| change(root.to_string(), None, *version));
    let mut changes: Vec<_> = listed.chain(ended).collect();
    changes.sort_unstable_by(|one, next| (one.start, &one.key).cmp(&(next.start, &next.key)));
    let (mut groups, mut parts, mut rows) = (Vec::new(), Vec::new(), 0);
    for changes in changes.chunks(ROOTS_AT_ONCE) {
        let mut roots: Vec<_> = changes.iter().map(|change| change.listed.map(Root::of)).collect();
        let mut records = Vec::with_capacity(changes.len());
        for (Change { key, version, .. }, root) in changes.iter().zip(&mut roots) {
            match root {
                Some(root) => {
                    root.described = describe(key, root)?;
                    records.extend(root.records(key));
                }
                None => records.push(Record::tombstone(key, *version)),
            }
        }
        for records in records.chunks(GROUP_ROWS) {
            if rows + records.len() > GROUP_ROWS {
                groups.push(group(&parts)?);
                (parts, rows) = (Vec::new(), 0);
            }
            parts.push(record::batch(records));
            rows += records.len();
        }
    }
    if rows > 0 {
        groups.push(group(&parts)?);
    }
    Ok(groups)
}

fn group(parts: &[RecordBatch]) -> Result<Arc<Group>, Error> {
    Ok(Arc::new(Group::Batch(concat_batches(&SCHEMA, parts)?)))
}
