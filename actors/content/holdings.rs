//! What this node holds, for the cluster or for its own user, written down: a root is in it exactly while every block
//! below it is durable here and must not be collected.
//!
//! A write-ahead log. Records that wait while one batch is being written go
//! together into the next. When most of the log is history, what is held is said anew and the front is
//! let go.

mod changes;
mod direct;
mod files_root;
mod layout_mark;
mod records;
mod retained;
#[cfg(test)]
pub(crate) mod tests;

use std::collections::{BTreeMap, VecDeque};
use std::ops::RangeBounds;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use ipfs_kit_core::claim::Claim;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::replicas::pin_tracker::Held;
use ipfs_kit_store::disk::Disk;
use ipfs_kit_store::wal::{CutTail, Record, Replayed, Wal, WalError, WalOptions};
use tokio::sync::oneshot;

use crate::content::guard::Whole;
use crate::ports::{Executor, WorkLane};
use crate::shared::Shared;
use crate::shared::SharedState;
pub use changes::Changes;
pub use files_root::FilesRoot;
pub use layout_mark::{LayoutMark, MARKS};
use records::{Entry, Table};
pub use records::{Label, NEVER};
pub use retained::{SavedAssignments, is_in_view};

const DIR: &str = "holdings";
const BATCH_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// Entries in one batch; each is under 200 bytes, but for labels.
const BATCH_ENTRIES: usize = 8192;
/// Refused expiries that are added to one batch.
const RETRIES_MAX: usize = 2048;
/// Bytes of labels after which a batch is full.
const BATCH_LABEL_BYTES: usize = 1024 * 1024;

/// When the log is written anew.
#[derive(Clone, Copy)]
struct Bounds {
    segment_bytes: u64,
    /// Records beyond those that are needed.
    slack_records: usize,
}

const BOUNDS: Bounds = Bounds { segment_bytes: 1024 * 1024, slack_records: 16_384 };

/// The records; clones are handles to the same ones.
#[derive(Clone)]
pub struct Holdings {
    executor: Arc<dyn Executor>,
    inner: Arc<Mutex<Inner>>,
    /// Apart from the log, so that nobody waits for a sync who only says something.
    waiting: Arc<Mutex<Waiting>>,
    /// Why nothing can be written down any more.
    failure: Arc<OnceLock<String>>,
    /// The roots that were held, changed or released.
    pub changes: Changes,
    /// Kept roots that were found incomplete, each with a block that was missing. Listings cannot afford to search.
    pub incomplete: Shared<BTreeMap<Cid, Cid>>,
    /// The state of a standalone node, whose replicas need no second record. A member has what it has yet to hand over.
    pub local: SharedState,
    /// See [`Holdings::deferring`].
    is_deferring: bool,
}

struct Inner {
    wal: Wal,
    table: Table,
    records: usize,
    slack_records: usize,
    /// Roots that are retained in the table, but not yet in the log.
    unwritten_retained: Vec<Cid>,
    /// Expiries that the disk refused. Nobody asks for them again, so they go ahead of the next turns.
    unwritten: BTreeMap<Cid, u64>,
}

/// Hears whether its record was written.
type Written = oneshot::Sender<Result<(), String>>;

/// Looks at what is held.
type Look = Box<dyn FnOnce(&Table) + Send>;

/// What waits for its turn. All of it has one order, the one in which it was asked for: whoever asks what is
/// held hears of everything that was said before, whoever said it.
enum Turn {
    Write {
        entry: Entry,
        /// Guards the root until the record is in the set; `None` for what must be there already, and for
        /// what is not held any more.
        whole: Option<Whole>,
        written: Written,
    },
    Look(Look),
}

#[derive(Default)]
struct Waiting {
    turns: VecDeque<Turn>,
    /// They follow `turns`, and wait for one that is not deferred.
    deferred: Vec<Turn>,
    writing: bool,
}

impl Holdings {
    /// Opens or creates the records in the node's folder.
    pub fn open(
        disk: Arc<dyn Disk>,
        executor: Arc<dyn Executor>,
        identity: [u8; 16],
    ) -> Result<Self, WalError> {
        Self::open_within(BOUNDS, disk, executor, identity)
    }

    fn open_within(
        bounds: Bounds,
        disk: Arc<dyn Disk>,
        executor: Arc<dyn Executor>,
        identity: [u8; 16],
    ) -> Result<Self, WalError> {
        let inner = Arc::new(Mutex::new(Inner::open(bounds, disk, identity)?));
        let (waiting, failure, changes, incomplete, local) = Default::default();
        Ok(Self {
            executor,
            inner,
            waiting,
            failure,
            changes,
            incomplete,
            local,
            is_deferring: false,
        })
    }

    /// Marks every assignment in a stopped node's folder as one of an earlier history; durable on return.
    pub fn leave_history(
        disk: Arc<dyn Disk>,
        identity: [u8; 16],
        unchecked: Option<SavedAssignments>,
    ) -> Result<(), WalError> {
        let mut inner = Inner::open(BOUNDS, disk, identity)?;
        for held in inner.table.assigned().collect::<Vec<_>>() {
            let is_direct = inner.table.is_direct(&held.cid);
            inner.table.apply(Entry::assigned(Held { granted: Held::FORMER, ..held }, is_direct));
        }
        for (Held { cid, .. }, is_direct) in inner.table.retained().collect::<Vec<_>>() {
            inner.table.apply(Entry::recovered(cid, is_direct, NEVER));
        }
        inner.table.retain_former(unchecked);
        inner.rewrite()
    }

    /// The number of roots in a stopped node's directory.
    pub(crate) fn count(disk: Arc<dyn Disk>, identity: [u8; 16]) -> Result<usize, WalError> {
        Ok(Inner::open(BOUNDS, disk, identity)?.table.roots().count())
    }

    /// Whether there are own pins, or roots of an earlier history that may become some.
    pub fn has_to_offer(&self) -> bool {
        lock(&self.inner).table.has_to_offer()
    }

    /// Everything held for the cluster, in order, after everything that was said before this call.
    pub fn assigned(&self) -> impl Future<Output = Result<Vec<Held>, String>> + use<> {
        self.look(Table::all_assigned)
    }

    /// At most `limit` pins of this node's own user behind a root whose names contain `part`, in order, after everything
    /// that was said before this call.
    pub fn own(
        &self,
        after: Option<Cid>,
        part: String,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<(Cid, Label)>, String>> + use<> {
        self.look(move |table| {
            let behind =
                table.own().filter(|(cid, _)| after.as_ref().is_none_or(|last| *cid > last));
            let named = behind.filter(|(_, label)| label.name.contains(&part));
            named.take(limit).map(|(cid, label)| (cid.clone(), label)).collect()
        })
    }

    /// Whether this node's own user has pinned anything.
    pub fn has_own(&self) -> bool {
        lock(&self.inner).table.own().next().is_some()
    }

    /// What is remembered of an own pin; `None` where the root is none.
    pub fn label(&self, cid: &Cid) -> impl Future<Output = Result<Option<Label>, String>> + use<> {
        let cid = cid.clone();
        self.look(move |table| table.label(&cid))
    }

    /// Those of these roots that are held, each with its label if it is an own pin.
    pub fn held_of(
        &self,
        roots: Vec<Cid>,
    ) -> impl Future<Output = Result<Vec<(Cid, Option<Label>)>, String>> + use<> {
        let label =
            |it: Claim| Label { name: it.name, metadata: it.metadata, created_ms: it.created_ms };
        let local: Vec<_> = self.local.read(|state| {
            let held = roots.iter().filter(|root| {
                state.pins().get(root).is_some_and(|pin| pin.read().pinned_on().next().is_some())
            });
            held.filter_map(|root| Some((root.clone(), Some(label(state.operator_claim(root)?)))))
                .collect()
        });
        self.look(move |table| {
            let held = roots.into_iter().filter(|root| table.granted(root).is_some());
            held.map(|root| (root.clone(), table.label(&root))).chain(local).collect()
        })
    }

    fn look<R: Send + 'static, F: FnOnce(&Table) -> R + Send + 'static>(
        &self,
        look: F,
    ) -> impl Future<Output = Result<R, String>> + use<R, F> {
        let (tell, told) = oneshot::channel();
        // Whoever asked may be gone; whoever comes after it asks again.
        self.queue(Turn::Look(Box::new(move |table| drop(tell.send(look(table))))));
        async move { told.await.map_err(|_| stopping()) }
    }

    /// Everything held now, except a standalone node's mutable files.
    pub fn roots(&self) -> Vec<Cid> {
        self.root_scopes().into_iter().map(|(root, _)| root).collect()
    }

    /// All own pins, without waiting for pending writes.
    pub(crate) fn all_own(&self) -> Vec<(Cid, Label)> {
        lock(&self.inner).table.own().map(|(root, label)| (root.clone(), label)).collect()
    }

    /// Removes the own pins that [`Holdings::local`] has taken over; durable on return.
    pub(crate) fn remove_migrated(&self) -> Result<(), WalError> {
        let own = self
            .all_own()
            .into_iter()
            .filter(|(root, _)| self.local.read(|state| state.pins().contains_key(root)));
        let removals: Vec<Entry> = own.map(|(root, _)| Entry::Disowned(root)).collect();
        let mut inner = lock(&self.inner);
        for batch in removals.chunks(BATCH_ENTRIES) {
            append(&mut inner.wal, batch.iter())?;
            batch.iter().for_each(|entry| inner.table.apply(entry.clone()));
        }
        if removals.is_empty() { Ok(()) } else { inner.rewrite() }
    }

    /// Why nothing can be written down until the records are opened again; `None` in health.
    pub fn failure(&self) -> Option<&str> {
        self.failure.get().map(String::as_str)
    }

    /// Writes down that a root is held, and for which assignment; durable when the future is done. It has its
    /// place in the order from this call on, whether or not anybody waits.
    pub fn hold(
        &self,
        granted: u64,
        whole: Whole,
    ) -> impl Future<Output = Result<(), String>> + use<> {
        let held = Held { cid: whole.root().into(), granted };
        self.write(Entry::Held(held), Some(whole))
    }

    /// Writes down that this node's own user has pinned a root; durable when the future is done.
    #[cfg(test)]
    pub fn hold_own(
        &self,
        label: Label,
        whole: Whole,
    ) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Own(whole.root().into(), label), Some(whole))
    }

    /// Writes down that a root is not held for this node's own user any more; what the cluster has assigned stays.
    pub fn disown(&self, cid: &Cid) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Disowned(cid.clone()), None)
    }

    /// Writes down another assignment of what is held already; an error if it is not.
    pub fn renew(&self, held: Held) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Held(held), None)
    }

    /// Records when the pin of a root expires that is held, or with a proof, is about to be. A root of an earlier epoch
    /// that would now expire sooner becomes an own pin.
    pub fn set_expiry(
        &self,
        cid: &Cid,
        at_ms: u64,
        whole: Option<Whole>,
    ) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Expiry(cid.clone(), at_ms), whole)
    }

    /// Writes what the disk has refused, as any other call would.
    pub fn retry_refused(&self) {
        if self
            .inner
            .try_lock()
            .is_ok_and(|inner| !inner.unwritten_retained.is_empty() || !inner.unwritten.is_empty())
        {
            drop(self.look(|_| ()));
        }
    }

    /// The recorded expiries of the roots in a range.
    pub fn expiries<R: RangeBounds<Cid> + Send + 'static>(
        &self,
        roots: R,
    ) -> impl Future<Output = Result<BTreeMap<Cid, u64>, String>> + use<R> {
        self.look(|table| {
            table.expiries.range(roots).map(|(cid, at_ms)| (cid.clone(), *at_ms)).collect()
        })
    }

    /// Writes down that a root is not held any more; durable when the future is done. From then on it may be
    /// collected. It has its place in the order from this call on.
    pub fn release(&self, cid: &Cid) -> impl Future<Output = Result<(), String>> + use<> {
        self.write(Entry::Released(cid.clone()), None)
    }

    fn write(
        &self,
        entry: Entry,
        whole: Option<Whole>,
    ) -> impl Future<Output = Result<(), String>> + use<> {
        let (written, heard) = oneshot::channel();
        let root = entry.cid().clone();
        self.queue(Turn::Write { entry, whole, written });
        // Afterwards, so that the watcher's look is queued behind the write.
        self.changes.mark(&root);
        async move { heard.await.unwrap_or_else(|_| Err(stopping())) }
    }

    /// A handle whose records keep their order, but wait for the sync of another, or for [`Holdings::flush`].
    #[must_use]
    pub fn deferring(&self) -> Self {
        Self { is_deferring: true, ..self.clone() }
    }

    /// Ends when all earlier records are written, deferred ones included.
    pub async fn flushed(&self) {
        // It fails only while the node stops.
        let _ = self.look(|_| ()).await;
    }

    fn queue(&self, turn: Turn) {
        lock(&self.waiting).deferred.push(turn);
        if !self.is_deferring {
            self.flush();
        }
    }

    /// Begins to write the deferred records. The store's actor does so every second.
    pub fn flush(&self) {
        let first = {
            let Waiting { turns, deferred, writing } = &mut *lock(&self.waiting);
            turns.extend(deferred.drain(..));
            !turns.is_empty() && !std::mem::replace(writing, true)
        };
        if first {
            let (inner, waiting) = (Arc::clone(&self.inner), Arc::clone(&self.waiting));
            let failure = Arc::clone(&self.failure);
            let job = move || lock(&inner).take_turns(&waiting, &failure);
            self.executor.run(WorkLane::Files, Box::new(job));
        }
    }
}

fn stopping() -> String {
    "the node is stopping".into()
}

/// A record on its way into the log.
struct Writing {
    entry: Entry,
    written: Written,
    /// The expiry that was asked for, which `entry` may have replaced.
    expiry_ms: Option<u64>,
    /// Dropped once the record is in the set.
    _whole: Option<Whole>,
}

impl Inner {
    fn open(bounds: Bounds, disk: Arc<dyn Disk>, identity: [u8; 16]) -> Result<Self, WalError> {
        let Bounds { segment_bytes, slack_records } = bounds;
        let mut table = Table::default();
        let mut records = 0;
        let options = WalOptions { identity, segment_bytes, max_batch_bytes: BATCH_BYTES_MAX };
        let mut unreadable = 0u64;
        let (wal, recovery) = Wal::open(disk, DIR, options, &mut |record: Replayed<'_>| {
            records += 1;
            match Entry::read(&record) {
                Some(entry) => table.replay(entry),
                // Written by a newer program; what it says of a root is fetched or released again.
                None => unreadable += 1,
            }
            Ok::<(), WalError>(())
        })?;
        table.drop_unheld_expiries();
        if unreadable > 0 {
            tracing::warn!(unreadable, "records of held roots were skipped");
        }
        if let Some(CutTail { segment, offset }) = recovery.cut {
            // What it said of a root is found out again: the tracker compares with what is asked.
            tracing::warn!(segment, offset, "cut the end off the records of held roots");
        }
        Ok(Self {
            wal,
            table,
            records,
            slack_records,
            unwritten_retained: Vec::new(),
            unwritten: BTreeMap::new(),
        })
    }

    fn take_turns(&mut self, waiting: &Mutex<Waiting>, failure: &OnceLock<String>) {
        loop {
            let turns = lock(waiting).next_turns();
            if turns.is_empty() {
                break;
            }
            let mut batch: Vec<Writing> = Vec::new();
            // For what roots are held once the batch is written.
            let mut ahead: BTreeMap<Cid, Option<u64>> = BTreeMap::new();
            for turn in self.retries().into_iter().chain(turns) {
                match turn {
                    Turn::Write { entry, whole, written } => {
                        let root = entry.cid();
                        let now = ahead.get(root).copied();
                        let now = now.unwrap_or_else(|| self.table.granted(root));
                        let is_assigned =
                            matches!(entry, Entry::Held(_) | Entry::Direct(_) | Entry::Expiry(..));
                        let expiry_ms = entry.expiry_ms();
                        if expiry_ms.is_some() {
                            self.unwritten.remove(root);
                        }
                        // Whoever asked may be gone.
                        if is_assigned && whole.is_none() && now.is_none() {
                            let _ = written.send(Err(format!("{root} is not held")));
                        } else if is_assigned && self.unwritten.contains_key(root) {
                            // The assignment would hide that the root is of an earlier epoch.
                            let _ = written
                                .send(Err(format!("the expiry of {root} is not written yet")));
                        } else if self.table.must_wait(&entry, now) {
                            let _ = written.send(Err(format!(
                                "the direct pin of {root} has yet to move to the cluster"
                            )));
                        } else if let Some(entry) = self.table.admit(entry, now) {
                            ahead.insert(entry.cid().clone(), entry.leaves(now));
                            batch.push(Writing { entry, written, expiry_ms, _whole: whole });
                        } else {
                            let _ = written.send(Ok(()));
                        }
                    }
                    Turn::Look(look) => {
                        self.write_batch(std::mem::take(&mut batch), failure);
                        ahead.clear();
                        look(&self.table);
                    }
                }
            }
            self.write_batch(batch, failure);
        }
        self.write_retained();
        if self.records > 2 * self.table.len() + self.slack_records
            && let Err(reason) = self.rewrite()
        {
            tracing::warn!(%reason, "cannot rewrite the records of held roots");
        }
    }

    /// Returns whether none is left.
    fn write_retained(&mut self) -> bool {
        while let Some(roots) = self.unwritten_retained.rchunks(BATCH_ENTRIES).next() {
            let batch = Vec::from_iter(roots.iter().filter_map(|it| self.table.retained_entry(it)));
            if !batch.is_empty() && append(&mut self.wal, batch.iter()).is_err() {
                return false;
            }
            self.records += batch.len();
            self.unwritten_retained.truncate(self.unwritten_retained.len() - roots.len());
        }
        true
    }

    fn retries(&self) -> Vec<Turn> {
        let retry = |(cid, at_ms): (&Cid, &u64)| Turn::Write {
            entry: Entry::Expiry(cid.clone(), *at_ms),
            whole: None,
            written: oneshot::channel().0,
        };
        self.unwritten.iter().take(RETRIES_MAX).map(retry).collect()
    }

    fn write_batch(&mut self, batch: Vec<Writing>, failure: &OnceLock<String>) {
        if batch.is_empty() {
            return;
        }
        let result = append(&mut self.wal, batch.iter().map(|writing| &writing.entry));
        if let Some(cause) = self.wal.failure() {
            failure.get_or_init(|| cause.to_owned());
        }
        let result = result.map(drop).map_err(|error| error.to_string());
        for Writing { entry, written, expiry_ms, _whole } in batch {
            if result.is_ok() {
                self.records += 1;
                self.table.apply(entry);
            } else if let Some(at_ms) = expiry_ms {
                self.unwritten.insert(entry.cid().clone(), at_ms);
            }
            // The waiter may have restarted; it asks again.
            let _ = written.send(result.clone());
        }
    }

    /// Says what is held anew and lets everything before go.
    fn rewrite(&mut self) -> Result<(), WalError> {
        let entries: Vec<Entry> = self.table.entries().collect();
        let mut first = None;
        let mut rest = &entries[..];
        while !rest.is_empty() {
            let (batch, left) = rest.split_at(batch_len(rest.iter()));
            let segment = append(&mut self.wal, batch.iter())?;
            first = first.or(segment);
            rest = left;
        }
        let keep = first.unwrap_or_else(|| self.wal.tail_segment());
        self.wal.truncate_front(keep)?;
        self.records = self.table.len();
        Ok(())
    }
}

impl Waiting {
    /// What is done next, together; nobody is at work if that is nothing.
    fn next_turns(&mut self) -> Vec<Turn> {
        let entries = self.turns.iter().map(|turn| match turn {
            Turn::Write { entry, .. } => Some(entry),
            Turn::Look(_) => None,
        });
        let count = batch_len_of(entries);
        self.writing = count > 0;
        self.turns.drain(..count).collect()
    }
}

/// How many of some entries fit one batch; at least one of any.
fn batch_len<'a>(entries: impl Iterator<Item = &'a Entry>) -> usize {
    batch_len_of(entries.map(Some))
}

fn batch_len_of<'a>(entries: impl Iterator<Item = Option<&'a Entry>>) -> usize {
    let mut label_bytes = 0;
    let fits = |entry: &Option<&Entry>| {
        let has_room = label_bytes < BATCH_LABEL_BYTES;
        label_bytes += entry.map_or(0, Entry::label_bytes);
        has_room
    };
    entries.take(BATCH_ENTRIES).take_while(fits).count()
}

/// Appends one batch; the segment of its first record.
fn append<'a>(
    wal: &mut Wal,
    entries: impl Iterator<Item = &'a Entry>,
) -> Result<Option<u64>, WalError> {
    let payloads: Vec<(u8, Vec<u8>)> = entries.flat_map(Entry::records).collect();
    let parts: Vec<[&[u8]; 1]> = payloads.iter().map(|(_, payload)| [&payload[..]]).collect();
    let records: Vec<Record<'_>> = payloads
        .iter()
        .zip(&parts)
        .map(|((kind, _), parts)| Record { kind: *kind, parts })
        .collect();
    let locations = wal.append(&records)?;
    Ok(locations.first().map(|at| at.segment))
}

fn lock<T>(inner: &Mutex<T>) -> MutexGuard<'_, T> {
    // A record enters the set only after the log took it, so a panic can't leave it half changed.
    inner.lock().unwrap_or_else(PoisonError::into_inner)
}
