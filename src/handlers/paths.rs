//! Users' paths to content.

use std::borrow::Cow;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, NameResolveRequest};

use crate::{Caller, Context, failure};

/// The root of a path, and the names below it.
pub fn split_path(path: &str) -> Result<(Cid, &str), Failure> {
    let trimmed = path.strip_prefix("/ipfs/").or(path.strip_prefix("ipfs://")).unwrap_or(path);
    let (root, rest) = trimmed.split_once('/').unwrap_or((trimmed, ""));
    let root = root.parse().map_err(|error: ipfs_kit_core::id::ParseError| {
        failure(Code::Usage, error.to_string()).hint("a path is CID or CID/name/…")
    })?;
    Ok((root, rest))
}

/// What follows the prefix of an IPNS path. Clients and URL routes drop the leading slash.
pub fn below_ipns(path: &str) -> Option<&str> {
    ["/ipns/", "ipns://", "ipns/"].into_iter().find_map(|prefix| path.strip_prefix(prefix))
}

/// A path that begins with a CID: the given one, with its name resolved if it is an IPNS path.
pub(crate) async fn immutable_path<'a>(
    ctx: &Context,
    path: &'a str,
    caller: Caller,
) -> Result<Cow<'a, str>, Failure> {
    if below_ipns(path).is_none() {
        return Ok(Cow::Borrowed(path));
    }
    let request = NameResolveRequest { name: path.to_owned(), nocache: false };
    Ok(Cow::Owned(ctx.ask_for::<ops::NameResolve>(request, caller).await?.path))
}
