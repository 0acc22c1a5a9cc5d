//! An ordered multimap from 40-bit fingerprints to record numbers, at about 9 bytes an entry.

/// Each takes one value of a fingerprint's first 8 bits, and is resized alone.
const SHARDS: usize = 256;
/// The mean length of a shard's buckets at which they are split.
const BUCKET_LEN_MAX: usize = 256;

/// Buckets of sorted entries: the last 32 bits of the fingerprint, then the record.
#[derive(Debug, Clone, Default)]
struct Shard {
    buckets: Vec<Vec<u64>>,
    len: usize,
}

#[derive(Debug)]
pub(super) struct Table(Vec<Shard>);

/// Entries in any order. Sorting them once is several times faster than inserting each.
pub(in crate::blocks) struct Unsorted(Vec<Vec<u64>>);

fn split(fingerprint: u64, record: u32) -> (usize, u64) {
    ((fingerprint >> 32) as usize, fingerprint << 32 | u64::from(record))
}

impl Shard {
    fn of(mut sorted: &[u64]) -> Self {
        let len = sorted.len();
        let count = len.div_ceil(BUCKET_LEN_MAX / 2);
        let bucket = |at| {
            let end = sorted.partition_point(|it| ((it >> 32) * count as u64) >> 32 <= at as u64);
            sorted.split_off(..end).unwrap_or_default().to_vec()
        };
        Self { buckets: (0..count).map(bucket).collect(), len }
    }

    /// The bucket of an entry, and its place there. Fingerprints are uniform, so interpolation saves most cache misses.
    fn seek(&self, entry: u64) -> (usize, usize) {
        let scaled = (entry >> 32) * self.buckets.len() as u64;
        let number = (scaled >> 32) as usize;
        let Some(bucket) = self.buckets.get(number) else { return (0, 0) };
        let mut at = ((u64::from(scaled as u32) * bucket.len() as u64) >> 32) as usize;
        while at > 0 && bucket[at - 1] >= entry {
            at -= 1;
        }
        while at < bucket.len() && bucket[at] < entry {
            at += 1;
        }
        (number, at)
    }
}

impl Default for Table {
    fn default() -> Self {
        Self(vec![Shard::default(); SHARDS])
    }
}

impl Table {
    pub(super) fn get(&self, fingerprint: u64) -> impl Iterator<Item = u32> {
        let (shard, first) = split(fingerprint, 0);
        let (bucket, at) = self.0[shard].seek(first);
        let rest = self.0[shard].buckets.get(bucket).map_or(&[][..], |bucket| &bucket[at..]);
        rest.iter().take_while(move |it| *it >> 32 == first >> 32).map(|entry| *entry as u32)
    }

    /// The lowest fingerprint that is not below `from`.
    pub(super) fn next(&self, from: u64) -> Option<u64> {
        let (start, first) = split(from, 0);
        self.0.iter().enumerate().skip(start).find_map(|(number, shard)| {
            let (bucket, at) = if number == start { shard.seek(first) } else { (0, 0) };
            let entry = shard.buckets[bucket..].iter().flatten().nth(at)?;
            Some((number as u64) << 32 | entry >> 32)
        })
    }

    pub(super) fn insert(&mut self, fingerprint: u64, record: u32) {
        let (shard, entry) = split(fingerprint, record);
        let shard = &mut self.0[shard];
        if shard.buckets.is_empty() {
            shard.buckets.push(Vec::new());
        } else if shard.len >= shard.buckets.len() * BUCKET_LEN_MAX {
            *shard = Shard::of(&shard.buckets.concat());
        }
        let (bucket, at) = shard.seek(entry);
        let bucket = &mut shard.buckets[bucket];
        if bucket.len() == bucket.capacity() {
            bucket.reserve_exact(bucket.len() / 8 + 4);
        }
        bucket.insert(at, entry);
        shard.len += 1;
    }

    pub(super) fn remove(&mut self, fingerprint: u64, record: u32) {
        let (shard, entry) = split(fingerprint, record);
        let shard = &mut self.0[shard];
        let (bucket, at) = shard.seek(entry);
        if let Some(bucket) = shard.buckets.get_mut(bucket).filter(|it| it.get(at) == Some(&entry))
        {
            bucket.remove(at);
            if bucket.capacity() > bucket.len() * 3 / 2 + 8 {
                *bucket = bucket.clone();
            }
            shard.len -= 1;
        }
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(u32) -> bool) {
        for shard in &mut self.0 {
            shard
                .buckets
                .iter_mut()
                .for_each(|bucket| bucket.retain(|entry| is_kept(*entry as u32)));
            shard.len = shard.buckets.iter().map(Vec::len).sum();
        }
    }

    #[cfg(test)]
    pub(super) fn heap_bytes(&self) -> usize {
        let buckets = self.0.iter().flat_map(|shard| &shard.buckets);
        buckets.map(|bucket| size_of_val(bucket) + 8 * bucket.capacity()).sum()
    }
}

impl Unsorted {
    /// Growing would leave as much freed memory with the allocator as the table takes.
    pub(in crate::blocks) fn with_capacity(entries: usize) -> Self {
        Self((0..SHARDS).map(|_| Vec::with_capacity(entries / SHARDS * 17 / 16)).collect())
    }

    pub(super) fn push(&mut self, fingerprint: u64, record: u32) {
        let (shard, entry) = split(fingerprint, record);
        self.0[shard].push(entry);
    }

    /// The table, and the fingerprints that it has more than once.
    pub(super) fn sort(self) -> (Table, Vec<u64>) {
        let mut repeated = Vec::new();
        let shard = |(number, mut entries): (u64, Vec<u64>)| {
            entries.sort_unstable();
            let runs = entries.chunk_by(|one, next| one >> 32 == next >> 32);
            repeated.extend(runs.filter_map(|run| Some(number << 32 | run.get(1)? >> 32)));
            Shard::of(&entries)
        };
        (Table((0..).zip(self.0).map(shard).collect()), repeated)
    }
}
