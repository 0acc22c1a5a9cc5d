//! Bytes as they come.

use ipfs_kit_client::Error;
use pyo3::exceptions::PyRuntimeError;
use pyo3::prelude::*;
use pyo3::types::PyBytes;

use crate::process::{Own, wait};

/// A file's bytes, a piece at a time.
#[pyclass(module = "ipfs_kit._native")]
pub struct Download {
    inner: Own<ipfs_kit_client::Download>,
}

impl Download {
    /// One that has begun.
    pub fn new(download: ipfs_kit_client::Download) -> Self {
        Self { inner: Own::new(download) }
    }
}

#[pymethods]
impl Download {
    /// The next bytes; none at the end.
    fn read<'py>(&mut self, py: Python<'py>) -> PyResult<Bound<'py, PyBytes>> {
        let inner = self.inner.get_mut();
        let inner = inner.ok_or_else(|| {
            PyRuntimeError::new_err("this was opened before a fork; open it again in the child")
        })?;
        let piece = wait(py, async { inner.next().await })?;
        Ok(PyBytes::new(py, &piece.unwrap_or_default()))
    }
}

/// All that comes.
pub async fn collect(mut download: ipfs_kit_client::Download) -> Result<Vec<u8>, Error> {
    let len = download.len_bytes().and_then(|len| usize::try_from(len).ok());
    // A node that promises too much is not believed in advance.
    let mut bytes = Vec::with_capacity(len.unwrap_or_default().min(ROOM_BYTES_MAX));
    while let Some(piece) = download.next().await? {
        bytes.extend_from_slice(&piece);
    }
    Ok(bytes)
}

/// Most room that is made before anything has come.
const ROOM_BYTES_MAX: usize = 64 << 20;
