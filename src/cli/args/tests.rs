//! The command line as users type it.

use clap::CommandFactory;
use ipfs_kit_config::keys;

use super::*;

/// Sentences that speak of the program.
const PROSE: [&str; 5] =
    ["2026-11 checkpoint root", "does with input that is wrong", "folder", "knows", "node"];

fn parse(line: &str) -> Result<Cli, clap::Error> {
    Cli::try_parse_from(line.split_whitespace())
}

#[test]
fn the_definition_is_sound() {
    Cli::command().debug_assert();
}

#[test]
fn help_on_a_command_lists_its_own_options_and_names_the_place_of_the_others() {
    let help =
        |line: &str| for_help().try_get_matches_from(line.split(' ')).unwrap_err().to_string();
    for line in ["status --help", "add --help", "pin --help", "pin add -h", "pin"] {
        let text = help(&format!("ipfs-kit {line}"));
        assert!(text.trim_end().ends_with(GLOBAL_OPTIONS), "{line}: {text}");
        assert!(!text.contains("--token-file"), "{line}: {text}");
    }
    assert!(help("ipfs-kit pin add -h").contains("--replicas"));
    assert!(help("ipfs-kit --help").contains("--token-file"));
}

#[test]
fn the_documented_lines_parse() {
    for line in [
        "ipfs-kit init",
        "ipfs-kit init --role master --listen 0.0.0.0:4701 --advertise node1.example:4701 --replicas 2-3",
        "ipfs-kit init --join TOKEN --storage-max 10GiB --zone rack1 --name n --folder /f --api unix:/s",
        "ipfs-kit up --dev",
        "ipfs-kit demo /usr/share --json",
        "ipfs-kit status --output json",
        "ipfs-kit --folder /f --timeout 30s add a b --replicas 2 --ack local --hidden --expire 30d",
        "ipfs-kit get bafy/a/b -o dest",
        "ipfs-kit cat bafy --offset 10 --length 1KiB",
        "ipfs-kit pin add bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e --wait --meta a=b",
        "ipfs-kit pin status bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e --wait=max",
        "ipfs-kit dag import x.car --replicas 0 --remote a --remote b",
        "ipfs-kit pin archive photos --remote a --no-wait",
        "ipfs-kit remote add a https://pins.example --kind pinning --default",
        "ipfs-kit remote import s3://bucket/photos --replicas 0 --remote a",
        "ipfs-kit remote status",
        "ipfs-kit node ls",
        "ipfs-kit node show",
        "ipfs-kit node rm n3 --yes",
        "ipfs-kit cluster token create --role master --expire 1h",
        "ipfs-kit cluster token revoke 0011223344556677",
        "ipfs-kit index find report",
        "ipfs-kit call --list",
        "ipfs-kit call pin.ls {\"limit\":1}",
        "ipfs-kit config show --origin",
        "ipfs-kit help exit-codes",
        "ipfs-kit version -q",
        "ipfs-kit doctor --output json",
        "ipfs-kit completions zsh",
        "ipfs-kit man /tmp/pages",
    ] {
        parse(line).unwrap_or_else(|error| panic!("{line}: {error}"));
    }
}

#[test]
fn wrong_lines_are_refused() {
    for line in [
        "ipfs-kit",
        "ipfs-kit add",
        "ipfs-kit pin add nocid",
        "ipfs-kit pin rm",
        "ipfs-kit init --role boss",
        "ipfs-kit init --replicas 3-2",
        "ipfs-kit init --replicas 0",
        "ipfs-kit import ipfs-cluster x --replicas 0",
        "ipfs-kit add x --replicas 0-2",
        "ipfs-kit add x --remote a,b",
        "ipfs-kit add x --remote none",
        "ipfs-kit add x --remote a --no-remote",
        "ipfs-kit add x --remote a --only-hash",
        "ipfs-kit remote set a --default --no-default",
        "ipfs-kit remote set a --archive-after 0s",
        "ipfs-kit remote set a --grace never",
        "ipfs-kit remote verify a --percent 0",
        "ipfs-kit remote reconcile a --adopt --delete",
        "ipfs-kit add x --profile mine",
        "ipfs-kit call",
        "ipfs-kit call x --list",
        "ipfs-kit status -q -v",
        "ipfs-kit status --output xml",
        "ipfs-kit status --timeout soon",
    ] {
        assert!(parse(line).is_err(), "{line}");
    }
}

#[test]
fn flags_of_init_are_settings() {
    let line = "ipfs-kit init --role master --name a --listen a:1 --advertise b:1 --storage-max 1GiB --zone z --replicas 1-2";
    let Command::Node(NodeCommand::Init(args)) = parse(line).unwrap().command else {
        panic!("init is a node command")
    };
    let flags = args.flags();
    assert_eq!(flags.len(), 8);
    for flag in &flags {
        let key = keys::find(flag.path).unwrap_or_else(|| panic!("{} is no key", flag.path));
        key.form.read_text(&flag.value).unwrap();
    }
    assert!(InitArgs::default().flags().is_empty());
    let globals =
        Globals { api: Some("unix:/s".into()), folder: Some("/f".into()), ..Globals::default() };
    assert!(keys::find(globals.api_flag().unwrap().path).is_some());
    assert!(globals.sources(flags).flags.iter().all(|flag| keys::find(flag.path).is_some()));
}

#[test]
fn copies_are_one_number_or_two() {
    assert_eq!("2".parse(), Ok(Replicas { min: 2, max: 2 }));
    assert_eq!("2-3".parse(), Ok(Replicas { min: 2, max: 3 }));
    for wrong in ["", "-", "0", "a", "3-2", "1-2-3", "70000"] {
        assert!(wrong.parse::<Replicas>().is_err(), "{wrong:?}");
    }
}

/// What follows `ipfs-kit ` in sources and pages, as far as it may be a command.
fn mentions(text: &str) -> Vec<String> {
    // A string that goes on in the next line.
    let joined = text.split("\\\n").enumerate().map(|(at, part)| match at {
        0 => part,
        _ => part.trim_start(),
    });
    let text: String = joined.collect();
    // For these programs it is the name of a release, a chart or an image.
    let is_ours = |line: &&str| !["helm ", "docker build "].iter().any(|it| line.starts_with(it));
    let text: String = text.split_inclusive('\n').filter(is_ours).collect();
    let ends = ['"', '`', '\n', '(', ')', ',', ';', ':', '|', '<', '>', '#', '…', '\'', '\\'];
    // A table's cell may end with the bare name.
    let mentions = text.split("ipfs-kit ").skip(1).filter(|rest| !rest.starts_with('|'));
    mentions.map(|rest| rest.split(ends).next().unwrap_or_default().trim().to_owned()).collect()
}

/// Why a mention is no command, if it isn't.
fn wrong(mention: &str) -> Option<String> {
    let root = Cli::command();
    let mut commands = vec![&root];
    let mut words = mention.split_whitespace().map(|word| word.trim_end_matches('.'));
    while let Some(word) = words.next() {
        let here = *commands.last().expect("the root stays");
        if word == "--" {
            break;
        } else if let Some(flag) = word.strip_prefix("--") {
            let (name, value) = flag.split_once('=').unzip();
            let name = name.unwrap_or(flag);
            let flags = commands.iter().flat_map(|command| {
                let own = std::ptr::eq(*command, here);
                command.get_arguments().filter(move |arg| own || arg.is_global_set())
            });
            let known = flags.into_iter().find(|arg| arg.get_long() == Some(name));
            match known {
                Some(arg) if arg.get_action().takes_values() && value.is_none() => {
                    words.next();
                }
                None if !["help", "version"].contains(&name) => {
                    return Some(format!("{} has no --{name}", here.get_name()));
                }
                _ => {}
            }
        } else if let Some(command) = here.find_subcommand(word) {
            commands.push(command);
        } else if here.is_subcommand_required_set() && !word.starts_with(['-', '{']) {
            return Some(format!("{} has no {word}", here.get_name()));
        } else if word.chars().all(|c| c.is_ascii_lowercase()) {
            // The sentence goes on.
            break;
        }
    }
    let last = *commands.last().expect("the root stays");
    let is_whole = !last.is_subcommand_required_set() || mention.contains('{');
    (!is_whole && !mention.starts_with("--"))
        .then(|| format!("{} needs a command", last.get_name()))
}

fn sources(folder: &std::path::Path, found: &mut Vec<std::path::PathBuf>) {
    for entry in std::fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap().to_owned();
        if path.is_dir() && name != "tests" {
            sources(&path, found);
        } else if (name.ends_with(".rs") && name != "tests.rs") || name.ends_with(".md") {
            found.push(path);
        }
    }
}

/// A hint that names a command or a flag that there is not is worse than none.
#[test]
fn every_command_that_hints_and_pages_name_exists() {
    let root =
        std::path::PathBuf::from(std::env::var_os("CARGO_MANIFEST_DIR").unwrap()).join("../..");
    let mut files = vec![root.join("README.md"), root.join("CONTRIBUTING.md")];
    for folder in ["src", "actors", "docs"] {
        sources(&root.join(folder), &mut files);
    }
    let mut unknown = Vec::new();
    let mut seen = 0;
    for file in files {
        for mention in mentions(&std::fs::read_to_string(&file).unwrap()) {
            seen += 1;
            if let Some(why) = wrong(&mention).filter(|_| !PROSE.contains(&&*mention)) {
                unknown.push(format!("{}: ipfs-kit {mention}: {why}", file.display()));
            }
        }
    }
    assert!(seen > 100, "{seen} commands are named");
    assert!(unknown.is_empty(), "{}", unknown.join("\n"));
}

#[test]
fn the_command_of_every_streamed_operation_exists() {
    for info in ipfs_kit_core::ops::ALL.iter() {
        if info.shape == ipfs_kit_core::ops::Shape::Stream {
            let words = info.name.replace('.', " ");
            assert_eq!(wrong(&words), None, "{words}");
        }
    }
    assert!(wrong("block.get").is_some() && wrong("pin add --nowhere").is_some());
    assert!(wrong("pin").is_some() && wrong("pin nowhere").is_some());
}

#[test]
fn help_lists_each_command_in_one_group() {
    let mut command = super::for_help();
    let mut grouped = Vec::from_iter(super::groups::GROUPS.iter().flat_map(|it| it.1.split(' ')));
    let mut all = Vec::from_iter(command.get_subcommands().map(|it| it.get_name().to_owned()));
    grouped.sort_unstable();
    all.sort();
    assert_eq!(grouped, all);
    assert!(command.render_help().to_string().contains("\nPublish:\n  publish "));
}
