//! The index gives the answers of a full scan, and reads less.

use proptest::prelude::*;

use super::*;
use crate::claim::{REQUEST_PREFIX, Which};
use crate::command::{Op, Placed, PlacedClaim};
use crate::constraint::Constraint;
use crate::fixture::{World, cid, pin_spec};
use crate::level::Level;
use crate::member::Liveness;
use crate::ops::{ClaimLsRequest, PinStatusKind, TextFilter};
use crate::pin::{PinSpec, ReplicaState};
use crate::query::claims_by_time;
use crate::setting::Setting;

const ROOTS: u64 = 6;
const COLOURS: [&str; 3] = ["red", "Red", "blue"];

fn world() -> World {
    let mut world = World::with_workers(2);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

fn claim(world: &mut World, spec: PinSpec, number: u64, colour: &str, constraint: Constraint) {
    let metadata = [("colour".into(), colour.into()), ("all".into(), "yes".into())].into();
    let spec = PinSpec { name: format!("{REQUEST_PREFIX}{number}"), metadata, ..spec };
    let placed = Placed { spec, holders: vec![NodeId(2), NodeId(3)] };
    world
        .run(Op::Claim { owner: Owner::Cluster, claims: vec![PlacedClaim { placed, constraint }] });
}

fn step(world: &mut World, (kind, root, n): (u8, u64, u64)) {
    let node = 2 + n % 2;
    let is_pinned = world.state.pins().contains_key(&cid(root));
    match kind {
        0..=2 => {
            let nodes = (kind == 2).then_some(NodeId(node)).into_iter().collect();
            let spec = pin_spec(root, 1 + (n % 2) as u16, 2);
            let constraint = Constraint { nodes, ..Constraint::default() };
            claim(world, spec, n / 3, COLOURS[n as usize % 3], constraint);
        }
        3..=6 if is_pinned => drop(world.report(root, node, ReplicaState::Pinned)),
        7 if is_pinned => {
            drop(world.report(root, node, ReplicaState::Failed { reason: "missing".into() }));
        }
        8 => {
            let which = Which::Named(format!("{REQUEST_PREFIX}{}", n / 3));
            world.run(Op::Release { cid: cid(root), owner: Owner::Cluster, which });
        }
        _ => drop(world.set_liveness(3, if n < 2 { Liveness::Lost } else { Liveness::Alive })),
    }
}

fn requests() -> Vec<ClaimLsRequest> {
    use PinStatusKind::{Failed, Partial, Pinned, Pinning};
    let colour = |partial, ignore_case| {
        Some(TextFilter { text: "red".into(), key: Some("colour".into()), partial, ignore_case })
    };
    let all = ClaimLsRequest {
        prefix: REQUEST_PREFIX.into(),
        source: Some(Source::PinningService),
        limit: Some(3),
        ..Default::default()
    };
    let metadata = [("all".into(), "yes".into()), ("colour".into(), "Red".into())].into();
    let filters = [
        ClaimLsRequest { name: colour(false, false), ..all.clone() },
        ClaimLsRequest { name: colour(false, true), ..all.clone() },
        ClaimLsRequest { name: colour(true, true), ..all.clone() },
        ClaimLsRequest { prefix: format!("{REQUEST_PREFIX}1"), ..all.clone() },
        ClaimLsRequest { source: None, ..all.clone() },
        ClaimLsRequest { metadata, ..all.clone() },
        all,
    ];
    let statuses = [vec![], vec![Pinned, Partial], vec![Pinned], vec![Pinning, Failed]];
    let with = |request: ClaimLsRequest| {
        statuses.clone().map(|statuses| ClaimLsRequest { statuses, ..request.clone() })
    };
    filters.into_iter().flat_map(with).collect()
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]
    #[test]
    fn the_index_agrees_with_reading_every_root(
        steps in prop::collection::vec((0..10_u8, 0..ROOTS, 0..9_u64), 1..50),
        is_away in any::<bool>(),
    ) {
        let mut world = world();
        steps.into_iter().for_each(|it| step(&mut world, it));
        prop_assert_eq!(world.state.broken_claims(), Vec::<String>::new());
        let restored = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
        let away = is_away.then_some(NodeId(2)).into_iter().collect();
        let unindexed = ClaimLsRequest { limit: Some(2), ..ClaimLsRequest::default() };
for request in requests().into_iter().chain([unindexed]) {
            let scan = ClaimLsRequest { cids: (0..ROOTS).map(cid).collect(), ..request.clone() };
            let expected = claims_by_time(&world.state, &away, Owner::Cluster, &scan);
            for state in [&world.state, &restored] {
                prop_assert_eq!(&claims_by_time(state, &away, Owner::Cluster, &request), &expected);
            }
        }
    }
}

#[test]
fn a_search_reads_only_claims_that_may_match() {
    let mut world = world();
    for root in 0..100 {
        let colour = if root == 40 { "blue" } else { "red" };
        claim(&mut world, pin_spec(root, 1, 2), root, colour, Constraint::default());
        if root != 7 {
            world.report(root, 2, ReplicaState::Pinned);
        }
    }
    let search = world.state.search(Owner::Cluster, &BTreeSet::new()).unwrap();
    let terms = [("all", "yes"), ("colour", "BLUE")].map(|(key, text)| Term::of(Some(key), text));
    let hits = search.hits(&terms.map(Option::unwrap), None, None);
    let found: Vec<_> = hits.map(|hit| search.read(hit).unwrap().0.spec.cid).collect();
    assert_eq!(found, [cid(40)]);
    assert_eq!(search.uncertain().map(|(pin, _)| pin.spec.cid).collect::<Vec<_>>(), [cid(7)]);
}
