//! Rounds over stores of any size: everything once, in time, never faster than it must.

use proptest::prelude::*;

use super::*;

const DAY_MS: u64 = 86_400_000;

/// A store whose segments are full of blocks of one size.
struct Store {
    segments: Vec<Segment>,
    /// When, from where, how much.
    read: Vec<(u64, Place, u64)>,
}

impl Store {
    fn new(lengths: &[u64]) -> Self {
        let segment = |(at, bytes): (usize, &u64)| Segment { number: at as u32 + 1, bytes: *bytes };
        Self { segments: lengths.iter().enumerate().map(segment).collect(), read: Vec::new() }
    }

    fn check(&mut self, now_ms: u64, from: Place) -> Input {
        let at = self.segments.iter().position(|segment| segment.number == from.segment).unwrap();
        let end = self.segments[at].bytes;
        let bytes = PIECE_BYTES.min(end - from.offset);
        self.read.push((now_ms, from, bytes));
        let next = if from.offset + bytes < end {
            Some(Place { offset: from.offset + bytes, ..from })
        } else {
            self.segments.get(at + 1).map(|next| Place { segment: next.number, offset: 0 })
        };
        Input::Checked { next, found: Findings { blocks: 1, bytes, damaged: 0 } }
    }

    /// Runs until then; how often it was woken, and what was saved last.
    fn run(&mut self, scrub: &mut Scrub, mut now_ms: u64, until_ms: u64) -> (u64, Progress) {
        let (mut woken, mut saved) = (0, scrub.progress());
        while now_ms < until_ms {
            woken += 1;
            let mut waiting = vec![Input::Look(self.segments.clone())];
            let mut wake = None;
            while let Some(input) = waiting.pop() {
                let mut effects = Vec::new();
                scrub.step(now_ms, input, &mut effects);
                for effect in effects {
                    match effect {
                        Effect::Check(from) => waiting.push(self.check(now_ms, from)),
                        Effect::Save => saved = scrub.progress(),
                        Effect::WakeAt(at_ms) => wake = Some(at_ms),
                    }
                }
            }
            let at_ms = wake.expect("somebody has to wake it");
            assert!(at_ms > now_ms);
            now_ms = at_ms;
        }
        (woken, saved)
    }
}

proptest! {
    #[test]
    fn everything_is_read_once_a_round_in_time_and_evenly(
        lengths in proptest::collection::vec(1..400_u64 << 20, 1..12),
        began_ms in DAY_MS..100 * DAY_MS,
    ) {
        let mut store = Store::new(&lengths);
        let mut scrub = Scrub::new(DAY_MS, Progress::default());
        let (woken, _) = store.run(&mut scrub, began_ms, began_ms + DAY_MS);
        let total: u64 = lengths.iter().sum();
        let pieces: u64 = lengths.iter().map(|bytes| bytes.div_ceil(PIECE_BYTES)).sum();
        prop_assert_eq!(scrub.progress().finished.map(|done| done.found.bytes), Some(total));
        prop_assert_eq!(store.read.len() as u64, pieces);
        prop_assert!(store.read.is_sorted_by(|a, b| a.1 < b.1));
        prop_assert!(woken <= 3 * pieces + 30, "{woken} for {pieces} pieces");
        let mut before = 0;
        for (now_ms, _, bytes) in &store.read {
            let due = (u128::from(total) * u128::from(now_ms + 1 - began_ms) / u128::from(DAY_MS)) as u64;
            prop_assert!(before <= due, "{before} bytes where {due} are due");
            before += bytes;
        }
    }
}

#[test]
fn a_restart_goes_on_where_it_was() {
    let mut store = Store::new(&[1 << 30; 4]);
    let mut progress = Progress::default();
    let mut now_ms = DAY_MS;
    while progress.finished.is_none() {
        // Every hour the process is killed, and remembers what was saved.
        let mut scrub = Scrub::new(DAY_MS, progress);
        progress = store.run(&mut scrub, now_ms, now_ms + 3_600_000).1;
        now_ms += 3_600_000;
    }
    assert!(now_ms <= 2 * DAY_MS + 3_600_000, "{now_ms}");
    let again = store.read.len() as u64 - (4 << 30) / PIECE_BYTES;
    assert!(again < 24 * 10, "{again} pieces were read again");
}

#[test]
fn what_is_behind_is_made_up_for_within_bounds() {
    let mut store = Store::new(&[1 << 30; 64]);
    let mut scrub = Scrub::new(1_000, Progress::default());
    store.run(&mut scrub, DAY_MS, DAY_MS + 60_000);
    assert!(store.read.len() as u64 <= 60_000 / PAUSE_MS + 1, "{}", store.read.len());
    assert!(store.read.len() as u64 >= 60_000 / PAUSE_MS / 2, "it does not stand still");
}

#[test]
fn a_clock_that_is_put_back_and_an_empty_store_stop_nothing() {
    let mut store = Store::new(&[]);
    let mut scrub = Scrub::new(DAY_MS, Progress::default());
    store.run(&mut scrub, 50 * DAY_MS, 51 * DAY_MS);
    assert_eq!((store.read.len(), scrub.progress()), (0, Progress::default()));
    store.segments = vec![Segment { number: 3, bytes: 64 << 20 }];
    store.run(&mut scrub, 51 * DAY_MS, 51 * DAY_MS + DAY_MS / 2);
    let before = store.read.len();
    store.run(&mut scrub, DAY_MS, 2 * DAY_MS);
    assert!(before < 16 && store.read.len() == 16, "{before}, {}", store.read.len());
}

#[test]
fn switched_off_it_asks_for_nothing() {
    let mut effects = Vec::new();
    let segments = vec![Segment { number: 1, bytes: 1 }];
    Scrub::new(0, Progress::default()).step(5, Input::Look(segments), &mut effects);
    assert_eq!(effects, []);
}

#[test]
fn fifty_terabytes_keep_their_interval_or_are_reported_late() {
    const MONTH_MS: u64 = 30 * 86_400_000;
    let segment = Segment { number: 1, bytes: 50_000_000_000_000 };
    // Returns the share that is done after a fifth of the interval.
    let run = |disk_bytes_ms: u64| {
        let (mut scrub, mut now_ms, mut effects) =
            (Scrub::new(MONTH_MS, Progress::default()), 0, vec![Effect::WakeAt(0)]);
        while now_ms < MONTH_MS / 5 {
            let input = match std::mem::take(&mut effects).pop().unwrap() {
                Effect::Check(from) => {
                    now_ms += scrub.piece_bytes() / disk_bytes_ms;
                    let next = Some(Place { offset: from.offset + scrub.piece_bytes(), ..from });
                    Input::Checked { next, found: Findings::default() }
                }
                Effect::WakeAt(at_ms) => {
                    now_ms = at_ms;
                    Input::Look(vec![segment])
                }
                Effect::Save => unreachable!(),
            };
            scrub.step(now_ms, input, &mut effects);
        }
        (scrub.progress().round.unwrap().percent(&[segment]), scrub.progress().late_ms.is_some())
    };
    assert_eq!([run(100_000), run(5_000)], [(20, false), (4, true)]);
}
