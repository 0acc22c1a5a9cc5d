//! Users' text in URLs, headers and pages.

use std::collections::BTreeMap;

use percent_encoding::{AsciiSet, CONTROLS, NON_ALPHANUMERIC, percent_encode};
use url::form_urlencoded;

#[cfg(test)]
mod tests;

const IN_PARAMETER: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
const IN_FILE_NAME: &AsciiSet =
    &IN_PARAMETER.remove(b'$').remove(b'&').remove(b'+').remove(b'=').remove(b':').remove(b'@');
const IN_SEGMENT: &AsciiSet = &IN_FILE_NAME.remove(b',').remove(b';');
const IN_PATH: &AsciiSet = &IN_SEGMENT.remove(b'/');

/// A whole URL, of which only what a header cannot hold is escaped.
pub fn url(url: &str) -> String {
    percent_encode(url.as_bytes(), CONTROLS).to_string()
}

/// A path, whose slashes stay.
pub fn path(path: &[u8]) -> String {
    percent_encode(path, IN_PATH).to_string()
}

/// One name of a path.
pub fn segment(name: &[u8]) -> String {
    percent_encode(name, IN_SEGMENT).to_string()
}

/// A value in a query.
pub fn parameter(value: &[u8]) -> String {
    percent_encode(value, IN_PARAMETER).to_string()
}

/// A query, sorted by key.
pub fn query(pairs: &BTreeMap<String, Vec<String>>) -> String {
    let pairs = pairs.iter().flat_map(|(key, values)| values.iter().map(move |value| (key, value)));
    form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
}

/// A `Content-Disposition` value, with the name for old clients and for new ones.
pub fn disposition(kind: &str, name: &str) -> String {
    let ascii: String = name.chars().map(|c| if c.is_ascii() { c } else { '_' }).collect();
    let [ascii, name] =
        [ascii.as_str(), name].map(|name| percent_encode(name.as_bytes(), IN_FILE_NAME));
    format!("{kind}; filename=\"{ascii}\"; filename*=UTF-8''{name}")
}

/// Text, or the value of a quoted attribute.
pub fn html(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '&' => escaped.push_str("&amp;"),
            '<' => escaped.push_str("&lt;"),
            '>' => escaped.push_str("&gt;"),
            '"' => escaped.push_str("&quot;"),
            '\'' => escaped.push_str("&#39;"),
            c => escaped.push(c),
        }
    }
    escaped
}
