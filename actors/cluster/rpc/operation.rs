//! Operations on one particular member.

use std::time::Duration;

use ipfs_kit_core::cluster::follow::View;
use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::ops::{self, Operation, Packing};
use ipfs_kit_core::proto::{Request, Response};

use super::{Rpc, unexpected};
use crate::shared::SharedView;

impl Rpc {
    /// Runs an operation on another member, in the encoding that the view's cluster version allows.
    pub async fn run<O: Operation>(
        &self,
        view: &SharedView,
        node: NodeId,
        request: &O::Request,
        within: Duration,
    ) -> Result<O::Response, String> {
        let packing = Packing::at(view.read(View::level));
        let asked = ops::pack_request(packing, request).map_err(|failure| failure.message)?;
        let request = Request::Operation { name: O::NAME.to_owned(), asked };
        match self.call(node, &request, within).await {
            Ok(Response::Operation { result: Ok(answer) }) => {
                ops::unpack(&answer).map_err(|error| error.to_string())
            }
            Ok(
                Response::Operation { result: Err(failure) }
                | Response::OperationFailed { failure, .. },
            ) => Err(failure.message),
            Ok(other) => Err(unexpected(node, &other).to_string()),
            Err(error) => Err(error.to_string()),
        }
    }
}
