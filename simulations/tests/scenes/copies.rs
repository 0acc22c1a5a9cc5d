//! Where copies come from: bits that decay on a holder's disk, and content that no pin names a source for.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ipfs_kit_actors::api::{self, AddOptions, Node};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::ops::{
    ContentLs, LsRequest, NodeDrain, NodeRequest, PinAdd, PinAddRequest, PinCheck, PinCheckRequest,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::cluster::Cluster;
use ipfs_kit_simulations::content::Content;
use ipfs_kit_simulations::faults::{Cut, Fault};
use ipfs_kit_simulations::ledger::Ends;
use ipfs_kit_simulations::runner::{play_scene, play_scene_with};
use ipfs_kit_simulations::scenarios::{LEECHER, MEMBERS, WORKERS, client, convergence, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;

/// How long a holder may take to be whole again, in virtual milliseconds: a collection finds what is
/// missing, and a fetch brings it.
const HEAL_MS: u64 = 90_000;
/// How long a simulated node takes to read all that it has, in virtual milliseconds.
const SCRUB_MS: u64 = 60_000;
/// Bytes of a file by which it is found on the disk.
const NEEDLE_BYTES: usize = 64;

#[test]
fn a_holder_whose_block_decays_fetches_it_again() {
    play_scene(11, async |stage| {
        story::gather(stage).await?;
        let cid = story::add(stage, HostId(0), 0).await?;
        stage.until("rest before the decay", convergence::REST_MS, at_rest).await?;
        let holder = holder(&stage.cluster.borrow(), &cid);
        let needle = needle(stage.seed);
        flip(&stage.cluster.borrow(), holder, &needle);
        let blocks = stage.cluster.borrow().machine(holder).handle().unwrap().blocks().clone();
        let whole = blocks.stat().unwrap().blocks;

        client::read_back(stage, holder, &cid).await?;
        assert_eq!(blocks.stat().unwrap().damaged, 1, "the read has met the damage");
        stage
            .until("the holder is whole again", HEAL_MS, |_| {
                let stat = blocks.stat().map_err(|error| error.to_string())?;
                let healed = stat.damaged == 0 && stat.blocks == whole;
                healed.then_some(()).ok_or_else(|| format!("{stat:?}"))
            })
            .await?;
        stage.until("rest after the decay", convergence::REST_MS, at_rest).await?;
        client::read_back(stage, LEECHER, &cid).await?;
        assert_eq!(stage.cluster.borrow().ended(), [], "no node gave up");
        Ok(())
    });
}

#[test]
fn the_leader_audits_its_own_replica_too() {
    play_scene_with(&MEMBERS[..3], 11, async |stage| {
        story::gather(stage).await?;
        let cid = add_three_copies(stage).await?;
        let (host, leader) = stage.cluster.borrow().leader().unwrap();
        let node = stage.cluster.borrow().machine(host).node().unwrap();
        let check = || {
            leader.operate::<PinCheck>(PinCheckRequest { cid: cid.clone(), node, path: Vec::new() })
        };
        assert_eq!(stage.during(check()).await?.unwrap().whole, Some(true));
        flip(&stage.cluster.borrow(), host, &leader.blocks().get(cid.to_cid()).unwrap().unwrap());
        assert_eq!(stage.during(check()).await?.unwrap().whole, None);
        Ok(())
    });
}

/// Nobody can take its place, so the pin stays below its minimum.
#[test]
fn a_damaged_former_replica_does_not_block_garbage_collection() {
    play_scene(11, async |stage| {
        story::gather(stage).await?;
        let (cid, host) = (add_three_copies(stage).await?, WORKERS[0]);
        let blocks = stage.cluster.borrow().machine(host).handle().unwrap().blocks().clone();
        let (_, leader) = stage.cluster.borrow().leader().unwrap();
        let node = stage.cluster.borrow().machine(host).node().unwrap();
        for host in [HostId(0), HostId(1), HostId(2), host] {
            let node = stage.cluster.borrow().machine(host).node().unwrap().to_string();
            stage.during(leader.operate::<NodeDrain>(NodeRequest { node })).await?.unwrap();
        }
        // It cannot repair the block in time.
        WORKERS[1..].iter().for_each(|&other| stage.apply(&Fault::Sever { one: host, other }));
        flip(&stage.cluster.borrow(), host, &blocks.get(cid.to_cid()).unwrap().unwrap());
        assert!(blocks.get(cid.to_cid()).is_err());
        stage.pass(HEAL_MS).await?;
        assert_eq!(leader.state(|it| it.pins()[&cid].is_asked_of(node)), Some(false));
        assert!(blocks.gc_failure().is_some());
        stage.apply(&Fault::Heal);
        stage
            .until("it collects", 10 * HEAL_MS, |_| {
                blocks.gc_failure().map_or(Ok(()), |it| Err(format!("{it:?}")))
            })
            .await?;
        assert_eq!(holders(&stage.cluster.borrow(), &cid).len(), 2);
        Ok(())
    });
}

#[test]
fn a_holder_that_hears_of_its_release_late_keeps_the_last_reachable_copy() {
    for is_restarted in [true, false] {
        play_scene(11, async |stage| {
            story::gather(stage).await?;
            let cid = story::add(stage, HostId(0), 0).await?;
            stage.pass(HEAL_MS).await?;
            let host = holder(&stage.cluster.borrow(), &cid);
            let node = stage.cluster.borrow().machine(host).node().unwrap();
            let (_, leader) = stage.cluster.borrow().leader().unwrap();
            let (outage, end) = match is_restarted {
                true => (Fault::Crash { host, outage: Outage::Process }, Fault::Restart { host }),
                false => (Fault::Partition { side: vec![host], cut: Cut::Both }, Fault::Heal),
            };
            stage.apply(&outage);
            stage
                .during(leader.operate::<NodeDrain>(NodeRequest { node: node.to_string() }))
                .await?
                .unwrap();
            stage.pass(8_000).await?;
            assert!(!holders(&stage.cluster.borrow(), &cid).contains(&node));
            for host in WORKERS.into_iter().filter(|it| *it != host) {
                stage.apply(&Fault::Crash { host, outage: Outage::Process });
            }
            stage.apply(&end);
            let is_released = |it: &Cluster| {
                let held = it.machine(host).handle().ok_or("it is down")?.held();
                held.is_empty().then_some(()).ok_or("it is held".to_owned())
            };
            stage.until("it is released", HEAL_MS, is_released).await?;
            stage.apply(&Fault::Collect { host });
            stage.pass(1_000).await?;
            client::read_back(stage, host, &cid).await
        });
    }
}

async fn add_three_copies(stage: &mut Stage) -> Result<Cid, Broken> {
    let options =
        AddOptions { replicas_min: Some(3), replicas_max: Some(3), ..AddOptions::default() };
    let (cluster, ledger) = (stage.cluster.clone(), stage.ledger.clone());
    let adding = client::add(&cluster, &ledger, HostId(0), Content::of(stage.seed, 0), options);
    let client::Added::Acknowledged(cid) = stage.during(adding).await? else { panic!() };
    // Until the origin has collected its copy.
    stage.pass(HEAL_MS).await?;
    Ok(cid)
}

/// Nobody reads it: the node reads everything itself now and then.
#[test]
fn a_holder_finds_its_decayed_block_by_itself() {
    play_scene(13, async |stage| {
        story::gather(stage).await?;
        let cid = story::add(stage, HostId(0), 0).await?;
        stage.until("rest before the decay", convergence::REST_MS, at_rest).await?;
        let holder = holder(&stage.cluster.borrow(), &cid);
        let blocks = stage.cluster.borrow().machine(holder).handle().unwrap().blocks().clone();
        let whole = blocks.stat().unwrap().blocks;
        flip(&stage.cluster.borrow(), holder, &needle(stage.seed));
        let damage = |_: &Cluster| match blocks.stat().unwrap().damaged {
            1 => Ok(()),
            damaged => Err(format!("{damaged} damaged blocks")),
        };
        stage.until("the damage is found", 2 * SCRUB_MS, damage).await?;
        let healed = |_: &Cluster| {
            let stat = blocks.stat().map_err(|error| error.to_string())?;
            let healed = stat.damaged == 0 && stat.blocks == whole;
            healed.then_some(()).ok_or_else(|| format!("{stat:?}"))
        };
        stage.until("the holder is whole again", HEAL_MS, healed).await?;
        Ok(())
    });
}

#[test]
fn a_part_of_a_tree_is_pinned_from_whoever_has_it() {
    play_scene(12, async |stage| {
        story::gather(stage).await?;
        let cluster = stage.cluster.clone();
        let mut elsewhere = 0;
        for number in 0..4 {
            let tree = story::add(stage, HostId(0), number).await?;
            stage.until("two copies of the tree", convergence::REST_MS, at_rest).await?;
            let having = holders(&cluster.borrow(), &tree);
            for file in files_of(stage, &tree).await? {
                let content = Content::of(stage.seed, number);
                stage.ledger.borrow_mut().ask(&file, content, Ends::Never);
                pin_one_copy(stage, &file).await?;
                stage.until("a copy of the file", convergence::REST_MS, at_rest).await?;
                let holders = holders(&cluster.borrow(), &file);
                elsewhere += usize::from(holders.is_disjoint(&having));
            }
        }
        assert!(elsewhere > 0, "with this seed no file goes to a node that does not have it");
        Ok(())
    });
}

#[test]
fn repair_is_as_slow_as_it_is_told_to_be() {
    let unlimited = repair(0);
    // At this rate all trees would take one worker 120 s.
    let rate = repaired_bytes_max() / 120;
    let limited = repair(rate);
    // Whoever had to fetch most was the last one; what a second brings came at once. Content that two trees share
    // may come twice.
    let fetching_ms = (limited.most_bytes * 1000 / rate).saturating_sub(1000);
    let held_up_ms = limited.took_ms.saturating_sub(unlimited.took_ms);
    assert!(fetching_ms > 10_000, "{limited:?} says nothing about a rate");
    let last_ms = REPAIR_FILE_BYTES_MAX * 1000 / rate;
    let expected_ms = fetching_ms.saturating_sub(last_ms)..=2 * fetching_ms;
    assert!(expected_ms.contains(&held_up_ms), "{limited:?}, {unlimited:?}, not {expected_ms:?}");
}

/// A repair, in virtual time.
#[derive(Debug)]
struct Repair {
    /// Until all copies of a dead holder were replaced.
    took_ms: u64,
    /// Bytes of the blocks that came to the member to which most came.
    most_bytes: u64,
}

/// Bytes of the blocks on each machine that runs.
fn block_bytes(cluster: &Cluster) -> BTreeMap<HostId, u64> {
    let bytes = cluster.machines().iter().filter_map(|machine| {
        Some((machine.host, machine.handle()?.blocks().stat().ok()?.block_bytes))
    });
    bytes.collect()
}

const REPAIR_SEED: u64 = 13;
const REPAIR_TREES: usize = 36;
/// What the last answer brings is not waited for, so none may bring much.
const REPAIR_FILE_BYTES_MAX: u64 = 40_000;

/// Numbers of trees without large files.
fn repaired_trees() -> impl Iterator<Item = u64> {
    let is_small = |number: &u64| {
        let content = Content::of(REPAIR_SEED, *number);
        content.files().all(|(_, bytes)| bytes.len() as u64 <= REPAIR_FILE_BYTES_MAX)
    };
    (0..).filter(is_small).take(REPAIR_TREES)
}

/// All trees; what they share is copied once.
fn repaired_bytes_max() -> u64 {
    let files = repaired_trees().flat_map(|number| {
        let content = Content::of(REPAIR_SEED, number);
        let files = content.files().map(|(name, bytes)| (name.to_owned(), bytes.len() as u64));
        files.collect::<Vec<_>>()
    });
    files.collect::<BTreeMap<_, _>>().into_values().sum()
}

/// Kills a holder and waits until all its copies are elsewhere.
fn repair(bytes_s: u64) -> Repair {
    let mut repair = Repair { took_ms: 0, most_bytes: 0 };
    play_scene(REPAIR_SEED, async |stage| {
        stage.cluster.borrow_mut().profile.repair_bytes_s = bytes_s;
        story::gather(stage).await?;
        let mut trees = Vec::new();
        for number in repaired_trees() {
            trees.push(story::add(stage, HostId(0), number).await?);
        }
        stage.until("two copies", convergence::REST_MS, at_rest).await?;
        let cluster = stage.cluster.clone();
        let dead = holder(&cluster.borrow(), &trees[0]);
        let node = cluster.borrow().machine(dead).node().expect("it is a member");
        cluster.borrow_mut().crash(dead, Outage::Process);
        let before = block_bytes(&cluster.borrow());
        let killed_ms = stage.now_ms();
        stage
            .until("other holders", 2 * convergence::REST_MS, |cluster| {
                let Some(_) = cluster.leader() else { return Err("nobody leads".to_owned()) };
                let live = |tree| holders(cluster, tree).iter().filter(|n| **n != node).count();
                let few = trees.iter().filter(|tree| live(tree) < 2).count();
                if few == 0 { Ok(()) } else { Err(format!("{few} trees have one copy")) }
            })
            .await?;
        repair.took_ms = stage.now_ms() - killed_ms;
        let after = block_bytes(&cluster.borrow());
        let came = before.iter().map(|(host, bytes)| after[host].saturating_sub(*bytes));
        repair.most_bytes = came.max().unwrap_or_default();
        Ok(())
    });
    repair
}

async fn files_of(stage: &mut Stage, tree: &Cid) -> Result<Vec<Cid>, Broken> {
    let request = LsRequest { path: tree.to_string(), skip: None, limit: None, names_only: false };
    let list = |node: Arc<dyn Node>| async move { api::run::<ContentLs>(&*node, request).await };
    let cluster = stage.cluster.clone();
    let page = stage.during(client::ask(&cluster, HostId(0), "list a tree", list)).await?;
    Ok(page.expect("the tree is there").items.into_iter().filter_map(|file| file.cid).collect())
}

async fn pin_one_copy(stage: &mut Stage, cid: &Cid) -> Result<(), Broken> {
    let request = PinAddRequest {
        replicas_min: Some(1),
        replicas_max: Some(1),
        ..PinAddRequest::of(cid.clone())
    };
    let pin = |node: Arc<dyn Node>| async move { api::run::<PinAdd>(&*node, request).await };
    let cluster = stage.cluster.clone();
    let pinned = stage.during(client::ask(&cluster, LEECHER, "pin a file", pin)).await?;
    assert_eq!(pinned.map(|pin| pin.cid).as_ref(), Ok(cid));
    Ok(())
}

/// A machine that holds a copy.
fn holder(cluster: &Cluster, cid: &Cid) -> HostId {
    let holders = holders(cluster, cid);
    let holds = |machine: &&ipfs_kit_simulations::cluster::Machine| {
        machine.node().is_some_and(|node| holders.contains(&node))
    };
    cluster.machines().iter().find(holds).expect("somebody holds it").host
}

/// Who has said to hold it.
fn holders(cluster: &Cluster, cid: &Cid) -> BTreeSet<NodeId> {
    let (_, leader) = cluster.leader().expect("a cluster at rest has a leader");
    let holders = leader.state(|state| {
        let replicas = state.pins()[cid].read().replicas;
        let pinned = replicas.iter().filter(|(_, replica)| replica.state == ReplicaState::Pinned);
        pinned.map(|(node, _)| *node).collect()
    });
    holders.expect("a master shows its state")
}

/// The beginning of a file that fits one block.
fn needle(seed: u64) -> Vec<u8> {
    let content = Content::of(seed, 0);
    let fits = |(_, bytes): &(&str, Vec<u8>)| (NEEDLE_BYTES..256 << 10).contains(&bytes.len());
    let (_, bytes) = content.files().find(fits).expect("this seed draws a small file");
    bytes[..NEEDLE_BYTES].to_vec()
}

/// Flips one bit of the block that begins with the needle.
fn flip(cluster: &Cluster, host: HostId, needle: &[u8]) {
    let disk = cluster.world.host(host).disk.sim();
    let (path, offset) = disk
        .dump()
        .into_iter()
        .filter(|(path, _)| path.starts_with("blocks/"))
        .find_map(|(path, bytes)| {
            let at = bytes.windows(needle.len()).position(|window| window == needle)?;
            Some((path, at as u64))
        })
        .expect("the file is on the disk of its holder");
    disk.flip_bit(&path, offset + 7, 3).expect("the byte was just found there");
}
