//! How operations are declared: once, with everything that is known of them. What has to carry them out is a trait
//! for each, so that one without a handler does not compile.

use std::sync::Arc;

use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{OpInfo, later};
use crate::codec::{self, Kind};
use crate::error_code::Code;
use crate::level::{Feature, Level};
use crate::limits;
use crate::proto::OperationFailure;

/// Stands in a registry.
pub trait Declared {
    /// All that is known of it.
    const INFO: OpInfo;
}

/// A unary operation's types.
pub trait Operation: Declared + 'static {
    /// Its name in the registry.
    const NAME: &'static str = Self::INFO.name;
    /// What is asked.
    type Request: Serialize + DeserializeOwned + Clone + Send + Sync + 'static;
    /// What is answered.
    type Response: Serialize + DeserializeOwned + Send + 'static;
}

/// Carries out a unary operation, for whoever `By` says.
pub trait Handles<O: Operation, By> {
    /// Runs it to its end.
    fn handle(
        &self,
        request: O::Request,
        by: By,
    ) -> impl Future<Output = Result<O::Response, OperationFailure>> + Send;
}

/// A streamed operation's types.
///
/// They include channels and readers, which this crate does not have. The crate that has them implements this trait,
/// and the orphan rule allows that because `Io` is a marker type of that crate.
pub trait Streamed<Io>: Declared + 'static {
    /// Its options, and where bytes come from or go to.
    type Input: Send + 'static;
    /// The open stream, or the result of an operation that consumes one.
    type Output: Send + 'static;
}

/// Carries out a streamed operation for a caller of type `By`.
pub trait Opens<O: Streamed<Io>, Io, By> {
    /// Opens the stream. It outlives this call, so it may keep the handler.
    fn open(
        self: Arc<Self>,
        input: O::Input,
        by: By,
    ) -> impl Future<Output = Result<O::Output, OperationFailure>> + Send;
}

/// Sees an operation that was asked for by name, with its types.
pub trait Visitor<H, By> {
    /// What comes of it.
    type Output;

    /// This is the one.
    fn visit<O: Operation>(self) -> Self::Output
    where
        H: Handles<O, By>;
}

/// How requests and answers are written on their way between members.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Packing {
    /// Fields by position: both ends have the same ones.
    Positions,
    /// Fields by name: one that has a default may be missing.
    Names,
}

impl Packing {
    /// What every member of a cluster at this level can read.
    pub fn at(level: Level) -> Self {
        if level.has(Feature::NamedFields) { Self::Names } else { Self::Positions }
    }

    /// How something was packed: whoever asked can read an answer of the same kind.
    pub fn of(packed: &[u8]) -> Self {
        match codec::version_of(packed) {
            Some(..=codec::POSITIONAL) => Self::Positions,
            _ => Self::Names,
        }
    }
}

/// A request or an answer as it goes to another member.
pub fn pack<T: Serialize>(packing: Packing, value: &T) -> Bytes {
    let packed = match packing {
        Packing::Positions => {
            later::by_position(|| codec::seal_as(Kind::Operation, codec::POSITIONAL, value))
        }
        Packing::Names => codec::seal_named(value),
    };
    packed.into()
}

/// A request as it goes to another member.
///
/// # Errors
/// It asks for something that members with older programs know nothing of, who would do the rest of it.
pub fn pack_request<T: Serialize>(
    packing: Packing,
    request: &T,
) -> Result<Bytes, OperationFailure> {
    later::take_left_out();
    let packed = pack(packing, request);
    if !later::take_left_out() {
        return Ok(packed);
    }
    let message = "not every member knows all that is asked for yet".to_owned();
    Err(OperationFailure::new(Code::Conflict, message)
        .hint("upgrade the other members first; `cluster.programs` shows what they run"))
}

/// What [`pack`] made.
pub fn unpack<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, codec::Error> {
    let limit_bytes = limits::RESPONSE_BYTES_MAX;
    match Packing::of(bytes) {
        Packing::Positions => {
            later::by_position(|| codec::open(Kind::Operation, bytes, limit_bytes))
        }
        Packing::Names => codec::open_named(bytes, limit_bytes),
    }
}

/// The text of a comment, without the space in front of it.
pub const fn line(comment: &'static str) -> &'static str {
    match comment.as_bytes() {
        [b' ', text @ ..] => match std::str::from_utf8(text) {
            Ok(text) => text,
            Err(_) => comment,
        },
        _ => comment,
    }
}

/// Operations by name, as they are looked up.
pub fn by_name(mut operations: Vec<OpInfo>) -> Vec<OpInfo> {
    operations.sort_unstable_by_key(|info| info.name);
    operations
}

/// Declares a registry. Each operation has a comment, which is its line of help, a name, its types, and in brackets
/// who may run it, what must be running for it, where it runs, and `Internal` if it is not meant for users; then what
/// it requires of its caller, which is `Admin` if omitted, `+ Audited` if the audit log records it, and
/// `@ Feature` if it needs a cluster version; then a request that works, as JSON.
///
/// `also_streamed` lists unary operations that can be opened as a stream too, under the same name and checks.
///
/// It makes a type for each operation, `ALL`, `find`, `schemas`, `visit` and `stream_route`. The last two compile only
/// for a server that has a handler for each operation.
#[macro_export]
macro_rules! operations {
    (
        unary {$(
            #[doc = $summary:literal]
            $op:ident = $name:literal [$roles:ident, $component:ident, $site:ident $(, $audience:ident)?] $($need:ident)? $(+ $audit:ident)? $(@ $feature:ident)?:
                $request:ty => $response:ty, $example:expr;
        )*}
        streamed {$(
            #[doc = $stream_summary:literal]
            $stream:ident = $stream_name:literal [$stream_roles:ident, $stream_component:ident] $($stream_need:ident)?:
                $stream_example:expr;
        )*}
        $(also_streamed {$($both:ident;)*})?
    ) => {
        $(
            #[doc = $summary]
            #[derive(Clone, Copy, Debug)]
            pub struct $op;

            impl $crate::ops::Declared for $op {
                const INFO: $crate::ops::OpInfo = $crate::ops::OpInfo {
                    name: $name,
                    summary: $crate::ops::declare::line($summary),
                    example: $example,
                    roles: $crate::ops::Roles::$roles.list(),
                    component: $crate::ops::Component::$component,
                    site: $crate::ops::Site::$site,
                    shape: $crate::ops::Shape::Unary,
                    audience: [$($crate::ops::Audience::$audience,)? $crate::ops::Audience::Public][0],
                    need: [$($crate::access::Need::$need,)? $crate::access::Need::Admin][0],
                    audit: [$($crate::ops::Audit::$audit,)? $crate::ops::Audit::Off][0],
                    feature: [$(Some($crate::level::Feature::$feature),)? None][0],
                };
            }

            impl $crate::ops::Operation for $op {
                type Request = $request;
                type Response = $response;
            }
        )*
        $(
            #[doc = $stream_summary]
            #[derive(Clone, Copy, Debug)]
            pub struct $stream;

            impl $crate::ops::Declared for $stream {
                const INFO: $crate::ops::OpInfo = $crate::ops::OpInfo {
                    name: $stream_name,
                    summary: $crate::ops::declare::line($stream_summary),
                    example: $stream_example,
                    roles: $crate::ops::Roles::$stream_roles.list(),
                    component: $crate::ops::Component::$stream_component,
                    site: $crate::ops::Site::Local,
                    shape: $crate::ops::Shape::Stream,
                    audience: $crate::ops::Audience::Public,
                    need: [$($crate::access::Need::$stream_need,)? $crate::access::Need::Admin][0],
                    audit: $crate::ops::Audit::Off,
                    feature: None,
                };
            }
        )*

        /// Every operation, by name.
        pub static ALL: std::sync::LazyLock<Vec<$crate::ops::OpInfo>> =
            std::sync::LazyLock::new(|| {
                $crate::ops::declare::by_name(vec![
                    $(<$op as $crate::ops::Declared>::INFO,)*
                    $(<$stream as $crate::ops::Declared>::INFO,)*
                ])
            });

        /// The operation with this name.
        pub fn find(name: &str) -> Option<&'static $crate::ops::OpInfo> {
            ALL.binary_search_by(|info| info.name.cmp(name)).ok().map(|at| &ALL[at])
        }

        /// What a unary operation takes and answers.
        pub fn schemas(name: &str) -> Option<$crate::ops::Schemas> {
            match name {
                $($name => Some($crate::ops::Schemas::of::<$request, $response>()),)*
                _ => None,
            }
        }

        /// The schemas of a unary operation's request and response, as parts of a larger document.
        // Compiled where it is called, which is optimized less than this crate.
        #[inline]
        pub fn subschemas(
            name: &str,
            requests: &mut schemars::SchemaGenerator,
            responses: &mut schemars::SchemaGenerator,
        ) -> Option<(schemars::Schema, schemars::Schema)> {
            let _ = (&requests, &responses);
            match name {
                $($name => Some((requests.subschema_for::<$request>(), responses.subschema_for::<$response>())),)*
                _ => None,
            }
        }

        /// Carries out every unary operation of this registry.
        pub trait HandlesAll<By>: $($crate::ops::Handles<$op, By> +)* {}
        impl<By, H: $($crate::ops::Handles<$op, By> +)*> HandlesAll<By> for H {}

        /// The route of the streamed operation of a name; `None` if there is none.
        pub fn stream_route<Io: 'static, By: 'static, H>(
            name: &str,
        ) -> Option<$crate::ops::StreamRoute<H, By>>
        where
            H: 'static,
            $($stream: $crate::ops::Streamed<Io>, H: $crate::ops::Opens<$stream, Io, By>,)*
            $($($both: $crate::ops::Streamed<Io>, H: $crate::ops::Opens<$both, Io, By>,)*)?
        {
            match name {
                $($stream_name => Some($crate::ops::StreamRoute::<H, By>::of::<$stream, Io>()),)*
                $($(_ if name == <$both as $crate::ops::Declared>::INFO.name => {
                    Some($crate::ops::StreamRoute::<H, By>::of::<$both, Io>())
                })*)?
                _ => None,
            }
        }

        /// Shows a visitor the unary operation of a name; `None` if there is none.
        pub fn visit<By, H: HandlesAll<By>, V: $crate::ops::Visitor<H, By>>(
            name: &str,
            visitor: V,
        ) -> Option<V::Output> {
            match name {
                $($name => Some(visitor.visit::<$op>()),)*
                _ => None,
            }
        }
    };
}
