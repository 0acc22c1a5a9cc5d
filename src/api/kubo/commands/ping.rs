//! `ping`: round trips to an IPFS peer, one a second.

use std::time::Duration;

use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{self, Nothing};
use serde_json::{Value, json};

use super::network::peer_address;
use crate::call::Call;
use crate::error::failed;
use crate::reply::{Outcome, Reply};

const INTERVAL: Duration = Duration::from_secs(1);

/// Clients take an event without text for an answered ping.
fn event(is_success: bool, time_ns: u64, text: &str) -> Value {
    json!({ "Success": is_success, "Time": time_ns, "Text": text })
}

pub(crate) async fn ping(call: Call) -> Outcome {
    let (request, id) = peer_address(call.argument(0));
    if call.run::<ops::Id>(Nothing {}).await?.id == id {
        return Err(failed("error: can't ping self"));
    }
    let count = call.int("count").unwrap_or_default();
    if count <= 0 {
        return Err(failed(format!("ping count must be greater than 0, was {count}")));
    }
    // Before the first event, so that a client that reads no trailers sees the error too.
    let peer = match call.run::<ops::SwarmConnect>(request.clone()).await {
        Ok(found) => found.peer,
        Err(error) if error.is(Code::Usage) => {
            return Err(failed(format!(
                "failed to parse peer address {:?}: {error}",
                request.peer
            )));
        }
        Err(error) => return Err(failed(format!("peer lookup failed: {error}"))),
    };
    Ok(Reply::lines(|out| async move {
        out.send(event(true, 0, &format!("PING {peer}."))).await;
        let (mut answered, mut total_ns) = (0_u64, 0_u64);
        for round in 0..count {
            if round > 0 {
                tokio::time::sleep(INTERVAL).await;
            }
            let line = match call.run::<ops::SwarmPing>(request.clone()).await {
                Ok(trip) => {
                    (answered, total_ns) = (answered + 1, total_ns.saturating_add(trip.time_ns));
                    event(true, trip.time_ns, "")
                }
                Err(error) => event(false, 0, &format!("Ping error: {error}")),
            };
            out.send(line).await;
        }
        if answered == 0 {
            return Err(failed("ping failed"));
        }
        let average_ms = total_ns as f64 / answered as f64 / 1e6;
        out.send(event(true, 0, &format!("Average latency: {average_ms:.2}ms"))).await;
        Ok(())
    }))
}
