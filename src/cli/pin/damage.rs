//! `pin damage`.

use std::io::Write;

use ipfs_kit_core::ops::{PinDamage, PinDamageRequest};

use crate::error::{Done, VerbResult};
use crate::output::Column;
use crate::session::{Session, to_value};

static PATHS: &[Column] = &[Column::text("PATH", "/path"), Column::text("CID", "/cid")];

/// Degraded if there is any. `word` is the CID or the name of the pin.
pub(super) async fn list<W: Write>(session: &mut Session<W>, word: &str) -> VerbResult {
    let (cid, _) = crate::names::pin(&session.client, word).await?;
    let mut request = PinDamageRequest { cid, after: None };
    // The first page comes before the first byte, so that a failure leaves no half table.
    let mut page = session.client.run::<PinDamage>(&request).await?;
    let (mut rows, mut count) = (session.out.rows(PATHS), 0);
    loop {
        for item in &page.items {
            rows.push(&to_value(item)?)?;
            count += 1;
        }
        request.after = page.next;
        if request.after.is_none() {
            break;
        }
        page = session.client.run::<PinDamage>(&request).await?;
    }
    rows.finish()?;
    session.say(&format!("entries that the holders of this pin cannot supply: {count}"));
    Ok(if count == 0 { Done::Fully } else { Done::Degraded })
}
