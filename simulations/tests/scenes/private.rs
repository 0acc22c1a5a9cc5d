//! What members learn of private blocks.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::AddOptions;
use ipfs_kit_core::access::Secret;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::limits;
use ipfs_kit_core::proto::{Request, Response};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, story};

use crate::rights::node;

#[test]
fn to_a_leecher_with_a_changed_program_private_blocks_are_absent() {
    play_scene(1, async |stage| {
        story::gather(stage).await?;
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        let mut options = AddOptions { private: Some(true), ..AddOptions::default() };
        options.constraint.nodes.insert(node(stage, WORKERS[0]));
        (options.replicas_min, options.replicas_max) = (Some(1), Some(1));
        let adding = client::add(&cluster, &ledger, WORKERS[0], Content::small(1, 0), options);
        let Added::Acknowledged(root) = stage.during(adding).await? else { panic!("not added") };
        let cids = vec![root.clone()];
        let forged = Secret::from_hex(&[b'0'; 64]).expect("64 digits");
        for request in [
            Request::Blocks { cids: cids.clone() },
            Request::Have { cids: cids.clone() },
            Request::Prove { nonce: [0; 32], cids },
            Request::Path { root: root.clone(), names: Vec::new(), from: root },
        ] {
            let with_token = request.clone().with_token(|_| Some(forged));
            for (from, request, is_shown) in [
                (WORKERS[1], &request, true),
                (LEECHER, &request, false),
                (LEECHER, &with_token, false),
            ] {
                let (peers, to) =
                    (cluster.borrow().world.host(from).peers(), node(stage, WORKERS[0]));
                let sealed = Bytes::from(codec::seal(Kind::Request, request));
                let answer = stage.during(peers.call(to, sealed, Duration::from_secs(5))).await?;
                let answer = answer.expect("the holder can be reached");
                let has = match codec::open(Kind::Response, &answer, limits::RESPONSE_BYTES_MAX) {
                    Ok(Response::Blocks(blocks)) => blocks[0].is_some(),
                    Ok(Response::Have(has)) => has[0],
                    Ok(Response::Proof(proof)) => proof[0].is_some(),
                    Ok(Response::Path(blocks)) => !blocks.is_empty(),
                    Ok(Response::Unavailable { .. }) => false,
                    other => panic!("{other:?}"),
                };
                assert_eq!(has, is_shown, "{from}: {request:?}");
            }
        }
        Ok(())
    });
}
