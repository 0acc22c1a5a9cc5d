//! The release rule for conversions: a root gives up whole replicas or a layout only when everything that its claims want
//! instead is complete, and has just been checked.

use std::collections::BTreeSet;

use crate::claim::Claim;
use crate::cluster::delta::Change;
use crate::command::Refusal;
use crate::id::Cid;
use crate::layout::{self, Check, Layout, LayoutId};
use crate::pin::SharedPin;
use crate::remote::evidence::CHECK_TTL_MS;
use crate::state::ClusterState;

/// What a root can do without, and what has to be checked first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Releasable {
    /// Whether its replicas give up everything but the root block.
    splits: bool,
    superseded: Vec<LayoutId>,
    /// The layouts that remain.
    pub targets: Vec<LayoutId>,
    /// Whether a claim relies on the root's own replicas.
    pub needs_replicas: bool,
}

impl ClusterState {
    /// `None` if there is nothing to release, or not yet.
    pub fn releasable_layouts(&self, root: &Cid) -> Option<Releasable> {
        let pin = self.pins.get(root)?.read();
        let (is_split, wanted) = (layout::is_split(&pin.spec.metadata), self.schemes_of(root));
        let targets: Vec<_> =
            wanted.iter().map(|it| self.layouts.target(root, it)).collect::<Option<_>>()?;
        let others = self.layouts.of(root).map(|(id, _)| id);
        let superseded =
            Vec::from_iter(others.filter(|id| targets.iter().all(|(target, _)| target != id)));
        let splits = !is_split
            && !wanted.is_empty()
            && !self.with_claims(root, |all| all.iter().any(Claim::wants_whole));
        if superseded.is_empty() && !splits {
            return None;
        }
        let needs_replicas = !is_split && !splits;
        let is_ready = targets.iter().all(|(_, it)| self.is_durable(it))
            && !(needs_replicas && self.lacks_replicas(root, u16::MAX))
            // The layouts of an archived pin go with its replicas, when its remote copy has been checked.
            && pin.spec.replicas_max > 0;
        let targets = targets.into_iter().map(|(id, _)| id).collect();
        is_ready.then_some(Releasable { splits, superseded, targets, needs_replicas })
    }

    fn is_durable(&self, layout: &Layout) -> bool {
        layout.is_complete()
            && self.lacking_parts(layout) == 0
            && self.tolerance(layout, &BTreeSet::new()).map(usize::from)
                >= Some(layout.scheme.code.parity())
    }

    pub(super) fn judge_layout_release(
        &self,
        root: &Cid,
        check: Check,
    ) -> Result<Releasable, Refusal> {
        let is_checked =
            |cid: &Cid| self.pins.get(cid).is_some_and(|it| it.read().revision <= check.index);
        let is_fresh = |releasable: &Releasable| {
            let mut targets = releasable.targets.iter().filter_map(|id| self.layouts.get(*id));
            self.clock_ms <= check.at_ms.saturating_add(CHECK_TTL_MS)
                && is_checked(root)
                && targets.all(|it| it.since <= check.index && it.parts().all(is_checked))
        };
        self.releasable_layouts(root).filter(is_fresh).ok_or(Refusal::StaleRevision)
    }

    pub(super) fn release_layouts(
        &mut self,
        root: &Cid,
        check: Check,
        out: &mut Vec<Change>,
    ) -> Result<(), Refusal> {
        let Releasable { splits, superseded, .. } = self.judge_layout_release(root, check)?;
        superseded.into_iter().for_each(|id| self.detach_root(id, root, out));
        if let Some(mut pin) = self.pins.get(root).map(SharedPin::read) {
            if splits {
                layout::set_split(&mut pin.spec.metadata, true);
            }
            pin.revision = self.index;
            self.put_pin(root, Some(pin), out);
            if splits {
                // They have failed at the whole DAG, and now need only its root block.
                self.retry_failed_replicas(root, out)?;
            }
        }
        Ok(())
    }
}
