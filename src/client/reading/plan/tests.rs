//! Which ranges are fetched for each pattern of reads.

use proptest::prelude::*;

use super::*;

const MIB: u64 = 1 << 20;
const BUDGET: u64 = 128 * MIB;

/// Each extent stands for its own range.
struct Reader {
    plan: Plan<Range<u64>>,
    fetched: Vec<Range<u64>>,
}

impl Reader {
    fn new(budget_bytes: u64) -> Self {
        Self { plan: Plan::new(budget_bytes), fetched: Vec::new() }
    }

    fn read(&mut self, id: u64, size: u64, mut wanted: Range<u64>) {
        let first = wanted.start;
        while !wanted.is_empty() {
            let found = self.plan.read(id, size, first, wanted.clone(), |range| {
                assert!(!range.is_empty() && range.end <= size, "{range:?} of {size}");
                assert!(range.end - range.start <= EXTENT_MAX);
                self.fetched.push(range.clone());
                range
            });
            assert!(found.fetch.contains(&wanted.start) && found.start == found.fetch.start);
            assert!(self.plan.used_bytes <= self.plan.budget_bytes);
            wanted.start = found.fetch.end;
        }
    }

    /// Reads 4 KiB at offsets that are the same in every run, from each of the files in turn.
    fn read_at_random(&mut self, files: u64, size: u64, count: u64) {
        for number in 0..count {
            let hash = blake3::hash(&number.to_le_bytes()).as_bytes()[..8].try_into().unwrap();
            let offset = u64::from_le_bytes(hash) % (size - 4096);
            self.read(number % files, size, offset..offset + 4096);
        }
    }

    fn fetched_bytes(&self) -> u64 {
        self.fetched.iter().map(|it| it.end - it.start).sum()
    }
}

#[test]
fn a_sequential_read_fetches_each_byte_once_and_ahead_of_the_reader() {
    for step in [4096, 128 << 10, MIB, 64 * MIB] {
        let (mut reader, size) = (Reader::new(BUDGET), 256 * MIB);
        for offset in (0..size).step_by(step as usize) {
            reader.read(1, size, offset..offset + step);
            assert!(reader.plan.used_bytes <= WINDOW_MAX + 3 * EXTENT_MAX);
        }
        assert_eq!(reader.fetched_bytes(), size);
        assert!(reader.fetched.len() <= 70, "{} requests", reader.fetched.len());
        assert!(reader.plan.files[&1].misses <= 3);
    }
}

#[test]
fn a_few_reads_fetch_only_what_they_touch() {
    let (mut reader, size) = (Reader::new(BUDGET), 64 * MIB);
    let wanted = [size - 8..size, 0..4, 20 * MIB..30 * MIB];
    wanted.into_iter().for_each(|it| reader.read(1, size, it));
    assert_eq!(reader.fetched_bytes(), 2 * UNIT + 10 * MIB);
}

#[test]
fn a_file_that_is_read_at_random_is_kept_if_it_fits() {
    let mut reader = Reader::new(BUDGET);
    reader.read_at_random(1, 64 * MIB, 2000);
    assert!(reader.fetched.len() < 60, "{} requests", reader.fetched.len());
    assert!(reader.fetched_bytes() <= 65 * MIB);

    for (files, size) in [(1, 1024 * MIB), (10, 64 * MIB)] {
        let mut reader = Reader::new(BUDGET);
        reader.read_at_random(files, size, 20_000);
        let per_read = reader.fetched_bytes() / 20_000;
        assert!(per_read <= 3 * UNIT, "{per_read} bytes for each read of {files} files");
    }
}

#[test]
fn many_sequential_readers_share_the_budget() {
    let size = 128 * MIB;
    // As many files, and as many places in one file.
    for (files, places) in [(40, 1), (1, 40)] {
        let mut reader = Reader::new(BUDGET);
        for offset in (0..size).step_by(128 << 10) {
            for stream in 0..40 {
                let start = stream % places * size + offset;
                reader.read(stream % files, places * size, start..start + (128 << 10));
            }
        }
        let percent = 100 * reader.fetched_bytes() / (40 * size);
        assert!(percent <= 120, "{percent} % of {files} files were fetched");
    }
}

proptest! {
    #[test]
    fn any_reads_are_served_and_nothing_stays_behind(
        sizes in prop::array::uniform3(prop_oneof![1..40 * MIB, Just(u64::MAX)]),
        steps in prop::collection::vec((0..3usize, 0..8u8, any::<u64>(), 1..6 * MIB), 1..100),
    ) {
        let (mut reader, mut next) = (Reader::new(24 * MIB), [0; 3]);
        for (file, action, offset, len) in steps {
            let (id, size) = (file as u64, sizes[file]);
            match action {
                0 => reader.plan.back_off(id, next[file]),
                1 => reader.plan.prefetch(id, size, |range| range),
                2 | 3 => next[file] = offset % size,
                4 => next[file] = size - 1 - offset % size.min(MIB),
                _ => {}
            }
            let end = next[file].saturating_add(len >> (offset % 16)).min(size);
            reader.read(id, size, next[file]..end);
            next[file] = end % size;
        }
        (0..3).for_each(|id| reader.plan.forget(id));
        let plan = reader.plan;
        prop_assert_eq!((plan.used_bytes, plan.files.len(), plan.by_use.len()), (0, 0, 0));
    }
}
