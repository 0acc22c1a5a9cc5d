//! A name is published, followed and announced while services panic, the leader crashes and the DHT is down.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::supervision::{ActorPath, TaskInjection};
use ipfs_kit_content::ipns::Record;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, CidRequest, KeyRequest, NamePublishRequest, Operation, PinFollowRequest,
};
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::story;
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::dht::SimDht;
use ipfs_kit_simulations::world::net::Outage;

use crate::tasks::is_shown;
use crate::{Subject, WORKER, begin, finish, injection};

pub const TRIED: &[&str] = &["jobs", "request"];

async fn ask<O: Operation>(stage: &mut Stage, request: O::Request) -> Result<O::Response, Failure> {
    let handle = stage.cluster.borrow().machine(WORKER).handle().unwrap();
    stage.during(handle.operate::<O>(request)).await.unwrap()
}

async fn publish(stage: &mut Stage, cid: &Cid) -> Result<String, Failure> {
    let request = NamePublishRequest {
        path: cid.to_string(),
        key: Some("site".into()),
        lifetime_ms: Some(60_000),
        ttl_ms: None,
    };
    Ok(ask::<ops::NamePublish>(stage, request).await?.name)
}

fn path(service: &str) -> ActorPath {
    ActorPath::parse(&format!("/node/{service}")).unwrap()
}

/// Makes a task panic when it next runs.
fn inject(stage: &Stage, host: HostId, service: &str, task: &'static str) {
    injection::tree(&stage.cluster.borrow(), host).unwrap().inject_task(
        &path(service),
        task,
        TaskInjection::Panic,
    );
}

async fn has_panicked(
    stage: &mut Stage,
    host: HostId,
    service: &str,
    task: &str,
) -> Result<(), Broken> {
    let tree = injection::tree(&stage.cluster.borrow(), host).unwrap();
    is_shown(stage, &tree, &path(service), task).await
}

async fn claim_counts(stage: &mut Stage, roots: &[Cid]) -> Vec<usize> {
    let mut counts = Vec::new();
    for cid in roots.iter().cloned() {
        counts.push(ask::<ops::PinStatus>(stage, CidRequest { cid }).await.unwrap().claims.len());
    }
    counts
}

#[test]
fn a_followed_name_outlives_panics_a_new_leader_and_an_outage_of_the_dht() {
    play_scene(65, async |stage| {
        let dht = SimDht::default();
        stage.cluster.borrow_mut().dht = Some(dht.clone());
        let first = begin(stage).await?;
        let leader = Subject::Leader.host(&stage.cluster.borrow()).unwrap();
        ask::<ops::KeyGen>(stage, KeyRequest { name: "site".into() }).await.unwrap();
        inject(stage, WORKER, "republisher", "request");
        assert_eq!(publish(stage, &first).await.unwrap_err().code, Code::Timeout);
        let name = publish(stage, &first).await.unwrap();

        // The worker asks the leader again.
        inject(stage, leader, "follows", "request");
        let follow = PinFollowRequest { path: format!("/ipns/{name}"), ..Default::default() };
        ask::<ops::PinFollow>(stage, follow).await.unwrap();
        has_panicked(stage, leader, "follows", "request").await?;

        dht.0.write(|it| it.is_down = true);
        inject(stage, WORKER, "announcer", "jobs");
        inject(stage, WORKER, "republisher", "jobs");
        let roots = [first, story::add(stage, WORKER, 1).await?];
        assert_eq!(claim_counts(stage, &roots).await, [2, 1]);
        stage.pass(65_000).await?;
        has_panicked(stage, WORKER, "announcer", "jobs").await?;
        has_panicked(stage, WORKER, "republisher", "jobs").await?;
        publish(stage, &roots[1]).await.unwrap();
        stage.cluster.borrow_mut().crash(leader, Outage::Process);
        stage.pass(20_000).await?;
        stage.cluster.borrow_mut().start(leader);
        stage.pass(40_000).await?;
        assert_eq!(claim_counts(stage, &roots).await, [1, 2]);

        let failing = |cluster: &Cluster| {
            injection::tree(cluster, WORKER).unwrap().view(&path("republisher")).unwrap().jobs["republish"].failing
        };
        stage
            .until("a failing job", 30_000, |it| {
                (failing(it) == 1).then_some(()).ok_or_else(String::new)
            })
            .await?;
        dht.0.write(|it| it.is_down = false);
        let is_announced = |_: &Cluster| {
            dht.0
                .read(|it| it.provided.contains(&roots[1].to_cid()))
                .then_some(())
                .ok_or_else(String::new)
        };
        stage.until("the announcement", 600_000, is_announced).await?;
        stage.pass(60_000).await?;
        assert_eq!(failing(&stage.cluster.borrow()), 0);
        let record = dht.0.read(|it| Record::decode(&it.names[&name]).unwrap());
        assert_eq!(record.value, format!("/ipfs/{}", roots[1]).into_bytes());
        assert!(record.expires_ms > stage.cluster.borrow().world.host(WORKER).clock().wall_ms());
        for address in ["first", "second"] {
            dht.0.write(|it| (it.addrs, it.provided) = (vec![address.into()], Default::default()));
            stage.pass(65_000).await?;
        }
        stage.until("the announcement from the new address", 120_000, is_announced).await?;
        finish(stage, WORKER, &roots).await
    });
}

#[test]
fn an_import_is_whole_and_audited_wherever_its_leader_crashes() {
    play_scene(66, async |stage| {
        let root = begin(stage).await?;
        let (mut before, mut unconfirmed) = (0, 0);
        for commits in 1..=3 {
            let mut upload = None;
            for rule in [format!("//{commits:064x}"), format!("/ipns/{commits}.example")] {
                upload = ask::<ops::DenyStage>(
                    stage,
                    ops::DenyStageRequest { rules: vec![rule], upload },
                )
                .await
                .ok();
            }
            let (upload, (host, leader)) =
                (upload.unwrap(), stage.cluster.borrow().leader().unwrap());
            let (cluster, index) =
                (stage.cluster.clone(), || leader.state(|state| state.index()).unwrap());
            let last = index() + commits;
            let crash = async {
                while index() < last {
                    tokio::time::sleep(std::time::Duration::from_micros(100)).await;
                }
                cluster.borrow_mut().crash(host, Outage::Process);
            };
            let import = async {
                drop(leader.operate::<ops::DenyImport>(upload.clone().into()).await);
                std::future::pending().await
            };
            stage
                .during(async {
                    tokio::select! {
                        biased;
                        () = crash => (),
                        () = import => (),
                    }
                })
                .await?;
            stage.pass(10_000).await?;
            stage.cluster.borrow_mut().start(host);
            stage.pass(10_000).await?;
            let rules = ask::<ops::DenyLs>(stage, Default::default()).await.unwrap().items.len();
            let (_, leader) = stage.cluster.borrow().leader().unwrap();
            let log =
                stage.during(leader.operate::<ops::AuditLs>(ops::Nothing {})).await?.unwrap().items;
            let entry = log.iter().find(|entry| entry.request.contains(&upload.id));
            assert!(
                rules == before || (rules == before + 2 && entry.is_some()),
                "after {commits} commits"
            );
            unconfirmed += usize::from(entry.is_some_and(|it| it.unconfirmed));
            before = rules;
        }
        assert!(before > 0 && unconfirmed > 0);
        finish(stage, WORKER, &[root]).await
    });
}
