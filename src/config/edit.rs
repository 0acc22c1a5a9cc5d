//! Sets a value in an existing configuration file without losing its comments.

use serde_json::{Map, Value};

use super::file;

/// The text with a setting changed, or without it if there is no `value`; `None` if that takes more than replacing its
/// lines in YAML or its field in JSON.
pub fn with_setting(text: &str, path: &str, value: Option<&Value>) -> Option<String> {
    let values = |text: &str| {
        let root = file::parse(text).ok()?.to_value();
        let mut root = if root.is_null() { Map::new() } else { root.as_object()?.clone() };
        root.retain(|_, it| !it.is_null());
        Some(root)
    };
    let mut wanted = values(text)?;
    // A file may also have the whole path as one key.
    let (section, name) =
        path.split_once('.').filter(|_| !wanted.contains_key(path)).unwrap_or(("", path));
    let fields = match section {
        "" => &mut wanted,
        _ => wanted.entry(section).or_insert_with(|| Map::new().into()).as_object_mut()?,
    };
    match value {
        Some(value) => drop(fields.insert(name.to_owned(), value.clone())),
        None if fields.remove(name).is_none() => return Some(text.to_owned()),
        None if fields.is_empty() => drop(wanted.remove(section)),
        None => {}
    }
    let (mark, text) = text.split_at(if text.starts_with('\u{feff}') { 3 } else { 0 });
    let edited = match serde_json::from_str::<Value>(text) {
        Ok(_) => format!("{:#}\n", Value::from(wanted.clone())),
        Err(_) => format!("{mark}{}", with_line(text, section, name, value)),
    };
    // YAML has too many forms to trust an edit of its text.
    (values(&edited)? == wanted).then_some(edited)
}

/// Replaces a setting in a block-style section, or puts it first. A new section or top-level setting is appended.
fn with_line(text: &str, section: &str, name: &str, value: Option<&Value>) -> String {
    let newline = if text.contains("\r\n") { "\r\n" } else { "\n" };
    let (heading, is_top) = (format!("{section}:"), section.is_empty());
    let mut lines: Vec<&str> = text.lines().collect();
    let found = lines.iter().position(|line| line.starts_with(&heading)).map(|at| at + 1);
    let start = found.or(is_top.then_some(0)).unwrap_or_else(|| {
        lines.extend(["", &heading]);
        lines.len()
    });
    let is_content = |line: &str| !matches!(line.trim().chars().next(), None | Some('#'));
    let indent_of = |line: &str| line.len() - line.trim_start().len();
    let content = (start..lines.len()).filter(|it| is_content(lines[*it]));
    let content = Vec::from_iter(content.take_while(|it| is_top || indent_of(lines[*it]) > 0));
    let indent = content.first().map_or(if is_top { 0 } else { 2 }, |it| indent_of(lines[*it]));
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
    let added =
        match (value.and_then(Value::as_array).filter(|it| !it.is_empty()), was.split_first()) {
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
            _ => {
                value.map_or(String::new(), |it| format!("{key} {it}"))
                    + &String::from_iter(was.iter().map(comment))
            }
        };
    old.iter().rev().for_each(|it| _ = lines.remove(*it));
    if !added.is_empty() {
        lines
            .insert(old.first().map_or(if is_top { lines.len() } else { start }, |it| *it), &added);
    }
    lines.join(newline) + newline
}

#[cfg(test)]
mod tests;
