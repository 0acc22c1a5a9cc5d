//! Building and reading IPLD values.

use ipfs_kit_content::cid::{Cid, Codec};
use ipfs_kit_content::ipld::{self, Ipld};
use ipfs_kit_core::remote::{RemoteError, RemoteFault};

pub(super) fn map<'a>(entries: impl IntoIterator<Item = (&'a str, Ipld)>) -> Ipld {
    Ipld::Map(entries.into_iter().map(|(key, value)| (key.to_owned(), value)).collect())
}

pub(super) fn text(text: &str) -> Ipld {
    Ipld::String(text.to_owned())
}

pub(super) fn encode(codec: Codec, value: &Ipld) -> Result<Vec<u8>, RemoteError> {
    ipld::encode(codec, value).map_err(|error| {
        RemoteError::new(RemoteFault::Refused, format!("the request cannot be encoded: {error}"))
    })
}

/// The value below a path of map keys. It follows no links.
pub(super) fn at<'a>(value: &'a Ipld, path: &[&str]) -> Option<&'a Ipld> {
    path.iter().try_fold(value, |here, key| match here {
        Ipld::Map(entries) => entries.get(*key),
        _ => None,
    })
}

pub(super) fn text_at<'a>(value: &'a Ipld, path: &[&str]) -> Option<&'a str> {
    at(value, path).and_then(text_of)
}

pub(super) fn link_at(value: &Ipld, path: &[&str]) -> Option<Cid> {
    at(value, path).and_then(link_of)
}

pub(super) fn bytes_at<'a>(value: &'a Ipld, path: &[&str]) -> Option<&'a [u8]> {
    if let Ipld::Bytes(bytes) = at(value, path)? { Some(bytes.as_slice()) } else { None }
}

pub(super) fn integer_at(value: &Ipld, path: &[&str]) -> Option<i128> {
    if let Ipld::Integer(number) = at(value, path)? { Some(*number) } else { None }
}

pub(super) fn list_at<'a>(value: &'a Ipld, path: &[&str]) -> Option<&'a [Ipld]> {
    if let Ipld::List(list) = at(value, path)? { Some(list.as_slice()) } else { None }
}

pub(super) fn text_of(value: &Ipld) -> Option<&str> {
    if let Ipld::String(text) = value { Some(text.as_str()) } else { None }
}

pub(super) fn link_of(value: &Ipld) -> Option<Cid> {
    if let Ipld::Link(cid) = value { Some(*cid) } else { None }
}

/// The error for a response that lacks something which the protocol requires.
pub(super) fn lacks(what: &str) -> RemoteError {
    RemoteError::new(RemoteFault::Endpoint, format!("the service's response lacks {what}"))
}
