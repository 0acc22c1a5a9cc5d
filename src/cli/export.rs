//! `cluster export`: every public pin, in the format that `ipfs-cluster-service state import` reads.

use std::io::Write;

use ipfs_kit_client::ipfs_cluster::{EVERYWHERE, Pin, UNNAMED};
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{self, PinClaimsRequest, PinLsRequest};

use super::error::{Done, VerbResult};
use super::session::{Session, to_value};

/// Writes one line for each root. Allocations stay empty, because no member is a peer of the other cluster.
pub async fn run<W: Write>(session: &mut Session<W>, everywhere: bool) -> VerbResult {
    let mut request = PinLsRequest { limit: Some(PAGE_MAX), ..PinLsRequest::default() };
    let mut private = 0;
    loop {
        let page = session.client.run::<ops::PinLs>(&request).await?;
        private += page.items.iter().filter(|info| info.private).count();
        for info in page.items.iter().filter(|info| !info.private) {
            let mut pin = Pin::of(info);
            if info.claim_count > 1 {
                let request =
                    PinClaimsRequest { cid: info.cid.clone(), prefix: UNNAMED.to_owned() };
                let claims = session.client.run::<ops::PinClaims>(&request).await?.items;
                pin.take_labels(claims.into_iter().filter(|own| !own.private).collect());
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
            if private == 0 {
                return Ok(Done::Fully);
            }
            session.say(&format!(
                "{private} private pins were not exported, because ipfs-cluster would publish them"
            ));
            return Ok(Done::Degraded);
        }
    }
}
