//! How fast a dead leader is replaced, and that a living one is not.

use std::collections::BTreeSet;

use crate::RaftId;
use crate::testnet::solo::{Solo, append, config};
use crate::testnet::{Net, id};

/// Less than the shortest election timeout.
const SOON_TICKS: u64 = 9;

fn led(seed: u64, voters: u64) -> (Net, RaftId) {
    let mut net = Net::new(seed, voters);
    net.run_until("a leader", 100, |net| net.leader().is_some());
    net.run(20);
    let leader = net.leader().unwrap();
    (net, leader)
}

fn disconnect(net: &mut Net, from: RaftId) {
    for (member, host) in &mut net.hosts {
        if let Some(core) = host.core.as_mut().filter(|_| *member != from) {
            core.disconnected(from);
        }
    }
}

fn terms(net: &Net) -> BTreeSet<u64> {
    net.hosts.values().filter_map(|host| Some(host.core.as_ref()?.status().term)).collect()
}

#[test]
fn a_leader_that_dies_is_replaced_before_a_timeout_could_have_passed() {
    for voters in [3, 5] {
        for seed in 0..50 {
            let (mut net, dead) = led(seed, voters);
            net.crash(dead);
            // What it sent before is still under way, and its end is noticed after that.
            net.run(1);
            disconnect(&mut net, dead);
            net.run_until("another leader", SOON_TICKS, |net| net.leader().is_some());
            assert_ne!(net.leader(), Some(dead));
        }
    }
}

/// Its last messages are read after the end of its connection was told, and what is answered to them is lost.
#[test]
fn what_a_dead_leader_said_last_does_not_keep_it() {
    for voters in [3, 5] {
        for seed in 0..50 {
            let (mut net, dead) = led(seed, voters);
            net.crash(dead);
            disconnect(&mut net, dead);
            net.run(1);
            for core in net.hosts.values_mut().filter_map(|host| host.core.as_mut()) {
                core.report_unreachable(dead).unwrap();
            }
            net.run_until("another leader", SOON_TICKS, |net| net.leader().is_some());
        }
    }
}

#[test]
fn a_leader_that_is_heard_again_stays() {
    for seed in 0..20 {
        let (mut net, leader) = led(seed, 3);
        let before = terms(&net);
        for _ in 0..10 {
            disconnect(&mut net, leader);
            net.run(5);
        }
        assert_eq!((net.leader(), terms(&net)), (Some(leader), before));
    }
}

#[test]
fn one_member_that_loses_the_leader_deposes_nobody() {
    for seed in 0..20 {
        let (mut net, leader) = led(seed, 3);
        let before = terms(&net);
        let cut_off = *net.hosts.keys().find(|member| **member != leader).unwrap();
        net.blocked.extend([(leader, cut_off), (cut_off, leader)]);
        net.hosts.get_mut(&cut_off).unwrap().core.as_mut().unwrap().disconnected(leader);
        net.run(60);
        assert_eq!((net.leader(), terms(&net)), (Some(leader), before));
        net.heal();
        net.run_until("it follows again", 60, |net| {
            let core = net.hosts[&cut_off].core.as_ref().unwrap();
            core.status().leader == Some(leader)
        });
        assert_eq!(net.leader(), Some(leader));
    }
}

#[test]
fn a_member_without_a_vote_forgets_a_silent_leader_until_it_is_heard_again() {
    for (what, learners) in [("a learner", &[1][..]), ("a removed member", &[])] {
        let mut solo = Solo::new(&[2, 3], learners);
        for _ in 0..2 {
            solo.receive(2, append(2, 1, 1, 1, &[])).unwrap();
            solo.rest();
            let mut ticks = 0;
            while solo.core.status().leader == Some(id(2)) {
                ticks += 1;
                assert!(ticks <= 2 * config().election_ticks + 1, "{what} keeps its leader");
                solo.core.tick().unwrap();
                assert_eq!(solo.rest().len(), 0, "{what} does not campaign");
            }
            assert!(ticks > config().election_ticks, "{what} forgets after {ticks} ticks");
        }
    }
}
