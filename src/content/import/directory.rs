//! Closing a directory: one block while it is small, a HAMT when it is not.

use std::collections::BTreeMap;

use super::emit::Emitter;
use super::{Child, ImportError};
use crate::cid::{Cid, Codec, Version, cid_of_digest};
use crate::dag_pb::{self, PbLink};
use crate::hamt::{Bitmap, Width, murmur3_x64_64};
use crate::hash::SHA2_256;
use crate::profile::ImportParams;
use crate::unixfs::{Attributes, Data, DataType, HAMT_HASH_MURMUR3};

/// What a directory's link needs of an entry, packed: a directory can have millions.
#[derive(Debug, Clone)]
pub(super) struct Entry {
    cid: PackedCid,
    tsize: u64,
}

/// A CID in a quarter of its usual memory, if it has the usual hash function.
#[derive(Debug, Clone)]
enum PackedCid {
    Sha2_256(Version, Codec, [u8; 32]),
    Other(Box<Cid>),
}

impl Entry {
    pub(super) fn new(child: &Child) -> Self {
        let hash = child.cid.hash();
        let cid = match (hash.code(), Codec::of(&child.cid), <[u8; 32]>::try_from(hash.digest())) {
            (SHA2_256, Some(codec), Ok(digest)) => {
                PackedCid::Sha2_256(child.cid.version(), codec, digest)
            }
            _ => PackedCid::Other(Box::new(child.cid)),
        };
        Self { cid, tsize: child.tsize }
    }

    fn link<'a>(&self, name: &'a [u8]) -> PbLink<'a> {
        let cid = match &self.cid {
            PackedCid::Sha2_256(version, codec, digest) => cid_of_digest(*version, *codec, digest),
            PackedCid::Other(cid) => **cid,
        };
        PbLink { cid, name: Some(name), tsize: Some(self.tsize) }
    }
}

/// The entries of a directory, in the order of their names' bytes, which is that of its links.
pub(super) type Entries = BTreeMap<Box<str>, Entry>;

/// Makes the blocks of a directory and gives its root, which alone has the attributes.
pub(super) fn close(
    entries: &Entries,
    attributes: Attributes,
    path: &str,
    params: &ImportParams,
    out: &mut Emitter<'_>,
) -> Result<Child, ImportError> {
    let message = Data::new(DataType::Directory).with_attributes(attributes);
    let links = || entries.iter().map(|(name, entry)| entry.link(name.as_bytes()));
    let rule = params.directory_size;
    let size = rule.of_empty(attributes) + links().map(|link| rule.of_link(&link)).sum::<usize>();
    if size > params.directory_limit_bytes {
        return HamtWriter::new(params, path, out).write(entries, attributes);
    }
    node(&links().collect::<Vec<_>>(), &message, out)
}

fn node(
    links: &[PbLink<'_>],
    message: &Data<'_>,
    out: &mut Emitter<'_>,
) -> Result<Child, ImportError> {
    let block = dag_pb::encode(links, Some(&message.encode()));
    let below: u64 = links.iter().filter_map(|link| link.tsize).sum();
    let tsize = below + block.len() as u64;
    Ok(Child { cid: out.node(block)?, tsize, content_len_bytes: 0 })
}

/// Writes a whole HAMT at once. Sorted by hash, the entries of every shard are one run, so the work is
/// that of one sort.
struct HamtWriter<'a, 's> {
    width: Width,
    path: &'a str,
    out: &'a mut Emitter<'s>,
}

/// An entry with the hash of its name.
struct Hashed<'a> {
    hash: u64,
    name: &'a str,
    entry: &'a Entry,
}

impl<'a, 's> HamtWriter<'a, 's> {
    fn new(params: &ImportParams, path: &'a str, out: &'a mut Emitter<'s>) -> Self {
        let width = Width::from_fanout(params.hamt_fanout)
            .expect("parameters are validated before an import starts");
        Self { width, path, out }
    }

    fn write(mut self, entries: &Entries, attributes: Attributes) -> Result<Child, ImportError> {
        let hashed = entries.iter().map(|(name, entry)| Hashed {
            hash: murmur3_x64_64(name.as_bytes()),
            name,
            entry,
        });
        let mut sorted: Vec<_> = hashed.collect();
        sorted.sort_unstable_by_key(|entry| entry.hash);
        self.shard(&sorted, 0, attributes)
    }

    /// Writes the shard that holds `run`. Recursion ends when the hash is used up: at most 21 levels.
    fn shard(
        &mut self,
        run: &[Hashed<'_>],
        level: u32,
        attributes: Attributes,
    ) -> Result<Child, ImportError> {
        if level == self.width.levels() {
            let path = self.path.to_owned();
            let name = run.first().map_or_else(String::new, |entry| entry.name.to_owned());
            return Err(ImportError::HashCollision { path, name });
        }
        let width = self.width;
        let mut bitmap = Bitmap::empty(width);
        let mut named = Vec::new();
        let bucket_of = |entry: &Hashed<'_>| width.bucket(entry.hash, level);
        for bucket in run.chunk_by(|a, b| bucket_of(a) == bucket_of(b)) {
            let Some(first) = bucket.first() else { continue };
            let number = bucket_of(first);
            bitmap.set(number);
            named.push(match bucket {
                [only] => (width.link_name(number, only.name), only.entry.clone()),
                _ => {
                    let shard = self.shard(bucket, level + 1, Attributes::default())?;
                    (width.link_name(number, ""), Entry::new(&shard))
                }
            });
        }
        let message = Data {
            data: Some(bitmap.encoded()),
            hash_type: Some(HAMT_HASH_MURMUR3),
            fanout: Some(width.fanout() as u64),
            ..Data::new(DataType::HamtShard).with_attributes(attributes)
        };
        let links: Vec<_> = named.iter().map(|(name, entry)| entry.link(name.as_bytes())).collect();
        node(&links, &message, self.out)
    }
}
