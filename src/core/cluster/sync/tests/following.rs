//! Whom a follower believes, and when it asks.

use super::*;
use crate::member::Liveness;

#[test]
fn a_new_node_asks_until_it_has_caught_up() {
    let world = World::with_workers(1);
    let mut node = Node::new(WORKER, View::empty(Scope::Holder(WORKER)));
    let effects = node.at(0, Input::Started);
    assert_eq!(effects[0], Effect::Moved { index: 0, changes: None });
    assert_eq!(asked(&effects), Some((0, 0)));
    assert_eq!(node.asks_at(50), None, "one question at a time");
    let view = View::of(&world.state, Scope::Holder(WORKER));
    assert_eq!(asked(&node.at(60, whole(view.clone()))), Some((view.index(), 0)));
    assert_eq!(node.view, view);
    assert_eq!(asked(&node.at(70, feed([], beacon(&world)))), None);
    assert_eq!(node.asks_at(60_000), None, "gossip brings the rest");
}

#[test]
fn a_gap_is_asked_for_unless_gossip_fills_it_in_time() {
    let mut world = World::with_workers(1);
    let (mut patient, mut unlucky) = (Node::follower(&world), Node::follower(&world));
    let from = world.state.index();
    let news = pins(&mut world, 3);
    for node in [&mut patient, &mut unlucky] {
        assert_eq!(node.at(1_000, gossip(&news[2])), []);
        assert_eq!(node.at(1_000, gossip(&news[1])), []);
        assert_eq!(node.asks_at(1_000 + GAP_PATIENCE_MS - 1), None);
    }
    patient.at(1_000 + GAP_PATIENCE_MS - 1, gossip(&news[0]));
    assert_eq!(patient.view.index(), world.state.index(), "what came early has its turn");
    assert_eq!(patient.asks_at(1_000 + GAP_PATIENCE_MS), None);
    assert_eq!(unlucky.asks_at(1_000 + GAP_PATIENCE_MS), Some((from, 0)));
}

#[test]
fn a_beacon_ahead_of_the_view_is_a_gap_until_one_is_not() {
    let mut world = World::with_workers(1);
    let mut node = Node::follower(&world);
    let before = beacon(&world);
    pins(&mut world, 1);
    let mut hears = |at_ms, beacon: &Beacon| asked(&node.at(at_ms, Input::Beacon(beacon.clone())));
    assert_eq!(hears(1_000, &beacon(&world)), None);
    assert_eq!(hears(1_100, &before), None);
    assert_eq!(hears(1_200, &beacon(&world)), None, "the patience begins anew");
    assert_eq!(hears(1_200 + GAP_PATIENCE_MS, &beacon(&world)), Some((before.index, 0)));
}

#[test]
fn another_hash_makes_the_view_be_taken_anew() {
    let mut world = World::with_workers(1);
    let news = pins(&mut world, 2);
    let rows = [
        ("a beacon", Input::Beacon(Beacon { hash: news[0].hash, ..beacon(&world) })),
        ("a delta", gossip(&Delta { hash: news[0].hash, ..pins(&mut world.clone(), 1).remove(0) })),
        ("a later history", gossip(&Delta { epoch: 2, ..news[1].clone() })),
    ];
    for (what, input) in rows {
        let mut node = Node::follower(&world);
        node.at(1_000, input);
        assert_eq!(node.asks_at(1_000 + GAP_PATIENCE_MS), Some((0, 0)), "{what}");
        assert_eq!(node.view.epoch(), 0, "{what}");
    }
    let mut node = Node::follower(&world);
    assert_eq!(node.at(1_000, gossip(&Delta { epoch: 0, ..news[1].clone() })), []);
    assert_eq!(node.asks_at(60_000), None, "an earlier history is over");
}

#[test]
fn only_masters_are_believed() {
    let mut world = World::with_workers(2);
    let mut node = Node::follower(&world);
    let [delta] = <[Delta; 1]>::try_from(pins(&mut world, 1)).unwrap();
    for (author, is_believed) in [(NodeId(3), false), (NodeId(77), false), (MASTER, true)] {
        assert_eq!(may_tell(&node.view, author), is_believed);
        let effects = node.at(10, Input::Delta { author, delta: delta.clone() });
        assert_eq!(!effects.is_empty(), is_believed, "{author}");
    }
}

#[test]
fn only_so_many_early_deltas_wait() {
    let mut world = World::with_workers(1);
    let mut node = Node::follower(&world);
    let news = pins(&mut world, EARLY_DELTAS_MAX as u64 + 10);
    news[1..].iter().for_each(|delta| drop(node.at(10, gossip(delta))));
    node.at(20, gossip(&news[0]));
    assert_eq!(node.view.index(), news[EARLY_DELTAS_MAX].to);
}

#[test]
fn without_a_view_everything_is_early() {
    let mut world = World::with_workers(1);
    let view = View::of(&world.state, Scope::Holder(WORKER));
    let mut node = Node::new(WORKER, View::seed(view.scope(), view.members().values().cloned()));
    node.at(0, Input::Started);
    let [delta] = <[Delta; 1]>::try_from(pins(&mut world, 1)).unwrap();
    node.at(10, gossip(&Delta { from: 1, to: 1, ..delta.clone() }));
    node.at(10, gossip(&delta));
    node.at(20, feed([], beacon(&world)));
    node.at(30, whole(view));
    assert_eq!(node.view.index(), delta.to);
}

#[test]
fn who_had_to_ask_goes_on_asking_for_a_while() {
    let mut world = World::with_workers(1);
    let mut node = Node::follower(&world);
    let news = pins(&mut world, 1);
    let index = world.state.index();
    node.at(1_000, Input::Beacon(beacon(&world)));
    assert!(node.asks_at(2_000).is_some());
    let next = asked(&node.at(2_000, feed([&news[0]], beacon(&world))));
    assert_eq!(next, Some((index, feed::HOLD_MS_MAX)), "the master waits for something to happen");
    let next = asked(&node.at(2_000 + DISTRUST_MS - 1, feed([], beacon(&world))));
    assert_eq!(next, Some((index, feed::HOLD_MS_MAX)));
    assert_eq!(asked(&node.at(2_000 + DISTRUST_MS, feed([], beacon(&world)))), None);
}

#[test]
fn an_answer_that_does_not_help_leads_to_the_whole_view_from_another_master() {
    let mut world = World::with_workers(1);
    let mut node = Node::follower(&world);
    pins(&mut world, 1);
    node.at(1_000, Input::Beacon(beacon(&world)));
    assert!(node.asks_at(2_000).is_some());
    node.at(2_000, feed([], beacon(&world)));
    let effects = node.at(2_000 + GAP_PATIENCE_MS, Input::Tick);
    let whole = Request::Feed { from: 0, epoch: 0, scope: node.view.scope(), wait_ms: 0 };
    match &effects[..] {
        [Effect::Ask { tries: 1, request, .. }] => assert_eq!(*request, whole),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_master_that_lags_as_well_is_not_asked_again() {
    let mut world = World::with_workers(1);
    let mut node = Node::follower(&world);
    let before = beacon(&world);
    pins(&mut world, 1);
    for (at_ms, expected) in [(1_000, 0), (2_000, 1), (2_200 + FORGIVE_MS, 0)] {
        node.at(at_ms, Input::Beacon(beacon(&world)));
        let effects = node.at(at_ms + GAP_PATIENCE_MS, Input::Tick);
        let tries = effects.iter().find_map(|effect| match effect {
            Effect::Ask { tries, .. } => Some(*tries),
            _ => None,
        });
        assert_eq!(tries, Some(expected));
        assert_eq!(asked(&node.at(at_ms + 200, feed([], before.clone()))), None, "it has no more");
    }
}

#[test]
fn a_whole_view_is_taken_if_it_is_of_this_scope_and_no_older() {
    let mut world = World::with_workers(1);
    let of = |world: &World, scope| View::of(&world.state, scope);
    let scope = Scope::Holder(WORKER);
    let past = of(&world, scope);
    pins(&mut world, 1);
    let mut later = world.clone();
    pins(&mut later, 1);
    let rows = [
        ("another scope", of(&later, Scope::MembersOnly), false),
        ("the past", past, false),
        ("where it is", of(&world, scope), true),
        ("further on", of(&later, scope), true),
    ];
    for (what, new, is_taken) in rows {
        let mut node = Node::new(WORKER, of(&world, scope));
        node.at(0, Input::Started);
        let effects = node.at(10, whole(new.clone()));
        let moved = effects.contains(&Effect::Moved { index: new.index(), changes: None });
        assert_eq!((moved, node.view == new), (is_taken, is_taken), "{what}");
        let tries = u32::from(!is_taken);
        let asks_on =
            |effect: &Effect| matches!(effect, Effect::Ask { tries: t, .. } if *t == tries);
        assert!(effects.iter().any(asks_on), "{what}: another master is asked after one of no use");
    }
}

#[test]
fn another_master_is_asked_after_one_that_does_not_answer_and_a_pause() {
    let mut node = Node::new(WORKER, View::empty(Scope::Holder(WORKER)));
    node.at(0, Input::Started);
    node.at(3_000, Input::Unanswered);
    assert_eq!(node.wake_ms, Some(3_000 + RETRY_MS));
    assert_eq!(node.asks_at(3_000 + RETRY_MS - 1), None);
    let effects = node.at(3_000 + RETRY_MS, Input::Woken);
    assert!(matches!(effects[..], [Effect::Ask { tries: 1, .. }]), "{effects:?}");
    node.at(4_000, Input::NobodyToAsk);
    assert_eq!(node.asks_at(4_000), Some((0, 0)), "at every tick while none is known");
    let wrong = Input::Answered { master: MASTER, answer: Response::Ok };
    let effects = node.at(4_010, wrong);
    assert!(matches!(effects[..], [Effect::Note(_), Effect::Ask { tries: 2, .. }]), "{effects:?}");
}

#[test]
fn deltas_are_counted_by_the_way_they_came_first() {
    let mut world = World::with_workers(1);
    let news = pins(&mut world, 1);
    let arrived = |effects: &[Effect]| -> Vec<Way> {
        let ways = effects.iter().filter_map(|effect| match effect {
            Effect::Arrived(way) => Some(*way),
            _ => None,
        });
        ways.collect()
    };
    let before = World::with_workers(1);
    let mut node = Node::new(WORKER, View::of(&before.state, Scope::Holder(WORKER)));
    node.at(0, Input::Started);
    let effects = node.at(10, feed([&news[0]], beacon(&world)));
    assert_eq!(arrived(&effects), [], "what happened before this node began counts for neither");
    let news = pins(&mut world, 4);
    assert_eq!(arrived(&node.at(20, gossip(&news[0]))), [Way::Gossip]);
    assert_eq!(arrived(&node.at(30, gossip(&news[0]))), [], "it was here");
    assert_eq!(arrived(&node.at(30, gossip(&news[2]))), []);
    let effects = node.at(40, feed([&news[1]], beacon(&world)));
    assert_eq!(arrived(&effects), [Way::Feed, Way::Gossip]);
}

#[test]
fn what_was_gossiped_before_a_newcomer_listened_is_no_repair() {
    let mut world = World::with_workers(1);
    let mut node = Node::new(WORKER, View::of(&world.state, Scope::Holder(WORKER)));
    node.at(0, Input::Started);
    node.at(10, feed([], beacon(&world)));
    let repairs = [20, 30, 120, 10 + CONNECTING_MS, 20 + CONNECTING_MS].map(|now_ms| {
        let news = pins(&mut world, 1);
        let effects = node.at(now_ms, feed([&news[0]], beacon(&world)));
        effects.iter().filter(|effect| matches!(effect, Effect::Arrived(Way::Feed))).count()
    });
    assert_eq!(repairs, [0, 0, 0, 0, 1]);
}

#[test]
fn a_master_follows_only_when_raft_has_left_it_behind() {
    let mut world = World::with_workers(1);
    let mut node = Node::master(MASTER, &world);
    let index = world.state.index();
    let news = pins(&mut world, 2);
    assert_eq!(node.at(1_000, gossip(&news[0])), [], "Raft brings it");
    node.at(1_000, Input::Beacon(beacon(&world)));
    assert_eq!(node.asks_at(1_000 + LEFT_BEHIND_MS - 1), None);
    assert_eq!(node.asks_at(1_000 + LEFT_BEHIND_MS), Some((index, 0)));
    node.at(12_000, feed([&news[0]], beacon(&world)));
    assert_eq!(node.view.index(), index + 1);
    node.applies(13_000, &news);
    assert_eq!(node.view.index(), index + 2);
    assert_eq!(node.asks_at(12_000 + LEFT_BEHIND_MS), None, "Raft is back");
}

#[test]
fn a_master_that_is_taken_out_of_raft_follows_at_once() {
    let mut world = World::with_workers(1);
    let other = world.join(spec(3, Role::Master));
    // A joined master has no place in Raft yet; the first one has.
    for (id, is_out) in [(MASTER, false), (other, true)] {
        let mut world = world.clone();
        let mut node = Node::master(id, &world);
        let of_other = Op::SetLiveness { node: WORKER, liveness: Liveness::Draining };
        assert_eq!(node.at(10, gossip(&commit(&mut world.clone(), of_other.clone()))), []);
        let mut node = Node::master(id, &world);
        let of_itself = Op::SetLiveness { node: id, liveness: Liveness::Draining };
        let out = commit(&mut world, of_itself);
        let effects = node.at(20, gossip(&out));
        assert_eq!(!effects.is_empty(), is_out);
        assert_eq!(node.asks_at(30).is_some(), is_out);
        // The last that Raft brings is that very entry.
        node.applies(40, &[out]);
        let next = commit(&mut world, of_other);
        node.at(50, gossip(&next));
        assert_eq!(node.view.index() == next.to, is_out);
    }
}

#[test]
fn a_master_whose_whole_view_brings_nothing_is_not_asked_for_ever() {
    let mut world = World::with_workers(1);
    let mut node = Node::master(WORKER, &world);
    let answer = Response::View(Box::new(node.view.clone()));
    pins(&mut world, 1);
    node.at(0, Input::Beacon(beacon(&world)));
    assert!(node.asks_at(LEFT_BEHIND_MS).is_some());
    node.at(LEFT_BEHIND_MS, Input::Answered { master: MASTER, answer });
    let effects = node.at(LEFT_BEHIND_MS + RETRY_MS, Input::Woken);
    assert!(
        effects.iter().any(|effect| matches!(effect, Effect::Ask { tries: 1, .. })),
        "{effects:?}"
    );
}

#[test]
fn a_former_holder_keeps_a_view_without_pins_until_a_master_has_sent_them() {
    let mut world = World::with_workers(1);
    pins(&mut world, 1);
    let saved = View::of(&world.state, Scope::MembersOnly);
    let mut node = Node::new(WORKER, saved.clone());
    node.machine.note_holder(&saved);
    assert_eq!(asked(&node.at(0, Input::Started)), Some((0, 0)));
    assert_eq!(node.view, saved);
    let whole = View::of(&world.state, Scope::Holder(WORKER));
    let answer = Response::View(Box::new(whole.clone()));
    let effects = node.at(1, Input::Answered { master: MASTER, answer });
    assert_eq!((asked(&effects), &node.view), (Some((whole.index(), 0)), &whole));
}
