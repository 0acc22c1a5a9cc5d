//! Recording uploaded pins as copies.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::remote::Remote;
use ipfs_kit_core::remote::catalog::{COPY_PACKS_MAX, CatalogStep, STEP_ITEMS_MAX, StoredCopy};
use ipfs_kit_core::remote::objects::PackId;

use crate::Remotes;
use crate::catalogs::{Stopped, commit_step, read_catalog};
use crate::packer::PackedPin;
use crate::release::verify_packs;

/// A rewritten copy releases its former packs, so the older packs that replace them are read in full.
pub(crate) async fn verify_replacements(
    service: &Remotes,
    remote: &Remote,
    pins: &[PackedPin],
    since: u64,
) -> Result<(), Stopped> {
    let mut added = BTreeMap::new();
    read_catalog(&service.ctx, remote, |catalog| {
        for pin in pins.iter().filter(|pin| catalog.copies().contains_key(&pin.root)) {
            let former: BTreeSet<PackId> = catalog.packs_of(&pin.root).collect();
            added.extend(pin.packs.keys().filter(|id| !former.contains(id)).map(|id| (*id, since)));
        }
    });
    verify_packs(service, remote, &added, None).await
}

/// Commits copies, in as many commands as they need.
pub(crate) async fn store_copies(
    service: &Remotes,
    remote: &Remote,
    copies: Vec<(StoredCopy, Option<u64>)>,
) -> Result<(), Stopped> {
    let (memory, mut copies) = (service.of(remote), copies.into_iter().peekable());
    while copies.peek().is_some() {
        let (mut some, mut packs) = (Vec::new(), 0);
        while let Some(copy) = copies.next_if(|(next, _)| {
            packs += next.packs.len();
            some.is_empty() || (some.len() < STEP_ITEMS_MAX && packs <= COPY_PACKS_MAX)
        }) {
            some.push(copy);
        }
        let (some, extensions): (_, Vec<_>) = some.into_iter().unzip();
        let step = match extensions.iter().any(Option::is_some) {
            true => CatalogStep::StoreExtended(some, extensions.clone()),
            false => CatalogStep::Store(some),
        };
        commit_step(&service.ctx, remote, step.clone()).await?;
        for (root, extension) in step.stored_roots().zip(extensions) {
            // A pin that was extended during its upload is due again, without a failure.
            let is_extended = |now: Option<u64>| now > extension;
            if read_catalog(&service.ctx, remote, |it| {
                it.is_due(root) && !is_extended(it.extension(root))
            }) == Some(true)
            {
                memory.retry_later(
                    root,
                    Some("one of its packs was deleted or damaged meanwhile".into()),
                );
            }
        }
    }
    Ok(())
}

pub(crate) fn copy_of(pin: PackedPin, handle: String) -> (StoredCopy, Option<u64>) {
    (StoredCopy { root: pin.root, packs: pin.packs.into_iter().collect(), handle }, pin.extension)
}
