//! Sets a value in an existing configuration file without losing its comments.

use serde_json::{Value, json};

use super::file;

/// The text with `section.name` set to `value`; `None` if that takes more than replacing its lines in YAML or its field in JSON.
pub fn with_setting(text: &str, section: &str, name: &str, value: &Value) -> Option<String> {
    let values = |text: &str| file::parse(text).ok().map(|root| root.to_value());
    let mut wanted = values(text).map(|root| if root.is_null() { json!({}) } else { root })?;
    let fields = wanted.as_object_mut()?.entry(section).or_insert(Value::Null);
    if fields.is_null() {
        *fields = json!({});
    }
    fields.as_object_mut()?.insert(name.to_owned(), value.clone());
    let edited = match serde_json::from_str::<Value>(text) {
        Ok(_) => format!("{wanted:#}\n"),
        Err(_) => with_line(text, section, name, value),
    };
    // YAML has too many forms to trust an edit of its text.
    (values(&edited)? == wanted).then_some(edited)
}

/// Replaces a setting in a block-style section, or puts it first. The section is appended if there is none.
fn with_line(text: &str, section: &str, name: &str, value: &Value) -> String {
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let heading = format!("{section}:");
    let mut lines: Vec<&str> = text.lines().collect();
    let found =
        lines.iter().position(|line| line.trim_start_matches('\u{feff}').starts_with(&heading));
    let at = found.unwrap_or_else(|| {
        lines.extend(["", &heading]);
        lines.len() - 1
    });
    let is_content = |line: &str| !matches!(line.trim().chars().next(), None | Some('#'));
    let indent_of = |line: &str| line.len() - line.trim_start().len();
    let content = (at + 1..lines.len()).filter(|it| is_content(lines[*it]));
    let content = Vec::from_iter(content.take_while(|it| indent_of(lines[*it]) > 0));
    let indent = content.first().map_or(2, |it| indent_of(lines[*it]));
    let key = format!("{}{name}:", " ".repeat(indent));
    let continues = |line: &str| {
        line.starts_with(&key)
            || indent_of(line) > indent
            || line.trim_start().starts_with(['-', ']'])
    };
    let old = content.into_iter().skip_while(|it| !lines[*it].starts_with(&key));
    let old = Vec::from_iter(old.take_while(|it| continues(lines[*it])));
    let comment = |line: &&str| line.find(" #").map_or("", |from| &line[from..]).to_owned();
    let was = Vec::from_iter(old.iter().map(|it| lines[*it]));
    let added = match (value.as_array().filter(|it| !it.is_empty()), was.split_first()) {
        // A list of several lines stays one, and its items keep their comments.
        (Some(items), Some((first, rest @ [_, ..]))) => {
            items.iter().fold(key.clone() + &comment(first), |text, item| {
                let old = rest
                    .iter()
                    .find(|line| line.split([' ', '"', '\'', ',']).any(|word| item == word));
                format!(
                    "{text}{newline}{:indent$}  - {item}{}",
                    "",
                    old.map(comment).unwrap_or_default()
                )
            })
        }
        _ => format!("{key} {value}{}", String::from_iter(was.iter().map(comment))),
    };
    old.iter().rev().for_each(|it| _ = lines.remove(*it));
    lines.insert(old.first().map_or(at + 1, |it| *it), &added);
    lines.join(newline) + newline
}

#[cfg(test)]
mod tests;
