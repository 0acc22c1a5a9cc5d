//! The cluster's tables over HTTP.

use axum::body::Body;
use axum::extract::Path;
use axum::http::header::{ACCEPT, CONTENT_TYPE};
use axum::http::{HeaderMap, Uri};
use axum::response::IntoResponse;
use ipfs_kit_http::answers::{Answer, begun};
use ipfs_kit_http::asked::{self, usage};
use ipfs_kit_interface::Failure;
use ipfs_kit_model::ops::{TableFormat, TableOutput, TablePageRequest, TableQuery};
use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::shared::V1;

const FORMAT: &str = "format=";
const EXACT: &str = "exact=";

/// The parameters of the route.
#[derive(JsonSchema)]
#[expect(
    dead_code,
    reason = "only its schema is used: serde can't flatten a query string with numbers"
)]
pub struct Parameters {
    #[serde(flatten)]
    query: TableQuery,
    /// The output format.
    format: Option<TableFormat>,
    /// Write text in CSV and TSV unchanged, also where a spreadsheet or a terminal would execute it.
    exact: Option<bool>,
}

/// `GET /tables/NAME?where=…&columns=…`. The format is said by `?format=`, as in `NAME.parquet`, or by `Accept`.
pub async fn table(api: V1, Path(name): Path<String>, uri: Uri, headers: HeaderMap) -> Answer {
    let pairs = uri.query().unwrap_or_default().split('&');
    let format = pairs.clone().find_map(|pair| pair.strip_prefix(FORMAT));
    let exact = pairs.clone().find_map(|pair| pair.strip_prefix(EXACT)).map(str::parse);
    let exact = exact.unwrap_or(Ok(false)).map_err(|_| usage("exact is true or false".into()))?;
    let others: Vec<&str> =
        pairs.filter(|pair| !pair.starts_with(FORMAT) && !pair.starts_with(EXACT)).collect();
    let others = format!("/?{}", others.join("&")).parse().expect("it is a part of a valid one");
    let query = asked::query(&others, "the query is")?;
    let (name, extension) = name.split_once('.').map_or((&*name, None), |(a, b)| (a, Some(b)));
    let format = match format.or(extension) {
        Some(format) => read("format", format)?,
        None => accepted(&headers).unwrap_or_default(),
    };
    let request = TablePageRequest { table: read("table", name)?, query };
    let bytes = begun(api.node.table(request, TableOutput { format, exact })).await?;
    let media = TableFormat::MEDIA_TYPES.into_iter().find(|(of, _)| *of == format);
    let media = media.map(|(_, media)| [(CONTENT_TYPE, media)]);
    Ok((media, Body::from_stream(api.remembering(headers, bytes))).into_response())
}

fn accepted(headers: &HeaderMap) -> Option<TableFormat> {
    let accept = headers.get(ACCEPT)?.to_str().ok()?;
    // Many HTTP libraries accept JSON by default, and their users expect the Arrow stream.
    let mut known = TableFormat::MEDIA_TYPES.into_iter().filter(|(it, _)| *it != TableFormat::Json);
    Some(known.find(|(_, media)| accept.contains(media))?.0)
}

fn read<T: DeserializeOwned>(what: &str, word: &str) -> Result<T, Failure> {
    serde_json::from_value(word.into())
        .map_err(|error| usage(format!("the {what} is not valid: {error}")))
}
