//! Answers of JSON lines, each sent as soon as it is there.

use std::io;

use axum::body::{Body, Bytes};
use axum::http::HeaderValue;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use ipfs_kit_client::wire;
use serde::Serialize;
use tokio::sync::mpsc;

/// Lines that wait for a slow client.
pub const LINES_MAX: usize = 64;

/// Whole lines, or why the answer breaks off.
pub type Lines = io::Result<Bytes>;

/// One value as a line.
pub fn line(value: &impl Serialize) -> Lines {
    lines([value])
}

/// A line for each value, to be sent in one piece.
pub fn lines(values: impl IntoIterator<Item = impl Serialize>) -> Lines {
    let mut text = Vec::new();
    for value in values {
        serde_json::to_writer(&mut text, &value)?;
        text.push(b'\n');
    }
    Ok(text.into())
}

/// The answer whose lines come from there; it ends with their sender.
pub fn response(lines: mpsc::Receiver<Lines>) -> Response {
    let stream = futures_util::stream::unfold(lines, |mut lines| async {
        lines.recv().await.map(|next| (next, lines))
    });
    let media = HeaderValue::from_static(wire::NDJSON);
    ([(CONTENT_TYPE, media)], Body::from_stream(stream)).into_response()
}
