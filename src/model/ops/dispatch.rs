//! What every operation passes before its handler runs, in any registry: the three refusals, and the decoding of its
//! request.

use std::sync::Arc;

use bytes::Bytes;

use super::declare::Packing;
use super::route::{Erased, Route, StreamRoute, undeclared};
use super::{Component, OpInfo, Refusal, Shape};
use crate::error_code::Code;
use crate::hint::Step;
use crate::member::Role;
use crate::proto::OperationFailure as Failure;

/// Serves a registry.
pub trait Dispatcher: Send + Sync + Sized + 'static {
    /// For whom an operation runs.
    type By: Send + 'static;

    /// An operation of the registry.
    fn find(name: &str) -> Option<&'static OpInfo>;

    /// The route of a unary operation; `None` if the registry has none with this name.
    fn route(name: &str) -> Option<Route<Self, Self::By>>;

    /// The route of a streamed operation; `None` if the registry has none with this name.
    fn stream_route(name: &str) -> Option<StreamRoute<Self, Self::By>>;

    /// The role of this node now.
    fn role(&self) -> Role;

    /// Whether a part of this node runs.
    fn is_running(&self, component: Component) -> bool;

    /// Runs an operation that was admitted for a user of this node, here or where it belongs.
    fn run(
        &self,
        route: &Route<Self, Self::By>,
        request: Erased,
        by: Self::By,
    ) -> impl Future<Output = Result<Erased, Failure>> + Send;

    /// Runs an operation's handler on this node, whoever has asked for it.
    fn run_here(
        &self,
        route: &Route<Self, Self::By>,
        request: Erased,
        by: Self::By,
    ) -> impl Future<Output = Result<Erased, Failure>> + Send {
        route.handle(self, request, by)
    }

    /// Refuses what is unknown, not for this node's role, or without what would run it. Nothing was changed.
    fn admit(&self, name: &str) -> Result<&'static OpInfo, Failure> {
        let admitted = super::admit(Self::find, name, self.role(), |part| self.is_running(part));
        admitted.map_err(|refusal| not_admitted(&refusal))
    }

    /// Runs a unary operation for a user who writes and reads JSON.
    fn call(
        &self,
        name: &str,
        json: &[u8],
        by: Self::By,
    ) -> impl Future<Output = Result<Bytes, Failure>> + Send {
        async move {
            let info = self.admit(name)?;
            if info.shape == Shape::Stream {
                let message = format!("{name} answers with a stream, which a call can't carry");
                let hint = format!("use `{name}` itself, or its own route of the HTTP API");
                return Err(Failure::new(Code::Stream, message).hint(hint));
            }
            let route = Self::route(name).ok_or_else(|| undeclared(name))?;
            let response = self.run(&route, route.request_from_json(json)?, by).await?;
            route.response_to_json(&*response)
        }
    }

    /// Runs a unary operation with its types, which are not known where it is asked for.
    fn ask_erased(
        &self,
        name: &str,
        request: Erased,
        by: Self::By,
    ) -> impl Future<Output = Result<Erased, Failure>> + Send {
        async move {
            self.admit(name)?;
            let route = Self::route(name).ok_or_else(|| undeclared(name))?;
            self.run(&route, request, by).await
        }
    }

    /// Opens a stream, whose types are not known where it is asked for.
    fn open_erased(
        self: Arc<Self>,
        name: &'static str,
        input: Erased,
        by: Self::By,
    ) -> impl Future<Output = Result<Erased, Failure>> + Send {
        async move {
            self.admit(name)?;
            let route = Self::stream_route(name).ok_or_else(|| undeclared(name))?;
            route.open(self, input, by).await
        }
    }

    /// Runs a unary operation here, as another node has packed it. Whether it may is judged before, by
    /// the core's `rights::authorise`.
    fn serve_packed(
        &self,
        name: &str,
        asked: &[u8],
        by: Self::By,
    ) -> impl Future<Output = Result<Bytes, Failure>> + Send {
        async move {
            let route = Self::route(name).ok_or_else(|| undeclared(name))?;
            let response = self.run_here(&route, route.unpack_request(asked)?, by).await?;
            route.pack_response(Packing::of(asked), &*response)
        }
    }
}

/// A refusal before an operation begins, for users.
pub fn not_admitted(refusal: &Refusal) -> Failure {
    Failure::new(refusal.code(), refusal.to_string()).hint(match refusal {
        Refusal::Unknown { .. } => Step::ListOperations.words(),
        Refusal::NotPermitted { .. } => "ask a node with one of these roles; `node.ls` shows them",
        Refusal::NotRunning { component: Component::Cluster, .. } => Step::Join.words(),
        Refusal::NotRunning { .. } => "`actors` shows why",
    })
}
