//! The rules, each over the whole workspace, and each seen to notice what it is for.

use super::circles::{circles, is_argued};
use super::third_parties::{Agreed, is_satisfied};
use super::*;

fn none(violations: Vec<Violation>) {
    let lines: Vec<String> =
        violations.iter().map(|v| format!("{}:{}: {}", v.path.display(), v.line, v.rule)).collect();
    assert!(lines.is_empty(), "{} rules are broken:\n{}", lines.len(), lines.join("\n"));
}

#[test]
fn rust_files_follow_the_house_rules() {
    none(sources(&[".rs"]).unwrap().iter().flat_map(check_rust).collect());
}

#[test]
fn the_rules_notice_what_they_are_for() {
    let text = concat!("fn f() {} \n#[al", "low(dead_code)]\n// FIX", "ME\nsel", "ect! {\n");
    let lines = |path: &str, text: &str| -> Vec<usize> {
        let source = Source { path: path.into(), text: text.into() };
        check_rust(&source).iter().map(|v| v.line).collect()
    };
    assert_eq!(lines("src/a.rs", text), [1, 1, 2, 3, 4]);
    let code = "//! a\nlet code = \"E_BUSY\";\n";
    assert_eq!(lines("src/a.rs", code), [2]);
    assert_eq!([lines("src/a/tests.rs", code), lines(CODES, code)], [[]; 2]);
    let hint = "//! a\nlet hint = \"ipfs-kit node ls shows them\";\n";
    assert_eq!([lines("actors/a.rs", hint), lines("src/core/a.rs", hint)], [[2]; 2]);
    assert!(lines("src/cli/a.rs", hint).is_empty());
    let long = Source { path: "src/b.rs".into(), text: "//! b\n".repeat(801) };
    assert_eq!(check_rust(&long).len(), 1);
}

const BANNED_IN_HANDLERS: &[&str] =
    &["actix", "libp2p", "axum", "raft", "clap", "getrandom", "ipfs-kit-net"];

/// What each room may not know. The left side may depend on anything else.
const BANNED: &[(&str, &[&str])] = &[
    (
        "src/core/Cargo.toml",
        &["tokio", "actix", "libp2p", "raft", "rand", "getrandom", "ipfs-kit-"],
    ),
    (
        "src/model/Cargo.toml",
        &["tokio", "actix", "libp2p", "raft", "rand", "getrandom", "ipfs-kit-"],
    ),
    ("src/consensus/Cargo.toml", &["tokio", "actix", "libp2p", "getrandom", "ipfs-kit-"]),
    ("src/content/Cargo.toml", &["tokio", "actix", "libp2p", "raft", "getrandom", "ipfs-kit-"]),
    ("src/store/Cargo.toml", &["tokio", "actix", "libp2p", "raft", "getrandom", "ipfs-kit-"]),
    (
        "src/index/Cargo.toml",
        &["tokio", "actix", "libp2p", "getrandom", "ipfs-kit-store", "ipfs-kit-actors"],
    ),
    (
        "src/executor/Cargo.toml",
        &["tokio", "actix", "libp2p", "wasmtime", "ipfs-kit-store", "ipfs-kit-actors"],
    ),
    ("src/parts/Cargo.toml", &["tokio", "actix", "libp2p", "raft", "getrandom", "ipfs-kit-store"]),
    ("src/private/Cargo.toml", &["tokio", "actix", "libp2p", "raft", "getrandom", "ipfs-kit-"]),
    ("src/yaml/Cargo.toml", &["tokio", "actix", "libp2p", "getrandom", "ipfs-kit-"]),
    ("src/tabular/Cargo.toml", &["tokio", "actix", "libp2p", "getrandom", "ipfs-kit-"]),
    ("src/frames/Cargo.toml", &["actix", "libp2p", "raft", "axum", "getrandom", "ipfs-kit-"]),
    (
        "src/net/Cargo.toml",
        &[
            "actix",
            "raft",
            "axum",
            "ipfs-kit-core",
            "ipfs-kit-model",
            "ipfs-kit-consensus",
            "ipfs-kit-content",
            "ipfs-kit-store",
            "ipfs-kit-client",
            "ipfs-kit-supervision",
            "ipfs-kit-actors",
            "ipfs-kit-operations",
        ],
    ),
    (
        "src/ipfs/Cargo.toml",
        &[
            "actix",
            "raft",
            "axum",
            "ipfs-kit-actors",
            "ipfs-kit-consensus",
            "ipfs-kit-net",
            "ipfs-kit-operations",
            "ipfs-kit-store",
            "ipfs-kit-supervision",
        ],
    ),
    (
        "src/remote/Cargo.toml",
        &[
            "actix",
            "raft",
            "axum",
            "clap",
            "ipfs-kit-engine",
            "ipfs-kit-http",
            "ipfs-kit-operations",
        ],
    ),
    (
        "src/client/Cargo.toml",
        &[
            "actix",
            "libp2p",
            "raft",
            "axum",
            "clap",
            "ipfs-kit-net",
            "ipfs-kit-store",
            "ipfs-kit-actors",
        ],
    ),
    (
        "actors/supervision/Cargo.toml",
        &[
            "libp2p",
            "axum",
            "raft",
            "getrandom",
            "ipfs-kit-actors",
            "ipfs-kit-consensus",
            "ipfs-kit-content",
            "ipfs-kit-net",
            "ipfs-kit-store",
        ],
    ),
    (
        "actors/Cargo.toml",
        &["libp2p", "axum", "raft", "redb", "getrandom", "object_store", "ipfs-kit-net"],
    ),
    ("src/operations/Cargo.toml", BANNED_IN_HANDLERS),
    ("src/handlers/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/accounts/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/alerts/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/files/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/joining/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/standalone/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/names/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/overview/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/layouts/Cargo.toml", BANNED_IN_HANDLERS),
    ("actors/remotes/Cargo.toml", BANNED_IN_HANDLERS),
    ("tests/launcher/Cargo.toml", &["tokio", "ipfs-kit-"]),
    ("simulations/Cargo.toml", &["libp2p", "axum", "getrandom", "ipfs-kit-net"]),
];

#[test]
fn no_room_knows_what_it_must_not() {
    let mut violations = Vec::new();
    for (path, banned) in BANNED {
        let manifest = std::fs::read_to_string(root().join(path)).unwrap();
        let is_own_model =
            |name: &String| *path == "src/core/Cargo.toml" && name == "ipfs-kit-model";
        // A format that the model, the codecs and the store share. It depends on none of them.
        let is_checked = |name: &String| !is_own_model(name) && name != "ipfs-kit-private";
        for name in dependencies(&manifest).into_iter().filter(is_checked) {
            let hit = banned
                .iter()
                .find(|ban| name == **ban || (ban.ends_with('-') && name.starts_with(**ban)));
            if let Some(ban) = hit {
                let rule = format!("may not depend on {name} (rule: {ban})");
                violations.push(Violation { path: path.into(), line: 0, rule });
            }
        }
    }
    none(violations);
}

/// A change to one API recompiles neither the server, nor another API, nor the operations. A change to the core, Raft or
/// an actor recompiles no API.
#[test]
fn only_the_engine_depends_on_an_api() {
    let mut violations = Vec::new();
    let mut apis = 0;
    for manifest in sources(&["Cargo.toml"]).unwrap() {
        let is_in = |directory: &str| manifest.path.starts_with(directory);
        for name in dependencies(&manifest.text) {
            let is_api = name.starts_with("ipfs-kit-api-");
            apis += usize::from(is_api);
            let is_wrong = match is_api {
                true => !["src/engine", "src/api/testkit", "tests/fuzz"].into_iter().any(is_in),
                false => {
                    ["src/api", "src/client", "src/http", "src/interface"].into_iter().any(is_in)
                        && name.strip_prefix("ipfs-kit-").is_some_and(|it| {
                            !["client", "content", "http", "interface", "model", "tls"]
                                .contains(&it)
                        })
                }
            };
            if is_wrong {
                let rule = format!("may not depend on {name}; APIs share code through src/http");
                violations.push(Violation { path: manifest.path.clone(), line: 0, rule });
            }
        }
    }
    assert!(apis > 0);
    none(violations);
}

/// A profile inherits the overrides of its parent.
#[test]
fn packages_are_built_with_full_optimization() {
    let manifest = std::fs::read_to_string(root().join("Cargo.toml")).unwrap();
    let levels = |profile: &str| -> Vec<(&str, &str)> {
        let (_, table) = manifest.split_once(&format!("[profile.{profile}.package]")).unwrap();
        let lines = table.lines().take_while(|line| !line.starts_with('['));
        lines.filter_map(|line| line.split_once(".opt-level = ")).collect()
    };
    let (release, dist) = (levels("release"), levels("dist"));
    assert!(!release.is_empty());
    let lowered: Vec<_> = release
        .iter()
        .filter(|(name, level)| *level != "3" && !dist.contains(&(name, "3")))
        .collect();
    assert!(lowered.is_empty(), "set these to 3 in `dist`: {lowered:?}");
}

/// Clippy reads the nearest file only.
#[test]
fn actors_have_every_ban_of_the_workspace() {
    let read = |path: &str| std::fs::read_to_string(root().join(path)).unwrap();
    let (of_all, of_actors) = (read("clippy.toml"), read("actors/clippy.toml"));
    let missing: Vec<&str> =
        of_all.lines().filter(|line| !of_actors.lines().any(|own| own == *line)).collect();
    assert_eq!(missing, Vec::<&str>::new());
}

#[test]
fn dependencies_are_read_from_a_manifest() {
    let manifest = "[package]\nname = \"a\"\n[dependencies]\nb.workspace = true\nc = \"1\"\n\
                    # d\ne = { workspace = true }\n[dev-dependencies]\nf = \"1\"\n";
    assert_eq!(dependencies(manifest), ["b", "c", "e"]);
}

#[test]
fn every_version_stands_in_the_workspace_manifest_with_its_reason() {
    let mut violations = Vec::new();
    for source in sources(&["Cargo.toml"]).unwrap() {
        let is_workspace = source.text.lines().any(|line| line == "[workspace]");
        let mut inside = false;
        for (at, line) in source.text.lines().enumerate() {
            let mut broken = |rule: &str| {
                let path = source.path.clone();
                violations.push(Violation { path, line: at + 1, rule: rule.to_owned() });
            };
            if line.starts_with('[') {
                inside = line == "[workspace.dependencies]";
            }
            let named = inside && line.contains('=') && !line.starts_with('#');
            if named && !line.contains("path =") && !line.contains(" # ") {
                broken("a dependency gives its reason in a comment");
            }
            if !is_workspace && line.contains("version = \"") && !line.starts_with("version") {
                broken("versions stand in the workspace's manifest");
            }
        }
    }
    none(violations);
}

#[test]
fn documents_name_no_machine() {
    let mut violations = Vec::new();
    for source in sources(&[".rs", ".md", ".toml", ".sh", ".yaml"]).unwrap() {
        for (at, line) in source.text.lines().enumerate() {
            let home = concat!("/ro", "ot/");
            let work = concat!("/wo", "rk/");
            if line.contains(home) || line.contains(work) {
                let rule = "no path of one machine".to_owned();
                violations.push(Violation { path: source.path.clone(), line: at + 1, rule });
            }
        }
    }
    none(violations);
}

/// The rows of those tables of a document whose last column is `tests`: their cells.
fn rows(text: &str) -> Vec<(usize, Vec<&str>)> {
    let mut wanted = None;
    let mut rows = Vec::new();
    for (at, line) in text.lines().enumerate() {
        if !line.starts_with('|') {
            wanted = None;
            continue;
        }
        let cells: Vec<&str> = line.trim_matches('|').split('|').map(str::trim).collect();
        match wanted {
            None => wanted = Some(cells.last() == Some(&"tests")),
            Some(true) if !line.starts_with("|-") => rows.push((at + 1, cells)),
            Some(_) => {}
        }
    }
    rows
}

fn quoted(cell: &str) -> impl Iterator<Item = &str> {
    cell.split('`').skip(1).step_by(2)
}

/// What a table promises is tested: every test that a row names exists, and every code.
fn check_table(path: &str, text: &str, tests: &[String], codes: &str) -> Vec<Violation> {
    let mut violations = Vec::new();
    for (line, cells) in rows(text) {
        let mut broken = |rule: String| {
            violations.push(Violation { path: path.into(), line, rule });
        };
        let last = *cells.last().unwrap_or(&"");
        let named: Vec<&str> = quoted(last).filter(|name| !name.ends_with(".sh")).collect();
        if named.is_empty() && last != "the same" {
            broken("a row names the test that shows it".to_owned());
        }
        let missing = named.iter().filter(|name| !tests.iter().any(|test| test == *name));
        missing.for_each(|name| broken(format!("there is no test {name}")));
        let unknown = cells
            .iter()
            .flat_map(|cell| quoted(cell))
            .filter(|word| word.starts_with("E_") && !codes.contains(&format!("\"{word}\"")));
        unknown.for_each(|code| broken(format!("there is no code {code}")));
    }
    violations
}

/// Names of the functions of a file that are marked as tests, those of property tests among them.
fn tests_of(text: &str) -> Vec<String> {
    let mut marked = false;
    let mut names = Vec::new();
    for line in text.lines().map(str::trim) {
        marked |= line.starts_with("#[test]") || line.starts_with("#[tokio::test");
        let function = line.strip_prefix("async ").unwrap_or(line).strip_prefix("fn ");
        if let (true, Some(function)) = (marked, function) {
            let end = function.find('(').unwrap_or(function.len());
            names.push(function[..end].to_owned());
            marked = false;
        }
    }
    names
}

#[test]
fn every_row_of_bad_input_and_of_rafts_pitfalls_has_its_test() {
    let tests: Vec<String> =
        sources(&[".rs"]).unwrap().iter().flat_map(|source| tests_of(&source.text)).collect();
    let read = |path: &str| std::fs::read_to_string(root().join(path)).unwrap();
    let codes = read(CODES);
    for (path, rows_min) in [("docs/reference/bad-input.md", 50), ("src/consensus/README.md", 24)] {
        let table = read(path);
        assert!(rows(&table).len() >= rows_min, "{path}");
        none(check_table(path, &table, &tests, &codes));
    }
}

#[test]
fn a_row_without_its_test_is_noticed() {
    let tests =
        tests_of("#[test]\nfn there() {}\nfn helper() {}\n#[tokio::test]\nasync fn too() {}\n");
    assert_eq!(tests, ["there", "too"]);
    let table = "| input | code | tests |\n|---|---|---|\n| a | `E_A` | `there`, `too` |\n\
                 | b | - | the same |\n| c | `E_B` | `helper` |\n| d | - | soon |\n\n| other | table |\n|---|---|\n| e | f |\n";
    let found = check_table("a.md", table, &tests, "code(\"E_A\", \"a\")");
    let lines: Vec<usize> = found.iter().map(|violation| violation.line).collect();
    assert_eq!(lines, [5, 5, 6]);
}

/// Everything that is compiled here, with its licence. What cargo would have to fetch first is not asked for.
#[test]
fn third_parties_are_as_agreed() {
    check_third_parties("Cargo.lock");
}

#[test]
fn third_parties_of_the_wasm_executor_are_as_agreed() {
    check_third_parties("executors/wasm/Cargo.lock");
}

/// Checks the workspace that has this lock file against `deny.toml`.
fn check_third_parties(lock: &str) {
    let read = |path: &str| std::fs::read_to_string(root().join(path)).unwrap();
    let agreed = Agreed::read(&read("deny.toml"));
    let mut violations = Vec::new();
    let mut broken = |path: &str, rule: String| {
        violations.push(Violation { path: path.into(), line: 0, rule });
    };
    for source in agreed.strange_sources(&read(lock)) {
        broken(lock, format!("{source} is no source that deny.toml allows"));
    }
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let args = ["tree", "--workspace", "--locked", "--edges=normal,build,dev", "--prefix=none"];
    let tree = std::process::Command::new(cargo)
        .args(args)
        .args(["--format", "{p}|{l}"])
        .current_dir(root().join(lock).parent().unwrap())
        .output()
        .unwrap();
    assert!(tree.status.success(), "{}", String::from_utf8_lossy(&tree.stderr));
    let tree = String::from_utf8(tree.stdout).unwrap();
    let packages: std::collections::BTreeSet<&str> = tree.lines().collect();
    assert!(packages.len() > 100, "{packages:?}");
    for line in packages {
        // What was listed before has a mark at its end.
        let line = line.trim_end_matches(" (*)");
        let Some((package, licence)) = line.split_once('|') else { continue };
        let name = package.split(' ').next().unwrap_or_default();
        if let Some(rule) = agreed.objection(name, licence) {
            broken(lock, rule);
        }
    }
    none(violations);
}

#[test]
fn what_was_not_agreed_is_noticed() {
    let agreed = Agreed::read(
        "[licenses]\nallow = [\n  \"MIT\",\n  \"ISC\",\n]\nexceptions = [\n  { crate = \"a\", allow = [\"NCSA\"] },\n]\n\
         [bans]\ndeny = [\n  { crate = \"b\", reason = \"MIT\" },\n]\n[sources]\nallow-registry = [\"https://r\"]\n",
    );
    assert_eq!((agreed.licences.len(), agreed.banned.len()), (2, 1));
    assert!(agreed.objection("b", "MIT").unwrap().contains("banned"));
    assert!(agreed.objection("a", "MIT AND NCSA").is_none());
    assert!(agreed.objection("c", "MIT AND NCSA").unwrap().contains("NCSA"));
    let lock = "source = \"registry+https://r\"\nsource = \"git+https://r\"\nsource = \"registry+https://s\"\n";
    assert_eq!(agreed.strange_sources(lock), ["git+https://r", "registry+https://s"]);
    let is_mit = |licence: &str| licence == "MIT";
    for (expression, is_fine) in [
        ("MIT", true),
        ("GPL-3.0/MIT", true),
        ("GPL-3.0 OR MIT AND ISC", false),
        ("(GPL-3.0 OR MIT) AND MIT", true),
        ("MIT WITH any-exception", true),
        ("MIT AND (ISC OR GPL-3.0)", false),
        ("", false),
        ("(MIT", false),
        ("MIT MIT", false),
    ] {
        assert_eq!(is_satisfied(expression, &is_mit), is_fine, "{expression}");
    }
}

#[test]
fn no_files_need_each_other_but_those_that_say_why() {
    let sources = sources(&[".rs"]).unwrap();
    let all = circles(&sources);
    let unexplained: Vec<_> = all.iter().filter(|circle| !is_argued(&sources, circle)).collect();
    println!("{} circles, {} without a reason", all.len(), unexplained.len());
    assert!(unexplained.is_empty(), "{unexplained:#?}");
}

#[test]
fn a_circle_is_found_through_a_name_that_is_handed_on() {
    let file = |path: &str, text: &str| Source { path: path.into(), text: text.into() };
    let mut sources = vec![
        file("a/lib.rs", "mod b;\nmod c;\nmod d;\npub use c::C;\n"),
        file("a/b.rs", "use crate::{C, d::D as E};\n"),
        file("a/c.rs", "pub struct C(super::d::D);\n"),
        file("a/d.rs", "pub struct D;\n"),
    ];
    assert!(circles(&sources).is_empty());
    sources[3].text = "pub struct D(Option<Box<crate::b::B>>);\n".into();
    assert_eq!(circles(&sources), [["a/b.rs", "a/c.rs", "a/d.rs"].map(PathBuf::from)]);
    assert!(!is_argued(&sources, &circles(&sources)[0]));
    sources[0].text.insert_str(0, "//! B, C and D know each other, since they are one.\n");
    assert!(is_argued(&sources, &circles(&sources)[0]));
}
