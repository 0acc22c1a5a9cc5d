//! Wherever a new history's beginning is interrupted, the node belongs to the old one or to the new one, whole.

use ipfs_kit_core::cluster::bootstrap::Genesis;
use ipfs_kit_core::codec::{self, Kind};
use ipfs_kit_core::command::{Command, Entry, Op, RequestId};
use ipfs_kit_core::id::{ClusterId, Incarnation, TokenId};
use ipfs_kit_core::member::{HoldPolicy, MemberSpec};
use ipfs_kit_store::disk::SimDisk;
use ipfs_kit_store::raft_log::{self, Batch};

use super::*;
use crate::node::membership;

const KEY: PeerKey = PeerKey([5; 32]);

fn spec() -> MemberSpec {
    MemberSpec {
        key: KEY,
        name: "m".into(),
        role: Role::Master,
        addrs: vec!["127.0.0.1:4701".into()],
        zone: String::new(),
        weight: 1,
        hold: HoldPolicy::Auto,
    }
}

/// A master whose cluster is founded, with entries in its log of which it does not know that they are committed.
fn founded(seed: u64) -> (SimDisk, Membership) {
    let sim = SimDisk::new(seed);
    let disk: Arc<dyn Disk> = Arc::new(sim.clone());
    let found = membership::found(&Genesis::single(ClusterId([1; 16]), &spec(), 1_000), spec().key);
    let (state, membership) = found.unwrap();
    let (log, checkpoints, _) = open_raft(&disk, identity_of(&KEY), membership.epoch).unwrap();
    consensus::found(&log, &checkpoints, &state, membership.node).unwrap();
    let entry = |index: u64| {
        let request = RequestId { node: membership.node, incarnation: Incarnation(2), seq: index };
        let commands = vec![Command { request, op: Op::Expire }];
        let data = codec::seal(Kind::Entry, &Entry { stamped_ms: 1_000 * index, commands }).into();
        raft_log::Entry { index, term: 3, kind: 0, data, ..raft_log::Entry::default() }
    };
    let hard_state = Some(raft_log::HardState { term: 3, vote: 1, commit: 2 });
    let entries = (2..=5).map(entry).collect();
    log.append(&Batch { restart_after: None, entries, hard_state }).unwrap();
    journal::save_raft_used(&*disk, membership.epoch).unwrap();
    journal::save_membership(&*disk, &membership).unwrap();
    (sim, membership)
}

/// What `cluster recover` does to a folder.
fn recover(disk: &Arc<dyn Disk>) -> Result<(), HistoryError> {
    let membership = journal::load_membership(&**disk)?.unwrap();
    let Replayed { mut state, term, .. } = read_state(disk, &KEY, &membership)?.unwrap();
    state.go_on_with(membership.node, 0).unwrap();
    let next = Membership { epoch: state.epoch(), founder: false, ..membership };
    begin(disk, &KEY, &state, term + 1, &next)
}

/// The state with which the folder's node would start now.
fn start(disk: &Arc<dyn Disk>) -> (Membership, Replayed) {
    let membership = journal::load_membership(&**disk).unwrap().unwrap();
    let has = read_state(disk, &KEY, &membership).unwrap().expect("raft has something");
    (membership, has)
}

#[test]
fn everything_in_the_log_counts_and_the_new_history_begins_behind_it() {
    let (sim, before) = founded(1);
    let disk: Arc<dyn Disk> = Arc::new(sim);
    let (_, has) = start(&disk);
    assert_eq!((has.state.index(), has.committed, has.term), (5, 2, 3));
    assert_eq!(has.state.clock_ms(), 5_000, "entries that nobody called committed are in it");
    recover(&disk).unwrap();
    let (membership, has) = start(&disk);
    assert_eq!((membership.epoch, membership.node), (before.epoch + 1, before.node));
    assert_eq!((has.state.epoch(), has.state.index(), has.term), (membership.epoch, 6, 4));
}

#[test]
fn an_interrupted_beginning_leaves_the_old_history_or_the_new_one_and_can_be_repeated() {
    let (whole, _) = founded(2);
    let before = whole.changes();
    recover(&(Arc::new(whole.clone()) as Arc<dyn Disk>)).unwrap();
    let steps = whole.changes() - before;
    assert!(steps > 10, "{steps} steps");
    let (mut old, mut new) = (0, 0);
    for cut in 0..steps {
        let (sim, membership) = founded(2);
        let disk: Arc<dyn Disk> = Arc::new(sim.clone());
        sim.stop_after(cut);
        assert!(recover(&disk).is_err(), "step {cut}");
        sim.crash();
        let (now, has) = start(&disk);
        assert_eq!(has.state.epoch(), now.epoch, "step {cut}");
        if now.epoch == membership.epoch {
            assert_eq!(has.state.index(), 5, "step {cut}");
            old += 1;
        } else {
            assert_eq!(has.state.index(), 6, "step {cut}");
            new += 1;
        }
        recover(&disk).unwrap();
        let (again, has) = start(&disk);
        assert_eq!((again.epoch, has.state.epoch()), (now.epoch + 1, now.epoch + 1));
    }
    assert!(old > 0 && old + new == steps, "{old} old, {new} new");
}

#[test]
fn who_goes_over_knows_the_master_and_has_nothing_of_raft() {
    let (sim, membership) = founded(3);
    let disk: Arc<dyn Disk> = Arc::new(sim);
    follow(&disk, Newer { epoch: 7, by: membership.node }).unwrap();
    let now = journal::load_membership(&*disk).unwrap().unwrap();
    assert_eq!((now.epoch, now.node, now.founder), (7, membership.node, false));
    assert!(now.members.iter().any(|member| member.spec.role == Role::Worker));
    assert!(read_state(&disk, &KEY, &now).unwrap().is_none());
    // An older one is nothing to go over to.
    follow(&disk, Newer { epoch: 6, by: membership.node }).unwrap();
    assert_eq!(journal::load_membership(&*disk).unwrap().unwrap(), now);
}

/// The master of [`founded`], whose log admits a second master after the checkpoint. Its membership lacks that one.
fn with_a_master_only_in_the_log(seed: u64) -> (Arc<dyn Disk>, MemberSpec) {
    let (sim, membership) = founded(seed);
    let disk: Arc<dyn Disk> = Arc::new(sim);
    let (key, addrs) = (PeerKey([6; 32]), vec!["127.0.0.1:4702".into()]);
    let other = MemberSpec { key, name: "other".into(), addrs, ..spec() };
    let (token, secret_hash) = (TokenId([1; 8]), [2; 32]);
    let create = Op::CreateToken { token, secret_hash, role_cap: Role::Master, expires_ms: 9_000 };
    let ops = [create, Op::Join { token, secret_hash, spec: other.clone() }];
    let request = |seq| RequestId { node: membership.node, incarnation: Incarnation(2), seq };
    let commands = (6..).zip(ops).map(|(seq, op)| Command { request: request(seq), op }).collect();
    let data = codec::seal(Kind::Entry, &Entry { stamped_ms: 6_000, commands }).into();
    let entries = vec![raft_log::Entry { index: 6, term: 3, kind: 0, data, ..Default::default() }];
    let (log, ..) = open_raft(&disk, identity_of(&KEY), membership.epoch).unwrap();
    log.append(&Batch { restart_after: None, entries, hard_state: None }).unwrap();
    (disk, other)
}

#[test]
fn a_master_that_rejoins_finds_the_recovered_one_in_its_log() {
    let (disk, other) = with_a_master_only_in_the_log(4);
    follow(&disk, Newer { epoch: 7, by: NodeId(2) }).unwrap();
    let now = journal::load_membership(&*disk).unwrap().unwrap();
    assert!(now.members.iter().any(|member| member.spec == other), "{now:?}");
}

#[test]
fn a_node_that_knows_nothing_of_the_recovered_master_stays_as_it_is() {
    let (sim, before) = founded(5);
    let disk: Arc<dyn Disk> = Arc::new(sim);
    let followed = follow(&disk, Newer { epoch: 7, by: NodeId(9) });
    assert!(matches!(followed, Err(HistoryError::UnknownMaster { .. })), "{followed:?}");
    assert_eq!(journal::load_membership(&*disk).unwrap().unwrap(), before);
}
