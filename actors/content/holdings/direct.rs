//! Roots of which only the root block is held.

use std::collections::BTreeSet;

use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::pin::direct::is_direct;
use ipfs_kit_core::replicas::pin_tracker::Held;

use super::records::{Entry, Table};
use super::{Holdings, lock};
use crate::content::guard::Whole;

impl Holdings {
    /// [`Holdings::hold`] for the root block alone, or without a proof, [`Holdings::renew`].
    pub fn hold_direct(
        &self,
        held: Held,
        block: Option<Whole>,
    ) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Direct(held), block)
    }

    /// The roots that are held without their links, after everything that was said before this call.
    pub fn direct(&self) -> impl Future<Output = Result<BTreeSet<Cid>, String>> + use<> {
        self.look(Table::direct)
    }

    /// The first of these roots that is held with everything below it.
    pub fn first_complete(
        &self,
        roots: Vec<Cid>,
    ) -> impl Future<Output = Result<Option<Cid>, String>> + use<> {
        self.look(move |table| {
            roots.into_iter().find(|root| table.granted(root).is_some() && !table.is_direct(root))
        })
    }

    /// [`Holdings::roots`], each with whether only its root block is held.
    pub fn root_scopes(&self) -> Vec<(Cid, bool)> {
        let mut scopes = self.scopes();
        self.local.read(|state| {
            scopes.retain(|(root, _)| !state.pins().contains_key(root) || !state.is_internal(root))
        });
        scopes
    }

    /// Everything held now, each with whether only its root block is.
    pub fn scopes(&self) -> Vec<(Cid, bool)> {
        let local: Vec<_> =
            self.local.read(|state| state.holdings(NodeId::FIRST).cloned().collect());
        let local = local.iter().map(|pin| (pin.cid(), is_direct(&pin.read().spec.metadata)));
        let inner = lock(&self.inner);
        inner
            .table
            .roots()
            .map(|root| (root.clone(), inner.table.is_direct(root)))
            .chain(local)
            .collect()
    }
}
