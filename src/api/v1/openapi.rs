//! The OpenAPI 3.1 document of `/api/v1`, generated from the routes and the operation registry.

use axum::http::StatusCode;
use axum::response::Response;
use ipfs_kit_client::wire::PREFIX;
use ipfs_kit_http::answers::json_response;
use ipfs_kit_model::ops::{self, Audience, OpInfo};
use ipfs_kit_model::proto::OperationFailure;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Map, Value, json};

use super::endpoint::{Content, Endpoint};
use super::routes::{CALL, JSON, endpoints};

/// Where the node serves the document, below `/api/v1`.
pub(super) const PATH: &str = "/openapi.json";

pub(super) async fn serve() -> Response {
    json_response(StatusCode::OK, &document(|info| info.audience == Audience::Public))
}

/// The document, with the operations that `include` accepts.
pub fn document(include: fn(&OpInfo) -> bool) -> Value {
    let mut schemas = Generators::new();
    let mut paths = Map::new();
    let mut add = |path: &str, method: &str, operation: Value| {
        paths.entry(format!("{PREFIX}{path}")).or_insert(json!({}))[method] = operation;
    };
    for endpoint in endpoints().iter().filter(|endpoint| endpoint.path != CALL) {
        add(endpoint.path, endpoint.method, schemas.route(endpoint, endpoint.path));
        if endpoint.has_path_suffix {
            let path = format!("{}/{{path}}", endpoint.path);
            add(&path, endpoint.method, schemas.route(endpoint, &path));
        }
    }
    for info in ops::ALL.iter().filter(|info| include(info)) {
        if let Some(call) = schemas.call(info) {
            add(&format!("/call/{}", info.name), "post", call);
        }
    }
    let own = responses(json!({ JSON: {} }));
    add(
        PATH,
        "get",
        json!({ "operationId": "get_openapi_json", "summary": "This document", "responses": own }),
    );
    let failure = schemas.responses.subschema_for::<OperationFailure>();
    json!({
        "openapi": "3.1.0",
        "info": {
            "title": "ipfs-kit",
            "version": env!("CARGO_PKG_VERSION"),
            "description": "The native API of a node. Requests through api.sock need no token. The schema of an application/x-ndjson body describes one line.",
        },
        "security": [{ "token": [] }],
        "paths": paths,
        "components": {
            "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } },
            "responses": { "Error": { "description": "An error with a stable code.", "content": { JSON: { "schema": failure } } } },
            "schemas": schemas.definitions(),
        },
    })
}

/// A type has two schemas, because a field with a default is optional in a request and present in a response. Those
/// of requests are inlined, so that the names are left to those of responses.
struct Generators {
    requests: SchemaGenerator,
    responses: SchemaGenerator,
}

const DEFINITIONS: &str = "/components/schemas";

impl Generators {
    fn new() -> Self {
        let settings = SchemaSettings::draft2020_12();
        let requests = settings.clone().for_deserialize().with(|it| it.inline_subschemas = true);
        let responses =
            settings.for_serialize().with(|it| it.definitions_path = DEFINITIONS.into());
        Self { requests: requests.into_generator(), responses: responses.into_generator() }
    }

    fn definitions(mut self) -> Map<String, Value> {
        self.responses.take_definitions(true)
    }

    fn route(&mut self, endpoint: &Endpoint, path: &str) -> Value {
        let in_path: Vec<&str> =
            path.split('/').filter_map(|it| it.strip_prefix('{')?.strip_suffix('}')).collect();
        let text = json!({ "type": "string" });
        let mut parameters: Vec<Value> = in_path
            .iter()
            .map(|name| json!({ "name": name, "in": "path", "required": true, "schema": text }))
            .collect();
        let query = endpoint
            .query
            .map(|schema_of| schema_of(&mut self.requests).to_value())
            .unwrap_or_default();
        for (name, schema) in query["properties"].as_object().into_iter().flatten() {
            if !in_path.contains(&name.as_str()) {
                parameters.push(json!({ "name": name, "in": "query", "schema": schema }));
            }
        }
        let words = path.split(['/', '{', '}']).filter(|word| !word.is_empty());
        let id = [endpoint.method].into_iter().chain(words).collect::<Vec<_>>().join("_");
        let mut operation = json!({
            "operationId": id,
            "summary": endpoint.summary,
            "parameters": parameters,
            "responses": responses(content(&endpoint.produces, &mut self.responses)),
        });
        if !endpoint.consumes.is_empty() {
            let content = content(&endpoint.consumes, &mut self.requests);
            operation["requestBody"] = json!({ "required": true, "content": content });
        }
        operation
    }

    /// `None` for a streamed operation, which has a route of its own.
    fn call(&mut self, info: &OpInfo) -> Option<Value> {
        let (request, response) =
            ops::subschemas(info.name, &mut self.requests, &mut self.responses)?;
        let example = serde_json::from_str::<Value>(info.example).ok();
        Some(json!({
            "operationId": info.name,
            "summary": info.summary,
            "x-roles": info.roles,
            "requestBody": { "content": { JSON: { "schema": request, "example": example } } },
            "responses": responses(json!({ JSON: { "schema": response } })),
        }))
    }
}

fn content(media_types: &[Content], generator: &mut SchemaGenerator) -> Value {
    let described = media_types.iter().map(|(media_type, schema_of)| {
        (*media_type, schema_of.map_or(json!({}), |of| json!({ "schema": of(generator) })))
    });
    described.collect()
}

fn responses(content: Value) -> Value {
    json!({
        "200": { "description": "Success.", "content": content },
        "default": { "$ref": "#/components/responses/Error" },
    })
}
