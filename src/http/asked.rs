//! What a request asks for in its URL.

use axum::extract::{Path, Query};
use axum::http::Uri;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use serde::de::DeserializeOwned;

/// A failure of the client, which asks for something that can't be.
pub fn usage(message: String) -> Failure {
    Failure::new(Code::Usage, message)
}

/// The parameters of a URL; `named` begins the message about those that can't be read, as in "the query is".
pub fn query<T: DeserializeOwned>(uri: &Uri, named: &str) -> Result<T, Failure> {
    match Query::try_from_uri(uri) {
        Ok(Query(query)) => Ok(query),
        Err(error) => Err(usage(format!("{named} not valid: {error}"))),
    }
}

/// The path that a request is about: what stands behind the route, or `path` in the query. Only there it arrives as it
/// was written, whatever its names are: on its way a URL loses `.` and `..`, and the name before them.
pub fn path(behind: Option<Path<String>>, query: Option<String>) -> Result<String, Failure> {
    match (behind, query) {
        (Some(Path(path)), None) | (None, Some(path)) => Ok(path),
        (None, None) => Err(usage("no path given; pass it as ?path=CID/NAME".into())),
        (Some(_), Some(_)) => Err(usage("two paths given; pass only one".into())),
    }
}
