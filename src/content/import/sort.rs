//! An external merge sort of byte strings.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::io::{self, BufRead, BufReader, Read};
use std::ops::Range;

use super::{ImportError, Scratch, SinkError};

/// Records are sorted and written out as one run when they take this much memory.
const RUN_BYTES: usize = if cfg!(test) { 1 << 10 } else { 8 << 20 };
/// The memory that a record takes besides its bytes.
const RECORD_OVERHEAD_BYTES: usize = 48;

#[derive(Default)]
pub(super) struct Sorter<'s> {
    /// Without it, all records stay in memory.
    pub(super) scratch: Option<&'s dyn Scratch>,
    records: Vec<Vec<u8>>,
    held_bytes: usize,
    /// Ranges of the scratch space, in which each record follows its length.
    runs: Vec<Range<u64>>,
}

impl Sorter<'_> {
    pub(super) fn push(&mut self, record: Vec<u8>) -> Result<(), SinkError> {
        self.held_bytes += record.capacity() + RECORD_OVERHEAD_BYTES;
        self.records.push(record);
        match self.scratch {
            Some(scratch) if self.held_bytes >= RUN_BYTES => self.write_run(scratch),
            _ => Ok(()),
        }
    }

    fn write_run(&mut self, scratch: &dyn Scratch) -> Result<(), SinkError> {
        self.records.sort_unstable();
        let mut run = Vec::with_capacity(std::mem::take(&mut self.held_bytes));
        for record in self.records.drain(..) {
            run.extend((record.len() as u32).to_le_bytes());
            run.extend(record);
        }
        let start = self.runs.last().map_or(0, |last| last.end);
        self.runs.push(start..start + run.len() as u64);
        scratch.append(&run)
    }

    /// Visits all records in ascending order.
    pub(super) fn drain(
        mut self,
        mut visit: impl FnMut(&[u8]) -> Result<(), ImportError>,
    ) -> Result<(), ImportError> {
        let Some(scratch) = self.scratch.filter(|_| !self.runs.is_empty()) else {
            self.records.sort_unstable();
            return self.records.into_iter().try_for_each(|record| visit(&record));
        };
        self.write_run(scratch)?;
        let mut runs: Vec<_> =
            self.runs.into_iter().map(|rest| BufReader::new(Run { scratch, rest })).collect();
        let mut heads = BinaryHeap::new();
        for (index, run) in runs.iter_mut().enumerate() {
            heads.extend(next_record(run)?.map(|record| Reverse((record, index))));
        }
        while let Some(Reverse((record, index))) = heads.pop() {
            visit(&record)?;
            heads.extend(next_record(&mut runs[index])?.map(|record| Reverse((record, index))));
        }
        Ok(())
    }
}

struct Run<'s> {
    scratch: &'s dyn Scratch,
    rest: Range<u64>,
}

impl Read for Run<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let len_bytes = buffer.len().min((self.rest.end - self.rest.start) as usize);
        let read = self.scratch.read_at(self.rest.start, &mut buffer[..len_bytes]);
        read.map_err(|error| io::Error::other(error.source))?;
        self.rest.start += len_bytes as u64;
        Ok(len_bytes)
    }
}

fn next_record(run: &mut impl BufRead) -> Result<Option<Vec<u8>>, SinkError> {
    if run.fill_buf().map_err(SinkError::new)?.is_empty() {
        return Ok(None);
    }
    let mut length = [0; 4];
    run.read_exact(&mut length).map_err(SinkError::new)?;
    let mut record = vec![0; u32::from_le_bytes(length) as usize];
    run.read_exact(&mut record).map_err(SinkError::new)?;
    Ok(Some(record))
}
