//! Uploads and downloads. Stored content is only ever sent as an opaque attachment, so it never runs in this origin.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, Bytes};
use axum::http::header::{CONTENT_DISPOSITION, CONTENT_TYPE};
use axum::http::request::Parts;
use axum::http::{StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use ipfs_kit_client::pipe::BlockingReader;
use ipfs_kit_client::wire::{self, AddEnd};
use ipfs_kit_http::answers::{begun, json_response};
use ipfs_kit_http::asked;
use ipfs_kit_interface::{
    AddOptions, Attributes, ByteRange, Failure, ImportError, ImportSink, ImportSource, Items, Node,
};
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{Table, TableFormat, TableOutput, TablePageRequest};

struct FileSource(BlockingReader);

impl ImportSource for FileSource {
    fn drive(mut self: Box<Self>, sink: &mut dyn ImportSink) -> Result<(), ImportError> {
        sink.file(b"", Attributes::default(), &mut self.0)
    }
}

/// Adds the body as one file, with the options of `add` in the query.
pub(crate) async fn upload(
    node: Arc<dyn Node>,
    head: &Parts,
    body: Body,
    body_idle: Duration,
) -> Result<Response, Failure> {
    let options: AddOptions = asked::query(&head.uri, "the options are")?;
    let importing =
        ipfs_kit_http::upload::answer(&head.headers, body, body_idle, |bytes, events| {
            node.add(Box::new(FileSource(bytes)), options, events)
        });
    // A browser reads nothing while it sends, so only the last line, which has the result, is passed on.
    let mut lines = importing.await?.into_body().into_data_stream();
    let mut last = Bytes::new();
    while let Some(Ok(line)) = lines.next().await {
        last = line;
    }
    match serde_json::from_slice::<AddEnd>(&last) {
        Ok(AddEnd::Added(added)) => Ok(json_response(StatusCode::OK, &added)),
        Ok(AddEnd::Failed { error }) => Err(error),
        Err(_) => Err(Failure::new(Code::Internal, "the upload ended without a result")
            .hint("see the node's log, and check the pins before you repeat it")),
    }
}

/// The bytes of a file.
pub(crate) async fn download(node: Arc<dyn Node>, cid: &str) -> Result<Response, Failure> {
    let file = node.cat(cid.to_owned(), ByteRange { offset: 0, length: None }).await?;
    attachment(file.bytes).await
}

/// The rows of the index that the query selects.
pub(crate) async fn export(
    node: Arc<dyn Node>,
    format: &str,
    uri: &Uri,
) -> Result<Response, Failure> {
    let format: TableFormat = serde_json::from_value(format.into())
        .map_err(|error| asked::usage(format!("the format is not valid: {error}")))?;
    let query = asked::query(uri, "the query is")?;
    let request = TablePageRequest { table: Table::Content, query };
    let rows = node.table(request, TableOutput { format, exact: false });
    attachment(rows).await
}

/// A failure after the first bytes aborts the response, so that the browser saves nothing.
async fn attachment(bytes: Items<Bytes>) -> Result<Response, Failure> {
    let bytes = begun(bytes).await?.map(or_io_error);
    let headers = [(CONTENT_TYPE, wire::OCTETS), (CONTENT_DISPOSITION, "attachment")];
    Ok((headers, Body::from_stream(bytes)).into_response())
}

fn or_io_error(item: Result<Bytes, Failure>) -> io::Result<Bytes> {
    item.map_err(|failure| io::Error::other(failure.message))
}
