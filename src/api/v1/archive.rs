//! `GET /get`: everything at and below a path as TAR.

use axum::body::Body;
use axum::extract::Path;
use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderMap, HeaderValue, Uri};
use axum::response::IntoResponse;
use futures_util::StreamExt;
use ipfs_kit_client::pipe::pipe;
use ipfs_kit_client::tarball::DirectoryNames;
use ipfs_kit_client::wire::{self, ArchiveEnd};
use ipfs_kit_content::name;
use ipfs_kit_http::answers::Answer;
use ipfs_kit_http::asked::{self, usage};
use ipfs_kit_http::tar_writer;
use ipfs_kit_interface::Walked;
use schemars::JsonSchema;
use serde::Deserialize;

use super::shared::V1;

/// How an archive is to be.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ArchiveQuery {
    /// A CID, optionally followed by a path below it.
    #[serde(default)]
    path: Option<String>,
    /// The name of its root; `.` without one.
    #[serde(default)]
    root: Option<String>,
}

/// `GET /get?path=PATH`, or `/get/PATH`: everything at and below a path as TAR, with `.` or `root` as its root.
pub async fn get(api: V1, path: Option<Path<String>>, uri: Uri, headers: HeaderMap) -> Answer {
    let query: ArchiveQuery = asked::query(&uri, "the query is")?;
    let path = asked::path(path, query.path)?;
    let root_name = query.root.map(|root| name::parse(&root));
    if let Some(reason) = root_name.as_deref().and_then(name::impossible) {
        return Err(usage(format!("invalid root name: {reason}")).into());
    }
    let mut entries = api.node.walk(path);
    // The first entry decides between an error with a status code and a stream.
    let Some(Walked::Entry(first)) = entries.next().await.transpose()? else {
        return Err(usage("the path does not exist".into()).into());
    };
    let root = first.cid.to_string();
    let entries = futures_util::stream::iter([Ok(Walked::Entry(first))]).chain(entries);
    let (sender, receiver) = pipe();
    tokio::spawn(async move {
        let result = tokio::select! {
            biased;
            () = sender.gone() => return,
            result = tar_writer::write(&*api.node, entries, root_name, DirectoryNames::WithSlash, &sender) => result,
        };
        match result {
            Ok(left_out) => {
                // Before the end, since then the client may ask.
                if !left_out.is_empty() {
                    api.remember(&headers, &left_out.to_failure());
                }
                api.archives.push(&headers, &ArchiveEnd { complete: left_out.is_empty() });
                // The client is gone if the end can't be sent.
                let _ = sender.end().await;
            }
            Err(failure) => api.remember(&headers, &failure),
        }
    });
    let tar = HeaderValue::from_static(wire::TAR);
    let cid = HeaderValue::try_from(root).expect("a CID is ASCII");
    let body = Body::from_stream(receiver.into_stream());
    let recorded = (wire::RECORDED_HEADER, HeaderValue::from_static("1"));
    Ok(([(CONTENT_TYPE.as_str(), tar), (wire::CID_HEADER, cid), recorded], body).into_response())
}
