//! Layouts that nobody has asked for: for content that fits no worker, and for large pins that have settled.

use std::collections::BTreeSet;

use crate::claim::{Claim, Owner};
use crate::cluster::delta::Change;
use crate::id::{Cid, NodeId};
use crate::layout::{AUTO_KEY, Code, LAYOUT_KEY, Scheme, is_split};
use crate::pin::{Pin, ReplicaState};
use crate::replicas::groups::check_scheme;
use crate::setting::config::Key;
use crate::state::ClusterState;

/// Whether a claim keeps the whole DAG on members, and leaves it to the cluster how.
fn is_undecided(claim: &Claim) -> bool {
    claim.replicas_max > 0 && !claim.is_direct() && !claim.metadata.contains_key(LAYOUT_KEY)
}

impl ClusterState {
    /// Whether this code changes some of a root's claims, weakens none, and leaves none that wants whole replicas.
    pub fn may_convert(&self, root: &Cid, code: Code) -> bool {
        let is_fit = |claim: &Claim| match is_undecided(claim) {
            true => {
                !matches!(claim.owner, Owner::Index | Owner::Parts)
                    && (claim.owner != Owner::Files || !code.is_erasure())
                    && code.can_replace(claim.replicas_max)
            }
            false => !claim.wants_whole(),
        };
        let changes = |it: &Claim| {
            is_undecided(it)
                && Code::of(&it.metadata).is_none_or(|old| !old.is_erasure() && old != code)
        };
        self.with_claims(root, |claims| claims.iter().all(is_fit) && claims.iter().any(changes))
    }

    pub(super) fn convert(&mut self, root: &Cid, code: Code, out: &mut Vec<Change>) {
        let of_files = self.claims(root).into_iter().filter(|it| it.owner == Owner::Files);
        let shared = of_files.map(|it| (it.replicas_min, it.replicas_max)).max();
        self.edit_claims(root, out, |claim| {
            if is_undecided(claim) {
                claim.metadata.insert(AUTO_KEY.to_owned(), code.to_string());
            }
            // Those for remotes have one replica, and would get a layout of their own.
            if let Some(replicas) = shared.filter(|_| claim.owner == Owner::Files) {
                (claim.replicas_min, claim.replicas_max) = replicas;
            }
        });
    }

    /// The code for a claim that names none, and has the replicas and the constraint of `wish`. It shares an automatic layout
    /// that is as safe as those replicas, so that repeating a request undoes nothing. Content that fits no worker shares any.
    pub fn automatic_code(
        &self,
        root: &Cid,
        wish: &Scheme,
        away: &BTreeSet<NodeId>,
        is_too_large: bool,
    ) -> Option<Code> {
        if self.layouts.with_root(root).any(|(_, it)| it.until_ms.is_some() && it.scheme == *wish) {
            // An add has just spread it.
            return Some(Code::NONE);
        }
        let is_safe = |code: &Code| {
            let scheme = Scheme::new(*code, wish.replicas, wish.constraint.clone());
            let spare = if code.is_erasure() { wish.replicas.1.saturating_sub(1) } else { 0 };
            code.can_replace(wish.replicas.1)
                && self.layouts.target(root, &scheme).is_some_and(|(_, it)| {
                    is_too_large || !it.is_complete() || self.tolerance(it, away) >= Some(spare)
                })
        };
        let shared = self.layouts.of(root).next().and_then(|_| {
            self.with_claims(root, |claims| {
                let offered = claims.iter().filter(|it| is_too_large || is_undecided(it));
                offered.filter_map(|it| Code::of(&it.metadata)).find(is_safe)
            })
        });
        shared.or(is_too_large.then_some(Code::NONE))
    }

    /// Whether a claim's status is that of the root's replicas, which it has not asked to replace.
    pub(crate) fn relies_on_replicas(&self, root: &Cid, claim: &Claim) -> bool {
        is_undecided(claim)
            && self.pins.get(root).is_some_and(|it| !is_split(&it.read().spec.metadata))
    }

    /// The size of a root's blocks if it has been measured, or else the stated one.
    pub fn dag_bytes(&self, root: &Cid) -> Option<u64> {
        let slot = self.pins.slot(root)?;
        self.claims.sizes.get(slot).or_else(|| self.pins.at(slot)?.read().spec.size_bytes)
    }

    /// The pins that have never been complete, and of which a holder has run out of space.
    pub fn pins_without_space(&self) -> impl Iterator<Item = Pin> {
        let is_full = |pin: &Pin| {
            pin.replicas
                .iter()
                .any(|(_, it)| it.state.reason_after(ReplicaState::DISCARDED_NEW).is_some())
        };
        self.new_failed_pins().filter(is_full)
    }

    /// The code that the policy wants for a pin.
    pub fn settled_code(&self, pin: &Pin, now_ms: u64) -> Option<Code> {
        let (config, root) = (self.config()?, &pin.spec.cid);
        let (code, after_ms) =
            (Code::from_number(config.get(Key::ErasureCode)?)?, config.number(Key::ErasureAfter));
        let is_settled = |claim: &Claim| {
            let scheme = Scheme::new(code, (1, 1), claim.constraint.clone());
            claim.created_ms.saturating_add(after_ms) <= now_ms
                && check_scheme(self, &scheme).is_ok()
        };
        let is_due = self.dag_bytes(root)? >= config.number(Key::ErasureSize)
            && pin.spec.expires_ms.is_none_or(|at_ms| at_ms > now_ms.saturating_add(after_ms))
            && !self.lacks_replicas(root, u16::MAX)
            && self.may_convert(root, code)
            && self.claims(root).iter().all(is_settled);
        is_due.then_some(code)
    }
}
