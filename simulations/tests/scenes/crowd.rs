//! Crowds: whoever adds a little is served soon, whatever others ask for.

use std::collections::BTreeMap;

use ipfs_kit_actors::node::journal;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{PinAdd, PinAddRequest};
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::rng::Rng;
use ipfs_kit_simulations::runner::{play_scene, play_scene_with};
use ipfs_kit_simulations::scenarios::{crowd, story};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

#[test]
fn nobody_starves_beside_a_crowd() {
    for seed in 1..=3 {
        play_scene(seed, async |stage| {
            story::gather(stage).await?;
            crowd::play(stage, &mut Rng::new(seed, "crowd")).await
        });
    }
}

#[test]
fn a_worker_gets_a_view_that_is_larger_than_any_answer() {
    let (master, worker) = (HostId(0), HostId(1));
    play_scene_with(&[("m1", Role::Master), ("w1", Role::Worker)], 3, async |stage| {
        story::gather(stage).await?;
        let text = |number| format!("{number:0len$}", len = limits::PIN_METADATA_LEN_BYTES_MAX);
        let metadata: BTreeMap<_, _> =
            (0..limits::PIN_METADATA_MAX).map(|n| (text(n), text(n))).collect();
        let count = limits::RESPONSE_BYTES_MAX / (2 * metadata.len() * text(0).len()) + 1;
        let handle = stage.cluster.borrow().machine(master).handle().expect("it runs");
        for number in 0..count {
            let root = Cid::from(&cid_v1_raw(&number.to_le_bytes()));
            stage.ledger.borrow_mut().expect_crowd([root.clone()]);
            let request = PinAddRequest { metadata: metadata.clone(), ..PinAddRequest::of(root) };
            handle.operate::<PinAdd>(request).await.expect("it is within all bounds");
        }

        stage.cluster.borrow_mut().crash(worker, Outage::Process);
        let disk = stage.cluster.borrow().world.host(worker).disk();
        assert!(journal::load_view(&*disk).is_none(), "it has to take the whole view");
        stage.cluster.borrow_mut().start(worker);
        let has_all = |cluster: &Cluster| {
            let handle = cluster.machine(worker).handle().ok_or("it does not run")?;
            let known = handle.view(|view| view.pins().len());
            if known == Some(count) { Ok(()) } else { Err(format!("it knows {known:?} pins")) }
        };
        stage.until("the worker knows its pins again", 10_000, has_all).await
    });
}
