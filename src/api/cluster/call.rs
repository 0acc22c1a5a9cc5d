//! One authenticated request.

use std::sync::Arc;

use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::Operation;

use crate::directory::Directory;
use crate::query::Query;
use crate::removals::Removals;

pub(crate) struct Call {
    /// Acts as the caller.
    pub(crate) node: Arc<dyn Node>,
    pub(crate) directory: Arc<Directory>,
    pub(crate) query: Query,
    pub(crate) removals: Removals,
    pub(crate) wall_ms: fn() -> u64,
}

impl Call {
    /// Runs a unary operation.
    pub(crate) async fn run<O: Operation>(
        &self,
        request: O::Request,
    ) -> Result<O::Response, Failure> {
        api::run::<O>(&*self.node, request).await
    }

    /// The same, with `None` if what the request names does not exist.
    pub(crate) async fn find<O: Operation>(
        &self,
        request: O::Request,
    ) -> Result<Option<O::Response>, Failure> {
        match self.run::<O>(request).await {
            Err(failure) if failure.code == Code::NotFound => Ok(None),
            found => found.map(Some),
        }
    }

    /// Unix time in milliseconds.
    pub(crate) fn now_ms(&self) -> u64 {
        (self.wall_ms)()
    }
}
