//! The requests of `top`. All of them only read.

use std::time::Duration;

use ipfs_kit_client::{Client, Error};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, CidRequest, Nothing, Overview, PinKnownRequest, PinLsRequest, PinPage, TaskItemsRequest,
    TaskLsRequest, TaskRequest,
};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::app::Query;
use super::listing::{self, Listing, Page};
use crate::error::CliError;

/// How long the node may take to answer.
const WITHIN: Duration = Duration::from_secs(10);
/// Pins or tasks in one page.
const PAGE_ROWS: usize = 200;

async fn in_time<T>(request: impl Future<Output = Result<T, Error>>) -> Result<T, CliError> {
    let Ok(answer) = tokio::time::timeout(WITHIN, request).await else {
        let what = format!("the node did not answer within {} s", WITHIN.as_secs());
        return Err(CliError::new(Code::Timeout, what).hint("check it with ipfs-kit doctor"));
    };
    Ok(answer?)
}

pub(super) async fn overview(client: &Client) -> Result<Overview, CliError> {
    in_time(client.run::<ops::ClusterOverview>(&Nothing {})).await
}

/// The content of a page; `None` if it is made from the overview.
pub(super) async fn list(client: &Client, query: &Query) -> Result<Option<Listing>, CliError> {
    in_time(ask(client, query)).await
}

async fn ask(client: &Client, Query { page, filter }: &Query) -> Result<Option<Listing>, Error> {
    let listing = match page {
        Page::Overview | Page::Members | Page::Member(_) => return Ok(None),
        Page::Pins(after) => {
            let (pins, is_stale) = pins(client, &pin_request(after.clone(), filter)).await?;
            listing::pins(&pins).marked_stale(is_stale)
        }
        Page::Pin(cid) => {
            let request = PinKnownRequest { cid: Some(cid.clone()), ..PinKnownRequest::default() };
            let (pins, is_stale) = pins(client, &request).await?;
            let gone = || Listing::note(format!("{cid} is not pinned"));
            pins.items.first().map_or_else(gone, listing::pin).marked_stale(is_stale)
        }
        Page::Tasks(after) => {
            let (state, limit) = (state_named(filter), Some(PAGE_ROWS));
            let request = TaskLsRequest { state, namespace: None, after: *after, limit };
            listing::tasks(&client.run::<ops::TaskLs>(&request).await?)
        }
        Page::Task(id, from) => {
            let task = client.run::<ops::TaskShow>(&TaskRequest { id: *id }).await?;
            let request = TaskItemsRequest { id: *id, from: *from };
            listing::task(&task, &client.run::<ops::TaskItems>(&request).await?)
        }
    };
    Ok(Some(listing))
}

/// There may be millions of pins, so the node applies the filter: a CID, a status, or part of a name.
pub(super) fn pin_request(after: Option<Cid>, filter: &str) -> PinKnownRequest {
    let status = state_named(filter);
    let name = Some(filter.to_owned()).filter(|name| !name.is_empty() && status.is_none());
    let page = PinLsRequest { after, limit: Some(PAGE_ROWS), name, status, archived: None };
    PinKnownRequest { cid: filter.parse().ok(), page }
}

fn state_named<T: DeserializeOwned>(name: &str) -> Option<T> {
    serde_json::from_value(Value::String(name.to_owned())).ok()
}

/// The pins, and whether they are only the last known ones.
async fn pins(client: &Client, request: &PinKnownRequest) -> Result<(PinPage, bool), Error> {
    let current = match &request.cid {
        None => client.run::<ops::PinLs>(&request.page).await,
        Some(cid) => {
            let pin = client.run::<ops::PinStatus>(&CidRequest { cid: cid.clone() }).await;
            pin.map(|pin| PinPage { items: vec![pin], next: None })
        }
    };
    match current {
        Err(error) if error.code() == Code::NoQuorum => {
            Ok((client.run::<ops::PinKnown>(request).await?, true))
        }
        current => Ok((current?, false)),
    }
}
