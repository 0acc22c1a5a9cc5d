//! Operations are found in a hint, and nothing else is touched.

use super::*;

fn shown(hint: &str) -> String {
    render(hint, |info, given| format!("<{}|{given}>", info.name))
}

#[test]
fn operations_are_rendered_with_what_they_are_given() {
    assert_eq!(shown("`node.ls` shows them"), "<node.ls|> shows them");
    assert_eq!(shown("end it: `pin.rm bafy` or `pin.ls`"), "end it: <pin.rm|bafy> or <pin.ls|>");
}

#[test]
fn other_words_stay_as_they_are() {
    for text in ["", "set `listen`", "a ` alone", "`pin.bake` is none", "node.ls shows them"] {
        assert_eq!(shown(text), text);
    }
}
