//! Row groups: the unit in which rows are pruned, decoded and scanned.

use std::ops::Range;
use std::sync::{Arc, LazyLock};

use arrow_array::cast::AsArray;
use arrow_array::{Array, ArrayRef, RecordBatch, new_null_array};
use bytes::Bytes;
use parquet::arrow::ProjectionMask;
use parquet::arrow::arrow_reader::{ArrowReaderMetadata, ParquetRecordBatchReaderBuilder};
use parquet::bloom_filter::Sbbf;
use parquet::file::statistics::Statistics;
use serde_json::Value;

use crate::cell::Cell;
use crate::error::{Error, damaged};
use crate::record::{CID, ROOT, SCHEMA};
use crate::resident::{Resident, Slot};

/// Rows of a group. Tests have tiny ones, so that a few records cross their borders.
pub const GROUP_ROWS: usize = if cfg!(test) { 3 } else { 8192 };

/// Many columns have no value in most groups, which share these.
static NULLS: LazyLock<Vec<ArrayRef>> = LazyLock::new(|| {
    SCHEMA.fields().iter().map(|field| new_null_array(field.data_type(), GROUP_ROWS)).collect()
});

/// What is known of a column without reading it.
#[derive(Debug)]
pub struct Bounds {
    /// No value is below the first or above the second; `None` if all are null.
    range: Option<(Value, Value)>,
    pub has_nulls: bool,
}

impl Bounds {
    pub fn range(&self) -> Option<(Cell<'_>, Cell<'_>)> {
        self.range.as_ref().map(|(min, max)| (Cell::of(min), Cell::of(max)))
    }

    fn of(statistics: &Statistics, rows: usize) -> Option<Self> {
        fn pair<T: Into<Value> + Copy>(min: Option<&T>, max: Option<&T>) -> Option<(Value, Value)> {
            Some(((*min?).into(), (*max?).into()))
        }
        let nulls = statistics.null_count_opt()?;
        if nulls == rows as u64 {
            return Some(Self { range: None, has_nulls: true });
        }
        let range = match statistics {
            Statistics::Boolean(of) => pair(of.min_opt(), of.max_opt())?,
            Statistics::Int32(of) => pair(of.min_opt(), of.max_opt())?,
            Statistics::Int64(of) => pair(of.min_opt(), of.max_opt())?,
            Statistics::ByteArray(of) => {
                (of.min_opt()?.as_utf8().ok()?.into(), of.max_opt()?.as_utf8().ok()?.into())
            }
            _ => return None,
        };
        Some(Self { range: Some(range), has_nulls: nulls > 0 })
    }
}

/// Rows of one table.
#[derive(Debug)]
pub enum Group {
    /// In memory.
    Batch(RecordBatch),
    /// In a segment.
    Stored(Stored),
}

/// A row group of a Parquet file.
#[derive(Debug)]
pub struct Stored {
    file: Bytes,
    footer: ArrowReaderMetadata,
    number: usize,
    rows: usize,
    bounds: Vec<Option<Bounds>>,
    /// Columns that are those of [`NULLS`].
    is_null: Vec<bool>,
    cids: Option<Sbbf>,
    slots: Arc<[Slot]>,
    resident: Resident,
}

impl Stored {
    pub fn open(
        file: Bytes,
        footer: ArrowReaderMetadata,
        number: usize,
        resident: Resident,
    ) -> Result<Self, Error> {
        let group = footer.metadata().row_group(number);
        let rows = usize::try_from(group.num_rows()).ok().filter(|n| (1..=GROUP_ROWS).contains(n));
        let rows = rows.ok_or_else(|| damaged("a row group is empty or too large"))?;
        let mut bounds: Vec<_> = footer.schema().fields().iter().map(|_| None).collect();
        for (leaf, chunk) in group.columns().iter().enumerate() {
            if chunk.column_path().parts().len() == 1 {
                bounds[footer.parquet_schema().get_column_root_idx(leaf)] =
                    chunk.statistics().and_then(|statistics| Bounds::of(statistics, rows));
            }
        }
        if bounds[ROOT].as_ref().and_then(Bounds::range).is_none() {
            return Err(damaged("a row group has no statistics"));
        }
        let cids = Sbbf::read_from_column_chunk(group.column(CID), &file)?;
        let slots = bounds.iter().map(|_| Slot::default()).collect();
        let has_no_values = |it: &Option<Bounds>| it.as_ref().is_some_and(|it| it.range.is_none());
        let is_null = bounds.iter().map(|it| rows == GROUP_ROWS && has_no_values(it)).collect();
        Ok(Self { file, footer, number, rows, bounds, is_null, cids, slots, resident })
    }

    fn decode(&self, column: usize) -> Result<ArrayRef, Error> {
        let (file, footer) = (self.file.clone(), self.footer.clone());
        let mut reader = ParquetRecordBatchReaderBuilder::new_with_metadata(file, footer)
            .with_projection(ProjectionMask::roots(self.footer.parquet_schema(), [column]))
            .with_row_groups(vec![self.number])
            .with_batch_size(self.rows)
            .build()?;
        let batch = reader.next().transpose()?.filter(|batch| batch.num_rows() == self.rows);
        let mut decoded = batch.ok_or_else(|| damaged("a column lacks rows"))?.remove_column(0);
        drop(reader);
        decoded.shrink_to_fit();
        self.resident.keep(&self.slots, column, &decoded);
        Ok(decoded)
    }
}

impl Group {
    pub fn rows(&self) -> usize {
        match self {
            Self::Batch(batch) => batch.num_rows(),
            Self::Stored(stored) => stored.rows,
        }
    }

    /// Frees its decoded columns.
    pub fn release(&self) {
        if let Self::Stored(stored) = self {
            stored.slots.iter().for_each(Slot::clear);
        }
    }

    pub fn column(&self, column: usize) -> Result<ArrayRef, Error> {
        self.with(column, Arc::clone)
    }

    pub fn slice(&self, column: usize, rows: Range<usize>) -> Result<ArrayRef, Error> {
        self.with(column, |column| column.slice(rows.start, rows.len()))
    }

    fn with(&self, column: usize, take: impl Fn(&ArrayRef) -> ArrayRef) -> Result<ArrayRef, Error> {
        match self {
            Self::Batch(batch) => Ok(take(batch.column(column))),
            Self::Stored(stored) if stored.is_null[column] => Ok(take(&NULLS[column])),
            Self::Stored(stored) => stored.slots[column]
                .with(&take)
                .map_or_else(|| Ok(take(&stored.decode(column)?)), Ok),
        }
    }

    pub fn bounds(&self, column: usize) -> Option<&Bounds> {
        if let Self::Stored(stored) = self { stored.bounds[column].as_ref() } else { None }
    }

    /// Whether a column may have a value, by its bloom filter if it has one.
    pub fn may_have(&self, column: usize, value: Cell<'_>) -> bool {
        match (self, column, value) {
            (Self::Stored(Stored { cids: Some(cids), .. }), CID, Cell::Text(cid)) => {
                cids.check(cid)
            }
            _ => true,
        }
    }

    /// The first and the last root of a group of records.
    pub fn roots(&self) -> (&str, &str) {
        let range = match self {
            Self::Batch(batch) => {
                let roots = &**batch.column(ROOT);
                Some((Cell::at(roots, 0), Cell::at(roots, roots.len() - 1)))
            }
            Self::Stored(_) => self.bounds(ROOT).and_then(Bounds::range),
        };
        let range = range.and_then(|(first, last)| first.text().zip(last.text()));
        range.expect("every record has a root, and a segment is not opened without their bounds")
    }

    pub fn memory_bytes(&self) -> usize {
        match self {
            Self::Batch(batch) => batch.get_array_memory_size(),
            Self::Stored(stored) => stored.slots.iter().map(|slot| slot.memory_bytes()).sum(),
        }
    }
}

/// Where a root stands in a sorted column of roots.
pub fn rows_of(roots: &dyn Array, root: &str) -> Range<usize> {
    let roots = roots.as_string::<i32>();
    let (mut start, mut end) = (0, roots.len());
    while start < end {
        let middle = start.midpoint(end);
        if roots.value(middle) < root { start = middle + 1 } else { end = middle }
    }
    start..(start..roots.len()).find(|row| roots.value(*row) != root).unwrap_or(roots.len())
}
