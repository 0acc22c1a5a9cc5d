//! A made-up API: it has a path that is open to everybody, one that needs a token, and forms of its own for tokens and
//! errors.

use std::borrow::Cow;
use std::sync::Arc;

use axum::Router;
use axum::http::header::WWW_AUTHENTICATE;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use ipfs_kit_http::{Access, Api, Context, Purpose};
use ipfs_kit_interface::{Failure, Node};

pub struct Shelf {
    node: Arc<dyn Node>,
}

impl Shelf {
    pub fn new(context: &Context) -> Self {
        Self { node: Arc::clone(&context.node) }
    }
}

impl Api for Shelf {
    fn owns(&self, path: &str) -> bool {
        path.starts_with("/shelf/")
    }

    fn routes(&self) -> Router {
        let node = Arc::clone(&self.node);
        let books = move || async move { node.call("status".into(), "{}".into()).await.unwrap() };
        Router::new()
            .route("/shelf/hours", get(async || "always"))
            .route("/shelf/books", get(books))
    }

    fn access(&self, path: &str) -> Access {
        match path {
            "/shelf/hours" => Access::Open,
            _ => Access::Token(Purpose::Api),
        }
    }

    fn token<'a>(&self, headers: &'a HeaderMap) -> Option<Cow<'a, [u8]>> {
        let card = headers.get("authorization")?.as_bytes().strip_prefix(b"Card ")?;
        Some(card.into())
    }

    fn is_early(&self, path: &str) -> bool {
        path == "/shelf/hours"
    }

    fn refusal(&self, failure: &Failure) -> Response {
        let status = StatusCode::from_u16(failure.code.http_status()).unwrap();
        let text = format!("sorry: {}\n", failure.code);
        (status, [(WWW_AUTHENTICATE, "Card")], text).into_response()
    }
}
