//! The records' form on the disk, and what they add up to.

use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::claim::{RECOVERED, Source};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout;
use ipfs_kit_core::pin::direct;
use ipfs_kit_core::replicas::pin_tracker::Held;
use ipfs_kit_store::wal::Replayed;
use serde::{Deserialize, Serialize};

use super::LayoutMark;
use super::{FilesRoot, SavedAssignments};

/// The assignment, eight bytes, then the CID.
const HELD: u8 = 1;
/// Eight bytes of nothing, then the CID.
const RELEASED: u8 = 2;
/// The CID's length, eight bytes, the CID, then the label of a root that is held already. A program that does not
/// know it skips it, and keeps the root.
const LABELLED: u8 = 3;
/// As [`HELD`], for the root block alone.
const DIRECT: u8 = 4;
/// When a held root's pin expires, eight bytes, then the CID.
const EXPIRY: u8 = 5;
/// As [`HELD`], after a [`RELEASED`], which is all that an older version reads of it.
const RETAINED: u8 = 6;
/// As [`RETAINED`], for the root block alone.
const RETAINED_DIRECT: u8 = 7;
/// A label at its bounds, with room.
const LABEL_BYTES_MAX: usize = 256 * 1024;

/// The assignment of a root that this node's own user has pinned: without a cluster nobody assigns anything, and a
/// cluster's first assignment is a later log index.
const OWN: u64 = 0;

/// The expiry of a permanent pin, and of a root without a record of one.
pub const NEVER: u64 = u64::MAX;

/// Whether a pin with this expiry may end before one with the recorded expiry.
fn may_end_sooner(at_ms: u64, recorded_ms: u64) -> bool {
    let [at_ms, recorded_ms] = [at_ms, recorded_ms].map(LayoutMark::expiry_in);
    match FilesRoot::from_expiry(at_ms) {
        // Only the leader can tell.
        _ if LayoutMark::is_part(recorded_ms) => true,
        // Any commit may end it.
        Some(FilesRoot { is_current: true, .. }) => FilesRoot::from_expiry(recorded_ms).is_none(),
        Some(_) => FilesRoot::from_expiry(recorded_ms).is_none_or(|it| it.is_current),
        None => {
            at_ms < recorded_ms
                && FilesRoot::from_expiry(recorded_ms).is_none_or(|it| it.is_current)
        }
    }
}

/// What is remembered of a node's own pin.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Label {
    /// Its name.
    pub name: String,
    /// Free key-value pairs.
    pub metadata: BTreeMap<String, String>,
    /// When it was asked for, in milliseconds of this machine's clock; 0 where that is not known.
    pub created_ms: u64,
}

impl Label {
    /// The source of the claim that it becomes in a cluster.
    pub fn source(&self) -> Source {
        match Source::implied(&self.name, false) {
            // Only a user's pin has a time.
            Source::Recovered if self.created_ms != 0 => Source::Native,
            source => source,
        }
    }

    /// For a part from an earlier epoch: the log index of the latest claim on it.
    pub fn part_index(&self) -> Option<u64> {
        layout::part_index(&self.metadata).filter(|_| self.source() == Source::Recovered)
    }
}

/// What one record says of a root.
#[derive(Clone, Debug)]
pub(super) enum Entry {
    /// It is held for an assignment.
    Held(Held),
    /// Its root block is held for an assignment.
    Direct(Held),
    /// It is held for this node's own user.
    Own(Cid, Label),
    /// It is not held any more.
    Released(Cid),
    /// It was held for an assignment, directly or not, and its blocks may still be needed.
    Retained(Held, bool),
    /// What was left of it is no longer needed.
    Discarded(Held),
    /// It is not held for this node's own user any more.
    Disowned(Cid),
    /// Its pin expires at this time. Nothing is released by it; it shows whether a later epoch lacks an extension.
    Expiry(Cid, u64),
}

/// What is held.
#[derive(Debug, Default)]
pub(super) struct Table {
    /// The assignments that ended in the replayed log, as they would be retained.
    released: Vec<Entry>,
    /// With the assignment that each is held for.
    held: BTreeMap<Cid, u64>,
    /// See [`Entry::Retained`]. None of them is in `held`.
    retained: BTreeMap<Cid, (u64, bool)>,
    /// Of own pins that have one.
    labels: BTreeMap<Cid, Label>,
    /// Those of which only the root block is held.
    direct: BTreeSet<Cid>,
    /// Assignments of roots that are own pins, written when the own pin ends. Until then its record keeps
    /// the blocks, and after a restart the tracker finds them and records the assignment again.
    deferred: BTreeMap<Cid, Entry>,
    /// See [`Entry::Expiry`].
    pub expiries: BTreeMap<Cid, u64>,
}

impl Entry {
    pub fn assigned(held: Held, is_direct: bool) -> Self {
        if is_direct { Self::Direct(held) } else { Self::Held(held) }
    }

    pub fn recovered(cid: Cid, is_direct: bool, expiry_ms: u64) -> Self {
        let metadata = FilesRoot::from_expiry(expiry_ms).map(FilesRoot::metadata);
        let metadata = metadata.or(LayoutMark::from_expiry(expiry_ms).map(LayoutMark::metadata));
        let mut metadata = metadata.unwrap_or_default();
        // No claim of mutable files is direct, so they were spread.
        if is_direct && FilesRoot::from_expiry(expiry_ms).is_some() {
            metadata.extend(LayoutMark::Root(layout::Code::NONE, NEVER).metadata());
        }
        let metadata = direct::marked(metadata, is_direct);
        Self::Own(cid, Label { name: RECOVERED.into(), metadata, created_ms: 0 })
    }

    pub fn cid(&self) -> &Cid {
        match self {
            Self::Held(Held { cid, .. })
            | Self::Direct(Held { cid, .. })
            | Self::Retained(Held { cid, .. }, _)
            | Self::Discarded(Held { cid, .. })
            | Self::Own(cid, _)
            | Self::Expiry(cid, _)
            | Self::Released(cid)
            | Self::Disowned(cid) => cid,
        }
    }

    pub fn expiry_ms(&self) -> Option<u64> {
        if let Self::Expiry(_, at_ms) = self { Some(*at_ms) } else { None }
    }

    /// The assignment for which the root is held afterwards, if it is held for `now` before.
    pub fn leaves(&self, now: Option<u64>) -> Option<u64> {
        match self {
            Self::Held(held) | Self::Direct(held) => Some(held.granted),
            Self::Own(..) => Some(OWN),
            Self::Expiry(..) => now,
            Self::Released(_) | Self::Disowned(_) | Self::Retained(..) | Self::Discarded(_) => None,
        }
    }

    /// What there is to write, with the root held for `now` before.
    ///
    /// A history that lets go of what an earlier one had assigned may never have heard of it, and this may be the only
    /// copy. It becomes an own pin, and so is offered to the cluster.
    fn over(self, now: Option<u64>, table: &Table) -> Option<Self> {
        let (is_direct, expiry_ms) = (table.is_direct(self.cid()), table.expiry(self.cid()));
        match (self, now) {
            (Self::Released(cid), Some(Held::FORMER)) => {
                Some(Self::recovered(cid, is_direct, expiry_ms))
            }
            (Self::Retained(..), None) => None,
            (Self::Retained(held, _), Some(granted)) if granted > Held::FORMER => {
                let granted = Held::pushed_after(granted).unwrap_or(granted);
                Some(Self::Retained(Held { granted, ..held }, is_direct))
            }
            (Self::Retained(held, _), _) => Self::Released(held.cid).over(now, table),
            (Self::Released(_), Some(OWN)) => None,
            (Self::Disowned(_), now) if now != Some(OWN) => None,
            (entry, _) => Some(entry),
        }
    }

    /// About how many bytes its label takes.
    pub fn label_bytes(&self) -> usize {
        match self {
            Self::Own(_, label) => {
                let pairs = label.metadata.iter().map(|(key, value)| key.len() + value.len() + 16);
                label.name.len() + pairs.sum::<usize>()
            }
            _ => 0,
        }
    }

    /// Its records: kind and payload.
    pub fn records(&self) -> Vec<(u8, Vec<u8>)> {
        let record = |kind, number: u64, cid: &Cid, rest: &[u8]| {
            (kind, [&number.to_le_bytes(), cid.as_bytes(), rest].concat())
        };
        match self {
            Self::Held(Held { cid, granted }) => vec![record(HELD, *granted, cid, &[])],
            Self::Direct(Held { cid, granted }) => vec![record(DIRECT, *granted, cid, &[])],
            Self::Retained(Held { cid, granted }, is_direct) => {
                let kind = if *is_direct { RETAINED_DIRECT } else { RETAINED };
                vec![record(RELEASED, 0, cid, &[]), record(kind, *granted, cid, &[])]
            }
            Self::Released(cid) | Self::Disowned(cid) | Self::Discarded(Held { cid, .. }) => {
                vec![record(RELEASED, 0, cid, &[])]
            }
            Self::Expiry(cid, at_ms) => vec![record(EXPIRY, *at_ms, cid, &[])],
            Self::Own(cid, label) => {
                let mut records = vec![record(HELD, OWN, cid, &[])];
                if *label != Label::default() {
                    let label = codec::seal(Kind::Record, label);
                    records.push(record(LABELLED, cid.as_bytes().len() as u64, cid, &label));
                }
                records
            }
        }
    }

    /// Reads a record; `None` if a newer program wrote it.
    pub fn read(record: &Replayed<'_>) -> Option<Self> {
        let (number, rest) = record.payload.split_first_chunk::<8>()?;
        let number = u64::from_le_bytes(*number);
        let cid = |bytes| Cid::from_bytes(bytes).ok();
        match record.kind {
            HELD if number == OWN => Some(Self::Own(cid(rest)?, Label::default())),
            HELD => Some(Self::Held(Held { cid: cid(rest)?, granted: number })),
            DIRECT => Some(Self::Direct(Held { cid: cid(rest)?, granted: number })),
            RETAINED | RETAINED_DIRECT => {
                let held = Held { cid: cid(rest)?, granted: number };
                Some(Self::Retained(held, record.kind == RETAINED_DIRECT))
            }
            RELEASED => Some(Self::Released(cid(rest)?)),
            EXPIRY => Some(Self::Expiry(cid(rest)?, number)),
            LABELLED => {
                let (root, label) = rest.split_at_checked(usize::try_from(number).ok()?)?;
                let label = codec::open(Kind::Record, label, LABEL_BYTES_MAX).ok()?;
                Some(Self::Own(cid(root)?, label))
            }
            _ => None,
        }
    }
}

impl Table {
    /// A recursive assignment can neither replace a direct own pin nor rely on its record. The tracker tries again.
    pub fn must_wait(&self, entry: &Entry, now: Option<u64>) -> bool {
        matches!(entry, Entry::Held(_)) && now == Some(OWN) && self.is_direct(entry.cid())
    }

    /// What there is to write for an entry, with its root held for `now` before.
    ///
    /// An assignment may be direct or temporary, so it does not replace an own pin that is still to be offered.
    pub fn admit(&mut self, entry: Entry, now: Option<u64>) -> Option<Entry> {
        let cid = entry.cid().clone();
        let is_direct = self.is_direct(&cid);
        match (entry, now) {
            (Entry::Expiry(_, at_ms), Some(OWN | Held::FORMER))
                if may_end_sooner(at_ms, self.expiry(&cid)) =>
            {
                Entry::Released(cid).over(now, self)
            }
            (entry @ Entry::Expiry(..), _) => Some(entry),
            (Entry::Discarded(_), Some(_)) => None,
            (Entry::Discarded(held), _)
                if self.retained.get(&cid).is_none_or(|it| it.0 != held.granted) =>
            {
                None
            }
            (Entry::Released(_), None) if self.retained.contains_key(&cid) => None,
            (entry @ (Entry::Held(_) | Entry::Direct(_)), Some(OWN)) => {
                self.deferred.insert(cid, entry);
                None
            }
            (entry @ Entry::Direct(_), Some(Held::FORMER)) if !is_direct => {
                self.deferred.insert(cid.clone(), entry);
                Entry::Released(cid).over(now, self)
            }
            (entry @ Entry::Disowned(_), Some(OWN)) => self.deferred.remove(&cid).or(Some(entry)),
            (entry, _) => {
                self.deferred.remove(&cid);
                entry.over(now, self)
            }
        }
    }

    pub fn replay(&mut self, entry: Entry) {
        if let Entry::Released(cid) = &entry {
            let retained = Entry::Retained(Held { cid: cid.clone(), granted: 0 }, false);
            self.released.extend(retained.over(self.granted(cid), self));
        }
        self.apply(entry);
    }

    /// Retains the unheld roots of `saved`, and those that were assigned and released after it. Returns them.
    pub fn retain_unheld(
        &mut self,
        saved: Option<SavedAssignments>,
        may_exist: impl Fn(&Cid) -> bool,
    ) -> Vec<Cid> {
        let mut newer = std::mem::take(&mut self.released);
        let Some(SavedAssignments { index, roots }) = saved else { return Vec::new() };
        newer.retain(|it| matches!(it, Entry::Retained(held, _) if held.granted > index));
        let saved = roots.into_iter().map(|(held, is_direct)| Entry::Retained(held, is_direct));
        let mut retained = Vec::new();
        for entry in saved.chain(newer) {
            if self.granted(entry.cid()).is_none() && may_exist(entry.cid()) {
                retained.push(entry.cid().clone());
                self.apply(entry);
            }
        }
        retained
    }

    /// [`Table::retain_unheld`] at the end of an epoch, while the block store is closed.
    pub fn retain_former(&mut self, saved: Option<SavedAssignments>) {
        for cid in self.retain_unheld(saved, |_| true) {
            self.retained.entry(cid).and_modify(|it| it.0 = Held::FORMER);
        }
    }

    /// Makes own pins of those roots if they have blocks. It is not logged, because every start repeats it.
    pub fn recover_former(&mut self, may_exist: impl Fn(&Cid) -> bool) {
        for (held, is_direct) in
            Vec::from_iter(self.retained().filter(|it| it.0.granted == Held::FORMER))
        {
            self.apply(if may_exist(&held.cid) {
                Entry::recovered(held.cid, is_direct, NEVER)
            } else {
                Entry::Discarded(held)
            });
        }
    }

    pub fn apply(&mut self, entry: Entry) {
        let cid = entry.cid().clone();
        match entry {
            Entry::Expiry(_, NEVER)
            | Entry::Released(_)
            | Entry::Disowned(_)
            | Entry::Retained(..)
            | Entry::Discarded(_) => self.expiries.remove(&cid),
            Entry::Expiry(_, at_ms) => self.expiries.insert(cid.clone(), at_ms),
            // That of an own pin belongs to an earlier epoch. A part is still one, and so is a split root.
            Entry::Direct(_)
                if self.granted(&cid) == Some(OWN)
                    && let Some(LayoutMark::Root(code, _)) =
                        LayoutMark::from_expiry(self.expiry(&cid)) =>
            {
                self.expiries.insert(cid.clone(), LayoutMark::Root(code, NEVER).to_expiry())
            }
            Entry::Held(_) | Entry::Direct(_)
                if self.granted(&cid) == Some(OWN) && !LayoutMark::is_part(self.expiry(&cid)) =>
            {
                self.expiries.remove(&cid)
            }
            Entry::Held(_) | Entry::Direct(_) | Entry::Own(..) => None,
        };
        if matches!(entry, Entry::Expiry(..)) {
            return;
        }
        self.labels.remove(&cid);
        match &entry {
            Entry::Retained(held, is_direct) => {
                self.retained.insert(cid.clone(), (held.granted, *is_direct))
            }
            _ => self.retained.remove(&cid),
        };
        let is_direct = match &entry {
            Entry::Own(_, label) => direct::is_direct(&label.metadata),
            entry => matches!(entry, Entry::Direct(_)),
        };
        if is_direct {
            self.direct.insert(cid.clone());
        } else {
            self.direct.remove(&cid);
        }
        match entry.leaves(None) {
            Some(granted) => self.held.insert(cid.clone(), granted),
            None => self.held.remove(&cid),
        };
        if let Entry::Own(_, label) = entry
            && label != Label::default()
        {
            self.labels.insert(cid, label);
        }
    }

    pub fn len(&self) -> usize {
        self.held.len() + self.labels.len() + self.expiries.len() + self.retained.len()
    }

    pub fn expiry(&self, cid: &Cid) -> u64 {
        self.expiries.get(cid).copied().unwrap_or(NEVER)
    }

    /// A crash can leave an expiry without the assignment that was to follow it.
    pub fn drop_unheld_expiries(&mut self) {
        self.expiries.retain(|cid, _| self.held.contains_key(cid));
    }

    pub fn granted(&self, cid: &Cid) -> Option<u64> {
        self.held.get(cid).copied()
    }

    pub fn is_direct(&self, cid: &Cid) -> bool {
        self.direct.contains(cid)
    }

    /// The direct roots as the tracker knows them, which includes deferred assignments.
    pub fn direct(&self) -> BTreeSet<Cid> {
        let deferred = self.deferred.values().filter(|entry| matches!(entry, Entry::Direct(_)));
        self.direct.iter().chain(deferred.map(Entry::cid)).cloned().collect()
    }

    /// Written and deferred assignments, by root.
    pub fn all_assigned(&self) -> Vec<Held> {
        let deferred = self.deferred.iter().filter_map(|(cid, entry)| {
            entry.leaves(None).map(|granted| Held { cid: cid.clone(), granted })
        });
        let mut all: Vec<Held> = self.assigned().chain(deferred).collect();
        all.sort_by(|one, other| one.cid.cmp(&other.cid));
        all
    }

    pub fn roots(&self) -> impl Iterator<Item = &Cid> {
        self.held.keys()
    }

    /// Each with whether it was direct.
    pub fn retained(&self) -> impl Iterator<Item = (Held, bool)> {
        self.retained
            .iter()
            .map(|(cid, &(granted, is_direct))| (Held { cid: cid.clone(), granted }, is_direct))
    }

    pub fn retained_entry(&self, cid: &Cid) -> Option<Entry> {
        let &(granted, is_direct) = self.retained.get(cid)?;
        Some(Entry::Retained(Held { cid: cid.clone(), granted }, is_direct))
    }

    /// What is held for the cluster.
    pub fn assigned(&self) -> impl Iterator<Item = Held> {
        let assigned = self.held.iter().filter(|(_, granted)| **granted != OWN);
        assigned.map(|(cid, granted)| Held { cid: cid.clone(), granted: *granted })
    }

    /// Whether something is an own pin, or may become one.
    pub fn has_to_offer(&self) -> bool {
        self.held.values().any(|granted| matches!(*granted, OWN | Held::FORMER))
    }

    /// What this node's own user has pinned, by root.
    pub fn own(&self) -> impl Iterator<Item = (&Cid, Label)> {
        let own = self.held.iter().filter(|(_, granted)| **granted == OWN);
        own.map(|(cid, _)| (cid, self.labels.get(cid).cloned().unwrap_or_default()))
    }

    /// The label of an own pin.
    pub fn label(&self, cid: &Cid) -> Option<Label> {
        let is_own = self.granted(cid) == Some(OWN);
        is_own.then(|| self.labels.get(cid).cloned().unwrap_or_default())
    }

    /// Entries that say all of it.
    pub fn entries(&self) -> impl Iterator<Item = Entry> {
        let assigned = self.assigned().map(|held| {
            let is_direct = self.is_direct(&held.cid);
            Entry::assigned(held, is_direct)
        });
        let expiries = self.expiries.iter().map(|(cid, at_ms)| Entry::Expiry(cid.clone(), *at_ms));
        assigned
            .chain(self.own().map(|(cid, label)| Entry::Own(cid.clone(), label)))
            .chain(expiries)
            .chain(self.retained().map(|(held, is_direct)| Entry::Retained(held, is_direct)))
    }
}
