//! The blocks of open uploads, which garbage collection keeps although no root leads to them.
//!
//! They are recorded by position, which takes about two bytes for a small block.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, Weak};

use roaring::RoaringTreemap;

use super::lock;
use super::quota::Charge;

#[derive(Debug)]
pub(super) struct Upload {
    positions: Mutex<RoaringTreemap>,
    /// Those of the lists of unpinned blocks that it writes to.
    pub(super) deadlines: Mutex<BTreeSet<u64>>,
    pub(super) charge: Option<Charge>,
}

impl Upload {
    pub(super) fn new(charge: Option<Charge>) -> Self {
        Self { positions: Mutex::default(), deadlines: Mutex::default(), charge }
    }

    /// Those with a block that it has written or found.
    pub(super) fn segments(&self) -> Vec<u32> {
        lock(&self.positions).bitmaps().map(|(segment, _)| segment).collect()
    }
}

/// The uploads that have put a block. They change under the catalog's write lock, together with the index.
#[derive(Debug, Default)]
pub(super) struct Uploads(Vec<Weak<Upload>>);

impl Uploads {
    fn open(&self) -> impl Iterator<Item = Arc<Upload>> {
        self.0.iter().filter_map(Weak::upgrade)
    }

    pub(super) fn is_empty(&self) -> bool {
        self.open().next().is_none()
    }

    pub(super) fn add(&mut self, upload: &Arc<Upload>, position: u64) {
        let mut positions = lock(&upload.positions);
        if positions.is_empty() {
            self.0.retain(|other| other.strong_count() > 0);
            self.0.push(Arc::downgrade(upload));
        }
        positions.insert(position);
    }

    pub(super) fn moved(&mut self, from: u64, to: u64) {
        for upload in self.open() {
            let mut positions = lock(&upload.positions);
            if positions.remove(from) {
                positions.insert(to);
            }
        }
    }

    pub(super) fn positions(&self) -> RoaringTreemap {
        self.open().fold(RoaringTreemap::new(), |all, upload| all | &*lock(&upload.positions))
    }

    pub(super) fn is_listing(&self, until_ms: u64) -> bool {
        self.open().any(|upload| lock(&upload.deadlines).contains(&until_ms))
    }
}
