//! Ranges of files, and the read-ahead of open ones.

use std::ops::Range;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use ipfs_kit_client::Client;
use ipfs_kit_client::reading::{ReadCache, Source};
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::error::raised;
use crate::process::{Own, runtime, wait};

/// For all open files of a process.
const BUDGET_BYTES: u64 = 128 << 20;
/// Memory for a longer read is allocated only once its last byte is known to exist.
const TRUSTED_BYTES: u64 = 64 << 20;
const SHORT_BYTES: usize = 64 << 10;

/// Locked only while attached to the interpreter, so a forked child never finds it locked.
static CACHE: Mutex<Option<Own<Arc<ReadCache>>>> = Mutex::new(None);
static NEXT_ID: AtomicU64 = AtomicU64::new(0);

/// That of this process. A forked child shares its parent's buffers, and must not have a node write to them.
fn cache() -> Arc<ReadCache> {
    let mut place = CACHE.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(cache) = place.as_ref().and_then(Own::get) {
        return Arc::clone(cache);
    }
    let cache = Arc::new(ReadCache::new(BUDGET_BYTES));
    *place = Some(Own::new(Arc::clone(&cache)));
    cache
}

/// The read-ahead of an open file.
#[pyclass(frozen, module = "ipfs_kit._native")]
pub struct File {
    id: u64,
    size_bytes: u64,
    /// The client and path of the last read that succeeded. Locked like [`CACHE`].
    last: Mutex<Option<Own<(Client, String)>>>,
}

#[pymethods]
impl File {
    #[new]
    fn new(size: u64) -> Self {
        Self {
            id: NEXT_ID.fetch_add(1, Ordering::Relaxed),
            size_bytes: size,
            last: Mutex::default(),
        }
    }

    /// A short range, if it is in memory. This spares Python's choice of a node, and keeps the interpreter.
    fn try_read<'py>(
        &self,
        py: Python<'py>,
        offset: u64,
        length: usize,
    ) -> PyResult<Option<Bound<'py, PyBytes>>> {
        let bytes = {
            let last = self.last.lock().unwrap_or_else(PoisonError::into_inner);
            let last = last.as_ref().and_then(Own::get).filter(|_| length <= SHORT_BYTES);
            let Some((client, path)) = last else { return Ok(None) };
            let source = Source { client, id: self.id, path, size_bytes: self.size_bytes };
            let (runtime, mut bytes) = (runtime(py)?, vec![0; length]);
            let _entered = runtime.enter();
            cache().try_read(source, offset, &mut bytes).filter(|it| *it == length).map(|_| bytes)
        };
        Ok(bytes.map(|bytes| PyBytes::new(py, &bytes)))
    }

    fn close(&self) {
        cache().forget(self.id);
    }
}

impl File {
    pub fn read<'py>(
        &self,
        py: Python<'py>,
        client: &Client,
        path: &str,
        offset: u64,
        length: Option<u64>,
    ) -> PyResult<Bound<'py, PyBytes>> {
        let source = Source { client, id: self.id, path, size_bytes: self.size_bytes };
        let len = self.size_bytes.saturating_sub(offset).min(length.unwrap_or(u64::MAX));
        let end = offset + len;
        // Whoever opens a file, or has written it, may overstate its size.
        if len > TRUSTED_BYTES && read_range(py, client, path, end - 1..end)?.as_bytes().is_empty()
        {
            return read_range(py, client, path, offset..end);
        }
        let (cache, mut count) = (cache(), 0);
        let bytes = PyBytes::new_with(py, isize::try_from(len)?.unsigned_abs(), |output| {
            count = wait(py, cache.read(source, offset, output))?;
            Ok(())
        })?;
        let last = Own::new((client.clone(), path.to_owned()));
        *self.last.lock().unwrap_or_else(PoisonError::into_inner) = Some(last);
        Ok(if count as u64 == len { bytes } else { PyBytes::new(py, &bytes.as_bytes()[..count]) })
    }
}

impl Drop for File {
    fn drop(&mut self) {
        self.close();
    }
}

/// One request, without read-ahead.
pub fn read_range<'py>(
    py: Python<'py>,
    client: &Client,
    path: &str,
    range: Range<u64>,
) -> PyResult<Bound<'py, PyBytes>> {
    let cache = cache();
    let buffer = wait(py, cache.fetch(client, path, range))?;
    PyBytes::new_with(py, buffer.len_bytes(), |output| {
        py.detach(|| buffer.read_at(0, output)).map(drop).map_err(raised)
    })
}
