//! Adds a node's own pins to the cluster, each of its former claims at most once.

use std::collections::BTreeSet;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::codec;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, Line, PinAddRequest, PinsAddRequest};
use ipfs_kit_handlers::many_pins::{COMMAND_BYTES, pins_add};
use ipfs_kit_handlers::offers::Offers;
use ipfs_kit_handlers::{Caller, Context, failure};

/// With the key of its former claim. Roots of an earlier epoch have none.
pub(crate) type Offered = (Option<String>, PinAddRequest);

/// The results are in the order of `pins`.
pub(crate) async fn add_pins(
    ctx: &Context,
    pins: Vec<Offered>,
    caller: Caller,
) -> Result<Vec<Result<(), Failure>>, Failure> {
    let offers = Offers::open(ctx).await?;
    let is_accepted = |key: &Option<String>| key.as_ref().is_some_and(|it| offers.is_accepted(it));
    let mut results = vec![Ok(()); pins.len()];
    let mut rest = Vec::from_iter(pins.into_iter().enumerate());
    rest.retain(|(_, (key, _))| !is_accepted(key));
    while !rest.is_empty() {
        let (mut roots, mut bytes) = (BTreeSet::new(), 0);
        let batch = Vec::from_iter(rest.extract_if(.., |(_, (_, pin))| {
            // A receipt tells claims apart only by their roots.
            let fits = bytes < COMMAND_BYTES && roots.insert(pin.cid.clone());
            bytes += codec::encoded_len(pin);
            fits
        }));
        let items =
            batch.iter().filter_map(|(_, (key, pin))| Some((key.as_deref()?, Some(&pin.cid))));
        let items = Vec::from_iter(items);
        let caller = Caller { request: offers.begin(&items).await?, ..caller };
        let request = PinsAddRequest { pins: batch.iter().map(|(_, it)| it.1.clone()).collect() };
        let added = match caller.principal.user() {
            // Not forwarded: without a token, another member would make them the cluster's claims.
            Some(_) if caller.credential.is_none() => pins_add(ctx, request, caller).await?,
            _ => ctx.ask_for::<ops::PinsAdd>(request, caller).await?,
        };
        // After a retry, the response may describe a command that was never run, because an earlier one had its ID.
        offers.resolve().await?;
        let (mut lines, mut done) = (added.items.into_iter(), Vec::new());
        for (at, (key, pin)) in batch {
            results[at] = match lines.next() {
                _ if is_accepted(&key) => Ok(()),
                Some(Line::Failed { error }) => Err(error),
                Some(Line::Done(_)) if caller.request.is_none() => {
                    done.extend(key);
                    Ok(())
                }
                _ => {
                    Err(failure(Code::Busy, format!("the cluster has not pinned {} yet", pin.cid)))
                }
            };
        }
        offers.accept(&done).await?;
    }
    Ok(results)
}
