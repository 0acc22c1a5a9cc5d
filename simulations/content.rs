//! What users add: trees whose every byte follows from a number, so that nobody has to keep them.

use std::collections::BTreeMap;

use ipfs_kit_actors::api::{Attributes, ImportError, ImportSink, ImportSource};

use crate::rng::Rng;

/// Files that several trees share, so that collecting one tree must spare another's blocks.
const SHARED_FILES: u64 = 12;
/// A file of several blocks: the profile cuts at 1 MiB.
const LARGE_BYTES: u64 = 2_500_000;

/// The largest file of a small tree, so that several fit into the smallest pack of a remote.
const SMALL_BYTES_MAX: u64 = 2_000;

/// Bytes of the files of a tree of crumbs.
const CRUMB_BYTES: u64 = 40;
/// Most files of such a tree.
const CRUMBS_MAX: u64 = 10_000;
/// Where their bytes come from, far from those of all other files.
const CRUMBS_FIRST: u64 = 1 << 32;

/// A tree to add.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Content {
    seed: u64,
    number: u64,
    files: BTreeMap<String, FileOf>,
}

/// Where a file's bytes come from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FileOf {
    source: u64,
    len_bytes: u64,
}

impl Content {
    /// The run's tree of a number: one to six files, some of them shared with other trees.
    #[must_use]
    pub fn of(seed: u64, number: u64) -> Self {
        Self::draw(seed, number, size)
    }

    /// As [`Content::of`], with small files only.
    #[must_use]
    pub fn small(seed: u64, number: u64) -> Self {
        Self::draw(seed, number, |rng| rng.within(1..=SMALL_BYTES_MAX))
    }

    fn draw(seed: u64, number: u64, size: fn(&mut Rng) -> u64) -> Self {
        let mut rng = Rng::new(seed, &format!("content {number}"));
        let mut files = BTreeMap::new();
        // Its own file makes every tree another one.
        let own = FileOf { source: SHARED_FILES + number, len_bytes: size(&mut rng) };
        files.insert(format!("own-{number}.bin"), own);
        for _ in 0..rng.within(0..=5) {
            let source = rng.within(0..=SHARED_FILES - 1);
            let len_bytes = size(&mut Rng::new(seed, &format!("shared size {source}")));
            files.insert(format!("shared-{source}.bin"), FileOf { source, len_bytes });
        }
        Self { seed, number, files }
    }

    /// A tree of one file of its own.
    #[must_use]
    pub fn of_size(seed: u64, number: u64, len_bytes: u64) -> Self {
        let own = FileOf { source: SHARED_FILES + number, len_bytes };
        Self { seed, number, files: [(format!("own-{number}.bin"), own)].into() }
    }

    /// A tree of very many files of a few bytes, each of which is one block.
    #[must_use]
    pub fn of_crumbs(seed: u64, number: u64, count: u64) -> Self {
        let crumb = |at: u64| {
            let source = CRUMBS_FIRST + number * CRUMBS_MAX + at;
            (format!("crumb-{at}.bin"), FileOf { source, len_bytes: CRUMB_BYTES })
        };
        Self { seed, number, files: (0..count.min(CRUMBS_MAX)).map(crumb).collect() }
    }

    /// 5,000 files of 4 KiB in 550 directories.
    #[must_use]
    pub fn of_tree(seed: u64, number: u64) -> Self {
        let file = |at: u64| {
            let source = CRUMBS_FIRST + number * CRUMBS_MAX + at;
            (
                format!("{:02}/{}/{at:04}", at / 100, at / 10 % 10),
                FileOf { source, len_bytes: 4_096 },
            )
        };
        Self { seed, number, files: (0..5_000).map(file).collect() }
    }

    /// Its name.
    #[must_use]
    pub fn name(&self) -> String {
        format!("tree-{}", self.number)
    }

    /// Its files by name.
    pub fn files(&self) -> impl Iterator<Item = (&str, Vec<u8>)> {
        self.files.iter().map(|(name, file)| (name.as_str(), self.bytes(*file)))
    }

    /// What to hand to a node.
    #[must_use]
    pub fn source(&self) -> Box<dyn ImportSource> {
        Box::new(Source(self.clone()))
    }

    fn bytes(&self, file: FileOf) -> Vec<u8> {
        let mut bytes = vec![0; usize::try_from(file.len_bytes).unwrap_or_default()];
        Rng::new(self.seed, &format!("file {}", file.source)).fill(&mut bytes);
        bytes
    }
}

/// Mostly small, sometimes empty, seldom large.
fn size(rng: &mut Rng) -> u64 {
    match rng.within(0..=19) {
        0 => 0,
        1 => LARGE_BYTES,
        2..=6 => rng.within(1..=200),
        _ => rng.within(1..=40_000),
    }
}

struct Source(Content);

impl ImportSource for Source {
    fn drive(self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        let attributes = Attributes::default();
        sink.directory(&[], attributes)?;
        for (name, bytes) in self.0.files() {
            sink.file(name.as_bytes(), attributes, &mut bytes.as_slice())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
