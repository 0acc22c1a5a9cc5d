//! The table is sorted, and its numbers are distinct and fixed.

use std::collections::BTreeSet;

use super::*;
use crate::codec::{self, Kind};
use crate::proto::OperationFailure;

#[test]
fn codes_are_sorted_and_found() {
    assert!(Code::ALL.is_sorted_by(|a, b| a.name() < b.name()));
    for code in Code::ALL {
        assert_eq!(Code::find(code.name()), Some(*code));
        assert!(code.name().starts_with("E_"));
    }
}

/// Members and clients of other versions are heard as well.
#[test]
fn a_code_of_another_version_is_a_plain_failure() {
    let text = r#"{"code": "E_FROM_THE_FUTURE", "message": "m", "hint": null, "retryable": true}"#;
    let failure: OperationFailure = serde_json::from_str(text).unwrap();
    let code = &failure.code;
    assert_eq!((code.known(), code.name()), (None, "E_FROM_THE_FUTURE"));
    assert_eq!((code.class(), code.http_status()), (Class::Failure, 500));
    assert_eq!(serde_json::to_value(&failure).unwrap()["retryable"], false);
    let sealed = codec::seal(Kind::Response, &failure);
    let opened: OperationFailure = codec::open(Kind::Response, &sealed, 1024).unwrap();
    assert_eq!(opened, failure);
}

#[test]
fn exit_codes_are_distinct_and_none_means_success() {
    let exits: BTreeSet<u8> = Class::ALL.iter().map(|class| class.exit_code()).collect();
    assert_eq!(exits.into_iter().collect::<Vec<_>>(), [1, 2, 3, 4, 5, 6, 7, 8, 9, 62, 130]);
}

/// Programs look at the status, people at the help, scripts at `retryable`: all three say the same.
#[test]
fn a_retry_may_help_exactly_where_the_status_code_says_so() {
    for code in Code::ALL {
        let says_later = [503, 504].contains(&code.http_status());
        assert_eq!(code.is_retryable(), says_later, "{code} has status {}", code.http_status());
        assert!((400..600).contains(&code.http_status()), "{code}");
    }
}

#[test]
fn status_codes_that_clients_rely_on_stay() {
    let fixed = [
        ("E_BUSY", 503),
        ("E_FULL", 507),
        ("E_INTERNAL", 500),
        ("E_NOT_FOUND", 404),
        ("E_NOT_READY", 503),
        ("E_NOT_RUNNING", 403),
        ("E_TIMEOUT", 504),
        ("E_TOO_FEW_HOLDERS", 503),
        ("E_UNAUTHORISED", 401),
        ("E_UNKNOWN_OPERATION", 404),
        ("E_USAGE", 400),
        ("E_WRONG_METHOD", 405),
    ];
    for (name, status) in fixed {
        assert_eq!(Code::find(name).unwrap().http_status(), status, "{name}");
    }
}
