//! The configuration: bounds, history, and the way back.

use super::*;

fn set(values: &[(Key, Option<u64>)]) -> Edit {
    let values = values.iter().map(|(key, value)| (*key, Some(*value))).collect();
    Edit::Set { values, base: None }
}

fn after(config: &Config, edit: &Edit) -> Config {
    config.edited(edit, NodeId(1), 1_000).unwrap()
}

#[test]
fn every_key_has_one_entry_and_a_default_that_it_allows() {
    for info in KEYS {
        assert_eq!(KEYS.iter().filter(|other| other.key == info.key).count(), 1, "{}", info.name);
        let text = info.show(info.default);
        assert_eq!(info.parse(&text), Ok(info.default), "{}", info.name);
        assert_eq!(info.key.info().name, info.name);
    }
}

#[test]
fn values_outside_their_bounds_are_refused_with_the_rule() {
    let wrong = |name: &str, text: &str| find(name).unwrap().parse(text).unwrap_err();
    assert_eq!(wrong("masters.wanted", "4"), "it has to be an odd number up to 7, or none");
    assert_eq!(wrong("pins.replicas_min", "none"), "it has to be a number from 1 to 64");
    assert_eq!(wrong("members.repair_grace", "31d"), "it has to be a duration from 0s to 30d");
    assert!(wrong("masters.replace_after", "soon").contains("10s"));
    assert_eq!(find("leechers.bytes_max").unwrap().parse("1GiB"), Ok(Some(1 << 30)));
}

#[test]
fn values_that_do_not_go_together_are_refused() {
    let config = after(&Config::default(), &set(&[(Key::ReplicasMax, Some(4))]));
    let error = config.edited(&set(&[(Key::ReplicasMin, Some(5))]), NodeId(1), 0).unwrap_err();
    assert_eq!(error.to_string(), "pins.replicas_min: 5 is above pins.replicas_max, 4");
    assert_eq!(config.replicas(), (2, 4));
}

#[test]
fn a_change_from_an_old_revision_is_refused() {
    let config = after(&Config::default(), &set(&[(Key::ReplicasMax, Some(4))]));
    let stale = Edit::Set { values: BTreeMap::new(), base: Some(0) };
    let error = config.edited(&stale, NodeId(1), 0).unwrap_err();
    assert_eq!(error, EditError::Stale { base: 0, now: 1 });
    assert_eq!(after(&config, &set(&[(Key::ReplicasMax, Some(4))])), config, "nothing is new");
}

#[test]
fn a_rollback_brings_back_what_held_and_is_remembered() {
    let mut config = Config::default();
    for copies in 3..=5 {
        config = after(&config, &set(&[(Key::ReplicasMax, Some(copies))]));
    }
    let config = after(&config, &Edit::RollBack(1));
    assert_eq!((config.revision(), config.number(Key::ReplicasMax)), (4, 3));
    assert_eq!(config.revisions().last().unwrap().cause, Cause::RolledBack(1));
    let unknown = config.edited(&Edit::RollBack(9), NodeId(1), 0).unwrap_err();
    assert_eq!(unknown, EditError::Unknown { number: 9 });
}

#[test]
fn the_history_is_bounded_and_its_numbers_go_on() {
    let mut config = Config::default();
    for step in 0..2 * HISTORY_MAX as u64 {
        config = after(&config, &set(&[(Key::ReplicasMax, Some(3 + step % 2))]));
    }
    assert_eq!(config.revisions().len(), HISTORY_MAX);
    assert_eq!(config.revision(), 2 * HISTORY_MAX as u64);
}

#[test]
fn it_begins_once() {
    let begin = Edit::Begin([(Key::ReplicasMin, Some(1))].into());
    let config = after(&Config::default(), &begin);
    assert_eq!(config.replicas(), (1, 3));
    assert_eq!(config.edited(&begin, NodeId(1), 0), Err(EditError::Begun));
    let default = Edit::Set { values: [(Key::ReplicasMin, None)].into(), base: None };
    assert_eq!(after(&config, &default).replicas(), (2, 3), "the default holds again");
}
