//! An operation with its types erased: function pointers for its handler and its encodings.
//!
//! These functions are all that is compiled once per operation. Admission, routing and retries work on a [`Route`], so
//! they are compiled once in total.

use std::any::Any;
use std::pin::Pin;
use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::declare::{
    Handles, Opens, Operation, Packing, Streamed, Visitor, pack, pack_request, unpack,
};
use super::{Audit, Site};
use crate::codec;
use crate::error_code::Code;
use crate::hint::Step;
use crate::proto::OperationFailure as Failure;

/// A request or a response of any operation.
pub type Erased = Box<dyn Any + Send>;

/// A running handler.
pub type Running<'a> = Pin<Box<dyn Future<Output = Result<Erased, Failure>> + Send + 'a>>;

/// One unary operation of the handler `H`, which serves callers of type `By`.
pub struct Route<H, By> {
    /// The operation's name in the registry.
    pub name: &'static str,
    handle: for<'a> fn(&'a H, Erased, By) -> Option<Running<'a>>,
    clone_request: fn(&dyn Any) -> Option<Erased>,
    request_from_json: fn(&[u8]) -> serde_json::Result<Erased>,
    response_to_json: ToJson,
    /// `None` for an operation that never leaves its node, whose binary encodings are then not compiled.
    wire: Option<Wire>,
    /// `None` for an operation that the audit log does not record.
    request_to_json: Option<ToJson>,
}

type ToJson = fn(&dyn Any) -> Option<serde_json::Result<Vec<u8>>>;

const fn audited_as<O: Operation>() -> Option<ToJson> {
    match O::INFO.audit {
        Audit::Audited | Audit::External => Some(to_json::<O::Request>),
        Audit::NameOnly => Some(name_to_json::<O::Request>),
        Audit::Off => None,
    }
}

/// The encodings between members.
#[derive(Clone, Copy)]
struct Wire {
    pack_request: fn(Packing, &dyn Any) -> Option<Result<Bytes, Failure>>,
    unpack_request: fn(&[u8]) -> Result<Erased, codec::Error>,
    pack_response: fn(Packing, &dyn Any) -> Option<Bytes>,
    unpack_response: fn(&[u8]) -> Result<Erased, codec::Error>,
}

impl Wire {
    const fn of<O: Operation>() -> Option<Self> {
        if matches!(O::INFO.site, Site::Local) {
            return None;
        }
        Some(Self {
            pack_request: |packing, request| {
                Some(pack_request(packing, request.downcast_ref::<O::Request>()?))
            },
            unpack_request: from_wire::<O::Request>,
            pack_response: to_wire::<O::Response>,
            unpack_response: from_wire::<O::Response>,
        })
    }
}

impl<H, By: 'static> Route<H, By> {
    /// The route of `O`.
    pub fn of<O: Operation>() -> Self
    where
        H: Handles<O, By>,
    {
        Self {
            name: O::NAME,
            handle: |handler, request, by| {
                let running = handler.handle(*request.downcast().ok()?, by);
                Some(Box::pin(async move { Ok(Box::new(running.await?) as Erased) }))
            },
            clone_request: cloned::<O::Request>,
            request_from_json: from_json::<O::Request>,
            response_to_json: to_json::<O::Response>,
            wire: const { Wire::of::<O>() },
            request_to_json: const { audited_as::<O>() },
        }
    }

    /// Runs the handler on this node.
    pub fn handle<'a>(&self, handler: &'a H, request: Erased, by: By) -> Running<'a> {
        (self.handle)(handler, request, by)
            .unwrap_or_else(|| Box::pin(std::future::ready(Err(undeclared(self.name)))))
    }

    /// A copy of a request, for one of several attempts.
    pub fn clone_request(&self, request: &dyn Any) -> Result<Erased, Failure> {
        (self.clone_request)(request).ok_or_else(|| undeclared(self.name))
    }

    /// Parses a user's request. An empty body is the empty request.
    pub fn request_from_json(&self, json: &[u8]) -> Result<Erased, Failure> {
        (self.request_from_json)(if json.is_empty() { b"{}" } else { json }).map_err(|error| {
            Failure::new(Code::Usage, format!("the request of {} is not valid: {error}", self.name))
                .hint(Step::ListOperations.words())
        })
    }

    /// A request as JSON, if the audit log records this operation.
    pub fn audited_request(&self, request: &dyn Any) -> Option<String> {
        String::from_utf8((self.request_to_json?)(request)?.ok()?).ok()
    }

    /// Renders a response for a user.
    pub fn response_to_json(&self, response: &dyn Any) -> Result<Bytes, Failure> {
        let json = (self.response_to_json)(response).ok_or_else(|| undeclared(self.name))?;
        json.map(Bytes::from).map_err(|error| {
            let message =
                format!("the response of {} can't be written as JSON: {error}", self.name);
            Failure::new(Code::Internal, message)
        })
    }

    /// Encodes a request for another member; see [`pack_request`].
    pub fn pack_request(&self, packing: Packing, request: &dyn Any) -> Result<Bytes, Failure> {
        (self.wire()?.pack_request)(packing, request).ok_or_else(|| undeclared(self.name))?
    }

    /// Decodes another member's request.
    pub fn unpack_request(&self, packed: &[u8]) -> Result<Erased, Failure> {
        (self.wire()?.unpack_request)(packed).map_err(|error| self.unreadable("request", &error))
    }

    /// Encodes a response for another member.
    pub fn pack_response(&self, packing: Packing, response: &dyn Any) -> Result<Bytes, Failure> {
        (self.wire()?.pack_response)(packing, response).ok_or_else(|| undeclared(self.name))
    }

    /// Decodes another member's response.
    pub fn unpack_response(&self, packed: &[u8]) -> Result<Erased, Failure> {
        (self.wire()?.unpack_response)(packed).map_err(|error| self.unreadable("response", &error))
    }

    fn wire(&self) -> Result<Wire, Failure> {
        self.wire.ok_or_else(|| undeclared(self.name))
    }

    fn unreadable(&self, what: &str, error: &codec::Error) -> Failure {
        Failure::new(Code::Protocol, format!("the {what} of {} can't be read: {error}", self.name))
            .hint("the nodes run different versions; upgrade the older one")
    }
}

/// The visitor that turns an operation's name into its [`Route`].
pub struct ToRoute;

impl<H, By: 'static> Visitor<H, By> for ToRoute {
    type Output = Route<H, By>;

    fn visit<O: Operation>(self) -> Self::Output
    where
        H: Handles<O, By>,
    {
        Route::of::<O>()
    }
}

/// One streamed operation of the handler `H`, which serves callers of type `By`. Streams never leave their node, so
/// there are no encodings.
pub struct StreamRoute<H, By> {
    name: &'static str,
    open: fn(Arc<H>, Erased, By) -> Option<Running<'static>>,
}

impl<H: 'static, By: 'static> StreamRoute<H, By> {
    /// The route of `O`.
    pub fn of<O: Streamed<Io>, Io: 'static>() -> Self
    where
        H: Opens<O, Io, By>,
    {
        Self {
            name: O::INFO.name,
            open: |handler, input, by| {
                let input = *input.downcast::<O::Input>().ok()?;
                let opening = <H as Opens<O, Io, By>>::open(handler, input, by);
                Some(Box::pin(async move { Ok(Box::new(opening.await?) as Erased) }))
            },
        }
    }

    /// Runs the handler.
    pub fn open(&self, handler: Arc<H>, input: Erased, by: By) -> Running<'static> {
        (self.open)(handler, input, by)
            .unwrap_or_else(|| Box::pin(std::future::ready(Err(undeclared(self.name)))))
    }
}

/// The registry has no operation of this name, or none with these types.
pub fn undeclared(name: &str) -> Failure {
    Failure::new(Code::UnknownOperation, format!("there is no operation {name} of that kind"))
}

fn cloned<T: Clone + Send + 'static>(value: &dyn Any) -> Option<Erased> {
    Some(Box::new(value.downcast_ref::<T>()?.clone()))
}

fn from_json<T: DeserializeOwned + Send + 'static>(json: &[u8]) -> serde_json::Result<Erased> {
    Ok(Box::new(serde_json::from_slice::<T>(json)?))
}

fn to_json<T: Serialize + 'static>(value: &dyn Any) -> Option<serde_json::Result<Vec<u8>>> {
    value.downcast_ref::<T>().map(serde_json::to_vec)
}

fn name_to_json<T: Serialize + 'static>(value: &dyn Any) -> Option<serde_json::Result<Vec<u8>>> {
    let whole = serde_json::to_value(value.downcast_ref::<T>()?);
    Some(whole.and_then(|it| serde_json::to_vec(&serde_json::json!({"name": it["name"]}))))
}

fn from_wire<T: DeserializeOwned + Send + 'static>(packed: &[u8]) -> Result<Erased, codec::Error> {
    Ok(Box::new(unpack::<T>(packed)?))
}

fn to_wire<T: Serialize + 'static>(packing: Packing, value: &dyn Any) -> Option<Bytes> {
    Some(pack(packing, value.downcast_ref::<T>()?))
}
