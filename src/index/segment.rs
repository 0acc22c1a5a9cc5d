//! Segments: immutable Parquet files of records in the order of their keys.

use std::sync::Arc;

use arrow_array::RecordBatch;
use bytes::Bytes;
use parquet::arrow::ArrowWriter;
use parquet::arrow::arrow_reader::ArrowReaderMetadata;
use parquet::basic::Compression;
use parquet::file::properties::{EnabledStatistics, WriterProperties};

use crate::error::{Error, damaged};
use crate::group::{GROUP_ROWS, Group, Stored};
use crate::record::SCHEMA;
use crate::resident::Resident;

/// More than the longest CID has, so that the bounds of roots are exact.
const STATISTICS_LEN_BYTES_MAX: usize = 512;
/// A look-up asks the filters of all row groups, a hundred for a million records.
const BLOOM_FALSE_POSITIVES: f64 = 0.001;

/// How Parquet is written.
pub fn writer_properties() -> WriterProperties {
    WriterProperties::builder()
        .set_compression(Compression::ZSTD(Default::default()))
        .set_max_row_group_row_count(Some(GROUP_ROWS))
        .set_statistics_enabled(EnabledStatistics::Chunk)
        .set_statistics_truncate_length(Some(STATISTICS_LEN_BYTES_MAX))
        .set_offset_index_disabled(true)
        .set_column_dictionary_enabled("cid".into(), false)
        .set_column_bloom_filter_fpp("cid".into(), BLOOM_FALSE_POSITIVES)
        .set_column_bloom_filter_max_ndv("cid".into(), GROUP_ROWS as u64)
        .build()
}

/// A Parquet file in memory, of which only the footer and the bloom filters have been read. Clones share it.
#[derive(Clone, Debug)]
pub struct Segment {
    /// Its name beside the manifest. Within a shard no two have the same.
    pub name: String,
    /// The file.
    pub bytes: Bytes,
    pub(crate) groups: Vec<Arc<Group>>,
}

impl Segment {
    /// Reads the footer of a file.
    ///
    /// # Errors
    /// It is no segment, or one of another format.
    pub fn open(name: String, bytes: Bytes, resident: &Resident) -> Result<Self, Error> {
        let footer = ArrowReaderMetadata::load(&bytes, Default::default())?;
        if footer.schema().fields() != SCHEMA.fields() {
            return Err(damaged(format!("{name} has unexpected columns")));
        }
        let open = |number| {
            let stored = Stored::open(bytes.clone(), footer.clone(), number, resident.clone())?;
            Ok(Arc::new(Group::Stored(stored)))
        };
        let groups =
            (0..footer.metadata().num_row_groups()).map(open).collect::<Result<_, Error>>()?;
        Ok(Self { name, bytes, groups })
    }

    /// Writes records that come in order.
    pub(crate) fn write(
        name: String,
        batches: impl IntoIterator<Item = Result<RecordBatch, Error>>,
        resident: &Resident,
    ) -> Result<Self, Error> {
        let mut writer =
            ArrowWriter::try_new(Vec::new(), SCHEMA.clone(), Some(writer_properties()))?;
        for batch in batches {
            writer.write(&batch?)?;
        }
        Self::open(name, writer.into_inner()?.into_boxed_slice().into(), resident)
    }

    /// Its rows, tombstones included.
    pub fn rows(&self) -> usize {
        self.groups.iter().map(|group| group.rows()).sum()
    }
}
