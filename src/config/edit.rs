//! Adds a setting to an existing configuration file without losing its comments.

use serde_json::{Value, json};

use super::file;

/// The text with `section.name` set to `value`; `None` if that takes more than adding lines to YAML or a field to JSON.
pub fn with_setting(text: &str, section: &str, name: &str, value: &str) -> Option<String> {
    let values = |text: &str| file::parse(text).ok().map(|root| root.to_value());
    let mut wanted = values(text).map(|root| if root.is_null() { json!({}) } else { root })?;
    let fields = wanted.as_object_mut()?.entry(section).or_insert(Value::Null);
    if fields.is_null() {
        *fields = json!({});
    }
    fields.as_object_mut()?.insert(name.to_owned(), value.into());
    let edited = match serde_json::from_str::<Value>(text) {
        Ok(_) => format!("{wanted:#}\n"),
        Err(_) => with_line(text, section, &format!("{name}: {}", json!(value))),
    };
    // YAML has too many forms to trust an edit of its text.
    (values(&edited)? == wanted).then_some(edited)
}

/// Puts a line first in a block-style section, which is appended if there is none.
fn with_line(text: &str, section: &str, line: &str) -> String {
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let heading = format!("{section}:");
    let mut lines: Vec<&str> = text.lines().collect();
    let found =
        lines.iter().position(|line| line.trim_start_matches('\u{feff}').starts_with(&heading));
    let at = found.unwrap_or_else(|| {
        lines.extend(["", &heading]);
        lines.len() - 1
    });
    let is_content = |line: &&&str| !matches!(line.trim().chars().next(), None | Some('#'));
    let next = lines[at + 1..].iter().find(is_content);
    let indent = next.map_or(0, |next| next.len() - next.trim_start().len());
    let added = format!("{}{line}", " ".repeat(if indent == 0 { 2 } else { indent }));
    lines.insert(at + 1, &added);
    lines.join(newline) + newline
}

#[cfg(test)]
mod tests;
