//! What a node names can be typed.

use std::path::{Path, PathBuf};

use clap::CommandFactory;
use ipfs_kit_core::ops;

use super::*;
use crate::args::Cli;

#[test]
fn operations_and_steps_become_commands() {
    let shown = [
        ("`node.ls` shows the members", "ipfs-kit node ls shows the members"),
        ("end the pin: `pin.rm bafy`", "end the pin: ipfs-kit pin rm bafy"),
        (
            "`cluster.token.create role=master`, first",
            "ipfs-kit cluster token create --role master, first",
        ),
        ("`remote.reconcile a action=adopt`", "ipfs-kit remote reconcile a --adopt"),
        ("`remote.set name=a region=b`", "ipfs-kit remote set a --region b"),
        ("`pin.archive bafy remote=a`", "ipfs-kit pin archive bafy --remote a"),
        ("join a cluster", "join a cluster (ipfs-kit init --join -)"),
        ("free the disk, or set `listen`", "free the disk, or set `listen`"),
    ];
    for (hint, typed) in shown {
        assert_eq!(with_commands(hint), typed);
    }
}

/// What stands in backquotes and is no operation.
const FIELDS: [&str; 1] = ["next"];

/// Words in backquotes in the texts of a file; those that are filled in are not looked at.
fn named(source: &str) -> Vec<String> {
    let code: Vec<&str> =
        source.lines().filter(|line| !line.trim_start().starts_with("//")).collect();
    let code = code.join("\n");
    let quoted = code.split('`').skip(1).step_by(2);
    let words = quoted.filter(|word| word.starts_with(|first: char| first.is_ascii_lowercase()));
    words.filter(|word| !FIELDS.contains(word)).map(str::to_owned).collect()
}

fn look_into(folder: &Path, found: &mut Vec<(PathBuf, String)>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("supervision") {
            look_into(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs")
            && path.file_name().is_some_and(|name| name != "tests.rs")
        {
            let text = std::fs::read_to_string(&path).unwrap();
            found.extend(named(&text).into_iter().map(|word| (path.clone(), word)));
        }
    }
}

#[test]
fn every_operation_that_a_text_names_is_in_the_registry_and_has_a_command() {
    let root = PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("../..");
    let mut found = Vec::new();
    for folder in
        ["src/model", "src/interface", "src/core", "src/handlers", "actors", "src/operations"]
    {
        look_into(&root.join(folder), &mut found);
    }
    assert!(found.len() > 20, "{found:?}");
    let cli = Cli::command();
    for (path, text) in found {
        let (name, given) = text.split_once(' ').unwrap_or((text.as_str(), ""));
        let typed = command(name, given);
        assert!(ops::find(name).is_some(), "{}: {name} is no operation", path.display());
        let command = name.split('.').try_fold(&cli, |command, word| command.find_subcommand(word));
        let command = command.unwrap_or_else(|| panic!("{}: no command {name}", path.display()));
        for flag in typed.split(' ').filter_map(|word| word.strip_prefix("--")) {
            let is_there = command.get_arguments().any(|known| known.get_long() == Some(flag));
            assert!(is_there, "{}: {name} has no --{flag}", path.display());
        }
    }
}
