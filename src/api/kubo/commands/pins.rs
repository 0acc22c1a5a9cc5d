//! `pin/*`. Listings show every complete pin of the cluster; changes touch only this API's claim.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use futures_util::TryStreamExt;
use ipfs_kit_interface::{self as api, Items};
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::limits::PAGE_MAX;
use ipfs_kit_model::ops::{
    self, BlockRef, CidRequest, PinInfo, PinLsRequest, PinStatusKind, PinUpdateRequest,
    RefsOptions, RemoteCopyState,
};
use serde_json::{Value, json};

use super::claims;
use crate::call::Call;
use crate::error::{Error, failed};
use crate::reply::{Lines, Outcome, Reply};

const PROGRESS_EVERY: Duration = Duration::from_millis(500);
/// The usual size of a block. Transfers count bytes, while clients watch a number of blocks to detect a stall.
const BLOCK_BYTES: u64 = 256 << 10;

pub(crate) async fn add(call: Call) -> Outcome {
    let name = claims::claim_name(call.text("name").unwrap_or_default())?;
    Ok(Reply::lines(|out| async move {
        let mut pins = Vec::new();
        for path in &call.arguments {
            let cid = call.resolve_text(path).await?;
            let pinned = add_one(&call, &cid, &name, &out).await;
            pinned.map_err(|error| failed(format!("pin: {error}")))?;
            pins.push(call.cid_text(&cid));
        }
        out.send(json!({ "Pins": pins })).await;
        Ok(())
    }))
}

async fn add_one(call: &Call, cid: &Cid, name: &str, out: &Lines) -> Result<(), Error> {
    let pinning = pin!(async {
        // A root that can't be found must not leave a claim behind.
        call.block(cid).await?;
        claims::pin(call, cid, name, !call.flag("recursive")).await
    });
    tokio::select! {
        biased;
        pinned = pinning => pinned,
        () = report_progress(call, cid, out), if call.flag("progress") => Ok(()),
    }
}

/// Never returns.
async fn report_progress(call: &Call, cid: &Cid, out: &Lines) {
    loop {
        tokio::time::sleep(PROGRESS_EVERY).await;
        // There is no progress before the pin exists.
        let progress = call.run::<ops::PinProgress>(CidRequest { cid: cid.clone() }).await;
        let bytes: u64 = progress
            .map_or(0, |list| list.items.iter().filter_map(|it| it.fetch).map(|it| it.bytes).sum());
        out.send(json!({ "Progress": bytes.div_ceil(BLOCK_BYTES), "Bytes": bytes })).await;
    }
}

pub(crate) async fn rm(call: Call) -> Outcome {
    let mut pins = Vec::new();
    for path in &call.arguments {
        let cid = call.resolve_text(path).await?;
        claims::unpin(&call, &cid, call.flag("recursive")).await?;
        pins.push(call.cid_text(&cid));
    }
    Ok(Reply::Value(json!({ "Pins": pins })))
}

pub(crate) async fn update(call: Call) -> Outcome {
    let from = call.resolve_text(call.argument(0)).await?;
    let to = call.resolve_text(call.argument(1)).await?;
    let name = own_recursive(&call, &from).await?;
    let (old_name, name) =
        name.ok_or_else(|| failed("'from' cid was not recursively pinned already"))?;
    if from != to {
        if own_recursive(&call, &to).await?.is_some() {
            return Err(failed("'to' cid was already recursively pinned"));
        }
        call.block(&to).await?;
        claims::prepare(&call, &to, false).await?;
        let request = PinUpdateRequest {
            from: from.clone(),
            to: to.clone(),
            name: old_name,
            new_name: Some(name.clone()),
            expires_in_ms: None,
            unpin: call.flag("unpin"),
            source: Source::Kubo,
        };
        claims::wait(&call, call.run::<ops::PinUpdate>(request).await?, &name).await?;
    }
    Ok(Reply::Value(json!({ "Pins": [call.cid_text(&from), call.cid_text(&to)] })))
}

/// If the caller has a recursive claim: its [name](claims::Own::name), and the name for its successor.
async fn own_recursive(call: &Call, cid: &Cid) -> Result<Option<(Option<String>, String)>, Error> {
    let Some(pin) = claims::status(call, cid).await? else { return Ok(None) };
    let own = claims::own(call, &pin).await?.into_iter().find(|claim| !claim.is_direct);
    match own.map(|claim| claim.name) {
        Some(None) => claims::claim_name(claims::shown_name(&pin)).map(|name| Some((None, name))),
        name => Ok(name.flatten().map(|name| (Some(name.clone()), name))),
    }
}

/// Reads all pins, a page at a time.
struct Pages {
    request: Option<PinLsRequest>,
    page: std::vec::IntoIter<PinInfo>,
}

impl Pages {
    fn new() -> Self {
        let request = PinLsRequest { limit: Some(PAGE_MAX), ..PinLsRequest::default() };
        Self { request: Some(request), page: Vec::new().into_iter() }
    }

    async fn next(&mut self, call: &Call) -> Result<Option<PinInfo>, Error> {
        loop {
            if let Some(pin) = self.page.next() {
                return Ok(Some(pin));
            }
            let Some(request) = self.request.take() else { return Ok(None) };
            let page = call.run::<ops::PinLs>(request.clone()).await?;
            self.request = page.next.map(|next| PinLsRequest { after: Some(next), ..request });
            self.page = page.items.into_iter();
        }
    }
}

async fn blocks_below(call: &Call, root: &Cid) -> Result<Items<BlockRef>, Error> {
    let options =
        RefsOptions { path: root.to_string(), recursive: true, unique: true, max_depth: None };
    Ok(api::open::<ops::Refs>(call.node(), options).await?)
}

fn type_of(pin: &PinInfo) -> &'static str {
    if pin.direct { "direct" } else { "recursive" }
}

/// The output of `pin/ls`: a line for each pin, or one map at the end.
struct Listing<'a> {
    call: &'a Call,
    out: &'a Lines,
    keys: BTreeMap<String, Value>,
}

pub(crate) async fn ls(call: Call) -> Outcome {
    let wanted = call.text("type").unwrap_or_default();
    if !["all", "direct", "indirect", "recursive"].contains(&wanted) {
        return Err(failed(format!(
            "invalid type '{wanted}', must be one of {{direct, indirect, recursive, all}}"
        )));
    }
    Ok(Reply::lines(|out| async move {
        let mut listing = Listing { call: &call, out: &out, keys: BTreeMap::new() };
        if call.arguments.is_empty() {
            listing.all().await?;
        }
        for path in &call.arguments {
            listing.one(path).await?;
        }
        if !call.flag("stream") {
            let keys = listing.keys;
            let value = if keys.is_empty() { json!({}) } else { json!({ "Keys": keys }) };
            out.send(value).await;
        }
        Ok(())
    }))
}

impl Listing<'_> {
    fn wants(&self, kind: &str) -> bool {
        self.call.text("type").is_some_and(|wanted| wanted == "all" || wanted == kind)
    }

    fn name_filter(&self) -> &str {
        self.call.text("name").unwrap_or_default()
    }

    async fn emit(&mut self, cid: &Cid, kind: &str, name: &str) {
        let shows_names = self.call.flag("names") || !self.name_filter().is_empty();
        let (cid, name) = (self.call.cid_text(cid), if shows_names { name } else { "" });
        if !self.call.flag("stream") {
            self.keys.insert(cid, json!({ "Type": kind, "Name": name }));
            return;
        }
        let mut line = json!({ "Cid": cid, "Type": kind });
        if !name.is_empty() {
            line["Name"] = json!(name);
        }
        self.out.send(line).await;
    }

    async fn all(&mut self) -> Result<(), Error> {
        let walks = self.wants("indirect") && self.name_filter().is_empty();
        let (mut pages, mut seen, mut roots) =
            (Pages::new(), self.call.node().reader()?.new_visited(), Vec::new());
        while let Some(pin) = pages.next(self.call).await? {
            if !is_pinned(&pin) {
                continue;
            }
            let name = claims::shown_name(&pin);
            if self.wants(type_of(&pin)) && name.contains(self.name_filter()) {
                self.emit(&pin.cid, type_of(&pin), name).await;
            }
            if walks {
                seen.insert(&pin.cid.to_cid())?;
                roots.extend(is_walkable(&pin).then_some(pin.cid));
            }
        }
        for root in &roots {
            let mut blocks = blocks_below(self.call, root).await?;
            while let Some(block) = blocks.try_next().await? {
                if seen.insert(&block.cid.to_cid())? {
                    self.emit(&block.cid, "indirect", "").await;
                }
            }
        }
        Ok(())
    }

    async fn one(&mut self, path: &str) -> Result<(), Error> {
        let cid = self.call.resolve_text(path).await?;
        let pin = claims::status(self.call, &cid).await?;
        if let Some(pin) = pin.filter(|pin| is_pinned(pin) && self.wants(type_of(pin))) {
            self.emit(&cid, type_of(&pin), claims::shown_name(&pin)).await;
            return Ok(());
        }
        let mut pages = Pages::new();
        while self.wants("indirect") {
            let Some(pin) = pages.next(self.call).await? else { break };
            if !is_walkable(&pin) {
                continue;
            }
            let mut blocks = blocks_below(self.call, &pin.cid).await?;
            while let Some(block) = blocks.try_next().await? {
                if block.cid == cid {
                    let kind = format!("indirect through {}", self.call.cid_text(&pin.cid));
                    self.emit(&cid, &kind, "").await;
                    return Ok(());
                }
            }
        }
        Err(failed(format!("path '{path}' is not pinned")))
    }
}

/// Whether the whole content is stored somewhere, which is what a listed pin means in Kubo. A holder that is only
/// restarting still counts.
fn is_pinned(pin: &PinInfo) -> bool {
    let is_stored = pin.remotes.iter().any(|copy| copy.state == RemoteCopyState::Stored);
    pin.replicas_live > 0
        || pin.durable_copies() > 0
        || (is_stored && pin.status != PinStatusKind::Failed)
}

/// Whether a pin protects blocks below its root. One without a replica does not yet.
fn is_walkable(pin: &PinInfo) -> bool {
    !pin.direct && !pin.cid.is_raw() && (pin.replicas_live > 0 || pin.durable_copies() > 0)
}

/// Why a pin is not complete.
fn defect(pin: &PinInfo) -> Option<String> {
    if pin.replicas_max > 0 && matches!(pin.status, PinStatusKind::Failed | PinStatusKind::Pinning)
    {
        return Some(format!(
            "{} of {} replicas are complete",
            pin.replicas_live, pin.replicas_min
        ));
    }
    let is_damaged = pin.remotes.iter().any(|copy| copy.state == RemoteCopyState::Damaged);
    (pin.replicas_max == 0 && (is_damaged || pin.unavailable))
        .then(|| "the pin is archived, and a remote copy is damaged".to_owned())
}

pub(crate) async fn verify(call: Call) -> Outcome {
    if call.flag("verbose") && call.flag("quiet") {
        return Err(failed("the --verbose and --quiet options can not be used at the same time"));
    }
    Ok(Reply::lines(|out| async move {
        let mut pages = Pages::new();
        while let Some(listed) = pages.next(&call).await? {
            // A standalone node looks for missing blocks only when it is asked for one pin.
            let pin = match listed.replicas.is_empty() {
                true => claims::status(&call, &listed.cid).await?,
                false => Some(listed),
            };
            let Some(pin) = pin.filter(|pin| !pin.direct) else { continue };
            let cid = call.cid_text(&pin.cid);
            if let Some(why) = defect(&pin) {
                out.send(json!({ "Cid": cid, "BadNodes": [{ "Cid": cid, "Err": why }] })).await;
            } else if call.flag("verbose") {
                out.send(json!({ "Cid": cid, "Ok": true })).await;
            }
        }
        Ok(())
    }))
}
