//! Events follow the log, can be resumed, and are shown only to those who may see their subject.

use super::log::{EventLog, Owners, PIN_EVENTS_MAX, Selection};
use super::*;
use crate::access::Visibility;
use crate::claim::{Owner, UserId};
use crate::command::Op;
use crate::fixture::{World, cid};
use crate::member::Liveness;
use crate::pin::ReplicaState;
use crate::state::ClusterState;

const HEAD: EventId = EventId { epoch: 1, index: u64::MAX, number: 0 };

fn all_after(after: Option<EventId>) -> Selection<'static> {
    Selection { after, kinds: &EventKind::ALL, visibility: Visibility::All, limit: 100 }
}

fn actions(page: &EventPage) -> Vec<&str> {
    page.items.iter().map(|event| &*event.action).collect()
}

fn event(kind: EventKind, action: &'static str) -> Event {
    Event::new(kind, action, String::new())
}

#[test]
fn commands_cause_events_and_repetitions_do_not() {
    let mut world = World::with_workers(2);
    assert_eq!(actions(&world.state.event_page(&all_after(None))), ["joined"; 3]);
    let start = world.state.event_position();
    world.pin(1, (1, 2), &[2]);
    for _ in 0..2 {
        world.report(1, 2, ReplicaState::Pinned);
        world.set_liveness(3, Liveness::Lost);
    }
    world.run(Op::Unpin { cid: cid(1) });
    let page = world.state.event_page(&all_after(Some(start)));
    assert_eq!(actions(&page), ["added", "replicated", "lost", "removed"]);
    assert_eq!(page.items[1].message, "n2 (node-2) has a complete replica");
    assert_eq!(page.items[2].message, "n3 (node-3) is lost");
    assert_eq!((page.next, page.missed), (world.state.event_position(), false));
    assert!(!world.state.has_events_after(page.next));
}

#[test]
fn a_master_that_loaded_a_checkpoint_gives_the_same_ids_and_reports_the_gap() {
    let mut running = World::with_workers(2);
    let early = running.state.event_position();
    running.pin(1, (1, 2), &[2]);
    let saved = running.state.event_position();
    let mut restarted = running.clone();
    restarted.state = ClusterState::from_bytes(&running.state.to_bytes()).unwrap();
    for world in [&mut running, &mut restarted] {
        world.report(1, 2, ReplicaState::Pinned);
        world.set_liveness(3, Liveness::Lost);
    }
    let page = restarted.state.event_page(&all_after(Some(saved)));
    assert_eq!((actions(&page), page.missed), (vec!["replicated", "lost"], false));
    assert_eq!(page, running.state.event_page(&all_after(Some(saved))));
    assert!(restarted.state.event_page(&all_after(Some(early))).missed);
}

#[test]
fn pages_of_any_size_give_every_event_once_and_in_order() {
    let mut log = EventLog::default();
    let kinds = [EventKind::Leader, EventKind::Pin, EventKind::Member, EventKind::Task];
    for index in 1..=5 {
        kinds.iter().for_each(|kind| log.push(1, index, event(*kind, "x"), Owners::default()));
    }
    let whole = log.page(&all_after(None), HEAD).items;
    assert!(whole.len() == 20 && whole.is_sorted_by(|one, next| one.id < next.id));
    for limit in 1..=7 {
        let (mut read, mut after) = (Vec::new(), EventId::default());
        while after != HEAD {
            let page = log.page(&Selection { limit, ..all_after(Some(after)) }, HEAD);
            read.extend(page.items);
            after = page.next;
        }
        assert_eq!(read, whole);
    }
    assert_eq!(log.page(&Selection { limit: 3, ..all_after(None) }, HEAD).items, whole[17..]);
}

#[test]
fn a_flood_of_pins_leaves_other_events_and_is_reported_as_a_gap() {
    let mut log = EventLog::default();
    log.push(1, 1, event(EventKind::Member, "lost"), Owners::default());
    (0..=PIN_EVENTS_MAX)
        .for_each(|_| log.push(1, 2, event(EventKind::Pin, "added"), Owners::default()));
    let from_start = all_after(Some(EventId::default()));
    assert!(log.page(&from_start, HEAD).missed);
    let members = log.page(&Selection { kinds: &[EventKind::Member], ..from_start }, HEAD);
    assert_eq!((actions(&members), members.missed), (vec!["lost"], false));
    let restarted = EventLog::starting_after(EventId::after_entry(1, 2));
    assert!(restarted.page(&from_start, HEAD).missed);
}

#[test]
fn a_user_sees_the_clusters_events_and_only_their_own_pins() {
    let (alice, bob) = (UserId(1), UserId(2));
    let mut log = EventLog::default();
    log.push(1, 1, event(EventKind::Member, "joined"), Owners::default());
    log.push(1, 2, event(EventKind::Pin, "of alice"), vec![Owner::User(alice)].into());
    log.push(1, 3, event(EventKind::Pin, "shared"), vec![Owner::Cluster, Owner::User(bob)].into());
    let seen = |visibility| log.page(&Selection { visibility, ..all_after(None) }, HEAD);
    assert_eq!(actions(&seen(Visibility::Only(alice))), ["joined", "of alice"]);
    assert_eq!(actions(&seen(Visibility::Only(bob))), ["joined", "shared"]);
    assert_eq!(actions(&seen(Visibility::Shared)), ["joined", "shared"]);
}

#[test]
fn positions_and_kinds_are_parsed_strictly() {
    assert_eq!("1-250-2".parse::<EventId>().unwrap().to_string(), "1-250-2");
    for wrong in ["", "7", "1-2", "1-2-3-4", "1-2-x", "1-2-99999999999"] {
        assert!(wrong.parse::<EventId>().is_err(), "{wrong}");
    }
    assert_eq!(EventKind::parse_list("task,pin,task").unwrap(), [EventKind::Pin, EventKind::Task]);
    assert!(EventKind::parse_list("pins").is_err());
}
