//! Manifests: which segments make up a shard, or a published catalogue. Either is a folder of plain files.

use bytes::Bytes;
use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::limits;
use serde::{Deserialize, Serialize};

use crate::error::{Error, damaged};
use crate::record::FORMAT;
use crate::resident::Resident;
use crate::segment::Segment;
use crate::shard::Shard;

/// What a folder of segments holds.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Manifest {
    format: u32,
    /// The segments have every change up to this log index.
    version: u64,
    /// The oldest first.
    pub files: Vec<File>,
}

/// A segment in a manifest.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct File {
    /// Its name in the folder.
    pub name: String,
    /// Its rows.
    pub rows: usize,
    /// Its length.
    pub size_bytes: usize,
}

impl Manifest {
    /// Its name in the folder.
    pub const NAME: &str = "manifest.json";
    /// Its length at most. Each segment has more than twice the rows of the next, so they are few.
    pub const BYTES_MAX: usize = 16 << 10;

    /// Reads one.
    ///
    /// # Errors
    /// It is none, or names more bytes than a shard can have.
    pub fn parse(bytes: &[u8]) -> Result<Self, Error> {
        let manifest: Self = serde_json::from_slice(bytes).map_err(damaged)?;
        let sizes = manifest.files.iter().map(|file| file.size_bytes);
        if manifest.format != FORMAT
            || sizes.fold(0, usize::saturating_add) > limits::STATE_BYTES_MAX
        {
            return Err(damaged("the manifest has an unsupported format, or is too large"));
        }
        Ok(manifest)
    }

    /// The files of a shard's folder, by name.
    pub fn folder(shard: &Shard) -> Vec<(String, Bytes)> {
        Self::beside(shard.segments().cloned().collect(), shard.version)
    }

    /// The files of a catalogue, from all shards just after their compaction: a file for each, even an empty one, and
    /// neither tombstones nor hidden records in any.
    ///
    /// # Errors
    /// A shard has several segments.
    pub fn catalogue(shards: &[Shard]) -> Result<Vec<(String, Bytes)>, Error> {
        let file = |(id, shard): (ShardId, &Shard)| {
            let name = format!("content-{}.parquet", id.number());
            match shard.segments().collect::<Vec<_>>()[..] {
                [] => Segment::write(name, [], &Resident::new(0)),
                [only] => Ok(Segment { name, ..only.clone() }),
                _ => Err(damaged("a compacted shard has several segments")),
            }
        };
        let segments: Vec<_> = ShardId::all().zip(shards).map(file).collect::<Result<_, _>>()?;
        // The same files again, for readers that take every file of a directory.
        let again = segments.iter().map(|it| (format!("parquet/{}", it.name), it.bytes.clone()));
        let again: Vec<_> = again.collect();
        let filled = shards.iter().filter(|shard| shard.segments().next().is_some());
        let version = filled.map(|shard| shard.version).min().unwrap_or(0);
        Ok([Self::beside(segments, version), again].concat())
    }

    fn beside(segments: Vec<Segment>, version: u64) -> Vec<(String, Bytes)> {
        let file = |it: &Segment| File {
            name: it.name.clone(),
            rows: it.rows(),
            size_bytes: it.bytes.len(),
        };
        let manifest = Self { format: FORMAT, version, files: segments.iter().map(file).collect() };
        let json = serde_json::to_vec_pretty(&manifest).expect("it is texts and numbers");
        let segments = segments.into_iter().map(|segment| (segment.name, segment.bytes));
        segments.chain([(Self::NAME.into(), json.into())]).collect()
    }
}
