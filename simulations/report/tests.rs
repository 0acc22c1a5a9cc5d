//! The data reaches the page unchanged, and only as data.

use serde_json::Value;

use super::{ICON, SCRIPT, STYLE, html};
use crate::outcome::{Finding, Mark, MarkKind, Outcome, TraceLine};

const HOSTILE: &str = "</script></SCRIPT ><!--<script>ran=1</script>--> \u{2028}\u{2029}\0 \
                       \\u003c \\< \" &lt; {nonce} {style} {icon} {data} {script} {{}}";

/// An outcome with this text in each of its parts.
fn outcome_with(text: &str) -> Outcome {
    let mut outcome = Outcome {
        scenario: text.into(),
        description: text.into(),
        violations: vec![Finding { id: "PIN-3".into(), detail: text.into() }],
        last_events: vec![TraceLine { at_ms: 1, text: text.into() }],
        ..Outcome::default()
    };
    let mark = Mark { kind: MarkKind::Fault, at_ms: 1, until_ms: None, text: text.into() };
    outcome.timeline.marks.push(mark);
    outcome
}

fn between<'a>(page: &'a str, start: &str, end: &str) -> &'a str {
    page.split_once(start).unwrap().1.split_once(end).unwrap().0
}

fn embedded(page: &str) -> &str {
    between(page, r#"<script type="application/json" id="data">"#, "</script>")
}

fn nonce(page: &str) -> &str {
    between(page, "script-src 'nonce-", "'")
}

#[test]
fn hostile_text_is_read_back_unchanged() {
    let outcome = outcome_with(HOSTILE);
    let page = html(&outcome, HOSTILE);
    assert!(!embedded(&page).contains(['<', '\u{2028}', '\u{2029}', '\0']));
    let data: Value = serde_json::from_str(embedded(&page)).unwrap();
    assert_eq!(data["outcome"], serde_json::to_value(&outcome).unwrap());
    assert_eq!(data["timeline"]["marks"][0]["text"], HOSTILE);
    assert_eq!(data["yaml"], HOSTILE);
}

#[test]
fn text_changes_only_the_data_and_the_nonce() {
    let rest = |text: &str| {
        let page = html(&outcome_with(text), text);
        page.replace(embedded(&page), "").replace(nonce(&page), "")
    };
    assert_eq!(rest(HOSTILE), rest("plain"));
}

#[test]
fn the_largest_seed_stays_exact() {
    let page = html(&Outcome { seed: u64::MAX, ..Outcome::default() }, "");
    let data: Value = serde_json::from_str(embedded(&page)).unwrap();
    assert_eq!(data["seed"], "18446744073709551615");
}

#[test]
fn the_policy_allows_only_the_pages_own_style_and_script() {
    let outcome = Outcome::default();
    let page = html(&outcome, "a");
    assert!(page.contains("default-src 'none'"));
    assert_eq!(page.matches(&format!("nonce=\"{}\"", nonce(&page))).count(), 2);
    assert_eq!(page, html(&outcome, "a"));
    assert_ne!(nonce(&page), nonce(&html(&outcome, "b")));
}

/// Some of them belong to the dashboard, which serves them as separate files.
#[test]
fn the_assets_can_be_inlined() {
    for asset in [STYLE, SCRIPT, ICON] {
        let asset = asset.to_lowercase();
        for forbidden in ["</script", "</style", "<!--", "@import", "\nimport "] {
            assert!(!asset.contains(forbidden), "an asset contains {forbidden:?}");
        }
    }
}
