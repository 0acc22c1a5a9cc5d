//! The leader verifies the credential of every forwarded operation, whatever the forwarding member has checked.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::access::{Credential, Need, Principal, Scope, Secret};
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::id::Incarnation;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{
    self, ApiTokenCreateRequest, ApiTokenRequest, ApiTokenRevoke, ApiTokenStore,
    ApiTokenStoreRequest, Packing, Shape, Site,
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
    scope: Scope,
    expires_in_ms: Option<u64>,
) -> Result<Credential, Broken> {
    let (secret, name) = (Secret([byte; 32]), byte.to_string());
    let token = ApiTokenCreateRequest { name, user: None, scopes: [scope].into(), expires_in_ms };
    let hash = secret.hash().iter().map(|byte| format!("{byte:02x}")).collect();
    let (from, to) = (follower(stage), node(stage, leader(stage).0));
    let stored =
        asked::<ApiTokenStore>(stage, from, to, ApiTokenStoreRequest { token, hash }).await?;
    stored.expect("a master may create tokens");
    Ok(Credential::Token(secret))
}

/// The leader's answer to an operation with the empty request, which a member forwards with a credential.
async fn forwarded(
    stage: &mut Stage,
    from: HostId,
    name: &str,
    credential: Credential,
) -> Result<Result<Bytes, Failure>, Broken> {
    let request = RequestId { node: node(stage, from), incarnation: Incarnation(0), seq: 0 };
    let asked = ops::pack(Packing::Names, &ops::Nothing {});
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

#[test]
fn every_forwarded_operation_is_refused_without_a_valid_token_that_has_its_scope() {
    play_scene(15, async |stage| {
        story::gather(stage).await?;
        let admin = token(stage, 1, Scope::Admin, None).await?;
        let reader = token(stage, 2, Scope::Read, None).await?;
        let expired = token(stage, 3, Scope::Admin, Some(0)).await?;
        let revoked = token(stage, 4, Scope::Admin, None).await?;
        let (from, to) = (follower(stage), node(stage, leader(stage).0));
        let revoke = ApiTokenRequest { name: "4".into() };
        asked::<ApiTokenRevoke>(stage, from, to, revoke).await?.expect("it exists");

        let forged = Credential::Token(Secret([5; 32]));
        for info in ops::ALL.iter().filter(|it| it.shape == Shape::Unary && it.site != Site::Local)
        {
            let mut cases = [forged, expired, revoked].map(|it| (it, "E_UNAUTHORISED")).to_vec();
            cases.extend((info.need != Need::Read).then_some((reader, "E_NOT_PERMITTED")));
            let is_closed = !Principal::Anonymous.meets(info.need);
            cases.extend(is_closed.then_some((Credential::Anonymous, "E_NOT_PERMITTED")));
            for (credential, code) in cases {
                let refused =
                    forwarded(stage, from, info.name, credential).await?.expect_err(info.name);
                assert_eq!(refused.code, code, "{}: {}", info.name, refused.message);
            }
        }

        forwarded(stage, from, "api.token.ls", admin).await?.expect("it has the scope");
        let refused =
            forwarded(stage, LEECHER, "api.token.ls", admin).await?.expect_err("a leecher");
        assert!(refused.message.contains("those of a master may"), "{}", refused.message);
        Ok(())
    });
}
