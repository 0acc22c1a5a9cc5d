//! `cluster export`: every pin, in the format that `ipfs-cluster-service state import` reads.

use std::io::Write;

use ipfs_kit_client::ipfs_cluster::{EVERYWHERE, Pin, UNNAMED};
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{self, PinClaimsRequest, PinLsRequest};

use super::error::{Done, VerbResult};
use super::session::{Session, to_value};

/// Writes one line for each root. Allocations stay empty, because no member is a peer of the other cluster.
pub async fn run<W: Write>(session: &mut Session<W>, everywhere: bool) -> VerbResult {
    let mut request = PinLsRequest { limit: Some(PAGE_MAX), ..PinLsRequest::default() };
    loop {
        let page = session.client.run::<ops::PinLs>(&request).await?;
        for info in &page.items {
            let mut pin = Pin::of(info);
            if info.claim_count > 1 {
                let request =
                    PinClaimsRequest { cid: info.cid.clone(), prefix: UNNAMED.to_owned() };
                pin.take_labels(session.client.run::<ops::PinClaims>(&request).await?.items);
            }
            if everywhere {
                (pin.replication_factor_min, pin.replication_factor_max) = (EVERYWHERE, EVERYWHERE);
            }
            let line = format!("{}\n", to_value(&pin)?);
            session.out.bytes(line.as_bytes())?;
        }
        request.after = page.next;
        if request.after.is_none() {
            session.out.flush()?;
            return Ok(Done::Fully);
        }
    }
}
