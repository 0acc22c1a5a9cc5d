//! Writes through the replicated state.

use bytes::Bytes;

use super::*;
use crate::cluster::follow::{Scope, View};
use crate::command::{Op, Outcome};
use crate::fixture::World;
use crate::level::Level;
use crate::state::ClusterState;

pub(super) fn world() -> World {
    let mut world = World::with_workers(0);
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    world
}

fn put(key: &str, value: &[u8], expected: Option<u64>) -> Write {
    Write { key: key.into(), value: Some(Bytes::copy_from_slice(value)), expected }
}

pub(super) fn write(world: &mut World, table: TableId, writes: &[Write]) -> Outcome {
    world.run(Op::WriteRecords { table, writes: writes.to_vec() })
}

fn keys(records: Records<'_>, table: TableId) -> Vec<(&str, u64)> {
    records.after(table, "").map(|record| (record.key.as_str(), record.revision)).collect()
}

#[test]
fn tables_are_apart_and_reach_checkpoints_and_views() {
    let mut world = world();
    write(
        &mut world,
        TableId::DENY,
        &[put("b", b"", None), put("a", b"", None), put("b", b"", None)],
    );
    write(&mut world, TableId::NAMES, &[put("a", b"x", None)]);
    let loaded = ClusterState::from_bytes(&world.state.to_bytes()).unwrap();
    let view = View::of(&loaded, Scope::MembersOnly);
    assert_eq!(keys(view.records(), TableId::DENY), [("a", 2), ("b", 3)]);
    assert_eq!(keys(view.records(), TableId::NAMES), [("a", 1)]);
    assert_eq!(view.records().bytes(), 3 * (OVERHEAD_BYTES + 2) + 1);
}

#[test]
fn one_stale_write_refuses_all_of_a_command() {
    let mut world = world();
    write(&mut world, TableId::NAMES, &[put("a", b"1", Some(0))]);
    let outcome =
        write(&mut world, TableId::NAMES, &[put("b", b"", None), put("a", b"2", Some(0))]);
    assert_eq!(outcome, Outcome::Refused(Refusal::StaleRecord));
    assert_eq!(keys(world.state.records(), TableId::NAMES), [("a", 1)]);
}

#[test]
fn a_full_table_refuses_growth_and_from_version_14_leaves_the_others_alone() {
    let mut world = World::with_workers(0);
    world.run(Op::Set { setting: Setting::Level(serde_json::from_str("12").unwrap()) });
    let value = vec![0; limits::RECORD_VALUE_BYTES_MAX];
    let is_taken = |n: &usize| {
        write(&mut world, TableId::NAMES, &[put(&n.to_string(), &value, None)]).index().is_some()
    };
    let taken = (0..10_000).take_while(is_taken).count();
    assert_eq!(taken, limits::RECORDS_BYTES_MAX / (value.len() + OVERHEAD_BYTES as usize + 6));
    let removal = Write { key: "0".into(), value: None, expected: None };
    assert!(write(&mut world, TableId::NAMES, &[removal]).index().is_some());
    assert!(write(&mut world, TableId::DENY, &[put("a", &value, None)]).index().is_some());
    let row = |key| [put(key, &value, None)];
    assert!(write(&mut world, TableId::ACCOUNTS, &row("a")).index().is_none());
    world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
    assert!(write(&mut world, TableId::NAMES, &row("a")).index().is_some());
    assert!(write(&mut world, TableId::NAMES, &row("b")).index().is_none());
    assert!(write(&mut world, TableId::ACCOUNTS, &row("a")).index().is_some());
}

#[test]
fn nothing_is_written_while_a_member_runs_an_older_binary() {
    let mut world = World::with_workers(0);
    assert!(write(&mut world, TableId::DENY, &[put("a", b"", None)]).index().is_none());
}
