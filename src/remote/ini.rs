//! INI files, as people and AWS's tools write them. An error continues a sentence about the file, and has no value.

use std::fs::{self, File, Metadata};
use std::io::{self, Read};
use std::path::Path;

pub(crate) const FILE_BYTES_MAX: u64 = 1 << 20;

/// One `KEY = VALUE`.
pub(crate) struct Entry<'a> {
    pub line: u32,
    pub section: &'a str,
    /// The key without a value below which it is indented.
    pub parent: Option<&'a str>,
    pub key: &'a str,
    /// Without quotes or a comment.
    pub value: &'a str,
}

/// The text of a file that passes `check`; empty if it is absent.
pub(crate) fn read(
    file: &Path,
    check: impl Fn(&Metadata) -> Result<(), String>,
) -> Result<String, String> {
    let unreadable = |error: io::Error| format!("cannot be read: {error}");
    // Before opening, which would block on a named pipe.
    let metadata = match fs::metadata(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(String::new()),
        metadata => metadata.map_err(unreadable)?,
    };
    if !metadata.is_file() {
        return Err("is not a regular file".to_owned());
    }
    check(&metadata)?;
    let mut bytes = Vec::new();
    let opened = File::open(file).map_err(unreadable)?;
    if opened.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(unreadable)? as u64
        > FILE_BYTES_MAX
    {
        return Err(format!("has more than {FILE_BYTES_MAX} bytes"));
    }
    ipfs_kit_content::text::decode(bytes).ok_or_else(|| "is not valid UTF-8 or UTF-16".to_owned())
}

pub(crate) fn entries(text: &str) -> Result<Vec<Entry<'_>>, String> {
    let (mut entries, mut section, mut group) = (Vec::new(), None, None);
    let lines = text.lines().flat_map(|line| line.split('\r'));
    for (line, text) in (1u32..).zip(lines) {
        let indent = text.len() - text.trim_start().len();
        let text = text.trim_start_matches('\u{feff}').trim();
        if is_comment(text) {
            continue;
        }
        if let Some((name, rest)) = text.strip_prefix('[').and_then(|it| it.split_once(']'))
            && is_comment(rest)
        {
            (section, group) = (Some(unquoted(name)), None);
            continue;
        }
        let Some((key, value)) = text.split_once(['=', ':']) else {
            return Err(format!("has neither [NAME] nor KEY = VALUE in line {line}"));
        };
        let section =
            section.ok_or_else(|| format!("has a key before the first [NAME], in line {line}"))?;
        group = group.filter(|(_, outer)| *outer < indent);
        entries.push(Entry {
            line,
            section,
            parent: group.map(|it| it.0),
            key: key.trim(),
            value: unquoted(value),
        });
        group = group.or(value.is_empty().then_some((key.trim(), indent)));
    }
    Ok(entries)
}

fn is_comment(text: &str) -> bool {
    text.trim_start().chars().next().is_none_or(|first| matches!(first, '#' | ';'))
}

/// A comment needs a value and a space before it, because a secret may have `#` anywhere.
fn unquoted(text: &str) -> &str {
    let text = text.trim();
    let quoted = |quote| text.strip_prefix(quote)?.split_once(quote).filter(|it| is_comment(it.1));
    if let Some((value, _)) = ['"', '\''].into_iter().find_map(quoted) {
        return value;
    }
    let mut heads = text.match_indices(['#', ';']).map(|(at, _)| &text[..at]);
    heads.find(|head| head.ends_with([' ', '\t'])).unwrap_or(text).trim_end()
}
