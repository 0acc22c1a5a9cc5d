//! A catalog as it is saved: in parts of limited size.

use serde::{Deserialize, Serialize};

use super::{Catalog, LatestBackup, Pack, PinCopy};
use crate::id::Cid;
use crate::remote::Remote;
use crate::remote::objects::PackId;

const ITEMS_MAX: usize = 1024;
/// A copy can take most of a megabyte.
const COPIES_MAX: usize = 128;

/// A part of a saved catalog. The others belong to the last head before them.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum CatalogPart {
    /// The beginning of a catalog.
    Head {
        /// The remote.
        remote: Box<Remote>,
        /// See [`Catalog::backup`].
        backup: Option<LatestBackup>,
        /// See [`Catalog::needs_reconcile`].
        needs_reconcile: bool,
        /// See [`Catalog::revision`].
        revision: u64,
    },
    /// Some of its packs.
    Packs(Vec<(PackId, Pack)>),
    /// Some of its copies.
    Copies(Vec<(Cid, PinCopy)>),
    /// Some of its registered roots.
    Registered(Vec<(Cid, String)>),
    /// Some of the roots that a pack has to record again.
    Extended(Vec<(Cid, u64)>),
}

fn chunks<'a, K: Clone + 'a, V: Clone + 'a>(
    mut rows: impl Iterator<Item = (&'a K, &'a V)>,
    max: usize,
) -> impl Iterator<Item = Vec<(K, V)>> {
    std::iter::from_fn(move || {
        let chunk: Vec<_> = rows.by_ref().take(max).map(|(k, v)| (k.clone(), v.clone())).collect();
        (!chunk.is_empty()).then_some(chunk)
    })
}

impl Catalog {
    /// A cheap copy that is good only for [`Catalog::parts`].
    pub(in crate::remote) fn without_derived(&self) -> Self {
        Self {
            packs: self.packs.clone(),
            copies: self.copies.clone(),
            registered: self.registered.clone(),
            extended: self.extended.clone(),
            backup: self.backup,
            needs_reconcile: self.needs_reconcile,
            revision: self.revision,
            ..Self::new(self.remote.clone())
        }
    }

    pub(in crate::remote) fn parts(&self) -> impl Iterator<Item = CatalogPart> {
        let head = CatalogPart::Head {
            remote: Box::new(self.remote.clone()),
            backup: self.backup,
            needs_reconcile: self.needs_reconcile,
            revision: self.revision,
        };
        std::iter::once(head)
            .chain(chunks(self.packs.iter(), ITEMS_MAX).map(CatalogPart::Packs))
            .chain(chunks(self.copies.iter(), COPIES_MAX).map(CatalogPart::Copies))
            .chain(chunks(self.registered.iter(), ITEMS_MAX).map(CatalogPart::Registered))
            .chain(chunks(self.extended.iter(), ITEMS_MAX).map(CatalogPart::Extended))
    }

    pub(in crate::remote) fn load(&mut self, part: CatalogPart) {
        match part {
            CatalogPart::Head { backup, needs_reconcile, revision, .. } => {
                (self.backup, self.needs_reconcile) = (backup, needs_reconcile);
                self.revision = revision;
            }
            CatalogPart::Extended(roots) => self.extended.extend(roots),
            CatalogPart::Packs(packs) => self.packs.extend(packs),
            CatalogPart::Copies(copies) => {
                for (root, copy) in copies {
                    self.count(&copy);
                    self.copies.insert(root, copy);
                }
            }
            CatalogPart::Registered(roots) => {
                for (root, handle) in roots {
                    self.registered.insert(root.clone(), handle);
                    self.derive(&root);
                }
            }
        }
    }
}
