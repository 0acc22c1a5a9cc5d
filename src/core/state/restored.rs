//! Former members return to a cluster that was restored from a backup. See [`crate::cluster::restored`].

use super::ClusterState;
use crate::cluster::delta::Change;
use crate::cluster::restored::{FIRST_WAIT_MS, NEXT_WAIT_MS, Restored};
use crate::command::Refusal;
use crate::id::{NodeId, PeerKey};
use crate::member::{Member, Role};
use crate::pin::Pin;
use crate::setting::{self, Setting};

impl ClusterState {
    /// Former members that may return; `None` unless the cluster was restored from a backup.
    pub fn restored(&self) -> Option<&Restored> {
        setting::restored(&self.settings)
    }

    /// Whether a pin's replicas stay as they are until a worker of the backup returns. A copy on a remote ends the wait.
    pub(crate) fn awaits_former_holder(&self, pin: &Pin) -> bool {
        self.restored().is_some_and(|restored| restored.holds_back(pin))
            && !self.remotes().can_serve(&pin.spec.cid, &pin.spec.metadata, None)
    }

    /// Remembers the members of the backup, which are about to be removed.
    pub(super) fn remember_members(&mut self, now_ms: u64) -> Result<(), Refusal> {
        let is_awaited = |member: &&Member| {
            member.spec.role == Role::Worker
                && member.is_present()
                && self.holding_count(member.id) > 0
        };
        let members = self.members.values();
        let mut restored = Restored {
            index: self.index,
            former: members.clone().map(|m| (m.spec.key, (m.id, m.spec.name.clone()))).collect(),
            awaited: members.filter(is_awaited).map(|member| member.id).collect(),
            until_ms: self.clock_ms.max(now_ms).saturating_add(FIRST_WAIT_MS),
        };
        // The backup may be of a restored cluster whose members had not all returned.
        if let Some(earlier) = self.restored().cloned() {
            restored.former.extend(earlier.former);
            restored.awaited.extend(earlier.awaited);
        }
        self.set(Setting::Restored(restored), &mut Vec::new()).map(drop)
    }

    /// The number that a key had in the backup, if any.
    pub(super) fn readmit(
        &mut self,
        key: &PeerKey,
        out: &mut Vec<Change>,
    ) -> Result<Option<NodeId>, Refusal> {
        let Some(mut restored) = self.restored().cloned() else { return Ok(None) };
        let Some((node, _)) = restored.former.remove(key) else { return Ok(None) };
        if restored.awaited.remove(&node) {
            restored.until_ms = self.clock_ms.saturating_add(NEXT_WAIT_MS);
        }
        self.set(Setting::Restored(restored), out)?;
        Ok(Some(node))
    }

    pub(super) fn stop_waiting_if_due(&mut self, out: &mut Vec<Change>) -> Result<(), Refusal> {
        let is_due = |it: &&Restored| it.due_ms().is_some_and(|at_ms| at_ms <= self.clock_ms);
        if let Some(mut restored) = self.restored().filter(is_due).cloned() {
            restored.awaited.clear();
            self.set(Setting::Restored(restored), out)?;
        }
        Ok(())
    }
}
