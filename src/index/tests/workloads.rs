//! Random workloads against an oracle that keeps a list and knows nothing of layers.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use ipfs_kit_core::command::Op;
use ipfs_kit_core::index::{DEPTH_KEY, ShardId};
use ipfs_kit_core::ops::{ShardWork, TableQuery};
use proptest::prelude::*;
use proptest::sample::select;
use serde_json::{Value, json};

use super::world::{World, path, root, size};

const ROOTS: u8 = 16;
const NAMES: &[&str] = &["a", "ab.csv", "b"];
const COMPARISONS: &[&str] = &["==", "!=", "<", "<=", ">", ">=", "in", "is-null"];
const COLUMNS: &str = "root,path,cid,name,size_bytes,blocks,rows,tags,replication,version";

#[derive(Clone, Debug)]
enum Step {
    Upsert(u8, Claim),
    Delete(u8, &'static str),
    Copy(u8),
    /// One of two compactors reads the state and writes its segments; the holder may be silent.
    Prepare(bool, u8, ShardWork, bool),
    Swap(bool),
    Crash,
    Query(Condition, &'static str, usize),
}

#[derive(Clone, Copy, Debug)]
struct Claim {
    name: &'static str,
    tags: &'static str,
    depth: Option<u8>,
}

#[derive(Clone, Debug)]
enum Condition {
    Test(&'static str, &'static str, Value),
    Not(Box<Condition>),
    Both(bool, Box<[Condition; 2]>),
}

impl Condition {
    fn text(&self) -> String {
        match self {
            Self::Test(column, "is-null", _) => format!("{column} is-null"),
            Self::Test(column, "in", value) => format!("{column} in (9999, {value})"),
            Self::Test(column, test, value) => format!("{column} {test} {value}"),
            Self::Not(inner) => format!("not {}", inner.text()),
            Self::Both(all, two) => {
                format!("({} {} {})", two[0].text(), if *all { "and" } else { "or" }, two[1].text())
            }
        }
    }

    fn of(&self, row: &Value) -> Option<bool> {
        match self {
            Self::Test(column, test, with) => passes(&row[column], test, with),
            Self::Not(inner) => inner.of(row).map(|truth| !truth),
            Self::Both(all, two) => match [two[0].of(row), two[1].of(row)] {
                truths if truths.contains(&Some(!all)) => Some(!all),
                [one, other] => one.and(other),
            },
        }
    }
}

fn order(one: &Value, other: &Value) -> Ordering {
    (one.as_u64(), one.as_str()).cmp(&(other.as_u64(), other.as_str()))
}

fn passes(value: &Value, test: &str, with: &Value) -> Option<bool> {
    Some(match (value, test) {
        (Value::Array(items), "is-null") => items.is_empty(),
        (Value::Array(items), "contains") => items.contains(with),
        (Value::Array(items), _) => items.iter().any(|item| passes(item, test, with) == Some(true)),
        (_, "is-null") => value.is_null(),
        (Value::Null, _) => return None,
        (_, "==" | "in") => value == with,
        (_, "!=") => value != with,
        (_, "<") => order(value, with).is_lt(),
        (_, "<=") => order(value, with).is_le(),
        (_, ">") => order(value, with).is_gt(),
        (_, ">=") => order(value, with).is_ge(),
        (_, "contains") => value.as_str()?.contains(with.as_str()?),
        (_, "starts-with") => value.as_str()?.starts_with(with.as_str()?),
        _ => value.as_str()?.ends_with(with.as_str()?),
    })
}

fn condition() -> impl Strategy<Value = Condition> {
    let of_texts = [COMPARISONS, &["contains", "starts-with", "ends-with"]].concat();
    let test = prop_oneof![
        (
            select(&["size_bytes", "blocks", "replication"][..]),
            select(COMPARISONS),
            (0..8).prop_map(Value::from)
        ),
        (
            select(&["name", "path", "tags"][..]),
            select(of_texts),
            select(&["", "a", "b", "e1"][..]).prop_map(Value::from)
        ),
        (
            select(&["root", "cid"][..]),
            select(COMPARISONS),
            (0..ROOTS).prop_map(|n| json!(root(n)))
        ),
    ];
    test.prop_map(|(column, test, with)| Condition::Test(column, test, with)).prop_recursive(
        3,
        6,
        2,
        |inner| {
            prop_oneof![
                inner.clone().prop_map(|inner| Condition::Not(inner.into())),
                (any::<bool>(), [inner.clone(), inner])
                    .prop_map(|(all, two)| Condition::Both(all, two.into())),
            ]
        },
    )
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    use ShardWork::{Compact, Flush, Rebuild};
    let depths = select(vec![None, Some(0), Some(0), Some(1), Some(4)]);
    let claim = (select(NAMES), select(&["", "a", "b,ab"][..]), depths);
    let works = select(vec![Flush, Flush, Flush, Flush, Compact, Rebuild]);
    let sorts =
        select(&["", "name", "-name", "size_bytes", "-size_bytes", "-root", "-version"][..]);
    let some = prop_oneof![
        8 => (0..ROOTS, claim, 0..ROOTS).prop_map(|(n, (name, tags, depth), copied)| {
            vec![Step::Upsert(n, Claim { name, tags, depth }), Step::Copy(copied)]
        }),
        3 => (0..ROOTS, 0..2usize).prop_map(|(n, from)| NAMES[from..].iter().map(|name| Step::Delete(n, name)).collect()),
        4 => (any::<[bool; 2]>(), 0..ROOTS, works, prop::bool::weighted(0.8)).prop_map(|([one, other], n, work, answers)| {
            vec![Step::Prepare(one, n, work, answers), Step::Swap(other)]
        }),
        1 => Just(vec![Step::Crash]),
        4 => (condition(), sorts, 1..9usize).prop_map(|(it, sort, page)| vec![Step::Query(it, sort, page)]),
    ];
    prop::collection::vec(some, 1..70).prop_map(|some| some.concat())
}

#[derive(Default)]
struct Root {
    claims: Vec<Claim>,
    is_copied: bool,
    version: u64,
}

/// How deep a root is to be listed, and whether as a table.
type Asked = (u8, bool);

/// What was answered, and whether that is still what is asked.
type Known = (Asked, bool);

impl Root {
    fn asked(&self) -> Option<Asked> {
        let is_table = |claim: &Claim| claim.depth.is_some() && claim.name.ends_with(".csv");
        Some((
            self.claims.iter().filter_map(|it| it.depth).max()?,
            self.claims.iter().any(is_table),
        ))
    }
}

/// A flush that waits for its swap: its shard, how many that had had, and what it has described.
type Prepared = (Op, ShardId, u64, BTreeMap<u8, Known>);

#[derive(Default)]
struct Oracle {
    roots: BTreeMap<u8, Root>,
    described: BTreeMap<u8, Known>,
    swaps: BTreeMap<ShardId, u64>,
    compactors: BTreeMap<bool, Prepared>,
}

impl Oracle {
    fn known(&self, n: u8) -> Option<Known> {
        let (asked, (answered, is_fresh)) = (self.roots[&n].asked()?, *self.described.get(&n)?);
        Some(((answered.0.min(asked.0), answered.1), is_fresh && answered == asked))
    }

    fn records(&self) -> Vec<Value> {
        let mut records = Vec::new();
        for (n, it) in &self.roots {
            let described = self.known(*n).map(|(answered, _)| answered);
            let (depth, is_table) = described.unwrap_or_default();
            let mut push = |path: &str, of, name: &str, size_bytes, tags: &str| {
                records.push(json!({
                    "root": root(*n), "path": path, "cid": root(of), "name": name, "size_bytes": size_bytes,
                    "blocks": described.map(|_| 1), "rows": (is_table && path.is_empty()).then_some(7),
                    "tags": tags.split_terminator(',').collect::<Vec<_>>(),
                    "replication": u8::from(it.is_copied), "version": it.version,
                }));
            };
            for claim in it.claims.iter().filter(|claim| claim.depth.is_some()) {
                push("", *n, claim.name, size(*n), claim.tags);
            }
            (0..depth).for_each(|e| push(&path(e), e, &format!("e{e}"), Some(e.into()), ""));
        }
        records.sort_by(|one, next| order(&one["root"], &next["root"]));
        records
    }

    fn check(&self, world: &mut World, condition: Option<&Condition>, sort: &str, page: usize) {
        let mut expected = self.records();
        expected.retain(|row| condition.is_none_or(|it| it.of(row) == Some(true)));
        expected.sort_by(|one, next| {
            let [one, next] = [one, next].map(|row| &row[sort.trim_start_matches('-')]);
            let order = if sort.starts_with('-') { order(next, one) } else { order(one, next) };
            one.is_null().cmp(&next.is_null()).then(order)
        });
        let (filter, sort) = (condition.map(Condition::text).unwrap_or_default(), sort.into());
        let query = TableQuery {
            filter,
            sort,
            columns: COLUMNS.into(),
            limit: Some(page),
            ..Default::default()
        };
        assert_eq!(world.find(query.clone()), expected, "{query:?}");
    }

    fn step(&mut self, world: &mut World, step: Step) -> Option<()> {
        match step {
            Step::Upsert(n, claim) => {
                let depth = claim.depth.map_or("none".into(), |depth| depth.to_string());
                let it = self.roots.entry(n).or_default();
                it.version =
                    world.claim(n, claim.name, &[("tags", claim.tags), (DEPTH_KEY, &depth)]);
                match it.claims.iter_mut().find(|old| old.name == claim.name) {
                    Some(old) => *old = claim,
                    None => it.claims.push(claim),
                }
            }
            Step::Delete(n, name) => {
                let it = self.roots.get_mut(&n)?;
                it.version = world.release(n, name)?;
                it.claims.retain(|claim| claim.name != name);
                self.roots.retain(|_, it| !it.claims.is_empty());
            }
            Step::Copy(n) => {
                let it = self.roots.get_mut(&n).filter(|it| !it.is_copied)?;
                (it.version, it.is_copied) = (world.copy(n)?, true);
            }
            Step::Prepare(who, n, work, answers) => {
                let shard = ShardId::of(&root(n));
                let described = self.roots.iter().filter_map(|(n, it)| {
                    let asked = it.asked().filter(|_| ShardId::of(&root(*n)) == shard)?;
                    let kept = self.known(*n).filter(|_| work != ShardWork::Rebuild);
                    Some((*n, if answers && it.is_copied { (asked, true) } else { kept? }))
                });
                let (swap, swaps) =
                    (world.prepare(shard, work, answers), *self.swaps.get(&shard).unwrap_or(&0));
                self.compactors.insert(who, (swap, shard, swaps, described.collect()));
            }
            Step::Swap(who) => {
                let (swap, shard, swaps, described) = self.compactors.remove(&who)?;
                let swapped = world.run(swap);
                assert_eq!(swapped.is_some(), *self.swaps.entry(shard).or_default() == swaps);
                swapped?;
                self.swaps.insert(shard, swaps + 1);
                self.described.retain(|n, _| ShardId::of(&root(*n)) != shard);
                self.described.extend(described);
            }
            Step::Crash => world.crash(),
            Step::Query(condition, sort, page) => self.check(world, Some(&condition), sort, page),
        }
        Some(())
    }
}

proptest! {
    #[test]
    fn every_answer_is_that_of_a_plain_list(steps in steps()) {
        let (mut world, mut oracle) = (World::new(), Oracle::default());
        for step in steps {
            oracle.step(&mut world, step);
        }
        oracle.check(&mut world, None, "", 100);
        for shard in ShardId::all() {
            let stored = world.stored(shard);
            stored.verify(&world.state.tail(shard, stored.version), &world.state.tail(shard, 0)).unwrap();
        }
    }
}
