//! Names of entries as text. UnixFS names are bytes that anybody may have written: they need not be UTF-8,
//! may hold what ends a path or steers a terminal, and may be none that a file system knows.
//!
//! Such a name has a text of its own, with which it is shown and typed as a part of a path; all others are
//! their own text. `\xHH` stands for a byte, `\\` for a backslash, `\-` for nothing, and a backslash before
//! anything else for itself.

#[cfg(test)]
mod tests;

/// The text of a name. [`parse`] gives the same bytes back.
pub fn text(name: &[u8]) -> String {
    match name {
        b"" => r"\-".to_owned(),
        // They mean other folders where paths are cleaned up.
        b"." => r"\x2e".to_owned(),
        b".." => r"\x2e\x2e".to_owned(),
        _ => Writer::default().write(name, |c| c != '/' && is_plain(c)),
    }
}

/// The text of a path of raw names, as the target of a symbolic link is one.
pub fn path_text(path: &[u8]) -> String {
    Writer::default().write(path, is_plain)
}

/// The name that a text stands for.
pub fn parse(text: &str) -> Vec<u8> {
    let mut rest = text.as_bytes();
    let mut name = Vec::with_capacity(rest.len());
    while let Some((first, tail)) = rest.split_first() {
        let (byte, tail) = match (first, tail) {
            (b'\\', [b'\\', tail @ ..]) => (Some(b'\\'), tail),
            (b'\\', [b'-', tail @ ..]) => (None, tail),
            (b'\\', [b'x', high, low, rest @ ..]) => match byte_of(*high, *low) {
                Some(byte) => (Some(byte), rest),
                None => (Some(*first), tail),
            },
            _ => (Some(*first), tail),
        };
        name.extend(byte);
        rest = tail;
    }
    name
}

fn byte_of(high: u8, low: u8) -> Option<u8> {
    let digit = |digit: u8| char::from(digit).to_digit(16);
    u8::try_from(digit(high)? << 4 | digit(low)?).ok()
}

/// Whether a character does nothing to a terminal, or to what stands around it, and can be seen.
pub fn is_plain(c: char) -> bool {
    !c.is_control()
        && !matches!(c,
            // Soft hyphen; marks, embeddings and isolates that turn the direction of text.
            '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}'
            // No width at all; ends of lines and paragraphs. Joiners are letters' business.
            | '\u{200b}' | '\u{2028}' | '\u{2029}' | '\u{2060}'..='\u{206f}' | '\u{feff}'
            | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e0fff}')
}

#[derive(Default)]
struct Writer {
    text: String,
    /// The text ends with a backslash that stands for itself.
    backslash: bool,
}

impl Writer {
    fn write(mut self, name: &[u8], is_plain: impl Fn(char) -> bool) -> String {
        for chunk in name.utf8_chunks() {
            for c in chunk.valid().chars() {
                if is_plain(c) {
                    self.push(c);
                } else {
                    self.escape(c.encode_utf8(&mut [0; 4]).as_bytes());
                }
            }
            self.escape(chunk.invalid());
        }
        self.text
    }

    fn push(&mut self, c: char) {
        // What follows would give the backslash before it another meaning.
        if self.backslash && matches!(c, '\\' | 'x' | '-') {
            self.text.push('\\');
        }
        self.text.push(c);
        self.backslash = c == '\\';
    }

    fn escape(&mut self, bytes: &[u8]) {
        for byte in bytes {
            self.push('\\');
            self.backslash = false;
            self.text.push_str(&format!("x{byte:02x}"));
        }
    }
}

/// Why an entry can't be a file of that name anywhere; `None` if it can.
pub fn impossible(name: &[u8]) -> Option<&'static str> {
    match name {
        b"" => Some("a file needs a name"),
        b"." | b".." => Some("the name refers to another directory"),
        _ if name.contains(&b'/') => Some("the name has a slash"),
        _ if name.contains(&0) => Some("the name has a NUL byte"),
        _ => None,
    }
}
