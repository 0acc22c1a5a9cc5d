//! A route with its handler and its description, so that the router and the OpenAPI document can't disagree.

use axum::Router;
use axum::handler::Handler;
use axum::routing::{self, MethodRouter};
use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::shared::V1;

/// Generates the schema of a type.
pub type SchemaOf = fn(&mut SchemaGenerator) -> Schema;

/// One route below `/api/v1`.
pub struct Endpoint {
    /// In lower case.
    pub method: &'static str,
    /// In the router's syntax.
    pub path: &'static str,
    pub summary: &'static str,
    /// The struct whose fields are its query parameters.
    pub query: Option<SchemaOf>,
    /// Whether the parameter `path` may also follow the route, as in `/cat/CID/name`.
    pub has_path_suffix: bool,
    /// Media types of the request's body.
    pub consumes: Vec<Content>,
    /// Media types of the response's body.
    pub produces: Vec<Content>,
    handler: MethodRouter<V1>,
}

/// A media type, with the schema of the body or, for JSON lines, of one line.
pub type Content = (&'static str, Option<SchemaOf>);

macro_rules! methods {
    ($($method:ident)*) => {$(
        pub fn $method<H: Handler<T, V1>, T: 'static>(path: &'static str, handler: H, summary: &'static str) -> Endpoint {
            Endpoint::new(stringify!($method), path, routing::$method(handler), summary)
        }
    )*};
}

methods!(get post put);

impl Endpoint {
    fn new(
        method: &'static str,
        path: &'static str,
        handler: MethodRouter<V1>,
        summary: &'static str,
    ) -> Self {
        let (consumes, produces) = (Vec::new(), Vec::new());
        Self {
            method,
            path,
            summary,
            query: None,
            has_path_suffix: false,
            consumes,
            produces,
            handler,
        }
    }

    pub fn query<T: JsonSchema>(self) -> Self {
        Self { query: Some(T::json_schema), ..self }
    }

    pub fn path_suffix(self) -> Self {
        Self { has_path_suffix: true, ..self }
    }

    pub fn consumes(mut self, media_type: &'static str) -> Self {
        self.consumes.push((media_type, None));
        self
    }

    pub fn consumes_as<T: JsonSchema>(mut self, media_type: &'static str) -> Self {
        self.consumes.push((media_type, Some(SchemaGenerator::subschema_for::<T>)));
        self
    }

    pub fn produces(mut self, media_type: &'static str) -> Self {
        self.produces.push((media_type, None));
        self
    }

    pub fn produces_as<T: JsonSchema>(mut self, media_type: &'static str) -> Self {
        self.produces.push((media_type, Some(SchemaGenerator::subschema_for::<T>)));
        self
    }

    pub fn add_to(self, mut router: Router<V1>) -> Router<V1> {
        if self.has_path_suffix {
            router = router.route(&format!("{}/{{*path}}", self.path), self.handler.clone());
        }
        router.route(self.path, self.handler)
    }
}
