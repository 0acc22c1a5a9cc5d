//! A joining node loses power while it hands something over.

use std::time::Duration;

use ipfs_kit_actors::api::{self, Failure};
use ipfs_kit_actors::ports::WorkLane;
use ipfs_kit_core::access::{Credential, Secret};
use ipfs_kit_core::accounts::Accounts;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{self, Operation};
use ipfs_kit_core::records::{Record, TableId};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;
use serde_json::{Value, json};

use crate::joining::{JOINER, MASTER, ask, begin, join};

const ROOT: &str = "bafkqaalb";
const FOLLOWED: &str = "bafkqaalc";
const BAN: &str = "/ipns/a.example";

async fn call<O: Operation>(stage: &mut Stage, host: HostId, request: Value) -> O::Response {
    ask::<O>(stage, host, serde_json::from_value(request).unwrap()).await.unwrap()
}

fn committed<R>(stage: &Stage, look: impl FnOnce(&ClusterState) -> R) -> R {
    stage.cluster.borrow().machine(MASTER).handle().unwrap().state(look).unwrap()
}

fn rows(state: &ClusterState, table: TableId) -> Vec<Record> {
    state.records().after(table, "").cloned().collect()
}

fn claims(state: &ClusterState) -> usize {
    state.claims(&ROOT.parse().unwrap()).len()
}

/// Gives the standalone node one of everything, and returns the name that it follows.
async fn prepare(stage: &mut Stage) -> Result<String, Broken> {
    stage.cluster.borrow_mut().dht = Some(Default::default());
    begin(stage).await?;
    stage.ledger.borrow_mut().expect_crowd([ROOT, FOLLOWED].map(|it| it.parse::<Cid>().unwrap()));
    let pin = json!({"cid": ROOT, "name": "mine", "expires_in_ms": 7_200_000});
    call::<ops::PinAdd>(stage, JOINER, pin).await;
    call::<ops::DenyAdd>(stage, JOINER, json!({"rules": [BAN]})).await;
    call::<ops::FilesMkdir>(stage, JOINER, json!({"path": "/mine"})).await;
    call::<ops::KeyGen>(stage, JOINER, json!({"name": "site"})).await;
    let record = json!({"path": FOLLOWED, "key": "site"});
    let name = call::<ops::NamePublish>(stage, JOINER, record).await.name;
    call::<ops::PinFollow>(stage, JOINER, json!({"path": format!("/ipns/{name}")})).await;
    // With the key, the node would publish a removed name again.
    call::<ops::KeyRm>(stage, JOINER, json!({"name": "site"})).await;
    Ok(name)
}

/// Cuts the power before the node can record what the master has committed.
async fn crash_when(
    stage: &mut Stage,
    host: HostId,
    is_due: impl Fn(&ClusterState) -> bool,
) -> Result<(), Broken> {
    when_committed(stage, is_due).await?;
    stage.cluster.borrow_mut().crash(host, Outage::Power);
    Ok(())
}

async fn when_committed(
    stage: &mut Stage,
    is_due: impl Fn(&ClusterState) -> bool,
) -> Result<(), Broken> {
    let cluster = stage.cluster.clone();
    let due = async {
        let master = || cluster.borrow().machine(MASTER).handle();
        while master().and_then(|it| it.state(&is_due)) != Some(true) {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    };
    stage.during(tokio::time::timeout(Duration::from_mins(1), due)).await?.unwrap();
    Ok(())
}

/// Lets the node finish, and counts the cluster's claims, files, rules, names and follows.
async fn finish(stage: &mut Stage) -> Result<[usize; 5], Broken> {
    stage.cluster.borrow_mut().start(JOINER);
    stage.pass(40_000).await?;
    assert_eq!(call::<ops::PinLocalLs>(stage, JOINER, json!({})).await.items, []);
    assert_eq!(call::<ops::DenyLocalLs>(stage, JOINER, json!({})).await.items, []);
    assert_eq!(call::<ops::NameLocalLs>(stage, JOINER, json!({})).await.items, []);
    let files = call::<ops::FilesLs>(stage, MASTER, json!({"path": "/"})).await.items.len();
    let [rules, names, follows] = [TableId::DENY, TableId::NAMES, TableId::FOLLOWS]
        .map(|table| committed(stage, |it| rows(it, table).len()));
    Ok([committed(stage, claims), files, rules, names, follows])
}

#[test]
fn what_is_removed_while_the_node_is_down_does_not_return() {
    let tables = [TableId::FILES, TableId::DENY, TableId::NAMES, TableId::FOLLOWS];
    let mut left = Vec::new();
    for table in [None].into_iter().chain(tables.map(Some)) {
        play_scene(79, async |stage| {
            let name = prepare(stage).await?;
            join(stage).await?;
            let count = |it: &ClusterState| table.map_or(claims(it), |table| rows(it, table).len());
            crash_when(stage, JOINER, |it| count(it) > 0).await?;
            stage.pass(20_000).await?;
            match table {
                None => drop(call::<ops::PinRm>(stage, MASTER, json!({"cid": ROOT})).await),
                Some(TableId::FILES) => {
                    let all = json!({"path": "/imported", "recursive": true});
                    call::<ops::FilesRm>(stage, MASTER, all).await;
                }
                Some(TableId::DENY) => {
                    call::<ops::DenyRm>(stage, MASTER, json!({"rules": [BAN]})).await;
                }
                Some(TableId::NAMES) => {
                    call::<ops::NameRm>(stage, MASTER, json!({"name": name})).await;
                }
                Some(_) => {
                    let path = format!("/ipns/{name}");
                    call::<ops::PinUnfollow>(stage, MASTER, json!({"path": path})).await;
                }
            }
            left.push(finish(stage).await?);
            Ok(())
        });
    }
    let all_but = |removed| std::array::from_fn(|at| usize::from(at != removed));
    assert_eq!(left, [0, 1, 2, 3, 4].map(all_but) as [[usize; 5]; 5]);
}

#[test]
fn everything_arrives_once_however_often_the_power_fails() {
    play_scene(80, async |stage| {
        prepare(stage).await?;
        join(stage).await?;
        let mut runs = 0;
        while committed(stage, |it| rows(it, TableId::FOLLOWS).is_empty()) {
            runs += 1;
            assert!(runs < 1000, "the handover makes no progress");
            stage.during(tokio::time::sleep(Duration::from_millis(2 * runs))).await?;
            stage.cluster.borrow_mut().crash(JOINER, Outage::Power);
            stage.cluster.borrow_mut().start(JOINER);
        }
        assert!(runs > 10, "{runs}");
        stage.cluster.borrow_mut().crash(JOINER, Outage::Power);
        assert_eq!(finish(stage).await?, [1; 5]);
        Ok(())
    });
}

#[test]
fn a_long_outage_adds_no_second_claim() {
    play_scene(81, async |stage| {
        prepare(stage).await?;
        join(stage).await?;
        crash_when(stage, JOINER, |it| claims(it) > 0).await?;
        stage.pass(20 * 60_000).await?;
        assert_eq!(finish(stage).await?, [1; 5]);
        Ok(())
    });
}

#[test]
fn a_refused_pin_is_offered_less_often_until_the_cluster_changes() {
    play_scene(83, async |stage| {
        prepare(stage).await?;
        let ban = json!({"rules": [format!("/ipfs/{ROOT}")]});
        call::<ops::DenyAdd>(stage, MASTER, ban.clone()).await;
        join(stage).await?;
        stage.pass(60_000).await?;
        let before = committed(stage, ClusterState::index);
        stage.pass(300_000).await?;
        let entries = committed(stage, ClusterState::index) - before;
        assert!(entries < 20, "{entries}");
        call::<ops::DenyRm>(stage, MASTER, ban).await;
        stage.pass(15_000).await?;
        assert_eq!(committed(stage, claims), 1);
        Ok(())
    });
}

#[test]
fn a_ttl_keeps_running_while_the_node_is_down_or_its_pin_is_refused() {
    play_scene(84, async |stage| {
        prepare(stage).await?;
        let status = call::<ops::PinStatus>(stage, JOINER, json!({"cid": ROOT})).await;
        let until_ms = status.expires_ms.unwrap();
        let denied = json!({"cid": "bafkqaald", "expires_in_ms": 40_000});
        call::<ops::PinAdd>(stage, JOINER, denied).await;
        call::<ops::DenyAdd>(stage, MASTER, json!({"rules": ["/ipfs/bafkqaald"]})).await;
        join(stage).await?;
        stage.cluster.borrow_mut().crash(JOINER, Outage::Power);
        stage.pass(80_000).await?;
        assert_eq!(finish(stage).await?, [1, 1, 2, 1, 1]);
        let status = call::<ops::PinStatus>(stage, MASTER, json!({"cid": ROOT})).await;
        let late_ms = status.expires_ms.unwrap().abs_diff(until_ms);
        assert!(late_ms < 1000, "{late_ms}");
        Ok(())
    });
}

/// A standalone node with a slow disk creates a token, and then a cluster.
async fn found_with_token(stage: &mut Stage) -> Result<Credential, Broken> {
    stage.cluster.borrow_mut().start_standalone(MASTER);
    stage.pass(1000).await?;
    let credential = create_token(stage, json!({"name": "ci", "scopes": ["pin"]})).await;
    found_with_slow_disk(stage);
    Ok(credential)
}

async fn create_token(stage: &mut Stage, request: Value) -> Credential {
    let token = call::<ops::ApiTokenCreate>(stage, MASTER, request).await.token;
    Credential::Token(Secret::parse(token.as_bytes()).unwrap())
}

fn found_with_slow_disk(stage: &Stage) {
    let mut cluster = stage.cluster.borrow_mut();
    cluster.crash(MASTER, Outage::Power);
    cluster.world.host(MASTER).executor.set_longest_ms(WorkLane::Files, 100);
    cluster.found(MASTER).unwrap();
}

#[test]
fn a_founder_never_rejects_a_token_that_it_has_yet_to_hand_over() {
    play_scene(82, async |stage| {
        let credential = found_with_token(stage).await?;
        let mut codes = Vec::new();
        for _ in 0..3000 {
            stage.during(tokio::time::sleep(Duration::from_millis(5))).await?;
            let node = stage.cluster.borrow().machine(MASTER).handle();
            codes.extend(node.map(|it| it.api().acting_as(credential).err().map(|it| it.code)));
        }
        codes.dedup();
        assert_eq!(codes, [Some(Code::NotReady.into()), None]);
        Ok(())
    });
}

#[test]
fn a_founder_writes_each_token_once() {
    play_scene(82, async |stage| {
        found_with_token(stage).await?;
        let written = std::cell::RefCell::new(Vec::new());
        crash_when(stage, MASTER, |state| {
            written.replace(rows(state, TableId::ACCOUNTS));
            !Accounts(state.records()).tokens().is_empty()
        })
        .await?;
        stage.cluster.borrow_mut().start(MASTER);
        stage.pass(30_000).await?;
        // Another write would undo a revocation.
        assert_eq!(committed(stage, |it| rows(it, TableId::ACCOUNTS)), written.into_inner());
        Ok(())
    });
}

async fn call_as<O: Operation>(
    stage: &mut Stage,
    credential: Credential,
    request: Value,
) -> Result<O::Response, Failure> {
    let node =
        stage.cluster.borrow().machine(MASTER).handle().unwrap().api().acting_as(credential)?;
    stage.during(api::run::<O>(&*node, serde_json::from_value(request).unwrap())).await.unwrap()
}

/// Returns as soon as the new cluster has the user, whose pin and directory are still to come.
async fn found_with_user(stage: &mut Stage) -> Result<Credential, Broken> {
    stage.cluster.borrow_mut().start_standalone(MASTER);
    stage.pass(1000).await?;
    stage.ledger.borrow_mut().expect_crowd([ROOT.parse::<Cid>().unwrap()]);
    call::<ops::UserAdd>(stage, MASTER, json!({"name": "alice", "quota": {"bytes": 1000}})).await;
    let token = json!({"name": "laptop", "user": "alice", "scopes": ["pin", "files"]});
    let alice = create_token(stage, token).await;
    call_as::<ops::PinAdd>(stage, alice, json!({"cid": ROOT})).await.unwrap();
    call_as::<ops::FilesMkdir>(stage, alice, json!({"path": "/mine"})).await.unwrap();
    found_with_slow_disk(stage);
    when_committed(stage, |it| !Accounts(it.records()).users().is_empty()).await?;
    assert_eq!(committed(stage, claims), 0);
    Ok(alice)
}

#[test]
fn inherited_content_counts_against_the_inherited_quota() {
    play_scene(85, async |stage| {
        let alice = found_with_user(stage).await?;
        stage.pass(60_000).await?;
        let pin = json!({"cid": FOLLOWED, "size_bytes": 1000});
        let refused = call_as::<ops::PinAdd>(stage, alice, pin).await.unwrap_err();
        assert_eq!(refused.code, Code::Quota);
        let usage = call::<ops::UserLs>(stage, MASTER, json!({})).await.items[0].usage;
        assert_eq!((usage.pins, usage.unfinished_pins), (1, 0));
        Ok(())
    });
}

#[test]
fn a_new_quota_cannot_refuse_the_pins_that_are_still_moving() {
    play_scene(85, async |stage| {
        let alice = found_with_user(stage).await?;
        let request = json!({"name": "alice", "quota": {"pins": 0}});
        let early =
            ask::<ops::UserQuota>(stage, MASTER, serde_json::from_value(request.clone()).unwrap());
        assert_eq!(early.await.unwrap_err().code, Code::Busy);
        stage.pass(60_000).await?;
        let user = call::<ops::UserQuota>(stage, MASTER, request).await;
        assert_eq!((user.quota.pins, user.usage.pins), (Some(0), 1));
        let files = call_as::<ops::FilesLs>(stage, alice, json!({"path": "/"})).await.unwrap();
        assert_eq!(files.items.len(), 1);
        Ok(())
    });
}

#[test]
fn a_user_who_is_removed_during_the_handover_leaves_the_rest_to_the_cluster() {
    play_scene(85, async |stage| {
        let alice = found_with_user(stage).await?;
        call::<ops::UserRm>(stage, MASTER, json!({"name": "alice"})).await;
        stage.pass(60_000).await?;
        assert!(call::<ops::UserLs>(stage, MASTER, json!({})).await.items.is_empty());
        let refused = call_as::<ops::Whoami>(stage, alice, json!({})).await.unwrap_err();
        assert_eq!(refused.code, Code::Unauthorised);
        assert_eq!(committed(stage, claims), 1);
        let files = call::<ops::FilesLs>(stage, MASTER, json!({"path": "/imported"})).await;
        assert_eq!(files.items.len(), 1);
        Ok(())
    });
}
