//! The streams of mutable files, and the links of a DAG.

use std::io::{self, Read};

use axum::body::{Body, Bytes};
use axum::http::{HeaderMap, Uri};
use futures_util::{StreamExt, stream};
use ipfs_kit_client::pipe::BlockingReader;
use ipfs_kit_client::wire::RefLine;
use ipfs_kit_http::answers::{Answer, begun};
use ipfs_kit_http::{asked, ndjson, upload};
use ipfs_kit_interface::{self as api, ByteRange, Failure, Items, OpenFile};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{FilesRead, FilesWrite, FilesWriteOptions, Refs, RefsOptions};
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::mpsc;

use super::shared::V1;
use super::streams::{Partial, file_response};

/// Bytes of an upload that are passed on at once.
const PIECE_BYTES: u64 = 1 << 20;
/// Links that are sent together.
const BATCH: usize = 256;
/// Such batches that wait for a slow client.
const BATCHES_MAX: usize = 8;

/// The part of a file to read.
#[derive(Debug, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadQuery {
    /// The file's absolute path.
    path: String,
    /// The first byte to read.
    #[serde(default)]
    offset: u64,
    /// The maximum number of bytes; by default, to the end of the file.
    #[serde(default)]
    length: Option<u64>,
}

/// `GET /files/read?path=PATH`: a mutable file's bytes.
pub async fn read(api: V1, uri: Uri, headers: HeaderMap) -> Answer {
    let ReadQuery { path, offset, length } = asked::query(&uri, "the query is")?;
    let range = ByteRange { offset, length };
    let OpenFile { cid, size_bytes, bytes, figures } =
        api::open::<FilesRead>(api.node.as_ref(), (path, range)).await?;
    let file = OpenFile { cid, size_bytes, bytes: begun(bytes).await?, figures };
    Ok(file_response(api, headers, file, range, Partial::No))
}

/// `PUT /files/write?path=PATH`: the body is written to a mutable file. The only line has the result.
pub async fn write(api: V1, uri: Uri, headers: HeaderMap, body: Body) -> Answer {
    let options: FilesWriteOptions = asked::query(&uri, "the options are")?;
    let answer = upload::answer(&headers, body, api.body_idle, |reader, _| {
        api::open::<FilesWrite>(api.node.as_ref(), (options, pieces(reader)))
    });
    Ok(answer.await?)
}

/// An upload as a stream. One that breaks off ends with a failure.
fn pieces(reader: BlockingReader) -> Items<Bytes> {
    let pieces = stream::try_unfold(reader, |mut reader| async move {
        let read = tokio::task::spawn_blocking(move || {
            let mut piece = Vec::new();
            reader.by_ref().take(PIECE_BYTES).read_to_end(&mut piece)?;
            io::Result::Ok((Bytes::from(piece), reader))
        });
        match read.await.map_err(io::Error::other).and_then(|read| read) {
            Ok((piece, reader)) => Ok((!piece.is_empty()).then_some((piece, reader))),
            Err(error) => Err(Failure::new(Code::Read, format!("cannot read the upload: {error}"))
                .hint("nothing was written; send it again")),
        }
    });
    pieces.boxed()
}

/// `GET /refs?path=PATH`: links as lines.
pub async fn refs(api: V1, uri: Uri) -> Answer {
    let options: RefsOptions = asked::query(&uri, "the query is")?;
    let links = api::open::<Refs>(api.node.as_ref(), options).await?;
    let links = begun(links).await?;
    let (lines, answer) = mpsc::channel(BATCHES_MAX);
    tokio::spawn(async move {
        let mut batches = links.ready_chunks(BATCH);
        while let Some(batch) = batches.next().await {
            let listed = batch.into_iter().map(|link| match link {
                Ok(link) => RefLine::Link(link),
                Err(error) => RefLine::Failed { error },
            });
            if lines.send(ndjson::lines(listed)).await.is_err() {
                return;
            }
        }
    });
    Ok(ndjson::response(answer))
}
