//! Kubo's CIDs, a model of the semantics, and the limits of what an edit reads.

mod edits;
mod model;
mod vectors;

use super::{MfsPath, PutOptions, Tree, WriteOptions};
use crate::cid::Cid;
use crate::import::tests::MemoryStore;
use crate::import::{FileImporter, Hashing};
use crate::profile::{ImportParams, Profile};
use crate::read;

const KUBO: ImportParams = Profile::UnixfsV0_2015.params();

/// Limits that a few entries or bytes exceed.
const TINY: ImportParams = ImportParams {
    chunk_len_bytes: 4,
    max_links_per_node: 2,
    directory_limit_bytes: 80,
    hamt_fanout: 8,
    ..KUBO
};

fn at(path: &str) -> MfsPath {
    path.parse().unwrap()
}

fn create() -> WriteOptions {
    WriteOptions { create: true, ..WriteOptions::default() }
}

/// A tree and its blocks.
struct Fixture {
    tree: Tree,
    store: MemoryStore,
}

impl Fixture {
    fn new(params: ImportParams) -> Self {
        Self { tree: Tree::empty(params).unwrap(), store: MemoryStore::default() }
    }

    fn write(&mut self, path: &str, options: WriteOptions, data: &[u8]) {
        self.tree.write(&at(path), options, data, &self.store, &self.store).unwrap();
    }

    /// Imports a file and links it.
    fn add(&mut self, path: &str, params: ImportParams, data: &[u8]) {
        let file = FileImporter::new(params, Hashing::Inline).import(data, &self.store).unwrap();
        self.tree.put(&at(path), file.cid, PutOptions::default(), &self.store).unwrap();
    }

    fn cid(&self, path: &str) -> Cid {
        self.tree.stat(&at(path), &self.store).unwrap().cid
    }

    /// Flushes, and reads a file with the ordinary reader.
    fn read(&mut self, path: &str) -> Vec<u8> {
        self.tree.flush(&self.store).unwrap();
        let pieces = read::file(&self.store, self.cid(path), 0..u64::MAX);
        pieces.map(Result::unwrap).collect::<Vec<_>>().concat()
    }
}
