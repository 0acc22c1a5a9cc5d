//! Nothing that a terminal obeys gets through, and JSON says the same as before.

use ipfs_kit_content::name::is_plain;
use serde_json::{Value, json};

use super::*;

/// What a terminal, or the eye, is misled by: C0, DEL, C1, marks of direction, ends of lines.
const HOSTILE: &str = "a\u{1b}[2J\r\n\u{7f}\u{9b}31m\u{202e}\u{2066}\u{2028}\u{e0001}z";

#[test]
fn control_characters_are_shown_and_all_else_stays() {
    assert_eq!(printable("a\u{1b}[2Jb\n"), "a\\u{1b}[2Jb\\n");
    assert_eq!(printable("grün 火"), "grün 火");
    assert!(printable(HOSTILE).chars().all(is_plain));
    assert_eq!(printable_lines("one\ntwo\r"), "one\ntwo\\r");
}

#[test]
fn json_is_the_same_in_other_characters() {
    let value = json!({ HOSTILE: [HOSTILE, "grün"] });
    for text in [value.to_string(), format!("{value:#}")] {
        let shown = printable_json(&text);
        assert!(shown.chars().all(|c| is_plain(c) || c == '\n'), "{shown:?}");
        assert_eq!(serde_json::from_str::<Value>(&shown).unwrap(), value);
        assert_eq!(shown.lines().count(), text.lines().count());
    }
}
