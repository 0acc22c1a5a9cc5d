//! What queries mean, what they refuse, and what they read.

use ipfs_kit_core::index::ShardId;
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{Table, TableQuery};

use super::world::{World, all, root};
use crate::tables::{Source, StateQuery};
use crate::{Query, Resident, Segment, Shard};

fn query(filter: &str) -> TableQuery {
    TableQuery { filter: filter.into(), ..TableQuery::default() }
}

fn filled(roots: u8) -> World {
    let mut world = World::new();
    (0..roots).for_each(|n| _ = world.claim(n, &format!("file {n}"), &[]));
    world
}

fn decoded_bytes(world: &mut World) -> u64 {
    let infos = ShardId::all().zip(world.shards()).map(|(id, it)| it.info(id, Default::default()));
    infos.map(|info| info.memory_bytes - info.stored_bytes).sum()
}

#[test]
fn maps_structs_times_and_words_are_searched_in_the_tail_and_in_segments() {
    let mut world = World::new();
    world.claim(1, "Ärger.PNG", &[("title", "Summer by the sea"), ("lens.mm", "it's 35")]);
    world.claim(8, "notes", &[("tags", "raw, Sea")]);
    world.copy(8);
    let cases = [
        ("", "properties.lens.mm == 'it''s 35'", "Ärger.PNG"),
        ("", "not properties.lens.mm == x", "Ärger.PNG"),
        ("", "properties.lens.mm is-null", "notes"),
        ("", "properties contains tags", "notes"),
        ("", "metadata.title starts-with Summer", "Ärger.PNG"),
        ("", "storage_locations.node in [n1] AND pinned=true", "notes"),
        ("", "storage_locations.verified_at == 1970-01-06T01:00:00+01:00", "notes"),
        ("", "created_at < 1970-01-05", "Ärger.PNG"),
        ("", "mime_type == image/png and extension == png and size_bytes < 1KiB", "Ärger.PNG"),
        ("", "name == notes or name == x and name == y", "notes"),
        ("sea", "", "notes Ärger.PNG"),
        ("SEA ärg", "", "Ärger.PNG"),
    ];
    for _ in 0..2 {
        for (words, filter, expected) in cases {
            let found = world.find(TableQuery {
                words: words.into(),
                sort: "name".into(),
                ..query(filter)
            });
            let names: Vec<&str> = found.iter().map(|row| row["name"].as_str().unwrap()).collect();
            assert_eq!(names.join(" "), expected, "{words} {filter}");
        }
        world.flush();
    }
}

#[test]
fn a_wrong_query_is_refused_with_the_reason() {
    let wrong = [
        (query("size > 1"), "no column \"size\"; there are root, path"),
        (query("size_bytes > many"), "a number, or a size"),
        (query("size_bytes contains 1"), "not text"),
        (query("name like x"), "\"like\" where it needs one of"),
        (query("name == 'x"), "not closed"),
        (query("(name == x"), "ends where it needs )"),
        (query("name == x y"), "\"y\""),
        (query("metadata == x"), "metadata.title"),
        (query(&"(".repeat(60_000)), "deep"),
        (TableQuery { sort: "tags".into(), ..query("") }, "can't sort by"),
        (TableQuery { columns: "cid,cid".into(), ..query("") }, "twice"),
        (TableQuery { after: Some("WyIiLFtdXQ".into()), ..query("") }, "cursor"),
    ];
    for (query, reason) in wrong {
        let said = Query::new(&query).and_then(|query| query.page(&[])).unwrap_err().to_string();
        assert!(said.contains(reason), "{said}");
    }
}

#[test]
fn deleting_one_record_leaves_all_others() {
    let mut world = filled(250);
    world.flush();
    let mut expected = world.find(query(""));
    expected.retain(|row| row["name"] != "file 100");
    assert_eq!(expected.len(), 249);
    world.release(100, "file 100");
    assert_eq!(world.find(query("")), expected);
    world.flush();
    assert_eq!(world.shards()[0].segments().map(Segment::rows).last(), Some(1), "a tombstone");
    assert_eq!(world.find(query("")), expected);
}

#[test]
fn statistics_and_bloom_filters_spare_reading_and_what_is_read_is_bounded() {
    let mut world = filled(60);
    world.resident = Resident::new(20_000);
    world.flush();
    let before = decoded_bytes(&mut world);
    let absent: Vec<String> = (100..110).map(|n| root(n).to_string()).collect();
    let filter = format!("size_bytes > 99 or name starts-with x or cid in ({})", absent.join(","));
    assert_eq!((world.find(query(&filter)).len(), decoded_bytes(&mut world)), (0, before));
    assert_eq!(world.find(query("")).len(), 60);
    assert!((before + 1..=20_000).contains(&decoded_bytes(&mut world)));
}

#[test]
fn pages_of_large_records_fit_an_answer() {
    let mut world = World::new();
    let keys: Vec<String> = (0..32).map(|n| format!("{n:1024}")).collect();
    let metadata: Vec<(&str, &str)> = keys.iter().map(|key| (&**key, &**key)).collect();
    (0..150).for_each(|n| _ = world.claim(n, "large", &metadata));
    let shards = world.shards();
    let rows = all(query(""), |query| {
        let page = Query::new(query).unwrap().page(&shards).unwrap();
        assert!(page.arrow.len() <= limits::TABLE_PAGE_BYTES_MAX);
        page
    });
    assert_eq!(rows.len(), 150);
}

#[test]
fn verifying_notices_a_change_that_the_segments_have_missed() {
    let (mut world, shard) = (filled(9), ShardId::of(&root(0)));
    world.flush();
    let now = world.claim(0, "file 0", &[("title", "new")]);
    let outdated = Shard::open(world.stored(shard).segments().cloned(), now).unwrap();
    assert!(outdated.verify(&world.state.tail(shard, now), &world.state.tail(shard, 0)).is_err());
}

#[test]
fn tables_of_the_state_have_every_row_once() {
    let mut world = filled(7);
    ["b", "c", "d", "e"].iter().for_each(|name| _ = world.claim(2, name, &[]));
    world.copy(2);
    let source = Source {
        state: &world.state,
        away: &[].into(),
        specs_of: None,
        visibility: ipfs_kit_core::access::Visibility::All,
    };
    let counts = [
        (Table::Pins, "", 11),
        (Table::Pins, "status == pinned", 5),
        (Table::Placements, "verified_at is-null", 6),
        (Table::Nodes, "role == master and pins == 7", 1),
        (Table::Events, "", 1),
        (Table::Tasks, "", 0),
    ];
    for (table, filter, count) in counts {
        for limit in [None, Some(1)] {
            let rows = all(TableQuery { limit, ..query(filter) }, |query| {
                let query = StateQuery::new(table, query).unwrap().unwrap();
                query.page(query.slice(&source)).unwrap()
            });
            assert_eq!(rows.len(), count, "{table:?} {filter}");
        }
    }
}

#[test]
fn a_merge_does_not_keep_the_columns_that_it_has_read() {
    let mut world = filled(60);
    world.flush();
    assert_eq!(world.find(query("")).len(), 60);
    let all = decoded_bytes(&mut world);
    world.shards().iter().flat_map(|it| it.merge(0)).for_each(|batch| drop(batch.unwrap()));
    assert!(decoded_bytes(&mut world) < all / 4, "only the last group of each shard stays");
}
