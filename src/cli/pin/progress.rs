//! The bytes that holders have fetched, in `pin status` and while a command waits.

use std::io::Write;
use std::time::Duration;

use ipfs_kit_client::Client;
use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{CidRequest, PinInfo, PinProgress, ReplicaProgress};
use ipfs_kit_core::pin::ReplicaState;
use serde_json::Value;

use crate::error::CliError;
use crate::session::{Session, to_value};

const EVERY: Duration = Duration::from_secs(1);

/// Empty if the node can't tell, since the pin's status stands without it.
async fn of(client: &Client, cid: &Cid) -> Vec<ReplicaProgress> {
    let list = client.run::<PinProgress>(&CidRequest { cid: cid.clone() }).await;
    list.map(|list| list.items).unwrap_or_default()
}

/// The pin, with `fetch` in each incomplete replica whose holder has responded.
pub(super) async fn added_to(client: &Client, info: &PinInfo) -> Result<Value, CliError> {
    let mut pin = to_value(info)?;
    if info.replicas.iter().any(|replica| replica.state == ReplicaState::Assigned) {
        for ReplicaProgress { node, fetch } in of(client, &info.cid).await {
            let at = info.replicas.iter().position(|replica| Some(replica.node) == node);
            if let (Some(at), Some(fetch)) = (at, fetch) {
                pin["replicas"][at]["fetch"] = to_value(&fetch)?;
            }
        }
    }
    Ok(pin)
}

/// `, 12 MiB fetched`.
pub(super) fn fetched(fetch: &Value) -> String {
    let Some(bytes @ 1..) = fetch["bytes"].as_u64() else { return String::new() };
    let source = if fetch["source"] == "outside" { " from outside" } else { "" };
    format!(", {} fetched{source}", display_size(bytes))
}

/// Runs `work`, and meanwhile reports the bytes of the holder that has fetched most.
pub(super) async fn during<T>(
    client: &Client,
    cid: &Cid,
    mut report: impl FnMut(u64),
    work: impl Future<Output = T>,
) -> T {
    let reporting = async {
        loop {
            tokio::time::sleep(EVERY).await;
            let fetches = of(client, cid).await.into_iter().filter_map(|replica| replica.fetch);
            if let Some(bytes @ 1..) = fetches.map(|fetch| fetch.bytes).max() {
                report(bytes);
            }
        }
    };
    tokio::select! {
        biased;
        done = work => done,
        never = reporting => never,
    }
}

/// [`during`], with a progress line that appears with the first bytes.
pub(super) async fn shown<W: Write, T>(
    session: &Session<W>,
    cid: &Cid,
    work: impl Future<Output = T>,
) -> T {
    let mut line = None;
    let report = |bytes| line.get_or_insert_with(|| session.progress("fetching", None)).set(bytes);
    during(&session.client, cid, report, work).await
}
