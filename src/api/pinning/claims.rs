//! The operations on the claim of one request, run as its caller.

use ipfs_kit_interface::{self as api, Failure, Node};
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{
    self, ClaimList, ClaimLsRequest, Nothing, OwnClaim, PinAddRequest, PinClaimsRequest,
    PinRmRequest,
};

use crate::error::no_such_request;
use crate::objects::RequestId;

/// Fails unless the caller can have several claims on a root. On a standalone node, callers without a named user share
/// one pin for each root, which a request would rename and its removal would unpin.
pub(crate) async fn check_has_claims(node: &dyn Node) -> Result<(), Failure> {
    if api::run::<ops::Whoami>(node, Nothing {}).await?.user.is_some() {
        return Ok(());
    }
    match api::run::<ops::NodeKnown>(node, Nothing {}).await {
        Err(failure) if failure.code == Code::NotRunning => {
            let message = "a standalone node accepts pin requests only from named users";
            Err(Failure::new(Code::NotPermitted, message)
                .hint("create a user with `user.add`, and a token for it with `api.token.create`"))
        }
        members => members.map(drop),
    }
}

pub(crate) async fn add(node: &dyn Node, request: PinAddRequest) -> Result<OwnClaim, Failure> {
    let id = RequestId { cid: request.cid.clone(), name: request.name.clone() };
    let metadata = request.metadata.clone();
    let pin = api::run::<ops::PinAdd>(node, request).await?;
    let holders = pin.replicas.iter().map(|replica| replica.node).collect();
    match pin.claims.into_iter().find(|claim| claim.name == id.name) {
        Some(claim) => Ok(OwnClaim {
            cid: id.cid,
            claim,
            metadata,
            size_bytes: None,
            holders,
            private: pin.private,
        }),
        // A pin shows only its oldest claims.
        None => get(node, &id).await.map_err(|error| error.after_commit(&id.cid)),
    }
}

/// Fails with `E_NOT_FOUND` if the caller has no such request.
pub(crate) async fn get(node: &dyn Node, id: &RequestId) -> Result<OwnClaim, Failure> {
    let request = PinClaimsRequest { cid: id.cid.clone(), prefix: id.name.clone() };
    let claims = match api::run::<ops::PinClaims>(node, request).await {
        Err(failure) if failure.code == Code::NotFound => Vec::new(),
        found => found?.items,
    };
    let mut requests =
        claims.into_iter().filter(|own| own.claim.source() == Source::PinningService);
    requests.find(|own| own.claim.name == id.name).ok_or_else(no_such_request)
}

pub(crate) async fn list(
    node: &dyn Node,
    request: Option<ClaimLsRequest>,
) -> Result<ClaimList, Failure> {
    match request {
        Some(request) => api::run::<ops::ClaimLs>(node, request).await,
        None => Ok(ClaimList::default()),
    }
}

/// Fails with `E_NOT_FOUND` if the caller has no such request.
pub(crate) async fn remove(node: &dyn Node, id: &RequestId) -> Result<(), Failure> {
    let (name, source) = (Some(id.name.clone()), Some(Source::PinningService));
    let request = PinRmRequest { name, source, ..PinRmRequest::of(id.cid.clone()) };
    match api::run::<ops::PinRm>(node, request).await {
        Err(failure) if failure.code == Code::NotFound => Err(no_such_request()),
        removed => removed.map(drop),
    }
}

/// Fails with `E_NOT_FOUND` if the caller has no such request.
pub(crate) async fn replace(
    node: &dyn Node,
    old: RequestId,
    request: PinAddRequest,
) -> Result<OwnClaim, Failure> {
    let replaces = Some(get(node, &old).await?.predecessor(None));
    add(node, PinAddRequest { replaces, ..request }).await
}
