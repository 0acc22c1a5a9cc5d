//! Keeps the holdings' record of when each pin expires up to date. After a restore, it is the only evidence that a pin
//! was extended since the backup.

use std::collections::BTreeMap;

use ipfs_kit_core::claim::UserId;
use ipfs_kit_core::files::{NAMESPACE_KEY, user_of};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::pin::Pin;
use ipfs_kit_core::replicas::pin_tracker::Desire;

use super::Deps;
use crate::content::holdings::{FilesRoot, LayoutMark, MARKS, NEVER};

/// The expiring pins that are assigned to this node. A copy, because the holdings are locked during a sync.
#[derive(Default)]
pub(super) struct Expiries(pub BTreeMap<Cid, u64>);

impl Expiries {
    /// What a pin asks of this node. Records its expiry if that has changed.
    pub fn desire(&mut self, deps: &Deps, pin: &Pin) -> Option<Desire> {
        let desire = Desire::of(pin, deps.node)?;
        let cid = &pin.spec.cid;
        // A pin has the metadata of the files' claim only while no user has one.
        let files = pin.spec.metadata.get(NAMESPACE_KEY).map(|key| user_of(key));
        let was_files = self.0.get(cid).copied().and_then(FilesRoot::from_expiry);
        if let Some(at_ms) = self.set(cid, (files, LayoutMark::of(&pin.spec)), pin.spec.expires_ms)
        {
            // The holdings retry a failed write. A root that is not held yet gets its expiry with its assignment.
            drop(deps.holdings.deferring().set_expiry(cid, at_ms, None));
            // If it is lost that a root of files was replaced, or whose it is, a restore only keeps more.
            let is_known =
                |it: FilesRoot| !it.is_current || was_files.is_some_and(|it| it.is_current);
            if !FilesRoot::from_expiry(at_ms).is_some_and(is_known) {
                deps.holdings.flush();
            }
        }
        Some(desire)
    }

    /// Returns what to record, if that has changed. A root of mutable `files` comes with their user.
    pub fn set(
        &mut self,
        cid: &Cid,
        (files, layout): (Option<Option<UserId>>, Option<LayoutMark>),
        expires_ms: Option<u64>,
    ) -> Option<u64> {
        let root = files.map(|user| FilesRoot { user, is_current: expires_ms.is_none() });
        let mark = root.map(FilesRoot::to_expiry).or(layout.map(LayoutMark::to_expiry));
        // A user's expiry must not pass for one of those.
        let expires_ms = mark.or(expires_ms.map(|at_ms| at_ms.min(MARKS - 1)));
        let before = match expires_ms {
            Some(at_ms) => self.0.insert(cid.clone(), at_ms),
            None => self.0.remove(cid),
        };
        (before != expires_ms).then_some(expires_ms.unwrap_or(NEVER))
    }
}
