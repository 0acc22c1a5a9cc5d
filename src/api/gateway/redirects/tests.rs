//! Rules against paths.

use super::*;

const FILE: &str = "\u{feff}# comment\r\n/a/:id/:idx /b/:idx-:id 302\r\n\r\n/old/* https://new.example/:splat?x=1#top\r\n/* /index.html 200";

fn found(path: &str) -> (String, u16) {
    let matched = find(FILE, path.as_bytes()).unwrap().unwrap();
    (matched.to, matched.status.as_u16())
}

#[test]
fn the_first_rule_that_matches_is_expanded_once() {
    assert_eq!(found("/a/:idx/é ?/"), ("/b/%C3%A9%20%3F-:idx".into(), 302));
    assert_eq!(found("/a/1"), ("/index.html".into(), 200));
}

#[test]
fn the_query_of_the_request_is_merged_before_the_fragment() {
    let matched = find(FILE, b"/old/p/q").unwrap().unwrap();
    assert_eq!(
        matched.location(&parse_query("x=2&a=%26")),
        "https://new.example/p/q?a=%26&x=2#top"
    );
}

#[test]
fn a_wrong_line_is_named_even_behind_a_rule_that_matches() {
    for line in ["/a", "/a /b 301!", "a /b", "/*/a /b", "/:x/:x /b", "/a javascript:alert(1)"] {
        assert!(
            matches!(find(&format!("/a /b\n{line}"), b"/a"), Err(RulesError::Line(2, _))),
            "{line}"
        );
    }
}

#[test]
fn a_rule_that_repeats_the_path_is_not_expanded_without_limit() {
    let (file, path) = (format!("/:a /{}", ":a".repeat(1000)), format!("/{}", "x".repeat(1000)));
    assert_eq!(find(&file, path.as_bytes()), Err(RulesError::TooLong));
}
