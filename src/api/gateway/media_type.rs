//! The content type of a file: by its name, or else by its first bytes.

use std::sync::{Mutex, MutexGuard, PoisonError};

use ipfs_kit_content::cid::Cid;

#[cfg(test)]
mod tests;

/// Bytes that are looked at.
pub const SNIFFED_BYTES: u64 = 3072;
pub const UNKNOWN: &str = "application/octet-stream";

/// Where the library's table differs from what browsers expect today.
const EXTENSIONS: [(&str, &str); 7] = [
    ("js", "text/javascript"),
    ("mjs", "text/javascript"),
    ("md", "text/markdown"),
    ("ico", "image/vnd.microsoft.icon"),
    ("woff", "font/woff"),
    ("woff2", "font/woff2"),
    ("car", "application/vnd.ipld.car"),
];
/// How a page may begin, after the WHATWG's rules for sniffing.
const HTML_TAGS: [&str; 16] = [
    "!doctype html",
    "html",
    "head",
    "script",
    "iframe",
    "h1",
    "div",
    "font",
    "table",
    "a",
    "style",
    "title",
    "b",
    "body",
    "br",
    "p",
];

/// The types that were last found by content. Finding one reads a block, and takes longer than sending a small file.
pub struct Sniffed([Mutex<Option<(Cid, &'static str)>>; 256]);

impl Default for Sniffed {
    fn default() -> Self {
        Self(std::array::from_fn(|_| Mutex::default()))
    }
}

impl Sniffed {
    pub fn get(&self, file: &Cid) -> Option<&'static str> {
        self.slot(file).filter(|(known, _)| known == file).map(|(_, media_type)| media_type)
    }

    pub fn put(&self, file: Cid, media_type: &'static str) {
        *self.slot(&file) = Some((file, media_type));
    }

    fn slot(&self, file: &Cid) -> MutexGuard<'_, Option<(Cid, &'static str)>> {
        let at = file.hash().digest().last().map_or(0, |byte| usize::from(*byte));
        self.0[at].lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub fn by_name(name: &str) -> Option<String> {
    let extension = name.rsplit_once('.')?.1.to_ascii_lowercase();
    let own =
        EXTENSIONS.iter().find(|(known, _)| *known == extension).map(|(_, media_type)| *media_type);
    let media_type = own.or_else(|| mime_guess::from_ext(&extension).first_raw())?;
    // A page declares its own encoding.
    let is_text = media_type.starts_with("text/") && media_type != "text/html";
    Some(if is_text { format!("{media_type}; charset=utf-8") } else { media_type.to_owned() })
}

/// `start` is all of the file if `is_whole`.
pub fn by_content(start: &[u8], is_whole: bool) -> &'static str {
    let is_binary = |byte: &u8| matches!(byte, 0..=8 | 0x0b | 0x0e..=0x1a | 0x1c..=0x1f);
    let is_utf8 = match str::from_utf8(start) {
        Ok(_) => true,
        Err(error) => error.error_len().is_none() && !is_whole,
    };
    if !is_utf8 || start.iter().any(is_binary) || start.starts_with(b"%PDF-") {
        return infer::get(start).map_or(UNKNOWN, |kind| kind.mime_type());
    }
    let text = start
        .strip_prefix("\u{feff}".as_bytes())
        .unwrap_or(start)
        .trim_ascii_start()
        .to_ascii_lowercase();
    let opens = |tag: &&str| {
        let rest = text.strip_prefix(b"<").and_then(|rest| rest.strip_prefix(tag.as_bytes()));
        rest.and_then(<[u8]>::first).is_some_and(|next| *next == b'>' || next.is_ascii_whitespace())
    };
    let is_json = || match serde_json::from_slice::<serde_json::Value>(start) {
        Ok(_) => true,
        Err(error) => error.is_eof() && !is_whole,
    };
    match text.first() {
        None if start.is_empty() => "text/plain",
        Some(b'<') if HTML_TAGS.iter().any(opens) => "text/html",
        Some(b'<') if text.windows(4).any(|window| window == b"<svg") => "image/svg+xml",
        Some(b'<') if text.starts_with(b"<?xml") => "text/xml; charset=utf-8",
        Some(b'{' | b'[') if is_json() => "application/json",
        _ => "text/plain; charset=utf-8",
    }
}
