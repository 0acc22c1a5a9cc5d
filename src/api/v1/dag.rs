//! DAGs of any codec over HTTP: CARs and blocks in and out, values, the check of the store.

use axum::body::Body;
use axum::extract::Path;
use axum::http::header::{CONTENT_TYPE, ETAG};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri};
use axum::response::{IntoResponse, Response};
use futures_util::StreamExt;
use ipfs_kit_client::wire;
use ipfs_kit_http::answers::{Answer, begun, json_response};
use ipfs_kit_http::asked::{self, usage};
use ipfs_kit_http::body::{self, Unread};
use ipfs_kit_http::ndjson::{self, LINES_MAX, line};
use ipfs_kit_http::upload;
use ipfs_kit_interface::{CarOptions, Failure, PutOptions, VerifyLine};
use ipfs_kit_model::id::{Cid, ParseError};
use ipfs_kit_model::limits::BLOCK_BYTES_MAX;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::mpsc;

use super::shared::V1;

/// `GET /dag/export/CID`: a DAG as CARv1.
pub async fn export(api: V1, Path(cid): Path<String>, headers: HeaderMap) -> Answer {
    let cid = parse(&cid)?;
    let car = begun(api.node.export_car(cid.clone())).await?;
    let value = |text: String| HeaderValue::try_from(text).expect("a CID is ASCII");
    let answer = [
        (CONTENT_TYPE.as_str(), HeaderValue::from_static(wire::CAR)),
        (ETAG.as_str(), value(format!("\"{cid}.car\""))),
        (wire::CID_HEADER, value(cid.to_string())),
    ];
    Ok((answer, Body::from_stream(api.remembering(headers, car))).into_response())
}

/// `PUT /dag/import`: a CAR in, events out, the last of which says how it ended.
pub async fn import(api: V1, uri: Uri, headers: HeaderMap, body: Body) -> Answer {
    let options: CarOptions = asked::query(&uri, "the options are")?;
    let answer = upload::answer(&headers, body, api.body_idle, |car, events| {
        api.node.import_car(Box::new(car), options, events)
    });
    Ok(answer.await?)
}

/// What is asked of a value.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct ValueQuery {
    /// A CID, optionally followed by a path below it.
    #[serde(default)]
    path: Option<String>,
    /// The codec of the response; `dag-json` by default.
    #[serde(default)]
    codec: Option<String>,
}

/// `GET /dag/value?path=PATH`, or `/dag/value/PATH`: the value there, as dag-json unless `codec` names another one.
pub async fn value(api: V1, path: Option<Path<String>>, uri: Uri) -> Answer {
    let query: ValueQuery = asked::query(&uri, "the query is")?;
    let path = asked::path(path, query.path)?;
    let codec = query.codec.unwrap_or_else(|| "dag-json".into());
    let media = match &*codec {
        "dag-json" => "application/vnd.ipld.dag-json",
        "dag-cbor" => "application/vnd.ipld.dag-cbor",
        _ => "application/octet-stream",
    };
    let bytes = api.node.value(path, codec).await?;
    Ok(([(CONTENT_TYPE, HeaderValue::from_static(media))], bytes).into_response())
}

/// `GET /block/CID`: a block's bytes.
pub async fn block(api: V1, Path(cid): Path<String>) -> Answer {
    let bytes = api.node.block(parse(&cid)?).await?;
    let raw = HeaderValue::from_static("application/vnd.ipld.raw");
    Ok(([(CONTENT_TYPE, raw)], bytes).into_response())
}

/// `PUT /block`: the body becomes a block.
pub async fn put_block(api: V1, uri: Uri, body: Body) -> Answer {
    let options: PutOptions = asked::query(&uri, "the options are")?;
    let data = body::whole(body, BLOCK_BYTES_MAX, api.body_idle).await.map_err(|unread| {
        let failure = unread.failure("the upload", BLOCK_BYTES_MAX);
        match unread {
            Unread::TooLarge => failure.hint("use ipfs-kit add to split larger data into blocks"),
            Unread::CutOff | Unread::Idle(_) => failure,
        }
    })?;
    let put = api.node.put(data, options).await?;
    Ok(json_response(StatusCode::OK, &put))
}

/// `GET /store/verify`: what is found, as lines.
pub async fn verify(api: V1) -> Response {
    let (lines, answer) = mpsc::channel(LINES_MAX);
    tokio::spawn(async move {
        let mut found = api.node.verify();
        while let Some(item) = found.next().await {
            let item = item.unwrap_or_else(|error| VerifyLine::Failed { error });
            if lines.send(line(&item)).await.is_err() {
                return;
            }
        }
    });
    ndjson::response(answer)
}

fn parse(cid: &str) -> Result<Cid, Failure> {
    cid.parse().map_err(|error: ParseError| usage(error.to_string()))
}
