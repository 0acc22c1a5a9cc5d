//! The handle that interfaces hold.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::api::{self, Failure};
use ipfs_kit_core::access::Credential;
use ipfs_kit_core::ops::{Dispatcher, Erased};
use ipfs_kit_handlers::Caller;
use ipfs_kit_handlers::authentication::{authenticate, authorise_client};
use ipfs_kit_handlers::reader::NodeReader;

use crate::{Operations, private};

/// A handle that runs every operation for `caller`, who is a user of this node.
pub(super) fn node(operations: Arc<Operations>, caller: Caller) -> Arc<dyn api::Node> {
    Arc::new(Handle { operations, caller })
}

struct Handle {
    operations: Arc<Operations>,
    caller: Caller,
}

impl api::Node for Handle {
    fn call(&self, name: String, json: Bytes) -> BoxFuture<'static, Result<Bytes, Failure>> {
        let (operations, caller) = (Arc::clone(&self.operations), self.caller);
        Box::pin(async move {
            let caller = authorise_client(&operations.ctx, caller, &name)?;
            operations.call(&name, &json, caller).await
        })
    }

    fn ask(
        &self,
        name: &'static str,
        request: Erased,
    ) -> BoxFuture<'static, Result<Erased, Failure>> {
        let (operations, caller) = (Arc::clone(&self.operations), self.caller);
        Box::pin(async move {
            let caller = authorise_client(&operations.ctx, caller, name)?;
            operations.ask_erased(name, request, caller).await
        })
    }

    fn open(
        &self,
        name: &'static str,
        input: Erased,
    ) -> BoxFuture<'static, Result<Erased, Failure>> {
        match authorise_client(&self.operations.ctx, self.caller, name) {
            Ok(caller) => {
                let opening = Arc::clone(&self.operations).open_erased(name, input, caller);
                Box::pin(async move {
                    let mut output = opening.await.map_err(private::explain)?;
                    private::show(&mut *output, caller);
                    Ok(output)
                })
            }
            Err(failure) => Box::pin(std::future::ready(Err(failure))),
        }
    }

    fn acting_as(self: Arc<Self>, credential: Credential) -> Result<Arc<dyn api::Node>, Failure> {
        let caller = authenticate(&self.operations.ctx, self.caller.presenting(credential))?;
        Ok(node(Arc::clone(&self.operations), caller))
    }

    fn with_options(self: Arc<Self>, options: api::CallOptions) -> Arc<dyn api::Node> {
        node(Arc::clone(&self.operations), Caller { options, ..self.caller })
    }

    fn reader(&self) -> Result<Arc<dyn api::Reader>, Failure> {
        Ok(Arc::new(NodeReader::new(Arc::clone(&self.operations.ctx))))
    }
}
