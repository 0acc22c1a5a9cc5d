//! Finds moves in passes over the pins. Each call looks at a limited number of pins, and no list of moves is built.
//!
//! A survey counts the bytes on each member. The passes after it move at most one replica of a pin each, and repeat
//! until they find nothing or the members are balanced.

use std::collections::{BTreeMap, BTreeSet};

use super::pool::{Choice, Item, Pass, Pool};
use super::rows::{MoveReason, ReplicaMove};
use crate::claim::Owner;
use crate::id::{Cid, NodeId};
use crate::limits;
use crate::member::Liveness;
use crate::pin::{Pin, ReplicaState};
use crate::state::ClusterState;

/// Pins looked at in one step.
pub const SLICE: usize = 512;
/// What a pin of unknown size counts as, in bytes.
pub const ASSUMED_BYTES: u64 = 1 << 20;
/// Limits the work on pins that keep changing. A few passes are normally enough.
const PASSES_MAX: u32 = 64;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Stage {
    Survey,
    Moving(Pass),
    Done,
}

/// What a step of a search has found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Found {
    /// A move, which the search counts as done from now on.
    Move {
        /// Valid for the pin as it is now.
        planned: ReplicaMove,
        /// Whether it justifies an automatic run.
        is_urgent: bool,
    },
    /// The quota is used up, or a pass has ended.
    More,
    /// There are no further moves.
    Done,
}

/// What the first survey has counted.
#[derive(Clone, Default, Debug)]
pub struct Survey {
    /// All pins.
    pub pins: u64,
    /// Those that count as [`ASSUMED_BYTES`].
    pub unsized_pins: u64,
    /// Bytes on each member that is alive and may hold replicas; `None` until the survey has ended.
    pub loads: Option<BTreeMap<NodeId, u64>>,
}

/// Where a dry run has moved replicas to, by a hash of the root and the real holder. Whole roots would take several
/// times the memory.
type Overlay = BTreeMap<(u64, NodeId), NodeId>;

/// A search in progress; see the module.
#[derive(Clone, Debug)]
pub struct Search {
    pool: Pool,
    stage: Stage,
    /// The last pin that this pass has looked at.
    after: Option<Cid>,
    passes: u32,
    moves: u64,
    moves_before_pass: u64,
    /// Bytes that are to move off masters or into other zones.
    misplaced_bytes: u64,
    survey: Survey,
    overlay: Option<Overlay>,
}

fn hash_of(cid: &Cid) -> u64 {
    let hash = blake3::hash(cid.as_bytes());
    hash.as_bytes().first_chunk::<8>().map_or(0, |word| u64::from_le_bytes(*word))
}

impl Search {
    /// A search whose caller carries out the moves of each pass before the next one. `free` has the bytes that members
    /// may be given; one that is absent has no limit.
    pub fn new(state: &ClusterState, free: &BTreeMap<NodeId, u64>) -> Self {
        Self {
            pool: Pool::new(state, free),
            stage: Stage::Survey,
            after: None,
            passes: 0,
            moves: 0,
            moves_before_pass: 0,
            misplaced_bytes: 0,
            survey: Survey::default(),
            overlay: None,
        }
    }

    /// A search whose moves are not carried out, and which therefore remembers them.
    pub fn dry_run(state: &ClusterState, free: &BTreeMap<NodeId, u64>) -> Self {
        Self { overlay: Some(Overlay::new()), ..Self::new(state, free) }
    }

    /// Whether the next step begins a pass, which must see the results of the one before.
    pub fn is_between_passes(&self) -> bool {
        self.after.is_none()
    }

    /// Whether it has found any move.
    pub fn has_moved(&self) -> bool {
        self.moves > 0
    }

    /// What there was before any move.
    pub fn survey(&self) -> &Survey {
        &self.survey
    }

    /// The bytes that a member should hold; `None` for one that is given nothing.
    pub fn share(&self, node: NodeId) -> Option<u64> {
        self.pool.holders.get(&node)?.share
    }

    /// An estimate of the bytes of the moves that are still to be found; `None` during a survey.
    pub fn remaining_bytes(&self) -> Option<u64> {
        match self.stage {
            Stage::Survey => None,
            Stage::Moving(Pass::Placement) => Some(self.misplaced_bytes),
            Stage::Moving(_) => Some(self.pool.excess()),
            Stage::Done => Some(0),
        }
    }

    /// Plans no further moves to a member.
    pub fn exclude(&mut self, node: NodeId) {
        self.pool.limit(node, 0);
    }

    /// Takes newer values of `free`. They only lower what a member may be given, because they lack the moves in progress.
    pub fn limit_space(&mut self, free: &BTreeMap<NodeId, u64>) {
        for (node, bytes) in free {
            self.pool.limit(*node, *bytes);
        }
    }

    /// Looks at pins until it finds a move, and takes their number from `quota`. Pins in `skipped` stay where they are.
    pub fn step(
        &mut self,
        state: &ClusterState,
        quota: &mut usize,
        skipped: &BTreeSet<Cid>,
    ) -> Found {
        let pass = match self.stage {
            Stage::Done => return Found::Done,
            Stage::Survey => Pass::Placement,
            Stage::Moving(pass) => pass,
        };
        let after = self.after.clone();
        for pin in state.pins_after(after.as_ref()) {
            let Some(left) = quota.checked_sub(1) else { return Found::More };
            *quota = left;
            let pin = pin.read();
            self.after = Some(pin.spec.cid.clone());
            let item = self.item(state, &pin);
            let choice = self.pool.choose(state, &item, pass);
            let choice = choice
                .filter(|_| !skipped.contains(&pin.spec.cid) && is_movable(state, &pin, &item));
            if self.stage == Stage::Survey {
                self.count(state, &pin, &item, choice.is_some());
            } else if let Some(choice) = choice {
                return self.take(&pin, item.size, choice);
            }
        }
        self.end_pass();
        Found::More
    }

    fn item(&self, state: &ClusterState, pin: &Pin) -> Item {
        let counts = |node: &NodeId| {
            self.pool.holders.contains_key(node)
                && !matches!(pin.replicas[node].state, ReplicaState::Failed { .. })
        };
        let mut holders: Vec<NodeId> = pin.replicas.keys().copied().filter(counts).collect();
        if let Some(overlay) = self.overlay.as_ref().filter(|overlay| !overlay.is_empty()) {
            let hash = hash_of(&pin.spec.cid);
            for holder in &mut holders {
                *holder = overlay.get(&(hash, *holder)).copied().unwrap_or(*holder);
            }
        }
        let size = state.replica_bytes(&pin.spec).unwrap_or(ASSUMED_BYTES).max(1);
        Item {
            size,
            holders,
            places: state.placements(pin),
            taken: state.taken_domains(&pin.spec.cid),
        }
    }

    fn count(&mut self, state: &ClusterState, pin: &Pin, item: &Item, is_misplaced: bool) {
        self.pool.count(item);
        if is_misplaced {
            self.misplaced_bytes = self.misplaced_bytes.saturating_add(item.size);
        }
        if self.survey.loads.is_none() {
            self.survey.pins += 1;
            self.survey.unsized_pins += u64::from(state.replica_bytes(&pin.spec).is_none());
        }
    }

    fn take(&mut self, pin: &Pin, size_bytes: u64, choice: Choice) -> Found {
        let Choice { from, to, reason, is_urgent } = choice;
        self.pool.apply(&choice, size_bytes);
        self.moves += 1;
        if reason != MoveReason::Balance {
            self.misplaced_bytes = self.misplaced_bytes.saturating_sub(size_bytes);
        }
        if let Some(overlay) = &mut self.overlay {
            let hash = hash_of(&pin.spec.cid);
            let moved_there = |real: &NodeId| overlay.get(&(hash, *real)) == Some(&from);
            let real = pin.replicas.keys().copied().find(moved_there).unwrap_or(from);
            overlay.insert((hash, real), to);
        }
        let (cid, revision) = (pin.spec.cid.clone(), pin.revision);
        let planned = ReplicaMove { cid, from, to, size_bytes, reason, revision };
        Found::Move { planned, is_urgent }
    }

    fn end_pass(&mut self) {
        let has_moved = self.moves > self.moves_before_pass;
        (self.after, self.moves_before_pass) = (None, self.moves);
        self.passes += 1;
        if self.stage == Stage::Survey {
            self.pool.set_shares();
            let loads = self.pool.holders.iter().map(|(node, holder)| (*node, holder.load));
            self.survey.loads.get_or_insert_with(|| loads.collect());
        }
        let is_balanced = self.pool.is_balanced();
        let balance = |pass: Pass| if is_balanced { Stage::Done } else { Stage::Moving(pass) };
        self.stage = match (self.stage, has_moved) {
            _ if self.passes >= PASSES_MAX => Stage::Done,
            (Stage::Survey, _) if self.misplaced_bytes > 0 => Stage::Moving(Pass::Placement),
            // Replicas that came from masters change the shares.
            (Stage::Moving(Pass::Placement), true) => Stage::Survey,
            (Stage::Moving(Pass::Direct), false) => balance(Pass::Indirect),
            (Stage::Moving(Pass::Indirect), false) | (Stage::Done, _) => Stage::Done,
            (Stage::Survey | Stage::Moving(_), _) => balance(Pass::Direct),
        };
        if self.stage == Stage::Survey {
            self.pool.clear();
            self.misplaced_bytes = 0;
        }
    }
}

/// Whether a pin is complete, so that neither repair nor trimming has anything to do for it.
fn is_movable(state: &ClusterState, pin: &Pin, item: &Item) -> bool {
    let is_settled = |node: &NodeId| {
        let member = state.members().get(node);
        pin.replicas[node].state == ReplicaState::Pinned
            && member.is_some_and(|member| match member.liveness {
                Liveness::Alive => member.may_hold(),
                Liveness::Lost => true,
                Liveness::Draining => false,
            })
    };
    let has_its_replicas = match item.places.is_empty() {
        true => item.holders.len() == usize::from(pin.spec.replicas_max),
        false => item.holders.len() >= usize::from(pin.spec.replicas_min),
    };
    // The roots of a namespace share most blocks, so each one moved by itself would copy all of them.
    let is_of_files = || !state.claims_where(pin, |claim| claim.owner == Owner::Files).is_empty();
    has_its_replicas
        && pin.replicas.len() < limits::ALLOCATIONS_MAX
        && pin.replicas.keys().all(is_settled)
        && !is_of_files()
}
