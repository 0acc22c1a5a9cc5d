//! The denylist as a node keeps it for matching.

use std::sync::Arc;

use ipfs_kit_content::deny::{Denylist, HashIndex, Rule};
use ipfs_kit_core::records::deny::{HashKey, Pages, StoredRule};
use ipfs_kit_core::records::{Records, TableId};

/// The denylist, and the revisions of the cluster's and of this node's own rules that it was built from.
#[derive(Clone, Default)]
pub(crate) struct Built {
    pub revisions: (u64, u64),
    pub list: Arc<Denylist>,
}

/// Packed rules, and what is added to their order.
#[derive(Debug)]
struct Imported(Pages, u64);

impl HashIndex for Imported {
    fn functions(&self) -> Vec<u64> {
        self.0.functions().into_iter().map(u64::from).collect()
    }

    fn get(&self, function: u64, digest: &[u8]) -> Option<(u64, bool)> {
        let key = HashKey { function: function.try_into().ok()?, digest: digest.try_into().ok()? };
        self.0.get(&key).map(|rule| (self.1 + rule.order, rule.allows))
    }
}

/// A copy of stored rules, so that no table is locked while they are parsed.
pub(crate) struct Stored(Vec<StoredRule>, Pages);

impl Stored {
    pub(crate) fn read(records: Records<'_>) -> Self {
        Self(records.after(TableId::DENY, "").map(StoredRule::from).collect(), Pages::of(records))
    }
}

/// The rules of a later source override those of an earlier one.
pub(crate) fn build(sources: impl IntoIterator<Item = Stored>) -> Arc<Denylist> {
    let mut list = Denylist::default();
    for (number, Stored(rules, pages)) in (0u64..).zip(sources) {
        let first = number << 56;
        list.add_index(Box::new(Imported(pages, first)));
        for stored in rules {
            match Rule::parse(&stored.text()) {
                Ok(rule) => list.add(rule, first + stored.order),
                Err(reason) => {
                    tracing::error!(stored.pattern, %reason, "a denylist rule is not applied")
                }
            }
        }
    }
    Arc::new(list)
}
