//! A read-only S3 server for the objects that a release's remotes stored.

use std::path::PathBuf;

use axum::extract::State;
use axum::http::{HeaderMap, Method, StatusCode, Uri};
use axum::response::{IntoResponse, Response};

use crate::harness::Place;

/// Serves until the test ends.
pub(super) async fn serve(place: &Place) {
    let address = std::fs::read_to_string(place.path("bucket.addr")).unwrap();
    let listener = tokio::net::TcpListener::bind(address.trim()).await.unwrap();
    let router = axum::Router::new().fallback(respond).with_state(place.path(""));
    tokio::spawn(async move { axum::serve(listener, router).await.unwrap() });
}

async fn respond(
    State(root): State<PathBuf>,
    method: Method,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let (Method::GET, Some(range)) = (method, headers.get("range")) else {
        return StatusCode::FORBIDDEN.into_response();
    };
    let Ok(object) = std::fs::read(root.join(&uri.path()[1..])) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let (first, last) = range.to_str().unwrap()["bytes=".len()..].split_once('-').unwrap();
    let first: usize = first.parse().unwrap();
    let last = last.parse::<usize>().unwrap().min(object.len() - 1);
    let headers = [
        ("content-range", format!("bytes {first}-{last}/{}", object.len())),
        ("etag", "\"0\"".to_owned()),
        ("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT".to_owned()),
    ];
    (StatusCode::PARTIAL_CONTENT, headers, object[first..=last].to_vec()).into_response()
}
