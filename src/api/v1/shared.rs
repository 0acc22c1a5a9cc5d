//! What every handler has.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::FromRequestParts;
use axum::http::HeaderMap;
use axum::http::request::Parts;
use futures_util::{Stream, StreamExt};
use ipfs_kit_client::wire::{self, ArchiveEnd};
use ipfs_kit_http::{Acting, Tokens};
use ipfs_kit_interface::shared::Shared;
use ipfs_kit_interface::{Failure, Node};
use ipfs_kit_model::cache::figures::ReadFigures;

use super::handover::Handovers;

/// Failures of broken-off streams, and figures of reads, that are kept for whoever asks.
const REMEMBERED_MAX: usize = 64;
/// Archives of which it is remembered whether they skipped entries. Each costs only its request id.
const ARCHIVES_MAX: usize = 4096;

/// The node's own API; clones share it.
#[derive(Clone)]
pub struct V1 {
    pub(crate) node: Arc<dyn Node>,
    pub(crate) tokens: Arc<Tokens>,
    pub(crate) body_idle: Duration,
    pub(crate) handovers: Arc<Handovers>,
    pub(crate) failures: Arc<Remembered<Failure>>,
    pub(crate) archives: Arc<Remembered<ArchiveEnd, ARCHIVES_MAX>>,
    pub(crate) reads: Arc<Remembered<Shared<ReadFigures>>>,
}

/// Handlers take it as an extractor, never as `State`, so that `node` acts as the request's caller.
impl FromRequestParts<V1> for V1 {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, state: &V1) -> Result<Self, Infallible> {
        let node = parts.extensions.get::<Acting>().map_or(&state.node, |acting| &acting.0);
        Ok(Self { node: Arc::clone(node), ..state.clone() })
    }
}

impl V1 {
    /// Large files of clients on this machine are taken through `handovers`.
    pub fn new(
        node: Arc<dyn Node>,
        tokens: Arc<Tokens>,
        body_idle: Duration,
        handovers: Arc<Handovers>,
    ) -> Self {
        let (failures, archives, reads) = (Arc::default(), Arc::default(), Arc::default());
        Self { node, tokens, body_idle, handovers, failures, archives, reads }
    }

    /// Remembers why the stream of a request breaks off, if the request has a name.
    pub fn remember(&self, headers: &HeaderMap, failure: &Failure) {
        self.failures.push(headers, failure);
    }

    /// Passes bytes on; a failure is remembered for the client and then breaks the stream off.
    pub fn remembering(
        self,
        request: HeaderMap,
        bytes: impl Stream<Item = Result<Bytes, Failure>> + Send + 'static,
    ) -> impl Stream<Item = io::Result<Bytes>> + Send + 'static {
        bytes.map(move |item| {
            item.map_err(|failure| {
                self.remember(&request, &failure);
                io::Error::other(failure.message)
            })
        })
    }
}

/// Something of each of the last requests, by their names.
pub struct Remembered<T, const MAX: usize = REMEMBERED_MAX>(Mutex<VecDeque<(String, T)>>);

impl<T, const MAX: usize> Default for Remembered<T, MAX> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Clone, const MAX: usize> Remembered<T, MAX> {
    /// Remembers a value, if the request has a name.
    pub fn push(&self, request: &HeaderMap, value: &T) {
        let id = request.get(wire::REQUEST_ID_HEADER).and_then(|id| id.to_str().ok());
        if let Some(id) = id.filter(|id| id.len() <= wire::REQUEST_ID_LEN_BYTES_MAX) {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            all.truncate(MAX - 1);
            all.push_front((id.to_owned(), value.clone()));
        }
    }

    pub fn find(&self, id: &str) -> Option<T> {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().find(|(of, _)| of == id).map(|(_, value)| value.clone())
    }
}
