//! From the lines of an export to claims.

use serde_json::{Value, json};

use super::*;

const LINE: &str = r#"{"replication_factor_min":-1,"replication_factor_max":-1,"name":"site","mode":"recursive",
"shard_size":0,"user_allocations":null,"expire_at":"0001-01-01T00:00:00Z","metadata":{"team":"web"},"pin_update":null,
"origins":[],"cid":"QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn","type":"pin","allocations":[],"max_depth":-1,
"reference":null,"timestamp":"2026-05-11T10:00:00+02:00"}"#;

/// The claim and the report for `LINE` with some fields replaced.
fn import(changes: &Value) -> (Option<PinAddRequest>, Vec<LeftOut>) {
    let mut line: Value = serde_json::from_str(LINE).unwrap();
    line.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    let pin = parse(line.to_string().as_bytes()).unwrap().remove(0);
    let mut report = Report::default();
    let rules = Rules { factors: None, is_standalone: false, now_ms: 5000 };
    (report.request_for(pin, &rules), report.left_out)
}

#[test]
fn a_pin_keeps_its_options() {
    let origin = "/ip4/127.0.0.1/tcp/4001/p2p/12D3KooWD3eckifWpRn9wQpMG9R9hX3sD158z7EqHWmweQAJU5SA";
    let changes =
        json!({ "mode": "direct", "expire_at": "1970-01-01T00:00:06Z", "origins": [origin] });
    let (request, left_out) = import(&changes);
    let request = request.unwrap();
    assert_eq!(request.name, "ipfs-cluster:site");
    assert_eq!((request.replicas_min, request.replicas_max), (Some(1), Some(64)));
    assert_eq!((request.expires_ms, request.direct), (Some(6000), true));
    assert_eq!(json!(request.metadata), json!({ "team": "web", "ipfs-kit.origins": origin }));
    assert!(left_out.is_empty());
}

#[test]
fn what_is_left_out_is_reported() {
    let outcome = |changes: Value| {
        let (request, left_out) = import(&changes);
        (request.is_some(), left_out.iter().map(|item| item.lost).collect::<Vec<_>>())
    };
    assert_eq!(outcome(json!({ "expire_at": "1970-01-01T00:00:05Z" })), (false, vec![false]));
    assert_eq!(outcome(json!({ "type": "shard-pin" })), (false, vec![false]));
    assert_eq!(outcome(json!({ "name": "é".repeat(200) })), (true, vec![false]));
    assert_eq!(outcome(json!({ "origins": vec!["/p2p/a"; 9] })), (true, vec![false]));
    assert_eq!(outcome(json!({ "replication_factor_max": 100 })), (false, vec![true]));
    assert!(!import(&json!({ "type": "meta-pin", "mode": "direct" })).0.unwrap().direct);
}

#[test]
fn a_truncated_file_is_refused() {
    let two = format!("{LINE}\n{LINE}\n");
    assert_eq!(parse(two.as_bytes()).unwrap().len(), 2);
    assert!(parse(&two.as_bytes()[..two.len() - 2]).is_err());
    assert!(parse(br#"{"cid":"QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn"}"#).is_err());
}

#[test]
fn origins_are_dropped_before_a_pin_is_lost() {
    let metadata: serde_json::Map<String, Value> =
        (0..PIN_METADATA_MAX).map(|key| (key.to_string(), json!("v"))).collect();
    let (request, left_out) = import(&json!({ "metadata": metadata, "origins": ["/p2p/a"] }));
    assert_eq!(json!(request.unwrap().metadata), json!(metadata));
    assert_eq!(left_out.iter().map(|item| item.lost).collect::<Vec<_>>(), [false]);
}

#[test]
fn an_export_is_read_as_windows_saves_it() {
    let (file, text) = (tempfile::NamedTempFile::new().unwrap(), format!("\u{feff}{LINE}\r\n"));
    for bytes in [text.encode_utf16().flat_map(u16::to_le_bytes).collect(), text.into_bytes()] {
        std::fs::write(&file, bytes).unwrap();
        assert_eq!(read(file.path()).unwrap().len(), 1);
    }
}
