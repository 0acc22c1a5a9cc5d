//! Keeps the holdings' record of when each pin expires up to date. After a restore, it is the only evidence that a pin
//! was extended since the backup.

use std::collections::BTreeMap;

use ipfs_kit_core::files::NAMESPACE_KEY;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::pin::Pin;
use ipfs_kit_core::replicas::pin_tracker::Desire;

use super::Deps;
use crate::content::holdings::{NEVER, WITH_THE_FILES};

/// The expiring pins that are assigned to this node. A copy, because the holdings are locked during a sync.
#[derive(Default)]
pub(super) struct Expiries(pub BTreeMap<Cid, u64>);

impl Expiries {
    /// What a pin asks of this node. Records its expiry if that has changed.
    pub fn desire(&mut self, deps: &Deps, pin: &Pin) -> Option<Desire> {
        let desire = Desire::of(pin, deps.node)?;
        let cid = &pin.spec.cid;
        // A pin has the metadata of the files' claim only while no user has one.
        if let Some(at_ms) =
            self.set(cid, pin.spec.metadata.contains_key(NAMESPACE_KEY), pin.spec.expires_ms)
        {
            // The holdings retry a failed write. A root that is not held yet gets its expiry with its assignment.
            drop(deps.holdings.deferring().set_expiry(cid, at_ms, None));
            // If it is lost that a root of files was replaced, a restore only keeps more.
            if at_ms != 0 {
                deps.holdings.flush();
            }
        }
        Some(desire)
    }

    /// Returns what to record, if that has changed.
    pub fn set(&mut self, cid: &Cid, is_files: bool, expires_ms: Option<u64>) -> Option<u64> {
        let expires_ms =
            if is_files { Some(expires_ms.map_or(WITH_THE_FILES, |_| 0)) } else { expires_ms };
        let before = match expires_ms {
            Some(at_ms) => self.0.insert(cid.clone(), at_ms),
            None => self.0.remove(cid),
        };
        (before != expires_ms).then_some(expires_ms.unwrap_or(NEVER))
    }
}
