//! A standalone node joins a cluster while operators change what it hands over.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use ipfs_kit_actors::api::{AddOptions, Failure};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, CidRequest, DenyPage, DenyRequest, Nothing, Operation};
use ipfs_kit_core::records::TableId;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{WORKERS, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::{GossipSwitch, Outage};

pub const MASTER: HostId = HostId(0);
pub const JOINER: HostId = WORKERS[0];
const BAN: &str = "/ipns/a.example/*";
const EXCEPTION: &str = "!/ipns/a.example/public";

pub async fn ask<O: Operation>(
    stage: &mut Stage,
    host: HostId,
    request: O::Request,
) -> Result<O::Response, Failure> {
    let handle = stage.cluster.borrow().machine(host).handle().unwrap();
    stage.during(handle.operate::<O>(request)).await.unwrap()
}

fn rule(rule: &str) -> DenyRequest {
    DenyRequest { rules: vec![rule.to_owned()] }
}

fn in_order(mut page: DenyPage) -> Vec<String> {
    page.items.sort_by_key(|it| it.order);
    page.items.into_iter().map(|it| it.rule).collect()
}

pub async fn begin(stage: &mut Stage) -> Result<(), Broken> {
    story::found(stage).await?;
    stage.cluster.borrow_mut().start_standalone(JOINER);
    stage.pass(1000).await
}

pub async fn join(stage: &mut Stage) -> Result<(), Broken> {
    stage.cluster.borrow_mut().crash(JOINER, Outage::Power);
    story::welcome(stage, JOINER).await
}

async fn uploaded(cluster: &RefCell<Cluster>) {
    let master = cluster.borrow().machine(MASTER).handle().unwrap();
    for _ in 0..60_000 {
        if master.state(|it| it.records().head(TableId::DENY_STAGED).revision) > Some(0) {
            return;
        }
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    panic!("the node has not uploaded its rules");
}

/// Joins, and makes a request `delay` after the node has uploaded its rules.
async fn during_handover<O: Operation>(
    stage: &mut Stage,
    (host, delay): (HostId, Duration),
    request: O::Request,
) -> Result<Result<O::Response, Failure>, Broken> {
    join(stage).await?;
    let cluster = stage.cluster.clone();
    let racing = async {
        uploaded(&cluster).await;
        tokio::time::sleep(delay).await;
        let node = cluster.borrow().machine(host).handle().unwrap();
        node.operate::<O>(request).await
    };
    let response = stage.during(racing).await?;
    stage.pass(25_000).await?;
    Ok(response)
}

#[test]
fn no_exception_comes_after_a_ban_that_is_added_during_the_handover() {
    let mut lists = BTreeSet::new();
    for delay_ms in (0..16).chain([1000]) {
        play_scene(72, async |stage| {
            begin(stage).await?;
            ask::<ops::DenyAdd>(stage, JOINER, rule(EXCEPTION)).await.unwrap();
            let when = (MASTER, Duration::from_millis(delay_ms));
            during_handover::<ops::DenyAdd>(stage, when, rule(BAN)).await?.unwrap();
            let all = ask::<ops::DenyLs>(stage, MASTER, Default::default()).await.unwrap();
            let local = ask::<ops::DenyLocalLs>(stage, JOINER, Default::default()).await.unwrap();
            lists.insert(in_order(all.clone()));
            assert_eq!(
                [in_order(local), in_order(all)].concat(),
                [EXCEPTION, BAN],
                "{delay_ms} ms"
            );
            let master = stage.cluster.borrow().machine(MASTER).handle().unwrap();
            assert_eq!(master.state(|it| it.records().head(TableId::DENY_STAGED).bytes), Some(0));
            Ok(())
        });
    }
    assert_eq!(lists.len(), 2, "each side must win once: {lists:?}");
}

#[test]
fn a_rule_that_is_being_handed_over_is_not_reported_as_removed() {
    play_scene(73, async |stage| {
        begin(stage).await?;
        ask::<ops::DenyAdd>(stage, JOINER, rule(BAN)).await.unwrap();
        let when = (JOINER, Duration::ZERO);
        let removed = during_handover::<ops::DenyLocalRm>(stage, when, rule(BAN)).await?;
        assert_eq!(removed.unwrap_err().code, Code::NotFound);
        let all = ask::<ops::DenyLs>(stage, MASTER, Default::default()).await.unwrap();
        assert_eq!(in_order(all), [BAN]);
        Ok(())
    });
}

#[test]
fn a_ban_stays_local_until_the_view_has_it() {
    play_scene(75, async |stage| {
        begin(stage).await?;
        ask::<ops::DenyAdd>(stage, JOINER, rule(BAN)).await.unwrap();
        join(stage).await?;
        let cluster = stage.cluster.clone();
        stage.during(uploaded(&cluster)).await?;
        let node = cluster.borrow().machine(JOINER).handle().unwrap();
        cluster.borrow().world.net.set_gossip(GossipSwitch::Off);
        cluster.borrow().world.net.lose_requests(story::is_feed);
        stage.pass(3000).await?;
        assert_eq!(node.view(|it| it.records().head(TableId::DENY).bytes), Some(0));
        for expected in [&[BAN][..], &[]] {
            let all = ask::<ops::DenyLs>(stage, MASTER, Default::default()).await.unwrap();
            let local = ask::<ops::DenyLocalLs>(stage, JOINER, Default::default()).await.unwrap();
            assert_eq!(in_order(all), [BAN]);
            assert_eq!(in_order(local), expected);
            cluster.borrow().world.net.lose_requests(|_| false);
            stage.pass(60_000).await?;
        }
        Ok(())
    });
}

#[test]
fn a_ban_that_is_replaced_before_the_view_has_it_does_not_return() {
    const OTHER: &str = "/ipns/a.example/private*";
    play_scene(77, async |stage| {
        begin(stage).await?;
        ask::<ops::DenyAdd>(stage, JOINER, rule(BAN)).await.unwrap();
        join(stage).await?;
        let cluster = stage.cluster.clone();
        stage.during(uploaded(&cluster)).await?;
        cluster.borrow().world.net.set_gossip(GossipSwitch::Off);
        cluster.borrow().world.net.lose_requests(story::is_feed);
        stage.pass(3000).await?;
        ask::<ops::DenyAdd>(stage, MASTER, rule(OTHER)).await.unwrap();
        ask::<ops::DenyRm>(stage, MASTER, rule(BAN)).await.unwrap();
        stage.pass(45_000).await?;
        let local = ask::<ops::DenyLocalLs>(stage, JOINER, Default::default()).await.unwrap();
        assert_eq!(in_order(local), [BAN], "the view has neither rule");
        cluster.borrow().world.net.lose_requests(|_| false);
        stage.pass(90_000).await?;
        let all = ask::<ops::DenyLs>(stage, MASTER, Default::default()).await.unwrap();
        let local = ask::<ops::DenyLocalLs>(stage, JOINER, Default::default()).await.unwrap();
        assert_eq!((in_order(all), local.items), (vec![OTHER.to_owned()], vec![]));
        Ok(())
    });
}

#[test]
fn an_interrupted_handover_adds_an_expiring_claim_once() {
    const HOUR_MS: u64 = 3_600_000;
    let (one, two) = (&["mine"][..], &["mine", "mine (n2)"][..]);
    let cases = [(0, None, one), (600_000, None, one), (-600_000, Some(2 * HOUR_MS - 30_000), two)];
    for (offset_ms, theirs, expected) in cases {
        play_scene(78, async |stage| {
            stage.cluster.borrow().world.host(JOINER).clock.set_offset_ms(offset_ms);
            begin(stage).await?;
            let cid: Cid = "bafkqaalb".parse().unwrap();
            stage.ledger.borrow_mut().expect_crowd([cid.clone()]);
            let pin = |expires_in_ms| ops::PinAddRequest {
                name: "mine".into(),
                expires_in_ms,
                ..ops::PinAddRequest::of(cid.clone())
            };
            ask::<ops::PinAdd>(stage, JOINER, pin(Some(2 * HOUR_MS))).await.unwrap();
            if theirs.is_some() {
                ask::<ops::PinAdd>(stage, MASTER, pin(theirs)).await.unwrap();
            }
            stage.pass(60_000).await?;
            join(stage).await?;
            let cluster = stage.cluster.clone();
            let master = cluster.borrow().machine(MASTER).handle().unwrap();
            let claims = || master.state(|it| it.claims(&cid)).unwrap();
            let crash = async {
                while claims().len() < expected.len() {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                cluster.borrow_mut().crash(JOINER, Outage::Power);
            };
            stage.during(tokio::time::timeout(Duration::from_mins(1), crash)).await?.unwrap();
            cluster.borrow_mut().start(JOINER);
            stage.pass(30_000).await?;
            let all = ops::LocalPinsRequest { after: None };
            assert_eq!(ask::<ops::PinLocalLs>(stage, JOINER, all).await.unwrap().items, []);
            assert_eq!(Vec::from_iter(claims().into_iter().map(|it| it.name)), expected);
            Ok(())
        });
    }
}

#[test]
fn a_ban_outlasts_a_power_loss_right_after_the_handover() {
    play_scene(76, async |stage| {
        begin(stage).await?;
        ask::<ops::DenyAdd>(stage, JOINER, rule(BAN)).await.unwrap();
        join(stage).await?;
        let cluster = stage.cluster.clone();
        stage.during(uploaded(&cluster)).await?;
        stage.pass(500).await?;
        let local = ask::<ops::DenyLocalLs>(stage, JOINER, Default::default()).await.unwrap();
        assert_eq!(local.items, []);
        for host in [MASTER, JOINER] {
            cluster.borrow_mut().crash(host, Outage::Power);
        }
        cluster.borrow_mut().start(JOINER);
        stage.pass(2000).await?;
        let node = cluster.borrow().machine(JOINER).handle().unwrap();
        assert!(node.view(|it| it.records().get(TableId::DENY, BAN).is_some()).unwrap());
        Ok(())
    });
}

#[test]
fn refused_pins_stay_through_power_losses_until_they_are_removed() {
    play_scene(74, async |stage| {
        begin(stage).await?;
        let cluster = stage.cluster.clone();
        let node = || cluster.borrow().machine(JOINER).handle().unwrap();
        let mut kept: Vec<Cid> = Vec::new();
        for number in 0..3 {
            let (api, source) = (node().api(), Content::small(stage.seed, number).source());
            let (events, _unread) = tokio::sync::mpsc::channel(1024);
            let added =
                stage.during(api.add(source, AddOptions::default(), events)).await?.unwrap();
            let ban = rule(&format!("/ipfs/{}", added.root));
            ask::<ops::DenyAdd>(stage, MASTER, ban).await.unwrap();
            kept.push(added.root);
        }
        kept.sort();
        join(stage).await?;
        stage.pass(15_000).await?;
        while let Some(cid) = kept.pop() {
            ask::<ops::PinLocalRm>(stage, JOINER, CidRequest { cid: cid.clone() }).await.unwrap();
            cluster.borrow_mut().crash(JOINER, Outage::Power);
            cluster.borrow_mut().start(JOINER);
            stage.pass(180_000).await?;
            assert_eq!(node().blocks().leases().len(), 0);
            ask::<ops::StoreGc>(stage, JOINER, Nothing {}).await.unwrap();
            let local =
                ask::<ops::PinLocalLs>(stage, JOINER, ops::LocalPinsRequest { after: None })
                    .await
                    .unwrap();
            assert_eq!(Vec::from_iter(local.items.into_iter().map(|it| it.cid)), kept);
            assert!(!node().blocks().has(cid.to_cid()));
            for cid in kept.clone() {
                ask::<ops::DagStat>(stage, JOINER, CidRequest { cid }).await.unwrap();
            }
        }
        Ok(())
    });
}
