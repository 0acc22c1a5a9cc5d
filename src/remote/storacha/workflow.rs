//! The tasks that `space/blob/add` starts.
//!
//! A storage node allocates space (`blob/allocate`), the client sends the bytes and reports that (`http/put`), and the
//! node claims a location for them (`blob/accept`). If the node has the blob already, the response has all receipts.

use ipfs_kit_content::cid::{Block, Cid};
use ipfs_kit_content::ipld::Ipld;
use ipfs_kit_core::remote::{RemoteError, RemoteFault};

use super::archive::Archive;
use super::delegation::Ability;
use super::key::Key;
use super::receipt::{self, Receipt, Response};
use super::ucan::capability;
use super::value::{at, bytes_at, integer_at, lacks, link_at, list_at, text_at, text_of};

const ALLOCATE: &str = "blob/allocate";
const PUT: &str = "http/put";
const ACCEPT: &str = "blob/accept";
/// Forked tasks that are searched. The official service forks at most ten.
const FORKS_MAX: usize = 64;
const HEADERS_MAX: usize = 64;

/// Where a storage node expects a blob.
#[derive(Debug)]
pub(super) struct Address {
    pub(super) url: String,
    pub(super) headers: Vec<(String, String)>,
}

/// What is left to do for a blob, in this order.
#[derive(Debug)]
pub(super) struct Workflow {
    /// Absent if the bytes need not be sent.
    pub(super) address: Option<Address>,
    /// The receipt to hand in; absent if the service has one.
    pub(super) put_receipt: Option<Block>,
    pub(super) accept_task: Cid,
    /// The blob's URL; absent until `accept_task` has succeeded.
    pub(super) location: Option<String>,
}

impl Workflow {
    /// Reads the response to `space/blob/add`.
    pub(super) fn of(response: &Response) -> Result<Self, RemoteError> {
        response.receipt.result(Ability::BlobAdd.name())?;
        let blocks = &response.blocks;
        let allocation = Receipt::find(blocks, fork(response, ALLOCATE)?);
        let allocation = allocation.ok_or_else(|| lacks("the receipt of the allocation"))?;
        let allocated = allocation.result(ALLOCATE)?;
        let (put_task, accept_task) = (fork(response, PUT)?, fork(response, ACCEPT)?);
        let accepted = Receipt::find(blocks, accept_task).filter(Receipt::is_ok);
        let location = accepted.map(|receipt| location(blocks, receipt)).transpose()?;
        if Receipt::find(blocks, put_task).is_some_and(|receipt| receipt.is_ok()) {
            return Ok(Self { address: None, put_receipt: None, accept_task, location });
        }
        let address = match at(allocated, &["address"]) {
            None | Some(Ipld::Null) => None,
            Some(value) => Some(address(value).ok_or_else(|| lacks("a valid upload address"))?),
        };
        let key = blocks.value(&put_task).and_then(|task| put_key(&task));
        let key = key.ok_or_else(|| lacks("the key for the receipt of the upload"))?;
        Ok(Self {
            address,
            put_receipt: Some(receipt::issue(&key, put_task)?),
            accept_task,
            location,
        })
    }
}

fn fork(response: &Response, ability: &str) -> Result<Cid, RemoteError> {
    let has_ability = |task: &Cid| {
        let task = response.blocks.value(task);
        task.as_ref().and_then(capability).and_then(|it| text_at(it, &["can"])) == Some(ability)
    };
    let task = response.receipt.forks().take(FORKS_MAX).find(has_ability);
    task.ok_or_else(|| lacks(&format!("the task {ability}")))
}

fn address(value: &Ipld) -> Option<Address> {
    let Ipld::Map(fields) = at(value, &["headers"])? else { return None };
    if fields.len() > HEADERS_MAX {
        return None;
    }
    let mut headers = Vec::new();
    for (name, field) in fields {
        headers.push((name.clone(), text_of(field)?.to_owned()));
    }
    Some(Address { url: text_at(value, &["url"])?.to_owned(), headers })
}

/// The task `http/put` carries the key that must sign its receipt.
fn put_key(task: &Ipld) -> Option<Key> {
    let keys = at(list_at(task, &["fct"])?.first()?, &["keys"])?;
    Key::decode(bytes_at(keys, &["keys", text_at(keys, &["id"])?])?)
}

/// The URL in the location claim that a receipt of `blob/accept` links to.
pub(super) fn location(blocks: &Archive, accepted: Receipt) -> Result<String, RemoteError> {
    let site = link_at(&accepted.into_result(ACCEPT)?, &["site"]);
    let claim = site.and_then(|site| blocks.value(&site));
    let claim = claim.as_ref().and_then(capability).ok_or_else(|| lacks("the location claim"))?;
    if integer_at(claim, &["nb", "range", "offset"]).is_some_and(|offset| offset != 0) {
        let reason =
            "the storage node keeps the blob inside another object, which is not supported";
        return Err(RemoteError::new(RemoteFault::Refused, reason));
    }
    let urls = list_at(claim, &["nb", "location"]).unwrap_or_default();
    let url = urls.iter().filter_map(text_of).find(|url| url.starts_with("http"));
    url.map(str::to_owned).ok_or_else(|| lacks("an HTTP location"))
}
