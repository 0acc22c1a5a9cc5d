//! The form of an error is part of the interface.

use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::proto::OperationFailure;

use super::*;

#[derive(Debug, thiserror::Error)]
#[error("outer")]
struct Outer(#[source] io::Error);

fn failure() -> CliError {
    CliError::new(Code::NoNode, "no node is running in /a")
        .because(&Outer(io::Error::other("inner")))
        .hint("start it: ipfs-kit up --folder /a")
}

#[test]
fn text_has_what_why_hint_and_code() {
    assert_eq!(
        failure().render(Format::Table),
        "error: no node is running in /a\n  because: outer\n  because: inner\n  \
         hint: start it: ipfs-kit up --folder /a\n  code: E_NO_NODE\n"
    );
}

#[test]
fn json_is_one_line_with_the_same() {
    for format in [Format::Json, Format::Ndjson] {
        let text = failure().render(format);
        assert_eq!(text.lines().count(), 1);
        let object: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert_eq!(object["error"]["code"], "E_NO_NODE");
        assert_eq!(object["error"]["retryable"], true);
        assert_eq!(object["error"]["causes"][1], "inner");
    }
}

#[test]
fn repeated_causes_are_said_once() {
    #[derive(Debug, thiserror::Error)]
    #[error("outer: {0}")]
    struct Repeats(#[source] io::Error);
    let error = CliError::new(Code::Io, "x").because(&Repeats(io::Error::other("inner")));
    assert_eq!(error.causes, ["outer: inner"]);
}

#[test]
fn the_nodes_failure_keeps_its_code_even_if_unknown() {
    let newer = r#"{"code": "E_NEW", "message": "m", "hint": null, "retryable": true}"#;
    let newer: OperationFailure = serde_json::from_str(newer).unwrap();
    let error = CliError::from(ipfs_kit_client::Error::from(newer));
    assert_eq!(error.code(), "E_NEW");
    assert_eq!((error.exit_code(), error.is_retryable()), (1, false));
}

#[test]
fn a_closed_pipe_is_no_failure() {
    assert!(matches!(Halt::from(io::Error::from(io::ErrorKind::BrokenPipe)), Halt::PipeClosed));
    assert!(matches!(Halt::from(io::Error::other("disk")), Halt::Failed(_)));
}

#[test]
fn helps_are_generated_from_the_table() {
    assert!(exit_codes_text().contains(" 62  timeout"));
    assert_eq!(errors_text().lines().count(), Code::ALL.len());
}

#[test]
fn what_help_says_of_a_retry_is_what_the_table_says() {
    for (line, code) in errors_text().lines().zip(Code::ALL) {
        assert!(line.starts_with(code.name()), "{line}");
        assert_eq!(line.ends_with("; a retry may help"), code.is_retryable(), "{line}");
        let exit = format!("exit {:>3} ", CliError::new(*code, "x").exit_code());
        assert!(line.contains(&exit), "{line}");
    }
}

/// Whoever hears of a failure is told the same, by whichever way it comes.
#[tokio::test]
async fn every_code_says_the_same_in_an_answer_to_a_client_and_to_a_command() {
    use ipfs_kit_core::proto::OperationFailure as Failure;
    use ipfs_kit_http::answers::failure_response;
    use serde_json::Value;

    for code in Code::ALL {
        let response = failure_response(&Failure::new(*code, "m"));
        assert_eq!(response.status().as_u16(), code.http_status(), "{code}");
        let body = axum::body::to_bytes(response.into_body(), 1024).await.unwrap();
        let answer: Value = serde_json::from_slice(&body).unwrap();
        assert_eq!(answer["code"], code.name());
        assert_eq!(answer["retryable"], code.is_retryable(), "{code}");
        let heard = ipfs_kit_client::Error::from(serde_json::from_slice::<Failure>(&body).unwrap());
        assert_eq!((heard.code(), heard.is_retryable()), ((*code).into(), code.is_retryable()));
        let shown = CliError::from(heard);
        assert_eq!(shown.exit_code(), code.class().exit_code(), "{code}");
        let shown: Value = serde_json::from_str(&shown.render(Format::Json)).unwrap();
        assert_eq!(shown["error"]["retryable"], answer["retryable"], "{code}");
    }
}
