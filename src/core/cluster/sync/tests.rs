//! The machine's rules, one after the other, against a log that the fixture writes.

use super::follower::{
    CONNECTING_MS, DISTRUST_MS, EARLY_DELTAS_MAX, FORGIVE_MS, GAP_PATIENCE_MS, LEFT_BEHIND_MS,
    RETRY_MS,
};
use super::*;
use crate::command::Op;
use crate::fixture::{World, pin_spec, spec};
use crate::proto::Request;

mod following;
mod serving;

/// The master that the fixture founds its cluster with.
const MASTER: NodeId = NodeId(1);
const WORKER: NodeId = NodeId(2);

/// A node with its machine and its view.
struct Node {
    id: NodeId,
    machine: Syncer,
    view: View,
    /// When the machine wants to be called.
    wake_ms: Option<u64>,
}

impl Node {
    fn new(id: NodeId, view: View) -> Self {
        let leadership = Leadership { term: 1, leader: Some(MASTER), leading: false };
        Self { id, machine: Syncer::new(id, leadership), view, wake_ms: None }
    }

    /// A worker whose view is where the log is.
    fn follower(world: &World) -> Self {
        let mut node = Self::new(WORKER, View::of(&world.state, Scope::Holder(WORKER)));
        node.at(0, Input::Started);
        node.at(0, feed([], beacon(world)));
        node
    }

    /// A master that has the log from its own Raft.
    fn master(id: NodeId, world: &World) -> Self {
        let mut node = Self::new(id, View::empty(Scope::Holder(id)));
        node.machine.note_state(true);
        node.at(0, Input::Started);
        node.at(0, Input::State(Box::new(View::of(&world.state, Scope::Holder(id)))));
        node
    }

    /// What one input leads to, but for the time to be called again.
    fn at(&mut self, now_ms: u64, input: Input) -> Vec<Effect> {
        let mut out = Vec::new();
        if matches!(input, Input::Woken) {
            self.wake_ms = None;
        }
        self.machine.step(now_ms, &mut self.view, input, &mut out);
        out.retain(|effect| match effect {
            Effect::WakeAt(at_ms) => {
                self.wake_ms = Some(*at_ms);
                false
            }
            _ => true,
        });
        out
    }

    /// From where it asks a master at a tick, and how long that may hold the question.
    fn asks_at(&mut self, now_ms: u64) -> Option<(u64, u32)> {
        asked(&self.at(now_ms, Input::Tick))
    }

    /// Raft has brought these entries.
    fn applies(&mut self, now_ms: u64, deltas: &[Delta]) -> Vec<Effect> {
        self.at(now_ms, Input::Applied(applied(deltas)))
    }

    fn leads(&mut self, now_ms: u64, leading: bool) -> Vec<Effect> {
        let leader = Some(if leading { self.id } else { MASTER });
        self.at(now_ms, Input::Led(Leadership { term: 2, leader, leading }))
    }
}

/// Commits something, as a delta.
fn commit(world: &mut World, op: Op) -> Delta {
    let changes = world.run_at(0, op).changes;
    assert!(!changes.is_empty());
    let state = &world.state;
    let (index, clock_ms) = (state.index(), state.clock_ms());
    Delta { epoch: state.epoch(), from: index, to: index, clock_ms, changes, hash: state.hash() }
}

/// Commits so many pins.
fn pins(world: &mut World, count: u64) -> Vec<Delta> {
    let first = world.state.index() + 1;
    let pin = |n| Op::Pin { spec: pin_spec(n, 1, 1), holders: vec![WORKER] };
    (first..first + count).map(|n| commit(world, pin(n))).collect()
}

fn applied(deltas: &[Delta]) -> Applied {
    let entry = |Delta { to, hash, clock_ms, changes, .. }: Delta| AppliedEntry {
        index: to,
        hash,
        clock_ms,
        changes,
    };
    Applied { epoch: 1, entries: deltas.iter().cloned().map(entry).collect() }
}

fn beacon(world: &World) -> Beacon {
    let state = &world.state;
    Beacon {
        epoch: state.epoch(),
        term: 1,
        leader: MASTER,
        index: state.index(),
        hash: state.hash(),
        clock_ms: state.clock_ms(),
    }
}

fn gossip(delta: &Delta) -> Input {
    Input::Delta { author: MASTER, delta: delta.clone() }
}

fn feed<const N: usize>(deltas: [&Delta; N], beacon: Beacon) -> Input {
    let deltas = deltas.into_iter().cloned().collect();
    Input::Answered { master: MASTER, answer: Response::Feed { deltas, beacon } }
}

fn whole(view: View) -> Input {
    Input::Answered { master: MASTER, answer: Response::Snapshot(Box::new(view)) }
}

fn asked(effects: &[Effect]) -> Option<(u64, u32)> {
    effects.iter().find_map(|effect| match effect {
        Effect::Ask { request: Request::Feed { from, wait_ms, .. }, .. } => Some((*from, *wait_ms)),
        _ => None,
    })
}

/// What all members are told.
fn published(effects: &[Effect]) -> Vec<(u64, u64)> {
    let told = effects.iter().filter_map(|effect| match effect {
        Effect::PublishDelta(delta) => Some((delta.from, delta.to)),
        _ => None,
    });
    told.collect()
}

#[test]
fn little_is_taken_at_once_and_much_at_a_rate() {
    let mut node = Node::master(MASTER, &World::with_workers(1));
    let takes = |effects: &[Effect]| effects.contains(&Effect::TakeApplied);
    for _ in 0..TOLD_A_SECOND {
        assert!(takes(&node.at(1_000, Input::AppliedWaiting)));
        node.applies(1_000, &[]);
    }
    assert!(!takes(&node.at(1_000, Input::AppliedWaiting)), "a second's worth is told");
    let at_ms = node.wake_ms.unwrap();
    assert!((1_001..=1_000 + 2_000 / TOLD_A_SECOND).contains(&at_ms), "{at_ms}");
    assert!(!takes(&node.at(at_ms - 1, Input::Woken)));
    assert!(takes(&node.at(at_ms, Input::Woken)));
    assert!(!takes(&node.at(at_ms + 1, Input::Woken)), "it is taken once");
}

#[test]
fn what_does_not_follow_the_view_is_taken_from_the_state() {
    let mut world = World::with_workers(1);
    let reads = vec![Effect::ReadState(Scope::Holder(MASTER))];
    let node = || {
        let mut node = Node::master(MASTER, &World::with_workers(1));
        node.at(0, Input::Applied(applied(&[])));
        node
    };
    let news = pins(&mut world, 3);
    assert_eq!(node().applies(10, &[]), reads, "the whole state was replaced");
    assert_eq!(node().applies(10, &news[1..]), reads, "an entry is missing");
    let other = Applied { epoch: 2, ..applied(&news) };
    assert_eq!(node().at(10, Input::Applied(other)), reads, "another history");
    let mut node = node();
    let moved = node.applies(10, &news[..2]);
    assert!(matches!(moved[..], [Effect::Moved { changes: Some(_), .. }]), "{moved:?}");
    assert_eq!(node.applies(10, &news[..2]), [], "it has these");
    node.applies(10, &news);
    assert_eq!(node.view, View::of(&world.state, Scope::Holder(MASTER)));
}

#[test]
fn a_state_of_the_past_is_not_taken() {
    let mut world = World::with_workers(1);
    let of = |world: &World| View::of(&world.state, Scope::Holder(MASTER));
    let past = of(&world);
    pins(&mut world, 1);
    let mut node = Node::master(MASTER, &world);
    assert_eq!(node.at(10, Input::State(Box::new(past))), []);
    let empty = View::of(&crate::state::ClusterState::default(), Scope::Holder(MASTER));
    assert_eq!(node.at(10, Input::State(Box::new(empty))), []);
    assert_eq!(node.view, of(&world));
}

#[test]
fn who_begins_to_lead_tells_what_no_leader_has_told() {
    let mut world = World::with_workers(1);
    let mut node = Node::master(MASTER, &world);
    let news = pins(&mut world, 4);
    let index = world.state.index();
    assert_eq!(published(&node.applies(10, &news[..3])), [], "others lead");
    node.at(10, Input::Beacon(Beacon { leader: NodeId(9), index: index - 2, ..beacon(&world) }));
    assert_eq!(published(&node.leads(20, true)), [(index - 1, index - 1)]);
    assert_eq!(published(&node.leads(30, true)), [], "once");
    assert_eq!(published(&node.applies(40, &news[3..])), [(index, index)], "and all that follows");
    node.leads(50, false);
    assert_eq!(published(&node.applies(60, &pins(&mut world, 1))), []);
    node.at(60, gossip(&Delta { from: index + 1, to: index + 1, ..news[0].clone() }));
    assert_eq!(published(&node.leads(70, true)), [], "the other leader has told that");
}

#[test]
fn who_lacks_very_much_is_not_told_but_has_to_ask() {
    let world = World::with_workers(1);
    let mut node = Node::master(MASTER, &world);
    let (first, hash) = (world.state.index() + 1, world.state.hash());
    let entry = |index| AppliedEntry { index, hash, clock_ms: 0, changes: Vec::new() };
    let last = first + 2 * TOLD_LATE_MAX;
    let entries = (first..=last).map(entry).collect();
    node.at(10, Input::Applied(Applied { epoch: 1, entries }));
    let told = published(&node.leads(20, true));
    assert_eq!(told.first().map(|(from, _)| *from), Some(last - TOLD_LATE_MAX + 1));
    assert_eq!(told.last().map(|(_, to)| *to), Some(last));
}

#[test]
fn the_leader_alone_says_where_the_log_is() {
    let world = World::with_workers(1);
    let mut node = Node::master(MASTER, &world);
    assert_eq!(node.at(10, Input::Beat), []);
    node.leads(20, true);
    let own = Beacon { term: 2, ..beacon(&world) };
    assert_eq!(node.at(30, Input::Beat), [Effect::PublishBeacon(own)]);
}

#[test]
fn where_the_masters_are_is_saved_when_it_changes() {
    let mut world = World::with_workers(1);
    let mut node = Node::follower(&world);
    let mut saves = |delta: &Delta| {
        let effects = node.at(10, gossip(delta));
        let saved = effects.into_iter().find_map(|effect| match effect {
            Effect::SaveMasters(members) => Some(members),
            _ => None,
        });
        saved.map(|members| members.iter().map(|member| member.id.0).collect::<Vec<_>>())
    };
    assert_eq!(saves(&pins(&mut world, 1)[0]), None, "members did not change");
    let register = |n, port| {
        let role = if n == MASTER.0 { Role::Master } else { Role::Worker };
        let addrs = vec![format!("127.0.0.1:{port}")];
        Op::Register { node: NodeId(n), spec: crate::member::MemberSpec { addrs, ..spec(n, role) } }
    };
    assert_eq!(saves(&commit(&mut world, register(1, 7001))), Some(vec![1, 2]), "and this node");
    let op = Op::SetLiveness { node: MASTER, liveness: crate::member::Liveness::Draining };
    assert_eq!(saves(&commit(&mut world, op)), None, "they are where they were");
}

#[test]
fn a_followers_view_is_saved_now_and_then_if_it_has_moved() {
    let mut world = World::with_workers(1);
    let saves = |node: &mut Node, at_ms| node.at(at_ms, Input::Tick).contains(&Effect::SaveView);
    let mut node = Node::follower(&world);
    assert!(!saves(&mut node, SAVE_VIEW_MS - 1));
    assert!(saves(&mut node, SAVE_VIEW_MS));
    assert!(!saves(&mut node, 2 * SAVE_VIEW_MS), "it has not moved");
    node.at(2 * SAVE_VIEW_MS, gossip(&pins(&mut world, 1)[0]));
    assert!(!saves(&mut node, 3 * SAVE_VIEW_MS), "a view with pins takes longer to save");
    assert!(saves(&mut node, 3 * SAVE_VIEW_MS + SAVE_PIN_MS));
    let mut master = Node::master(MASTER, &world);
    assert!(!saves(&mut master, SAVE_VIEW_MS), "a master has its state");
}

#[test]
fn that_raft_is_in_use_is_saved_once() {
    let mut world = World::with_workers(1);
    let mut node = Node::master(MASTER, &world);
    let news = pins(&mut world, 2);
    assert!(node.applies(10, &news[..1]).contains(&Effect::SaveRaftUsed));
    assert!(!node.applies(20, &news[1..]).contains(&Effect::SaveRaftUsed));
}

#[test]
fn another_scope_is_taken_anew_by_who_still_knows_the_members() {
    let world = World::with_workers(1);
    let mut node = Node::follower(&world);
    let effects = node.at(10, Input::Rescoped(Scope::MembersOnly));
    assert_eq!(asked(&effects), Some((0, 0)));
    assert_eq!((node.view.scope(), node.view.epoch()), (Scope::MembersOnly, 0));
    assert_eq!(node.view.members(), world.state.members());
    let mut master = Node::master(MASTER, &world);
    let effects = master.at(10, Input::Rescoped(Scope::Holder(MASTER)));
    assert_eq!(effects, [Effect::ReadState(Scope::Holder(MASTER))]);
}

#[test]
fn a_master_that_lags_does_not_take_back_what_led_to_another_scope() {
    let mut world = World::with_workers(1);
    let past = View::of(&world.state, Scope::MembersOnly);
    pins(&mut world, 1);
    let mut node = Node::follower(&world);
    node.at(10, Input::Rescoped(Scope::MembersOnly));
    let effects = node.at(20, whole(past));
    assert_eq!((node.view.index(), asked(&effects)), (0, Some((0, 0))), "it asks another one");
    let now = View::of(&world.state, Scope::MembersOnly);
    node.at(30, whole(now.clone()));
    assert_eq!(node.view, now);
}

#[test]
fn a_step_that_an_effect_leads_to_has_the_last_word_on_when_to_wake() {
    let world = World::with_workers(1);
    let mut node = Node::master(MASTER, &world);
    let (from, epoch, scope) = (world.state.index(), world.state.epoch(), Scope::Holder(WORKER));
    let question = Question { member: WORKER, from, epoch, scope, wait_ms: 2_000 };
    node.at(0, Input::Asked { ticket: 1, question });
    node.at(0, Input::MoreWaits);

    // As the shell does it: each effect is carried out to its end before the next one.
    let mut effects = Vec::new();
    node.machine.step(MORE_AFTER_MS, &mut node.view, Input::Woken, &mut effects);
    for effect in effects {
        match effect {
            Effect::WakeAt(at_ms) => node.wake_ms = Some(at_ms),
            Effect::TakeApplied => drop(node.at(MORE_AFTER_MS, Input::MoreWaits)),
            other => panic!("{other:?}"),
        }
    }
    assert_eq!(node.wake_ms, Some(2 * MORE_AFTER_MS), "the rest waits for the held question");
}

#[test]
fn a_long_answer_is_taken_in_pieces_and_nothing_is_asked_in_between() {
    let mut world = World::with_workers(1);
    let mut node = Node::follower(&world);
    let deltas = pins(&mut world, 2);
    node.at(0, Input::Beacon(beacon(&world)));
    assert!(node.asks_at(GAP_PATIENCE_MS).is_some());
    node.at(GAP_PATIENCE_MS, Input::Fed(deltas[0].clone()));
    assert_eq!(node.view.index(), deltas[0].to);
    assert_eq!(node.asks_at(2 * GAP_PATIENCE_MS), None);
    node.at(2 * GAP_PATIENCE_MS, feed([&deltas[1]], beacon(&world)));
    assert_eq!(node.view.hash(), world.state.hash());
}
