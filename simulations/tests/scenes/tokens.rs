//! The leader verifies the credential of every forwarded operation, whatever the forwarding member has checked.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::{Credential, Need, Scope, Secret};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::id::Incarnation;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, ApiTokenCreateRequest, ApiTokenRequest, ApiTokenRevoke, ApiTokenStore,
    ApiTokenStoreRequest, OpInfo, Packing, Shape, Site,
};
use ipfs_kit_core::proto::{Forwarded, Request, Response};
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;

use super::rights::{asked, leader, node};

/// How long the leader may take to answer, in virtual time.
const ANSWER_WITHIN: Duration = Duration::from_secs(5);

/// A master that does not lead. Its role permits every operation.
fn follower(stage: &Stage) -> HostId {
    (0..3).map(HostId).find(|host| *host != leader(stage).0).expect("there are three")
}

/// Creates the token whose name is `byte` and whose secret repeats it.
async fn token(
    stage: &mut Stage,
    byte: u8,
    scopes: &[Scope],
    expires_in_ms: Option<u64>,
) -> Result<Credential, Broken> {
    let (secret, name) = (Secret([byte; 32]), byte.to_string());
    let scopes = scopes.iter().copied().collect();
    let token = ApiTokenCreateRequest { name, user: None, scopes, expires_in_ms };
    let hash = secret.hash().iter().map(|byte| format!("{byte:02x}")).collect();
    let (from, to) = (follower(stage), node(stage, leader(stage).0));
    let stored =
        asked::<ApiTokenStore>(stage, from, to, ApiTokenStoreRequest { token, hash }).await?;
    stored.expect("a master may create tokens");
    Ok(Credential::Token(secret))
}

/// The leader's answer to an operation that a member forwards with a credential. Its request is not valid, so that an
/// operation which is permitted changes nothing.
async fn forwarded(
    stage: &mut Stage,
    from: HostId,
    name: &str,
    credential: Credential,
) -> Result<Result<Bytes, Failure>, Broken> {
    forwarded_with(stage, from, name, ops::pack(Packing::Names, &"?"), credential).await
}

/// The same with a packed request.
async fn forwarded_with(
    stage: &mut Stage,
    from: HostId,
    name: &str,
    asked: Bytes,
    credential: Credential,
) -> Result<Result<Bytes, Failure>, Broken> {
    let request = RequestId { node: node(stage, from), incarnation: Incarnation(0), seq: 0 };
    let forwarded = Forwarded { request, term: 0, name: name.into(), asked };
    let request = codec::seal(Kind::Request, &Request::Delegated(forwarded, credential));
    let (peers, to) =
        (stage.cluster.borrow().world.host(from).peers(), node(stage, leader(stage).0));
    let answer = stage.during(peers.call(to, Bytes::from(request), ANSWER_WITHIN)).await?;
    let answer = answer.expect("the leader can be reached");
    match codec::open(Kind::Response, &answer, limits::RESPONSE_BYTES_MAX) {
        Ok(Response::Operation { result }) => Ok(result),
        other => panic!("{name} led to {other:?}"),
    }
}

/// Every operation that a member can forward.
fn forwardable() -> impl Iterator<Item = &'static OpInfo> {
    ops::ALL.iter().filter(|it| it.shape == Shape::Unary && it.site != Site::Local)
}

#[test]
fn every_forwarded_operation_is_refused_without_a_valid_token_that_has_its_scope() {
    play_scene(15, async |stage| {
        story::gather(stage).await?;
        let expired = token(stage, 3, &[Scope::Admin], Some(0)).await?;
        let revoked = token(stage, 4, &[Scope::Admin], None).await?;
        let (from, to) = (follower(stage), node(stage, leader(stage).0));
        let revoke = ApiTokenRequest { name: "4".into() };
        asked::<ApiTokenRevoke>(stage, from, to, revoke).await?.expect("it exists");
        let forged = Credential::Token(Secret([5; 32]));

        for (at, scope) in (0..).zip(Scope::ALL) {
            let mut others = Scope::ALL.to_vec();
            others.retain(|it| ![scope, Scope::Admin].contains(it));
            let lacking = token(stage, 10 + at, &others, None).await?;
            let sufficient = token(stage, 20 + at, &[scope], None).await?;
            for info in forwardable().filter(|info| info.need.scope() == scope) {
                // Whether each valid credential is permitted. Every scope includes `read`.
                let is_open =
                    matches!(info.need, Need::Read | Need::Pin | Need::Files | Need::Local);
                let valid = [
                    (sufficient, true),
                    (lacking, scope == Scope::Read),
                    (Credential::Anonymous, is_open),
                ];
                for credential in [forged, expired, revoked] {
                    let answer = forwarded(stage, from, info.name, credential).await?;
                    assert_eq!(
                        answer.expect_err(info.name).code,
                        "E_UNAUTHORISED",
                        "{}",
                        info.name
                    );
                }
                for (credential, is_permitted) in valid {
                    let failure = forwarded(stage, from, info.name, credential).await?.err();
                    let is_refused = failure.as_ref().is_some_and(|it| {
                        assert_ne!(it.code, "E_UNAUTHORISED", "{}: {}", info.name, it.message);
                        it.code == "E_NOT_PERMITTED"
                            && it.message.contains(&format!("lacks the {scope} scope"))
                    });
                    assert_eq!(is_refused, !is_permitted, "{}: {failure:?}", info.name);
                }
            }
        }

        let admin = token(stage, 1, &[Scope::Admin], None).await?;
        let list = ops::pack(Packing::Names, &ops::Nothing {});
        let listed = forwarded_with(stage, from, "api.token.ls", list.clone(), admin).await?;
        listed.expect("it has the scope");
        let refused = forwarded_with(stage, LEECHER, "api.token.ls", list, admin).await?;
        let refused = refused.expect_err("a leecher");
        assert_eq!(refused.code, "E_NOT_PERMITTED");
        assert!(refused.message.contains("those of a master may"), "{}", refused.message);
        Ok(())
    });
}
