//! The remotes of a standalone node. Its pins are not in one state with the catalogs, so the two are compared after each
//! change of a pin.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::SeqCst;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::remote::catalogs::{Catalogs, PinFacts};
use ipfs_kit_core::remote::evidence::Evidence;
use ipfs_kit_core::remote::marks;
use ipfs_kit_handlers::Context;
use ipfs_kit_handlers::own_pins::own_pins_behind;
use ipfs_kit_handlers::records::write_failure;
use ipfs_kit_handlers::remote_claims::Metadata;
use ipfs_kit_handlers::user_claims::user_claims;

use crate::Remotes;

/// Has the catalogs compared with the pins soon.
pub fn own_pins_changed(service: &Remotes) {
    service.knows_own_pins.store(false, SeqCst);
}

/// On a standalone node whose pins have changed: brings the catalogs up to date.
pub(crate) async fn note_own_pins(service: &Remotes) {
    if service.ctx.cluster.is_some() || service.knows_own_pins.swap(true, SeqCst) {
        return;
    }
    if let Err(error) = compare_own_pins(&service.ctx).await {
        own_pins_changed(service);
        tracing::warn!(reason = %error.message, "the remotes were not compared with the pins");
    }
}

async fn compare_own_pins(ctx: &Context) -> Result<(), Failure> {
    let own = own_pins_behind(ctx, None, usize::MAX).await?;
    let own = own.into_iter().map(|(root, label)| (root, label.metadata));
    let users = user_claims(ctx, "")?.into_iter().map(|claim| (claim.cid, claim.metadata));
    let mut wanted: BTreeMap<Cid, Metadata> = BTreeMap::new();
    for (root, metadata) in own.chain(users) {
        for name in marks::remotes(&metadata) {
            marks::toggle(wanted.entry(root.clone()).or_default(), name, true);
        }
    }
    let now_ms = ctx.clock.wall_ms();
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
    ctx.own_remotes.change(compare).await.map_err(write_failure)
}
