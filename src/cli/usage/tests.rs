//! What people type is accepted, or answered with the right command.

use super::*;

fn answer(line: &str) -> Option<String> {
    let typed: Vec<OsString> = format!("kit {line}").split(' ').map(Into::into).collect();
    meant(&Cli::try_parse_from(&typed).unwrap_err(), &typed)
}

#[test]
fn commands_of_other_tools_are_answered_with_ours() {
    for (line, own) in [
        ("daemon --init", "ipfs-kit up"),
        ("--folder x info", "ipfs-kit status"),
        ("unpin x", "ipfs-kit pin rm"),
        ("peers ls", "ipfs-kit node ls"),
        ("repo gc", "ipfs-kit store gc"),
        ("cluster status", "ipfs-kit status"),
        ("pin list", "ipfs-kit pin ls"),
        ("cluster token list", "ipfs-kit cluster token ls"),
        ("pin ls --json", "--output json"),
    ] {
        assert_eq!(answer(line).as_deref(), Some(own), "{line}");
    }
    assert_eq!(answer("pin daemon"), None);
    assert!(Cli::try_parse_from(["kit", "add", "-r", "-Q", "x"]).unwrap().globals.quiet);
}

#[test]
fn every_equivalent_exists_and_replaces_what_does_not() {
    for (other, own) in EQUIVALENTS {
        assert_eq!(answer(other), Some(format!("ipfs-kit {own}")));
        let help = Cli::try_parse_from(format!("kit {own} --help").split(' ')).unwrap_err();
        assert_eq!(help.kind(), ErrorKind::DisplayHelp, "{own}");
    }
}

#[test]
fn a_line_that_is_not_understood_fails_in_the_format_that_it_asks_for() {
    let format = |line: &str| {
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        format_asked_for(&words)
    };
    assert_eq!(format("ipfs-kit --output json nonsense"), Format::Json);
    assert_eq!(format("ipfs-kit nonsense --output=ndjson"), Format::Ndjson);
    assert_eq!(format("ipfs-kit nonsense --output"), Format::Table);
}
