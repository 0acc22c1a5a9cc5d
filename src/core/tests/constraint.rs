//! Where copies count, and what a root's claims want together.

use crate::constraint::*;
use crate::fixture::member;
use crate::id::NodeId;
use crate::member::Role;
use std::collections::BTreeSet;

fn zone(name: &str) -> Constraint {
    Constraint { zones: BTreeSet::from([name.to_owned()]), nodes: BTreeSet::new() }
}

#[test]
fn a_member_counts_by_its_zone_or_by_itself() {
    let mut there = member(4, Role::Worker);
    there.spec.zone = "eu".into();
    let named = Constraint { nodes: BTreeSet::from([NodeId(4)]), ..zone("us") };
    assert!(zone("eu").admits(&there) && named.admits(&there));
    assert!(!zone("us").admits(&there));
    assert!(Constraint::ANYWHERE.admits(&member(5, Role::Worker)));
    assert_eq!(named.to_string(), "zone us or n4");
}
