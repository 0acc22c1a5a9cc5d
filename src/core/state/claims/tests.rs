//! Whatever owners do to their claims, what is kept is the union of those that stand.

use proptest::prelude::*;

use super::*;
use crate::command::{Op, Outcome, Placed, PlacedClaim, Refusal};
use crate::fixture::{World, cid, pin_spec};
use crate::level::Level;
use crate::member::Liveness;
use crate::ops::PinLsRequest;
use crate::pin::{ReplicaState, SharedPin};
use crate::setting::{LeecherLimits, Setting};
use crate::{invariant, query};

const LEECHER: Owner = Owner::Node(NodeId(9));

fn claim(world: &mut World, owner: Owner, spec: PinSpec) -> Outcome {
    claim_in(world, owner, spec, 0)
}

fn claim_in(world: &mut World, owner: Owner, spec: PinSpec, place: u64) -> Outcome {
    let placed = Placed { spec, holders: vec![NodeId(2)] };
    world.run(claim_of(owner, placed, place))
}

fn claim_of(owner: Owner, placed: Placed, place: u64) -> Op {
    Op::Claim { owner, claims: vec![PlacedClaim { placed, constraint: zone(place) }] }
}

fn zone(n: u64) -> Constraint {
    match n {
        0 => Constraint::default(),
        _ => Constraint { zones: BTreeSet::from([n.to_string()]), nodes: BTreeSet::new() },
    }
}

fn named(name: &str, max: u16, expires_ms: Option<u64>) -> PinSpec {
    PinSpec { name: name.into(), expires_ms, ..pin_spec(1, 1, max) }
}

fn release(world: &mut World, owner: Owner, which: Which) -> Outcome {
    world.run(Op::Release { cid: cid(1), owner, which })
}

fn kept(world: &World) -> Option<(u16, Option<u64>)> {
    let pin = world.state.pins().get(&cid(1)).map(SharedPin::read);
    pin.map(|pin| (pin.spec.replicas_max, pin.spec.expires_ms))
}

#[test]
fn a_promise_outlives_what_others_ask_of_the_same_bytes() {
    let mut world = World::with_workers(3);
    claim(&mut world, Owner::Cluster, named("backup", 3, None));
    claim(&mut world, LEECHER, named("photo", 1, Some(3_000)));
    assert_eq!(kept(&world), Some((3, None)));
    world.run_at(4_000, Op::Expire);
    assert_eq!(kept(&world), Some((3, None)));
    assert_eq!(world.state.claims(&cid(1)).len(), 1);
    assert!(matches!(release(&mut world, LEECHER, Which::Only), Outcome::Refused(_)));
    assert!(matches!(release(&mut world, Owner::Cluster, Which::Only), Outcome::Done { .. }));
    assert_eq!(kept(&world), None);
}

#[test]
fn a_claim_that_moves_no_union_is_heard_of_by_nobody() {
    let mut world = World::with_workers(3);
    claim(&mut world, Owner::Cluster, named("backup", 3, None));
    let (hash, revision) = (world.state.hash(), world.state.pins()[&cid(1)].read().revision);
    for n in 0..20 {
        let placed = Placed { spec: named(&format!("{n}"), 2, Some(n)), holders: Vec::new() };
        let applied = world.run_at(0, claim_of(LEECHER, placed, 0));
        assert!(applied.changes.is_empty(), "{:?}", applied.changes);
    }
    assert_eq!(world.state.hash(), hash);
    assert_eq!(world.state.pins()[&cid(1)].read().revision, revision);
    assert_eq!(world.state.claims(&cid(1)).len(), 21);
}

#[test]
fn who_has_several_claims_says_which_one_it_ends() {
    let mut world = World::with_workers(1);
    claim(&mut world, Owner::Cluster, named("a", 1, None));
    claim(&mut world, Owner::Cluster, named("b", 1, None));
    let asked = release(&mut world, Owner::Cluster, Which::Only);
    let names = vec!["a".into(), "b".into()];
    assert_eq!(asked, Outcome::Refused(Refusal::SeveralClaims { cid: cid(1), names }));
    release(&mut world, Owner::Cluster, Which::Named("a".into()));
    let left = world.state.claims(&cid(1));
    assert_eq!(left.iter().map(|claim| &*claim.name).collect::<Vec<_>>(), ["b"]);
    let foreign = release(&mut world, LEECHER, Which::Numbered(left[0].id));
    assert!(matches!(foreign, Outcome::Refused(Refusal::NotClaimed { .. })), "{foreign:?}");
    release(&mut world, LEECHER, Which::All);
    assert_eq!(kept(&world), None);
}

#[test]
fn what_was_logged_before_there_were_claims_speaks_of_the_clusters_own() {
    let mut world = World::with_workers(2);
    world.run(Op::Pin { spec: named("old", 2, None), holders: Vec::new() });
    world.run(Op::Pin { spec: named("newer", 1, None), holders: Vec::new() });
    assert_eq!(world.state.claims(&cid(1)).len(), 1, "the last one to write had the word");
    claim(&mut world, LEECHER, named("photo", 2, None));
    world.run(Op::Unpin { cid: cid(1) });
    assert_eq!(world.state.claims(&cid(1))[0].owner, LEECHER);
}

#[test]
fn a_leechers_users_have_no_more_kept_than_the_cluster_lets_them() {
    let mut world = World::with_workers(3);
    let limits =
        LeecherLimits { replicas_max: Some(2), bytes_max: Some(10), life_ms_max: Some(1_000) };
    world.run(Op::Set { setting: Setting::Leechers(limits) });
    let sized = |n: u64, max, ms, size_bytes| PinSpec {
        expires_ms: Some(ms),
        size_bytes,
        ..pin_spec(n, 1, max)
    };
    let is_refused = |outcome| matches!(outcome, Outcome::Refused(Refusal::OverLimit { .. }));
    assert!(is_refused(claim(&mut world, LEECHER, sized(1, 3, 1_000, Some(1)))), "too many copies");
    assert!(is_refused(claim(&mut world, LEECHER, sized(1, 1, 1_001, Some(1)))), "for too long");
    assert!(
        is_refused(claim(&mut world, LEECHER, sized(1, 1, 1_000, None))),
        "who knows how large"
    );
    assert!(is_refused(claim(&mut world, LEECHER, sized(1, 1, 1_000, Some(11)))), "too large");
    assert!(!is_refused(claim(&mut world, LEECHER, sized(1, 2, 1_000, Some(6)))));
    assert!(
        is_refused(claim(&mut world, LEECHER, sized(2, 2, 1_000, Some(6)))),
        "with the other one"
    );
    assert!(
        !is_refused(claim(&mut world, LEECHER, sized(1, 1, 900, Some(6)))),
        "changed, not added"
    );
    assert!(!is_refused(claim(&mut world, Owner::Cluster, sized(2, 3, 9_000, None))));
    release(&mut world, LEECHER, Which::Only);
    assert!(
        !is_refused(claim(&mut world, LEECHER, sized(3, 2, 1_000, Some(6)))),
        "there is room again"
    );
}

#[test]
fn a_root_is_found_by_the_name_of_each_claim() {
    let mut world = World::with_workers(1);
    claim(&mut world, Owner::Cluster, named("backup", 1, None));
    claim(&mut world, LEECHER, named("summer", 1, None));
    let request = PinLsRequest { name: Some("summer".into()), ..PinLsRequest::default() };
    let page = query::pin_page(&world.state, &BTreeSet::new(), &request);
    assert_eq!(page.items.len(), 1);
}

#[test]
fn thousands_of_claims_are_one_pin() {
    let mut world = World::with_workers(1);
    for n in 0..2_000 {
        let owner = if n % 2 == 0 { Owner::Cluster } else { LEECHER };
        claim(&mut world, owner, named(&format!("{n}"), 1 + n % 2, None));
    }
    assert_eq!((kept(&world), world.state.claims(&cid(1)).len()), (Some((2, None)), 2_000));
    world.run(Op::Adopt { node: NodeId(9) });
    assert!(world.state.claims(&cid(1)).iter().all(|claim| claim.owner == Owner::Cluster));
    assert_eq!((kept(&world), world.state.claims(&cid(1)).len()), (Some((2, None)), 2_000));
    assert_eq!(invariant::check_state(&world.state), []);
}

#[test]
fn a_claim_that_wants_another_place_is_heard_of_although_the_union_stands() {
    let mut world = World::with_workers(1);
    claim(&mut world, Owner::Cluster, named("backup", 3, None));
    let revision = |world: &World| world.state.pins()[&cid(1)].read().revision;
    let before = revision(&world);
    claim_in(&mut world, LEECHER, named("near", 1, None), 1);
    assert!(revision(&world) > before);
    let before = revision(&world);
    release(&mut world, LEECHER, Which::Only);
    assert!(revision(&world) > before && world.state.claims.roots.is_empty());
}

#[test]
fn particular_places_have_room_in_a_pin() {
    let mut world = World::with_workers(1);
    for n in 1..=2 {
        claim_in(&mut world, Owner::Cluster, named(&n.to_string(), 32, None), n);
    }
    let full = claim_in(&mut world, LEECHER, named("", 1, None), 3);
    assert!(matches!(full, Outcome::Refused(Refusal::OutOfBounds { .. })), "{full:?}");
    let changed = claim_in(&mut world, Owner::Cluster, named("1", 32, None), 3);
    assert!(matches!(changed, Outcome::Each { refused, .. } if refused.is_empty()));
    assert!(matches!(claim(&mut world, LEECHER, named("", 64, None)), Outcome::Each { .. }));
}

#[test]
fn a_leecher_has_no_more_copies_in_several_places_than_in_one() {
    let mut world = World::with_workers(1);
    let limits = LeecherLimits { replicas_max: Some(2), ..LeecherLimits::default() };
    world.run(Op::Set { setting: Setting::Leechers(limits) });
    claim_in(&mut world, LEECHER, named("a", 2, None), 1);
    let more = claim_in(&mut world, LEECHER, named("b", 1, None), 2);
    assert!(matches!(more, Outcome::Refused(Refusal::OverLimit { .. })), "{more:?}");
    let same = claim_in(&mut world, LEECHER, named("b", 2, None), 1);
    assert!(matches!(same, Outcome::Each { refused, .. } if refused.is_empty()));
}

#[test]
fn an_adopted_claim_for_another_place_gets_a_name_that_can_be_said_again() {
    let mut world = World::with_workers(1);
    let name = "é".repeat(127);
    for (owner, place) in [(Owner::Cluster, 0), (LEECHER, 1)] {
        claim_in(&mut world, owner, named(&name, 1, None), place);
    }
    world.run(Op::Adopt { node: NodeId(9) });
    let claims = world.state.claims(&cid(1));
    assert_eq!((claims.len(), &claims[0].name), (2, &name));
    assert!(claims[1].name.ends_with("é (n9)"), "{}", claims[1].name);
    let changed = claim_in(&mut world, Owner::Cluster, named(&claims[1].name, 2, None), 1);
    assert!(matches!(changed, Outcome::Each { refused, .. } if refused.is_empty()));
    assert_eq!(world.state.claims(&cid(1)).len(), 2);
}

/// What somebody does; numbers are taken modulo what there is.
#[derive(Clone, Debug)]
enum Event {
    Claim {
        root: u64,
        owner: u64,
        name: u64,
        copies: (u16, u16),
        ends_in_ms: Option<u64>,
        place: u64,
    },
    Release {
        root: u64,
        owner: u64,
        name: Option<u64>,
    },
    ReleaseAll {
        root: u64,
    },
    Adopt {
        owner: u64,
    },
    Pass {
        ms: u64,
    },
    Restart,
}

fn events() -> impl Strategy<Value = Vec<Event>> {
    let copies = (1..4u16, 0..3u16).prop_map(|(min, more)| (min, min + more));
    let ends = prop::option::of(1..50u64);
    let place = prop_oneof![3 => Just(0), 1 => 1..3u64];
    let claim = (0..3u64, 0..3u64, 0..3u64, copies, ends, place);
    let event = prop_oneof![
        6 => claim.prop_map(|(root, owner, name, copies, ends_in_ms, place)| Event::Claim {
            root, owner, name, copies, ends_in_ms, place
        }),
        3 => (0..3u64, 0..3u64, prop::option::of(0..3u64))
            .prop_map(|(root, owner, name)| Event::Release { root, owner, name }),
        1 => (0..3u64).prop_map(|root| Event::ReleaseAll { root }),
        1 => (1..3u64).prop_map(|owner| Event::Adopt { owner }),
        2 => (1..30u64).prop_map(|ms| Event::Pass { ms }),
        1 => Just(Event::Restart),
    ];
    prop::collection::vec(event, 1..40)
}

fn owner(n: u64) -> Owner {
    if n == 0 { Owner::Cluster } else { Owner::Node(NodeId(n)) }
}

/// Copies and end.
type Terms = (u16, u16, Option<u64>);

/// What satisfies both.
fn most(one: Terms, other: Terms) -> Terms {
    let end = one.2.zip(other.2).map(|(one, other)| one.max(other));
    (one.0.max(other.0), one.1.max(other.1), end)
}

/// What everybody was promised, in the plainest form.
#[derive(Default)]
struct Promises(BTreeMap<(u64, Owner, String), (u64, Terms)>);

impl Promises {
    fn adopt(&mut self, owner: Owner) {
        let (own, mut rest): (BTreeMap<_, _>, BTreeMap<_, _>) =
            std::mem::take(&mut self.0).into_iter().partition(|((_, by, _), _)| *by == owner);
        for ((root, _, mut name), (place, terms)) in own {
            let Owner::Node(node) = owner else { return };
            while rest.get(&(root, Owner::Cluster, name.clone())).is_some_and(|own| own.0 != place)
            {
                name += &format!(" ({node})");
            }
            let own = rest.entry((root, Owner::Cluster, name)).or_insert((place, terms));
            own.1 = most(own.1, terms);
        }
        self.0 = rest;
    }

    fn check(&self, state: &ClusterState) {
        for root in 0..3 {
            let claims = self.0.iter().filter(|((of, ..), _)| *of == root).map(|(_, terms)| *terms);
            let kept = claims.clone().map(|(_, terms)| terms).reduce(most);
            let pin = state.pins().get(&cid(root)).map(SharedPin::read);
            let spec = pin.as_ref().map(|pin| &pin.spec);
            assert_eq!(
                spec.map(|spec| (spec.replicas_min, spec.replicas_max, spec.expires_ms)),
                kept
            );
            let mut places = BTreeMap::new();
            for (place, (min, max, _)) in claims {
                let wanted: &mut (u16, u16) = places.entry(zone(place)).or_default();
                *wanted = (wanted.0.max(min), wanted.1.max(max));
            }
            if places.keys().all(|place| place == Constraint::ANYWHERE) {
                places.clear();
            }
            let kept = pin.map(|pin| state.placements(&pin)).unwrap_or_default();
            let kept = kept.into_iter().map(|p| (p.constraint, (p.replicas_min, p.replicas_max)));
            assert_eq!(kept.collect::<BTreeMap<_, _>>(), places);
        }
    }
}

proptest! {
    // More of them by PROPTEST_CASES.
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn what_is_kept_is_always_the_union(events in events()) {
        let (mut world, mut promises, mut now_ms) = (World::with_workers(1), Promises::default(), 1_000);
        let mut replayed = world.clone();
        for event in events {
            let op = match event {
                Event::Claim { root, owner: by, name, copies, ends_in_ms, place } => {
                    let (name, expires_ms) = (name.to_string(), ends_in_ms.map(|ms| now_ms + ms));
                    let terms = (copies.0, copies.1, expires_ms);
                    promises.0.insert((root, owner(by), name.clone()), (place, terms));
                    let spec = PinSpec { name, expires_ms, ..pin_spec(root, copies.0, copies.1) };
                    claim_of(owner(by), Placed { spec, holders: Vec::new() }, place)
                }
                Event::Release { root, owner: by, name } => {
                    let is_own = |key: &(u64, Owner, String)| (key.0, key.1) == (root, owner(by));
                    let own = promises.0.keys().filter(|key| is_own(key)).count();
                    let which = match name {
                        Some(name) => Which::Named(name.to_string()),
                        None => Which::Only,
                    };
                    promises.0.retain(|key, _| !is_own(key) || match &which {
                        Which::Named(name) => key.2 != *name,
                        _ => own != 1,
                    });
                    Op::Release { cid: cid(root), owner: owner(by), which }
                }
                Event::ReleaseAll { root } => {
                    promises.0.retain(|key, _| key.0 != root);
                    Op::Release { cid: cid(root), owner: Owner::Cluster, which: Which::All }
                }
                Event::Adopt { owner: by } => {
                    promises.adopt(owner(by));
                    Op::Adopt { node: NodeId(by) }
                }
                Event::Pass { ms } => {
                    now_ms += ms;
                    promises.0.retain(|_, (_, terms)| terms.2.is_none_or(|at_ms| at_ms > now_ms));
                    Op::Expire
                }
                Event::Restart => {
                    world.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
                    continue;
                }
            };
            world.run_at(now_ms, op.clone());
            replayed.run_at(now_ms, op);
            promises.check(&world.state);
        }
        prop_assert_eq!(invariant::check_state(&world.state), []);
        prop_assert_eq!(world.state.to_bytes(), replayed.state.to_bytes(), "a checkpoint and a replay agree");
    }
}

#[test]
fn a_member_that_leaves_becomes_the_only_source_of_nothing() {
    let (mut world, node) = (World::with_workers(2), NodeId(2));
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world.pin(1, (1, 1), &[3]);
    world.report(1, 3, ReplicaState::Pinned);
    world.pin(2, (1, 1), &[3]);
    for step in [Op::SetLiveness { node, liveness: Liveness::Draining }, Op::Remove { node }] {
        world.run(step);
        let refused = [1, 2, 3].map(|n| {
            let spec = PinSpec { origin: Some(node), ..pin_spec(n, 1, 1) };
            let placed = Placed { spec, holders: vec![NodeId(3)] };
            let claims = vec![PlacedClaim { placed, constraint: Constraint::default() }];
            let outcome = world.run(Op::Claim { owner: Owner::Cluster, claims });
            outcome == Outcome::Refused(Refusal::OriginLeaves { node })
        });
        assert_eq!(refused, [false, true, true]);
    }
}

#[test]
fn a_restarted_master_ends_the_same_claims_when_more_are_due_than_one_command_takes() {
    let mut world = World::with_workers(1);
    for n in 0..limits::PAGE_MAX as u64 + 50 {
        claim(&mut world, Owner::Cluster, pin_spec(n, 1, 1));
        claim(&mut world, LEECHER, PinSpec { expires_ms: Some(5), ..pin_spec(n, 2, 2) });
    }
    let mut restarted = world.clone();
    restarted.state = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    world.run_at(5, Op::Expire);
    restarted.run_at(5, Op::Expire);
    assert_eq!(restarted.state.hash(), world.state.hash());
}
