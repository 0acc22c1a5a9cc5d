//! `/pins` and `/allocations`. A listing is read and sent a page at a time.

use std::slice;

use bytes::Bytes;
use futures_util::future::try_join_all;
use futures_util::{StreamExt, stream};
use ipfs_kit_client::ipfs_cluster::Pin;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::limits::PAGE_MAX;
use ipfs_kit_model::ops::{
    self, CidRequest, Line, NameResolveRequest, PathRequest, PinInfo, PinLsRequest, PinStatusKind,
    PinsStatusRequest,
};
use ipfs_kit_model::pin::ReplicaState;

use crate::call::Call;
use crate::claims;
use crate::directory::Peers;
use crate::options::PinOptions;
use crate::query::{invalid, parse_cid};
use crate::reply::{Outcome, Reply, write_line};
use crate::status::{Filter, Status};

/// The first page is small, so that the first line does not wait for a full one.
const FIRST_PAGE: usize = 32;
/// Pins whose claims are read concurrently.
const DESCRIBED_AT_ONCE: usize = 16;
/// Pins that one request looks up; few enough that the response is never cut short.
const LOOKUP_MAX: usize = 32;

/// What a listing has for each pin.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Listing {
    /// Its options and holders.
    Allocations,
    /// Its status.
    Statuses,
    /// Its status, if it had a failed replica, which is retried first.
    Recovered,
}

/// The root that a path leads to. A plain CID needs no block.
async fn resolve(call: &Call, path: &str) -> Result<Cid, Failure> {
    let mut path = path.to_owned();
    if path.starts_with("/ipns/") {
        let request = NameResolveRequest { name: path, nocache: false };
        path = call.run::<ops::NameResolve>(request).await?.path;
    }
    if let Some(root) = path.strip_prefix("/ipfs/").filter(|rest| !rest.contains('/')) {
        return parse_cid(root);
    }
    let entry = call.run::<ops::ContentStat>(PathRequest { path: path.clone() }).await?;
    entry.cid.ok_or_else(|| Failure::new(Code::Content, format!("{path} has an invalid CID")))
}

async fn describe(call: &Call, info: &PinInfo) -> Result<Pin, Failure> {
    let peers = call.directory.peers(slice::from_ref(info)).await?;
    claims::describe(call, &peers, info).await
}

pub(crate) async fn pin(call: &Call, path: &str) -> Outcome {
    let options = PinOptions::of(call).await?;
    let cid = resolve(call, path).await?;
    let update = options.update.clone().filter(|from| *from != cid);
    let info = match &update {
        Some(from) => claims::update(call, from, &cid, &options).await?,
        None => claims::pin(call, &cid, options).await?,
    };
    let pin = describe(call, &info).await?;
    let named: Vec<String> =
        call.query.list("user-allocations").into_iter().map(str::to_owned).collect();
    let user_allocations = Some(named).filter(|named| !named.is_empty());
    Reply::json(&Pin { user_allocations, pin_update: update, ..pin })
}

pub(crate) async fn unpin(call: &Call, path: &str) -> Outcome {
    let cid = resolve(call, path).await?;
    let info = call.run::<ops::PinStatus>(CidRequest { cid: cid.clone() }).await?;
    let pin = describe(call, &info).await?;
    claims::unpin(call, &cid).await?;
    Reply::json(&pin)
}

pub(crate) async fn allocation(call: &Call, cid: &str) -> Outcome {
    let request = CidRequest { cid: parse_cid(cid)? };
    // ipfs-cluster's text. Its client prints errors to standard output, where scripts search for the CID.
    let absent = || Failure::new(Code::NotFound, "pin is not part of the pinset");
    let info = call.find::<ops::PinStatus>(request).await?.ok_or_else(absent)?;
    Reply::json(&describe(call, &info).await?)
}

pub(crate) fn allocations(call: Call) -> Outcome {
    let types = call.query.list("filter");
    let mut has_pins = types.is_empty();
    for name in types {
        match name {
            "all" | "pin" => has_pins = true,
            "meta-pin" | "clusterdag-pin" | "shard-pin" => {}
            other => return Err(invalid("filter", other, "pin or all")),
        }
    }
    if has_pins { list(call, Listing::Allocations) } else { Ok(Reply::Empty) }
}

/// Appends the status of a CID, whose pin is `found`, unless the filter leaves no peer.
async fn write_status(
    call: &Call,
    text: &mut Vec<u8>,
    cid: &Cid,
    found: Option<PinInfo>,
    filter: &Filter,
) -> Result<(), Failure> {
    let peers = call.directory.peers(found.as_slice()).await?;
    let mut write =
        |status: Status<'_>| if status.is_empty() { Ok(()) } else { write_line(text, &status) };
    match found {
        Some(info) => {
            let pin = claims::describe(call, &peers, &info).await?;
            write(Status::of(&pin, &info, &peers, filter))
        }
        None => write(Status::unpinned(cid, call.now_ms(), &peers, filter)),
    }
}

pub(crate) async fn status(call: &Call, cid: &str) -> Outcome {
    let (cid, mut text) = (parse_cid(cid)?, Vec::new());
    let filter = Filter::any_state(&call.query)?;
    let found = call.find::<ops::PinStatus>(CidRequest { cid: cid.clone() }).await?;
    if let Some(info) = &found
        && let Some(note) = claims::kept_by_others(call, info).await?
    {
        let peers = call.directory.peers(&[]).await?;
        return Reply::json(
            &Status::unpinned(&cid, call.now_ms(), &peers, &filter).with_error(&note),
        );
    }
    write_status(call, &mut text, &cid, found, &filter).await?;
    Ok(Reply::Json(text))
}

pub(crate) async fn recover(call: &Call, cid: &str) -> Outcome {
    let (cid, mut text) = (parse_cid(cid)?, Vec::new());
    let filter = Filter::any_state(&call.query)?;
    let found = retry(call, &cid).await?;
    write_status(call, &mut text, &cid, found, &filter).await?;
    Ok(Reply::Json(text))
}

/// Retries the failed replicas of a pin; `None` if it does not exist.
async fn retry(call: &Call, cid: &Cid) -> Result<Option<PinInfo>, Failure> {
    match call.find::<ops::PinRecover>(CidRequest { cid: cid.clone() }).await? {
        Some(info) => Ok(Some(info)),
        // It may have been a block that was not found.
        None => call.find::<ops::PinStatus>(CidRequest { cid: cid.clone() }).await,
    }
}

pub(crate) async fn status_all(call: Call) -> Outcome {
    let mut cids = Vec::new();
    for text in call.query.list("cids") {
        cids.push(parse_cid(text)?);
    }
    if cids.is_empty() {
        return list(call, Listing::Statuses);
    }
    let (filter, mut text) = (Filter::of(&call.query)?, Vec::new());
    for chunk in cids.chunks(LOOKUP_MAX) {
        let pins = chunk.iter().map(|cid| CidRequest { cid: cid.clone() }).collect();
        let lines = call.run::<ops::PinsStatus>(PinsStatusRequest { pins }).await?.items;
        if lines.len() != chunk.len() {
            return Err(Failure::new(Code::Protocol, "the node did not answer for every pin"));
        }
        for (at, line) in lines.into_iter().enumerate() {
            let found = match line {
                Line::Done(info) => Some(info),
                Line::Failed { error } if error.code == Code::NotFound => None,
                Line::Failed { error } => return Err(error),
            };
            write_status(&call, &mut text, &chunk[at], found, &filter).await?;
        }
    }
    Ok(Reply::lines(text))
}

/// Streams every pin.
pub(crate) fn list(call: Call, listing: Listing) -> Outcome {
    let filter = match listing {
        Listing::Allocations => Filter::default(),
        Listing::Statuses | Listing::Recovered => Filter::of(&call.query)?,
    };
    let request = Some(PinLsRequest { limit: Some(FIRST_PAGE), ..PinLsRequest::default() });
    let pages = Pages { call, listing, filter, request };
    Ok(Reply::Lines(stream::try_unfold(pages, Pages::advance).boxed()))
}

struct Pages {
    call: Call,
    listing: Listing,
    filter: Filter,
    /// `None` after the last page.
    request: Option<PinLsRequest>,
}

impl Pages {
    /// The lines of the next page, which may be none.
    async fn advance(mut self) -> Result<Option<(Bytes, Self)>, Failure> {
        let Some(request) = self.request.take() else { return Ok(None) };
        let page = self.call.run::<ops::PinLs>(request).await?;
        self.request = page.next.map(|next| PinLsRequest {
            after: Some(next),
            limit: Some(PAGE_MAX),
            ..PinLsRequest::default()
        });
        let infos = match self.listing {
            Listing::Recovered => self.retried(page.items).await?,
            Listing::Allocations | Listing::Statuses => page.items,
        };
        let text = self.lines(&infos).await?;
        Ok(Some((text.into(), self)))
    }

    async fn retried(&self, infos: Vec<PinInfo>) -> Result<Vec<PinInfo>, Failure> {
        let peers = self.call.directory.peers(&infos).await?;
        let mut retried = Vec::new();
        for info in &infos {
            if has_failed(info, &peers, self.filter.is_local) {
                retried.extend(retry(&self.call, &info.cid).await?);
            }
        }
        Ok(retried)
    }

    async fn lines(&self, infos: &[PinInfo]) -> Result<Vec<u8>, Failure> {
        let peers = self.call.directory.peers(infos).await?;
        let mut text = Vec::new();
        for chunk in infos.chunks(DESCRIBED_AT_ONCE) {
            let mut describing = Vec::with_capacity(chunk.len());
            for info in chunk {
                describing.push(claims::describe(&self.call, &peers, info));
            }
            let pins = try_join_all(describing).await?;
            for (pin, info) in pins.iter().zip(chunk) {
                if self.listing == Listing::Allocations {
                    write_line(&mut text, pin)?;
                    continue;
                }
                let status = Status::of(pin, info, &peers, &self.filter);
                if !status.is_empty() {
                    write_line(&mut text, &status)?;
                }
            }
        }
        Ok(text)
    }
}

/// Whether a replica has failed; with `is_local`, this node's.
fn has_failed(info: &PinInfo, peers: &Peers, is_local: bool) -> bool {
    if info.status == PinStatusKind::Failed && (peers.is_standalone || !is_local) {
        return true;
    }
    info.replicas.iter().any(|replica| {
        let is_own = peers.members.get(&replica.node).is_some_and(|it| it.peer == peers.own.peer);
        matches!(replica.state, ReplicaState::Failed { .. }) && (is_own || !is_local)
    })
}
