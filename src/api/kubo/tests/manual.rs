//! The manual's table of endpoints agrees with the table of commands.

use std::collections::BTreeSet;

use crate::declare::{GLOBAL, Support};
use crate::table::{ABSENT, COMMANDS};

const MANUAL: &str = include_str!("../../../../docs/guides/from-kubo.md");

fn quoted(paths: &[&str]) -> String {
    paths.iter().map(|path| format!("`{path}`")).collect::<Vec<_>>().join(", ")
}

/// The cells of each row below the heading "Endpoints".
fn rows() -> Vec<Vec<&'static str>> {
    let (_, section) = MANUAL.split_once("\n## Endpoints\n").unwrap();
    let rows = section.lines().filter(|line| line.starts_with("| `"));
    rows.map(|row| row.trim_matches('|').split('|').map(str::trim).collect()).collect()
}

#[test]
fn every_endpoint_has_its_row() {
    let rows = rows();
    assert_eq!(rows.len(), COMMANDS.len() + ABSENT.len());
    let row = |paths: &[&str]| rows.iter().find(|row| row[0] == quoted(paths)).cloned();
    for command in COMMANDS {
        let row = row(command.paths).unwrap_or_else(|| panic!("{:?} has no row", command.paths));
        assert_eq!(row[1], if row[2].is_empty() { "supported" } else { "different" }, "{row:?}");
        let limited = command.options.iter().filter_map(|option| match option.support {
            Support::Refused => Some(format!("`{}`", option.name())),
            Support::Only(value) => Some(format!("`{}` (except {value})", option.name())),
            Support::Used | Support::Accepted => None,
        });
        assert_eq!(row[3], limited.collect::<Vec<_>>().join(", "), "{row:?}");
    }
    for &(paths, reason) in ABSENT {
        let row = row(paths).unwrap_or_else(|| panic!("{paths:?} has no row"));
        assert_eq!((row[1], row[2].to_lowercase()), ("absent", reason.to_lowercase() + "."));
    }
}

#[test]
fn no_name_is_declared_twice() {
    let mut paths = BTreeSet::new();
    for command in COMMANDS {
        assert!(command.paths.iter().all(|path| paths.insert(*path)), "{:?}", command.paths);
        let mut names = BTreeSet::new();
        for name in command.options.iter().chain(GLOBAL).flat_map(|option| option.names()) {
            assert!(names.insert(name), "{name} of {:?}", command.paths);
        }
    }
}
