//! Escapes the characters in users' text that steer a terminal or mislead a reader.

use std::borrow::Cow;
use std::fmt::Write as _;

use crate::name::is_plain;

/// One line, with control characters, ends of lines among them, shown as escapes.
pub fn printable(text: &str) -> Cow<'_, str> {
    escaped(text, |_| false, |c, out| out.extend(c.escape_default()))
}

/// The same for text that has lines of its own.
pub fn printable_lines(text: &str) -> Cow<'_, str> {
    escaped(text, |c| c == '\n', |c, out| out.extend(c.escape_default()))
}

/// The same JSON, laid out the same, with such characters in the escapes of JSON: serde leaves most of them as they
/// are.
pub fn printable_json(json: &str) -> Cow<'_, str> {
    escaped(
        json,
        |c| c == '\n',
        |c, out| {
            for unit in c.encode_utf16(&mut [0; 2]) {
                write!(out, "\\u{unit:04x}").expect("writing to a string never fails");
            }
        },
    )
}

fn escaped(
    text: &str,
    stays: impl Fn(char) -> bool,
    escape: impl Fn(char, &mut String),
) -> Cow<'_, str> {
    let is_fine = |c: char| is_plain(c) || stays(c);
    // Nearly all text is of these alone, and a byte is looked at faster than a character.
    let is_common = |byte: u8| matches!(byte, b' '..=b'~');
    if text.bytes().all(is_common) || text.chars().all(is_fine) {
        return Cow::Borrowed(text);
    }
    let mut out = String::with_capacity(text.len() + 16);
    for c in text.chars() {
        if is_fine(c) { out.push(c) } else { escape(c, &mut out) }
    }
    Cow::Owned(out)
}
