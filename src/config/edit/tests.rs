//! Files as operators write them keep everything that they had.

use serde_json::json;

use super::*;

fn edited(text: &str) -> Option<String> {
    with_setting(text, "api.listen", Some(&json!("127.0.0.1:1")))
}

#[test]
fn a_setting_is_added_and_the_rest_stays() {
    for (before, after) in [
        ("", "\napi:\n  listen: \"127.0.0.1:1\"\n"),
        ("# mine\nname: a", "# mine\nname: a\n\napi:\n  listen: \"127.0.0.1:1\"\n"),
        (
            "api: # mine\n# why\n    expose: true\nname: a\n",
            "api: # mine\n    listen: \"127.0.0.1:1\"\n# why\n    expose: true\nname: a\n",
        ),
        (
            "kubo:\n listen: a\napi:\n group: g\n listen: b # mine\n",
            "kubo:\n listen: a\napi:\n group: g\n listen: \"127.0.0.1:1\" # mine\n",
        ),
        (
            "api:\n  listen:\n  - a # one\n  # two\n  - b\n  group: g\n",
            "api:\n  listen: \"127.0.0.1:1\" # one\n  # two\n  group: g\n",
        ),
        ("api:\r\nname: a\r\n", "api:\r\n  listen: \"127.0.0.1:1\"\r\nname: a\r\n"),
    ] {
        assert_eq!(edited(before).as_deref(), Some(after));
    }
}

#[test]
fn the_items_of_a_list_keep_their_comments() {
    let after =
        with_setting("s:\n  n: # all\n  - a # one\n  - b # two\n", "s.n", Some(&json!(["c", "b"])));
    assert_eq!(after.unwrap(), "s:\n  n: # all\n    - \"c\"\n    - \"b\" # two\n");
}

#[test]
fn json_stays_json() {
    let after = edited(r#"{"name": "a", "api": {"expose": true}}"#).unwrap();
    let wanted = json!({"name": "a", "api": {"expose": true, "listen": "127.0.0.1:1"}});
    assert_eq!(serde_json::from_str::<Value>(&after).unwrap(), wanted);
}

#[test]
fn what_can_not_be_edited_safely_is_left_alone() {
    for text in ["api: {expose: true} # mine\n", "\"api\":\n  expose: true\n", "- a\n", "api: 1\n"]
    {
        assert_eq!(edited(text), None, "{text}");
    }
}
