//! `add --ignore` and `--ignore-rules-path`: what is left out, as a `.gitignore` says it.

use std::io;
use std::path::Path;

use ignore::gitignore::GitignoreBuilder;
use ipfs_kit_client::walk::Walk;
use ipfs_kit_content::glob;
use ipfs_kit_core::error_code::Code;

use super::error::CliError;

/// Leaves out what matches lines as a `.gitignore` has them, and the lines of such a file. Patterns with a slash are
/// meant from the root of what is added.
pub fn leave_out(walk: Walk, lines: &[String], file: Option<&Path>) -> Result<Walk, CliError> {
    let mut rules = GitignoreBuilder::new("");
    if let Some(file) = file {
        let text = std::fs::read_to_string(file).map_err(|error| {
            let code =
                if error.kind() == io::ErrorKind::NotFound { Code::Path } else { Code::Source };
            CliError::new(code, format!("cannot read the rules in {}", file.display()))
                .because(&error)
                .hint("specify a text file with one pattern per line; nothing was added")
        })?;
        for line in text.lines() {
            add_rule(&mut rules, line)?;
        }
    }
    for line in lines {
        add_rule(&mut rules, line)?;
    }
    let rules = rules.build().map_err(|error| bad_rule("the patterns", &error))?;
    if rules.is_empty() {
        return Ok(walk);
    }
    Ok(walk.ignoring(move |path, is_folder| rules.matched(path, is_folder).is_ignore()))
}

fn add_rule(rules: &mut GitignoreBuilder, line: &str) -> Result<(), CliError> {
    // The library trims only spaces. An invisible tab or CR would keep a rule from leaving out a secret.
    let line = if line.ends_with("\\ ") { line } else { line.trim_end() };
    if !line.starts_with('#') {
        glob::check(line).map_err(|error| {
            CliError::new(Code::Usage, error.to_string()).hint("split it into several patterns")
        })?;
    }
    rules.add_line(None, line).map(drop).map_err(|error| bad_rule(line, &error))
}

fn bad_rule(line: &str, error: &ignore::Error) -> CliError {
    CliError::new(Code::Usage, format!("{line:?} is not a valid pattern"))
        .because(error)
        .hint("use .gitignore syntax: *.tmp, /build, node_modules/, !keep.tmp")
}

#[cfg(test)]
mod tests;
