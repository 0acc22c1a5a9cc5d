//! The list of webhooks is read strictly, and no error reveals a URL.

use ipfs_kit_core::id::{ClusterId, NodeId};
use serde_json::json;

use super::*;

#[test]
fn comments_blank_lines_and_repetitions_are_skipped() {
    let text = "# chat\r\nhttp://127.0.0.1:1/a\n\n  https://127.0.0.1/b \nhttp://127.0.0.1:1/a\n";
    let lines: Vec<usize> = parse(text).unwrap().into_iter().map(|(line, ..)| line).collect();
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
    std::fs::write(file.path(), format!("\u{feff}# chat\n{url}\n")).unwrap();
    let hooks = webhooks(file.path()).unwrap();
    assert_eq!(hooks[0].name(), "line 2 of alerts.webhooks_file (json)");
    let reason = without_host("not valid for s3cret.localhost", &Url::parse(url).unwrap());
    assert_eq!(reason, "not valid for HOST");
    let url = Url::parse("http://bob:pw@127.0.0.1/?t=a%2Fsecret").unwrap();
    assert_eq!(without_secrets("Basic Ym9iOnB3, a/secret", &url), "Basic *, a/*");
}

#[test]
fn a_format_is_named_or_follows_from_the_url() {
    for (line, format) in [
        ("Discord\thttp://127.0.0.1/a", Format::Discord),
        ("http://127.0.0.1/api/v2/alerts  # on call", Format::Alertmanager),
        ("'http://127.0.0.1/a' slack\u{200b}\r# a", Format::Slack),
        ("json http://127.0.0.1/api/v2/alerts", Format::Json),
        ("https://hooks.slack.com/services/a", Format::Slack),
        ("https://discord.com/api/webhooks/1/a", Format::Discord),
    ] {
        assert_eq!(parse(line).unwrap()[0].2, format, "{line}");
    }
    assert!(matches!(parse("teams http://127.0.0.1/a"), Err(WebhookError::UnknownFormat(1))));
    assert!(matches!(
        parse("http://127.0.0.1/a,http://127.0.0.1/b"),
        Err(WebhookError::SeveralUrls(1))
    ));
}

fn notification() -> Notification {
    Notification::test(ClusterId([1; 16]), NodeId(1), 0)
}

#[test]
fn names_stay_text_in_chat_messages() {
    let mut notification = notification();
    notification.alert.cause = "<!channel> [a](b)".into();
    let text = "test: &lt;!channel&gt; [a](b). Next step: none";
    assert_eq!(Format::Slack.body(&notification), json!({ "text": text }));
    let content = "test: <!channel> \\[a](b). Next step: none";
    assert_eq!(
        Format::Discord.body(&notification),
        json!({ "content": content, "allowed_mentions": { "parse": [] } })
    );
}

#[tokio::test]
async fn a_refusal_has_the_reason_without_the_url_and_pauses_deliveries() {
    let (url, requests) =
        http_client::tests::server("429 X\r\nretry-after: 200", "Cannot POST /s3cret\n").await;
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), format!("{url}/s3cret")).unwrap();
    let hook = webhooks(file.path()).unwrap().remove(0);
    let reason = hook.post(&notification()).await.unwrap_err();
    assert_eq!(reason, "the server returned 429 Too Many Requests: Cannot POST /*");
    assert!(hook.post(&notification()).await.is_err() && requests.read(|it| *it) == 1);
}
