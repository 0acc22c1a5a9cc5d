//! Pins of what is here: until its holders have it, what the user's node has is not collected.

use std::sync::Arc;

use bytes::Bytes;
use ipfs_kit_actors::api::{self, Node, PutOptions};
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{Nothing, PinAdd, PinAddRequest, PinsAdd, PinsAddRequest, StoreGc};
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::ledger::Ends;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{LEECHER, WORKERS, client, convergence, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::net::Outage;

/// How long the lease of what has its copies may live on, in virtual milliseconds.
const LEASED_MS: u64 = 30_000;

async fn put(stage: &mut Stage, text: &'static str) -> Result<Cid, Broken> {
    let put = |node: Arc<dyn Node>| async move {
        let options = PutOptions {
            input_codec: None,
            codec: "raw".into(),
            hash: "sha2-256".into(),
            pin: false,
            lease: false,
        };
        node.put(Bytes::from_static(text.as_bytes()), options).await
    };
    let cluster = stage.cluster.clone();
    let put = stage.during(client::ask(&cluster, LEECHER, "put a block", put)).await?;
    let cid = put.expect("a node that runs stores a block").cid;
    // What it is does not matter: nobody reads it here.
    stage.ledger.borrow_mut().ask(&cid, Content::of(stage.seed, 900), Ends::Never);
    Ok(cid)
}

fn once(cid: &Cid) -> PinAddRequest {
    PinAddRequest { replicas_min: Some(1), replicas_max: Some(1), ..PinAddRequest::of(cid.clone()) }
}

#[test]
fn what_was_pinned_here_stays_until_its_holders_have_it() {
    play_scene(21, async |stage| {
        story::gather(stage).await?;
        stage.until("rest before", convergence::REST_MS, at_rest).await?;
        // The nodes that shall hold it are away, so that nobody can take it over.
        for worker in WORKERS {
            stage.cluster.borrow_mut().crash(worker, Outage::Process);
        }
        let one = put(stage, "pinned by itself").await?;
        let many = put(stage, "pinned in a stream").await?;
        let (single, stream) = (once(&one), PinsAddRequest { pins: vec![once(&many)] });
        let pin = |node: Arc<dyn Node>| async move {
            api::run::<PinAdd>(&*node, single).await?;
            api::run::<PinsAdd>(&*node, stream).await?;
            api::run::<StoreGc>(&*node, Nothing {}).await?;
            api::run::<StoreGc>(&*node, Nothing {}).await
        };
        let cluster = stage.cluster.clone();
        let pinned = stage.during(client::ask(&cluster, LEECHER, "pin and collect", pin)).await?;
        pinned.expect("a quorum of masters is there");
        let blocks = cluster.borrow().machine(LEECHER).handle().unwrap().blocks().clone();
        assert!(blocks.has(one.to_cid()) && blocks.has(many.to_cid()), "collected after the pin");

        for worker in WORKERS {
            stage.cluster.borrow_mut().start(worker);
        }
        stage.until("rest after", convergence::REST_MS, at_rest).await?;
        stage
            .until("the leases end", LEASED_MS, |_| match blocks.leases().len() {
                0 => Ok(()),
                count => Err(format!("{count} leases")),
            })
            .await?;
        Ok(())
    });
}
