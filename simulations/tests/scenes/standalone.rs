//! A standalone node loses power while it adds, archives and restores.

use std::time::Duration;

use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, CidRequest, Nothing, Operation, PinArchiveRequest};
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::client::{self, Added};
use ipfs_kit_simulations::scenarios::remotes::{add_options, add_request};
use ipfs_kit_simulations::stage::Stage;
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

const HOST: HostId = HostId(0);

async fn ask<O: Operation>(stage: &mut Stage, request: O::Request) -> O::Response {
    let handle = stage.cluster.borrow().machine(HOST).handle().unwrap();
    stage.during(handle.operate::<O>(request)).await.unwrap().unwrap()
}

#[test]
fn acknowledged_pins_outlive_power_losses_and_garbage_collection() {
    play_scene(71, async |stage| {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        cluster.borrow_mut().start_standalone(HOST);
        stage.pass(1000).await?;
        ask::<ops::RemoteAdd>(stage, add_request(Default::default())).await;
        let mut kept: Vec<(Cid, bool)> = Vec::new();
        for round in 0..32 {
            if let Some((cid, is_archived)) = kept.get_mut(round as usize % 5) {
                let cid = cid.clone();
                *is_archived = !*is_archived;
                match is_archived {
                    true => {
                        ask::<ops::PinArchive>(stage, PinArchiveRequest { cid, remote: None }).await
                    }
                    false => ask::<ops::PinRestore>(stage, CidRequest { cid }).await,
                };
            }
            let content = Content::small(stage.seed, round);
            let add =
                client::add(&cluster, &ledger, HOST, content.clone(), add_options(&content, 1));
            let crash = async {
                tokio::time::sleep(Duration::from_millis(1 << (round % 16))).await;
                cluster.borrow_mut().crash(HOST, Outage::Power);
            };
            if let (Added::Acknowledged(cid), ()) =
                stage.during(futures_util::future::join(add, crash)).await?
            {
                kept.push((cid, false));
            }
            cluster.borrow_mut().start_standalone(HOST);
            stage.pass(500).await?;
            ask::<ops::StoreGc>(stage, Nothing {}).await;
        }
        stage.pass(120_000).await?;
        ask::<ops::StoreGc>(stage, Nothing {}).await;
        assert!(kept.len() < 32 && kept.iter().any(|it| it.1), "{kept:?}");
        for (cid, is_archived) in kept {
            let is_stored =
                cluster.borrow().machine(HOST).handle().unwrap().blocks().has(cid.to_cid());
            let pin = ask::<ops::PinStatus>(stage, CidRequest { cid: cid.clone() }).await;
            assert_eq!(
                (is_stored, pin.replicas_live == 1),
                (!is_archived, !is_archived),
                "{pin:?}"
            );
            client::read_back(stage, HOST, &cid).await?;
        }
        Ok(())
    });
}

#[test]
fn a_readers_lease_outlives_its_pin_and_a_power_loss_until_it_expires() {
    play_scene(72, async |stage| {
        let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
        cluster.borrow_mut().start_standalone(HOST);
        stage.pass(1000).await?;
        let content = Content::of(stage.seed, 1);
        let add = client::add(&cluster, &ledger, HOST, content, ops::AddOptions::default());
        let Added::Acknowledged(cid) = stage.during(add).await? else { panic!("not added") };
        let blocks =
            || cluster.borrow().machine(HOST).handle().unwrap().blocks().stat().unwrap().blocks;
        let before = blocks();
        let lease = ops::StoreLeaseRequest { cid: cid.clone(), id: 1, expires_in_ms: 300_000 };
        ask::<ops::StoreLease>(stage, lease).await;
        ask::<ops::PinRm>(stage, ops::PinRmRequest::of(cid)).await;
        cluster.borrow_mut().crash(HOST, Outage::Power);
        cluster.borrow_mut().start_standalone(HOST);
        for expected in [before, 0] {
            stage.pass(200_000).await?;
            ask::<ops::StoreGc>(stage, Nothing {}).await;
            assert_eq!(blocks(), expected);
        }
        Ok(())
    });
}
