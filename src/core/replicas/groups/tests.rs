//! Where groups go.

use super::*;
use crate::constraint::Constraint;
use crate::fixture::{World, cid, spec};
use crate::member::{MemberSpec, Role};

/// The holders of a group's shards among `workers` in so many zones.
fn place(workers: u64, zones: u64) -> impl Fn(u64) -> Result<Vec<NodeId>, Shortage> {
    let mut world = World::with_workers(0);
    for n in 2..2 + workers {
        world.join(MemberSpec { zone: (n % zones).to_string(), ..spec(n, Role::Worker) });
    }
    let scheme = Scheme::new("4+2".parse().unwrap(), (1, 1), Constraint::default());
    move |group| {
        let parts = Vec::from_iter((0..6).map(|shard| (cid(6 * group + shard), 100)));
        let placed =
            place_group(&world.state, &Fleet::of(&world.state), &scheme, &parts, &BTreeSet::new())?;
        Ok(placed.into_iter().flat_map(|it| it.holders).collect())
    }
}

#[test]
fn shards_are_in_distinct_zones_and_groups_share_few_holder_sets() {
    let (place, mut sets) = (place(28, 7), BTreeSet::new());
    for group in 0..1000 {
        let holders = place(group).unwrap();
        assert_eq!(BTreeSet::from_iter(holders.iter().map(|it| it.0 % 7)).len(), 6);
        sets.insert(holders);
    }
    assert!((28..=128).contains(&sets.len()), "{}", sets.len());
}

#[test]
fn too_few_zones_are_refused_however_many_workers_they_have() {
    // The master is the fifth domain.
    assert!(matches!(place(20, 4)(0), Err(Shortage::Domains { found: 5, .. })));
}
