//! A filter matches what a person means by it, or is refused.

use ipfs_kit_core::ops::TableQuery;
use proptest::prelude::*;
use proptest::sample::select;

use super::world::World;
use crate::Query;

fn found(world: &mut World, words: &str, filter: &str) -> Vec<String> {
    let (words, filter) = (words.into(), filter.into());
    let rows =
        world.find(TableQuery { words, filter, sort: "version".into(), ..Default::default() });
    rows.iter().map(|row| row["name"].as_str().unwrap().to_owned()).collect()
}

/// A claim for each value, with it as its name and as `properties.v`. The first is made on 1970-01-04.
fn world_of(values: &[&str]) -> World {
    let mut world = World::new();
    (1..).zip(values).for_each(|(n, value)| _ = world.claim(n, value, &[("v", value)]));
    world
}

#[track_caller]
fn check(values: &[&str], cases: &[(&str, &[&str])]) {
    let mut world = world_of(values);
    for _ in 0..2 {
        for (filter, expected) in cases {
            assert_eq!(found(&mut world, "", filter), *expected, "{filter}");
        }
        world.flush();
    }
}

#[test]
fn numbers_in_metadata_are_compared_as_numbers() {
    check(
        &["9", "20.0", "100", "1e3", "many", "007", "2GiB"],
        &[
            ("properties.v > 50", &["100", "1e3", "2GiB"]),
            ("properties.v <= '20'", &["9", "20.0", "007"]),
            ("not properties.v > 50", &["9", "20.0", "007"]),
            ("properties.v in (20, 1000, many)", &["20.0", "1e3", "many"]),
            ("properties.v == '20'", &[]),
            ("properties.v == 7", &[]),
            ("properties.v == 007", &["007"]),
            ("properties.v > 1.5GB", &["2GiB"]),
            ("name == 20", &[]),
            ("name < 21", &["9", "20.0", "007"]),
        ],
    );
}

#[test]
fn a_date_means_all_of_its_day_month_or_year() {
    check(
        &["2026-12-26", "2026-12-26T23:30-02:00", "2027-1-5"],
        &[
            ("created_at == 1970-01-05", &["2026-12-26T23:30-02:00"]),
            ("created_at > 19700105", &["2027-1-5"]),
            ("created_at <= 1970/01/04", &["2026-12-26"]),
            ("created_at > 1970", &[]),
            ("created_at != 1970-01", &[]),
            ("created_at == '1970-01-04 01:00+01:00'", &["2026-12-26"]),
            ("created_at in (1970-01-04, 432000000)", &["2026-12-26", "2027-1-5"]),
            ("properties.v == 2026-12-27", &["2026-12-26T23:30-02:00"]),
            ("properties.v > 50", &[]),
            ("properties.v >= 2027", &["2027-1-5"]),
        ],
    );
}

#[test]
fn text_matches_in_either_normalization_form() {
    let (composed, decomposed) = ("caf\u{e9}.CSV", "cafe\u{301}.CSV");
    let both = [composed, decomposed];
    check(
        &[composed, decomposed, "cafe"],
        &[
            ("name == caf\u{e9}.CSV", &both),
            ("properties.v in (cafe\u{301}.CSV)", &both),
            ("name starts-with cafe\u{301}", &both),
            ("name contains \u{e9}", &both),
            ("name starts-with cafe", &["cafe"]),
            ("extension == .CSV and kind == File", &both),
        ],
    );
    assert_eq!(found(&mut world_of(&both), "CAF\u{c9}", ""), both);
}

#[test]
fn what_would_silently_match_nothing_is_refused() {
    for (filter, reason) in [
        ("created_at > 1798243200", "milliseconds"),
        ("created_at > 26.12.2026", "a time such as"),
        ("created_at == 2026-02-30", "a time such as"),
        ("created_at > 202612", "milliseconds"),
        ("properties.shot > 01/02/2026", "ambiguous"),
        ("properties.epochs > '1,000'", "ambiguous"),
        ("name == *.csv", "not a wildcard"),
        ("name == null", "is-null"),
        ("name == “raw”", "typographic"),
        ("rows > '1,200'", "a number"),
    ] {
        let query = TableQuery { filter: filter.into(), ..Default::default() };
        let said = Query::new(&query).unwrap_err().to_string();
        assert!(said.contains(reason), "{said}");
    }
}

/// Thousandths near zero, and near the end of what a float or a 64-bit integer tells apart.
fn thousandths() -> impl Strategy<Value = i128> {
    let bases = [0, 2_000, 9_007_199_254_740_992_000, -9_223_372_036_854_775_808_000];
    (select(bases.to_vec()), select(vec![-1000, -1, 0, 1, 500, 1000]))
        .prop_map(|(base, step)| base + step)
}

fn written(thousandths: i128, has_exponent: bool) -> String {
    let (sign, size) = (if thousandths < 0 { "-" } else { "" }, thousandths.abs());
    match has_exponent {
        true => format!("{thousandths}e-3"),
        false => format!("{sign}{}.{:03}", size / 1000, size % 1000),
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(100))]

    #[test]
    fn a_filter_agrees_with_exact_arithmetic(
        values in prop::collection::vec((thousandths(), any::<bool>()), 1..9),
        (bound, has_exponent) in (thousandths(), any::<bool>()),
        test in select(&["==", "!=", "<", "<=", ">", ">="][..]),
        (is_negated, is_flushed) in any::<(bool, bool)>(),
    ) {
        let texts: Vec<String> = values.iter().map(|(value, form)| written(*value, *form)).collect();
        let mut world = world_of(&texts.iter().map(String::as_str).collect::<Vec<_>>());
        if is_flushed {
            world.flush();
        }
        let sizes = (1..).map(|n| super::world::size(n).map(|size| i128::from(size) * 1000));
        let columns: [(_, Vec<_>); 2] = [
            ("properties.v", values.iter().map(|(value, _)| Some(*value)).collect()),
            ("size_bytes", sizes.take(values.len()).collect()),
        ];
        for (column, values) in columns {
            let passes = |value: i128| is_negated != match test {
                "==" => value == bound,
                "!=" => value != bound,
                "<" => value < bound,
                "<=" => value <= bound,
                ">" => value > bound,
                _ => value >= bound,
            };
            let expected = texts.iter().zip(values).filter(|(_, value)| value.is_some_and(passes));
            let expected: Vec<String> = expected.map(|(text, _)| text.clone()).collect();
            let not = if is_negated { "not " } else { "" };
            let filter = format!("{not}{column} {test} {}", written(bound, has_exponent));
            prop_assert_eq!(found(&mut world, "", &filter), expected, "{}", filter);
        }
    }
}
