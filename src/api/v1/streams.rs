//! The streams of `/api/v1`: an archive in, bytes and lines out. Nothing is held whole.

use std::io;

use axum::body::Body;
use axum::extract::Path;
use axum::http::header::{ACCEPT_RANGES, CONTENT_LENGTH, CONTENT_RANGE, CONTENT_TYPE, ETAG, RANGE};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use ipfs_kit_client::wire::{self, LsLine};
use ipfs_kit_http::answers::{Answer, begun};
use ipfs_kit_http::asked::{self, usage};
use ipfs_kit_http::ndjson;
use ipfs_kit_http::range::{self, Range};
use ipfs_kit_http::tar_source::TarSource;
use ipfs_kit_http::upload;
use ipfs_kit_interface::{
    AddOptions, Attributes, ByteRange, Failure, ImportError, ImportSink, ImportSource, OpenFile,
    run,
};
use ipfs_kit_model::ops::{ContentStat, PathRequest};
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::mpsc;

use super::handover::HandedFiles;
use super::shared::V1;

/// Entries of a listing that are sent together.
const BATCH: usize = 256;
/// Such batches that wait for a slow client.
const BATCHES_MAX: usize = 8;

/// `PUT /add`: an archive, or the bytes of one file, in; events out, the last of which says how it ended.
pub async fn add(api: V1, uri: Uri, headers: HeaderMap, body: Body) -> Answer {
    // First, so that a client which is refused hears that nobody takes its files.
    let handed = handed(&api, &headers);
    let options: AddOptions = asked::query(&uri, "the options are")?;
    let is_file = headers.get(CONTENT_TYPE).is_some_and(|value| value == wire::OCTETS);
    if is_file && (options.preserve_mode || options.preserve_mtime) {
        let message = "a raw file upload carries no mode or modification time; send it as TAR";
        return Err(usage(message.to_owned()).into());
    }
    let answer = upload::answer(&headers, body, api.body_idle, |bytes, events| {
        let source: Box<dyn ImportSource> = match is_file {
            true => Box::new(FileSource(bytes)),
            false => Box::new(TarSource::new(bytes).beside(handed)),
        };
        api.node.add(source, options, events)
    });
    Ok(answer.await?)
}

/// `GET /cluster/backup`: the cluster's state, without blocks.
pub async fn backup(api: V1, headers: HeaderMap) -> Answer {
    let backup = begun(api.node.backup()).await?;
    let octets = [(CONTENT_TYPE, HeaderValue::from_static(wire::OCTETS))];
    Ok((octets, Body::from_stream(api.remembering(headers, backup))).into_response())
}

/// What the client hands over for its request.
fn handed(api: &V1, headers: &HeaderMap) -> Option<HandedFiles> {
    let ticket = headers.get(wire::TICKET_HEADER).and_then(|ticket| ticket.to_str().ok());
    ticket.and_then(|ticket| api.handovers.take(ticket))
}

/// A single file whose length nobody knows before its end.
struct FileSource<R>(R);

impl<R: io::Read + Send> ImportSource for FileSource<R> {
    fn drive(mut self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        sink.file(b"", Attributes::default(), &mut self.0)
    }
}

/// The range as query parameters, for clients that find headers awkward.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RangeQuery {
    /// A CID, optionally followed by a path below it.
    #[serde(default)]
    path: Option<String>,
    /// The first byte to read.
    #[serde(default)]
    offset: Option<u64>,
    /// The maximum number of bytes; by default, to the end of the file.
    #[serde(default)]
    length: Option<u64>,
}

/// `GET /cat?path=PATH`, or `/cat/PATH`: a file's bytes, or the range that the header or the query asks for. They go to
/// the output that the client has handed over, if it has.
pub async fn cat(api: V1, path: Option<Path<String>>, uri: Uri, headers: HeaderMap) -> Answer {
    let output = handed(&api, &headers);
    let (file, range, partial) = open_range(&api, path, &uri, &headers).await?;
    let OpenFile { cid, size_bytes, bytes, figures } = file;
    if headers.contains_key(wire::STATS_HEADER) {
        api.reads.push(&headers, &figures);
    }
    if let Some(output) = output {
        let written = output.fill(bytes).await?;
        let headers =
            [(wire::CID_HEADER, cid.to_string()), (wire::WRITTEN_HEADER, written.to_string())];
        return Ok(headers.into_response());
    }
    let file = OpenFile { cid, size_bytes, bytes: begun(bytes).await?, figures };
    Ok(file_response(api, headers, file, range, partial))
}

/// Whether the answer is marked as a part (206).
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Partial {
    Yes,
    No,
}

async fn open_range(
    api: &V1,
    path: Option<Path<String>>,
    uri: &Uri,
    headers: &HeaderMap,
) -> Result<(OpenFile, ByteRange, Partial), Failure> {
    let query: RangeQuery = asked::query(uri, "the query is")?;
    let path = asked::path(path, query.path)?;
    let header = headers.get(RANGE).and_then(|value| value.to_str().ok());
    let (range, partial) = match header.and_then(range::parse) {
        Some(Range::From(range)) => (range, Partial::Yes),
        Some(Range::Last(count)) => {
            let request = PathRequest { path: path.clone() };
            let info = run::<ContentStat>(api.node.as_ref(), request).await?;
            let size_bytes = info.size_bytes.unwrap_or(0);
            let offset = size_bytes.saturating_sub(count);
            (ByteRange { offset, length: None }, Partial::Yes)
        }
        None => {
            let offset = query.offset.unwrap_or(0);
            (ByteRange { offset, length: query.length }, Partial::No)
        }
    };
    let file = api.node.cat(path, range).await?;
    Ok((file, range, partial))
}

pub(super) fn file_response(
    api: V1,
    request: HeaderMap,
    file: OpenFile,
    range: ByteRange,
    partial: Partial,
) -> Response {
    let OpenFile { cid, size_bytes, bytes, .. } = file;
    let len_bytes = range::covered_bytes(range, size_bytes);
    let mut headers = HeaderMap::new();
    let cid = cid.to_string();
    let value = |text: String| HeaderValue::try_from(text).expect("it is ASCII without controls");
    headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    headers.insert(CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
    headers.insert(ETAG, value(format!("\"{cid}\"")));
    headers.insert(wire::CID_HEADER, value(cid));
    if partial == Partial::Yes && len_bytes == 0 {
        headers.insert(CONTENT_RANGE, value(format!("bytes */{size_bytes}")));
        return (StatusCode::RANGE_NOT_SATISFIABLE, headers).into_response();
    }
    headers.insert(CONTENT_LENGTH, len_bytes.into());
    let status = if partial == Partial::Yes {
        let last = range.offset + len_bytes - 1;
        let content_range = format!("bytes {}-{last}/{size_bytes}", range.offset);
        headers.insert(CONTENT_RANGE, value(content_range));
        StatusCode::PARTIAL_CONTENT
    } else {
        StatusCode::OK
    };
    (status, headers, Body::from_stream(api.remembering(request, bytes))).into_response()
}

/// What is listed.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ListQuery {
    /// A CID, optionally followed by a path below it.
    #[serde(default)]
    path: Option<String>,
    /// List names and CIDs only, without reading the entries' blocks.
    #[serde(default)]
    names_only: bool,
}

/// `GET /ls?path=PATH`, or `/ls/PATH`: a folder's entries as lines, however many there are.
pub async fn ls(api: V1, path: Option<Path<String>>, uri: Uri) -> Answer {
    let query: ListQuery = asked::query(&uri, "the query is")?;
    let path = asked::path(path, query.path)?;
    let entries = begun(api.node.list(path, query.names_only)).await?;
    let (lines, answer) = mpsc::channel(BATCHES_MAX);
    tokio::spawn(async move {
        // What is there goes out in one piece, and nobody waits for more.
        let mut batches = entries.ready_chunks(BATCH);
        while let Some(batch) = batches.next().await {
            let listed = batch.into_iter().map(|entry| match entry {
                Ok(entry) => LsLine::Entry(entry),
                Err(error) => LsLine::Failed { error },
            });
            if lines.send(ndjson::lines(listed)).await.is_err() {
                return;
            }
        }
    });
    Ok(ndjson::response(answer))
}
