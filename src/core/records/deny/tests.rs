//! Imports, against a map of the rules.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;
use crate::command::{Op, Outcome};
use crate::fixture::World;
use crate::records::tests::{world, write};

fn pattern(number: u32) -> String {
    let digest = *blake3::hash(&number.to_le_bytes()).as_bytes();
    match number % 5 {
        0 => format!("/ipns/{number}.example"),
        1 => format!("//{number:064x}"),
        kind => HashKey { function: [0, 0x12, 0x1e][kind as usize - 2], digest }.pattern(),
    }
}

fn stage_all(world: &mut World, rules: &[(String, bool)]) -> Op {
    let (id, parts) = (import_id(world.state.clock_ms(), world.state.index()), rules.chunks(700));
    for (part, rules) in (0..).zip(parts.clone()) {
        write(world, TableId::DENY_STAGED, &[stage(&id, part, rules.iter().cloned())]);
    }
    Op::Deny(DenyOp::Import { id, parts: parts.len() as u32 })
}

fn listed(world: &World) -> Vec<StoredRule> {
    let mut all: Vec<StoredRule> = Vec::new();
    loop {
        let page = list(world.state.records(), all.last().map_or("", |it| &it.pattern), 300);
        if page.is_empty() {
            return all;
        }
        all.extend(page);
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(12))]
    #[test]
    fn rows_and_pages_are_one_list(steps in prop::collection::vec((0..4, 0..2000u32, 1..1500u32, any::<bool>()), 1..7)) {
        let (mut world, mut model, mut orders) = (world(), BTreeMap::new(), 0..);
        for (kind, first, count, allows) in steps {
            let patterns: Vec<_> = (first..first + count).chain([first]).map(pattern).collect();
            let rules: Vec<_> = patterns.iter().map(|it| (it.clone(), allows)).collect();
            let op = match kind {
                0 => Op::Deny(DenyOp::Remove(patterns.clone())),
                1 => Op::WriteRecords { table: TableId::DENY, writes: rules.into_iter().map(|it| add(it.0, it.1)).collect() },
                _ => stage_all(&mut world, &rules),
            };
            prop_assert!(world.run(op).index().is_some());
            for (rule, pattern) in find(world.state.records(), &patterns).into_iter().zip(patterns) {
                prop_assert_eq!(rule.map(|it| it.allows), (kind != 0).then_some(allows));
                if kind == 0 { model.remove(&pattern) } else { model.insert(pattern, (orders.next(), allows)) };
            }
        }
        let mut rules = listed(&world);
        prop_assert!(rules.iter().map(|it| (&it.pattern, it.allows)).eq(model.iter().map(|(key, it)| (key, it.1))));
        rules.sort_by_key(|it| it.order);
        prop_assert!(rules.is_sorted_by_key(|it| model[&it.pattern].0));
        prop_assert_eq!(world.state.records().head(TableId::DENY_STAGED).bytes, 0);
    }
}

#[test]
fn a_hashed_rule_takes_41_bytes() {
    let (mut world, rules) =
        (world(), Vec::from_iter((0..20_000).map(|n| (pattern(5 * n + 2), false))));
    let import = stage_all(&mut world, &rules);
    world.run(import);
    assert_eq!(world.state.records().bytes().div_ceil(20_000), 41);
}

#[test]
fn an_import_that_is_too_large_or_too_late_adds_nothing() {
    let long = (0..2500).map(|n| (format!("/ipns/example.com/{n:01900}"), false));
    let (mut world, hashed) = (world(), [(pattern(2), false)]);
    let import =
        stage_all(&mut world, &Vec::from_iter(long.flat_map(|it| [it, hashed[0].clone()])));
    assert!(matches!(world.run(import), Outcome::Refused(Refusal::OutOfBounds { .. })));
    let import = stage_all(&mut world, &hashed);
    assert_eq!(
        world.run_at(world.state.clock_ms() + STAGED_MS + 1, import).outcomes[0].1,
        Outcome::Refused(incomplete())
    );
    assert_eq!(world.state.records().bytes(), 0);
}

#[test]
fn an_unknown_import_is_refused() {
    for parts in [0, 1] {
        let import = Op::Deny(DenyOp::Import { id: "unknown".into(), parts });
        assert_eq!(world().run(import), Outcome::Refused(incomplete()));
    }
}

#[test]
fn a_conditional_import_needs_a_list_without_rows_and_pages() {
    for existing in [pattern(0), pattern(2)] {
        let mut world = world();
        let first = stage_all(&mut world, &[(existing.clone(), false)]);
        let Op::Deny(DenyOp::Import { id, parts }) = stage_all(&mut world, &[(pattern(5), true)])
        else {
            panic!("not an import")
        };
        let second = Op::Deny(DenyOp::ImportIfEmpty { id, parts });
        world.run(first);
        assert!(matches!(world.run(second.clone()), Outcome::Refused(_)));
        world.run(Op::Deny(DenyOp::Remove(vec![existing])));
        world.run(second);
        assert_eq!(listed(&world)[0].pattern, pattern(5));
    }
}
