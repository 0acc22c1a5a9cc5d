//! Dials members back at the addresses that they advertise.

#[cfg(test)]
mod tests;

use std::time::Duration;

use ipfs_kit_core::id::PeerKey;
use tokio::time::{Instant, sleep_until, timeout_at};

use crate::ports::Peers;

/// How long one dial may take.
pub const DIAL_WITHIN: Duration = Duration::from_secs(5);
/// All that is said of a dial that did not reach the member.
const NOT_REACHED: &str = "it did not respond at that address";

/// Whether a member answers at an address. Why it does not is in this node's log and goes nowhere else: a member that lies
/// about its address would learn what there is in this node's network.
pub async fn dial_back(
    peers: &dyn Peers,
    key: PeerKey,
    addr: &str,
    within: Duration,
) -> Result<(), String> {
    let dialled = in_equal_time(peers.probe(key, addr.to_owned()), within).await;
    dialled.map_err(|reason| {
        tracing::warn!(%key, %addr, %reason, "a member can't be reached at an advertised address");
        NOT_REACHED.to_owned()
    })
}

/// Every failure takes all of the time, or it would tell a port that is closed from one that is open and silent.
async fn in_equal_time(
    dial: impl Future<Output = Result<(), String>>,
    within: Duration,
) -> Result<(), String> {
    let until = Instant::now() + within;
    let reason = match timeout_at(until, dial).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(reason)) => reason,
        Err(_) => format!("no answer within {} s", within.as_secs()),
    };
    sleep_until(until).await;
    Err(reason)
}
