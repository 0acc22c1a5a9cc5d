//! Wiped masters never found a second cluster, and a site outlives the masters that published it.

use ipfs_kit_actors::node::bootstrap::BootstrapError;
use ipfs_kit_core::ops::{
    NameRequest, NameShow, PinRm, PinRmRequest, SitePublish, SitePublishRequest,
};
use ipfs_kit_core::records::TableId;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::unattended::{self, Orchestrator};
use ipfs_kit_simulations::scenarios::{LEECHER, client, story};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

#[test]
fn wiped_masters_stop_if_they_are_most_and_remember_the_cluster() {
    for (seed, count) in [(1, 2), (2, 3)] {
        play_scene(seed, async |stage| {
            let mut orchestrator = unattended::gather(stage).await?;
            (0..count).for_each(|at| orchestrator.wipe(stage, HostId(at)));
            // The second time nobody is left who could tell them.
            for count in [count, 3] {
                (0..count).for_each(|at| orchestrator.start(stage, HostId(at)));
                orchestrator.pass(stage, 60_000).await?;
                let failed = std::mem::take(&mut orchestrator.failed);
                assert_eq!(failed.len(), count, "{failed:?}");
                assert!(
                    failed.values().all(|it| matches!(it, BootstrapError::QuorumLost(_))),
                    "{failed:?}"
                );
                orchestrator.wipe(stage, HostId(2));
                (3..7).for_each(|at| stage.cluster.borrow_mut().crash(HostId(at), Outage::Power));
            }
            Ok(())
        });
    }
}

#[test]
fn a_site_and_a_member_that_was_down_outlive_all_masters() {
    play_scene(3, async |stage| {
        let mut orchestrator = Orchestrator::new(stage);
        orchestrator.settle(stage).await?;
        let (root, worker) = (story::add(stage, HostId(0), 1).await?, HostId(3));
        let node = stage.cluster.borrow().machine(worker).handle().unwrap();
        let request = SitePublishRequest {
            name: "www".into(),
            root: root.clone(),
            keep: None,
            lifetime_ms: Some(10_000),
        };
        let site = stage.during(node.operate::<SitePublish>(request)).await?.unwrap();
        let own = PinRmRequest { name: Some("site www".into()), ..PinRmRequest::of(root.clone()) };
        let refused = stage.during(node.operate::<PinRm>(own)).await?.unwrap_err();
        assert!(refused.message.contains("a version of the site www"), "{refused:?}");

        stage.cluster.borrow_mut().crash(LEECHER, Outage::Power);
        for master in (0..3).map(HostId) {
            orchestrator.wipe(stage, master);
            orchestrator.start(stage, master);
            orchestrator.pass(stage, 45_000).await?;
        }
        orchestrator.settle(stage).await?;
        client::read_back(stage, LEECHER, &root).await?;
        let record =
            stage.during(node.operate::<NameShow>(NameRequest { name: site.id })).await?.unwrap();
        assert_eq!((record.value, record.valid_ms > 0), (format!("/ipfs/{root}"), true));
        assert_eq!(node.view(|it| it.records().after(TableId::SITE_KEYS, "").count()), Some(0));
        Ok(())
    });
}

/// Simulated nodes report no host, like a master that voted before its report was committed.
#[test]
fn a_voter_that_kept_only_its_key_is_refused() {
    let (replaced, founder) = (HostId(0), HostId(2));
    for host in [replaced, founder] {
        play_scene(4, async |stage| {
            let mut orchestrator = Orchestrator::new(stage);
            orchestrator.settle(stage).await?;
            orchestrator.wipe(stage, replaced);
            orchestrator.settle(stage).await?;
            let key = stage.cluster.borrow().world.host(host).key;
            orchestrator.wipe(stage, host);
            stage.cluster.borrow_mut().world.set_key(host, key);
            // At first, the founder reaches only the master that has no genesis.
            stage.cluster.borrow().world.net.block(host, HostId(1));
            orchestrator.start(stage, host);
            orchestrator.pass(stage, 30_000).await?;
            stage.cluster.borrow().world.net.heal();
            orchestrator.pass(stage, 30_000).await?;
            let error = orchestrator.failed.remove(&host).expect("it is refused").to_string();
            assert!(error.contains("key but not its state"), "{host}: {error}");
            Ok(())
        });
    }
}
