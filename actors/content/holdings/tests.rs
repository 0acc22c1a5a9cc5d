//! The records of held roots, broken at every point where a disk can break them.

use ipfs_kit_content::hash::matches;
use ipfs_kit_store::blocks::{BlockStore, BlockStoreOptions};
use ipfs_kit_store::disk::SimDisk;
use ipfs_kit_store::trials::{Flippable, Subject, Trials, Trouble, assert_place_named};

use super::*;
use crate::content::guard::Guards;

const TRIALS: Trials = Trials { steps: 14, seeds: 3 };
const TIGHT: Bounds = Bounds { segment_bytes: 16 * 1024, slack_records: 4 };

/// Does every job at once.
pub(crate) struct Inline;

impl Executor for Inline {
    fn run(&self, _: WorkLane, job: Box<dyn FnOnce() + Send>) {
        job();
    }
}

/// These tests look at the records alone; what is below the roots is nobody's business here.
pub(crate) fn whole(root: &Cid) -> Whole {
    let disk = Arc::new(SimDisk::new(1));
    let blocks =
        BlockStore::open(disk, "blocks", BlockStoreOptions::new([7; 16], matches)).unwrap().0;
    Guards::new(blocks).guard(root.to_cid()).whole()
}

type Assigned = BTreeMap<Cid, u64>;

#[derive(Clone, Default)]
struct Roots {
    steps: u64,
    held: Assigned,
    /// What is held if the record in flight was written.
    doubt: Option<Assigned>,
    before: Assigned,
}

pub(crate) fn cid(n: u64) -> Cid {
    let mut bytes = vec![1, 0x55, 0x12, 32];
    bytes.extend([n as u8; 32]);
    Cid::from_bytes(&bytes).unwrap()
}

/// With [`Inline`] every answer is there at once.
pub(crate) fn now<T>(answer: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    runtime.block_on(answer)
}

fn table(open: &Holdings) -> Assigned {
    now(open.assigned()).unwrap().into_iter().map(|held| (held.cid, held.granted)).collect()
}

impl Subject for Roots {
    type Open = Holdings;

    fn open(&mut self, disk: &SimDisk) -> Result<Holdings, Trouble> {
        Holdings::open_within(TIGHT, Arc::new(disk.clone()), Arc::new(Inline), [7; 16])
            .map_err(|error| Trouble::of(&error))
    }

    fn step(&mut self, open: &mut Holdings) -> Result<(), Trouble> {
        self.steps += 1;
        let usable = open.failure().is_none();
        let root = cid(self.steps % 7);
        let mut next = self.held.clone();
        let done = if self.steps.is_multiple_of(3) {
            next.remove(&root);
            now(open.release(&root))
        } else {
            next.insert(root.clone(), Held::ENDED + self.steps);
            now(open.hold(Held::ENDED + self.steps, whole(&root)))
        };
        match &done {
            Ok(()) => self.before = std::mem::replace(&mut self.held, next),
            Err(_) if usable => self.doubt = Some(next),
            Err(_) => {}
        }
        done.map_err(Trouble::of_text)
    }

    fn settle(&mut self, open: &Holdings) {
        let found = table(open);
        let doubted = self.doubt.take().is_some_and(|doubt| doubt == found);
        assert!(found == self.held || doubted, "{found:?}, not {:?}", self.held);
        self.held = found;
    }

    fn read(&self, open: &Holdings) {
        assert_eq!(table(open), self.held);
        assert_eq!(open.roots(), self.held.keys().cloned().collect::<Vec<_>>());
    }

    fn failure(&self, open: &Holdings) -> Option<String> {
        open.failure().map(str::to_owned)
    }
}

impl Flippable for Roots {
    fn settle_flipped(&mut self, opened: Result<Holdings, Trouble>, path: &str, offset: u64) {
        match opened {
            Ok(open) => {
                let found = table(&open);
                assert!(found == self.held || found == self.before, "{path} {offset}: {found:?}");
            }
            Err(trouble) => assert_place_named(&trouble, path, offset),
        }
    }
}

#[test]
fn a_crash_at_any_point_loses_nothing_acknowledged() {
    TRIALS.crash_everywhere(Roots::default);
}

#[test]
fn what_a_new_process_shows_outlives_a_power_cut() {
    TRIALS.kill_everywhere(Roots::default);
}

#[test]
fn a_failed_sync_closes_the_records_and_a_restart_is_honest() {
    TRIALS.fail_every_sync(Roots::default);
}

#[test]
fn a_full_disk_refuses_and_passes() {
    TRIALS.fill_everywhere(Roots::default);
}

#[test]
fn a_flipped_bit_is_named_or_takes_the_last_record_only() {
    // Around the points where the records are written anew and their front is deleted.
    for steps in 17..30 {
        let trials = Trials { steps, ..TRIALS };
        trials.flip_bits(Roots::default, |_, offset, byte| {
            offset % 4096 < 130 && byte != 0 && offset % 3 == 0
        });
    }
}

/// Keeps its jobs until they are asked for.
#[derive(Default)]
struct Later(Mutex<Vec<Box<dyn FnOnce() + Send>>>);

impl Later {
    fn run_all(&self) {
        for job in std::mem::take(&mut *lock(&self.0)) {
            job();
        }
    }
}

impl Executor for Later {
    fn run(&self, _: WorkLane, job: Box<dyn FnOnce() + Send>) {
        lock(&self.0).push(job);
    }
}

fn waiting() -> (Arc<Later>, Holdings) {
    let later = Arc::new(Later::default());
    let disk = Arc::new(SimDisk::new(1));
    let open = Holdings::open_within(TIGHT, disk, Arc::clone(&later) as _, [7; 16]).unwrap();
    (later, open)
}

/// A shell that is revived asks what is held while records of its former life wait for the disk.
#[test]
fn whoever_asks_hears_of_everything_that_was_said_before() {
    let (later, open) = waiting();
    let first = open.hold(5, whole(&cid(1)));
    let _nobody_waits = open.hold(5, whole(&cid(2)));
    drop(open.release(&cid(1)));
    let held = open.assigned();
    let _said_later = open.hold(5, whole(&cid(3)));
    later.run_all();
    assert_eq!(now(first), Ok(()));
    assert_eq!(now(held), Ok(vec![Held { cid: cid(2), granted: 5 }]));
    assert_eq!(open.roots(), [cid(2), cid(3)]);
}

#[test]
fn only_what_is_held_can_be_renewed() {
    let (later, open) = waiting();
    let renewed = |granted| open.renew(Held { cid: cid(1), granted });
    let never_held = renewed(1);
    let held = open.hold(2, whole(&cid(1)));
    let right_after = renewed(3);
    let released = open.release(&cid(1));
    let too_late = renewed(4);
    later.run_all();
    assert!(now(never_held).is_err());
    assert_eq!([now(held), now(right_after), now(released)], [Ok(()), Ok(()), Ok(())]);
    assert!(now(too_late).is_err());
    assert_eq!(open.roots(), []);
}

/// Between the proof and the record nothing may find the root unguarded.
#[test]
fn a_root_is_guarded_until_its_record_is_in_the_set() {
    let disk = Arc::new(SimDisk::new(1));
    let blocks =
        BlockStore::open(disk, "blocks", BlockStoreOptions::new([7; 16], matches)).unwrap().0;
    let guards = Guards::new(blocks);
    let root = cid(1).to_cid();
    let (later, open) = waiting();
    drop(open.hold(5, guards.guard(root).whole()));
    assert_eq!(guards.roots(), [root]);
    later.run_all();
    assert_eq!((guards.roots(), open.roots()), (vec![], vec![cid(1)]));
}

fn label(name: &str, size: usize) -> Label {
    let metadata = [("k".to_owned(), "v".repeat(size))].into();
    Label { name: name.into(), metadata, created_ms: 7 }
}

fn own(open: &Holdings) -> Vec<(Cid, Label)> {
    now(open.own(None, String::new(), usize::MAX)).unwrap()
}

#[test]
fn own_pins_keep_their_labels_and_are_apart_from_assignments() {
    let disk = Arc::new(SimDisk::new(1));
    let open = || Holdings::open_within(TIGHT, disk.clone(), Arc::new(Inline), [7; 16]).unwrap();
    let holdings = open();
    for n in 0..5 {
        now(holdings.hold_own(label(&n.to_string(), 1000), whole(&cid(n)))).unwrap();
    }
    now(holdings.hold_own(Label::default(), whole(&cid(5)))).unwrap();
    now(holdings.hold(9, whole(&cid(6)))).unwrap();
    // The cluster has assigned one of them since: it is not this user's to end any more.
    now(holdings.hold(10, whole(&cid(1)))).unwrap();
    now(holdings.disown(&cid(1))).unwrap();
    now(holdings.disown(&cid(2))).unwrap();
    now(holdings.disown(&cid(99))).unwrap();
    let mut wanted: Vec<(Cid, Label)> =
        [0, 3, 4].map(|n| (cid(n), label(&n.to_string(), 1000))).into();
    wanted.push((cid(5), Label::default()));
    let assigned = [(cid(1), 10), (cid(6), 9)].into();
    drop(holdings);
    // Long enough for the records to be written anew.
    for round in 0..20 {
        let holdings = open();
        assert_eq!(
            (own(&holdings), table(&holdings)),
            (wanted.clone(), Assigned::clone(&assigned))
        );
        assert_eq!(now(holdings.own(Some(cid(0)), "3".into(), 9)).unwrap(), [wanted[1].clone()]);
        now(holdings.hold(round + 5, whole(&cid(50)))).unwrap();
        now(holdings.release(&cid(50))).unwrap();
    }
}

/// What a program without labels has written.
#[test]
fn own_pins_of_before_are_kept_without_a_label() {
    let disk = Arc::new(SimDisk::new(1));
    let options = WalOptions { identity: [7; 16], segment_bytes: 16 * 1024, max_batch_bytes: 4096 };
    let (mut wal, _) =
        Wal::open(disk.clone(), DIR, options, &mut |_| Ok::<(), WalError>(())).unwrap();
    let (kept, ended) = (cid(1), cid(2));
    let zero = [0; 8];
    let parts = [&zero[..], kept.as_bytes()];
    let other = [&zero[..], ended.as_bytes()];
    wal.append(&[
        Record { kind: 1, parts: &parts },
        Record { kind: 1, parts: &other },
        Record { kind: 2, parts: &other },
    ])
    .unwrap();
    drop(wal);
    let holdings = Holdings::open_within(TIGHT, disk, Arc::new(Inline), [7; 16]).unwrap();
    assert_eq!(own(&holdings), [(kept, Label::default())]);
    assert_eq!(table(&holdings), Assigned::new());
}

#[test]
fn very_many_long_labels_are_written_and_written_anew() {
    let disk = Arc::new(SimDisk::new(1));
    let later = Arc::new(Later::default());
    let executor = Arc::clone(&later) as _;
    let holdings = Holdings::open_within(TIGHT, disk.clone(), executor, [7; 16]).unwrap();
    // Together more than a batch may have.
    for _ in 0..2 {
        for n in 0..100 {
            drop(holdings.hold_own(label("a", 60_000), whole(&cid(n))));
        }
        later.run_all();
    }
    assert_eq!(holdings.failure(), None);
    drop(holdings);
    let holdings = Holdings::open_within(TIGHT, disk, Arc::new(Inline), [7; 16]).unwrap();
    assert_eq!(own(&holdings).len(), 100);
}

#[test]
fn a_direct_or_temporary_assignment_leaves_a_pin_that_is_not_offered_yet() {
    let disk = Arc::new(SimDisk::new(1));
    let open = || Holdings::open_within(TIGHT, disk.clone(), Arc::new(Inline), [7; 16]).unwrap();
    let (mine, former, holdings) = (cid(1), cid(2), open());
    now(holdings.hold_own(label("a", 1), whole(&mine))).unwrap();
    now(holdings.hold(Held::FORMER, whole(&former))).unwrap();
    now(holdings.hold(8, whole(&mine))).unwrap();
    now(holdings.release(&mine)).unwrap();
    assert!(!table(&holdings).contains_key(&mine));
    for root in [&mine, &former] {
        now(holdings.hold_direct(Held { cid: root.clone(), granted: 9 }, None)).unwrap();
    }
    assert_eq!(own(&holdings).len(), 2);
    assert_eq!(holdings.scopes(), [(mine.clone(), false), (former.clone(), false)]);

    now(holdings.disown(&mine)).unwrap();
    drop(holdings);
    let holdings = open();
    assert_eq!(table(&holdings), Assigned::from([(mine.clone(), 9)]));
    assert_eq!(holdings.scopes(), [(mine, true), (former, false)]);
}

#[test]
fn no_assignment_replaces_a_direct_pin_that_is_still_to_be_offered() {
    let open = Holdings::open(Arc::new(SimDisk::new(1)), Arc::new(Inline), [7; 16]).unwrap();
    let (root, metadata) = (cid(1), ipfs_kit_core::pin::direct::marked(BTreeMap::new(), true));
    let label = Label { metadata, ..Label::default() };
    now(open.hold_own(label.clone(), whole(&root))).unwrap();
    now(open.hold_direct(Held { cid: root.clone(), granted: 5 }, None)).unwrap();
    assert!(now(open.hold(6, whole(&root))).is_err());
    assert_eq!(now(open.label(&root)).unwrap(), Some(label));
    now(open.disown(&root)).unwrap();
    now(open.hold(6, whole(&root))).unwrap();
    assert_eq!(open.scopes(), [(root, false)]);
}

#[test]
fn expiries_that_a_full_disk_refused_are_written_later() {
    let disk = Arc::new(SimDisk::new(1));
    let open = || Holdings::open_within(TIGHT, disk.clone(), Arc::new(Inline), [7; 16]).unwrap();
    let (extended, former, holdings) = (cid(1), cid(2), open());
    now(holdings.hold(8, whole(&extended))).unwrap();
    now(holdings.hold(Held::FORMER, whole(&former))).unwrap();
    disk.set_capacity(0);
    let refused_ms = (1..10_000)
        .find(|at_ms| now(holdings.set_expiry(&extended, *at_ms, None)).is_err())
        .unwrap();
    assert!(now(holdings.set_expiry(&former, 5, None)).is_err());
    disk.set_capacity(u64::MAX);
    holdings.retry_refused();
    drop(holdings);
    let holdings = open();
    assert_eq!(now(holdings.expiries(..)).unwrap(), [(extended, refused_ms)].into());
    assert!(now(holdings.label(&former)).unwrap().is_some());
}

#[test]
fn a_root_of_an_earlier_epoch_is_offered_if_it_may_now_end_sooner() {
    let holdings = Holdings::open(Arc::new(SimDisk::new(1)), Arc::new(Inline), [7; 16]).unwrap();
    let files = FilesRoot { user: None, is_current: true }.to_expiry();
    let cases = [(9, files, true), (files, 9, true), (0, files, false), (files, files, false)];
    for (root, (recorded_ms, restored_ms, is_offered)) in (1..).map(cid).zip(cases) {
        now(holdings.set_expiry(&root, recorded_ms, Some(whole(&root)))).unwrap();
        now(holdings.hold(Held::FORMER, whole(&root))).unwrap();
        now(holdings.set_expiry(&root, restored_ms, None)).unwrap();
        assert_eq!(now(holdings.label(&root)).unwrap().is_some(), is_offered, "{recorded_ms}");
    }
}

#[test]
fn a_retained_replica_is_remembered_until_it_is_complete_or_discarded() {
    let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
    let open = || Holdings::open(Arc::clone(&disk), Arc::new(Inline), [7; 16]).unwrap();
    let holdings = open();
    for root in [1, 2, 3].map(cid) {
        now(holdings.hold(5, whole(&root))).unwrap();
        now(holdings.retain(&root)).unwrap();
        now(holdings.release(&root)).unwrap();
    }
    now(holdings.hold(6, whole(&cid(1)))).unwrap();
    for (n, granted) in [(1, 5), (2, 5), (3, 4)] {
        now(holdings.discard_retained(Held { cid: cid(n), granted })).unwrap();
    }
    lock(&open().inner).rewrite().unwrap();
    assert_eq!(lock(&open().inner).table.entries().count(), 2, "what a rewrite keeps");
    assert_eq!(open().retained(), [(Held { cid: cid(3), granted: 5 }, false)]);
    assert_eq!(table(&open()), [(cid(1), 6)].into());
    Holdings::leave_history(Arc::clone(&disk), [7; 16], None).unwrap();
    assert!(open().retained().is_empty() && now(open().label(&cid(3))).unwrap().is_some());
}

#[test]
fn a_direct_replica_is_retained_too_and_recovered_as_direct() {
    let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
    let open = || Holdings::open(Arc::clone(&disk), Arc::new(Inline), [7; 16]).unwrap();
    let held = Held { cid: cid(1), granted: 5 };
    now(open().hold_direct(held.clone(), Some(whole(&cid(1))))).unwrap();
    now(open().retain(&cid(1))).unwrap();
    assert_eq!(open().retained(), [(held, true)]);
    Holdings::leave_history(Arc::clone(&disk), [7; 16], None).unwrap();
    assert_eq!(open().scopes(), [(cid(1), true)]);
}

#[test]
fn unheld_assignments_are_retained_at_once_and_written_when_the_disk_has_room() {
    let disk = Arc::new(SimDisk::new(1));
    let open = || Holdings::open(disk.clone(), Arc::new(Inline), [7; 16]).unwrap();
    let (holdings, assigned) = (open(), [1, 2].map(|n| (Held { cid: cid(n), granted: 5 }, false)));
    now(holdings.hold(5, whole(&cid(1)))).unwrap();
    disk.fill_after(0, ipfs_kit_store::disk::Full::Everything);
    let saved = SavedAssignments { index: u64::MAX, roots: assigned.to_vec() };
    assert!(!holdings.retain_unheld(Some(saved), |_| true));
    assert_eq!(holdings.retained(), assigned[1..]);
    disk.make_room();
    holdings.retry_refused();
    assert_eq!(open().retained(), assigned[1..]);
    assert_eq!(table(&open()), [(cid(1), 5)].into());
}

#[test]
fn an_upgrade_keeps_released_replicas_that_are_newer_than_the_saved_view() {
    for rejoins in [false, true] {
        let disk: Arc<dyn Disk> = Arc::new(SimDisk::new(1));
        let open = || Holdings::open(Arc::clone(&disk), Arc::new(Inline), [7; 16]).unwrap();
        for granted in [10, 11, 12] {
            now(open().hold(granted, whole(&cid(granted)))).unwrap();
            now(open().release(&cid(granted))).unwrap();
        }
        let roots = vec![(Held { cid: cid(9), granted: 9 }, false)];
        let saved = Some(SavedAssignments { index: 10, roots });
        let kept = if rejoins {
            Holdings::leave_history(Arc::clone(&disk), [7; 16], saved).unwrap();
            let holdings = open();
            holdings.retain_unheld(None, |it| *it != cid(12));
            holdings.roots()
        } else {
            assert!(open().retain_unheld(saved, |it| *it != cid(12)));
            open().retained().into_iter().map(|(held, _)| held.cid).collect()
        };
        assert_eq!(kept, [cid(9), cid(11)]);
    }
}
