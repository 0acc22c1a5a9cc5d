//! The list of webhooks is read strictly, and no error reveals a URL.

use super::*;

#[test]
fn comments_blank_lines_and_repetitions_are_skipped() {
    let text =
        "\u{feff}# chat\r\nhttp://127.0.0.1:1/a\n\n  https://127.0.0.1/b \nhttp://127.0.0.1:1/a\n";
    let lines: Vec<usize> = parse(text).unwrap().into_iter().map(|(line, _)| line).collect();
    assert_eq!(lines, [2, 4]);
}

#[test]
fn a_wrong_line_is_named_by_its_number_only() {
    for wrong in ["127.0.0.1/secret", "ftp://127.0.0.1/secret"] {
        let error = parse(&format!("http://127.0.0.1/a\n{wrong}")).unwrap_err();
        assert_eq!(error.to_string(), "line 2 is not an http or https URL");
    }
    let many: String = (0..=WEBHOOKS_MAX).map(|n| format!("http://127.0.0.1/{n}\n")).collect();
    assert!(matches!(parse(&many), Err(WebhookError::TooLarge)));
}

#[test]
fn a_secret_in_the_host_name_is_not_logged() {
    let url = "http://s3cret.localhost/hook";
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), format!("# chat\n{url}\n")).unwrap();
    let hooks = webhooks(file.path()).unwrap();
    assert_eq!(hooks[0].name(), "line 2 of alerts.webhooks_file");
    let reason = without_host("not valid for s3cret.localhost", &Url::parse(url).unwrap());
    assert_eq!(reason, "not valid for HOST");
}
