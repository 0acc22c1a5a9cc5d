//! Translates between the CIDs that clients know and the internal roots of private pins.
//!
//! Only requests of clients pass here. Within the cluster a root always means exactly one pin.

use std::any::Any;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::Principal;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, CidRequest, ClaimList, Erased, Line, Operation, PinAddRequest, PinInfo, PinsAddRequest,
    PinsInfo, PinsStatusRequest, Route,
};
use ipfs_kit_core::task::spec::TaskSpec;
use ipfs_kit_handlers::claims::untyped::untyped_claims;
use ipfs_kit_handlers::here::is_pinning;
use ipfs_kit_handlers::here::protect_local_content;
use ipfs_kit_handlers::private::copying::choose_root;
use ipfs_kit_handlers::private::{may_read, readable};
use ipfs_kit_handlers::{Caller, Context};
use ipfs_kit_standalone::requests;

use crate::Operations;
use crate::site::route_request;

/// No internal CID is shorter as text.
const INTERNAL_LEN_MIN: usize = 20;

/// Runs a client's request.
pub(crate) async fn run(
    operations: &Operations,
    route: &Route<Operations, Caller>,
    mut request: Erased,
    caller: Caller,
) -> Result<Erased, Failure> {
    let ctx = &*operations.ctx;
    for root in roots_in(route.name, &mut *request) {
        if root.audience().is_some_and(|audience| !may_read(ctx, caller, audience)) {
            *root = root.public();
        }
    }
    let mut published = Vec::new();
    for pin in pins_in(&mut *request) {
        published.extend(choose_root(ctx, pin, caller).await.map_err(explain)?);
    }
    if ctx.privacy(|privacy| privacy.is_unused())
        && pins_in(&mut *request).iter().all(|it| !it.cid.is_private())
    {
        let mut response = run_as_named(operations, route, request, caller).await?;
        // This node may not have heard of the first private content yet.
        show(&mut *response, caller);
        return Ok(response);
    }
    let mut response =
        Box::pin(run_on_any(operations, route, request, caller)).await.map_err(explain)?;
    show(&mut *response, caller);
    Ok(response)
}

/// Runs a client's request on exactly the roots that it names.
async fn run_as_named(
    operations: &Operations,
    route: &Route<Operations, Caller>,
    request: Erased,
    caller: Caller,
) -> Result<Erased, Failure> {
    if let Some(standalone) = &operations.standalone {
        return Box::pin(requests::run(&standalone.current(), route.name, request, caller)).await;
    }
    let may_lease = is_pinning(&request) && operations.ctx.check_not_leaving().is_ok();
    let request = protect_local_content(&operations.ctx, request).await?;
    let response = match untyped_claims(&operations.ctx, caller) {
        Some(claims) => claims.run(route.name, request).await,
        None => route_request(operations, route, request, caller).await,
    }?;
    if may_lease {
        // The leader ignores a lease whose pin is not committed yet.
        operations.ctx.check_not_leaving().map_err(|error| {
                error.hint("the pin is committed, but its content may leave with this member; check it with `pin.status` on another one")
            })?;
    }
    Ok(response)
}

fn pins_in(request: &mut dyn Any) -> &mut [PinAddRequest] {
    if request.is::<PinAddRequest>() {
        return request.downcast_mut().map(std::slice::from_mut).unwrap_or_default();
    }
    request.downcast_mut().map(|PinsAddRequest { pins }| &mut pins[..]).unwrap_or_default()
}

/// Returns from the function with what an expression makes of a value, if that has one of the types.
macro_rules! by_type {
    ($value:ident: $($type:ty, $it:pat => $result:expr;)*) => {$(
        if $value.is::<$type>() {
            return $value.downcast_mut::<$type>().map(|$it| $result).unwrap_or_default();
        }
    )*};
}

/// The roots of pins that a request names. In all but bulk requests, the first is that of an existing pin.
fn roots_in<'a>(name: &str, request: &'a mut dyn Any) -> Vec<&'a mut Cid> {
    if !name.starts_with("pin") && name != ops::ClaimLs::NAME {
        return Vec::new();
    }
    by_type! { request:
        CidRequest, it => vec![&mut it.cid];
        ops::PinArchiveRequest, it => vec![&mut it.cid];
        ops::PinClaimsRequest, it => vec![&mut it.cid];
        ops::PinDamageRequest, it => vec![&mut it.cid];
        ops::PinKnownRequest, it => it.cid.iter_mut().collect();
        ops::PinRmRequest, it => vec![&mut it.cid];
        ops::PinSetRequest, it => vec![&mut it.cid];
        ops::PinUpdateRequest, it => vec![&mut it.from, &mut it.to];
        ops::PinWaitRequest, it => vec![&mut it.cid];
        ops::ClaimLsRequest, it => it.cids.iter_mut().collect();
        PinsStatusRequest, it => it.pins.iter_mut().map(|pin| &mut pin.cid).collect();
    }
    pins_in(request).iter_mut().map(|pin| &mut pin.cid).collect()
}

/// Runs a request on the public pin that it names, and where that finds nothing, on the private ones.
async fn run_on_any(
    operations: &Operations,
    route: &Route<Operations, Caller>,
    mut request: Erased,
    caller: Caller,
) -> Result<Erased, Failure> {
    let ctx = &*operations.ctx;
    if let Some(ops::ClaimLsRequest { cids, .. }) = request.downcast_mut() {
        let own =
            readable(ctx, caller).first().copied().filter(|_| 2 * cids.len() <= limits::PAGE_MAX);
        cids.extend(Vec::from_iter(
            own.iter().flat_map(|_| cids.iter().map(|cid| cid.for_audience(own))),
        ));
        return run_as_named(operations, route, request, caller).await;
    }
    let roots =
        Vec::from_iter(roots_in(route.name, &mut *request).into_iter().map(|it| it.clone()));
    if roots.is_empty() || !pins_in(&mut *request).is_empty() {
        return run_as_named(operations, route, request, caller).await;
    }
    if request.is::<PinsStatusRequest>() {
        let mut response = run_as_named(operations, route, request, caller).await?;
        if let Some(PinsInfo { items }) = response.downcast_mut() {
            let is_unknown = |line: &Line<_>| matches!(line, Line::Failed { error } if error.code == Code::NotFound);
            let unknown = Vec::from_iter((0..items.len()).filter(|at| is_unknown(&items[*at])));
            let asked = Vec::from_iter(unknown.iter().map(|at| roots[*at].clone()));
            for (nth, pin) in private_pins(ctx, &asked, caller).await?.into_iter().rev() {
                items[unknown[nth]] = Line::Done(pin);
            }
        }
        return Ok(response);
    }
    run_on_each(operations, route, request, &roots[0], caller).await
}

/// The same for a request about one pin. Lists and counts of claims cover the public pin and the private ones.
async fn run_on_each(
    operations: &Operations,
    route: &Route<Operations, Caller>,
    request: Erased,
    root: &Cid,
    caller: Caller,
) -> Result<Erased, Failure> {
    let is_for_all = request.downcast_ref::<ops::PinRmRequest>().is_some_and(|it| it.all);
    let skips_public = request.downcast_ref::<ops::PinWaitRequest>().is_some_and(|it| it.private);
    let mut result = match skips_public {
        true => Err(ipfs_kit_handlers::refusals::not_pinned(root)),
        false => run_as_named(operations, route, route.clone_request(&*request)?, caller).await,
    };
    let is_about_claims = [ops::PinClaims::NAME, ops::PinRm::NAME].contains(&route.name);
    let mut is_done = has_found(&result) && (!is_for_all || result.is_err());
    if is_done && (!is_about_claims || result.is_err() || root.is_private()) {
        return result;
    }
    let mut pins = private_pins(&operations.ctx, std::slice::from_ref(root), caller).await;
    if is_done && route.name == ops::PinRm::NAME {
        // The removal is committed, so its response must not become a failure.
        pins = pins.or(Ok(Vec::new()));
    }
    for (_, pin) in pins? {
        if let Some(ops::PinRemoved { claims_left, .. }) = found(&mut result).filter(|_| is_done) {
            *claims_left += pin.claim_count;
            continue;
        }
        let mut request = route.clone_request(&*request)?;
        roots_in(route.name, &mut *request)
            .into_iter()
            .take(1)
            .for_each(|it| *it = pin.cid.clone());
        let mut private = run_as_named(operations, route, request, caller).await;
        if !has_found(&private) {
            continue;
        }
        match (found::<ClaimList>(&mut result), found::<ClaimList>(&mut private)) {
            (Some(claims), Some(more)) => {
                claims.count += more.count;
                claims.items.append(&mut more.items);
            }
            _ => result = Ok(private?),
        }
        if let Some(ops::PinRemoved { claims_left, .. }) =
            found(&mut result).filter(|_| !root.is_private())
        {
            let public = CidRequest { cid: root.clone() };
            let public = operations.ctx.ask_for::<ops::PinStatus>(public, caller).await;
            *claims_left += public.map_or(0, |pin| pin.claim_count);
        }
        is_done = !is_for_all;
        if is_done && !is_about_claims {
            break;
        }
    }
    result
}

fn found<T: 'static>(result: &mut Result<Erased, Failure>) -> Option<&mut T> {
    result.as_mut().ok()?.downcast_mut()
}

fn has_found(result: &Result<Erased, Failure>) -> bool {
    match result {
        Ok(response) => response.downcast_ref::<ClaimList>().is_none_or(|list| list.count > 0),
        Err(error) => error.code != Code::NotFound && error.code != Code::NotPermitted,
    }
}

/// The private pins on some CIDs that a caller may read, its own first, each with the position of its CID.
async fn private_pins(
    ctx: &Context,
    cids: &[Cid],
    caller: Caller,
) -> Result<Vec<(usize, PinInfo)>, Failure> {
    let (audiences, mut found) = (readable(ctx, caller), Vec::new());
    let mut asked = (0..audiences.len() * cids.len()).peekable();
    while asked.peek().is_some() {
        let page = Vec::from_iter(asked.by_ref().take(limits::PAGE_MAX));
        let root =
            |at: &usize| cids[at % cids.len()].for_audience(Some(audiences[at / cids.len()]));
        let pins = page.iter().map(|at| CidRequest { cid: root(at) }).collect();
        let lines = ctx.ask_for::<ops::PinsStatus>(PinsStatusRequest { pins }, caller).await?.items;
        for (at, line) in page.into_iter().zip(lines) {
            if let Line::Done(pin) = line {
                found.push((at % cids.len(), pin));
            }
        }
    }
    Ok(found)
}

/// Gives a response the CIDs that clients know. Cursors stay as they are.
pub(crate) fn show(response: &mut dyn Any, caller: Caller) {
    // It shares the claims of the operator, but not their content.
    let is_shown = |cid: &Cid| caller.principal != Principal::Anonymous || !cid.is_private();
    if let Some(ops::PinPage { items, .. }) = response.downcast_mut() {
        items.retain(|pin| is_shown(&pin.cid));
    } else if let Some(ClaimList { items, count }) = response.downcast_mut() {
        *count -= items.extract_if(.., |own| !is_shown(&own.cid)).count() as u64;
    } else if let Some(ops::RemoteUsageList { items }) = response.downcast_mut() {
        for pin in items.iter_mut().flat_map(|usage| &mut usage.failing_pins) {
            (pin.cid, pin.reason) = (pin.cid.public(), with_public_cids(&pin.reason));
        }
    } else if let Some(TaskSpec { inputs, .. }) = response.downcast_mut() {
        inputs.iter_mut().for_each(|input| *input = with_public_cids(input));
    }
    for cid in cids_in(response).into_iter().filter(|cid| cid.is_private()) {
        *cid = cid.public();
    }
}

fn cids_in(response: &mut dyn Any) -> Vec<&mut Cid> {
    fn done<T>(lines: &mut [Line<T>]) -> impl Iterator<Item = &mut T> {
        lines.iter_mut().filter_map(|line| if let Line::Done(it) = line { Some(it) } else { None })
    }
    by_type! { response:
        PinInfo, it => vec![&mut it.cid];
        ops::PinPage, it => it.items.iter_mut().map(|pin| &mut pin.cid).collect();
        ops::PinRemoved, it => vec![&mut it.cid];
        ops::PinExplanation, it => vec![&mut it.cid];
        PinsInfo, it => done(&mut it.items).map(|pin| &mut pin.cid).collect();
        ops::PinsAdded, it => done(&mut it.items).map(|pin| &mut pin.cid).collect();
        ClaimList, it => it.items.iter_mut().map(|own| &mut own.cid).collect();
        ops::FilesChanged, it => vec![&mut it.root];
        ops::FilesRevisions, it => it.items.iter_mut().map(|old| &mut old.root).collect();
        ops::TaskInfo, it => it.result.iter_mut().collect();
        ops::TaskPage, it => it.items.iter_mut().flat_map(|task| &mut task.result).collect();
        ops::TaskEvents, it => it.items.iter_mut().flat_map(|task| &mut task.result).collect();
        ops::ItemPage, it => it.items.iter_mut().flat_map(|item| &mut item.result).chain(&mut it.list).collect();
    }
    Vec::new()
}

/// The same for a failure.
pub(crate) fn explain(mut failure: Failure) -> Failure {
    failure.hint = failure.hint.as_deref().map(with_public_cids);
    failure.message = with_public_cids(&failure.message);
    failure
}

fn with_public_cids(text: &str) -> String {
    let words = text.split(|it: char| !it.is_ascii_alphanumeric());
    let cids =
        words.filter(|it| it.len() >= INTERNAL_LEN_MIN).filter_map(|it| it.parse::<Cid>().ok());
    let replace =
        |text: String, cid: Cid| text.replace(&cid.to_string(), &cid.public().to_string());
    cids.filter(Cid::is_private).fold(text.to_owned(), replace)
}
