//! Who keeps a connection to whom.

use super::{kept, missing};
use crate::id::NodeId;
use crate::member::Role::{self, Leecher, Master, Worker};
use crate::member::{Liveness, Member};
use crate::table::Rows;

fn members(roles: impl IntoIterator<Item = Role>) -> Rows<Member> {
    let numbered = (1..).zip(roles);
    numbered.map(|(n, role)| (NodeId(n), crate::fixture::member(n, role))).collect()
}

fn kept_by(own: u64, members: &Rows<Member>) -> Vec<u64> {
    kept(NodeId(own), members).into_iter().map(|node| node.0).collect()
}

#[test]
fn everybody_keeps_the_masters_and_few_workers_keep_each_other() {
    let members = members([Master, Worker, Leecher, Master, Worker, Worker, Leecher, Worker]);
    assert_eq!(kept_by(1, &members), [4]);
    assert_eq!(kept_by(2, &members), [1, 4, 5, 6, 8]);
    assert_eq!(kept_by(3, &members), [1, 4]);
    assert_eq!(kept_by(99, &members), [1, 4], "its own role is not known yet");
}

#[test]
fn of_many_workers_each_keeps_its_neighbours_and_is_kept_by_them() {
    let mut members = members([Master].into_iter().chain([Worker; 300]));
    assert_eq!(kept_by(2, &members), [1, 3, 4, 300, 301]);
    assert_eq!(kept_by(100, &members), [1, 98, 99, 101, 102]);
    for own in 2..=301 {
        for other in kept_by(own, &members).into_iter().skip(1) {
            assert!(kept_by(other, &members).contains(&own), "{own} and {other}");
        }
    }
    members.get_mut(&NodeId(101)).unwrap().liveness = Liveness::Lost;
    assert_eq!(kept_by(100, &members), [1, 98, 99, 102, 103], "the ring closes");
    assert_eq!(kept_by(101, &members), [1, 99, 100, 102, 103], "for its own return");
}

#[test]
fn who_should_be_connected_and_is_not_is_missing_unless_it_is_lost() {
    let mut members = members([Master, Master, Worker, Worker, Leecher]);
    let missing_of = |own, members: &_, connected: &[u64]| -> Vec<u64> {
        let connected: Vec<NodeId> = connected.iter().copied().map(NodeId).collect();
        missing(NodeId(own), members, &connected).into_iter().map(|node| node.0).collect()
    };
    assert_eq!(missing_of(1, &members, &[2]), [3, 4, 5], "everybody comes to a master");
    assert_eq!(missing_of(3, &members, &[1]), [2, 4], "a worker has nothing to do with leechers");
    assert_eq!(missing_of(5, &members, &[]), [1, 2]);
    members.get_mut(&NodeId(2)).unwrap().liveness = Liveness::Lost;
    assert_eq!(missing_of(5, &members, &[]), [1]);
}
