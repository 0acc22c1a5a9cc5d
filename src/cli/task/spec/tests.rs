//! What a task file may look like.

use super::parse;

/// Templates write quoted values, and releases accept them.
#[test]
fn quoted_numbers_and_booleans_are_read_as_plain_ones() {
    let with = |schedule: &str| {
        parse(&format!("run: {{kind: noop}}\nschedule: {{{schedule}}}\n")).unwrap()
    };
    let plain = with("retries: 7, at_most_once: true");
    assert_eq!((plain.schedule.retries, plain.schedule.at_most_once), (7, true));
    assert_eq!(with("retries: \"7\", at_most_once: 'true'"), plain);
}
