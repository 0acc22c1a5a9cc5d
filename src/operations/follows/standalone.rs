//! The pins of follows on a standalone node, which has one pin for each root.
//!
//! A pin belongs to the follow whose claim name it has. A follow relies on any other pin of its root without changing
//! it, and a user who pins the root again takes the pin over. A direct pin keeps too little, so a follow replaces it.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::{Look, Whole};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::following::row::Follow;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::PinAddRequest;
use ipfs_kit_core::records::TableId;

use crate::{Operations, failure};

impl Operations {
    /// The name of this node's own pin of a root, if there is one.
    pub(super) async fn own_pin_name(&self, cid: &Cid) -> Result<Option<String>, Failure> {
        let label = self.parts.holdings.label(cid).await;
        Ok(label.map_err(|reason| failure(Code::Busy, reason))?.map(|label| label.name))
    }

    /// The name of this node's own pin of a root, if that pin is recursive.
    pub(super) async fn recursive_pin_name(&self, cid: &Cid) -> Result<Option<String>, Failure> {
        let complete = self.parts.holdings.first_complete(vec![cid.clone()]).await;
        if complete.map_err(|reason| failure(Code::Busy, reason))?.is_none() {
            return Ok(None);
        }
        self.own_pin_name(cid).await
    }

    fn own_follows(&self) -> Vec<Follow> {
        self.parts.records.read(|records| {
            let rows = records.after(TableId::FOLLOWS, "");
            rows.filter_map(|row| Follow::decode(&row.value).ok()).collect()
        })
    }

    /// Pins a root, unless it has a recursive pin with another name.
    pub(super) async fn hold_unless_pinned(
        &self,
        pin: PinAddRequest,
        whole: Whole,
    ) -> Result<(), Failure> {
        let _alone = self.own_labels.write().await;
        if self.recursive_pin_name(&pin.cid).await?.is_some_and(|name| name != pin.name) {
            return Ok(());
        }
        self.write_own_pin(whole, pin.name, pin.metadata).await
    }

    /// Gives a root a pin that no follow releases, unless a user has made a recursive one.
    pub(super) async fn keep_own(&self, pin: PinAddRequest, whole: Whole) -> Result<(), Failure> {
        let _alone = self.own_labels.write().await;
        let name = self.recursive_pin_name(&pin.cid).await?;
        if name.is_some_and(|name| self.own_follows().iter().all(|it| it.claim_name() != name)) {
            return Ok(());
        }
        self.write_own_pin(whole, pin.name, pin.metadata).await
    }

    /// Removes a follow's pin of a root, or passes it to another follow that needs the root.
    pub(super) async fn release_own(&self, follow: &Follow, cid: &Cid) -> Result<(), Failure> {
        let other = self.own_follows().into_iter().find(|it| it.versions.needs(cid));
        // Before the name is checked, because this may take long.
        let look = match other {
            Some(other) => Some((other.pin(cid.clone()), self.look(cid).await?)),
            None => None,
        };
        let _alone = self.own_labels.write().await;
        if self.own_pin_name(cid).await? != Some(follow.claim_name()) {
            return Ok(());
        }
        match look {
            Some((pin, Look::Whole(whole))) => {
                self.write_own_pin(whole, pin.name, pin.metadata).await
            }
            // The other follow fetches what is missing when it finds the root unpinned.
            Some((_, Look::Absent(_))) | None => self.disown(cid).await,
        }
    }
}
