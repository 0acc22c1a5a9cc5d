//! Claims that were just removed from pins that stay. `ipfs-cluster-ctl pin rm --wait` polls until a pin is `unpinned`,
//! and its request does not say so.

use std::collections::VecDeque;
use std::time::Duration;

use ipfs_kit_interface::shared::Shared;
use ipfs_kit_model::claim::Owner;
use ipfs_kit_model::id::Cid;
use tokio::time::Instant;

const KEPT_FOR: Duration = Duration::from_secs(10);
const REMOVALS_MAX: usize = 4096;

/// Oldest first; clones share them.
#[derive(Clone, Default)]
pub(crate) struct Removals(Shared<VecDeque<(Instant, Cid, Owner)>>);

impl Removals {
    pub(crate) fn note(&self, cid: Cid, owner: Owner) {
        self.0.write(|all| {
            all.drain(..all.len().saturating_sub(REMOVALS_MAX));
            all.push_back((Instant::now(), cid, owner));
        });
    }

    /// Those who have just removed their claim on a root.
    pub(crate) fn owners(&self, cid: &Cid) -> Vec<Owner> {
        self.0.read(|all| {
            let recent = all.iter().rev().take_while(|it| it.0.elapsed() < KEPT_FOR);
            recent.filter(|it| it.1 == *cid).map(|it| it.2).collect()
        })
    }
}
