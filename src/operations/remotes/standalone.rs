//! The remotes of a standalone node. Its pins are not in one state with the catalogs, so the two are compared after each
//! change of a pin.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::SeqCst;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::RemoteCopyInfo;
use ipfs_kit_core::remote::catalogs::{Catalogs, PinFacts};
use ipfs_kit_core::remote::evidence::Evidence;
use ipfs_kit_core::remote::marks;

use super::claims::{check_not_direct, resolve_remotes};
use crate::Operations;
use crate::records::write_failure;

type Metadata = BTreeMap<String, String>;

impl Operations {
    /// The metadata of a new pin, with the default remotes. A refusal of them is kept for a cluster that the node joins.
    pub(crate) fn own_remote_marks(
        &self,
        mut metadata: Metadata,
        is_direct: bool,
        takes_default: bool,
        replicas: Option<u16>,
    ) -> Result<Metadata, Failure> {
        let declines = !is_direct && marks::remotes(&metadata).eq([marks::NO_REMOTE]);
        self.parts
            .own_remotes
            .read(|all| resolve_remotes(all, &mut metadata, takes_default && !is_direct))?;
        check_not_direct(&metadata, is_direct)?;
        self.check_no_standalone_archive(&metadata, replicas)?;
        marks::toggle(&mut metadata, marks::NO_REMOTE, declines);
        Ok(metadata)
    }

    /// The copies of an own pin on the remotes that still exist.
    pub(crate) fn own_remote_copies(&self, root: &Cid, metadata: &Metadata) -> Vec<RemoteCopyInfo> {
        self.parts.own_remotes.read(|all| {
            let mut copies = all.copies_of(root, metadata);
            copies.retain(|copy| all.get(&copy.remote).is_some());
            copies
        })
    }

    /// Has the catalogs compared with the pins soon.
    pub(crate) fn own_pins_changed(&self) {
        self.remotes.knows_own_pins.store(false, SeqCst);
    }

    /// On a standalone node whose pins have changed: brings the catalogs up to date.
    pub(super) async fn note_own_pins(&self) {
        if self.parts.cluster.is_some() || self.remotes.knows_own_pins.swap(true, SeqCst) {
            return;
        }
        if let Err(error) = self.compare_own_pins().await {
            self.own_pins_changed();
            tracing::warn!(reason = %error.message, "the remotes were not compared with the pins");
        }
    }

    async fn compare_own_pins(&self) -> Result<(), Failure> {
        let own = self.own_pins_behind(None, usize::MAX).await?;
        let own = own.into_iter().map(|(root, label)| (root, label.metadata));
        let users = self.user_claims("")?.into_iter().map(|claim| (claim.cid, claim.metadata));
        let mut wanted: BTreeMap<Cid, Metadata> = BTreeMap::new();
        for (root, metadata) in own.chain(users) {
            for name in marks::remotes(&metadata) {
                marks::toggle(wanted.entry(root.clone()).or_default(), name, true);
            }
        }
        let now_ms = self.parts.clock.wall_ms();
        let compare = move |catalogs: &mut Catalogs| {
            let known = catalogs.all().flat_map(|catalog| catalog.roots());
            for root in known.chain(wanted.keys()).cloned().collect::<BTreeSet<Cid>>() {
                let facts = |metadata| PinFacts {
                    metadata,
                    size_bytes: None,
                    has_source: true,
                    is_replicated: true,
                    awaits_check: false,
                    is_files: false,
                };
                catalogs.note(&root, wanted.get(&root).map(facts), Evidence::Absent, now_ms);
            }
            Ok(())
        };
        self.parts.own_remotes.change(compare).await.map_err(write_failure)
    }
}
