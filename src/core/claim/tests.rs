//! The union of claims: nobody gets less than was asked for.

use super::*;
use crate::constraint::Constraint;
use crate::fixture::{cid, pin_spec};
use crate::pin::PinSpec;

fn claim(id: u64, (min, max): (u16, u16), expires_ms: Option<u64>) -> Claim {
    let spec = PinSpec { expires_ms, name: format!("claim {id}"), ..pin_spec(1, min, max) };
    Claim::anywhere(&spec, Owner::Cluster, ClaimId(id), id)
}

#[test]
fn most_copies_for_the_longest_time_under_the_oldest_name() {
    let known = PinSpec { size_bytes: Some(77), ..pin_spec(1, 9, 9) };
    let claims =
        [claim(0, (1, 5), Some(10)), claim(4, (3, 3), Some(90)), claim(5, (2, 2), Some(50))];
    let kept = union(&cid(1), &claims, &known);
    assert_eq!((kept.replicas_min, kept.replicas_max, kept.expires_ms), (3, 5, Some(90)));
    assert_eq!((&*kept.name, kept.size_bytes), ("claim 0", Some(77)));
    let for_ever = [&claims[..], &[claim(6, (1, 1), None)]].concat();
    assert_eq!(union(&cid(1), &for_ever, &known).expires_ms, None);
}

fn zone(name: &str) -> Constraint {
    Constraint { zones: [name.to_owned()].into(), ..Constraint::default() }
}

#[test]
fn claims_on_the_same_place_ask_for_the_most_of_it_and_others_for_theirs() {
    let claims = [
        claim(0, (1, 2), None),
        Claim { constraint: zone("eu"), ..claim(1, (1, 3), None) },
        Claim { constraint: zone("eu"), ..claim(2, (2, 2), None) },
        Claim { constraint: zone("us"), ..claim(3, (1, 1), None) },
    ];
    let wanted: Vec<_> = placements(claims.iter())
        .iter()
        .map(|place| (place.constraint.to_string(), place.replicas_min, place.replicas_max))
        .collect();
    let expected = [("zone us", 1, 1), ("zone eu", 2, 3), ("anywhere", 1, 2)];
    assert_eq!(wanted, expected.map(|(place, min, max)| (place.to_owned(), min, max)));
    assert_eq!(placements(claims[..1].iter()), []);
}

#[test]
fn publishing_extends_a_remote_copy_and_hides_no_users_deadline() {
    let mut claims =
        [claim(0, (1, 1), Some(10)), Claim { source: Source::Site, ..claim(1, (1, 1), None) }];
    claims.iter_mut().for_each(|it| marks::toggle(&mut it.metadata, "s3", true));
    assert_eq!(Vec::from_iter(remote_deadlines(&claims).into_values()), [10, u64::MAX]);
}
