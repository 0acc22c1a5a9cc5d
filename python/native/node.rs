//! A node as Python sees it.

use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ipfs_kit_client::address::Endpoint;
use ipfs_kit_client::context::{Context, Contexts, read_ca};
use ipfs_kit_client::folder::ApiToken;
use ipfs_kit_client::{Client, Error, Target};
use ipfs_kit_model::ops::{AddOptions, ByteRange, TableOutput, TablePageRequest};
use pyo3::exceptions::PyValueError;
use pyo3::prelude::*;
use pyo3::pybacked::PyBackedBytes;
use pyo3::types::PyBytes;
use serde_json::Value;

use crate::download::{Download, collect};
use crate::error::{no_request, raised};
use crate::file::{File, read_range};
use crate::process::{Own, wait, wait_telling};

/// The node of a folder, or at an address. Nothing is sent before the first request.
#[pyclass(frozen, module = "ipfs_kit._native")]
pub struct Node {
    target: Target,
    /// Replaces the target.
    context: Option<Context>,
    /// How long a call is tried again while that may help.
    patience: Duration,
    client: Mutex<Option<Own<Client>>>,
}

#[pymethods]
impl Node {
    #[new]
    #[pyo3(signature = (folder, api=None, token_file=None, patience_s=0.0, ca_file=None, context=None))]
    fn new(
        folder: PathBuf,
        api: Option<&str>,
        token_file: Option<PathBuf>,
        patience_s: f64,
        ca_file: Option<PathBuf>,
        context: Option<&str>,
    ) -> PyResult<Self> {
        let patience = Duration::try_from_secs_f64(patience_s)
            .map_err(|error| PyValueError::new_err(error.to_string()))?;
        let endpoint = api.map(str::parse::<Endpoint>).transpose();
        let endpoint = endpoint.map_err(|error| PyValueError::new_err(error.to_string()))?;
        let find_context = || {
            Ok(match (context, &endpoint) {
                (Some(name), _) => Some(Contexts::of_user()?.get(name)?),
                (None, Some(endpoint)) if endpoint.is_tls => Some(Context {
                    endpoints: vec![endpoint.clone()],
                    token: ApiToken::read(&token_file.clone().unwrap_or_default())
                        .map_err(|source| Error::Token { source })?,
                    ca: ca_file.as_deref().map(read_ca).transpose()?.unwrap_or_default(),
                }),
                _ => None,
            })
        };
        let context = find_context().map_err(|error: Error| raised(error))?;
        let target = Target { folder, address: endpoint.map(|it| it.address), token_file };
        Ok(Self { target, context, patience, client: Mutex::new(None) })
    }

    /// Runs an operation: JSON in, JSON out.
    #[pyo3(signature = (operation, request="{}"))]
    fn call(&self, py: Python<'_>, operation: &str, request: &str) -> PyResult<String> {
        let request: Value = serde_json::from_str(request).map_err(|error| no_request(&error))?;
        let client = self.client()?;
        let answer = wait(py, async { client.call(operation, &request).await })?;
        Ok(answer.to_string())
    }

    /// The same for what moves files: `on_bytes` is called with how many bytes there are so far.
    fn call_telling(
        &self,
        py: Python<'_>,
        operation: &str,
        request: &str,
        on_bytes: Py<PyAny>,
    ) -> PyResult<String> {
        let request: Value = serde_json::from_str(request).map_err(|error| no_request(&error))?;
        let client = self.client()?;
        let done_bytes = Arc::new(AtomicU64::new(0));
        let counter = Arc::clone(&done_bytes);
        let count = move |bytes| counter.store(bytes, Ordering::Relaxed);
        let tell =
            |py: Python<'_>| on_bytes.call1(py, (done_bytes.load(Ordering::Relaxed),)).map(drop);
        let work = async { client.call_telling(operation, &request, count).await };
        let answer = wait_telling(py, work, tell)?;
        tell(py)?;
        Ok(answer.to_string())
    }

    /// Adds bytes as one file; the request holds what else there is to say.
    fn add_bytes(&self, py: Python<'_>, request: &str, data: PyBackedBytes) -> PyResult<String> {
        let options: AddOptions =
            serde_json::from_str(request).map_err(|error| no_request(&error))?;
        let client = self.client()?;
        let added = wait(py, async { client.add_bytes(&options, data).await })?;
        serde_json::to_string(&added).map_err(|error| no_request(&error))
    }

    /// A file's bytes. With `file`, they pass through its read-ahead.
    #[pyo3(signature = (path, offset=0, length=None, file=None))]
    fn cat<'py>(
        &self,
        py: Python<'py>,
        path: &str,
        offset: u64,
        length: Option<u64>,
        file: Option<&File>,
    ) -> PyResult<Bound<'py, PyBytes>> {
        let client = self.client()?;
        match (file, length) {
            (Some(file), _) => file.read(py, &client, path, offset, length),
            (None, Some(length)) => {
                read_range(py, &client, path, offset..offset.saturating_add(length))
            }
            (None, None) => {
                let range = ByteRange { offset, length };
                let bytes = wait(py, async { collect(client.cat(path, range).await?).await })?;
                Ok(PyBytes::new(py, &bytes))
            }
        }
    }

    /// The same, as they come.
    #[pyo3(signature = (path, offset=0, length=None))]
    fn open(
        &self,
        py: Python<'_>,
        path: &str,
        offset: u64,
        length: Option<u64>,
    ) -> PyResult<Download> {
        let client = self.client()?;
        let range = ByteRange { offset, length };
        wait(py, async { client.cat(path, range).await }).map(Download::new)
    }

    /// A table as an Arrow IPC stream.
    fn table<'py>(&self, py: Python<'py>, request: &str) -> PyResult<Bound<'py, PyBytes>> {
        let TablePageRequest { table, query } =
            serde_json::from_str(request).map_err(|error| no_request(&error))?;
        let client = self.client()?;
        let read =
            async { collect(client.table(table, &query, TableOutput::default()).await?).await };
        Ok(PyBytes::new(py, &wait(py, read)?))
    }

    /// Keeps a node running that ends when nobody uses it.
    fn hold(&self, py: Python<'_>) -> PyResult<Hold> {
        let client = self.client()?;
        let held = wait(py, async { client.hold().await })?;
        Ok(Hold { _held: Own::new(held) })
    }
}

impl Node {
    /// That of this process.
    fn client(&self) -> PyResult<Client> {
        let mut place = self.client.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(client) = place.as_ref().and_then(Own::get) {
            return Ok(client.clone());
        }
        let client = self
            .context
            .as_ref()
            .map_or_else(|| Client::of(self.target.clone()), Client::of_context)
            .map_err(|error: Error| raised(error))?;
        let client = client.patient(self.patience);
        *place = Some(Own::new(client.clone()));
        Ok(client)
    }
}

/// A node is in use for as long as this is there.
#[pyclass(frozen, weakref, module = "ipfs_kit._native")]
pub struct Hold {
    _held: Own<ipfs_kit_client::Download>,
}
