//! A command line that was not understood, and the command that was probably meant.

use std::ffi::OsString;
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{CommandFactory, Parser};
use ipfs_kit_core::error_code::{Class, Code};

use super::args::{self, Cli};
use super::error::{CliError, finish};
use super::output::Format;
use super::plain::printable;

/// What users of Kubo, ipfs-cluster and other tools type, and the command that does it here.
const EQUIVALENTS: [(&str, &str); 26] = [
    ("daemon", "up"),
    ("start", "up"),
    ("run", "up"),
    ("serve", "up"),
    ("shutdown", "stop"),
    ("down", "stop"),
    ("info", "status"),
    ("health", "doctor"),
    ("unpin", "pin rm"),
    ("rm", "pin rm"),
    ("pins", "pin ls"),
    ("peers", "node ls"),
    ("nodes", "node ls"),
    ("members", "node ls"),
    ("join", "node join"),
    ("gc", "store gc"),
    ("repo gc", "store gc"),
    ("repo stat", "store stat"),
    ("repo verify", "store verify"),
    ("search", "index find"),
    ("find", "index find"),
    ("tasks", "task ls"),
    ("cluster status", "status"),
    ("cluster peers", "node ls"),
    ("cluster join", "node join"),
    ("node status", "node show"),
];

/// The same for the last word of a command.
const VERBS: [(&str, &str); 5] =
    [("list", "ls"), ("remove", "rm"), ("delete", "rm"), ("del", "rm"), ("info", "show")];

/// Reports it in the format that was asked for. Help and version are no errors.
pub fn report(error: clap::Error, typed: &[OsString]) -> ExitCode {
    let mut error = own_help(in_plain_words(error, typed), typed);
    if matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        // A reader that is gone, as in `--help | head`, has seen enough.
        let _ = error.print();
        return ExitCode::SUCCESS;
    }
    let meant = meant(&error, typed).map(|meant| format!("use {meant}"));
    if let Some(meant) = &meant {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![meant.into()]));
    }
    match format_asked_for(typed) {
        Format::Table => {
            // Where standard error is gone, the exit code still tells.
            let _ = error.print();
            ExitCode::from(Class::Usage.exit_code())
        }
        format @ (Format::Json | Format::Ndjson) => {
            // The first paragraph: missing arguments have lines of their own.
            let text = error.to_string();
            let lines = text.lines().map(str::trim).take_while(|line| !line.is_empty());
            let message = lines.collect::<Vec<_>>().join(" ");
            let failure = CliError::new(Code::Usage, message.trim_start_matches("error: "));
            finish(Err(failure.hint(meant.unwrap_or("ipfs-kit help".into())).into()), format)
        }
    }
}

fn meant(error: &clap::Error, typed: &[OsString]) -> Option<String> {
    let context = |kind| error.get(kind).map(ToString::to_string);
    if context(ContextKind::InvalidArg).is_some_and(|flag| flag == "--json") {
        return Some("--output json".into());
    }
    let unknown = context(ContextKind::InvalidSubcommand)?;
    let words: Vec<&str> = typed.iter().skip(1).filter_map(|word| word.to_str()).collect();
    let at = words.iter().position(|word| *word == unknown)?;
    let top = Cli::command();
    let (mut command, mut path) = (&top, Vec::new());
    for word in &words[..at] {
        if let Some(inner) = command.find_subcommand(word) {
            command = inner;
            path.push(*word);
        }
    }
    let verb = VERBS
        .iter()
        .find(|(other, own)| *other == unknown && command.find_subcommand(own).is_some());
    let own = match verb {
        Some((_, own)) => [&path[..], &[own]].concat().join(" "),
        None => {
            let line = [&path[..], &words[at..]].concat().join(" ") + " ";
            EQUIVALENTS.iter().find(|(other, _)| line.starts_with(&format!("{other} ")))?.1.into()
        }
    };
    Some(format!("ipfs-kit {own}"))
}

/// Help on a command without the global options; any other error as it is.
fn own_help(error: clap::Error, typed: &[OsString]) -> clap::Error {
    match error.kind() {
        ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand => {
            args::for_help().try_get_matches_from(typed).err().unwrap_or(error)
        }
        _ => error,
    }
}

/// The same error without control characters: what was typed may be what others wrote, and stands in the message.
fn in_plain_words(error: clap::Error, typed: &[OsString]) -> clap::Error {
    let plain = typed.iter().map(|word| printable(&word.to_string_lossy()).into_owned().into());
    let plain: Vec<OsString> = plain.collect();
    if plain == typed {
        return error;
    }
    // Should the line be understood now, this says at least of what kind the error was.
    Cli::try_parse_from(plain).err().unwrap_or_else(|| clap::Error::new(error.kind()))
}

/// The format as far as a line that was not understood tells.
fn format_asked_for(typed: &[OsString]) -> Format {
    let words: Vec<&str> = typed.iter().filter_map(|word| word.to_str()).collect();
    let value = words.iter().enumerate().find_map(|(at, word)| match *word {
        "--output" => words.get(at + 1).copied(),
        word => word.strip_prefix("--output="),
    });
    match value {
        Some("json") => Format::Json,
        Some("ndjson") => Format::Ndjson,
        _ => Format::Table,
    }
}

#[cfg(test)]
mod tests;
